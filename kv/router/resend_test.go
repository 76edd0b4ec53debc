package router

import (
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

// A few lost messages of one call must not make its client wait for longer than the guarantee of availability allows.
func TestShortRequestIsResentSteadily(t *testing.T) {
	const lost, guarantee = 4, 10 * time.Second
	s := newHarness(t, ActorConfig{Timeout: time.Minute})
	c := s.submit(put("k"))[0]
	var waited time.Duration
	for writes := 0; !done(c); s.pass(tick) {
		waited += tick
		for _, q := range s.requests() {
			if !q.Read {
				writes++
			}
			if q.Read || writes > lost {
				s.apply(q)
			}
		}
	}
	if c.Err != nil || waited > guarantee {
		t.Errorf("after %d lost copies, the write ended with %v after %v", lost, c.Err, waited)
	}
}
