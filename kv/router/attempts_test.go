package router

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
)

func TestAttempts(t *testing.T) {
	inStream := func(c *Call) *Call {
		c.Stream, c.Pipelined = 1, true
		return c
	}
	long := put("k")
	long.Ops[0].Value = make([]byte, store.MaxValueBytes+1)
	for name, calls := range map[string][]*Call{
		"write":        {put("k")},
		"read":         {get("k")},
		"session read": {{Ops: get("k").Ops, Session: NewSession(SessionConfig{})}},
		"batch":        {inStream(put("a")), inStream(put("b"))},
		"pieces":       {long},
		"pop":          {{Ops: []store.Op{{Kind: store.Do, Key: []byte("k"), Args: [][]byte{[]byte("blpop"), []byte("k"), []byte("0")}}}, Block: true}},
	} {
		t.Run(name, func(t *testing.T) {
			for _, refusals := range []int{2, 0} { // the second run reuses the calls
				s, m := newHarnessWithoutMap(t, ActorConfig{Timeout: time.Minute, Once: true}), testMap()
				m.Level = store.KeyspaceLevel
				s.deliver(1, m)
				s.submit(calls...)
				for copies := map[uint64]int{}; !done(calls[0]); s.pass(tick) {
					for _, q := range s.requests() {
						copies[q.ID]++
						if len(q.Ops) > 0 && q.Ops[0].Kind != store.Join && copies[q.ID] <= refusals {
							s.turnDown(q, message.NotLeader, 0)
						} else {
							s.apply(q)
						}
					}
				}
				for _, c := range calls {
					if c.Err != nil || c.Attempts() != refusals+1 {
						t.Errorf("after %d refusals: %d attempts, error %v", refusals, c.Attempts(), c.Err)
					}
				}
			}
		})
	}
}
