package router

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
)

// putEach returns an ordered call that writes each letter as a key.
func putEach(letters string) *Call {
	c := &Call{Stream: 1, Pipelined: true, Ordered: true, Series: len(letters) > 1}
	for _, key := range letters {
		c.Ops = append(c.Ops, put(string(key)).Ops...)
	}
	return c
}

// requestFor returns the only request, whose keys must be the given letters.
func (s *harness) requestFor(letters string) sentRequest {
	s.Helper()
	q, keys := s.request(), ""
	for _, o := range q.Ops {
		keys += string(o.Key)
	}
	if keys != letters {
		s.Fatalf("sent the keys %q, want %q", keys, letters)
	}
	return q
}

func TestSeriesHasAPartForEachOperation(t *testing.T) {
	s := newNewestHarness(t, 2)
	calls := s.submit(putEach("b"), putEach("aba"), putEach("a"))
	q := s.requestFor("babaa")
	if !slices.Equal(q.Parts, []uint8{1, 1, 1, 1, 1}) {
		t.Errorf("the parts are %v", q.Parts)
	}
	s.apply(q)
	s.expectCode(0, calls...)
	s.holdsNothing()
}

func TestSeriesWithOneChangeOfPartitionNeedsNoRound(t *testing.T) {
	s := newNewestHarness(t, 2)
	calls := s.submit(putEach("aabb"))
	s.apply(s.requestFor("aa"))
	s.apply(s.requestFor("bb"))
	s.expectCode(0, calls...)
	s.holdsNothing()
}

func TestSeriesContinuesWhereTheCoordinatorStopped(t *testing.T) {
	s := newNewestHarness(t, 2)
	calls := s.submit(putEach("aba"), putEach("a"))
	notRun := store.Result{Code: store.TooLarge}
	s.respond(s.requestFor("abaa"), replyWith(store.Applied, store.Result{Code: store.Mismatch}, notRun, notRun, notRun))
	s.turnDown(s.requestFor("b"), message.Refused, 0)
	s.apply(s.requestFor("aa"))
	s.expectCode(0, calls...)
	results, errs := calls[0].Results, calls[0].Errs
	if results[0].Code != store.Mismatch || results[2].Code != store.OK {
		t.Errorf("the results are %v", results)
	}
	if errs[0] != nil || !errors.Is(errs[1], ErrInvalid) || errs[2] != nil {
		t.Errorf("the errors are %v", errs)
	}
	s.holdsNothing()
}

func TestSeriesDoesNotWaitForAnUnreachableCoordinator(t *testing.T) {
	s := newNewestHarness(t, 2)
	s.actor.coordinator.leader = 0
	calls := s.submit(putEach("aba"))
	keys := ""
	for !done(calls[0]) {
		s.pass(10 * time.Millisecond)
		for _, q := range s.requests() {
			if len(q.Ops) == 1 { // the others search for the coordinator
				keys += string(q.Ops[0].Key)
				s.apply(q)
			}
		}
	}
	if err := errors.Join(calls[0].Errs...); keys != "aba" || err != nil {
		t.Errorf("wrote the keys %q, with the error %v", keys, err)
	}
}

func TestDividedSeriesEnds(t *testing.T) {
	for name, end := range map[string]func(*harness, *Call){
		"canceled":  func(s *harness, c *Call) { s.deliver(self.Node, Cancel{Call: c}) },
		"shut down": func(s *harness, _ *Call) { s.deliver(self.Node, Shut{}) },
		"timed out": func(s *harness, _ *Call) { s.pass(time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newNewestHarness(t, 2)
			c := s.submit(putEach("aab"))[0]
			s.requestFor("aa")
			end(s, c)
			s.expectCode(0, c)
			for i, want := range []error{ErrUnknown, ErrUnknown, ErrUnavailable} {
				if !errors.Is(c.Errs[i], want) {
					t.Errorf("operation %d has the error %v, want %v", i, c.Errs[i], want)
				}
			}
			s.holdsNothing()
		})
	}
}

func TestSeriesHasOnlyShortWritesOfOneKey(t *testing.T) {
	for _, command := range []string{"llen a", "lpop a", "smove a b x", "spublish a x"} {
		s, c := newNewestHarness(t, 2), putEach("ab")
		c.Ops[1] = store.DoOp(bytes.Fields([]byte(command)))
		s.expectCode(Invalid, s.submit(c)...)
	}
}
