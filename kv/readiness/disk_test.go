package readiness_test

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/readiness"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

func TestStartThatWaitsForSpaceNamesTheDisk(t *testing.T) {
	for _, waiting := range []bool{false, true} {
		s := wire.NodeStatus{Waiting: waiting, Disk: wire.DiskStatus{State: wire.DiskBlocked}}
		var tracker readiness.Tracker
		tracker.Observe(s)
		if got := tracker.Problems(ring.Map{}, s, nil); len(got) != 1 || !strings.Contains(got[0], "its disk is full") {
			t.Errorf("the problems are %q", got)
		}
	}
}
