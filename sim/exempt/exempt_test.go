package exempt

import (
	"slices"
	"strings"
	"testing"
)

func TestOnlyRowsThatApplyAreCounted(t *testing.T) {
	var tally Tally
	if tally.Excuses(SampledDrill, false) || !tally.Excuses(SteadyDrill, true) {
		t.Error("Excuses does not return its condition")
	}
	tally.Note(SteadyDrill)
	if got := tally.Names(); !slices.Equal(got, []string{SteadyDrill.Name}) {
		t.Errorf("the tally has %v", got)
	}
	counts := NewCounts([]*Row{SampledDrill, SteadyDrill, {Name: "listed", Placement: true}})
	counts.Add(tally.Names())
	var out strings.Builder
	counts.Print(&out, 7)
	got := strings.Join(strings.Fields(out.String()), " ")
	if want := "exemption runs of 7 checks sampled-drill 0 drills steady-drill 1 drills"; got != want || len(counts) != 2 {
		t.Errorf("got %q from %v, want %q", got, counts, want)
	}
}
