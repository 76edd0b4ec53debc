package router

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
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

func TestReadBeyondTheBatchLimitGoesAlone(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	calls := s.submit(streamedGet(1, "a"), streamedGet(2, "b"), streamedGet(3, "c"))
	s.verdict(s.request(), 1, store.Reply{Verdict: store.Applied, Results: []store.Result{{Code: store.TooLarge}, {Code: store.Absent}, {Code: store.TooLarge}}})
	if again := keys(s.requests()); !slices.Equal(again, []string{"a", "c"}) || calls[1].Results[0].Code != store.Absent {
		t.Errorf("sent again: %v; answered: %v", again, calls[1].Results)
	}
	s.pass(6 * time.Second)
	if codeOf(t, calls[0]) != Unavailable {
		t.Errorf("at its deadline: %v", calls[0].Err)
	}
}

// pipelined returns calls of one stream, each a Redis command.
func pipelined(commands ...string) (calls []*Call) {
	for _, c := range commands {
		calls = append(calls, &Call{Stream: 1, Pipelined: true, Ops: []store.Op{store.DoOp(bytes.Fields([]byte(c)))}})
	}
	return calls
}

// newTypedHarness has so many partitions. Of two, one has the keys a and d, the other b and c.
func newTypedHarness(t *testing.T, partitions int) *harness {
	s, m := newHarnessWithoutMap(t, ActorConfig{Once: true}), testMap()
	m.Level, m.Owners, m.Leaders = store.TypesLevel, slices.Repeat(m.Owners, partitions), slices.Repeat(m.Leaders, partitions)
	s.deliver(1, m)
	s.Sent = nil
	return s
}

func TestPipelinedCallsShareCommand(t *testing.T) {
	for name, test := range map[string]struct {
		calls []*Call
		want  string // operations and parts of each request
	}{
		"short writes":           {pipelined("rpush a 1", "rpush a 2"), "2[] "},
		"reads":                  {pipelined("llen a", "llen a", "llen d"), "3[] "},
		"pops":                   {pipelined("lpop a", "lpop a"), "2[1 1] "},
		"a read behind a write":  {pipelined("llen a", "rpush a 1", "llen a"), "1[] 2[1 1] "},
		"behind another command": {pipelined("llen b", "lpop c", "lpop c", "rename c b"), "1[] 2[1 1] 1[] "},
		"one hash tag":           {pipelined("llen {b}1", "lpop {b}2", "llen {b}3"), "1[] 2[1 1] "},
		"not pipelined":          {append(pipelined("rpush a 1"), streamed(2, "a")), "1[] 1[] "},
	} {
		s, got := newTypedHarness(t, 2), ""
		s.submit(test.calls...)
		for range test.calls {
			for _, q := range s.requests() {
				got += fmt.Sprintf("%d%v ", len(q.Ops), q.Parts)
				s.apply(q)
			}
		}
		if h := s.actor.holdings(); got != test.want || h != (Holdings{Room: h.Room}) {
			t.Errorf("%s: sent %s, want %s; left are %+v", name, got, test.want, h)
		}
	}
}

func TestPipelineBeyondTheBatchLimitKeepsOrder(t *testing.T) {
	for command, behind := range map[string]store.Code{"lpop a ": store.TooLarge, "lindex a ": store.OK} {
		s := newTypedHarness(t, 1)
		calls := s.submit(pipelined(command+"0", command+"1", command+"2", command+"3", command+"4")...)
		q := s.request()
		s.deliver(self.Node, Cancel{Call: calls[3]})
		results := []store.Result{{Code: store.OK}, {Code: store.TooLarge}, {Code: behind}, {Code: behind}, {Code: behind}}
		s.verdict(q, 1, store.Reply{Verdict: store.Applied, Results: results})
		for _, want := range [][]store.Op{calls[1].Ops, slices.Concat(calls[2].Ops, calls[4].Ops)} {
			if q = s.request(); fmt.Sprint(q.Ops) != fmt.Sprint(want) {
				t.Errorf("sent %v, want %v", q.Ops, want)
			}
			s.apply(q)
		}
		if h := s.actor.holdings(); h != (Holdings{Room: h.Room}) {
			t.Errorf("left are %+v", h)
		}
	}
}

func TestReadBehindUnknownWrite(t *testing.T) {
	s := newTypedHarness(t, 1)
	calls := s.submit(pipelined("lpop a", "llen a")...)
	s.pass(6 * time.Second)
	if codeOf(t, calls[0]) != Unknown || codeOf(t, calls[1]) != Unavailable {
		t.Errorf("the errors are %v and %v", calls[0].Err, calls[1].Err)
	}
}

func TestLongPipelineOutlastsTimeout(t *testing.T) {
	s := newTypedHarness(t, 1)
	var calls []*Call
	for i := range 60 { // each is too long to share a command
		calls = append(calls, pipelined(fmt.Sprint("rpush ", i, strings.Repeat(" x", maxPipelineArgs)))...)
	}
	for _, c := range s.submit(calls...)[:57] {
		q := s.request()
		s.pass(200 * time.Millisecond)
		s.apply(q)
		if len(c.Results) != 1 {
			t.Fatalf("%v: %v", c, c.Err)
		}
	}
	for range 60 { // other streams are answered
		s.pass(100 * time.Millisecond)
		s.Sent = nil
		s.submit(streamedGet(2, "other"))
		s.apply(s.request())
	}
	if s.actor.pending != 0 {
		t.Errorf("%d calls outlast one that got no answer", s.actor.pending)
	}
}

func TestLongBatchShrinksAtTheBatchLimit(t *testing.T) {
	s := newTypedHarness(t, 1)
	s.submit(pipelined(slices.Repeat([]string{"rpush a " + strings.Repeat("x", 1000)}, 200)...)...)
	long := s.request()
	s.verdict(long, 1, store.Reply{Verdict: store.Applied, Results: slices.Repeat([]store.Result{{Code: store.TooLarge}}, 200)})
	s.apply(s.request())
	if next := s.request(); len(long.Parts) != 200 || len(next.Ops) != maxBatchBytes/1025 {
		t.Errorf("%d parts, and then %d operations", len(long.Parts), len(next.Ops))
	}
}

func TestPartsWaitForTheirLevel(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	write, read := streamed(1, "a"), streamedGet(1, "a")
	write.Pipelined, read.Pipelined = true, true
	s.submit(write, read)
	if q := s.request(); len(q.Ops) != 1 || q.Level() != store.FirstLevel {
		t.Errorf("sent %v", q.Command)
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
	s.verdict(q, q.Seen, store.Reply{Verdict: store.SessionExpired}) // so it is encoded again
	q = s.request()
	s.apply(q)
	if string(q.Ops[0].Key) != "a" || codeOf(t, calls[0]) != Unknown || codeOf(t, calls[1]) != 0 {
		t.Errorf("sent %v; the errors are %v and %v", q.Ops, calls[0].Err, calls[1].Err)
	}
	s.apply(s.request())
	if h := s.actor.holdings(); h != (Holdings{Room: h.Room}) {
		t.Errorf("left are %+v", h)
	}
}
