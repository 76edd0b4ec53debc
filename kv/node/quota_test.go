package node

import (
	"testing"

	"github.com/understudy-kv/understudy/raft/peer"
)

func TestTheQuotaLeavesRoomForAStoppedReplica(t *testing.T) {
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
