package router

import (
	"bytes"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
)

const testPieceBytes = 100

func newLargeHarness(t *testing.T) *harness {
	s, m := newHarnessWithoutMap(t, ActorConfig{Once: true, PieceBytes: testPieceBytes}), testMap()
	m.Level = store.LargeLevel
	s.deliver(1, m)
	s.Sent = nil
	return s
}

func longPut(bytes int) *Call {
	return &Call{Ops: []store.Op{{Kind: store.Put, Key: []byte("k"), Value: make([]byte, bytes)}}}
}

// holdsNothing answers what the actor sends to tidy up, and fails the test if anything is left then.
func (s *harness) holdsNothing() {
	s.Helper()
	for _, q := range s.requests() {
		s.apply(q)
	}
	if h := s.audit(); h != (Holdings{Room: h.Room}) {
		s.Errorf("the actor still holds %+v", h)
	}
}

func TestUploadOutlastsTheTimeoutWhileItAdvances(t *testing.T) {
	s := newLargeHarness(t)
	c := s.submit(longPut(100 * testPieceBytes))[0]
	var encoded []byte
	for open := []sentRequest{}; !done(c); open = open[1:] {
		open = append(open, s.requests()...)
		q := open[0]
		if len(open) > uploadWindow || len(q.Ops[0].Value) > testPieceBytes {
			t.Fatalf("%d requests are under way, the first is %v", len(open), q.Command)
		}
		encoded = append(encoded, q.Ops[0].Value...)
		s.pass(90 * time.Millisecond)
		s.apply(q)
	}
	if whole, err := store.DecodeCommand(encoded); c.Err != nil || err != nil || len(whole.Ops[0].Value) != 100*testPieceBytes {
		t.Errorf("the call ends with %v, and its pieces are %v, %v", c.Err, whole, err)
	}
	s.holdsNothing()
}

func TestUnfinishedUploadHasNoEffectAndIsFreed(t *testing.T) {
	s := newLargeHarness(t)
	c := s.submit(longPut(10 * testPieceBytes))[0]
	piece := s.requests()[0]
	s.deliver(self.Node, Cancel{Call: c})
	last := s.request()
	if codeOf(t, c) != Unavailable || last.Session.ID != piece.Session.ID || last.Session.Acked < 12 {
		t.Errorf("the call ends with %v, and then the actor sends %v", c.Err, last.Command)
	}
	s.apply(last)
	s.holdsNothing()
}

func TestAbandonedUploadLeavesNoTimer(t *testing.T) {
	s, m := newHarnessWithoutMap(t, ActorConfig{Once: true}), testMap()
	m.Level = store.LargeLevel
	s.deliver(1, m)
	c := s.submit(longPut(8 << 20))[0]
	if c.partition.queues[awaitingWindow].count == 0 || len(s.requests()) == 0 {
		t.Fatal("the upload needs one piece in flight, and one that waits for the window")
	}
	s.pass(c.actor.config.Silence * 3 / 4)
	s.deliver(self.Node, Cancel{Call: c})
	s.pass(time.Minute) // the timer of a finished call would panic
	if codeOf(t, c) != Unavailable {
		t.Errorf("the call ends with %v", c.Err)
	}
}

// applyUntil applies requests until one begins with an operation of some kind, and returns that request.
func (s *harness) applyUntil(kind store.Kind) sentRequest {
	s.Helper()
	for open := s.requests(); len(open) > 0; open = append(open[1:], s.requests()...) {
		if q := open[0]; len(q.Ops) > 0 && q.Ops[0].Kind == kind {
			return q
		}
		s.apply(open[0])
	}
	s.Fatalf("no %v was sent", kind)
	return sentRequest{}
}

// The call in flight may be waiting for the memory that the upload holds.
func TestJoinNeedsNoCapacityForItsData(t *testing.T) {
	s := newLargeHarness(t)
	s.actor.config.FlightBytes = 5 * testPieceBytes
	s.submit(put("waiting"))
	s.request()
	s.submit(longPut(10 * testPieceBytes))
	s.applyUntil(store.Join)
}

func TestUploadStartsAgainInANewSession(t *testing.T) {
	for verdict, kind := range map[store.Verdict]store.Kind{store.SessionExpired: store.Piece, store.PiecesLost: store.Join} {
		s := newLargeHarness(t)
		c := s.submit(longPut(3 * testPieceBytes))[0]
		first := s.applyUntil(kind)
		s.respond(first, replyWith(verdict))
		join := s.applyUntil(store.Join)
		if join.Session.ID == first.Session.ID {
			t.Errorf("after %v, the Join is still in the session %v", verdict, join.Session)
		}
		s.apply(join)
		s.expectCode(0, c)
		s.holdsNothing()
	}
}

// Below [store.CorrectionLevel], a full leader replaces a piece by a marker that meets the locks of the round's previous
// attempt, so the step must continue without its writes. Later, a blocked piece has only waited for working memory.
func TestBlockedPieceOfAStep(t *testing.T) {
	for level, keepsWrites := range map[uint64]bool{store.CorrectionLevel - 1: false, store.Level: true} {
		s, m := newLargeHarness(t), testMap()
		m.Epoch, m.Level = m.Epoch+1, level
		s.deliver(1, m)
		s.Sent = nil
		header := store.StepHeader{ID: store.StepID{Epoch: 1, Round: 1, Attempt: 2}}
		c := s.submit(&Call{Ops: append([]store.Op{header.Op(store.Step)}, longPut(10*testPieceBytes).Ops...)})[0]
		s.respond(s.applyUntil(store.Piece), refusal(message.Blocked))
		s.pass(100 * time.Millisecond)
		if piece := s.applyUntil(store.Piece); piece.Ops[0].Grows != keepsWrites {
			t.Errorf("at level %d, the step continues with %v", level, piece.Command)
		}
		if done(c) {
			t.Errorf("at level %d, the step has ended with %v, but its other operations have not run", level, c.Err)
		}
	}
}

func TestJoinOfLostPiecesIsNotSentAsTheWholeCommand(t *testing.T) {
	s := newLargeHarness(t)
	c := s.submit(longPut(3 * testPieceBytes))[0]
	s.respond(s.applyUntil(store.Join), replyWith(store.PiecesLost))
	s.respond(s.applyUntil(store.Piece), refusal(message.Premature))
	s.apply(s.applyUntil(store.Put))
	s.expectCode(0, c)
}

func TestUploadIsSentWholeToAStoreThatIsNotUpgraded(t *testing.T) {
	s := newLargeHarness(t)
	c := s.submit(longPut(10 * testPieceBytes))[0]
	s.deliver(1, message.Response{ID: s.requests()[0].ID, Outcome: message.Overloaded, Body: []byte(message.Premature)})
	for _, q := range s.requests() {
		s.apply(q)
		if len(q.Ops) > 0 && q.Ops[0].Kind != store.Put {
			t.Errorf("sent %v", q.Command)
		}
	}
	if !done(c) || c.Err != nil {
		t.Errorf("done %v, error %v", done(c), c.Err)
	}
	s.holdsNothing()
}

// The map may announce a level before a partition has reached it.
func TestUploadWaitsForTheLevelOfItsCommand(t *testing.T) {
	s, m := newHarnessWithoutMap(t, ActorConfig{Once: true, PieceBytes: testPieceBytes}), testMap()
	m.Level = store.ApplicationLevel
	s.deliver(1, m)
	s.Sent = nil
	state, c := store.New(), longPut(10*testPieceBytes)
	state.Apply(1, store.RaiseCommand(store.ApplicationLevel-1))
	c.Ops[0].DB = 1
	s.submit(c)
	for _, q := range s.requests() {
		if !state.Premature(q.Body) {
			t.Fatalf("a store without databases accepts %v", q.Command)
		}
		s.deliver(1, message.Response{ID: q.ID, Outcome: message.Overloaded, Body: []byte(message.Premature)})
	}
	for i := 0; i < 100 && !done(c); i++ {
		s.pass(10 * time.Millisecond)
		for _, q := range s.requests() {
			s.apply(q)
		}
	}
	if !done(c) || c.Err != nil {
		t.Errorf("done %v, error %v", done(c), c.Err)
	}
}

func TestNoticesRestartOnlyTheDefaultTimeout(t *testing.T) {
	for timeout, waits := range map[time.Duration]bool{0: true, 5 * time.Second: false} {
		s, c := newLargeHarness(t), put("k")
		c.Timeout = timeout
		s.submit(c)
		q := s.request()
		for range 200 {
			s.pass(100 * time.Millisecond)
			s.turnDown(q, message.Working, 1)
		}
		s.quiet()
		if done(c) == waits {
			t.Errorf("timeout %v: done %v, error %v", timeout, done(c), c.Err)
		}
	}
}

func TestReadBeyondTheUsualLimitsIsRepeatedAndDownloaded(t *testing.T) {
	s := newLargeHarness(t)
	c := s.submit(get("k"))[0]
	s.verdict(s.request(), 1, store.Reply{Verdict: store.Applied, Results: []store.Result{{Code: store.OnlyRanges, Number: store.MaxValueBytes + 1}}})
	value := bytes.Repeat([]byte("0123456"), 50)
	body := store.Reply{Verdict: store.Applied, Results: []store.Result{{Code: store.OK, Value: value}}}.AppendTo(nil)
	for _, handle := range []uint64{7, 8} { // the first download is lost after two pieces
		q := s.request()
		if !q.Large || q.Download != 0 {
			t.Fatalf("sent %v, %v", q.Request, q.Command)
		}
		s.deliver(1, message.Response{ID: q.ID, Outcome: message.Done, Body: body[:testPieceBytes], Download: handle, Length: len(body)})
		for !done(c) {
			q = s.request()
			piece := message.Response{ID: q.ID, Outcome: message.Piece, Download: q.Download, Offset: q.Offset}
			if handle == 7 && q.Offset > testPieceBytes {
				s.deliver(1, piece)
				break
			}
			piece.Body = body[q.Offset:min(q.Offset+testPieceBytes, len(body))]
			s.deliver(1, piece)
			s.deliver(1, piece)
		}
	}
	if c.Err != nil || !bytes.Equal(c.Results[0].Value, value) {
		t.Errorf("%v, %v", c.Results, c.Err)
	}
	s.holdsNothing()
}

// The leader may delay the other read until the download has been fetched.
func TestDownloadContinuesBesideAWaitingCallAfterAnOverload(t *testing.T) {
	s := newLargeHarness(t)
	var requests []sentRequest
	for _, key := range []string{"a", "b", "c"} {
		s.submit(get(key))
		requests = append(requests, s.request())
	}
	s.deliver(1, message.Response{ID: requests[0].ID, Outcome: message.Overloaded})
	s.pass(s.actor.config.Silence / 2)
	body := make([]byte, 2*testPieceBytes)
	s.deliver(1, message.Response{ID: requests[1].ID, Outcome: message.Done, Body: body[:testPieceBytes], Download: 7, Length: len(body)})
	if q := s.request(); q.Download != 7 {
		t.Errorf("sent %v instead of a fetch", q.Request)
	}
}
