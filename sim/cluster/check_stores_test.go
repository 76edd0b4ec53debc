package cluster

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A generation that contains nothing of a group has lost that group. This is allowed only if the generation's header
// admits a possible loss.
func TestMissingGroup(t *testing.T) {
	for _, c := range []struct {
		generation string
		lossy      byte
		rule       string
	}{
		{"one that has lost something", 1, check.DamagedAbstains},
		{"one that says it is whole", 0, check.Recovery},
	} {
		var found []check.Violation
		p := observerOfVoter(func(v check.Violation) { found = append(found, v) })
		p.Durable("journal-2", 0, [][]byte{{1, 3, 2, c.lossy}, {3}}) // a header record and a completion record; see docs/internals/storage-format.md
		p.consensus.Synced(1, 1, raft.Save{Damaged: true})
		p.consensus.Voted(1, 1, 0, 0)
		if !slices.ContainsFunc(found, func(v check.Violation) bool { return v.Check == c.rule }) {
			t.Errorf("%s: %s is content; found %v", c.generation, c.rule, found)
		}
		if c.lossy == 1 && len(found) != 1 {
			t.Errorf("%s: found %v; it begins anew", c.generation, found)
		}
	}
}

// observerOfVoter returns the observer of the disk of node 1, which has voted in group 1.
func observerOfVoter(report func(check.Violation)) diskObserver {
	consensus := check.NewConsensus(func() time.Duration { return time.Second }, report)
	consensus.AddGroup(1, []check.Node{1, 2, 3})
	consensus.Synced(1, 1, raft.Save{Vote: raft.Vote{Term: 5, For: 1}})
	return newDiskObserver(&monitor{consensus: consensus, report: report}, 1)
}

// All servers crash at once, and must then replay a log that takes seconds to apply. They keep working as leaders and
// followers meanwhile, unless they apply the whole log in one turn.
func TestApplyTooMuch(t *testing.T) {
	skipIfShort(t)
	long := plan.Draw(leaderCrashes, 2)
	long.Work.Reads, long.Limits.Apply, long.Limits.Turn = 0, 1500, 4096
	long.Strikes = nil
	for n := 1; n <= 3; n++ {
		long.Strikes = append(long.Strikes, plan.Strike{
			Kind: plan.Crash, Target: plan.On(n), At: 9 * time.Second, For: 100 * time.Millisecond,
		})
	}
	elections := map[bool]int{}
	for _, inOneTurn := range []bool{false, true} {
		r := newRun(long)
		if inOneTurn {
			r.parts.settings = func(c *node.Config) { c.Raft.ApplyBytes = 0 }
		}
		found := r.execute(nil).Violations
		if slices.ContainsFunc(found, func(v check.Violation) bool { return v.Check == check.TurnsShort }) != inOneTurn {
			t.Errorf("in one turn: %v; found: %v", inOneTurn, found)
		}
		elections[inOneTurn] = r.monitor.consensus.Terms(groupAt(0))
	}
	if elections[false] >= elections[true] {
		t.Errorf("terms that had a leader, by whether the log is applied in one turn: %v", elections)
	}
}

// A replica whose state diverges is detected and stopped. The other replicas continue, even if it was their leader.
func TestDivergedReplica(t *testing.T) {
	skipIfShort(t)
	for which := range 3 {
		for seed := range sim.Seed(2) {
			t.Run(fmt.Sprint("replica ", which, " seed ", seed), func(t *testing.T) { testAstray(t, seed, which) })
		}
	}
}

func testAstray(t *testing.T, seed sim.Seed, which int) {
	calm := leaderCrashes
	calm.Faults = nil
	r := newRun(plan.Draw(calm, seed))
	sound, made, log := r.parts.machine, 0, &bytes.Buffer{}
	r.parts.machine = func() peer.StateMachine {
		if made++; made-1 == which {
			return astray{sound()}
		}
		return sound()
	}
	r.parts.log = slog.New(slog.NewTextHandler(log, nil))
	r.build(nil)
	visitor := newVisitor(r.world)
	r.start()
	r.world.Run(r.plan.Duration)
	r.awaitClients()
	answered, stuck := r.outcomes.answered, func(v check.Violation) bool { return v.Check == check.Progress }
	r.checkProgress()
	if slices.ContainsFunc(r.violations, stuck) || answered < 1000 {
		t.Errorf("the others do not go on: %d calls were answered, violations: %v", answered, r.violations)
	}
	stopped := visitor.stopped(r)
	if len(stopped) != 1 {
		t.Fatalf("stopped are %v; log:\n%s", stopped, log)
	}
	for id, why := range stopped { // any order: the map has one element
		if !strings.Contains(why, "diverged") || !strings.Contains(log.String(), "replica stopped") {
			t.Errorf("node %v says %q; log:\n%s", id, why, log)
		}
	}
	mustDiffer(t, r.violations)
}

// mustDiffer fails the test if the checks found anything other than diverging states. The checks trust the first
// replica that applies an entry. If that replica was the faulty one and also the leader, its client got an unreadable
// reply and gave up, which is tolerated too.
func mustDiffer(t *testing.T, found []check.Violation) {
	if len(found) == 0 {
		t.Error("nothing went astray")
	}
	for _, v := range found {
		if v.Check != check.StateEquality && v.Check != check.TriedToTheEnd {
			t.Errorf("%v", v)
		}
	}
}

// An astray machine skips one entry.
type astray struct{ peer.StateMachine }

func (m astray) Apply(e raft.Entry) []byte {
	if e.Index == 300 {
		return nil
	}
	return m.StateMachine.Apply(e)
}

// A visitor is an actor that asks nodes for their status.
type visitor struct{ heard []wire.NodeStatus }

var visitorRef = actors.Ref{Node: actors.ClientBit | 99, Name: "visitor"}

func newVisitor(w *sim.World) *visitor {
	v := &visitor{}
	w.AddNode(visitorRef.Node, func(spawn func(string, actors.Actor) actors.Ref) { spawn(visitorRef.Name, v) })
	return v
}

// Receive forwards a status request, and stores the answers.
func (v *visitor) Receive(ctx actors.Context, _ actors.Ref, m actors.Message) {
	switch m := m.(type) {
	case actors.Ref:
		ctx.Send(m, wire.StatusRequest{})
	case wire.NodeStatus:
		v.heard = append(v.heard, m)
	}
}

// stopped asks all nodes for their status, and returns the nodes whose replica has stopped, with the reason.
func (v *visitor) stopped(r *run) map[actors.NodeID]string {
	for _, id := range r.servers {
		r.world.Send(visitorRef, actors.Ref{Node: id, Name: wire.Name})
	}
	r.world.RunUntil(func() bool { return len(v.heard) == len(r.servers) }, 10*time.Second)
	found := map[actors.NodeID]string{}
	for _, s := range v.heard {
		for _, replica := range s.Replicas {
			if replica.Stopped != "" {
				found[s.ID] = replica.Stopped
			}
		}
	}
	return found
}
