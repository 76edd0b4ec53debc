package status

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/placement/balance"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/ring"
)

// maxOutlierNotes is how many of the partitions that are too large get a note, and likewise for too busy.
const maxOutlierNotes = 3

// outlierNotes names the partitions that no placement can balance.
func (v View) outlierNotes(c balance.Cluster, b Balance) (notes []string) {
	for _, p := range b.TooLarge[:min(len(b.TooLarge), maxOutlierNotes)] {
		notes = append(notes, fmt.Sprintf("partition %d is too large to be balanced, because its %s alone take most of a node's capacity: "+
			"delete keys, use larger nodes, or %s", p, setup.FormatMemory(int64(c.Partitions[p].Memory)), v.splitAdvice(p)))
	}
	for _, p := range b.TooBusy[:min(len(b.TooBusy), maxOutlierNotes)] {
		notes = append(notes, fmt.Sprintf("partition %d is too busy to be balanced, because its %d calls per second are far more than a node's "+
			"share: if its leader is overloaded, %s", p, c.Partitions[p].Calls, v.splitAdvice(p)))
	}
	return notes
}

// splitAdvice describes how to spread the keys of partition p. The status page shows it, so it must not name a prefix.
func (v View) splitAdvice(p int) string {
	for rule := range v.Layout.Rules.All() {
		if ring.Partition(rule.Slot, v.Partitions()) == p {
			return "divide what its prefix rules keep together (see 'understudy rules')"
		}
	}
	return "divide its data among more keys or hash tags"
}

// modeNotes suggests automatic balancing if it would help, or if nobody has chosen a mode.
func (v View) modeNotes(plan []BalanceChange) []string {
	switch mode := v.Balance.Mode; {
	case mode == ring.BalanceOn && slices.ContainsFunc(plan, func(c BalanceChange) bool { return v.Answers[c.From].Full }):
		return []string{"a node is full, and balancing will move replicas off it if that lasts: see 'understudy balance'"}
	case mode != ring.BalanceOn && len(plan) > 0:
		gain := "moving replicas would relieve a filling node"
		if plan[0].From == 0 {
			gain = "moving leaders would relieve a busy node"
		}
		return []string{"automatic balancing is off, but " + gain + ": see the plan with 'understudy balance', or run 'understudy balance on'"}
	case mode == 0 && len(v.Members) > 1:
		return []string{"this release can relieve filling and busy nodes by itself: run 'understudy balance on', or decline with 'understudy balance off'"}
	}
	return nil
}
