package router

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
)

// A readSeries is a series that reads each letter as a key, and what it has asked of its caller.
type readSeries struct {
	*Call
	lacks     []int
	divisions int
}

func getEach(letters string) *readSeries {
	r := &readSeries{Call: &Call{Ordered: true, Series: true}}
	for _, key := range letters {
		r.Ops = append(r.Ops, get(string(key)).Ops...)
	}
	limited(r.Call, &r.lacks).NeedsDivision = func() { r.divisions++ }
	return r
}

// divide answers the request for a division as a caller does, and returns a call for each command.
func (s *harness) divide(r *readSeries) (calls []*Call) {
	s.Helper()
	if r.divisions != 1 || len(r.lacks) > 0 {
		s.Fatalf("the series has asked for %d divisions, and for %v bytes", r.divisions, r.lacks)
	}
	for i := range len(r.Ops) - 1 {
		calls = append(calls, &Call{Ops: r.Ops[i : i+1], NeedsRoom: r.NeedsRoom, Done: func(*Call) {}})
	}
	s.deliver(self.Node, division{r.Call, calls})
	return append(calls, r.Call)
}

func TestReadSeriesAcrossPartitionsIsOneRead(t *testing.T) {
	s, r := newNewestHarness(t, 2), getEach("abab")
	s.submit(r.Call)
	for range 2 { // the passes
		parts := s.requests()
		if len(parts) != 2 {
			t.Fatalf("sent %d requests", len(parts))
		}
		s.apply(parts[0])
		s.apply(parts[1])
	}
	s.expectCode(0, r.Call)
	if len(r.Results) != 4 || r.divisions > 0 {
		t.Errorf("it has %d results, and has asked for %d divisions", len(r.Results), r.divisions)
	}
	s.holdsNothing()
}

func TestReadSeriesIsDividedInItsPlace(t *testing.T) {
	ok := store.Result{Code: store.OK}
	long := store.Result{Code: store.OK, Value: make([]byte, 2*store.MaxValueBytes)}
	onlyRanges := store.Result{Code: store.OnlyRanges, Number: 2 * store.MaxLargeValueBytes}
	for name, answer := range map[string]func(*harness, sentRequest){
		"a refused reply":  func(s *harness, q sentRequest) { s.tooLong(q, 50_000) },
		"a long result":    func(s *harness, q sentRequest) { s.respond(q, replyWith(store.Applied, ok, long, ok)) },
		"a value in parts": func(s *harness, q sentRequest) { s.respond(q, replyWith(store.Applied, ok, onlyRanges, ok)) },
	} {
		t.Run(name, func(t *testing.T) {
			s, r, write := newNewestHarness(t, 1), getEach("abc"), putEach("d")
			s.submit(r.Call)
			s.submit(write)
			answer(s, s.requestFor("abc"))
			s.pass(time.Minute)
			s.quiet()
			calls := s.divide(r)
			s.apply(s.requestFor("abc"))
			s.apply(s.requestFor("d"))
			s.expectCode(0, append(calls, write)...)
			if len(r.Results) != 1 || string(r.Ops[0].Key) != "c" {
				t.Errorf("the series has become %v, with %d results", r.Ops, len(r.Results))
			}
			s.holdsNothing()
		})
	}
}

func TestReadSeriesWithAChangedKeyNeedsNoRound(t *testing.T) {
	s, r := newNewestHarness(t, 2), getEach("ab")
	s.submit(r.Call)
	for _, code := range []store.Code{store.OK, store.Mismatch} {
		for _, q := range s.requests() {
			s.respond(q, replyWith(store.Applied, store.Result{Code: code}))
		}
	}
	s.quiet()
	calls := s.divide(r)
	s.apply(s.requestFor("a"))
	s.apply(s.requestFor("b"))
	s.expectCode(0, calls...)
	s.holdsNothing()
}

func TestReadSeriesDoesNotWaitForAnUnreachablePartition(t *testing.T) {
	s, r := newNewestHarness(t, 2), getEach("ab")
	p := s.actor.partitions[s.actor.partitionOf([]byte("b"))]
	p.leader, p.searchedLong = 0, true
	s.submit(r.Call)
	calls := s.divide(r)
	for _, q := range s.requests() {
		if len(q.Ops) == 1 { // the others search for the leader
			s.apply(q)
		}
	}
	s.expectCode(0, calls[0])
	s.pass(time.Minute)
	s.expectCode(Unavailable, calls[1])
}

func TestReadSeriesSharesNoCommandWithWrites(t *testing.T) {
	s, r := newNewestHarness(t, 1), getEach("bc")
	var lacks []int // calls share a command only if all or none of them limit their replies
	calls := s.submit(limited(putEach("a"), &lacks), r.Call, limited(putEach("d"), &lacks))
	for _, keys := range []string{"a", "bc", "d"} {
		s.apply(s.requestFor(keys))
	}
	s.expectCode(0, calls...)
	s.holdsNothing()
}

func TestReadSeriesThatFailsWhileItIsDivided(t *testing.T) {
	s, r := newNewestHarness(t, 1), getEach("abc")
	s.submit(r.Call)
	s.tooLong(s.request(), 50_000)
	s.deliver(self.Node, Cancel{Call: r.Call})
	for _, c := range s.divide(r) {
		if !errors.Is(c.Err, ErrUnavailable) {
			t.Errorf("%v has the error %v", c.Ops, c.Err)
		}
	}
	s.holdsNothing()
}

func TestReadSeriesWithoutNeedsDivisionReportsNeedsRoom(t *testing.T) {
	s, r := newNewestHarness(t, 1), getEach("ab")
	r.NeedsDivision, r.NeedsRoom = nil, func(int) { r.divisions++ }
	s.submit(r.Call)
	s.tooLong(s.request(), 50_000)
	calls := s.divide(r)
	s.apply(s.requestFor("ab"))
	s.expectCode(0, calls...)
}

func TestCallerMayFailAReadSeriesInsteadOfDividingIt(t *testing.T) {
	s, r := newNewestHarness(t, 1), getEach("ab")
	s.submit(r.Call)
	s.tooLong(s.request(), 50_000)
	s.deliver(self.Node, Resume{Call: r.Call, Err: &Error{Code: Unavailable, Err: errCanceled}})
	s.expectCode(Unavailable, r.Call)
	s.holdsNothing()
}

func TestReadSeriesHasOnlyQuickReadsOfOneKey(t *testing.T) {
	for command, want := range map[string]bool{"hget a f": true, "llen a": true, "hgetall a": false, "sinter a b": false, "lpush a x": false} {
		op := store.DoOp(bytes.Fields([]byte(command)))
		if got := SuitsReadSeries(&op); got != want {
			t.Errorf("%s is accepted in a series: %v", command, got)
		}
	}
}
