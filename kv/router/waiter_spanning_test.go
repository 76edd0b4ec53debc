package router

import (
	"bytes"
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
)

// expectSteps requires that exactly these steps of waiters were sent, and returns their requests.
func (s *harness) expectSteps(want ...message.WaitStep) (list []sentRequest) {
	s.Helper()
	var steps []message.WaitStep
	for _, m := range s.Sent {
		if q, ok := m.Message.(message.Request); ok && q.Wait != nil {
			list, steps = append(list, sentRequest{to: m.To.Node, Request: q}), append(steps, q.Wait.Step)
		}
	}
	s.Sent = nil
	if !slices.Equal(steps, want) {
		s.Fatalf("the steps are %v, want %v", steps, want)
	}
	return list
}

// A Leave that is sent together with a Join may arrive first, and then gives the element to a later waiter.
func TestSpanningPopWithoutAnElementKeepsItsPlace(t *testing.T) {
	s := newNewestHarness(t, 2)
	c := s.submit(&Call{Ops: []store.Op{store.DoOp(bytes.Fields([]byte("blmove a b left right 0")))}, Block: true})[0]
	parked, ready := message.Response{Outcome: message.Parked, Place: 7}, message.Response{Outcome: message.Ready, Place: 7}
	first := s.expectSteps(message.Join)[0]
	s.respond(first, parked)

	limit := s.actor.config.Limit
	s.actor.config.Limit = 0
	s.respond(first, ready)
	if again := s.expectSteps(message.Join)[0]; again.ID != first.ID {
		t.Fatal("an overloaded router has given up the turn")
	}
	s.actor.config.Limit = limit

	s.respond(first, ready)
	s.respond(s.request(), replyWith(store.Applied, store.Result{Code: store.Absent}))
	second := s.expectSteps(message.Join)[0]
	s.respond(second, parked)
	if left := s.expectSteps(message.Leave)[0]; left.ID != first.ID || second.Wait.Place != parked.Place {
		t.Fatalf("%v was followed by %v and %v", first.Wait, second.Wait, left.Wait)
	}

	s.respond(second, ready)
	s.apply(s.request())
	s.expectSteps(message.Leave)
	s.expectCode(0, c)
}

func TestSpanningPopOfAClientThatHasLeftIsVoided(t *testing.T) {
	s := newNewestHarness(t, 2)
	c := s.submit(&Call{Ops: []store.Op{store.DoOp(bytes.Fields([]byte("blmove a b left right 0")))}, Block: true})[0]
	ticket := s.expectSteps(message.Join)[0]
	s.respond(ticket, message.Response{Outcome: message.Ready, Place: 7})
	pop := s.request()
	s.deliver(self.Node, Unblock{c})
	s.turnDown(pop, message.NotLeader, 2)
	again := s.request()
	if len(again.Ops) != 0 {
		t.Fatalf("the new coordinator got %v", again)
	}
	s.apply(again)
	if codeOf(t, c) != 0 || c.Results[0].Code != store.Absent {
		t.Errorf("the call has ended with %v and %v", c.Results, c.Err)
	}
}
