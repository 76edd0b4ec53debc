package status

import (
	"slices"

	"github.com/understudy-kv/understudy/raft/message"
)

// A Comparison is what a replica knows about the comparisons of its partition's data since it started.
type Comparison struct {
	// Age is the time since the last comparison of all voters.
	Age     Seconds `json:"ageSeconds,omitempty"`
	Running bool    `json:"running,omitempty"`
	Overdue bool    `json:"overdue,omitempty"`
	// Differs reports that another replica has different data. Quarantined reports that a majority has, so that this replica
	// has stopped.
	Differs     bool `json:"differs,omitempty"`
	Quarantined bool `json:"quarantined,omitempty"`
	// Disputed reports that no majority has decided, so that this replica refuses data commands.
	Disputed bool `json:"disputed,omitempty"`
	// Conflict reports that the replica is quarantined because the others have lost committed entries of its log.
	Conflict bool `json:"conflict,omitempty"`
}

func newComparison(c message.Comparison) Comparison {
	return Comparison{
		Age: Seconds(c.Age.Seconds()), Running: c.Stage == message.Digesting, Overdue: c.Overdue,
		Differs: c.Differs, Quarantined: c.Stage == message.Quarantined, Disputed: c.Disputed, Conflict: c.Conflict,
	}
}

func (p Partition) anyComparison(f func(Comparison) bool) bool {
	return slices.ContainsFunc(p.Replicas, func(r Replica) bool { return f(r.Comparison) })
}

// comparisonFindings reports the differences that no stopped replica explains.
func (s Cluster) comparisonFindings() (list []finding) {
	var refusing, differing []int
	for _, p := range s.Partitions {
		isExplained := p.anyComparison(func(c Comparison) bool { return c.Quarantined })
		switch {
		case p.anyComparison(func(c Comparison) bool { return c.Disputed && !c.Quarantined }):
			refusing = append(refusing, p.Partition)
		case !isExplained && p.anyComparison(func(c Comparison) bool { return c.Differs }):
			differing = append(differing, p.Partition)
		}
	}
	const found = ": a comparison has found replicas with different data"
	if len(refusing) > 0 {
		list = append(list, finding{
			cause: GroupNames(refusing) + found + ", and no majority decides", consequence: "data commands are refused",
			remedy: "start any missing nodes, or run 'understudy compare' and then 'understudy node trust' with a node that is right",
			effect: "data commands in these partitions fail with CLUSTERDOWN", outlook: "it ends when a majority agrees, or when you trust a node",
		})
	}
	if len(differing) > 0 {
		list = append(list, finding{cause: GroupNames(differing) + found, remedy: "start any missing nodes, and run 'understudy compare'"})
	}
	return list
}

func (s Cluster) comparisonNotes() []string {
	var partitions []int
	for _, p := range s.Partitions {
		if p.anyComparison(func(c Comparison) bool { return c.Overdue }) {
			partitions = append(partitions, p.Partition)
		}
	}
	if len(partitions) == 0 {
		return nil
	}
	return []string{GroupNames(partitions) + ": the comparison of the replicas is overdue, because a replica was unavailable or writes " +
		"kept canceling it: run 'understudy compare'"}
}
