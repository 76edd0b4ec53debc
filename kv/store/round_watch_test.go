package store_test

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/store"
)

// A key that was absent when it was watched is written, and then removed by an earlier call of the transaction's round.
func TestWatchSeesARemovalInItsOwnRound(t *testing.T) {
	key := []byte("k")
	for _, removal := range []store.Op{{Kind: store.Delete, Key: key}, {Kind: store.Clear}} {
		for since, want := range map[uint64]store.Code{2: store.Mismatch, 3: store.OK} {
			s := store.New()
			s.Apply(1, store.RaiseCommand(store.Level))
			apply := func(stamp uint64, ops ...store.Op) []store.Result {
				c := store.Command{Ops: ops, Large: true, Session: store.Session{ID: 1, Born: 1, Serial: stamp}}
				reply, err := store.DecodeReply(s.Apply(stamp, c.AppendTo(nil)))
				if err != nil || reply.Verdict != store.Applied {
					t.Fatalf("%v: %v, %v", ops, reply, err)
				}
				return reply.Results
			}
			apply(3, store.Op{Kind: store.Put, Key: key})
			step := store.StepHeader{ID: store.StepID{Epoch: 1, Round: 1, Attempt: 1}}.Op(store.Step)
			if got := apply(4, step, removal, store.Op{Kind: store.Require, Key: key, Since: since})[2].Code; got != want {
				t.Errorf("after %v, a watch since %d is %v, want %v", removal, since, got, want)
			}
		}
	}
}
