package reach

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

func TestFastClockMakesNoReplicaRemote(t *testing.T) {
	hearings := map[ring.NodeID][]wire.Hearing{
		1: {{Node: 2, RoundTrip: 240 * time.Millisecond}},
		2: {{Node: 1, RoundTrip: 390 * time.Millisecond}},
	}
	remote := Remote([]ring.NodeID{1, 2}, 1, func(id ring.NodeID) []wire.Hearing { return hearings[id] })
	if len(remote) > 0 {
		t.Errorf("the nodes %d are remote, although both nodes need the same link", remote)
	}
}
