package status

import (
	"fmt"
	"slices"
)

// summarize says in one short sentence what a cluster whose groups are all available would survive.
func (s Survival) summarize(doubtsZones bool) string {
	fatal := func(losses []Loss) []Loss {
		return slices.DeleteFunc(slices.Clone(losses), func(l Loss) bool { return l.Survives })
	}
	switch nodes := fatal(s.Nodes); {
	case len(nodes) == len(s.Nodes):
		return "Losing any node now would cause an outage."
	case len(nodes) > 0:
		return "Losing " + nameLostNodes(nodes, len(s.Nodes)) + " now would cause an outage."
	}
	text := "It would survive losing any one node"
	if s.ToleratedNodes > 1 {
		text = fmt.Sprintf("It would survive losing any %d nodes", s.ToleratedNodes)
	}
	switch zones := fatal(s.Zones); {
	case doubtsZones:
		return text + ", but perhaps not a zone."
	case len(zones) == 1:
		return text + ", but not " + zoneName(zones[0].Zone) + "."
	case len(zones) > 1:
		return fmt.Sprintf("%s, but not any one of %d zones.", text, len(zones))
	case len(s.Zones) > 0:
		text += byCount(max(s.ToleratedNodes, 1), " or zone", " or one zone")
	}
	has := func(losses []Loss, outcomes ...string) bool {
		return slices.ContainsFunc(losses, func(l Loss) bool { return slices.Contains(outcomes, l.Healing) })
	}
	switch {
	case has(s.Nodes, noCapacity):
		return text + ", but lacks room to heal."
	case has(s.Nodes, tooFewNodes):
		return text + ", but has no spare node to heal."
	case has(s.Nodes, noDirectory, tooManyDead):
		return text + ", but could not heal."
	case has(s.Zones, noCapacity, noDirectory, tooFewNodes, tooManyDead) && has(s.Nodes, healsCompletely):
		return text + ", but not heal after losing a zone."
	case has(s.Nodes, healsCompletely):
		return text + ", and then heal."
	}
	return text + "."
}
