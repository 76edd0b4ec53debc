package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/network"
	"github.com/understudy-kv/understudy/sim/plan"
)

// Each condition that lasts for a whole run has a visible effect, and causes no violation.
func TestConditions(t *testing.T) {
	skipIfShort(t)
	for _, c := range []struct {
		name   string
		change func(*plan.Plan)
		proof  func(r *run, s *sights) bool
	}{
		{"nothing", func(*plan.Plan) {}, func(r *run, s *sights) bool {
			return r.slowness() == 0 && s.late < time.Second && s.opened < time.Second/2 && r.world.Stats().Refused == 0 && s.longest > 1
		}},
		{"a pair of servers far from each other", func(p *plan.Plan) {
			p.SlowLinks = []plan.SlowLink{{A: 1, B: 3, Wait: 100 * time.Millisecond}}
		}, func(r *run, _ *sights) bool { return r.tally(farLink).Delayed > 100 }},
		{"a slow machine", func(p *plan.Plan) {
			p.Machines = []plan.Machine{{Node: 2, Cost: time.Millisecond}}
		}, func(r *run, _ *sights) bool { return r.slowness() > 0 }},
		{"logs that take long to open", func(p *plan.Plan) { p.Disk.Open = time.Second },
			func(_ *run, s *sights) bool { return s.opened > time.Second/2 }},
		{"narrow links", func(p *plan.Plan) { p.Limits.Bandwidth, p.Limits.Queue = 5000, 50 },
			func(r *run, _ *sights) bool { return r.tally(narrowLink).Lost > 0 }},
		{"narrow links with the default queue", func(p *plan.Plan) { p.Limits.Bandwidth = 200_000 },
			func(r *run, _ *sights) bool { return r.tally(narrowLink).Delayed > 0 && r.tally(narrowLink).Lost == 0 }},
		{"narrow links with lanes", func(p *plan.Plan) { p.Network.Lanes, p.Limits.Bandwidth, p.Limits.Queue = 1, 5000, 50 },
			func(r *run, _ *sights) bool { return r.queues.Dropped() > 0 }},
		{"small mailboxes", func(p *plan.Plan) { p.Limits.Mailbox = 1 },
			func(r *run, _ *sights) bool { return r.world.Stats().Refused > 0 }},
		{"runs of one message", func(p *plan.Plan) { p.Limits.Run = 1 },
			func(_ *run, s *sights) bool { return s.longest == 1 }},
		{"copies of long ago", func(p *plan.Plan) { p.Network.Duplicate, p.Network.Late = 0.1, 5*time.Second },
			func(_ *run, s *sights) bool { return s.late > 5*time.Second }},
		{"sessions that are soon forgotten", func(p *plan.Plan) {
			p.Limits.Session, p.Work.Pause = 500, time.Second
			p.Network.Duplicate, p.Network.Late = 0.3, 2*time.Second // clients renew their sessions in time, but late copies meet expired ones
		}, func(_ *run, s *sights) bool { return s.forgotten > 0 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			calm := leaderCrashes
			calm.Faults = nil
			p := plan.Draw(calm, 1)
			c.change(&p)
			r := newRun(p)
			var seen sights
			report := r.execute([]func(*sim.Event){seen.see})
			if report.Verdict != check.Pass || !c.proof(r, &seen) {
				t.Errorf("%v; latest copy %v, longest run %d, %+v, %v", report, seen.late, seen.longest, report.Stats, report.Faults)
			}
		})
	}
}

// sights holds what an observer saw of packet deliveries, and of the batches of messages that actors handle between
// flushes.
type sights struct {
	arrived map[uint64]time.Duration // when each packet first arrived
	late    time.Duration            // the longest delay of a duplicate
	runs    map[actors.Ref]int       // messages since the last flush
	longest int                      // the most messages that were handled between two flushes
	// forgotten counts how often a client was told that its session has expired.
	forgotten int
	opened    time.Duration // when a log was last opened
}

func (s *sights) see(e *sim.Event) {
	if s.arrived == nil {
		s.arrived, s.runs = map[uint64]time.Duration{}, map[actors.Ref]int{}
	}
	switch e.Kind {
	case sim.Delivered:
		if first, again := s.arrived[e.Packet]; again {
			s.late = max(s.late, e.At-first)
		} else {
			s.arrived[e.Packet] = e.At
		}
	case sim.Sent:
		if r, is := e.Message.(message.Response); is && r.Outcome == message.Done {
			if reply, err := store.DecodeReply(r.Body); err == nil && reply.Verdict == store.SessionExpired {
				s.forgotten++
			}
		}
	case sim.OpenDone:
		s.opened = e.At
	case sim.Received:
		s.runs[e.To]++
	case sim.Flushed:
		s.longest = max(s.longest, s.runs[e.To])
		s.runs[e.To] = 0
	case sim.Stopped:
		delete(s.runs, e.To)
	}
}

// Duplicates of a crashed leader's heartbeats keep arriving for longer than an election timeout. They must not delay
// the election.
func TestLateHeartbeats(t *testing.T) {
	skipIfShort(t)
	for seed := range sim.Seed(3) {
		calm := leaderCrashes
		calm.Faults, calm.Duration = nil, 30*time.Second
		p := plan.Draw(calm, seed)
		p.Network.Duplicate, p.Network.Late = 0.9, 10*time.Second
		died := 15 * time.Second
		p.Strikes = []plan.Strike{{At: died, For: 12 * time.Second, Kind: plan.Crash, Target: plan.LeaderOf(0)}}
		var led, copies int
		report := newRun(p).execute([]func(*sim.Event){func(e *sim.Event) {
			m, is := e.Message.(raft.Message)
			switch {
			case !is || m.Kind != raft.Heartbeat || e.At < died+time.Second:
			case e.Kind == sim.Sent && e.At < died+4*time.Second:
				led++ // a heartbeat of the new leader
			case e.Kind == sim.Delivered && e.At < died+10*time.Second && m.Term == 1:
				copies++
			}
		}})
		if report.Verdict != check.Pass || led == 0 || copies < 50 {
			t.Errorf("seed %d: %v; %d heartbeats from the second to the fourth second after the death of the leader, "+
				"and %d old ones arrived", seed, report, led, copies)
		}
	}
}

// Some Raft messages and pieces of snapshots arrive several terms late, although the plan asks for no long delays.
func TestMessagesArriveSeveralTermsLate(t *testing.T) {
	skipIfShort(t)
	var lateMessages, latePieces int
	for seed := range sim.Seed(3) {
		s := leaderCrashes
		s.Duration = 30 * time.Second
		p := plan.Draw(s, seed)
		p.Network.Duplicate, p.Network.Late, p.Network.Lanes = 0.5, time.Millisecond, 0
		p.Limits.Snapshot, p.Limits.Trailing, p.Limits.Piece = 1000, 1, 100
		r, sentIn := newRun(p), map[uint64]raft.Term{}
		report := r.execute([]func(*sim.Event){func(e *sim.Event) {
			term := r.monitor.consensus.NewestTerm(groupAt(0))
			_, isRaft := e.Message.(raft.Message)
			_, isPiece := e.Message.(snapshot.Piece)
			switch {
			case e.Kind == sim.Sent:
				sentIn[e.Packet] = term
			case e.Kind != sim.Delivered || term < sentIn[e.Packet]+2:
			case isRaft:
				lateMessages++
			case isPiece:
				latePieces++
			}
		}})
		if report.Verdict != check.Pass {
			t.Errorf("seed %d: %v", seed, report)
		}
	}
	if lateMessages == 0 || latePieces == 0 {
		t.Errorf("%d Raft messages and %d pieces arrived two terms late", lateMessages, latePieces)
	}
}

// A client that replaces a crashed client continues its workload, and repeats no operation.
func TestCrashClient(t *testing.T) {
	s := leaderCrashes
	s.Faults = []plan.Fault{{Kind: plan.CrashClient, Target: plan.Any, Every: 200 * time.Millisecond, For: 100 * time.Millisecond}}
	report := Run(plan.Draw(s, 1))
	if report.Verdict != check.Pass || report.Unknown < 10 || report.Answered < 500 || report.Stats.Restarts < 10 {
		t.Errorf("%v: %d answered, %d unknown, %+v", report, report.Answered, report.Unknown, report.Stats)
	}
}

// A swizzle cuts servers off and reconnects them in the order that the plan gives.
func TestSwizzle(t *testing.T) {
	calm := leaderCrashes
	calm.Faults = nil
	r := newRun(plan.Draw(calm, 1))
	r.build(nil)
	lift := r.swizzle(&plan.Strike{Kind: plan.Swizzle, For: 6 * time.Second, Sides: [][]int{{2, 3, 1}, {3, 1, 2}}}, 1)
	var got []string
	for range 12 {
		r.world.Run(500 * time.Millisecond)
		got = append(got, r.reachable())
	}
	lift()
	// Servers 2, 3 and 1 are cut off after 0, 1 and 2 s. Servers 3, 1 and 2 are reconnected after 4, 5 and 6 s.
	want := []string{"1-3", "", "", "", "", "", "", "", "", "1-3", "1-3", "1-2 1-3 2-3"}
	lift()
	if !slices.Equal(got, want) {
		t.Errorf("every half second these could talk: %q, want %q", got, want)
	}
}

// reachable lists which servers can talk to each other.
func (r *run) reachable() string {
	var pairs []string
	for i, a := range r.servers {
		for _, b := range r.servers[i+1:] {
			if there, _ := r.network.Judge(r.world.Now(), a, b, 1, nil); len(there) > 0 {
				pairs = append(pairs, fmt.Sprintf("%v-%v", a, b))
			}
		}
	}
	return strings.Join(pairs, " ")
}

// tally returns the statistics of the network rules with the given name.
func (r *run) tally(name string) network.Tally {
	for _, t := range r.network.Tallies() {
		if t.Name == name {
			return t
		}
	}
	return network.Tally{}
}

// slowness returns by how much the average call of an actor exceeded twice the default cost.
func (r *run) slowness() time.Duration {
	s := r.world.Stats()
	return max(0, s.Busy/time.Duration(s.Steps)-2*sim.DefaultCost)
}

// The link between one client and one server is cut, for each server in turn, while all other links work. Any node
// relays requests for any key, so the client is still served.
func TestForwardRequests(t *testing.T) {
	skipIfShort(t)
	calm := leaderCrashes
	calm.Faults = nil
	relayed := 0
	seeRelays := func(e *sim.Event) {
		if q, is := e.Message.(message.Request); is && e.Kind == sim.Sent && q.Client != nil {
			relayed++
		}
	}
	for server := actors.NodeID(1); server <= 3; server++ {
		r := newRun(plan.Draw(calm, 1))
		r.build([]func(*sim.Event){seeRelays})
		restore := r.network.Add("cut", network.Partition{{r.clients[0].Node}, {server}})
		r.start()
		r.world.RunUntil(r.over, r.plan.Duration)
		restore()
		r.recover()
		report := r.judge()
		if report.Verdict != check.Pass || r.outcomes.unavailable+r.outcomes.unknown > 0 {
			t.Errorf("cut off from server %d: %+v\n%v", server, r.outcomes, report)
		}
	}
	if relayed < 100 {
		t.Errorf("%d requests went through others: this shows nothing", relayed)
	}
}
