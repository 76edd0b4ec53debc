package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// elasticRun returns a run of four servers. The faults are given in the syntax of a plan file.
func elasticRun(t *testing.T, start plan.Start, faults string) *run {
	t.Helper()
	p, err := plan.Parse("elastic.yaml", fmt.Appendf(nil, `
plan: 1
seed: 1
duration: 8s
cluster: {nodes: 4, partitions: 4, replication: 3}
elastic: {start: %s, grace: 3s, spare: 1}
workload: {clients: 1, keys: 4, pause: 200ms}
network: {latency: 1ms}
disk: {sync: 1ms}
faults: [%s]`, start, faults))
	if err != nil {
		t.Fatal(err)
	}
	return newRun(p)
}

// Each fault of the growth family has a visible effect on the final map.
func TestGrowthEffects(t *testing.T) {
	skipIfShort(t)
	struck := map[plan.FaultKind]bool{}
	for _, c := range []struct {
		name         string
		start        plan.Start
		faults, want string
	}{
		{"members", plan.FromMembers, "", "3 on 1, 2, 3, 4"},
		{"init", plan.FromInit, "", "3 on 1, 2, 3, 4"},
		{"static", plan.FromStatic, "{at: 1s, for: 1s, kind: upgrade, target: 2, brief: true}", "3 on 1, 2, 3, 4"},
		{"lost before its upgrade", plan.FromStatic, "{at: 1s, kind: lose-node, target: 2}", "3 on 1, 2 active and dead, 3, 4"},
		{"one to spare", plan.FromMembers, "{at: 1s, kind: join, target: 1}, {at: 2s, kind: join, target: 1}", "3 on 1, 2, 3, 4, 5"},
		{"crash while joining", plan.FromMembers, "{at: 1s, kind: join, target: 1, after: 1}", "3 on 1, 2, 3, 4, 6"},
		{"drain", plan.FromMembers, "{at: 1s, kind: drain, target: 2}", "3 on 1, 2 draining, 3, 4"},
		{"numbers count round", plan.FromMembers, "{at: 1s, kind: drain, target: 7}", "3 on 1, 2, 3 draining, 4"},
		{"keep", plan.FromMembers, "{at: 1s, kind: drain, target: 2}, {at: 4s, kind: keep, target: 1}", "3 on 1, 2, 3, 4"},
		{"remove the controller", plan.FromInit, "{at: 2s, kind: remove, target: controller}", "3 on 2, 3, 4"},
		{"replace", plan.FromMembers, "{at: 1s, kind: replace, target: 2}", "3 on 1, 3, 4, 5 for 2"},
		{"one loss at a time", plan.FromMembers, "{at: 1s, kind: lose-node, target: 2}, {at: 2s, kind: lose-node, target: 3}", "3 on 1, 2 active and dead, 3, 4"},
		{"lost and removed", plan.FromMembers, "{at: 1s, kind: lose-node, target: 2, then: remove}", "3 on 1, 3, 4"},
		{"lost and replaced", plan.FromMembers, "{at: 1s, kind: lose-node, target: 2, then: replace}", "3 on 1, 3, 4, 5 for 2"},
		{"lost volume", plan.FromMembers, "{at: 1s, kind: lose-volume, target: 2}", "3 on 1, 3, 4, 5 for 2"},
		{"volume returns", plan.FromMembers, "{at: 1s, for: 100ms, kind: lose-volume, target: 2, brief: true}", "3 on 1, 2, 3, 4"},
		{"volume returns elsewhere", plan.FromMembers, "{at: 1s, kind: lose-volume, target: 2, brief: true, pick: 600000001}", "3 on 1, 2, 3, 4, 5 for 2"},
		{"wiped founder", plan.FromMembers, "{at: 1s, kind: wipe, target: 2}", "3 on 1, 2 active and dead, 3, 4"},
		{"an older release", plan.FromMembers, "{at: 1ms, for: 5s, kind: roll-back, target: 2}", "3 on 1, 2, 3, 4"},
		{"an upgrade on trial", plan.FromMembers, "{at: 1ms, for: 7s, kind: trial, target: 2}", "3 on 1, 2, 3, 4"},
		{"a user", plan.FromMembers, "{at: 1s, kind: change-users, target: 1}", "3 on 1, 2, 3, 4"},
		{"partitions", plan.FromMembers, "{at: 2s, kind: change-partitions, target: 1, partitions: 6}", "3 on 1, 2, 3, 4"},
		{"a rule", plan.FromMembers, "{at: 4s, kind: change-rules, target: 1}", "3 on 1, 2, 3, 4"},
		{"directory placement", plan.FromMembers, "{at: 4s, for: 1s, kind: change-directory, target: 1}", "3 on 1, 2, 3, 4"},
		{"balancing by hand", plan.FromMembers,
			"{at: 2s, for: 2s, kind: pause-balancing, target: 1}, {at: 3s, kind: move-replica, target: 2}, {at: 5s, kind: move-leader, target: 3}",
			"3 on 1, 2, 3, 4"},
		{"lead", plan.FromMembers, "{at: 1s, kind: change-partitions, target: 1, partitions: 1}, {at: 7s, kind: lead, target: 2}", "3 on 1, 2 master, 3, 4"},
		{"avoid the master", plan.FromMembers, "{at: 1s, kind: switch-master, target: 2}, {at: 2s, kind: avoid, target: 2}", "3 on 1 master, 2 avoided, 3, 4"},
		{"factor", plan.FromMembers, "{at: 1s, kind: change-factor, target: 1, factor: 1}", "1 on 1, 2, 3, 4"},
	} {
		r := elasticRun(t, c.start, c.faults)
		report := r.execute(nil)
		if got := summarize(r.newestMap()); report.Verdict != check.Pass || got != c.want {
			t.Errorf("%s: %s, want %s; %v", c.name, got, c.want, report)
		}
		for _, f := range report.Faults {
			struck[plan.FaultKind(f.Name)] = true
		}
	}
	for _, k := range plan.Growth.Kinds() {
		if !struck[k] {
			t.Errorf("%s never struck", k)
		}
	}
}

// summarize describes the replication factor and the members, with each member's position on the ring.
func summarize(m ring.Map) string {
	var members []string
	for _, member := range m.Members {
		text := strings.TrimSuffix(fmt.Sprint(member.ID, " ", Condition(m, member)), " active")
		if member.Token != 0 {
			text += fmt.Sprint(" for ", member.Token)
		}
		if member.Avoided {
			text += " avoided"
		}
		if member.ID == m.SentinelMaster {
			text += " master"
		}
		members = append(members, text)
	}
	return fmt.Sprintf("%d on %s", m.Replicas, strings.Join(members, ", "))
}

func TestNeverSettled(t *testing.T) {
	skipIfShort(t)
	neverMoves := func(c *node.Config) { c.Controller.Debounce = time.Hour }
	for _, c := range []struct {
		rule, faults string
		plant        func(*node.Config)
	}{
		{check.MovesEnd, "{at: 1s, kind: join, target: 1}", neverMoves},
		{check.DeadReplaced, "{at: 1s, kind: lose-node, target: 2}", neverMoves},
		{check.LeadersSpread, "{at: 1s, kind: transfer, target: leader of 0}", func(c *node.Config) { c.Controller.Stable = time.Hour }},
		{check.LeadersPlaced, "{at: 1s, kind: avoid, target: controller}", func(c *node.Config) { c.Controller.Stable = time.Hour }},
		{check.ControllerRests, "", func(c *node.Config) { c.Controller.Interval /= 10 }},
	} {
		t.Run(c.rule, func(t *testing.T) {
			r := elasticRun(t, plan.FromMembers, c.faults)
			r.parts.settings, r.goal.firstOnly = c.plant, true
			if found := r.execute(nil).Violations; len(found) == 0 || found[0].Check != c.rule || !strings.Contains(found[0].Text, "\nthe cluster map of epoch") {
				t.Errorf("found %v", found)
			}
		})
	}
}

// A partition has just moved to another node when its old owner and the directory group fail. The move stays in the
// map, and clients must use it to find the partition.
func TestServedInMidMove(t *testing.T) {
	r := elasticRun(t, plan.FromMembers, "{at: 1s, kind: replace, target: leader of 0}")
	r.plan.Cluster.Partitions, r.plan.Cluster.Replication, r.plan.Duration = 1, 1, 2*time.Second
	r.build(nil)
	r.threads = nil // without a workload, the client has not learned the new leader
	r.start()
	const newcomer actors.NodeID = 5
	arrived := func() bool {
		return slices.Equal(r.monitor.consensus.Configuration(groupAt(0)).Members(), []check.Node{check.Node(newcomer)})
	}
	if !r.waitFor(arrived, healLimit) {
		t.Fatal("the partition does not move")
	}
	for _, n := range r.others(newcomer) {
		r.world.Crash(n)
	}
	r.checkProgress()
	if _, moves := r.newestMap().Move(0); !moves || len(r.violations) > 0 {
		t.Errorf("the move is in the map: %v; %v", moves, r.violations)
	}
}
