package exempt

import (
	"slices"
	"strings"
	"testing"
)

func TestOnlyRowsThatApplyAreCounted(t *testing.T) {
	var tally Tally
	if tally.Excuses(ElectionInDrill, false) || !tally.Excuses(SlowSyncInDrill, true) {
		t.Error("Excuses does not return its condition")
	}
	tally.Note(SlowSyncInDrill)
	if got := tally.Names(); !slices.Equal(got, []string{SlowSyncInDrill.Name}) {
		t.Errorf("the tally has %v", got)
	}
	counts := NewCounts([]*Row{ElectionInDrill, SlowSyncInDrill, {Name: "listed", Placement: true}})
	counts.Add(tally.Names())
	var out strings.Builder
	counts.Print(&out, 7)
	got := strings.Join(strings.Fields(out.String()), " ")
	if want := "exemption runs of 7 checks election-in-drill 0 drills slow-sync-in-drill 1 drills"; got != want || len(counts) != 2 {
		t.Errorf("got %q from %v, want %q", got, counts, want)
	}
}
