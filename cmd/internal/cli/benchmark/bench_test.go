package benchmark

import (
	"encoding/xml"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/bench/benchtest"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
)

// understudy runs a command line in this process.
func understudy(t *testing.T, args ...string) (code int, out, errs string) {
	t.Helper()
	return clitest.Run(t, clitest.Root(Commands()...), args...)
}

const briefBench = "bench --mix put --connections 4 --keys 100 --duration 1ms --rounds 1 "

func TestBenchCollectionsAndChart(t *testing.T) {
	if testing.Short() {
		t.Skip("short: waits between turns for some seconds")
	}
	var commands []string
	address := benchtest.MockRedis(t, func(words []string) string {
		if slices.Contains([]string{"SET", "HSET", "LPUSH", "XADD", "PUBLISH", "DEL"}, words[0]) {
			commands = slices.Compact(append(commands, words[0]+" "+words[1]))
		}
		return ":1\r\n"
	})
	file := filepath.Join(t.TempDir(), "chart.svg")
	code, _, errs := understudy(t, "bench", "--mix=hset,lpush,xadd,publish", "--connections=1", "--rounds=1", "--duration=1ms", "--chart", file,
		"--addr", address, "--against", benchtest.MockRedis(t, func([]string) string { return ":1\r\n" }))
	benchtest.Lock.Lock()
	defer benchtest.Lock.Unlock()
	const want = "HSET {key:0}:bench, DEL {key:0}:bench, LPUSH {key:0}:bench, DEL {key:0}:bench, " +
		"XADD {key:0}:bench, DEL {key:0}:bench, PUBLISH {key:0}:bench, DEL {key:0}:bench"
	if got := strings.Join(commands, ", "); code != cli.ExitOK || got != want {
		t.Errorf("exit code %d after %s: %s", code, got, errs)
	}
	var chart struct {
		Rectangles []struct{} `xml:"rect"`
		Texts      []string   `xml:"text"`
	}
	svg, _ := os.ReadFile(file)
	if err := xml.Unmarshal(svg, &chart); err != nil || len(chart.Rectangles) != 1+4 || !slices.Contains(chart.Texts, address+", any") {
		t.Errorf("want a background and four bars (error: %v):\n%s", err, svg)
	}
}

func TestBenchAlternates(t *testing.T) {
	var order []string
	server := func(name string) string {
		return benchtest.MockRedis(t, func(words []string) string {
			if words[0] == "SET" {
				order = slices.Compact(append(order, name))
			} else if words[0] == "AUTH" && name != "A" {
				t.Error("the password of one server was sent to the other")
			}
			return "+OK\r\n"
		})
	}
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("a long password"), 0o600); err != nil {
		t.Fatal(err)
	}
	a, b := server("A"), server("B")
	code, _, errs := understudy(t, append(strings.Fields(briefBench), "--rounds=2", "--against", a, "--against-password-file", password, "--addr", b)...)
	benchtest.Lock.Lock()
	defer benchtest.Lock.Unlock()
	if got := strings.Join(order, ""); code != cli.ExitOK || got != "AB"+"ABA" || !strings.Contains(errs, "key:0 to key:99 at "+a) {
		t.Errorf("exit code %d; filling and turns went %s: %s", code, got, errs)
	}
}

func TestBenchReleasedJSON(t *testing.T) {
	_, out, errs := understudy(t, strings.Fields(briefBench+"--json --addr "+benchtest.MockRedis(t, benchtest.Replies(nil)))...)
	rows := clitest.JSONLines[map[string]any](t, out)
	for _, field := range strings.Fields("mix connections pipeline operations perSecond p50ms p99ms") {
		if len(rows) != 1 || rows[0][field] == nil {
			t.Errorf("no single row with %s: %s%s", field, out, errs)
		}
	}
}

func TestBenchClientErrors(t *testing.T) {
	for flags, want := range map[string]string{
		"--client java":                "one or more of redis, go",
		"--client go,go":               "one or more of redis, go",
		"--client go --reads=":         "linearizable, sequential",
		"--client go --instances 4":    "one, many",
		"--reads sequential":           "need --client go",
		"--client go --routing leader": "use --reads",
		"--client go --pipeline 2":     "--pipeline",
		"--client go --mix hset":       "--mix hset",
		"--client go --addr " + benchtest.MockRedis(t, benchtest.Replies(nil)): "omit --addr",
	} {
		if code, _, errs := understudy(t, strings.Fields(briefBench+flags)...); code != cli.ExitUsage || !strings.Contains(errs, want) {
			t.Errorf("%s: exit code %d: %s", flags, code, errs)
		}
	}
}

func TestBenchErrors(t *testing.T) {
	sharded := benchtest.BulkLines("cluster_enabled:1")
	for _, c := range []struct {
		flags   string
		replies map[string]string
		code    int
		want    string
	}{
		{"--against=", nil, cli.ExitUsage, "--against"},
		{"--routing nearest", nil, cli.ExitUsage, "choose any, leader"},
		{"--routing replica", nil, cli.ExitUsage, "addresses of the replica ports"},
		{"--chart chart.svg", nil, cli.ExitUsage, "needs a comparison"},
		{"--partitions 1,64", nil, cli.ExitUsage, "omit --addr"},
		{"--replication-factor 5 --nodes 3", nil, cli.ExitUsage, "--nodes 3: choose 5 to 9"},
		{"--driver true", nil, cli.ExitUsage, "--driver empties the servers"},
		{"--rounds 0", nil, cli.ExitUsage, "--rounds 0"},
		{"--redis-server " + filepath.Join(t.TempDir(), "absent"), nil, cli.ExitFailure, "no such file"},
		{"", map[string]string{"GET": "-NOAUTH\r\n"}, cli.ExitFailure, "--password-file"},
		{"", map[string]string{"SET": "-READONLY\r\n"}, cli.ExitFailure, "READONLY"},
		{"--mix get", map[string]string{"GET": "-LOADING\r\n"}, cli.ExitFailure, "LOADING"},
		{"", map[string]string{"INFO": sharded, "CLUSTER": "$9999999999\r\n"}, cli.ExitFailure, "$9999999999"},
		{"", map[string]string{"INFO": sharded, "CLUSTER": benchtest.BulkLines("id")}, cli.ExitFailure, "invalid line"},
		{"", map[string]string{"INFO": sharded, "CLUSTER": benchtest.BulkLines("id :0 myself - 0 0 1 connected 0-16384")}, cli.ExitFailure, "invalid slot range"},
		{"", map[string]string{"INFO": sharded, "CLUSTER": benchtest.BulkLines("id :0 myself - 0 0 1 connected")}, cli.ExitFailure, "no node leads"},
	} {
		code, _, errs := understudy(t, strings.Fields(briefBench+c.flags+" --addr "+benchtest.MockRedis(t, benchtest.Replies(c.replies)))...)
		if code != c.code || !strings.Contains(errs, c.want) {
			t.Errorf("%+v: exit code %d: %s", c, code, errs)
		}
	}
}

func TestBenchOutlivesBrokenSocket(t *testing.T) {
	server := benchtest.MockRedis(t, func(words []string) string {
		if words[0] == "SET" {
			syscall.Kill(os.Getpid(), syscall.SIGPIPE)
		}
		return "+OK\r\n"
	})
	if code, _, errs := understudy(t, strings.Fields(briefBench+"--addr "+server)...); code != 0 {
		t.Errorf("exit code %d: %s", code, errs)
	}
}

func TestBenchEndsWithoutReader(t *testing.T) {
	reader, writer := io.Pipe()
	reader.Close()
	var errs strings.Builder
	code := cli.Run(t.Context(), clitest.Root(Commands()...), strings.Fields(briefBench+"--duration 1m --addr "+benchtest.MockRedis(t, benchtest.Replies(nil))), writer, &errs)
	if code != cli.ExitFailure || !strings.Contains(errs.String(), io.ErrClosedPipe.Error()) {
		t.Errorf("exit code %d: %s", code, &errs)
	}
}

func TestMemoryBenchmarksRejectBadFlags(t *testing.T) {
	for line, want := range map[string]string{
		"budget --budget 100MiB":         "512MiB or more",
		"budget --loads fill,nothing":    `"nothing": choose basic, extra, all, or some of fill,`,
		"budget --duration 0":            "greater than 0",
		"eviction --max-memory 1.5MiB":   "whole number of MiB",
		"eviction --policy volatile-lru": "allkeys-lru",
		"eviction --skew NaN":            "choose 0 to 2",
		"mirrors --loads reads,nothing":  `"nothing": choose from reads,`,
		"replicas --round-trip 0":        "1ms to 100ms",
		"soak --duration 3m":             "fewer than four windows",
		"soak --window 0":                "1s or more",
	} {
		if code, _, errs := understudy(t, strings.Fields("bench "+line)...); code != cli.ExitUsage || !strings.Contains(errs, want) {
			t.Errorf("%s exits with %d: %s", line, code, errs)
		}
	}
}
