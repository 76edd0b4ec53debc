package status

import (
	"strings"
	"testing"
)

func TestComparisonsAreReported(t *testing.T) {
	var s Cluster
	for p, comparisons := range [][2]Comparison{
		{{Age: 1}, {}},
		{{}, {Differs: true}},
		{{Differs: true}, {Differs: true, Quarantined: true}}, // the stopped replica has its own warning
		{{}, {Overdue: true}},
		{{Differs: true, Disputed: true}, {Differs: true}},
	} {
		replicas := []Replica{{Comparison: comparisons[0]}, {Comparison: comparisons[1]}}
		s.Partitions = append(s.Partitions, Partition{Partition: p, Leader: 1, Replicas: replicas})
	}
	got := warningsOf(s.reportedFindings())
	if len(got) != 2 || !strings.HasPrefix(got[0], "partition 4: ") || !strings.Contains(got[0], "node trust") ||
		!strings.HasPrefix(got[1], "partition 1: a comparison has found") {
		t.Errorf("the warnings are %q", got)
	}
	if got := s.comparisonNotes(); len(got) != 1 || !strings.HasPrefix(got[0], "partition 3: ") {
		t.Errorf("the notes are %q", got)
	}
}
