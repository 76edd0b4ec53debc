package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/ring"
)

// A Problem is one cause of warnings. Its texts are sentences for people, whose wording may change in any release.
type Problem struct {
	Cause string `json:"cause"`
	// Effect is what applications notice, and Outlook says whether and when the problem ends by itself.
	Effect  string `json:"effect"`
	Outlook string `json:"outlook"`
	// Action is what an operator should do next.
	Action string `json:"action"`
	// Nodes are the nodes that have the fault, if it lies with nodes.
	Nodes []uint64 `json:"nodes,omitempty"`
}

// Problems returns the causes of the warnings in the view's summary, which should have its Balance. There is none if the summary is
// [Cluster.Sound]. Like [View.Survival], it makes costly predictions.
func (v View) Problems(s Cluster) (list []Problem) {
	for _, f := range rootCauses(append(v.absenceFindings(s), s.findings...)) {
		cause := f.cause
		if f.consequence != "" && f.effect == "" {
			cause += ", so " + f.consequence
		}
		if others := f.nodes[min(len(f.nodes), 1):]; f.kind != "" && len(others) > 0 {
			cause += ". The same applies to " + someNodes(others)
		}
		switch {
		case f.kind == fullMemory && v.relieves(s.Balance, f.nodes):
			f.outlook = "balancing moves replicas to emptier nodes within seconds if it lasts"
		case f.kind == leftBehind:
			m, _ := v.Member(f.nodes[0])
			f.outlook, _ = v.describeHealing(f.nodes, v.Node(m).RebuiltIn)
		}
		list = append(list, Problem{
			Cause: sentence(cause), Effect: sentence(v.effectOf(f)), Outlook: sentence(cmp.Or(f.outlook, "it does not end by itself")),
			Action: sentence(cmp.Or(f.action, f.remedy)), Nodes: f.nodes,
		})
	}
	return list
}

// rootCauses drops the findings that earlier findings explain, and merges the findings of one kind.
func rootCauses(findings []finding) (roots []finding) {
	impaired := map[ring.NodeID]bool{}
	for _, f := range findings {
		if slices.ContainsFunc(f.explainedBy, func(id ring.NodeID) bool { return impaired[id] }) {
			continue
		}
		for _, id := range f.nodes {
			impaired[id] = impaired[id] || f.impairs
		}
		if i := slices.IndexFunc(roots, func(root finding) bool { return f.kind != "" && root.kind == f.kind }); i >= 0 {
			roots[i].nodes = slices.Concat(roots[i].nodes, f.nodes)
		} else {
			roots = append(roots, f)
		}
	}
	return roots
}

// relieves reports whether automatic balancing plans to move a replica off one of some nodes.
func (v View) relieves(b Balance, nodes []ring.NodeID) bool {
	return v.Balance.Mode == ring.BalanceOn && slices.ContainsFunc(b.Plan, func(c BalanceChange) bool { return slices.Contains(nodes, c.From) })
}

// groupsOn returns the groups with keys, or the directory group, that some nodes hold or may have held until they were dropped.
func (v View) groupsOn(nodes []ring.NodeID) []int {
	return v.GroupsWhere(func(p int) bool {
		return !v.Spare(p) && (len(ring.Without(v.Holders(p), nodes)) < len(v.Holders(p)) || v.lacksOwner(p))
	})
}

// effectOf says what applications notice of a finding. An outage hides all lesser effects.
func (v View) effectOf(f finding) string {
	var stopped, weakened []int
	stopsDirectory, leastCopies := false, v.Replicas
	if f.impairs {
		for _, p := range v.groupsOn(f.nodes) {
			switch copies := len(v.WorkingOwners(p)); {
			case p == ring.Directory:
				stopsDirectory = v.Unavailable(p)
			case v.Unavailable(p):
				stopped = append(stopped, p)
			case copies < v.Replicas:
				weakened, leastCopies = append(weakened, p), min(leastCopies, copies)
			}
		}
	}
	text := cmp.Or(f.effect, "no command fails")
	switch {
	case len(stopped) == v.Span():
		text = "all commands on keys fail, because too few replicas work"
	case len(stopped) > 0:
		text = "commands fail in " + v.somePartitions(stopped) + ", because too few replicas work"
	case len(weakened) > 0:
		text += fmt.Sprintf(". Only %d of %d copies %s in %s", leastCopies, v.Replicas, byCount(leastCopies, "works", "work"), v.somePartitions(weakened))
	}
	if out := v.outOfService(); len(stopped) > 0 && len(stopped) < v.Span() && len(out) > 0 {
		text += ". Standalone and Sentinel clients cannot use " + someNodes(out) + " at all"
	}
	if stopsDirectory {
		text += ". Healing, Sentinel failover and changes of the cluster have stopped"
	}
	return text
}

// WorkingOwners returns the owners of the group p whose replicas work. A node that only this observer cannot reach counts as working.
func (v View) WorkingOwners(p int) []ring.NodeID {
	return slices.DeleteFunc(slices.Clone(v.OwnersOf(p)), func(id ring.NodeID) bool {
		replica, runs := v.Answers[id].Replica(p)
		isIntact := runs && replica.Stopped == "" && !replica.Raft.Damaged
		works := v.isUnreachable(id) || v.Works(id, p) || (isIntact && v.Leader(p) == 0)
		return !works || v.isCutOff(id)
	})
}

func (v View) outOfService() []ring.NodeID {
	return slices.DeleteFunc(MemberIDs(v.Map), func(id ring.NodeID) bool { return !v.Answers[id].Process.OutOfService })
}

// isCutOff reports whether a node runs, while the cluster counts it as down because of its links.
func (v View) isCutOff(id ring.NodeID) bool {
	m, _ := v.Member(id)
	return m.Down && (v.Answers[id].Process.OutOfService || v.isUnreachable(id))
}

func sentence(clause string) string {
	if clause == "" {
		return ""
	}
	return strings.ToUpper(clause[:1]) + clause[1:] + "."
}
