package simulate

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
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
		if !slices.Contains(v.failedChecks, violation.Check) {
			v.failedChecks = append(v.failedChecks, violation.Check)
		}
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
	paragraph("Checked", v.checked())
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

func (v verdict) checked() string {
	consistency := "are linearizable"
	if v.hasSessions {
		consistency += " (in sessions, sequentially consistent)"
	}
	return fmt.Sprintf("That the %d answers to clients %s, that Raft keeps its rules, and that after the faults every partition "+
		"accepts writes and its replicas agree.", v.answered, consistency)
}

func (v verdict) result() string {
	runs := fmt.Sprintf("%d of %d runs", v.failing, v.runs)
	if v.runs == 1 {
		runs = "the run"
	}
	switch {
	case v.worst == check.Violated:
		return fmt.Sprintf("FAILED: %s did not pass. The failed checks, which docs/checks.md explains: %s.", runs, strings.Join(v.failedChecks, ", "))
	case v.worst == check.Vacuous:
		return fmt.Sprintf("VACUOUS: no check failed, but %s did too little to prove anything. Give the scenario more time or more operations.", runs)
	case v.worst == check.Inconclusive && v.failing == 0:
		return "INCOMPLETE: no check has failed so far, but not all runs were executed."
	case v.worst == check.Inconclusive:
		return fmt.Sprintf("INCONCLUSIVE: no check failed, but %s could not be checked in time. Give the scenario more keys or fewer clients.", runs)
	case v.failed+v.unknown > 0:
		return fmt.Sprintf("PASSED: no acknowledged write was lost, and no answer was wrong. As faults and limits allow, %s got an error "+
			"instead of an answer.", counted(v.failed+v.unknown, "operation"))
	}
	return "PASSED: no acknowledged write was lost, and no answer was wrong."
}

// faultNouns names the faults that are easiest to picture, in the order in which a verdict mentions them.
var faultNouns = []struct{ kind, one, several string }{
	{"crash", "crash", "crashes"},
	{"stop", "graceful restart", "graceful restarts"},
	{"pause", "frozen process", "frozen processes"},
	{"isolate", "isolation of a node", "isolations of a node"},
	{"split", "network partition", "network partitions"},
	{"cut-link", "cut link", "cut links"},
	{"absence", "long outage of a node", "long outages of a node"},
	{"loss", "lost message", "lost messages"},
	{"duplicate", "duplicated message", "duplicated messages"},
	{"reorder", "reordered message", "reordered messages"},
	{"torn record", "torn disk write", "torn disk writes"},
	{"lost record", "disk write dropped before its sync", "disk writes dropped before their sync"},
}

func describeFaults(counts map[string]int) string {
	const mostOthers = 4
	others := maps.Clone(counts)
	maps.DeleteFunc(others, func(_ string, n int) bool { return n == 0 })
	var parts []string
	for _, noun := range faultNouns {
		if n := others[noun.kind]; n == 1 {
			parts = append(parts, "1 "+noun.one)
		} else if n > 1 {
			parts = append(parts, fmt.Sprint(n, " ", noun.several))
		}
		delete(others, noun.kind)
	}
	if len(others) > mostOthers {
		parts = append(parts, fmt.Sprintf("faults of %d other kinds", len(others)))
	} else {
		for _, kind := range slices.Sorted(maps.Keys(others)) {
			parts = append(parts, fmt.Sprintf("%s of the kind %q", counted(others[kind], "fault"), kind))
		}
	}
	if last := len(parts) - 1; last > 0 {
		return strings.Join(parts[:last], ", ") + " and " + parts[last] + "."
	}
	return cmp.Or(strings.Join(parts, ""), "No faults") + "."
}

func counted(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
