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
	release       string // its number
	commit        string
}{
	{First, 1, "0.1", "fdaae1f"},
	{Directory, 2, "", ""},
	{Types, 3, "0.2", "1a2c483"},
	{Large, 4, "", ""},
	{Session, 5, "", ""},
	{Application, 6, "", ""},
	{Keyspace, 7, "", ""},
	{Migration, 8, "0.3", "9bd219c"},
	{Correction, 9, "", ""},
	{Layout, 10, "", ""},
	{Standalone, 11, "0.4", "aff5c41"},
	{Availability, 12, "0.5", "b6a3729"},
	{Fencing, 13, "", ""},
	{Memory, 14, "", ""},
	{Rules, 15, "", ""},
	{Redelivery, 16, "", ""},
	{Pacing, 17, "0.6", "33dee11"},
	{Fidelity, 18, "0.7", "75285d0"},
	{Limits, 19, "0.8.0", "b9b0ac3"},
	{Safety, 20, "", ""},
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
	current, err := os.ReadFile("../../../cmd/internal/cli/VERSION")
	if err != nil {
		t.Fatal(err)
	}
	var rows []string
	for _, l := range levels {
		switch {
		case l.release != "":
			rows = append(rows, fmt.Sprintf("| %d | %s |", l.number, l.release), fmt.Sprintf("| %s | `%s` |", l.release, l.commit))
		case l.number == Highest:
			rows = append(rows, fmt.Sprintf("| %d | %s |", l.number, strings.TrimSpace(string(current))))
		default:
			rows = append(rows, fmt.Sprintf("| %d | |", l.number))
		}
	}
	for _, row := range rows {
		if !strings.Contains(string(manual), "\n"+row) {
			t.Errorf("docs/reference/releases.md has no row that starts with %q", row)
		}
	}
}
