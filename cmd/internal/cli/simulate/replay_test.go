package simulate

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/sim"
)

// short is a scenario with a small trace.
const short = `
name: short
duration: 500ms
cluster: {nodes: 3, partitions: 2, replication: 3}
workload: {clients: 1, keys: 2, pause: 50ms, reads: 0.5}
network: {latency: 1ms}
disk: {sync: 1ms}
faults:
  - {kind: crash, target: any, every: 200ms, for: 50ms}
`

// traced replays the scenario short, and returns the trace lines that the flags select.
func traced(t *testing.T, flags ...string) []string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "short.yaml")
	if err := os.WriteFile(path, []byte(short), 0o600); err != nil {
		t.Fatal(err)
	}
	code, out, errs := understudy(t, append([]string{"sim", "replay", path, "--trace"}, flags...)...)
	if code != cli.ExitOK {
		t.Fatalf("exit code %d: %s", code, errs)
	}
	events, _, _ := strings.Cut(out, "plan: ")
	return strings.Split(strings.TrimSpace(events), "\n")
}

// words splits a trace line into the event's number, time, node and kind, and the rest.
func words(line string) []string { return strings.SplitN(line, " ", 5) }

func TestTraceFilter(t *testing.T) {
	all := traced(t, "--until", "600ms")
	cases := map[string]struct {
		flags []string
		keeps func(line string) bool
	}{
		"time": {[]string{"--from", "100ms", "--until", "200ms"}, func(line string) bool {
			at, err := strconv.ParseFloat(strings.TrimSuffix(words(line)[1], "ms"), 64)
			return err == nil && at >= 100 && at <= 200
		}},
		"node": {[]string{"--node", "2"}, func(line string) bool {
			return words(line)[2] == "2" || strings.Contains(line, "→2/") || words(line)[3] == "note"
		}},
		"client": {[]string{"--node", "c1", "--kinds", "receive"}, func(line string) bool { return words(line)[2] == "c1" }},
		"partition": {[]string{"--partition", "1", "--kinds", "send,show"}, func(line string) bool {
			return strings.Contains(line, "peer/2") || strings.Contains(line, "partition 1")
		}},
		"disks of a partition": {[]string{"--partition", "1", "--kinds", "append,synced"}, func(line string) bool {
			return words(line)[3] == "append" || words(line)[3] == "synced"
		}},
		"kinds": {[]string{"--kinds", "crash,restart"}, func(line string) bool {
			return words(line)[3] == "crash" || words(line)[3] == "restart"
		}},
	}
	for name, c := range cases {
		got := traced(t, c.flags...)
		if len(got) == 0 || len(got) >= len(all) {
			t.Errorf("%s: %d of %d events are left", name, len(got), len(all))
		}
		for _, line := range got {
			if !c.keeps(line) {
				t.Errorf("%s: %s", name, line)
				break
			}
		}
	}
}

func TestTraceFilterWrong(t *testing.T) {
	for want, flags := range map[string][]string{
		"add --trace or --step":                  {"--node", "2"},
		"--until 1s is before --from 2s":         {"--trace", "--from", "2s", "--until", "1s"},
		"times must not be negative":             {"--trace", "--from", "-1s"},
		"--node x: must be a node number":        {"--trace", "--node", "x"},
		"partitions are numbered from 0":         {"--trace", "--partition", "-1"},
		"this run has partitions 0 to 1":         {"--trace", "--partition", "2"},
		"this run has nodes 1 to 3 and":          {"--trace", "--node", "4"},
		"and clients c1 to c4":                   {"--trace", "--node", "c5"},
		"valid kinds are send, deliver":          {"--trace", "--kinds", "sends"},
		"needs a terminal on standard input; us": {"--step"},
	} {
		code, out, errs := understudy(t, append([]string{"sim", "replay", "calm"}, flags...)...)
		if code != cli.ExitUsage || !strings.Contains(errs, want) || out != "" {
			t.Errorf("%v: exit code %d, %q, want %q", flags, code, errs, want)
		}
	}
}

func TestTraceEmpty(t *testing.T) {
	path := filepath.Join(t.TempDir(), "short.yaml")
	if err := os.WriteFile(path, []byte(short), 0o600); err != nil {
		t.Fatal(err)
	}
	code, out, errs := understudy(t, "sim", "replay", path, "--trace", "--from", "10m")
	if code != cli.ExitOK || !strings.HasPrefix(out, "plan: ") || !strings.Contains(errs, "no event matches the filters; the run ended at ") {
		t.Errorf("exit code %d, %q, %s", code, errs, out)
	}
}

// The events alternate between nodes 1 and 2, and are one second apart.
func TestStepper(t *testing.T) {
	const all = 12
	for answers, want := range map[string]string{
		"\n\n\n\n\n\n\n\n\n\n\n\n": "1 2 3 4 5 6 7 8 9 10 11 12 end",
		"n\nn\nq\n":                "1 3 5",
		"3\n\nq\n":                 "1 4 5",
		"4s\nq\n":                  "1 4",
		"/8 8s\n\nq\n":             "1 8 9",
		"what\n\nq\n":              "1 help 2",
		"-3\n0s\n/\n\nq\n":         "1 help help help 2",
		"100\n":                    "1 end",
		"":                         "1",
	} {
		var out bytes.Buffer
		s := &stepper{typed: readLines(strings.NewReader(answers)), out: &out}
		for i := range uint64(all) {
			s.observe(&sim.Event{Seq: i + 1, At: time.Duration(i+1) * time.Second, Node: actors.NodeID(i%2 + 1), Kind: sim.Crashed})
		}
		s.end()
		text := strings.NewReplacer(stepHelp, "help ", "end of the trace", "end ", "> ", "", "\n", " ").Replace(out.String())
		if got := strings.Join(strings.Fields(steps.ReplaceAllString(text, "$1")), " "); got != want {
			t.Errorf("%q: %s, want %s\n%s", answers, got, want, out.String())
		}
	}
}

// steps matches a trace line, and captures the event's number.
var steps = regexp.MustCompile(`(\d+) \d+s \d crash`)

func TestStepperInterrupted(t *testing.T) {
	var out bytes.Buffer
	done := make(chan struct{})
	close(done)
	s := &stepper{typed: make(chan string), done: done, out: &out}
	for i := range uint64(3) {
		s.observe(&sim.Event{Seq: i + 1, Node: 1, Kind: sim.Crashed})
	}
	s.end()
	if n := strings.Count(out.String(), "crash"); n != 1 || strings.Contains(out.String(), "end of the trace") {
		t.Errorf("%d events were shown:\n%s", n, out.String())
	}
}

func TestReplayRepeatsRun(t *testing.T) {
	page, crashing := filepath.Join(t.TempDir(), "run.html"), scenarioFile(t, brief+"faults: [{kind: crash, target: any, every: 20ms, for: 10ms}]\n")
	code, first, _ := understudy(t, "sim", "replay", crashing, "--seed", "3", "--html", page)
	_, second, _ := understudy(t, "sim", "replay", crashing, "--seed", "3", "--trace")
	if code != cli.ExitOK || hashLine(first) == "" || hashLine(first) != hashLine(second) {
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

func hashLine(out string) string {
	for _, line := range strings.Split(out, "\n") {
		if hash, ok := strings.CutPrefix(line, "trace "); ok {
			return hash
		}
	}
	return ""
}
