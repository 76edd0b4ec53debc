package node

import (
	"testing"

	"github.com/understudy-kv/understudy/actors/actorstest"
	"github.com/understudy-kv/understudy/raft/peer"
)

func TestMirroredLeadersShareTheMemoryForMirrors(t *testing.T) {
	const mib = 1 << 20
	n := &Node{config: Config{MemoryBudget: 512 * mib}, peers: []hostedPeer{{group: 1}, {group: 2}, {group: 3}, {group: 4}, {group: 5}}}
	n.logMemory.shares = n.config.logShares()
	for _, step := range []struct {
		report        peer.LogMemory
		first, second int // in MiB
	}{
		{peer.LogMemory{Group: 1, Mirrored: true}, 16, 4},
		{peer.LogMemory{Group: 2, Mirrored: true}, 8, 8},
		{peer.LogMemory{Group: 1}, 4, 16},
	} {
		n.logMemoryChanged(new(actorstest.Context), step.report)
		if first, second := n.peers[0].logLimits.Mirrors, n.peers[1].logLimits.Mirrors; first != step.first*mib || second != step.second*mib {
			t.Errorf("after %+v, the limits are %d and %d bytes", step.report, first, second)
		}
	}
}
