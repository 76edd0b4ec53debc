package kv_test

import (
	"testing"

	"github.com/understudy-kv/understudy/kv"
)

// A key that was absent when it was watched is written, and then removed by an earlier call of the transaction's round.
func TestWatchSeesARemovalInItsOwnRound(t *testing.T) {
	key := []byte("k")
	for _, removal := range []kv.Op{{Kind: kv.Delete, Key: key}, {Kind: kv.Clear}} {
		for since, want := range map[uint64]kv.Code{2: kv.Mismatch, 3: kv.OK} {
			s := kv.New()
			s.Apply(1, kv.RaiseCommand(kv.Level))
			apply := func(stamp uint64, ops ...kv.Op) []kv.Result {
				c := kv.Command{Ops: ops, Large: true, Session: kv.Session{ID: 1, Born: 1, Serial: stamp}}
				reply, err := kv.DecodeReply(s.Apply(stamp, c.AppendTo(nil)))
				if err != nil || reply.Verdict != kv.Applied {
					t.Fatalf("%v: %v, %v", ops, reply, err)
				}
				return reply.Results
			}
			apply(3, kv.Op{Kind: kv.Put, Key: key})
			step := kv.StepHeader{ID: kv.StepID{Epoch: 1, Round: 1, Attempt: 1}}.Op(kv.Step)
			if got := apply(4, step, removal, kv.Op{Kind: kv.Require, Key: key, Since: since})[2].Code; got != want {
				t.Errorf("after %v, a watch since %d is %v, want %v", removal, since, got, want)
			}
		}
	}
}
