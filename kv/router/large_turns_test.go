package router

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
)

// A leader whose memory is short holds back the pieces of every upload but the oldest. The newer upload waits for longer than
// its timeout.
func TestLongUploadsTakeTurns(t *testing.T) {
	s, m := newHarnessWithoutMap(t, ActorConfig{Once: true, Timeout: 600 * time.Millisecond}), testMap()
	m.Level = store.LargeLevel
	s.deliver(1, m)
	s.Sent = nil
	calls := s.submit(longPut(prepareBytes), longPut(prepareBytes))
	began, admitted := s.Time, calls[0].upload.session.ID
	for open := s.requests(); !done(calls[0]) || !done(calls[1]); open = append(open[1:], s.requests()...) {
		if len(open) == 0 {
			t.Fatal("the uploads have stalled")
		}
		q := open[0]
		if len(q.Ops) > 0 && q.Ops[0].Kind == store.Piece && q.Session.ID != admitted {
			t.Fatalf("after %v, a piece of the newer upload takes the window from the older upload", s.Time-began)
		}
		if len(q.Ops) > 0 && q.Ops[0].Kind == store.Join && !done(calls[1]) {
			admitted = calls[1].upload.session.ID
		}
		s.pass(90 * time.Millisecond)
		s.apply(q)
	}
	if codeOf(t, calls[0]) != 0 || codeOf(t, calls[1]) != 0 {
		t.Errorf("the calls end with %v and %v", calls[0].Err, calls[1].Err)
	}
}
