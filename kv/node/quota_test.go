package node

import (
	"testing"

	"github.com/understudy-kv/understudy/raft/peer"
)

func TestTheQuotaLeavesRoomForAStoppedReplica(t *testing.T) {
	stopped := hostedPeer{memoryBytes: 50, evictable: peer.EvictableMemory{Stopped: true}}
	running := hostedPeer{memoryBytes: 17, evictable: peer.EvictableMemory{Rules: 1, Evictable: 17}}
	if got := quotaOf([]hostedPeer{stopped, running, running, running}, 100); got.Rules != 1 || got.Bytes != 15 {
		t.Errorf("the quota is %+v, want 15 bytes under rules 1", got)
	}
}
