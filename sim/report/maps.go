package report

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/internal/plural"
	"github.com/understudy-kv/understudy/sim/plan"
)

// tellElastic describes how an elastic cluster starts.
func tellElastic(e plan.Elastic) string {
	start := map[plan.Start]string{
		plan.FromInit: "created by node 1", plan.FromMembers: "created with all nodes as initial members", plan.FromStatic: "once its nodes are upgraded",
	}
	return fmt.Sprintf("elastic, %s, with a grace period of %v", start[e.Start], e.Grace)
}

// tellMap describes the changes in a map. It ignores addresses, downtimes and the order of owners.
func tellMap(c cluster.MapChange) (news []string) {
	say := func(format string, args ...any) { news = append(news, fmt.Sprintf(format, args...)) }
	before, after := c.Before, c.After
	if !before.Bootstrapped() {
		say("the directory group has started")
	}
	for _, member := range after.Members {
		old, known := before.Member(member.ID)
		switch now := cluster.Condition(after, member); {
		case !known && member.Replaces != 0:
			say("node %d is %s and replaces node %d", member.ID, now, member.Replaces)
		case !known || now != cluster.Condition(before, old):
			say("node %d is %s", member.ID, now)
		}
	}
	for _, member := range before.Members {
		if after.WasRemoved(member.ID) {
			say("node %d is no longer a member", member.ID)
		}
	}
	if after.Replicas != before.Replicas {
		say("the replication factor is %d", after.Replicas)
	}
	if added := len(after.Owners) - len(before.Owners); added > 0 {
		say("the cluster has %s", plural.Count(added, "new group"))
	}
	if after.Rules != before.Rules {
		say("the prefix rules are %v", after.Rules)
	}
	if !slices.Equal(after.Balance.Exceptions, before.Balance.Exceptions) {
		say("the exceptions to the ring are %+v", after.Balance.Exceptions)
	}
	switch z := after.Resize; {
	case z.Epoch == before.Resize.Epoch || z.Epoch == 0:
	case after.ChangingRules():
		say("keys are moving for the rules %v", z.Rules)
	default:
		say("keys are moving to %s", plural.Count(z.Partitions, "partition"))
	}
	if after.Layout != before.Layout && before.ChangingRules() {
		say("the keys have moved")
	} else if after.Layout != before.Layout {
		say("the cluster has %s", plural.Count(after.Partitions(), "partition"))
	}
	for p := range after.Groups() {
		old, moved := before.Move(p)
		switch move, moves := after.Move(p); {
		case moves && !moved:
			say("%s is moving from nodes %d to nodes %d", ring.GroupName(p), after.OwnersOf(p), move.To)
		case moves && move.Epoch != old.Epoch:
			say("%s is moving to nodes %d instead", ring.GroupName(p), move.To)
		case moved && !moves:
			say("%s is on nodes %d", ring.GroupName(p), after.OwnersOf(p))
		}
	}
	return news
}
