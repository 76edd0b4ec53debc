package simulate

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
	"github.com/understudy-kv/understudy/sim/campaign"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/plan"
)

// brief is a quick scenario that passes.
const brief = `
name: brief
claim: Campaigns need runs to count.
duration: 100ms
cluster: {nodes: 1..3, partitions: 1, replication: 3}
workload: {clients: 1, keys: 1, pause: 10ms, reads: 0.5}
network: {latency: 1ms}
disk: {sync: 1ms}
`

// Another process must repeat a run exactly, and must reject an invalid plan.
func TestRepeatInProcess(t *testing.T) {
	s, err := plan.ParseScenario("brief.yaml", []byte(brief))
	if err != nil {
		t.Fatal(err)
	}
	p := plan.Draw(s, 1)
	if hash, err := (process{}).Hash(t.Context(), p); err != nil || hash != environment.Run(p).Hash {
		t.Errorf("another process has another trace: %016x, %v", hash, err)
	}
	if err := (process{}).Trace(t.Context(), p, func(trace io.Reader) error {
		found, err := campaign.CompareTrace(environment, p, trace)
		if found != nil {
			t.Errorf("the trace of another process: %v", found)
		}
		return err
	}); err != nil {
		t.Error(err)
	}
	p.Cluster.Nodes = -1
	if _, err := (process{}).Hash(t.Context(), p); err == nil || !strings.Contains(err.Error(), "cluster.nodes") {
		t.Errorf("a plan that cannot be: %v", err)
	}
}

func TestRunWritesFiles(t *testing.T) {
	dir := t.TempDir()
	var paths []string
	for name, text := range map[string]string{"brief.yaml": brief, "hopeless.yaml": hopeless, "vacuous.yaml": vacuous} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		paths = append(paths, path)
	}
	junit, plans, profile := filepath.Join(dir, "sim.xml"), filepath.Join(dir, "plans"), filepath.Join(dir, "cpu.prof")
	args := append([]string{"sim", "run", "--seeds", "2", "--junit", junit, "--save-plans", plans, "--cpuprofile", profile}, paths...)
	code, out, _ := understudy(t, args...)
	if code != cli.ExitFailure || strings.Count(out, "FAIL ") != 2 {
		t.Errorf("exit code %d, and it says\n%s", code, out)
	}
	if text, err := os.ReadFile(junit); err != nil || !bytes.Contains(text, []byte(`<testsuites name="understudy sim run" tests="3" failures="1" errors="1"`)) {
		t.Errorf("JUnit: %v\n%s", err, text)
	}
	if info, err := os.Stat(profile); err != nil || info.Size() == 0 {
		t.Errorf("profile: %+v, %v", info, err)
	}
	if !strings.Contains(out, "understudy sim shrink "+filepath.Join(plans, "progress-")) {
		t.Errorf("it does not say how to go on:\n%s", out)
	}
	saved, err := filepath.Glob(filepath.Join(plans, "*.yaml"))
	if err != nil || len(saved) != 2 {
		t.Fatalf("plans: %v, %v", saved, err)
	}
	for _, path := range saved {
		if code, _, _ := understudy(t, "sim", "replay", path); code == cli.ExitOK || code == cli.ExitUsage {
			t.Errorf("the replay of %s ends with %d", path, code)
		}
	}
}

func TestShards(t *testing.T) {
	path := scenarioFile(t, brief)
	events := 0
	for _, shard := range []string{"0/1", "0/2", "1/2"} {
		sign := 1
		if shard == "0/1" {
			sign = -1
		}
		_, out, _ := understudy(t, "sim", "run", path, "--seeds", "5", "--shard", shard)
		var n int
		_, rest, _ := strings.Cut(out, "events")
		if _, err := fmt.Sscan(rest, &n); err != nil {
			t.Fatal(err)
		}
		events += sign * n
	}
	if events != 0 {
		t.Errorf("two halves have %d events more than the whole", events)
	}
}

// scenarioFile writes a scenario and returns its path.
func scenarioFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "scenario.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestFlagsFromEnvironment(t *testing.T) {
	t.Setenv("UNDERSTUDY_SEEDS", "2")
	path := scenarioFile(t, brief)
	_, out, _ := understudy(t, "sim", "run", path)
	if !strings.Contains(out, "2 pass") {
		t.Errorf("UNDERSTUDY_SEEDS=2 ran:\n%s", out)
	}
	_, out, _ = understudy(t, "sim", "run", path, "--seeds", "1")
	if !strings.Contains(out, "1 pass") {
		t.Errorf("--seeds 1 lost against the environment:\n%s", out)
	}
	t.Setenv("UNDERSTUDY_SEEDS", "several")
	code, _, errs := understudy(t, "sim", "run", path)
	if code != cli.ExitUsage || !strings.Contains(errs, `UNDERSTUDY_SEEDS="several"`) {
		t.Errorf("a bad variable: exit code %d, %q", code, errs)
	}
}

// hopeless is a scenario whose messages take longer than any timeout.
const hopeless = `
name: hopeless
claim: Nothing can be decided while every server is cut off.
duration: 300ms
cluster: {nodes: 3, partitions: 1, replication: 3}
workload: {clients: 1, keys: 1, pause: 10ms, reads: 0.5}
network: {latency: 10s}
disk: {sync: 1ms}
`

func TestExitCodeOfVerdict(t *testing.T) {
	path := scenarioFile(t, hopeless)
	code, out, _ := understudy(t, "sim", "run", path, "--seeds", "1")
	if code != cli.ExitFailure || !strings.Contains(out, "progress") {
		t.Errorf("a cluster that never recovers: exit code %d\n%s", code, out)
	}
	if want := "understudy sim replay " + path + " --seed 1"; !strings.Contains(out, want) {
		t.Errorf("the failure does not say %q:\n%s", want, out)
	}
	if code, _, _ := understudy(t, "sim", "replay", path, "--seed", "1"); code != cli.ExitFailure {
		t.Errorf("the replay of a failure: exit code %d", code)
	}
}

// vacuous is a scenario that asks for packet loss, at a rate so low that no packet is lost.
const vacuous = `
name: vacuous
claim: A run in which the faults it asked for did not happen is not a pass.
duration: 300ms
cluster: {nodes: 3, partitions: 1, replication: 3}
workload: {clients: 1, keys: 1, pause: 10ms, reads: 0.5}
network: {latency: 1ms, loss: 0.0000000001}
disk: {sync: 1ms}
`

func TestVacuousRun(t *testing.T) {
	path := scenarioFile(t, vacuous)
	for _, verb := range [][]string{{"sim", "run", path, "--seeds", "1"}, {"sim", "replay", path}} {
		code, out, _ := understudy(t, verb...)
		if code != cli.ExitVacuous || !strings.Contains(out, "vacuous") || !strings.Contains(out, "loss") {
			t.Errorf("%q: exit code %d\n%s", verb, code, out)
		}
	}
}

func TestExitCodeOfCampaign(t *testing.T) {
	full := errors.New("no space left")
	for _, c := range []struct {
		end    campaign.End
		worst  check.Verdict
		failed error
		want   int
	}{
		{campaign.Complete, check.Pass, nil, cli.ExitOK},
		{campaign.TimeUp, check.Pass, nil, cli.ExitOK},
		{campaign.Complete, check.Violated, nil, cli.ExitFailure},
		{campaign.Complete, check.Inconclusive, nil, cli.ExitInconclusive},
		{campaign.Complete, check.Vacuous, nil, cli.ExitVacuous},
		{campaign.Enough, check.Vacuous, nil, cli.ExitVacuous},
		{campaign.Interrupted, check.Pass, nil, cli.ExitInterrupted},
		{campaign.Interrupted, check.Vacuous, nil, cli.ExitInterrupted},
		{campaign.Interrupted, check.Violated, nil, cli.ExitFailure},
		{campaign.Broken, check.Pass, full, cli.ExitInconclusive},
		{campaign.Broken, check.Violated, full, cli.ExitFailure},
		{campaign.Complete, check.Pass, full, cli.ExitUsage},
		{campaign.Complete, check.Violated, full, cli.ExitFailure},
	} {
		sum := campaign.NewSummary(campaign.Work{Scenarios: make([]campaign.Scenario, 1)})
		sum.Add(campaign.Outcome{Report: cluster.Report{
			Verdict: c.worst, Missing: []string{"loss"}, Violations: make([]check.Violation, 1),
		}})
		sum.Finish(time.Second, c.end)
		err := exitOf(sum, c.failed)
		code := cli.ExitOK
		if exit := new(cli.ExitError); errors.As(err, &exit) {
			code = exit.Code
		}
		if code != c.want || (c.failed != nil && !errors.Is(err, c.failed)) {
			t.Errorf("%s, %v and %v end with %d, %v; want %d", c.end, c.worst, c.failed, code, err, c.want)
		}
	}
}

// exitCodes matches the exit codes that the help of sim lists.
var exitCodes = regexp.MustCompile(`(?m)^ +(\d+)  `)

func TestHelpListsExitCodes(t *testing.T) {
	_, out, _ := understudy(t, "sim", "run", "--help")
	var listed []int
	for _, m := range exitCodes.FindAllStringSubmatch(out, -1) {
		n, _ := strconv.Atoi(m[1])
		listed = append(listed, n)
	}
	want := []int{cli.ExitOK, cli.ExitFailure, cli.ExitUsage, cli.ExitInconclusive, cli.ExitVacuous, cli.ExitInterrupted}
	if !slices.Equal(listed, want) {
		t.Errorf("the help lists %v, want %v:\n%s", listed, want, out)
	}
}

func TestInterruptRun(t *testing.T) {
	long := scenarioFile(t, strings.Replace(brief, "duration: ", "duration: 1h # not ", 1))
	for _, args := range [][]string{{"replay", long}, {"shrink", long}, {"run", long, "--repeat", "0"}, {"run", long, "calm"}} {
		ctx, interrupt := context.WithCancel(t.Context())
		time.AfterFunc(50*time.Millisecond, interrupt)
		var out, errs bytes.Buffer
		if code := cli.Run(ctx, clitest.Root(Commands()...), append([]string{"sim"}, args...), &out, &errs); code != cli.ExitInterrupted || !strings.Contains(errs.String()+out.String(), "interrupted") {
			t.Errorf("%v: exit code %d: %s%s", args, code, &errs, &out)
		}
	}
}

func TestSummaryAsJSON(t *testing.T) {
	code, out, _ := understudy(t, "sim", "run", scenarioFile(t, brief), "--seeds", "3", "--json")
	var s campaign.Summary
	if err := json.Unmarshal([]byte(out), &s); err != nil {
		t.Fatal(err)
	}
	if code != cli.ExitOK || s.Runs != 3 || s.Verdicts["pass"] != 3 || s.Answered == 0 || s.SpeedUp == 0 {
		t.Errorf("exit code %d, summary %+v", code, s)
	}
}

func TestExemptionsAreCounted(t *testing.T) {
	_, out, _ := understudy(t, "sim", "run", "combined", "--seeds", "1", "--repeat", "0", "--exemptions")
	for _, line := range []string{`drill-needs-exact-times +1 `, `interrupted-round +0 `} {
		if !regexp.MustCompile(`(?m)^` + line).MatchString(out) {
			t.Errorf("no line matches %q:\n%s", line, out)
		}
	}
}

func TestInterruptCampaign(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var out, errs bytes.Buffer
	code := cli.Run(ctx, clitest.Root(Commands()...), []string{"sim", "run", "calm", "--seeds", "1000000"}, &out, &errs)
	if code != cli.ExitInterrupted || !strings.Contains(out.String(), " of 1000000 (interrupted)") {
		t.Errorf("exit code %d, said %q %q", code, out.String(), errs.String())
	}
}
