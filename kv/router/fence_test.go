package router

import (
	"errors"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
)

// underMaster makes c a call of a standalone connection.
func underMaster(epoch, stream uint64, c *Call) *Call {
	c.MasterEpoch, c.Stream, c.NeedsService = epoch, stream, true
	return c
}

// logFence answers the write of a master epoch as a store does that has the given epoch afterwards.
func (s *harness) logFence(want, logged uint64) {
	s.Helper()
	q := s.request()
	if q.Read || len(q.Ops) > 0 || q.MasterEpoch != want {
		s.Fatalf("the request is %+v, want an empty write with the master epoch %d", q, want)
	}
	s.verdict(q, q.Seen+1, store.Reply{Verdict: store.Applied, MasterEpoch: logged})
}

func TestReadsWaitUntilTheMasterEpochIsLogged(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	for _, logged := range []uint64{0, 7} { // at first, the partition is below the feature level
		read := s.submit(underMaster(7, 1, get("k")))[0]
		s.logFence(7, logged)
		s.apply(s.request())
		if codeOf(t, read) != 0 {
			t.Fatal(read.Err)
		}
		s.pass(2 * time.Second)
	}
	s.submit(underMaster(7, 1, get("k")))
	if q := s.request(); !q.Read {
		t.Errorf("the master epoch was written again: %+v", q)
	}
}

func TestFencedBatchFailsOnlyTheCallsOfTheFormerMaster(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	direct, first, behind := underMaster(0, 1, put("a")), underMaster(5, 2, put("b")), underMaster(5, 2, put("b"))
	s.submit(direct, first, behind)
	q := s.request()
	if len(q.Ops) != 2 || q.MasterEpoch != 5 {
		t.Fatalf("the batch is %+v", q)
	}
	s.verdict(q, q.Seen+1, store.Reply{Verdict: store.Fenced})
	later := s.submit(underMaster(5, 2, put("c")))[0]
	for _, c := range []*Call{first, behind, later} {
		if codeOf(t, c) != Unavailable || !c.WasFenced() {
			t.Errorf("%v has ended with %v", c, c.Err)
		}
	}
	if again := s.request(); len(again.Ops) != 1 || again.MasterEpoch != 0 || done(direct) {
		t.Errorf("the call without a master epoch was sent again as %+v", again)
	}
}

func TestCallsOfDifferentMastersShareNoCommand(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.submit(underMaster(5, 1, put("a")), underMaster(7, 2, put("b")))
	if sent := s.requests(); len(sent) != 2 || sent[0].MasterEpoch != 5 {
		t.Errorf("the requests are %+v", sent)
	}
}

// The second partition may not have logged the new master epoch yet, and would run the last write without the first.
func TestFencedSeriesSendsNoLaterWrite(t *testing.T) {
	s := newNewestHarness(t, 2)
	c := s.submit(underMaster(5, 1, putEach("aab")))[0]
	q := s.requestFor("aa")
	s.verdict(q, q.Seen+1, store.Reply{Verdict: store.Fenced})
	s.quiet()
	s.expectCode(0, c)
	for i, err := range c.Errs {
		if !errors.Is(err, ErrFenced) {
			t.Errorf("operation %d has the error %v", i, err)
		}
	}
	s.holdsNothing()
}
