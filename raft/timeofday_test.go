package raft

import (
	"slices"
	"testing"
	"time"
)

// A timedGroup has three replicas whose clocks a test can shift. Replica 1 leads.
type timedGroup struct {
	t     *testing.T
	hosts [4]*host // by ID
	now   time.Duration
	// wall and monotonic are the errors of the clocks.
	wall, monotonic [4]time.Duration
	// delay is how long the messages of each replica travel. The messages of a replica that is down are lost.
	delay    [4]time.Duration
	down     [4]bool
	inFlight []timedMessage
}

type timedMessage struct {
	Message
	due time.Duration
}

func newTimedGroup(t *testing.T, quiesceAfter int) *timedGroup {
	g := &timedGroup{t: t}
	for id := ID(1); id <= 3; id++ {
		c := testConfig(id, 1, 2, 3)
		c.ElectionTimeout, c.HeartbeatInterval, c.QuiesceAfter, c.Preferred = time.Second, 100*time.Millisecond, quiesceAfter, id == 1
		g.hosts[id] = newHost(c, 0, func(n int) int { return n / 4 * int(id) })
	}
	g.run(3 * time.Second)
	return g
}

func (g *timedGroup) trueTime() Stamp { return Stamp(50*365*24*time.Hour + g.now) }

func (g *timedGroup) step(id ID, in Input) Output {
	h := g.hosts[id]
	h.sync(len(h.queue))
	in.Now, in.Wall = g.now+g.monotonic[id], g.trueTime()+Stamp(g.wall[id])
	out := h.step(in)
	for _, m := range out.Messages {
		g.inFlight = append(g.inFlight, timedMessage{m, g.now + g.delay[id]})
	}
	return out
}

// run lets time pass. As in a node, a replica takes a step only if it has a reason.
func (g *timedGroup) run(d time.Duration) {
	for end := g.now + d; g.now < end; g.now += time.Millisecond {
		for id := ID(1); id <= 3; id++ {
			var in Input
			g.inFlight = slices.DeleteFunc(g.inFlight, func(m timedMessage) bool {
				hasArrived := m.To == id && m.due <= g.now
				if hasArrived {
					in.Messages = append(in.Messages, m.Message)
				}
				return hasArrived
			})
			h := g.hosts[id]
			hasWork := len(in.Messages) > 0 || len(h.queue) > 0 || h.replica.Deadline() <= g.now+g.monotonic[id]
			if hasWork && !g.down[id] {
				g.step(id, in)
			}
		}
	}
}

// recordedError proposes a command to a replica until it is accepted, and returns the error of the time that it records.
// The state has a key that expires in ten seconds.
func (g *timedGroup) recordedError(id ID) (wrongBy, waited time.Duration) {
	g.t.Helper()
	for began := g.now; g.now < began+5*time.Second; g.run(time.Millisecond) {
		record := func(data []byte, _, now Stamp) []byte {
			wrongBy = time.Duration(now - g.trueTime())
			return data
		}
		in := Input{Proposals: []Proposal{{Data: []byte("x")}}, WithTime: record, Due: g.trueTime() + Stamp(10*time.Second)}
		if g.step(id, in).Accepted.Count == 1 {
			return wrongBy, g.now - began
		}
	}
	g.t.Fatalf("replica %d accepts no command", id)
	return 0, 0
}

func (g *timedGroup) expectError(id ID, want time.Duration) {
	g.t.Helper()
	if got, _ := g.recordedError(id); (got - want).Abs() > 50*time.Millisecond {
		g.t.Errorf("at %v, an entry records a time that is wrong by %v instead of %v", g.now, got, want)
	}
}

func TestMinorityCannotMoveTheTime(t *testing.T) {
	for _, by := range []time.Duration{time.Second, 40 * time.Second, time.Hour, -time.Second, -40 * time.Second} {
		for name, test := range map[string]func(g *timedGroup){
			"leader":   func(g *timedGroup) { g.wall[1] = by },
			"follower": func(g *timedGroup) { g.wall[2] = by },
			"leader, with a slow follower": func(g *timedGroup) {
				g.wall[1], g.delay[3] = by, 800*time.Millisecond
			},
			"leader, with a follower down": func(g *timedGroup) { g.wall[1], g.down[3] = by, true },
			"leader, in small steps": func(g *timedGroup) {
				for range 3 {
					g.wall[1] += max(min(by, 400*time.Millisecond), -400*time.Millisecond)
					g.recordedError(1)
				}
			},
		} {
			for _, quiesceAfter := range []int{0, 5} {
				t.Run(name+"/"+by.String(), func(t *testing.T) {
					g := newTimedGroup(t, quiesceAfter)
					test(g)
					g.expectError(1, 0)
					g.run(70 * time.Second) // until a Clock trusts the wrong time
					g.expectError(1, 0)
				})
			}
		}
	}
}

func TestSuccessorWithWrongClockKeepsTheTime(t *testing.T) {
	for _, by := range []time.Duration{40 * time.Second, -40 * time.Second} {
		g := newTimedGroup(t, 0)
		g.wall[2] = by
		g.run(70 * time.Second)
		g.down[1] = true
		g.expectError(2, 0)
	}
}

func TestIdleLeaderWhoseClocksAllJumpExpiresNothing(t *testing.T) {
	g := newTimedGroup(t, 5)
	g.run(2 * time.Second)
	if _, waited := g.recordedError(1); waited > 0 {
		t.Errorf("with right clocks, an idle leader delayed a command by %v", waited)
	}
	g.run(2 * time.Second)
	g.wall[1], g.monotonic[1], g.delay[3] = 40*time.Second, 40*time.Second, 30*time.Millisecond
	g.expectError(1, 0)
}

func TestDelaysDoNotMoveTheTime(t *testing.T) {
	g := newTimedGroup(t, 0)
	g.delay[2], g.delay[3] = 700*time.Millisecond, 700*time.Millisecond
	g.run(5 * time.Second)
	g.expectError(1, 0)
}

func TestLeaderUsesItsClockWithinTheTolerance(t *testing.T) {
	g := newTimedGroup(t, 0)
	g.wall[1] = 400 * time.Millisecond
	if wrongBy, waited := g.recordedError(1); wrongBy != g.wall[1] || waited > 0 {
		t.Errorf("the entry's time is wrong by %v, and it waited %v", wrongBy, waited)
	}
}

func TestMajorityMovesTheTimeAtOnce(t *testing.T) {
	g := newTimedGroup(t, 0)
	g.wall[1], g.wall[2] = time.Hour, time.Hour
	g.expectError(1, time.Hour)
}
