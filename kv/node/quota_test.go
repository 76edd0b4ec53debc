package node

import (
	"testing"

	"github.com/understudy-kv/understudy/raft/peer"
)

func TestTheQuotaLeavesMemoryForAStoppedReplica(t *testing.T) {
	stopped := hostedPeer{memoryBytes: 50, evictable: peer.EvictableMemory{Stopped: true}}
	running := hostedPeer{memoryBytes: 17, evictable: peer.EvictableMemory{Rules: 1, Evictable: 17}}
	if got := quotaOf([]hostedPeer{stopped, running, running, running}, 100, 0); got.Rules != 1 || got.Bytes != 15 {
		t.Errorf("the quota is %+v, want 15 bytes under rules 1", got)
	}
}

func TestReservationEvictsButRefusesNothing(t *testing.T) {
	peers := []hostedPeer{{memoryBytes: 90, evictable: peer.EvictableMemory{Rules: 1, Evictable: 70, Fixed: 20}}}
	for reserved, want := range map[int]int{0: 75, 40: 35, 90: 0} {
		if got := quotaOf(peers, 100, reserved); got.Bytes != want || !got.Suffices {
			t.Errorf("with %d reserved bytes: %+v, want a quota of %d", reserved, got, want)
		}
	}
}

// A replica reports that it has grown before it reports whether the new keys can be evicted.
func TestEvictionSufficesUntilOtherKeysFillTheNode(t *testing.T) {
	for _, c := range []struct {
		name             string
		evictable, fixed int
		want             bool
	}{
		{"the new keys are not classified yet", 0, 96, true},
		{"the new keys can be evicted", 6, 96, true},
		{"the new keys cannot be evicted", 0, 102, false},
		{"too few of the new keys can be evicted", 2, 100, false},
	} {
		p := hostedPeer{memoryBytes: 102, evictable: peer.EvictableMemory{Rules: 1, Evictable: c.evictable, Fixed: c.fixed}}
		if got := quotaOf([]hostedPeer{p}, 100, 0).Suffices; got != c.want {
			t.Errorf("%s: eviction suffices: %v, want %v", c.name, got, c.want)
		}
	}
}
