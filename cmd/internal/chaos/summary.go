package chaos

import (
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/campaign"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A Summary extends the summary of 'sim run' for runs on real processes. Counts that only the simulator knows, such as
// events and marks, are zero or empty.
type Summary struct {
	*campaign.Summary
	NotInjected []Omission `json:"notInjected"`
	// NoTarget counts the faults that had nothing to act on, by kind.
	NoTarget map[string]int `json:"faultsWithoutTarget"`
	// Workloads counts the runs that have checked each workload.
	Workloads map[string]int `json:"workloads"`
	Kept      []Kept         `json:"kept"`

	pauses  driver.Pauses
	planned map[plan.FaultKind]bool
}

// Kept describes where the files of a run were kept.
type Kept struct {
	Scenario  string `json:"scenario"`
	Seed      uint64 `json:"seed"`
	Verdict   string `json:"verdict"`
	Directory string `json:"directory"`
	Page      string `json:"page"`
	Replay    string `json:"replay"` // the command that runs the plan again
}

// NewSummary returns an empty summary for some work.
func NewSummary(w campaign.Work) *Summary {
	return &Summary{
		Summary: campaign.NewSummary(w), NotInjected: []Omission{}, NoTarget: map[string]int{}, Workloads: map[string]int{}, Kept: []Kept{},
		planned: map[plan.FaultKind]bool{},
	}
}

// Note records the omissions of a plan, and returns those that no earlier plan had.
func (s *Summary) Note(omissions []Omission) (added []Omission) {
	for _, o := range omissions {
		if !slices.Contains(s.NotInjected, o) {
			added = append(added, o)
		}
	}
	s.NotInjected = append(s.NotInjected, added...)
	return added
}

// Add counts a run that is complete or has found a violation.
func (s *Summary) Add(run campaign.Run, r *Result, took time.Duration) {
	report := cluster.Report{
		Plan: r.Plan, Verdict: r.Verdict(), Violations: r.Violations, Missing: r.Missing, Simulated: r.Ended, Pauses: cluster.Pauses(r.Pauses),
		Answered: r.Calls[driver.Succeeded] + r.Calls[driver.Rejected], Failed: r.Calls[driver.Refused], Unknown: r.Calls[driver.Unknown],
	}
	for _, f := range r.Faults {
		s.planned[f.Kind] = true
		switch f.Outcome {
		case Injected:
			report.Faults = append(report.Faults, cluster.Count{Name: string(f.Kind), Count: 1})
		case NoTarget:
			s.NoTarget[string(f.Kind)]++
		}
	}
	s.Summary.Add(campaign.NewOutcome(run, report, took))
	s.pauses = s.pauses.Max(r.Pauses)
	for _, name := range r.checkedWorkloads() {
		s.Workloads[name]++
	}
}

// Finish completes the summary.
func (s *Summary) Finish(took time.Duration, end campaign.End) {
	s.Summary.Finish(took, end)
	s.NeverStruck = slices.DeleteFunc(plan.Kinds(), func(k plan.FaultKind) bool { return !s.planned[k] || s.Faults[string(k)] > 0 })
	s.Fingerprint, s.Marks = "", campaign.Marks{}
	for i := range s.Scenarios {
		s.Scenarios[i].Fingerprint, s.Scenarios[i].Marks = "", campaign.Marks{}
	}
	for i := range s.Failures {
		f := &s.Failures[i]
		f.Shrink = ""
		for _, kept := range s.Kept {
			if kept.Scenario == f.Scenario && kept.Seed == f.Seed && kept.Verdict == f.Kind {
				f.Replay, f.Plan = kept.Replay, filepath.Join(kept.Directory, PlanFile)
			}
		}
	}
}

// Print writes the summary as text.
func (s *Summary) Print(out io.Writer) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	defer w.Flush()
	row := func(name string, parts []string) {
		if len(parts) > 0 {
			fmt.Fprintf(w, "%s\t%s\n", name, wrapped(parts))
		}
	}
	runs := fmt.Sprintf("%d in %v", s.Runs, time.Duration(s.Real*float64(time.Second)).Round(time.Second))
	if s.End != campaign.Complete {
		runs += fmt.Sprintf(" (%s)", s.End)
	}
	row("runs", []string{runs})
	if s.Runs == 0 {
		return
	}
	var verdicts, omitted []string
	for _, kind := range campaign.Kinds() {
		if n := s.Verdicts[kind]; n > 0 {
			verdicts = append(verdicts, campaign.FormatCount(n, kind))
		}
	}
	for _, o := range s.NotInjected {
		omitted = append(omitted, o.Name)
	}
	faults := counts(s.Faults)
	if len(faults) == 0 {
		faults = []string{"none"}
	}
	row("verdicts", verdicts)
	row("workloads", slices.Sorted(maps.Keys(s.Workloads)))
	row("commands", []string{fmt.Sprintf("%d answered, %d failed, %d unknown", s.Answered, s.Failed, s.Unknown)})
	if s.pauses.Longest > 0 {
		row("longest pause", []string{s.pauses.String()})
	}
	row("faults", faults)
	row("no target", counts(s.NoTarget))
	row("not injected", omitted)
}

func counts(byName map[string]int) (parts []string) {
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		parts = append(parts, fmt.Sprintf("%s %d", name, byName[name]))
	}
	return parts
}

// wrapped joins a list in lines that fit into the second column of a terminal with 80 columns.
func wrapped(parts []string) string {
	const width = 64
	text, used := parts[0], len(parts[0])
	for _, part := range parts[1:] {
		separator := ", "
		if used += len(separator) + len(part); used > width {
			separator, used = ",\n\t", len(part)
		}
		text += separator + part
	}
	return text
}

// PrintOmissions names what a run will not inject, with one paragraph for each reason.
func PrintOmissions(out io.Writer, omissions []Omission) {
	for _, group := range groupOmissions(omissions) {
		fmt.Fprintf(out, "cannot inject %s: %s\n", group.Name, group.Reason)
	}
}

// groupOmissions joins the names of the omissions that have the same reason.
func groupOmissions(omissions []Omission) (groups []Omission) {
	for _, o := range omissions {
		i := slices.IndexFunc(groups, func(g Omission) bool { return g.Reason == o.Reason })
		if i < 0 {
			groups = append(groups, o)
		} else {
			groups[i].Name += ", " + o.Name
		}
	}
	return groups
}

// PrintProblems writes why a run did not pass, and what it left unchecked. Of violations with the same cause, it writes only the first.
func (r *Result) PrintProblems(out io.Writer) {
	same := func(a, b check.Violation) bool { return a.Signature() == b.Signature() }
	for i, v := range r.Violations {
		if !slices.ContainsFunc(r.Violations[:i], func(earlier check.Violation) bool { return same(earlier, v) }) {
			fmt.Fprintf(out, "  %s\n", campaign.OneLine(v))
		}
	}
	if r.Verdict() == check.Vacuous {
		fmt.Fprintf(out, "  missing %s\n", strings.Join(r.Missing, "\n  missing "))
	}
	for _, text := range r.Unchecked {
		fmt.Fprintf(out, "  too little to check in %s\n", text)
	}
}
