package router

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

func TestFirstMapRequest(t *testing.T) {
	s := newHarnessWithoutMap(t, ActorConfig{})
	c := s.submit(put("k"))[0]
	s.pass(3 * time.Second)
	asked := map[actors.NodeID]int{}
	for _, m := range s.Sent {
		if m.Message != (wire.MapRequest{}) || m.To.Name != wire.Name {
			t.Fatalf("sent %v to %v", m.Message, m.To)
		}
		asked[m.To.Node]++
	}
	if asked[1] < 3 || asked[2] < 3 {
		t.Errorf("asked %v, which is not often enough", asked)
	}
	s.Sent = nil
	s.deliver(2, testMap())
	s.apply(s.request())
	if codeOf(t, c) != 0 {
		t.Error(c.Err)
	}
}

func TestCallGoesToLeaderOfMap(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	c := s.submit(put("k"))[0]
	q := s.request()
	if q.to != 1 || q.Read || q.Seen != 100*day {
		t.Errorf("sent %v to node %v", q, q.to)
	}
	if q.Session.Serial != 1 || q.Session.Born != uint64(100*day) || q.Session.ID == 0 {
		t.Errorf("with %v", q.Session)
	}
	s.apply(q)
	if codeOf(t, c) != 0 || len(c.Results) != 1 {
		t.Errorf("ended with %v, %v", c.Results, c.Err)
	}
}

func TestReadHasNoSession(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.submit(get("k"))
	if q := s.request(); !q.Read || q.Session != (store.Session{}) {
		t.Errorf("sent %v", q)
	}
}

func TestRequestCarriesNewestStamp(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.submit(get("k"))
	s.verdict(s.request(), 300*day, store.Reply{Verdict: store.Applied, Results: []store.Result{{}}})
	s.submit(get("k"))
	if q := s.request(); q.Seen != 300*day {
		t.Errorf("a request after stamp %d carries %d", 300*day, q.Seen)
	}
}

func TestRedirect(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	c := s.submit(put("k"))[0]
	first := s.request()
	s.turnDown(first, message.NotLeader, 3)
	second := s.request()
	if second.to != 3 || !bytes.Equal(first.Body, second.Body) {
		t.Errorf("sent %v to node %v, then %v to node %v", first, first.to, second, second.to)
	}
	s.apply(second)
	if codeOf(t, c) != 0 {
		t.Error(c.Err)
	}
	s.submit(put("k"))
	if q := s.request(); q.to != 3 {
		t.Errorf("the next call goes to node %v", q.to)
	}
}

func TestRedirectWithoutHint(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.submit(put("k"))
	first := s.request()
	s.turnDown(first, message.NotLeader, raft.None)
	search := s.requests()
	if len(search) != 3 {
		t.Fatalf("asked %v", search)
	}
	s.lead(search, 2)
	if q := s.request(); q.to != 2 || !bytes.Equal(q.Body, first.Body) {
		t.Errorf("sent %v to node %v", q, q.to)
	}
}

func TestRedirectLoop(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.submit(put("k"))
	for hops := 0; ; hops++ {
		list := s.requests()
		if len(list) == 0 || list[0].Read {
			return // it asks, or pauses before it does
		}
		if hops == 10 {
			t.Fatal("hints were followed for ever")
		}
		s.turnDown(list[0], message.NotLeader, raft.ID(3-list[0].to)) // 1 and 2 name each other
	}
}

func TestRedirectOutsideCluster(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.submit(put("k"))
	s.turnDown(s.request(), message.NotLeader, 99)
	for _, q := range s.requests() {
		if q.to == 99 || !q.Read {
			t.Errorf("sent %v to node %v", q, q.to)
		}
	}
}

func TestSilentLeader(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	c := s.submit(put("k"))[0]
	first := s.request()
	s.pass(250 * time.Millisecond)
	s.lead(s.requests(), 3)
	second := s.request()
	if second.to != 3 || !bytes.Equal(first.Body, second.Body) {
		t.Errorf("sent %v to node %v, then %v to node %v", first, first.to, second, second.to)
	}
	s.apply(second)
	if codeOf(t, c) != 0 {
		t.Error(c.Err)
	}
}

func TestRestartedLeaderRelays(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.submit(put("k"))
	lost := s.request()
	s.pass(450 * time.Millisecond)
	s.deliver(lost.to, message.Response{ID: s.requests()[0].ID, Outcome: message.Done, Leader: 3})
	if again := s.request(); !again.Relay || !bytes.Equal(lost.Body, again.Body) {
		t.Errorf("sent %v, then %v", lost, again)
	}
}

func TestIdleRouterLeavesTheRelay(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.submit(put("k"))
	s.request()
	s.pass(450 * time.Millisecond)
	s.deliver(2, message.Response{ID: s.requests()[0].ID, Outcome: message.Done, Leader: 3})
	s.apply(s.request())
	s.pass(s.actor.config.Resend + 2*tick)
	s.lead(s.requests(), 3)
	s.submit(get("k"))
	if q := s.request(); q.to != 3 || q.Relay {
		t.Errorf("sent %v, want a direct request to node 3", q)
	}
}

func TestSearchTriesTheLastDetourInEveryRound(t *testing.T) {
	const via = 9
	s, m := newHarnessWithoutMap(t, ActorConfig{}), testMap()
	for id := ring.NodeID(4); id <= via; id++ {
		m.Members = append(m.Members, ring.Member{ID: id})
	}
	s.deliver(1, m)
	s.submit(put("k"))
	s.request()
	s.pass(450 * time.Millisecond)
	s.deliver(via, message.Response{ID: s.requests()[0].ID, Outcome: message.Done, Leader: 1, Target: &actors.Ref{Node: 1}})
	if q := s.request(); q.to != via {
		t.Fatalf("sent %v, want a request to node %d", q, via)
	}
	rounds := 0
	for range 100 { // the detour stays silent
		s.pass(20 * time.Millisecond)
		onDetours := slices.DeleteFunc(s.requests(), func(q sentRequest) bool { return q.Target == nil || !q.Read })
		if len(onDetours) == 0 {
			continue
		}
		rounds++
		if !slices.ContainsFunc(onDetours, func(q sentRequest) bool { return q.to == via }) {
			t.Fatalf("sent %v, but nothing to node %d", onDetours, via)
		}
	}
	if rounds < 5 {
		t.Errorf("only %d rounds have tried a detour", rounds)
	}
}

func TestReelectedLeaderGetsLostCallsAtOnce(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.submit(put("k"))
	lost := s.request()
	s.pass(250 * time.Millisecond)
	search := s.requests()
	s.deliver(lost.to, message.Response{ID: search[0].ID, Outcome: message.NotLeader})
	s.lead(search, lost.to)
	s.expectSameSerial(lost, s.request())
}

func TestLateRefusalOfOldLeader(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.submit(put("k"))
	first := s.request()
	s.pass(250 * time.Millisecond)
	s.lead(s.requests(), 3)
	s.request()
	s.turnDown(first, message.NotLeader, 2)
	s.quiet()
}

func TestSlowLeaderIsNotSentDuplicates(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.submit(put("k"))
	s.request()
	s.pass(250 * time.Millisecond)
	s.lead(s.requests(), 1)
	s.quiet()
	for range 4 { // 1 s, then 2 s, 4 s, 8 s after the send before
		s.pass(250 * time.Millisecond)
		for _, q := range s.requests() {
			if !q.Read && q.Session.Serial == 1 && s.Time < time.Hour+time.Second {
				t.Errorf("sent again after %v", s.Time-time.Hour)
			}
			if q.Read && q.to == 1 {
				s.lead([]sentRequest{q}, 1)
			}
		}
	}
}

func TestLostRequestIsResent(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.submit(put("lost"))
	lost := s.request()
	for range 13 {
		s.pass(100 * time.Millisecond)
		s.submit(get("other"))
		for _, q := range s.requests() {
			if !q.Read && bytes.Equal(q.Body, lost.Body) {
				return
			}
			s.apply(q)
		}
	}
	t.Error("it was not sent again within 1.3 s")
}

func TestWritesWaitForLeader(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.submit(put("k"))
	s.turnDown(s.request(), message.NotLeader, raft.None)
	s.requests()
	c := s.submit(put("other"))[0]
	s.pass(2 * time.Second)
	for _, q := range s.requests() {
		if !q.Read {
			t.Errorf("sent %v", q)
		}
	}
	s.pass(10 * time.Second)
	if code := codeOf(t, c); code != Unavailable || !errors.Is(c.Err, errNoLeader) {
		t.Errorf("a write that was never sent ended with %v", c.Err)
	}
}

func TestLateAndDuplicateAnswers(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	done := 0
	count := func(*Call) { done++ }
	s.submit(&Call{Ops: put("a").Ops, Done: count})
	first := s.request()
	s.apply(first)
	s.apply(first)
	second := &Call{Ops: put("b").Ops, Done: count} // in the slot of the first
	s.submit(second)
	q := s.request()
	s.apply(first)
	s.turnDown(first, message.Refused, 0)
	if done != 1 {
		t.Fatalf("%d calls are done after the first was answered four times", done)
	}
	s.pass(6 * time.Second)
	s.apply(q)
	if done != 2 || codeOf(t, second) != Unknown {
		t.Errorf("%d calls are done, the second with %v", done, second.Err)
	}
}

func TestAnswersToEarlierProcess(t *testing.T) {
	before := newHarness(t, ActorConfig{})
	before.submit(put("a"))
	old := before.request()
	after := newHarnessWithoutMap(t, ActorConfig{})
	after.rand = 4711
	after.actor = NewActor(ActorConfig{})
	after.deliver(self.Node, actors.Started{})
	after.deliver(1, testMap())
	c := after.submit(put("a"))[0]
	after.apply(old)
	if done(c) {
		t.Error("an answer to a client that is no more ended a call of its successor")
	}
}

func TestCodeAtDeadline(t *testing.T) {
	notLeader := func(s *harness, q sentRequest) { s.turnDown(q, message.NotLeader, 1) }
	overloaded := func(s *harness, q sentRequest) { s.turnDown(q, message.Overloaded, 0) }
	handover := func(s *harness, q sentRequest) {
		s.deliver(q.to, message.Response{ID: q.ID, Outcome: message.Overloaded, Body: []byte(message.HandingOver)})
	}
	unknown := func(s *harness, q sentRequest) { s.turnDown(q, message.Unknown, 0) }
	future := func(s *harness, q sentRequest) { s.turnDown(q, 77, 0) }
	full := func(s *harness, q sentRequest) { s.verdict(q, q.Seen, store.Reply{Verdict: store.WindowFull}) }
	silent := func(*harness, sentRequest) {}
	tests := []struct {
		name    string
		call    *Call
		answers []func(*harness, sentRequest) // to its sends, the last repeated
		once    bool
		want    Code
	}{
		{"write, silence", put("k"), []func(*harness, sentRequest){silent}, true, Unknown},
		{"write, unknown", put("k"), []func(*harness, sentRequest){unknown}, true, Unknown},
		{"write, an outcome of the future", put("k"), []func(*harness, sentRequest){future}, true, Unknown},
		{"write, refused each time", put("k"), []func(*harness, sentRequest){notLeader}, true, Unavailable},
		{"write, overloaded each time", put("k"), []func(*harness, sentRequest){overloaded}, true, Overloaded},
		{"write, overloaded once", put("k"), []func(*harness, sentRequest){overloaded, notLeader}, true, Unavailable},
		{"write, overloaded once and then handed over", put("k"), []func(*harness, sentRequest){overloaded, handover}, true, Unavailable},
		{"write, a leader that hands over", put("k"), []func(*harness, sentRequest){handover}, true, Unavailable},
		{"write, handed over and no leader", put("k"), []func(*harness, sentRequest){handover, notLeader}, true, Unavailable},
		{"write, overloaded then silence", put("k"), []func(*harness, sentRequest){overloaded, silent}, true, Unknown},
		{"write, overloaded where messages repeat", put("k"), []func(*harness, sentRequest){overloaded}, false, Unknown},
		{"read, overloaded each time", get("k"), []func(*harness, sentRequest){overloaded}, false, Overloaded},
		{"write, window full each time", put("k"), []func(*harness, sentRequest){full}, true, Unavailable},
		{"write, unknown then refused", put("k"), []func(*harness, sentRequest){unknown, notLeader}, true, Unknown},
		{"write, refused then silence", put("k"), []func(*harness, sentRequest){notLeader, silent}, true, Unknown},
		{"write, refused where messages repeat", put("k"), []func(*harness, sentRequest){notLeader}, false, Unknown},
		{"read, silence", get("k"), []func(*harness, sentRequest){silent}, true, Unavailable},
		{"read, unknown", get("k"), []func(*harness, sentRequest){unknown}, false, Unavailable},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := newHarness(t, ActorConfig{Once: test.once})
			s.submit(test.call)
			for sends := 0; !done(test.call); s.pass(tick) {
				for list := s.requests(); len(list) > 0; list = s.requests() {
					for _, q := range list {
						if len(q.Ops) == 0 {
							s.lead([]sentRequest{q}, q.to)
							continue
						}
						test.answers[min(sends, len(test.answers)-1)](s, q)
						sends++
					}
				}
			}
			if got := codeOf(t, test.call); got != test.want {
				t.Errorf("ended with %v", test.call.Err)
			}
		})
	}
}

func TestInvalidCalls(t *testing.T) {
	wide := &Call{Ops: []store.Op{{Kind: store.Get, Key: []byte("a")}, {Kind: store.Get, Key: []byte("b")}}}
	for name, test := range map[string]struct {
		call  *Call
		cause string
	}{
		"no operation":     {&Call{}, "at least one operation"},
		"unknown kind":     {&Call{Ops: []store.Op{{Kind: 99}}}, "unknown operation"},
		"key too long":     {put(strings.Repeat("k", store.MaxKeyBytes+1)), "key of"},
		"two partitions":   {wide, "share a partition"},
		"no such":          {&Call{Ops: []store.Op{{Kind: store.Size}}, Partition: 2}, "no such partition"},
		"before the first": {&Call{Ops: []store.Op{{Kind: store.Size}}, Partition: -1}, "no such partition"},
	} { // any order: each stands for itself
		t.Run(name, func(t *testing.T) {
			s := newHarnessWithoutMap(t, ActorConfig{})
			m := testMap()
			m.Owners, m.Leaders = [][]ring.NodeID{{1}, {1}}, []ring.NodeID{1, 1}
			s.deliver(1, m)
			s.submit(test.call)
			if codeOf(t, test.call) != Invalid || !strings.Contains(test.call.Err.Error(), test.cause) {
				t.Errorf("ended with %v", test.call.Err)
			}
			s.quiet()
		})
	}
}

func TestRefusedByPeer(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	c := s.submit(put("k"))[0]
	s.turnDown(s.request(), message.Refused, 0)
	if codeOf(t, c) != Invalid || !strings.Contains(c.Err.Error(), "because") {
		t.Errorf("ended with %v", c.Err)
	}
}

func TestMalformedAnswers(t *testing.T) {
	for _, body := range [][]byte{
		{0xff},
		store.Reply{Verdict: store.Applied}.AppendTo(nil),
		store.Reply{Verdict: store.StaleSerial}.AppendTo(nil),
		store.Reply{Verdict: store.Forgotten}.AppendTo(nil),
		nil,
	} {
		s := newHarness(t, ActorConfig{Once: true})
		c := s.submit(put("k"))[0]
		q := s.request()
		s.deliver(1, message.Response{ID: q.ID, Outcome: message.Done, Body: body})
		if codeOf(t, c) != Unknown {
			t.Errorf("%x ended it with %v", body, c.Err)
		}
	}
}

func TestCancel(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	cause := errors.New("had enough")
	sentWrite := s.submit(put("k"))[0]
	q := s.request()
	s.turnDown(q, message.NotLeader, raft.None)
	unsentWrite := s.submit(put("k"))[0]
	for _, c := range []*Call{sentWrite, unsentWrite} {
		s.deliver(self.Node, Cancel{c, cause})
		s.deliver(self.Node, Cancel{c, cause}) // once more changes nothing
		if !errors.Is(c.Err, cause) {
			t.Errorf("ended with %v", c.Err)
		}
	}
	if codeOf(t, sentWrite) != Unknown || codeOf(t, unsentWrite) != Unavailable {
		t.Errorf("ended with %v and %v", sentWrite.Err, unsentWrite.Err)
	}
}

func TestOverloadedLeaderSlowsDown(t *testing.T) {
	s := newHarness(t, ActorConfig{Backoff: 100 * time.Millisecond})
	for range 8 {
		s.submit(put("k"))
	}
	for _, q := range s.requests() {
		s.turnDown(q, message.Overloaded, 0)
	}
	s.pass(40 * time.Millisecond)
	s.quiet()
	s.pass(80 * time.Millisecond)
	few := s.requests()
	if len(few) == 0 || len(few) > 4 {
		t.Fatalf("%d requests follow", len(few))
	}
	s.apply(few[0])
	if more := s.requests(); len(more) != 2 {
		t.Errorf("an answer was followed by %d requests", len(more))
	}
}

func TestLimitOfCalls(t *testing.T) {
	s := newHarnessWithoutMap(t, ActorConfig{Limit: 3})
	unrouted := s.submit(put("a"), put("b"), put("c"), put("d"))
	if codeOf(t, unrouted[3]) != Overloaded || done(unrouted[2]) {
		t.Error("four of three calls wait for a map")
	}
	s.deliver(1, testMap())
	late := s.submit(put("e"))[0]
	if codeOf(t, late) != Overloaded {
		t.Errorf("the fourth of three calls ended with %v", late.Err)
	}
	s.apply(s.requests()[0])
	if c := s.submit(put("e"))[0]; done(c) {
		t.Errorf("after one had ended: %v", c.Err)
	}
}

func TestIdleActorHasNoTimer(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.submit(put("k"))
	s.apply(s.request())
	s.pass(time.Minute)
	if running, _ := s.Timers(); running > 0 || len(s.actor.requests.entries) != len(s.actor.requests.free) {
		t.Error("something is left behind")
	}
}

func TestSearchEndsWithoutCalls(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.submit(put("k"))
	s.pass(time.Minute) // no node answers
	s.requests()
	s.pass(time.Minute)
	s.quiet()
	if running, _ := s.Timers(); running > 0 || len(s.actor.requests.entries) != len(s.actor.requests.free) {
		t.Error("something is left behind")
	}
}

func TestShut(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	calls := s.submit(put("k"), get("k"),
		&Call{Stream: 1, Ops: put("s").Ops}, &Call{Stream: 1, Ops: put("s").Ops})
	q := &Inquiry{Node: 1, Done: func(*Inquiry) {}}
	s.deliver(self.Node, q)
	told := false
	s.deliver(self.Node, Shut{Done: func() { told = true }})
	for _, c := range calls {
		if !errors.Is(c.Err, ErrClosed) {
			t.Errorf("a call ended with %v", c.Err)
		}
	}
	if !errors.Is(q.Err, ErrClosed) || !s.stopped || !told {
		t.Errorf("inquiry %v, stopped %v, told %v", q.Err, s.stopped, told)
	}
	if late := s.submit(put("k"))[0]; !errors.Is(late.Err, ErrClosed) {
		t.Errorf("a late call ended with %v", late.Err)
	}
}

func TestInquiry(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	answered := &Inquiry{Node: 2, Done: func(*Inquiry) {}}
	silent := &Inquiry{Node: 3, Done: func(*Inquiry) {}}
	s.deliver(self.Node, answered)
	s.deliver(self.Node, silent)
	s.deliver(2, wire.NodeStatus{ID: 2, Recovered: true})
	if !answered.Status.Recovered || answered.Err != nil {
		t.Errorf("answered with %v, %v", answered.Status, answered.Err)
	}
	s.pass(6 * time.Second)
	if !errors.Is(silent.Err, ErrUnavailable) {
		t.Errorf("no answer came as %v", silent.Err)
	}
}

// The node may have moved, which only a newer map tells.
func TestInquiryIsRepeated(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.deliver(self.Node, &Inquiry{Node: 2, Done: func(*Inquiry) {}})
	sentInSilence := func() (sent []actors.Message) {
		s.Sent = nil
		s.pass(s.actor.config.Silence + 2*tick)
		for _, m := range s.Sent {
			sent = append(sent, m.Message)
		}
		return sent
	}
	if sent := sentInSilence(); !slices.Equal(sent, []actors.Message{wire.MapRequest{}, wire.StatusRequest{}}) {
		t.Errorf("without an answer it sent %v", sent)
	}
	s.deliver(2, wire.NodeStatus{ID: 2})
	if sent := sentInSilence(); len(sent) > 0 {
		t.Errorf("after the answer it sent %v", sent)
	}
}

// audit asks the actor what it holds.
func (s *harness) audit() (h Holdings) {
	s.deliver(self.Node, Audit{Done: func(told Holdings) { h = told }})
	return h
}

func TestAudit(t *testing.T) {
	s := newHarness(t, ActorConfig{Limit: 100})
	first, second := large("k", 10), large("k", 20)
	first.Stream, second.Stream = 1, 1
	s.submit(first, second, get("other"))
	want := Holdings{Calls: 3, Bytes: 37, Sent: 2, SentBytes: 16, Requests: 2, Serials: 1, Lines: 1, Room: 100}
	if h := s.audit(); h != want {
		t.Errorf("with two calls of three under way it holds %+v, want %+v", h, want)
	}
	for !done(first) || !done(second) {
		for _, q := range s.requests() {
			s.apply(q)
		}
		s.pass(tick)
	}
	if h := s.audit(); h != (Holdings{Room: 100}) {
		t.Errorf("when all is done it holds %+v", h)
	}
}
