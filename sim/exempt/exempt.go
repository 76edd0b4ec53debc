// Package exempt is the table of everything that the two test campaigns excuse or skip. simulator.go has the rows of
// 'understudy sim run', and frontend.go has the rows of the Redis clients. 'make manual' lists their names and checks in
// docs/reference/checks.md, which refers to those two files for the reasons.
//
// An exemption is no wider than its proof, and ends when its cause ends. It never excuses a lost write, a doubled write or a
// stale read, except under a fault that docs/start/guarantees.md excludes. What a check requires by definition is no exemption.
//
// The package is not for other programs, and its names may change in any release. It is outside an internal folder only
// because both sim and cmd import it.
package exempt

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
)

// A Row is one case in which a check excuses a failure, or in which a test is skipped.
type Row struct {
	// Name identifies the row in summaries.
	Name string
	// Checks has the names of the affected checks, separated by spaces. It may also have [Drills] and [Vacuous].
	Checks string
	// Reason says in full sentences what is excused, why, and for how long.
	Reason string
	// Manual is the section that documents the case, relative to docs, such as "reference/limits.md#slow-links". It is empty if users
	// cannot notice the case.
	Manual string
	// Placement says that the row concerns the placement of replicas and leaders. Such a row is listed, but not counted.
	Placement bool
	// FrontEnd says that the row applies only to Redis clients.
	FrontEnd bool
}

// These words may stand among the checks of a row.
const (
	Drills  = "drills"  // any check that a drill reports
	Vacuous = "vacuous" // the verdict for a run that has tested too little
)

var table []*Row

func simulator(r Row) *Row {
	table = append(table, &r)
	return &r
}

func frontEnd(r Row) *Row {
	r.FrontEnd = true
	return simulator(r)
}

// Rows returns the rows that apply only to Redis clients, or the others, in the order of their file. The others apply to both
// campaigns, because both run a simulated cluster.
func Rows(frontEnd bool) []*Row {
	return slices.DeleteFunc(slices.Clone(table), func(r *Row) bool { return r.FrontEnd != frontEnd })
}

// A Tally records the rows that have applied in one run. The zero value is empty, and a nil Tally records nothing. It is not
// safe for concurrent use.
type Tally struct{ applied []*Row }

// Excuses returns applies, and records the row if that is true. Call it last, when the check would otherwise fail:
//
//	if late && !tally.Excuses(exempt.SlowNode, slow) {
func (t *Tally) Excuses(row *Row, applies bool) bool {
	if applies {
		t.Note(row)
	}
	return applies
}

// Note records that a row has excused a failure, or has skipped a test.
func (t *Tally) Note(row *Row) {
	if t != nil && !slices.Contains(t.applied, row) {
		t.applied = append(t.applied, row)
	}
}

// Names returns the sorted names of the rows that have applied.
func (t *Tally) Names() (names []string) {
	if t == nil {
		return nil
	}
	for _, row := range t.applied {
		names = append(names, row.Name)
	}
	slices.Sort(names)
	return names
}

// Counts has, by name, the number of runs in which each row has applied.
type Counts map[string]int

// NewCounts returns a zero for each of the rows that is counted.
func NewCounts(rows []*Row) Counts {
	counts := Counts{}
	for _, row := range rows {
		if !row.Placement {
			counts[row.Name] = 0
		}
	}
	return counts
}

// Add counts one run, given the [Tally.Names] of its rows.
func (c Counts) Add(names []string) {
	for _, name := range names {
		c[name]++
	}
}

// Print writes the counts of a campaign with that many runs as a table.
func (c Counts) Print(out io.Writer, runs int) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "exemption\truns of %d\tchecks\n", runs)
	for _, row := range slices.Concat(Rows(false), Rows(true)) {
		if n, counted := c[row.Name]; counted {
			fmt.Fprintf(w, "%s\t%d\t%s\n", row.Name, n, row.Checks)
		}
	}
	w.Flush()
	fmt.Fprintln(out)
}
