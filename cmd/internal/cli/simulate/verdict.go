package simulate

import (
	"fmt"
	"io"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/sim/campaign"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
)

// textWidth fits a terminal of 80 columns.
const textWidth = 79

// folded returns a writer that fits prose into the width of a terminal, and leaves commands whole. Pipes and files get
// the exact lines.
func folded(out io.Writer) io.Writer {
	return terminal.Fold(out, terminal.Width(out), cli.Program+" ")
}

// A verdict explains the result of one or more runs in sentences.
type verdict struct {
	worst                     check.Verdict
	runs, failing             int
	faults                    map[string]int
	answered, failed, unknown int
	hasSessions               bool
	failedChecks              []string
	unchecked                 []string // the claims that need the Redis front end
	frontendCommand           string   // checks those claims
	next                      []suggestion
}

// A suggestion is a command to try next.
type suggestion struct{ purpose, command string }

func campaignVerdict(sum *campaign.Summary, work campaign.Work) verdict {
	v := verdict{
		worst: sum.Verdict(), runs: sum.Runs, failing: sum.Failing(), faults: sum.Faults,
		answered: sum.Answered, failed: sum.Failed, unknown: sum.Unknown,
	}
	if v.worst == check.Inconclusive { // vacuous runs do not count
		v.failing = sum.Verdicts[v.worst.String()]
	}
	for i, s := range work.Scenarios {
		v.hasSessions = v.hasSessions || (s.Workload.Sessions > 0 && sum.Scenarios[i].Runs > 0)
	}
	var names []string
	for _, u := range findUnchecked(work) {
		names = append(names, u.Scenario)
		v.unchecked = appendNew(v.unchecked, u.Claims)
	}
	v.frontendCommand = frontendCommand(names...)
	for _, f := range sum.Failures {
		if f.Example.Verdict() != v.worst {
			continue
		}
		v.addViolations(f.Example.Problems())
		if v.next == nil {
			v.next = []suggestion{{shrinkPurpose, f.Shrink}, {viewPurpose, f.Replay + htmlFlag}}
		}
	}
	if v.worst == check.Pass {
		v.next = []suggestion{
			{viewPurpose, work.Replay(work.At(0)) + htmlFlag},
			{"Try other faults", campaign.Command(cli.Program, "list")},
		}
	}
	return v
}

const (
	shrinkPurpose = "Reduce the run to the faults that matter"
	viewPurpose   = "View the run in a browser"
	htmlFlag      = " --html run.html"
)

func runVerdict(r cluster.Report, f replayFlags) verdict {
	v := verdict{
		worst: r.Verdict, runs: 1, faults: map[string]int{},
		answered: r.Answered, failed: r.Failed, unknown: r.Unknown, hasSessions: r.Plan.Work.Sessions > 0,
		unchecked: blackbox.ClaimsOf(r.Plan), frontendCommand: f.frontendCommand,
	}
	for _, fault := range r.Faults {
		v.faults[fault.Name] += fault.Count
	}
	if r.Verdict != check.Pass {
		v.failing = 1
	}
	v.addViolations(r.Violations)
	if r.Judgement.Verdict == check.Violated { // a report holds only the first violations, and this check runs last
		v.failedChecks = appendNew(v.failedChecks, []string{r.Judgement.Check})
	}
	if r.Verdict == check.Violated && f.shrinkCommand != "" {
		v.next = append(v.next, suggestion{shrinkPurpose, f.shrinkCommand})
	}
	if f.html == "" {
		v.next = append(v.next, suggestion{viewPurpose, f.command + htmlFlag})
	} else if !f.story {
		v.next = append(v.next, suggestion{"Open the page in a browser, or read the run as text", f.command + " --story"})
	}
	return v
}

func (v *verdict) addViolations(list []check.Violation) {
	for _, violation := range list {
		v.failedChecks = appendNew(v.failedChecks, []string{violation.Check})
	}
}

func (v verdict) print(out io.Writer) {
	if v.runs == 0 {
		return
	}
	paragraph := func(label, text string) {
		fmt.Fprintln(out, terminal.Wrap(fmt.Sprintf("%-10s", label), text, textWidth))
	}
	fmt.Fprintln(out)
	paragraph("Injected", describeFaults(v.faults))
	if v.worst == check.Pass { // any other run may have failed these checks, or ended before them
		paragraph("Checked", v.checked())
	}
	if len(v.unchecked) > 0 {
		paragraph("Unchecked", "That "+strings.Join(v.unchecked, ". That ")+".")
		paragraph("", "This command has no Redis front end. To check that too, run in the source tree:")
		fmt.Fprintf(out, "%12s%s\n", "", v.frontendCommand)
	}
	paragraph("Result", v.result())
	label := "Next"
	for _, s := range v.next {
		if s.command != "" {
			paragraph(label, s.purpose+":")
			fmt.Fprintf(out, "%12s%s\n", "", s.command)
			label = ""
		}
	}
}

// checked lists the main properties that have held in runs that passed.
func (v verdict) checked() string {
	consistency := "linearizable"
	if v.hasSessions {
		consistency += " (in sessions, sequentially consistent)"
	}
	return fmt.Sprintf("That the history of %s to clients is %s, that Raft keeps its rules, and that in the end every partition "+
		"accepts writes and its replicas agree.", campaign.FormatCount(v.answered, "answer"), consistency)
}

func (v verdict) result() string {
	runs := fmt.Sprintf("%d of %d runs", v.failing, v.runs)
	if v.runs == 1 {
		runs = "the run"
	}
	switch {
	case v.worst == check.Violated:
		return fmt.Sprintf("FAILED: %s did not pass, with %s: %s. See docs/reference/checks.md. A check that is not listed may not have run.",
			runs, campaign.FormatCount(len(v.failedChecks), "failed check"), strings.Join(v.failedChecks, ", "))
	case v.worst == check.Vacuous:
		return fmt.Sprintf("VACUOUS: no check failed, but %s did too little to prove anything. Give the scenario more time or more operations.", runs)
	case v.worst == check.Inconclusive && v.failing == 0:
		return "INCOMPLETE: no check has failed so far, but not all runs were executed."
	case v.worst == check.Inconclusive:
		return fmt.Sprintf("INCONCLUSIVE: no check failed, but %s could not be checked in time. Give the scenario more keys or fewer clients.", runs)
	case v.failed+v.unknown > 0:
		return fmt.Sprintf("PASSED: no acknowledged write was lost, and no answer was wrong. As faults and limits allow, %s got an error "+
			"instead of an answer.", campaign.FormatCount(v.failed+v.unknown, "operation"))
	}
	return "PASSED: no acknowledged write was lost, and no answer was wrong."
}
