package router

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
)

func newScriptHarness(t *testing.T, once bool) (*harness, *Call) {
	s, m := newHarnessWithoutMap(t, ActorConfig{Once: once}), testMap()
	m.Level = store.Level
	s.deliver(1, m)
	s.Sent = nil
	return s, s.submit(&Call{Ops: []store.Op{store.NewScript([]byte("return 1")).Op(nil, 0, false)}})[0]
}

// newNewestHarness returns a harness at the newest feature level. Of two partitions, one has the key a and one the key b.
func newNewestHarness(t *testing.T, partitions int) *harness {
	s := newTypedHarness(t, partitions)
	m := s.actor.maps.current
	m.Level = store.Level
	s.deliver(1, m)
	return s
}

func script(key string) *Call {
	op := store.NewScript([]byte("return 1")).Op([][]byte{[]byte(key)}, 1, false)
	return &Call{Stream: 1, Pipelined: true, Ops: []store.Op{op}}
}

func refusal(text string) message.Response {
	return message.Response{Outcome: message.Overloaded, Body: []byte(text)}
}

func replyWith(verdict store.Verdict, results ...store.Result) message.Response {
	return message.Response{Outcome: message.Done, Body: store.Reply{Verdict: verdict, Results: results}.AppendTo(nil)}
}

// responses holds every response after which a write is sent again.
var responses = map[string]struct {
	message.Response
	restarts bool // the write gets a new serial
	refuses  bool // the copy is known to have had no effect
}{
	"not leader":      {message.Response{Outcome: message.NotLeader, Leader: 2}, false, true},
	"in doubt":        {message.Response{Outcome: message.Unknown, Leader: 2}, false, false},
	"later release":   {message.Response{Outcome: 200, Leader: 2}, false, false},
	"overloaded":      {refusal(""), false, true},
	"locked":          {refusal(message.Blocked), false, true},
	"handing over":    {refusal(message.HandingOver), false, true},
	"window full":     {replyWith(store.WindowFull), false, true},
	"crowded":         {replyWith(store.Crowded), false, true},
	"early":           {replyWith(store.Early), false, true},
	"session expired": {replyWith(store.SessionExpired), true, true},
	"missing script":  {replyWith(store.Applied, store.Result{Code: store.MissingScript}), true, true},
}

func (s *harness) respond(q sentRequest, r message.Response) {
	r.ID, r.Stamp = q.ID, q.Seen
	s.deliver(q.to, r)
}

func TestOnlyARestartChangesTheSerial(t *testing.T) {
	for name, r := range responses {
		t.Run(name, func(t *testing.T) {
			s, c := newScriptHarness(t, true)
			first := s.request()
			s.respond(first, r.Response)
			s.pass(s.actor.config.Silence / 2)
			second := s.request()
			sameSerial := first.Session.ID == second.Session.ID && first.Session.Serial == second.Session.Serial
			if sameSerial == r.restarts || (first.ID == second.ID) == r.restarts {
				t.Fatalf("request %d with %v was followed by request %d with %v", first.ID, first.Session, second.ID, second.Session)
			}
			s.apply(first) // it answers the call only if the request is still the same
			if done(c) == r.restarts {
				t.Errorf("after a late reply to the first request, the call is done: %v", done(c))
			}
			s.apply(second)
			s.holdsNothing()
		})
	}
}

func TestOnlyRefusalsProveThatAWriteHadNoEffect(t *testing.T) {
	for name, r := range responses {
		for _, once := range []bool{true, false} {
			s, c := newScriptHarness(t, once)
			q := s.request()
			r.ID, r.Stamp = q.ID, q.Seen
			s.actor.Receive(s, self, r.Response) // without a Flush, which would send it again
			s.deliver(self.Node, Cancel{Call: c})
			wantUnknown := !r.restarts && !(r.refuses && once)
			if code := codeOf(t, c); (code == Unknown) != wantUnknown {
				t.Errorf("%s, without duplicates %v: the code is %v", name, once, code)
			}
		}
	}
}

func TestRefusalOfOneCopySaysNothingOfAnother(t *testing.T) {
	for _, r := range []message.Response{refusal(message.DiskFull), refusal(""), replyWith(store.Forgotten)} {
		s, c := newScriptHarness(t, true)
		s.respond(s.request(), responses["in doubt"].Response)
		s.respond(s.request(), r)
		s.deliver(self.Node, Cancel{Call: c})
		if code := codeOf(t, c); code != Unknown {
			t.Errorf("after %v the code is %v", r, code)
		}
	}
}

func TestRetriesAndRestartsKeepTheDeadline(t *testing.T) {
	const timeout = 150 * time.Millisecond
	for name, r := range responses {
		s, c := newNewestHarness(t, 1), script("a")
		c.Timeout = timeout
		s.submit(c)
		s.pass(timeout / 2)
		s.respond(s.request(), r.Response)
		s.pass(timeout/2 + 2*tick)
		if !done(c) {
			t.Errorf("%s: the call has outlasted its deadline", name)
		}
	}
}

func TestLateRefusalOfAnotherNodeSendsNoCopy(t *testing.T) {
	for name, r := range responses {
		if r.restarts {
			continue
		}
		s, _ := newScriptHarness(t, true)
		first := s.request()
		s.leaveInDoubt(first)
		s.respond(first, r.Response)
		s.pass(s.actor.config.Silence / 2)
		if sent := s.requests(); len(sent) > 0 {
			t.Errorf("%s: sent %v", name, sent)
		}
	}
}

// The results look like a reason for a restart, but the write has run, or would fail in the same way again.
func TestResultsThatAreFinal(t *testing.T) {
	ok, tooLarge := store.Result{Code: store.OK}, store.Result{Code: store.TooLarge}
	missing, elsewhere := store.Result{Code: store.MissingScript}, store.Result{Code: store.Elsewhere}
	for name, test := range map[string]struct {
		calls   []*Call
		replies [][]store.Result
	}{
		"a write is too large":                      {[]*Call{put("a")}, [][]store.Result{{tooLarge}}},
		"a write in a batch without parts":          {[]*Call{streamed(1, "a"), streamed(2, "a{a}")}, [][]store.Result{{ok, tooLarge}}},
		"a script is missing although it was sent":  {[]*Call{script("a")}, [][]store.Result{{missing}, {missing}}},
		"the call behind a spanning script has run": {[]*Call{script("a"), script("a")}, [][]store.Result{{elsewhere, ok}}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newNewestHarness(t, 2)
			s.submit(test.calls...)
			for _, results := range test.replies {
				s.respond(s.request(), replyWith(store.Applied, results...))
			}
			s.quiet()
			s.expectCode(0, test.calls...)
		})
	}
}

func TestSpanningScriptGetsASerialOfTheCoordinator(t *testing.T) {
	s := newNewestHarness(t, 2)
	c := s.submit(script("a"))[0]
	first := s.request()
	s.respond(first, replyWith(store.Applied, store.Result{Code: store.Elsewhere}))
	second := s.request()
	if second.Session.ID == first.Session.ID || second.Session.ID != s.actor.coordinator.session.id {
		t.Errorf("%v was followed by %v", first.Session, second.Session)
	}
	s.apply(second)
	s.expectCode(0, c)
	s.holdsNothing()
}

func TestReadOfChangedKeysGoesToTheCoordinator(t *testing.T) {
	s := newNewestHarness(t, 2)
	c := s.submit(&Call{Ops: append(get("a").Ops, get("b").Ops...)})[0]
	for _, code := range []store.Code{store.OK, store.Mismatch} { // the two passes
		for _, q := range s.requests() {
			s.respond(q, replyWith(store.Applied, store.Result{Code: code}))
		}
	}
	s.apply(s.request())
	s.expectCode(0, c)
	s.holdsNothing()
}

func TestWriteOfAnExpiredSessionStaysAheadOfUnsentWrites(t *testing.T) {
	s := newHarness(t, ActorConfig{FlightBytes: 100})
	s.submit(large("first", 100), large("second", 100))
	s.respond(s.request(), replyWith(store.SessionExpired))
	if q := s.request(); string(q.Ops[0].Key) != "first" {
		t.Errorf("sent %v", q.Command)
	}
}
