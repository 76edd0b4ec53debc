package frontend

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/campaign"
	"github.com/understudy-kv/understudy/sim/check"
)

var summaryFlag = flag.Bool("summary", false, "print a line about each run for a campaign to read")

const summaryLabel = "summary: "

// A summary is what the process of a run reports to the campaign.
type summary struct {
	Workloads  []string
	Vacuous    []string
	Calls      int
	Succeeded  map[string]int
	Rejected   map[string]int
	Table      []string
	Met        map[string]map[string]int // by condition and way
	Marks      map[string]int
	Exemptions []string
	Pauses     driver.Pauses
	Trace      uint64           // a hash of all calls, with their times and outcomes
	Violation  *check.Violation // the first
}

func summarize(config blackbox.Config, report blackbox.Report, trace uint64) summary {
	s := summary{
		Workloads: config.Workloads, Vacuous: report.Vacuous, Succeeded: report.Succeeded, Rejected: report.Rejected,
		Table: report.Table, Met: map[string]map[string]int{}, Pauses: report.Pauses, Trace: trace,
	}
	for _, n := range report.Calls {
		s.Calls += n
	}
	for meeting, n := range report.Met {
		addMeeting(s.Met, meeting.Condition, meeting.Way, n)
	}
	if len(report.Violations) > 0 {
		s.Violation = &report.Violations[0]
	}
	return s
}

func addMeeting(met map[string]map[string]int, condition, way string, n int) {
	if met[condition] == nil {
		met[condition] = map[string]int{}
	}
	met[condition][way] += n
}

// A job is one seed of one scenario.
type job struct {
	scenario string
	seed     uint64
	repeated bool // it runs twice, and both traces must be equal
}

// An outcome is the result of a job.
type outcome struct {
	job
	summary
	// kind is empty if the run passed. Otherwise it is a verdict or [campaign.Nondeterminism].
	kind      string
	signature string
	output    string
	world     string // the hash of the simulator's trace
	// interrupted is set if a signal for the whole campaign has ended the process.
	interrupted bool
}

// processLimit ends the process of a run that is stuck in real time.
const processLimit = 5 * time.Minute

var (
	worldHash = regexp.MustCompile(`(?m)^hash \S+ (\w+)$`)
	// ownCheck matches a violation that the simulator has found inside the cluster.
	ownCheck = regexp.MustCompile(`which is a bug in Understudy: (\S+) at \S+: (.*)`)
	// complaint matches the first line about a panic, a run that was stuck, or another error that simtest has logged.
	complaint = regexp.MustCompile(`(?m)^\s*((?:panic|fatal error|SIGQUIT|TestClients/\S+|\w+\.go:\d+): .*)$`)
)

func (j job) execute(ctx context.Context) outcome {
	first := j.executeOnce(ctx)
	if !j.repeated || first.kind != "" {
		return first
	}
	second := j.executeOnce(ctx)
	if second.kind != "" && !second.interrupted {
		return second
	}
	if !second.interrupted && (second.Trace != first.Trace || second.world != first.world) {
		first.kind, first.signature = campaign.Nondeterminism, campaign.Nondeterminism+": two runs of one seed had different traces"
	}
	return first
}

func (j job) executeOnce(ctx context.Context) outcome {
	name, arguments := j.scenario, []string{"-summary", "-workloads=" + *workloadsFlag}
	if strings.ContainsAny(name, "./") {
		name, arguments = "file", append(arguments, "-file="+j.scenario)
	}
	if directory := os.Getenv("GOCOVERDIR"); directory != "" {
		arguments = append(arguments, "-test.gocoverdir="+directory)
	}
	if *callsFlag {
		arguments = append(arguments, "-calls", "-test.v") // otherwise a run that passes prints nothing
	}
	arguments = append(arguments, fmt.Sprintf("-test.run=^TestClients$/^%s$/^seed=%d$", name, j.seed))
	ctx, cancel := context.WithTimeout(ctx, processLimit)
	defer cancel()
	process := exec.CommandContext(ctx, os.Args[0], arguments...)
	process.Cancel = func() error { return process.Process.Signal(syscall.SIGQUIT) } // which prints the stacks
	// The delay also limits reading the output after a normal exit, which is slow on a busy machine.
	process.WaitDelay = time.Minute
	process.Env = append(os.Environ(), "SIMTEST_HASH=1", "GOMAXPROCS=1")
	printed, err := process.CombinedOutput()

	o := outcome{job: j}
	if process.ProcessState != nil {
		status, _ := process.ProcessState.Sys().(syscall.WaitStatus)
		o.interrupted = status.Signal() == syscall.SIGINT || status.Signal() == syscall.SIGTERM
	}
	var rest strings.Builder
	for line := range bytes.Lines(printed) {
		if text, isSummary := bytes.CutPrefix(line, []byte(summaryLabel)); isSummary && json.Unmarshal(text, &o.summary) == nil {
			continue
		}
		if match := worldHash.FindSubmatch(line); match != nil {
			o.world = string(match[1])
			continue
		}
		rest.Write(line)
	}
	o.output = rest.String()
	if err != nil || o.Workloads == nil {
		o.kind, o.signature = check.Violated.String(), o.describeFailure(err).Signature()
	}
	return o
}

// describeFailure returns the first thing that went wrong in a run that failed.
func (o outcome) describeFailure(err error) check.Violation {
	if match := ownCheck.FindStringSubmatch(o.output); match != nil {
		return check.Violation{Check: match[1], Text: match[2]}
	}
	if o.Violation != nil {
		return *o.Violation
	}
	if match := complaint.FindStringSubmatch(o.output); match != nil {
		return check.Violation{Check: "crash", Text: match[1]}
	}
	return check.Violation{Check: "crash", Text: fmt.Sprintf("the run reported no result (%v)", err)}
}

// replayCommand returns the command that runs a job again.
func (j job) replayCommand() string {
	command := fmt.Sprintf("make frontend SCENARIOS=%s SEED=%d SEEDS=1", j.scenario, j.seed)
	if *workloadsFlag != "" {
		command += " WORKLOADS=" + *workloadsFlag
	}
	return command
}
