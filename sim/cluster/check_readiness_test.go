package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/readiness"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/network"
	"github.com/understudy-kv/understudy/sim/plan"
)

// Each plan passes with the real decisions of a process, and fails with a broken one.
func TestDecisionsOfProcesses(t *testing.T) {
	skipIfShort(t)
	always := func(problems ...string) func(*parts) {
		return func(p *parts) {
			p.problems = func(*readiness.Tracker, ring.Map, wire.NodeStatus, []wire.NodeStatus) []string { return problems }
		}
	}
	for _, c := range []struct {
		rule   string
		start  plan.Start
		faults string
		plant  func(*parts)
	}{
		{check.ReadyMeansSafe, plan.FromMembers, "{at: 2s, kind: lose-volume, target: 2}", always()},
		{check.ReadyAtLast, plan.FromMembers, "", always("never")},
		{check.JoinsSucceed, plan.FromMembers, "{at: 1s, kind: replace, target: 2}, {at: 7900ms, kind: lose-volume, target: 5}", func(p *parts) {
			p.join = func(_ ring.Map, self ring.Member) directory.Command {
				return directory.Command{Kind: directory.Join, Member: self}
			}
		}},
		{check.OutdatedSilent, plan.FromInit, "{at: 7s, for: 7s, kind: stale-disk, target: 1}", func(p *parts) {
			p.usable = func(node.FileReader, ring.NodeID) error { return nil }
		}},
	} {
		t.Run(c.rule, func(t *testing.T) {
			violations := func(plant func(*parts)) []check.Violation {
				r := elasticRun(t, c.start, c.faults)
				r.plan.Duration, r.plan.Elastic.Spare, r.goal.firstOnly = 15*time.Second, 2, true
				plant(&r.parts)
				return r.execute(nil).Violations
			}
			if found := violations(func(*parts) {}); len(found) > 0 {
				t.Errorf("without a bug: %v", found)
			}
			if found := violations(c.plant); len(found) == 0 || found[0].Check != c.rule {
				t.Errorf("with the bug: %v", found)
			}
		})
	}
}

// A new node is cut off when a move promotes it, and restarts with a log in which it is still a learner.
func TestMissedPromotion(t *testing.T) {
	const destination = 4
	r := elasticRun(t, plan.FromMembers, "{at: 1s, kind: join, target: 1}")
	r.plan.Cluster.Nodes, r.plan.Cluster.Partitions = 3, 8
	r.build(nil)
	for _, n := range r.servers { // the other nodes commit the promotion before the new node receives it
		r.network.Add("slow", network.Slow{A: n, B: destination, Wait: 30 * time.Millisecond})
	}
	r.start()
	promoted := func() bool {
		return slices.ContainsFunc(r.newestMap().Moves, func(move ring.Move) bool {
			g := groupAt(move.Partition)
			// The check excuses a replica whose group has a newer term.
			leaderStays := slices.Contains(move.To, ring.NodeID(r.monitor.leaders[g])) && move.To[0] != destination
			return leaderStays && r.monitor.consensus.Configuration(g).Votes(destination)
		})
	}
	r.world.RunUntil(promoted, r.plan.Duration)
	r.world.Crash(destination)
	mend := r.network.Add("cut", network.Partition{{destination}, r.others(destination)})
	r.world.RunUntil(r.over, time.Second)
	r.boot(destination)
	r.world.RunUntil(r.over, 2*time.Second)
	process := r.fleet.probes.processes[destination]
	missed := func(s message.Status) bool {
		return process.voted[wire.Partition(s.Group)] && s.Raft.Configuration.Has(destination) && !s.Raft.Configuration.Votes(destination)
	}
	r.world.RunUntil(func() bool { return process.status.Recovered }, time.Second)
	if !slices.ContainsFunc(process.status.Replicas, missed) {
		t.Fatal("no replica missed its promotion")
	}
	if process.wasReady {
		t.Error("the node is ready although it is cut off from groups that count on it")
	}
	mend()
	r.recover()
	if found := r.judge().Violations; len(found) > 0 {
		t.Error(found)
	}
}

func TestReturnedMemberIsForgotten(t *testing.T) {
	r := elasticRun(t, plan.FromMembers, "")
	r.build(nil)
	old, successor := ring.Member{ID: 2}, ring.Member{ID: 5, Replaces: 2}
	joined := ring.Map{Members: []ring.Member{old, successor}, NextID: 6}
	r.checkReturnedStay(MapChange{ring.Map{Members: []ring.Member{old}, NextID: 5, Level: store.Level}, joined})
	r.checkReturnedStay(MapChange{joined, ring.Map{Members: []ring.Member{{ID: 5}}, NextID: 6}})
	if len(r.violations) != 1 || r.violations[0].Check != check.ReturnedStay {
		t.Errorf("found %v", r.violations)
	}
}
