package router

import (
	"testing"

	"github.com/understudy-kv/understudy/kv"
)

// A released leader would never call a waiter for a lock.
func TestLockQueuesOnlyFromItsLevel(t *testing.T) {
	for _, level := range []uint64{kv.LimitsLevel - 1, kv.LimitsLevel} {
		s, m := newHarnessWithoutMap(t, ActorConfig{Once: true}), testMap()
		m.Level = level
		s.deliver(1, m)
		s.Sent = nil
		s.submit(&Call{Block: true, Ops: []kv.Op{{Kind: kv.PutExpiring, If: kv.IfAbsent, Key: []byte("lock"), TTL: 1000}}})
		if queues := s.request().Wait != nil; queues != (level == kv.LimitsLevel) {
			t.Errorf("at level %d, the lock queues: %v", level, queues)
		}
	}
}
