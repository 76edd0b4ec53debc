package level

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// levels pins the number of each level, and names the release whose highest level it was.
var levels = []struct {
	level, number int
	release       string
}{
	{First, 1, "fdaae1f"},
	{Directory, 2, ""},
	{Types, 3, "1a2c483"},
	{Large, 4, ""},
	{Session, 5, ""},
	{Application, 6, ""},
	{Keyspace, 7, ""},
	{Migration, 8, "9bd219c"},
	{Correction, 9, ""},
	{Layout, 10, ""},
	{Standalone, 11, "aff5c41"},
	{Availability, 12, "b6a3729"},
	{Fencing, 13, ""},
	{Memory, 14, ""},
	{Rules, 15, ""},
	{Redelivery, 16, ""},
	{Pacing, 17, "33dee11"},
	{Fidelity, 18, "75285d0"},
	{Limits, 19, ""},
}

func TestNumbersNeverChange(t *testing.T) {
	lastReleased := 0
	for i, l := range levels {
		if l.level != l.number || l.number != i+1 {
			t.Errorf("row %d: level %d has become %d", i+1, l.number, l.level)
		}
		if l.release != "" {
			lastReleased = l.number
		}
	}
	if Highest != len(levels) {
		t.Errorf("Highest is %d, but this test lists %d levels", Highest, len(levels))
	}
	if LastReleased != lastReleased {
		t.Errorf("LastReleased is %d, but the last release in this test has level %d", LastReleased, lastReleased)
	}
}

func TestManualListsEveryLevel(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/reference/releases.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range levels {
		row := fmt.Sprintf("| %d | |", l.number)
		switch {
		case l.release != "":
			row = fmt.Sprintf("| %d | `%s` |", l.number, l.release)
		case l.number == Highest:
			row = fmt.Sprintf("| %d | Current |", l.number)
		}
		if !strings.Contains(string(manual), "\n"+row) {
			t.Errorf("docs/reference/releases.md has no row that starts with %q", row)
		}
	}
}
