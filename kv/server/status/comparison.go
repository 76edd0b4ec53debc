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
}

func newComparison(c message.Comparison) Comparison {
	return Comparison{
		Age: Seconds(c.Age.Seconds()), Running: c.Stage == message.Digesting, Overdue: c.Overdue,
		Differs: c.Differs, Quarantined: c.Stage == message.Quarantined,
	}
}

func (p Partition) anyComparison(f func(Comparison) bool) bool {
	return slices.ContainsFunc(p.Replicas, func(r Replica) bool { return f(r.Comparison) })
}

// comparisonFindings reports the differences that no stopped replica explains.
func (s Cluster) comparisonFindings() []finding {
	var partitions []int
	for _, p := range s.Partitions {
		isExplained := p.anyComparison(func(c Comparison) bool { return c.Quarantined })
		if !isExplained && p.anyComparison(func(c Comparison) bool { return c.Differs }) {
			partitions = append(partitions, p.Partition)
		}
	}
	if len(partitions) == 0 {
		return nil
	}
	return []finding{{
		cause: GroupNames(partitions) + ": a comparison has found replicas with different data", remedy: "run 'understudy compare'",
		effect: "reads may return wrong data",
	}}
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
