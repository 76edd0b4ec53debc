package campaign

import (
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

// halfway returns the progress of a campaign that has finished 3 of 6 runs in a minute.
func halfway() Progress {
	sum := NewSummary(Work{Scenarios: make([]Scenario, 1), Seeds: 6, Shard: Shard{Of: 1}})
	sum.Runs, sum.Simulated, sum.Answered = 3, 6000, 123456
	sum.Verdicts["pass"], sum.Verdicts["violation"] = 1, 2
	return Progress{Summary: sum, Elapsed: time.Minute}
}

func TestProgressWidth(t *testing.T) {
	for width := 16; width < 200; width++ {
		line := halfway().Bar(width)
		if n := utf8.RuneCountInString(line); n > width {
			t.Errorf("%d characters do not fit into %d: %q", n, width, line)
		}
		if !strings.HasPrefix(line, " 50% █████") {
			t.Errorf("half is drawn as %q", line)
		}
	}
}

func TestProgressLine(t *testing.T) {
	const want = "3 of 6 runs; 2 violations; 1m0s left; 100 simulated seconds per second; 123456 operations"
	if got := halfway().String(); got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestProgressTimeLeft(t *testing.T) {
	g := halfway()
	for _, c := range []struct {
		seeds int
		limit time.Duration
		want  string
	}{
		{6, 0, "1m0s left"},
		{6, 10 * time.Minute, "1m0s left"},
		{6, 90 * time.Second, "30s left"},
		{0, 90 * time.Second, "30s left"},
		{6, 30 * time.Second, "0s left"}, // the current runs finish after the limit
	} {
		g.Summary.work.Seeds, g.Limit = c.seeds, c.limit
		if got := g.left(); got != c.want {
			t.Errorf("of %d runs in %v: %q, want %q", c.seeds, c.limit, got, c.want)
		}
	}
}
