package status

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// The change has passed far more keys than still exist, because most of them have expired.
func TestKeysLeftAreCountedByTheStores(t *testing.T) {
	v := View{Map: ring.Map{
		Level: store.AvailabilityLevel, Owners: [][]ring.NodeID{{1}, {1}}, Added: 1, Resize: ring.Resize{Partitions: 2, From: 1, Epoch: 5},
	}}
	v.Answers = map[ring.NodeID]wire.NodeStatus{1: {
		Coordinator: wire.CoordinatorStatus{Layout: ring.Layout{Number: 9, Epoch: 5, Count: 1, Next: 2, Until: "k", Passed: 5000}},
		Replicas: []message.Status{
			{Group: wire.Group(0), Summary: message.Summary{Items: 900, Placed: 100}},
			{Group: wire.Group(1), Summary: message.Summary{Items: 100, Placed: 100}},
		},
	}}
	if z := v.ActiveResize(); z.Keys != 1000 || z.KeysLeft != 800 {
		t.Errorf("%d of %d keys are left, want 800 of 1000", z.KeysLeft, z.Keys)
	}
	v.Resize = ring.Resize{Partitions: 1, From: 2, Epoch: 6}
	if z := v.ActiveResize(); z.KeysLeft != 200 {
		t.Errorf("%d keys are left for the reversal, want 200", z.KeysLeft)
	}
}
