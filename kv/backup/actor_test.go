package backup

import (
	"strings"
	"testing"
)

func TestAStallIsBlamedOnWhatIsMissing(t *testing.T) {
	for _, c := range []struct {
		name string
		part part
		want string
	}{
		{"no confirmation", part{stage: unconfirmedStage}, "no leader answers for partitions [0]"},
		{"no log", part{stage: copyingStage}, "no leader answers for partitions [0]"},
		{"a silent node", part{stage: copyingStage, fetch: &fetch{}, silences: 2}, "no leader answers for partitions [0]"},
		{"no pieces", part{stage: copyingStage, fetch: &fetch{}}, "the snapshots of partitions [0] do not arrive"},
	} {
		a := Actor{parts: []*part{&c.part, {number: 1, stage: copiedStage}}}
		if got := a.describeStall(); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
