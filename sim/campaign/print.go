package campaign

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
)

// Print writes the summary as text: a line for each scenario, the totals, and a paragraph for each failure.
func (s *Summary) Print(out io.Writer) {
	if len(s.Scenarios) > 1 {
		s.printScenarios(out)
	}
	s.printTotals(out)
	for _, f := range s.Failures {
		f.print(out)
	}
}

func (s *Summary) printScenarios(out io.Writer) {
	width := len("scenario")
	for _, p := range s.Scenarios {
		width = max(width, utf8.RuneCountInString(p.Scenario))
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	kinds := s.kinds()
	fmt.Fprintf(w, "%-*s\truns\t%s\tsimulated\tevents\t\n", width, "scenario", strings.Join(kinds, "\t"))
	for _, p := range s.Scenarios {
		fmt.Fprintf(w, "%-*s\t%d\t", width, p.Scenario, p.Runs)
		for _, k := range kinds {
			fmt.Fprintf(w, "%d\t", p.Verdicts[k])
		}
		fmt.Fprintf(w, "%v\t%d\t\n", seconds(p.Simulated), p.Events)
	}
	w.Flush()
	fmt.Fprintln(out)
}

// kinds returns the kinds of outcome that occurred. It always includes "pass".
func (s *Summary) kinds() (list []string) {
	for _, k := range Kinds() {
		if k == check.Pass.String() || s.Verdicts[k] > 0 {
			list = append(list, k)
		}
	}
	return list
}

func (s *Summary) printTotals(out io.Writer) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	defer w.Flush()
	if len(s.Scenarios) == 1 {
		fmt.Fprintf(w, "scenario\t%s\n", s.Scenarios[0].Scenario)
	}
	fmt.Fprintf(w, "runs\t%d%s\n", s.Runs, s.unfinished())
	if s.Runs == 0 {
		return // all other totals are zero
	}
	fmt.Fprintf(w, "verdicts\t%s\n", s.verdicts())
	if s.Repeated > 0 {
		fmt.Fprintf(w, "repeated\t%d in another process, %s\n", s.Repeated, s.agreement())
	}
	fmt.Fprintf(w, "simulated\t%v in %.1fs: %.0f times real time\n", seconds(s.Simulated), s.Real, s.SpeedUp)
	fmt.Fprintf(w, "events\t%d\n", s.Events)
	fmt.Fprintf(w, "operations\t%d answered, %d refused, %d with an unknown outcome\n", s.Answered, s.Failed, s.Unknown)
	if m := s.Mirrors; m.Opened > 0 {
		fmt.Fprintf(w, "mirrors\t%d opened, %s watched,\n\t%d of %s answered from memory\n",
			m.Opened, FormatCount(m.Changes, "change"), m.FromMemory, FormatCount(m.Reads, "read"))
	}
	fmt.Fprintf(w, "longest pause\t%s\n", s.longestPause())
	fmt.Fprintf(w, "committed\t%s in %s\n", FormatCount(s.Decided, "entry"), FormatCount(s.Terms, "term"))
	fmt.Fprintf(w, "faults\t%s\n", s.faults())
	if len(s.NeverStruck) > 0 {
		fmt.Fprintf(w, "not injected\t%s\n", orNone(s.NeverStruck))
	}
	s.printReached(w)
	fmt.Fprintf(w, "fingerprint\t%s\n", s.Fingerprint)
}

// longestPause describes the pauses of the clients, and names the run that came closest to breaking the guarantee.
func (s *Summary) longestPause() string {
	text := fmt.Sprintf("%v under any faults", s.pauses.Longest.Round(time.Millisecond))
	if pause := s.pauses.WithMajority; pause > 0 {
		text += fmt.Sprintf(",\n\t%v with a healthy majority (%s seed %d)", pause.Round(time.Millisecond), s.Scenarios[s.paused.Scenario].Scenario, s.paused.Seed)
	}
	return text
}

// unfinished returns a suffix with the planned number of runs and the reason for stopping, or "" for a complete
// campaign.
func (s *Summary) unfinished() string {
	switch {
	case s.End == Complete:
		return ""
	case s.work.Endless():
		return fmt.Sprintf(" (%s)", s.End)
	}
	return fmt.Sprintf(" of %d (%s)", s.work.Len(), s.End)
}

// verdicts lists how many runs there are of each kind.
func (t *Totals) verdicts() string {
	var parts []string
	for _, k := range Kinds() {
		if n := t.Verdicts[k]; n > 0 {
			parts = append(parts, FormatCount(n, k))
		}
	}
	return orNone(parts)
}

func (t *Totals) agreement() string {
	if n := t.Verdicts[Nondeterminism]; n > 0 {
		return fmt.Sprintf("%d with a different trace", n)
	}
	return "all with the same trace"
}

// seconds converts a number of seconds to a duration, rounded for display.
func seconds(s float64) time.Duration {
	return time.Duration(s * float64(time.Second)).Round(time.Second)
}

func (t *Totals) faults() string {
	var parts []string
	for _, name := range t.faultNames {
		parts = append(parts, fmt.Sprintf("%s %d", FaultLabel(name), t.Faults[name]))
	}
	return orNone(parts)
}

// FaultLabel returns the name of a fault for people. Some of the names in JSON sound like a loss of data, although they count
// only what the simulator has injected.
func FaultLabel(name string) string {
	switch name {
	case "lost record":
		return "dropped unsynced write"
	case "torn record":
		return "torn unsynced write"
	case "loss":
		return "message loss"
	}
	return name
}

// fewMarks is the most unreached marks that the summary lists. A campaign that misses more is probably not aiming for
// full coverage.
const fewMarks = 20

func (s *Summary) printReached(out io.Writer) {
	never := s.Marks.Unreached()
	reached := fmt.Sprintf("%d of %d reached", len(s.Marks)-len(never), len(s.Marks))
	switch {
	case len(never) > fewMarks:
		fmt.Fprintf(out, "marks\t%s; use --marks to list them\n", reached)
	case len(never) > 0:
		fmt.Fprintf(out, "marks\t%s\nnot reached\t%s\n", reached, orNone(never))
	default:
		fmt.Fprintf(out, "marks\t%s\n", reached)
	}
}

// listWidth is the longest line of a list. It lets the list and its label fit into a terminal of 80 columns.
const listWidth = 64

// orNone joins the parts of a list and wraps it at listWidth. It returns "none" for an empty list.
func orNone[T ~string](parts []T) string {
	if len(parts) == 0 {
		return "none"
	}
	list, width := string(parts[0]), len(parts[0])
	for _, part := range parts[1:] {
		separator := ", "
		if width += len(part) + len(separator); width > listWidth {
			separator, width = ",\n\t", len(part)
		}
		list += separator + string(part)
	}
	return list
}

// print writes a paragraph with the number of runs, the problems, an example, and the commands to investigate it.
func (f Failure) print(out io.Writer) {
	fmt.Fprintf(out, "\n%s in %s\n", strings.ToUpper(f.Kind), f.times())
	for _, c := range groupProblems(f.Example.Problems()) {
		fmt.Fprintf(out, "  %s%s\n", OneLine(c.first), c.others())
	}
	fmt.Fprintf(out, "  shortest: %s seed %d, %s\n", f.Scenario, f.Seed, FormatCount(int(f.Events), "event"))
	fmt.Fprintf(out, "  replay:   %s\n", f.Replay)
	if f.Shrink != "" {
		fmt.Fprintf(out, "  shrink:   %s\n", f.Shrink)
	}
	if f.Plan != "" {
		fmt.Fprintf(out, "  plan:     %s\n", shellQuote(f.Plan))
	}
}

// times describes how many runs of each scenario had the failure.
func (f Failure) times() string {
	var parts []string
	for _, s := range f.Scenarios {
		parts = append(parts, fmt.Sprintf("%d of %s", s.Runs, s.Scenario))
	}
	return fmt.Sprintf("%s (%s)", FormatCount(f.Runs, "run"), strings.Join(parts, ", "))
}

// A problem groups the violations of one run that have the same signature. Once a guarantee is broken, the violation
// often repeats.
type problem struct {
	first check.Violation
	times int
}

// groupProblems groups violations by signature, in the order of their first occurrence.
func groupProblems(complaints []check.Violation) (list []problem) {
	place := map[string]int{}
	for _, c := range complaints {
		i, known := place[c.Signature()]
		if !known {
			i = len(list)
			place[c.Signature()] = i
			list = append(list, problem{first: c})
		}
		list[i].times++
	}
	return list
}

// others returns a suffix with the number of further violations in the group, or "".
func (c problem) others() string {
	if c.times == 1 {
		return ""
	}
	return fmt.Sprintf(" (and %d more like it)", c.times-1)
}

// maxText limits the printed length of a violation. That is enough to identify it, and a replay shows the full text.
const maxText = 400

// OneLine returns the first line of a violation, truncated if it is long. It replaces control characters, so the result
// is safe to print on a terminal.
func OneLine(c check.Violation) string {
	text, _, _ := strings.Cut(c.String(), "\n")
	text = strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return unicode.ReplacementChar
	}, text)
	if utf8.RuneCountInString(text) <= maxText {
		return text
	}
	return string([]rune(text)[:maxText]) + "…"
}

// PrintMarks writes for each mark in how many runs it was reached, and what it means.
func (s *Summary) PrintMarks(out io.Writer) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "mark\truns of %d\tmeaning\n", s.Runs)
	for _, m := range cluster.Marks() {
		fmt.Fprintf(w, "%s\t%d\t%s\n", m.Name, s.Marks[m.Name], m.Meaning)
	}
	w.Flush()
	fmt.Fprintln(out)
}
