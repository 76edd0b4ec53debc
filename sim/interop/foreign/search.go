package foreign

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

// A Symptom is how a bug shows: the check that it violates, and whether the group had only one voter, which libraries
// treat as a special case.
type Symptom struct {
	Check    string
	OneVoter bool
}

// A Find is the first seed that shows a symptom, and the processor time spent on it
// and all seeds before it.
type Find struct {
	Seed sim.Seed
	CPU  time.Duration
	Text string
}

// Findings are the results of a search.
type Findings struct {
	Finds   map[Symptom]Find
	Runs    int
	Vacuous int // runs in which too little happened
	CPU     time.Duration
	// Total sums up the activity of all runs, because a search in which nothing happened proves nothing.
	Total Total
}

// Total sums up the activity of many runs.
type Total struct {
	Terms, Committed, Reads, Writes int
	Restarts, Duplicated            uint64
	Faults                          map[FaultKind]int
}

// Search runs a library with count seeds, starting at first. It passes every report to see, unless see is nil.
func Search(l Library, first sim.Seed, count int, see func(Report)) Findings {
	f := Findings{Finds: map[Symptom]Find{}, Total: Total{Faults: map[FaultKind]int{}}}
	start := cpu()
	for i := range count {
		r := Run(l, first+sim.Seed(i))
		f.CPU = cpu() - start
		f.add(r)
		if see != nil {
			see(r)
		}
	}
	return f
}

func (f *Findings) add(r Report) {
	f.Runs++
	if r.Verdict == check.Vacuous || r.Verdict == check.Inconclusive {
		f.Vacuous++
	}
	for _, v := range r.Violations {
		s := Symptom{v.Check, r.Plan.Nodes == 1}
		if _, known := f.Finds[s]; !known {
			f.Finds[s] = Find{Seed: r.Plan.Seed, CPU: f.CPU, Text: v.String()}
		}
	}
	t := &f.Total
	t.Terms += r.Terms
	t.Committed += r.Committed
	t.Reads += r.Reads
	t.Writes += r.Writes
	t.Restarts += r.World.Restarts
	t.Duplicated += r.World.Duplicated
	for kind, n := range r.Faults { // any order: each is added to its own sum
		t.Faults[kind] += n
	}
}

// cpu returns the CPU time that this process has used.
func cpu() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0 // unavailable on this system, and only informative anyway
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// TooLittle returns an error if something that a search should have exercised never happened.
func (f Findings) TooLittle() error {
	t := f.Total
	switch {
	case f.Vacuous*20 > f.Runs:
		return fmt.Errorf("in %d of %d runs too little happened", f.Vacuous, f.Runs)
	case t.Terms < f.Runs || t.Restarts == 0 || t.Duplicated == 0:
		return fmt.Errorf("elections, restarts or duplicates are missing: %+v", t)
	case t.Committed < 20*f.Runs || t.Reads < 20*f.Runs || t.Writes < 20*f.Runs:
		return fmt.Errorf("little was decided, read or written in %d runs: %+v", f.Runs, t)
	}
	for _, kind := range faultKinds {
		if t.Faults[kind] == 0 {
			return fmt.Errorf("no fault of kind %q struck", kind)
		}
	}
	return nil
}

// String prints one line for each symptom in sorted order, and a summary line.
func (f Findings) String() string {
	var lines []string
	for s, find := range f.Finds { // any order: the lines are sorted
		group := "several voters"
		if s.OneVoter {
			group = "one voter"
		}
		lines = append(lines, fmt.Sprintf("%s, %s: seed %d after %.1f CPU-seconds: %s",
			s.Check, group, find.Seed, find.CPU.Seconds(), find.Text))
	}
	slices.Sort(lines)
	lines = append(lines, fmt.Sprintf("%d runs in %.1f CPU-seconds: %+v", f.Runs, f.CPU.Seconds(), f.Total))
	return strings.Join(lines, "\n")
}
