package report

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim/plan"
)

func TestFaults(t *testing.T) {
	const at = 1234567 * time.Microsecond
	p := plan.Plan{Strikes: []plan.Strike{
		{Kind: plan.Crash, At: at, For: at, Target: plan.LeaderOf(1), Struck: 2},
		{Kind: plan.Crash, At: at, For: at, Target: plan.On(3), AfterAppend: true},
		{Kind: plan.Pause, At: at, For: at, Target: plan.LeaderOf(1)},
		{Kind: plan.SlowDisk, At: at, For: at, Target: plan.On(3), Struck: 3},
	}}
	want := []string{
		"at 1.235 s node 2, the leader of partition 1, crashed and was down for 1.235s",
		"at 1.235 s node 3 crashed right after a log write and was down for 1.235s",
		"at 1.235 s the leader of partition 1 was paused for 1.235s",
		"at 1.235 s the disk of node 3 became slow for 1.235s",
	}
	if got := Faults(p); !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	for _, k := range plan.Kinds() {
		p := plan.Plan{Strikes: []plan.Strike{{Kind: k, Sides: [][]int{{1}, {2}}}}}
		if got := Faults(p); len(got) != 1 || len(got[0]) < 20 {
			t.Errorf("%s: %q", k, got)
		}
	}
}

func TestFaultTexts(t *testing.T) {
	for _, k := range plan.Kinds() {
		tell, known := faultTexts[k]
		if !known {
			t.Errorf("nothing tells of %s", k)
		}
		if tell == nil {
			continue
		}
		text := tell(plan.Strike{Kind: k, Struck: 7, After: 1, To: 9})
		ofNode := k != plan.Split && k != plan.Swizzle && !k.OfClient() && k != plan.Join && k != plan.ChangeFactor && k != plan.ChangeUsers &&
			k != plan.ChangePartitions && k != plan.ChangeRules && k != plan.ChangeDirectory && k != plan.PauseBalancing
		if strings.Contains(text, "%") || (ofNode && !strings.Contains(text, "node 7")) {
			t.Errorf("%s: %q", k, text)
		}
	}
}
