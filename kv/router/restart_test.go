package router

import (
	"testing"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/raft/message"
)

func newScriptHarness(t *testing.T, once bool) (*harness, *Call) {
	s, m := newHarnessWithoutMap(t, ActorConfig{Once: once}), testMap()
	m.Level = kv.Level
	s.deliver(1, m)
	s.Sent = nil
	return s, s.submit(&Call{Ops: []kv.Op{kv.NewScript([]byte("return 1")).Op(nil, 0, false)}})[0]
}

func refusal(text string) message.Response {
	return message.Response{Outcome: message.Overloaded, Body: []byte(text)}
}

func replyWith(verdict kv.Verdict, results ...kv.Result) message.Response {
	return message.Response{Outcome: message.Done, Body: kv.Reply{Verdict: verdict, Results: results}.AppendTo(nil)}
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
	"premature":       {refusal(message.Premature), false, true},
	"handing over":    {refusal(message.HandingOver), false, true},
	"window full":     {replyWith(kv.WindowFull), false, true},
	"crowded":         {replyWith(kv.Crowded), false, true},
	"early":           {replyWith(kv.Early), false, true},
	"session expired": {replyWith(kv.SessionExpired), true, true},
	"missing script":  {replyWith(kv.Applied, kv.Result{Code: kv.MissingScript}), true, true},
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
	for _, r := range []message.Response{refusal(message.DiskFull), refusal(""), replyWith(kv.Forgotten)} {
		s, c := newScriptHarness(t, true)
		s.respond(s.request(), responses["in doubt"].Response)
		s.respond(s.request(), r)
		s.deliver(self.Node, Cancel{Call: c})
		if code := codeOf(t, c); code != Unknown {
			t.Errorf("after %v the code is %v", r, code)
		}
	}
}
