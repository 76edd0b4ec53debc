package router

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/store"
)

// A released leader would never call a waiter for a lock.
func TestLockQueuesOnlyFromItsLevel(t *testing.T) {
	for _, level := range []uint64{store.LimitsLevel - 1, store.LimitsLevel} {
		s, m := newHarnessWithoutMap(t, ActorConfig{Once: true}), testMap()
		m.Level = level
		s.deliver(1, m)
		s.Sent = nil
		s.submit(&Call{Block: true, Ops: []store.Op{{Kind: store.PutExpiring, If: store.IfAbsent, Key: []byte("lock"), TTL: 1000}}})
		if queues := s.request().Wait != nil; queues != (level == store.LimitsLevel) {
			t.Errorf("at level %d, the lock queues: %v", level, queues)
		}
	}
}
