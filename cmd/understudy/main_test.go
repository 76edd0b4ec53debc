package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim/campaign"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
)

// TestMain lets this test binary be the program, for tests that need processes.
func TestMain(m *testing.M) {
	if os.Getenv("UNDERSTUDY_TEST_PROCESS") != "" {
		main()
	}
	os.Setenv("UNDERSTUDY_TEST_PROCESS", "1") // for those that the program starts
	os.Unsetenv("GOGC")                       // make test sets it, and nodes would then not pace their garbage collector
	flag.Set("test.parallel", "6")            // whatever the cores: parallel tests mostly wait for a controller
	os.Exit(m.Run())
}

// understudy runs the program in this process.
func understudy(t *testing.T, args ...string) (code int, out, errs string) {
	t.Helper()
	var o, e bytes.Buffer
	code = run(t.Context(), args, &o, &e)
	return code, o.String(), e.String()
}

func TestWrongUse(t *testing.T) {
	foreign := filepath.Join(t.TempDir(), "bad.yaml")
	if err := os.WriteFile(foreign, []byte("name: bad\nduration: soon\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	members := "1=127.0.0.1:1/127.0.0.1:2"
	cases := []struct {
		args []string
		want string
	}{
		{[]string{"bogus"}, `unknown command "bogus"`},
		{[]string{"sim", "bogus"}, "unknown command \"bogus\"\nSee 'understudy sim --help'"},
		{[]string{"sim", "rnu"}, "unknown command \"rnu\"; did you mean \"run\"?\nSee"},
		{[]string{"sim", "run", "--sedes", "3"}, "did you mean \"--seeds\"?\nSee"},
		{[]string{"sim", "run", "--seeds", "many"}, "--seeds must be an integer, not \"many\"\nSee"},
		{[]string{"sim", "run", "--for", "10"}, `--for must be a duration, such as 500ms or 1m30s, not "10"`},
		{[]string{"sim", "replay"}, "takes one scenario or plan, not 0"},
		{[]string{"sim", "run", "nosuch"}, `unknown scenario "nosuch"; valid names are calm`},
		{[]string{"sim", "run", "./nosuch.yaml"}, "file ./nosuch.yaml does not exist"},
		{[]string{"sim", "run", foreign}, "bad.yaml:2: duration must be a duration"},
		{[]string{"sim", "run", "calm", "--seeds", "0"}, "--seeds 0: must be at least 1"},
		{[]string{"sim", "run", "calm", "everything", "calm"}, "scenario calm is listed twice"},
		{[]string{"sim", "run", "calm", "nosuch"}, `unknown scenario "nosuch"`},
		{[]string{"sim", "run", "calm", "--for", "-1s"}, "--for -1s: must be positive"},
		{[]string{"sim", "run", "calm", "--for", "long"}, "See 'understudy sim run --help'"},
		{[]string{"sim", "run", "calm", "--workers", "0"}, "--workers 0: must be at least 1"},
		{[]string{"sim", "run", "calm", "--stop-after", "-1"}, "--stop-after -1: must be positive"},
		{[]string{"sim", "run", "calm", "--repeat", "2"}, "--repeat 2: must be between 0 and 1"},
		{[]string{"sim", "run", "calm", "--repeat", "NaN"}, "--repeat NaN: must be between"},
		{[]string{"sim", "run", "calm", "--seeds", "9223372036854775807"}, "at most 1099511627776 seeds"},
		{[]string{"sim", "run", "calm", "--seed", "18446744073709551615"}, "below 18446744073709551615"},
		{[]string{"sim", "run", "calm", "--shard", "3/9223372036854775807"}, "must be at most 1048576"},
		{[]string{"sim", "run", "calm", "--shard", "3"}, `shard "3" is not of the form 3/16`},
		{[]string{"sim", "run", "calm", "--shard", "16/16"}, "numbered from 0/16 to 15/16"},
		{[]string{"sim", "run", "calm", "--shard", "3/16", "--seeds", "3"}, "--shard 3/16 is empty with 3 seeds"},
		{[]string{"sim", "run", "calm", "--junit", t.TempDir()}, "is a directory"},
		{[]string{"sim", "run", "calm", "--save-plans", foreign}, "not a directory"},
		{[]string{"sim", "run", "calm", "--cpuprofile", t.TempDir()}, "--cpuprofile: open"},
		{[]string{"sim", "run", "calm", "--nodes", "129"}, "--nodes 129: must be 1 to 128"},
		{[]string{"sim", "replay", "calm", "--nodes", "-1"}, "--nodes -1: must be 1 to 128"},
		{[]string{"sim", "repeat"}, "standard input"},
		{[]string{"sim", "run", "calm", "--seeds", "many"}, "See 'understudy sim run --help'"},
		{[]string{"sim", "replay", "calm", "--html", t.TempDir()}, "is a directory"},
		{[]string{"dev", "--nodes", "0"}, "--nodes 0: choose 1 to 100"},
		{[]string{"dev", "--port", "70000"}, "must be between 1 and 65535"},
		{[]string{"dev", "--log-level", "loud"}, `--log-level "loud"`},
		{[]string{"dev", "--data", t.TempDir(), "--partitions", "0"}, "partitions"},
		{[]string{"dev", "--replication-factor", "4"}, "--replication-factor 4: choose 1 to 3, the number of nodes"},
		{[]string{"serve", "--members", members, "--node", "1", "--replication-factor", "2"}, "choose 1 to 1"},
		{[]string{"serve"}, "--data-dir is missing"},
		{[]string{"serve", "--members", "one"}, `"one" is not of the form ID=ADDRESS/REDIS`},
		{[]string{"serve", "--members", members}, "--node is missing"},
		{[]string{"serve", "--members", members, "--node", "2"}, "--node 2 is not listed in --members"},
		{[]string{"serve", "--members", members, "--node", "1"}, "--data-dir is missing"},
		{[]string{"dev", "--clock-drift", "1"}, "--clock-drift 1: choose a fraction that is at least 0 and less than 1"},
		{[]string{"dev", "--pipeline-order", "tag"}, `--pipeline-order "tag": choose connection or key`},
		{[]string{"dev", "--clock-drift", "NaN"}, "--clock-drift NaN: choose a fraction"},
		{[]string{"dev", "--heartbeat", "0s"}, "--heartbeat 0s: choose 1ms or more"},
		{[]string{"dev", "--election-timeout", "150ms"}, "--election-timeout 150ms: choose at least twice the --heartbeat of 100ms"},
		{[]string{"dev", "--snapshot-every", "0"}, "--snapshot-every 0: choose 1 to 1048576 MiB"},
		{[]string{"dev", "--snapshot-rate", "-1"}, "--snapshot-rate -1: choose 0 to"},
		{[]string{"dev", "--journal-generation", "2000000"}, "--journal-generation 2000000: choose 1 to"},
		{[]string{"serve", "--members", members, "--node", "1", "--data-dir", "d", "--heartbeat", "2s"}, "choose at least twice"},
		{[]string{"get"}, "wrong number of arguments for get: expected 1, got 0"},
		{[]string{"incr", "n", "many"}, "many"},
		{[]string{"get", "k", "--timeout", "0s"}, "--timeout must be greater than 0"},
		{[]string{"get", "k", "--db", "16"}, "--db is 16; it must be from 0 to 15"},
		{[]string{"bench", "--mix", "writes"}, `--mix "writes": choose put, get`},
	}
	for _, c := range cases {
		code, _, errs := understudy(t, c.args...)
		if code != exitUsage || !strings.Contains(errs, c.want) {
			t.Errorf("%q: exit code %d, %q; want 2 and %q", c.args, code, errs, c.want)
		}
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
	if code != exitUsage || !strings.Contains(errs, `UNDERSTUDY_SEEDS="several"`) {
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
	if code != exitFailure || !strings.Contains(out, "progress") {
		t.Errorf("a cluster that never recovers: exit code %d\n%s", code, out)
	}
	if want := "understudy sim replay " + path + " --seed 1"; !strings.Contains(out, want) {
		t.Errorf("the failure does not say %q:\n%s", want, out)
	}
	if code, _, _ := understudy(t, "sim", "replay", path, "--seed", "1"); code != exitFailure {
		t.Errorf("the replay of a failure: exit code %d", code)
	}
}

// vacuous is a scenario that promises loss and hardly ever has any.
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
		if code != exitVacuous || !strings.Contains(out, "vacuous") || !strings.Contains(out, "loss") {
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
		{campaign.Complete, check.Pass, nil, exitOK},
		{campaign.TimeUp, check.Pass, nil, exitOK},
		{campaign.Complete, check.Violated, nil, exitFailure},
		{campaign.Complete, check.Inconclusive, nil, exitInconclusive},
		{campaign.Complete, check.Vacuous, nil, exitVacuous},
		{campaign.Enough, check.Vacuous, nil, exitVacuous},
		{campaign.Interrupted, check.Pass, nil, exitInterrupted},
		{campaign.Interrupted, check.Vacuous, nil, exitInterrupted},
		{campaign.Interrupted, check.Violated, nil, exitFailure},
		{campaign.Broken, check.Pass, full, exitInconclusive},
		{campaign.Broken, check.Violated, full, exitFailure},
		{campaign.Complete, check.Pass, full, exitUsage},
		{campaign.Complete, check.Violated, full, exitFailure},
	} {
		sum := campaign.NewSummary(campaign.Work{Scenarios: make([]campaign.Scenario, 1)})
		sum.Add(campaign.Outcome{Report: cluster.Report{
			Verdict: c.worst, Missing: []string{"loss"}, Violations: make([]check.Violation, 1),
		}})
		sum.Finish(time.Second, c.end)
		err := exitOf(sum, c.failed)
		code := exitOK
		if exit := new(exitError); errors.As(err, &exit) {
			code = exit.code
		}
		if code != c.want || (c.failed != nil && !errors.Is(err, c.failed)) {
			t.Errorf("%s, %v and %v end with %d, %v; want %d", c.end, c.worst, c.failed, code, err, c.want)
		}
	}
}

// exitCodes finds them in the help of sim, where they are listed.
var exitCodes = regexp.MustCompile(`(?m)^ +(\d+)  `)

func TestHelpListsExitCodes(t *testing.T) {
	_, out, _ := understudy(t, "sim", "run", "--help")
	var listed []int
	for _, m := range exitCodes.FindAllStringSubmatch(out, -1) {
		n, _ := strconv.Atoi(m[1])
		listed = append(listed, n)
	}
	want := []int{exitOK, exitFailure, exitUsage, exitInconclusive, exitVacuous, exitInterrupted}
	if !slices.Equal(listed, want) {
		t.Errorf("the help lists %v, want %v:\n%s", listed, want, out)
	}
}

func TestReplayRepeatsRun(t *testing.T) {
	page, crashing := filepath.Join(t.TempDir(), "run.html"), scenarioFile(t, brief+"faults: [{kind: crash, target: any, every: 20ms, for: 10ms}]\n")
	code, first, _ := understudy(t, "sim", "replay", crashing, "--seed", "3", "--html", page)
	_, second, _ := understudy(t, "sim", "replay", crashing, "--seed", "3", "--trace")
	if code != exitOK || hashLine(first) == "" || hashLine(first) != hashLine(second) {
		t.Errorf("exit code %d, hashes %q and %q", code, hashLine(first), hashLine(second))
	}
	if _, other, _ := understudy(t, "sim", "replay", crashing, "--seed", "4"); hashLine(other) == hashLine(first) {
		t.Error("two seeds gave one trace")
	}
	html, err := os.ReadFile(page)
	if err != nil || !bytes.Contains(html, []byte("crash")) {
		t.Errorf("the page does not show the crashes (%v)", err)
	}
}

func TestInterruptRun(t *testing.T) {
	long := scenarioFile(t, strings.Replace(brief, "duration: ", "duration: 1h # not ", 1))
	for _, args := range [][]string{{"replay", long}, {"shrink", long}, {"run", long, "--repeat", "0"}, {"run", long, "calm"}} {
		ctx, interrupt := context.WithCancel(t.Context())
		time.AfterFunc(50*time.Millisecond, interrupt)
		var out, errs bytes.Buffer
		if code := run(ctx, append([]string{"sim"}, args...), &out, &errs); code != exitInterrupted || !strings.Contains(errs.String()+out.String(), "interrupted") {
			t.Errorf("%v: exit code %d: %s%s", args, code, &errs, &out)
		}
	}
}

func hashLine(out string) string {
	for _, line := range strings.Split(out, "\n") {
		if hash, ok := strings.CutPrefix(line, "trace "); ok {
			return hash
		}
	}
	return ""
}

func TestSummaryAsJSON(t *testing.T) {
	code, out, _ := understudy(t, "sim", "run", scenarioFile(t, brief), "--seeds", "3", "--json")
	var s campaign.Summary
	if err := json.Unmarshal([]byte(out), &s); err != nil {
		t.Fatal(err)
	}
	if code != exitOK || s.Runs != 3 || s.Verdicts["pass"] != 3 || s.Answered == 0 || s.SpeedUp == 0 {
		t.Errorf("exit code %d, summary %+v", code, s)
	}
}

func TestInterruptCampaign(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var out, errs bytes.Buffer
	code := run(ctx, []string{"sim", "run", "calm", "--seeds", "1000000"}, &out, &errs)
	if code != exitInterrupted || !strings.Contains(out.String(), " of 1000000 (interrupted)") {
		t.Errorf("exit code %d, said %q %q", code, out.String(), errs.String())
	}
}
