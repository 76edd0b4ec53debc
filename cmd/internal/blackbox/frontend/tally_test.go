package frontend

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/campaign"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// A tally adds up the outcomes of a campaign.
type tally struct {
	began, reported time.Time
	runs, repeated  int
	failed, calls   int
	failures        []*failure
	// ran and vacuous count the runs of each workload.
	ran, vacuous map[string]int
	// succeeded and rejected count the commands by name, and table names all commands.
	succeeded, rejected map[string]int
	table               []string
	met                 map[string]map[string]int
	// marks counts the runs that have reached each mark.
	marks      map[string]int
	exemptions exempt.Counts
	pauses     driver.Pauses
	// paused is the run with the longest pause while a majority was healthy.
	paused job
}

// A failure stands for all runs that failed with one signature.
type failure struct {
	first outcome
	runs  int
}

func newTally() *tally {
	return &tally{
		began: time.Now(), reported: time.Now(),
		ran: map[string]int{}, vacuous: map[string]int{}, marks: map[string]int{},
		succeeded: map[string]int{}, rejected: map[string]int{}, met: map[string]map[string]int{},
		exemptions: exempt.NewCounts(slices.Concat(exempt.Rows(false), exempt.Rows(true))),
	}
}

func (t *tally) add(o outcome) {
	const progressInterval = 10 * time.Second
	t.runs++
	t.calls += o.Calls
	if o.repeated {
		t.repeated++
	}
	for _, name := range o.Workloads {
		t.ran[name]++
		if slices.ContainsFunc(o.Vacuous, func(text string) bool { return strings.HasPrefix(text, name+": ") }) {
			t.vacuous[name]++
		}
	}
	for name, n := range o.Succeeded {
		t.succeeded[name] += n
	}
	for name, n := range o.Rejected {
		t.rejected[name] += n
	}
	for name := range o.Marks {
		t.marks[name]++
	}
	t.exemptions.Add(o.Exemptions)
	if o.Pauses.WithMajority > t.pauses.WithMajority {
		t.paused = o.job
	}
	t.pauses = t.pauses.Max(o.Pauses)
	if o.Table != nil {
		t.table = o.Table
	}
	for condition, ways := range o.Met {
		for way, n := range ways {
			addMeeting(t.met, condition, way, n)
		}
	}
	if o.kind != "" {
		t.addFailure(o)
	}
	if *callsFlag && o.kind == "" {
		fmt.Fprint(os.Stderr, o.output)
	}
	if time.Since(t.reported) >= progressInterval {
		t.reported = time.Now()
		fmt.Fprintf(os.Stderr, "frontend: %s, %d failed, %v\n", campaign.FormatCount(t.runs, "run"), t.failed, time.Since(t.began).Round(time.Second))
	}
}

func (t *tally) addFailure(o outcome) {
	t.failed++
	i := slices.IndexFunc(t.failures, func(f *failure) bool { return f.first.signature == o.signature })
	if i < 0 {
		i, t.failures = len(t.failures), append(t.failures, &failure{first: o})
		fmt.Fprintf(os.Stderr, "frontend: %s seed %d failed: %s\n", o.scenario, o.seed, o.signature)
	}
	t.failures[i].runs++
}

// isVacuous reports whether nothing ran, or some workload never did enough to be checked. A single run under harsh
// faults may achieve nothing, so a workload counts as vacuous only after several runs.
func (t *tally) isVacuous() bool {
	const enoughRuns = 3
	for name, runs := range t.ran {
		if t.vacuous[name] == runs && runs >= min(enoughRuns, t.runs) {
			return true
		}
	}
	return t.runs == 0
}

func (t *tally) print(out io.Writer) {
	if *jsonFlag {
		t.printJSON(out)
		return
	}
	for _, f := range t.failures {
		fmt.Fprintf(out, "\n%s\n", strings.TrimRight(f.first.output, "\n"))
	}
	t.printMeetings(out)
	if *marksFlag {
		fmt.Fprintln(out)
		for _, m := range cluster.Marks() {
			fmt.Fprintf(out, "%-40s %d\n", m.Name, t.marks[m.Name])
		}
	}
	if *exemptionsFlag {
		fmt.Fprintln(out)
		t.exemptions.Print(out, t.runs)
	}
	fmt.Fprintf(out, "\n%s with %s in %v; %d repeated; %d failed\n", campaign.FormatCount(t.runs, "run"),
		campaign.FormatCount(t.calls, "command"), time.Since(t.began).Round(time.Second), t.repeated, t.failed)
	if t.pauses.Longest > 0 {
		fmt.Fprintf(out, "longest pause %v\n", t.pauses)
	}
	if t.pauses.WithMajority > 0 {
		fmt.Fprintf(out, "  replay: %s\n", t.paused.replayCommand())
	}
	if *completeFlag {
		for _, gap := range t.gaps() {
			fmt.Fprintln(out, gap)
		}
	}
	for _, f := range t.failures {
		fmt.Fprintf(out, "\n%d× %s\n  replay: %s\n", f.runs, f.first.signature, f.first.replayCommand())
	}
}

// printMeetings prints how often each way to write succeeded in each workload, and how often a full store refused it.
func (t *tally) printMeetings(out io.Writer) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	defer table.Flush()
	fmt.Fprintf(table, "\n\truns\tvacuous\t%s\t\n", strings.Join(driver.Ways(), "\t"))
	for _, condition := range append(slices.Sorted(maps.Keys(t.ran)), "OOM", "MISCONF") {
		fmt.Fprintf(table, "%s\t", condition)
		if runs, isWorkload := t.ran[condition]; isWorkload {
			fmt.Fprintf(table, "%d\t%d\t", runs, t.vacuous[condition])
		} else {
			fmt.Fprint(table, "\t\t")
		}
		for _, way := range driver.Ways() {
			fmt.Fprintf(table, "%d\t", t.met[condition][way])
		}
		fmt.Fprintln(table)
	}
}

// printJSON uses the field names of 'understudy sim run --json', so that 'understudy sim mutants' can read both.
func (t *tally) printJSON(out io.Writer) {
	failures := []campaign.Failure{}
	for _, f := range t.failures {
		failures = append(failures, campaign.Failure{
			Kind: f.first.kind, Signature: f.first.signature, Runs: f.runs, Scenario: f.first.scenario, Seed: f.first.seed,
		})
	}
	encoder := json.NewEncoder(out)
	encoder.SetIndent("", "  ")
	if err := encoder.Encode(map[string]any{
		"runs": t.runs, "failures": failures, "vacuous": t.vacuous, "succeeded": t.succeeded, "met": t.met, "marks": t.marks,
		"longestPauseSeconds": t.pauses.Longest.Seconds(), "longestPauseWithMajoritySeconds": t.pauses.WithMajority.Seconds(),
		"exemptions": t.exemptions,
	}); err != nil {
		fmt.Fprintln(os.Stderr, "frontend:", err)
	}
}
