package client

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/raft/message"
)

func streamedGet(stream uint64, key string) *Call { return &Call{Stream: stream, Ops: get(key).Ops} }

func TestWhatSharesCommand(t *testing.T) {
	with := func(change func(*Call)) []*Call {
		c := streamed(2, "b")
		change(c)
		return []*Call{streamed(1, "a"), c}
	}
	var many []*Call
	for i := range maxBatchOps + 2 {
		many = append(many, streamed(1, fmt.Sprint(i)))
	}
	for name, test := range map[string]struct {
		calls []*Call
		ops   []int // of each request
	}{
		"writes":            {[]*Call{streamed(1, "a"), streamed(2, "b", "c")}, []int{3}},
		"reads of one key":  {[]*Call{streamedGet(1, "a"), streamed(2, "b"), streamedGet(3, "a")}, []int{2, 1}},
		"writes of one key": {[]*Call{streamed(1, "a"), streamed(2, "b"), streamed(3, "a")}, []int{2, 1}},
		"too many":          {many, []int{maxBatchOps, 2}},
		"no stream":         {with(func(c *Call) { c.Stream = 0 }), []int{1, 1}},
		"another deadline":  {with(func(c *Call) { c.Timeout = time.Hour }), []int{1, 1}},
		"a long answer":     {with(func(c *Call) { c.Ops[0].ReturnOld = true }), []int{1, 1}},
		"a long value":      {with(func(c *Call) { c.Ops[0].Value = make([]byte, maxBatchBytes) }), []int{1, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newHarness(t, ActorConfig{})
			s.submit(test.calls...)
			var ops []int
			for _, q := range s.requests() {
				ops = append(ops, len(q.Ops))
				s.apply(q)
			}
			if h := s.actor.holdings(); !slices.Equal(ops, test.ops) || h != (Holdings{Room: h.Room}) {
				t.Errorf("requests of %v operations, want %v; left are %+v", ops, test.ops, h)
			}
		})
	}
}

func TestReadWithoutRoomGoesAlone(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	calls := s.submit(streamedGet(1, "a"), streamedGet(2, "b"), streamedGet(3, "c"))
	s.verdict(s.request(), 1, kv.Reply{Verdict: kv.Applied, Results: []kv.Result{{Code: kv.TooLarge}, {Code: kv.Absent}, {Code: kv.TooLarge}}})
	if again := keys(s.requests()); !slices.Equal(again, []string{"a", "c"}) || calls[1].Results[0].Code != kv.Absent {
		t.Errorf("sent again: %v; answered: %v", again, calls[1].Results)
	}
	if s.pass(6 * time.Second); codeOf(t, calls[0]) != Unavailable {
		t.Errorf("at its deadline: %v", calls[0].Err)
	}
}

func TestBatchFails(t *testing.T) {
	for outcome, want := range map[message.Outcome]Code{message.NotLeader: Unavailable, message.Unknown: Unknown} {
		s := newHarness(t, ActorConfig{Once: true})
		calls := s.submit(streamed(1, "a"), streamed(2, "b"))
		s.turnDown(s.request(), outcome, 0)
		s.pass(6 * time.Second)
		for _, c := range calls {
			if codeOf(t, c) != want || c.Err.(*Error).Key != string(c.Ops[0].Key) {
				t.Errorf("after %v: %v", outcome, c.Err)
			}
		}
	}
}

func TestCancelMemberOfBatch(t *testing.T) {
	s := newHarness(t, ActorConfig{Once: true})
	calls := s.submit(streamed(1, "a"), streamed(2, "b"), streamed(1, "a"))
	q := s.request()
	s.deliver(self.Node, Cancel{Call: calls[0]})
	s.quiet() // it may still take effect, and must not after the next one
	calls[0].Ops[0].Key[0] = 'x'
	s.verdict(q, q.Seen, kv.Reply{Verdict: kv.SessionExpired}) // so it is encoded again
	q = s.request()
	if s.apply(q); string(q.Ops[0].Key) != "a" || codeOf(t, calls[0]) != Unknown || codeOf(t, calls[1]) != 0 {
		t.Errorf("sent %v; the errors are %v and %v", q.Ops, calls[0].Err, calls[1].Err)
	}
	s.apply(s.request())
	if h := s.actor.holdings(); h != (Holdings{Room: h.Room}) {
		t.Errorf("left are %+v", h)
	}
}
