package peer_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/waits"
)

// A gatedTape has every interface that can make a command wait. All its commands publish and add data.
type gatedTape struct {
	budgetedTape
	throttles bool
}

func (m *gatedTape) Admit([]byte, time.Duration) bool        { return !m.throttles }
func (m *gatedTape) Throttles(time.Duration) bool            { return m.throttles }
func (*gatedTape) HasMessages([]byte) bool                   { return true }
func (*gatedTape) Evictable() (int, uint64, bool)            { return 0, 1, true }
func (*gatedTape) ChooseVictims(int) []byte                  { return nil }
func (*gatedTape) TakeReads() []byte                         { return nil }
func (*gatedTape) AddReads([]byte)                           {}
func (*gatedTape) AddsData([]byte) bool                      { return true }
func (*gatedTape) SnapshotBytes() int                        { return 0 }
func (*gatedTape) Grows([]byte) bool                         { return true }
func (*gatedTape) WithoutDiskGrowth(c []byte) ([]byte, bool) { return c, false }

// A gateStage is a leader of three replicas whose queues each hold two commands of [gateStage.send].
type gateStage struct {
	*stage
	tape    *gatedTape
	prefix  string
	answers []string
	notices int
	stamp   raft.Stamp // of the last response
}

const (
	gatedBytes = 20 << 10
	gatedSeen  = raft.Stamp(time.Hour)
)

// gateCases says for each gate how to close and open it, and what its waiting commands experience.
var gateCases = []struct {
	reason      waits.Reason
	close, open func(*gateStage)
	refusal     string
	hasNotices  bool // although the log does not advance
	timeout     time.Duration
	overdue     string // the outcome after the timeout, unless it is the refusal
}{
	{
		reason: waits.LogMemory, timeout: time.Second, refusal: "Overloaded",
		close: func(s *gateStage) {
			s.run(0, peer.LogLimits{Pending: 1, Waiting: gatedBytes + 1000, PendingFull: true})
		},
		open: func(s *gateStage) { s.run(0, peer.LogLimits{}) },
	},
	{
		reason: waits.Subscribers, timeout: 20 * time.Second, refusal: "Blocked", hasNotices: true,
		close: func(s *gateStage) { s.run(0, peer.FeedDemand{Paced: true}) },
		open:  func(s *gateStage) { s.run(0, peer.FeedDemand{}) },
	},
	{
		reason: waits.MovingKeys, timeout: 20 * time.Second, refusal: "Blocked", hasNotices: true,
		close: func(s *gateStage) { s.tape.throttles = true },
		open:  func(s *gateStage) { s.tape.throttles = false },
	},
	{
		reason: waits.Lock, timeout: 500 * time.Millisecond, refusal: "Blocked",
		close: func(s *gateStage) { s.tape.locked = true },
		open:  func(s *gateStage) { s.tape.locked = false },
	},
	{
		reason: waits.WorkingMemory, timeout: 20 * time.Second, refusal: "Blocked", hasNotices: true,
		close: func(s *gateStage) { s.prefix = "heavy" },
		open: func(s *gateStage) {
			for range 2 { // each command has a claim of its own
				s.run(0, peer.WorkGrant{Until: max(raft.StampOf(s.Wall()), s.stamp) + raft.Stamp(s.Time)})
			}
		},
	},
	{
		reason: waits.Eviction, timeout: 10 * time.Second, refusal: "Blocked", hasNotices: true, overdue: "Done",
		close: func(s *gateStage) { s.run(0, peer.FullNodes{1}) },
		open:  func(s *gateStage) { s.run(0, peer.FullNodes{}) },
	},
	{
		reason: waits.DiskSpace, timeout: 500 * time.Millisecond, refusal: "Overloaded",
		close: func(s *gateStage) { s.run(0, peer.DiskLimits{Share: 1}) },
		open: func(s *gateStage) {
			s.run(0, peer.SpaceAnswer{Granted: true})
			s.run(0, peer.SpaceAnswer{Granted: true})
		},
	},
}

func newGateStage(t *testing.T) *gateStage {
	tape := &gatedTape{}
	s := &gateStage{tape: tape, stamp: gatedSeen, stage: startWith(t, raft.State{}, func(c *peer.Config) {
		c.Machine = tape
		c.Work = peer.WorkLimits{FirstBytes: 1, FullBytes: fullAllowance, QueueBytes: 3 * gatedBytes}
	}, 1, 2, 3)}
	s.elect()
	s.take()
	return s
}

// run delivers messages, and plays the journal and the followers for a few milliseconds more than d.
func (s *gateStage) run(d time.Duration, messages ...actors.Message) {
	s.turn(messages...)
	for end := s.Time + d + 4*time.Millisecond; s.Time < end; {
		s.pass(min(max((end-s.Time)/4, time.Millisecond), heartbeat))
		s.saved()
		s.obey()
	}
	for _, sent := range s.take() {
		switch r, isResponse := sent.Message.(message.Response); {
		case !isResponse:
		case r.Outcome == message.Working:
			s.notices++
		case string(r.Body) == message.Blocked:
			s.answers = append(s.answers, fmt.Sprint(r.ID, " Blocked"))
		default:
			s.answers, s.stamp = append(s.answers, fmt.Sprint(r.ID, " ", r.Outcome)), r.Stamp
		}
	}
}

// send sends a long command, from a client that understands notices and has seen a timestamp far ahead of the leader's clock.
func (s *gateStage) send(id uint64) {
	q := command(id, s.prefix+strings.Repeat("x", gatedBytes))
	q.PieceBytes, q.Seen = 2*gatedBytes, gatedSeen
	s.run(0, q)
}

func (s *gateStage) expectAnswers(when string, want ...string) {
	s.t.Helper()
	expect(s.t, when, s.answers, want...)
	s.answers = nil
}

// expectWaiting checks that a number of commands wait for the reason, and that no other reason has had a wait.
func (s *gateStage) expectWaiting(reason waits.Reason, want int) {
	s.t.Helper()
	status := s.status()
	for r := range waits.Reasons {
		tally := status.Waits[r]
		if r == reason && (tally.Waiting != want || tally.Waits != 2 || tally.Time <= tally.Busy || tally.Busy == 0) {
			s.t.Errorf("the tally of %v is %+v, want two overlapping waits of which %d remain", r, tally, want)
		}
		if r != reason && tally != (waits.Tally{}) {
			s.t.Errorf("the tally of %v is %+v, although the commands wait for %v", r, tally, reason)
		}
	}
	if hasCounted := status.Locks.Waits > 0; hasCounted != (reason == waits.Lock) {
		s.t.Errorf("%d waits for a lock were counted", status.Locks.Waits)
	}
}

// TestGates crosses every gate with every way in which a wait can end.
func TestGates(t *testing.T) {
	if len(gateCases) != peer.Gates {
		t.Fatalf("there are %d gates and %d cases", peer.Gates, len(gateCases))
	}
	for _, c := range gateCases {
		// test begins with two commands at the closed gate. At its end, nothing may wait, and no refused command may run.
		test := func(name string, wantApplied int, f func(s *gateStage)) {
			t.Run(c.reason.String()+"/"+name, func(t *testing.T) {
				s := newGateStage(t)
				c.close(s)
				s.send(1)
				s.send(2)
				s.expectAnswers("at the closed gate")
				s.expectWaiting(c.reason, 2)
				f(s)
				c.open(s)
				s.run(0)
				s.expectAnswers("in the end")
				s.expectWaiting(c.reason, 0)
				if got := len(s.tape.words); got != wantApplied {
					t.Errorf("%d commands were applied, want %d", got, wantApplied)
				}
			})
		}
		resume := func(s *gateStage) {
			c.open(s)
			s.run(0)
			s.expectAnswers("at the open gate", "1 Done", "2 Done")
			if s.stamp <= gatedSeen {
				s.t.Errorf("a command got the stamp %d, although its client had seen %d", s.stamp, gatedSeen)
			}
		}
		test("resumption", 2, resume)
		test("full_queue", 2, func(s *gateStage) {
			s.send(3)
			s.expectAnswers("beyond the queue", "3 "+c.refusal)
			resume(s)
		})
		test("lost_leadership", 0, func(s *gateStage) {
			s.run(0, from(2, raft.Message{Kind: raft.Heartbeat, Term: 9, Round: 1}))
			s.expectAnswers("at a follower", "1 NotLeader", "2 NotLeader")
		})
		test("shutdown", 0, func(s *gateStage) {
			s.peer.Stop(s)
			s.run(0)
			s.expectAnswers("at a stopped replica", "1 NotLeader", "2 NotLeader")
		})
		wantApplied := 0
		if c.overdue == "Done" {
			wantApplied = 2
		}
		test("timeout", wantApplied, func(s *gateStage) {
			s.run(c.timeout - 50*time.Millisecond)
			s.expectAnswers("before the timeout")
			if (s.notices > 0) != c.hasNotices {
				s.t.Errorf("the client got %d notices", s.notices)
			}
			s.run(100 * time.Millisecond)
			switch {
			case c.reason == waits.DiskSpace: // the first command waits for the node's answer
				s.run(0, peer.SpaceAnswer{Busy: true})
				s.expectAnswers("after the timeout", "2 "+c.refusal, "1 "+c.refusal)
			case c.overdue != "":
				s.expectAnswers("after the timeout", "1 "+c.overdue, "2 "+c.overdue)
			default:
				s.expectAnswers("after the timeout", "1 "+c.refusal, "2 "+c.refusal)
			}
		})
	}
}

func TestStepWaitsOnlyBrieflyForEviction(t *testing.T) {
	s := newGateStage(t)
	s.run(150*time.Millisecond, peer.FullNodes{1}, command(1, "a"), command(2, "lock"))
	s.expectAnswers("at first")
	s.run(100 * time.Millisecond)
	s.expectAnswers("later", "2 Done")
}

func TestHeavyCommandKeepsItsGrantAtLaterGates(t *testing.T) {
	s := newGateStage(t)
	s.run(0, command(1, "heavy"))
	s.run(0, peer.FullNodes{1}, peer.WorkGrant{Until: raft.StampOf(s.Wall())})
	s.run(0, query(2, "heavy"))
	s.run(0, peer.WorkGrant{Until: raft.StampOf(s.Wall())})
	s.expectAnswers("while the command with the grant waits for eviction")
	s.run(0, peer.FullNodes{})
	s.expectAnswers("after the eviction", "1 Done")
}
