package status

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

// absenceFindings describes the nodes that do not answer, or are starting or stopping. These findings are not warnings, because the
// nodes' states fail the check already.
func (v View) absenceFindings(s Cluster) (list []finding) {
	var down []Node
	for _, n := range s.Nodes {
		switch {
		case len(v.Answers) == 0: // see reachFinding
		case n.State == NoAnswer && !n.Unreachable:
			down = append(down, n)
		case n.State == "recovering":
			list = append(list, n.about("recovering", finding{
				cause: " is starting", outlook: "it takes part once it has loaded its data", impairs: true,
				action: awaitCheck,
			}))
		case n.State == "leaving":
			list = append(list, n.about("leaving", finding{
				cause: " is shutting down", outlook: "it exits once it has handed over its work", impairs: true,
				action: "start it again before you stop another node",
			}))
		}
	}
	if len(down) > 0 {
		list = slices.Insert(list, 0, v.downFinding(down))
	}
	return list
}

// downFinding has all nodes that are down, because they are healed together.
func (v View) downFinding(down []Node) finding {
	f := finding{impairs: true, effect: byCount(len(down), "its", "their") + " clients must reconnect. Any other node serves all keys"}
	var deadIn Seconds
	for _, n := range down {
		f.nodes = append(f.nodes, n.ID)
		if !n.Dead {
			deadIn = max(deadIn, cmp.Or(n.DeadIn, Seconds(v.Settings.Grace.Seconds())))
		}
	}
	state := NodeDown
	if deadIn == 0 && v.Bootstrapped() {
		state = NodeDead
	}
	f.cause = fmt.Sprintf("%s %s %s", someNodes(f.nodes), byCount(len(down), "is", "are"), state)
	zones, _ := v.zonesOf(MemberIDs(v.Map))
	if len(down) == 1 {
		f.cause += ": it does not answer at " + down[0].Address
	} else if slices.Equal(zones[down[0].Zone], f.nodes) {
		f.cause += ", which is all of " + zoneName(down[0].Zone)
	}
	f.outlook, f.action = v.describeHealing(f.nodes, deadIn)
	return f
}

// describeHealing predicts what the cluster does if some nodes stay down, and says what an operator can do.
func (v View) describeHealing(down []ring.NodeID, deadIn Seconds) (outlook, action string) {
	them, their := byCount(len(down), "it", "them"), byCount(len(down), "its", "their")
	start, argument := "start "+them+", or repair "+their+" network. If "+byCount(len(down), "it is", "a node is")+" lost for good, ", "NODE"
	if len(down) == 1 {
		argument = fmt.Sprint(down[0])
	}
	replace := start + "start an empty node at its address, which replaces it"
	groups := v.groupsOn(down)
	switch {
	case slices.ContainsFunc(groups, v.LacksMajority):
		return "it does not end by itself, because healing needs a majority", start + "see 'understudy recover --help'"
	case slices.ContainsFunc(groups, v.Unavailable):
		return "healing cannot begin until enough replicas work", "start " + them + ". The outage ends as soon as a majority of the replicas works"
	case !v.Bootstrapped():
		return "it does not end by itself, because this cluster has no directory group", "start " + them
	case len(groups) == 0:
		return "all " + their + " replicas have been rebuilt on other nodes", start + "run 'understudy node remove " + argument + "'"
	case v.hasTooFewNodes(v.activeExcept(down)):
		return "it does not end by itself, because no other node can take " + their + " replicas", replace
	}
	var loss Loss
	v.predictLoss(&loss, down)
	switch loss.Healing {
	case tooManyDead:
		return "it does not end by itself, because more than a third of the nodes are down", replace
	case noCapacity:
		return "some replicas are not rebuilt, because " + v.describeShortage([]Loss{loss}), replace + v.forcedHealingAdvice(argument)
	}
	outlook = their + " replicas are being rebuilt on other nodes"
	if deadIn > 0 {
		outlook = fmt.Sprintf("in %v, other nodes begin to rebuild %s replicas", deadIn, their)
	}
	return outlook, start + "run 'understudy node remove " + argument + "'"
}

func (v View) forcedHealingAdvice(node string) string {
	if directory.Heal.CheckLevel(v.Level) != nil {
		return ""
	}
	return ". To use the room that is kept for writes, run 'understudy node heal " + node + "'"
}
