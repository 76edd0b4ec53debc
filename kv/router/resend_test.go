package router

import (
	"fmt"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft/message"
)

// Only silence prolongs the wait before a request is sent again. A refusal is an answer.
func TestRequestIsResentSoonAfterManyRefusals(t *testing.T) {
	s := newHarness(t, ActorConfig{Timeout: time.Minute})
	c := s.submit(put("k"))[0]
	for writes := 0; !done(c); s.pass(tick) {
		for _, q := range s.requests() {
			if !q.Read {
				writes++
			}
			switch {
			case q.Read || writes > 11:
				s.apply(q)
			case writes <= 10: // the next copy is lost
				s.respond(q, refusal(message.Blocked))
			}
		}
	}
	if c.Err != nil {
		t.Errorf("the write ended with %v", c.Err)
	}
}

// The leader answers every search, but loses all writes.
func TestOneShortRequestAtATimeIsResentWithoutBackoff(t *testing.T) {
	for _, c := range []struct{ calls, least, most int }{{1, 10, 16}, {100, 400, 600}} {
		s := newHarness(t, ActorConfig{Timeout: time.Minute})
		for i := range c.calls {
			s.submit(put(fmt.Sprint("k", i)))
		}
		copies := 0
		for end := s.Time + 15*time.Second; s.Time < end; s.pass(tick) {
			for _, q := range s.requests() {
				if q.Read {
					s.apply(q)
				} else {
					copies++
				}
			}
		}
		if copies < c.least || copies > c.most {
			t.Errorf("%d writes were sent %d times, want %d to %d", c.calls, copies, c.least, c.most)
		}
	}
}
