package cluster

import (
	"errors"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// Each of these stores has one planted bug.
type (
	neverDue  struct{ peer.Store }
	timeless  struct{ peer.Store }
	unwatched struct{ peer.Store }
	panicking struct{ peer.Store }
)

func (neverDue) Due() raft.Stamp                                    { return 0 }
func (s timeless) ReadAt(query []byte, _ raft.Stamp) ([]byte, bool) { return s.Read(query, 0), true }
func (unwatched) Observe(func(string))                              {}
func (panicking) Bug() error                                        { return errors.New("index out of range") }

func plantStore(wrap func(peer.Store) peer.Store) func(*parts) {
	return func(p *parts) {
		sound := p.machine
		p.machine = func() peer.StateMachine { return wrap(sound().(peer.Store)) }
	}
}

// plantWait returns a planted bug that modifies the requests of waiters on their way to leaders.
func plantWait(change func(*message.Request)) func(*parts) {
	return func(p *parts) {
		p.codec = tamper(func(m actors.Message) actors.Message {
			if q, is := m.(message.Request); is && q.Wait != nil {
				change(&q)
				return q
			}
			return m
		})
	}
}

func TestPlantedBugsOfTypes(t *testing.T) {
	skipIfShort(t)
	place, renewals := uint64(1000), 0
	for _, c := range []struct {
		bug   string
		plant func(*parts)
		rule  string
	}{
		{"none", func(*parts) {}, ""},
		{"no entry for keys that are due", plantStore(func(s peer.Store) peer.Store { return neverDue{s} }), check.ExpiredRemoved},
		{"reads ignore the time", plantStore(func(s peer.Store) peer.Store { return timeless{s} }), check.ExpiryOnTime},
		{"pushes wake no waiter", plantStore(func(s peer.Store) peer.Store { return unwatched{s} }), check.WaitersServed},
		{"internal error", plantStore(func(s peer.Store) peer.Store { return panicking{s} }), check.NoPanic},
		{"no limit", func(p *parts) { p.settings = func(c *node.Config) { c.MaxMemory = 0 } }, check.MemoryLimited},
		{"the newest waiter is first", plantWait(func(q *message.Request) {
			place--
			q.Wait.Place = place
		}), check.WaitersInOrder},
		{"waiters poll through the log", plantWait(func(q *message.Request) {
			if renewals++; q.Wait.Step == message.Renew && renewals%5 == 0 {
				*q = message.Request{}
			}
		}), check.WaitingIsFree},
	} {
		t.Run(c.bug, func(t *testing.T) {
			p := plan.Draw(leaderCrashes, 1)
			p.Duration, p.Strikes, p.Limits.Memory = 3*time.Second, nil, 100_000
			p.Work.Expiring, p.Work.Blocking = 0.99, 0.01
			r, first := newRun(p), check.Violation{}
			c.plant(&r.parts)
			if found := r.execute(nil).Violations; len(found) > 0 {
				first = found[0]
			}
			if first.Check != c.rule {
				t.Errorf("%v, want %q", first, c.rule)
			}
		})
	}
}
