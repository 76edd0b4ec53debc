package systemtest

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/bench"
	"github.com/understudy-kv/understudy/cmd/internal/bench/benchtest"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// benchmark runs a bench subcommand in this process, and returns its output. The nodes run in their own processes.
func benchmark(t *testing.T, args ...string) (out string) {
	t.Helper()
	skipIfShort(t)
	code, out, errs := understudy(t, append([]string{"bench"}, args...)...)
	if code != cli.ExitOK {
		t.Fatalf("exit code %d: %s", code, errs)
	}
	return out
}

func TestBenchClusters(t *testing.T) {
	data := t.TempDir()
	t.Setenv("UNDERSTUDY_ELECTION_TIMEOUT", "300ms")
	out := benchmark(t, strings.Fields("--replication-factor 1,3 --partitions 4 --mix 50/50 --connections 3 --pipeline 3 "+
		"--value-bytes 5000 --keys 50 --rounds 1 --duration 20ms --json --data "+data)...)
	servers := clitest.JSONLines[struct{ Conditions bench.Conditions }](t, out)[0].Conditions.Servers
	if len(servers) != 2 || servers[0].Processes != 1 || servers[1].Processes != 3 || servers[1].Sync != "always" {
		t.Errorf("the servers were %+v", servers)
	}
	cells := clitest.JSONLines[bench.Cell](t, out)[1:]
	for i, c := range cells {
		if c.CPU <= 0 || (c.CPURatio.Median > 0) != (i >= 3) || c.Routing != []string{"any", "leader", "replica"}[i%3] {
			t.Errorf("measured %+v", c)
		}
	}
	if left, _ := os.ReadDir(data); len(cells) != 6 || len(left) > 0 {
		t.Errorf("%d rows, and %v was left behind", len(cells), left)
	}
}

func TestBenchGoClient(t *testing.T) {
	t.Setenv("UNDERSTUDY_ELECTION_TIMEOUT", "300ms")
	out := benchmark(t, strings.Fields("--client redis,go,go-user --reads linearizable,sequential --instances one,many --partitions 2 "+
		"--mix 50/50 --connections 3 --keys 50 --rounds 1 --duration 20ms --json")...)
	var sides []string
	for _, c := range clitest.JSONLines[bench.Cell](t, out)[1:] {
		sides = append(sides, strings.TrimSpace(c.Routing+" "+c.Client+" "+c.Instances))
		if c.Operations < 3 || c.CPU <= 0 || (c.Ratio.Overall > 0) != (c.Client != "") {
			t.Errorf("measured %+v", c)
		}
	}
	const goSides = ", leader go one, leader go many, replica go one, replica go many"
	if got := strings.Join(sides, ", "); got != "leader, replica"+goSides+strings.ReplaceAll(goSides, "go", "go-user") {
		t.Errorf("the sides were %s", got)
	}
}

func TestBenchWorkerFillAndRedisBenchmark(t *testing.T) {
	t.Setenv("UNDERSTUDY_ELECTION_TIMEOUT", "300ms")
	loads := []string{"--mix worker,fill"}
	if _, err := exec.LookPath("redis-benchmark"); err == nil {
		loads = append(loads, "--mix get,fill --redis-benchmark redis-benchmark")
	}
	for _, load := range loads {
		out := benchmark(t, strings.Fields(load+" --partitions 1 --routing follower --connections 2 --keys 50 --duration 20ms --json")...)
		cells := clitest.JSONLines[bench.Cell](t, out)
		if len(cells) != 2 || cells[1].Operations != 50 {
			t.Fatalf("%s measured %+v", load, cells)
		}
		for _, c := range cells {
			if total := 10 * c.CPU; c.P99 <= 0 || c.BusiestCPU < total/3 || c.BusiestCPU >= total {
				t.Errorf("%s measured %+v", load, c)
			}
		}
	}
	if code, _, errs := understudy(t, "bench", "--mix", "fill", "--addr", "127.0.0.1:1"); code == cli.ExitOK || !strings.Contains(errs, "deletes all keys") {
		t.Errorf("a fill of a running server exits with %d: %s", code, errs)
	}
}

func TestBenchIdleKeys(t *testing.T) {
	t.Setenv("UNDERSTUDY_ELECTION_TIMEOUT", "300ms")
	const flags = "--idle-keys 300 --mix put --partitions 1 --replication-factor 1 --connections 2 --keys 50 --duration 20ms --json"
	cells := clitest.JSONLines[bench.Cell](t, benchmark(t, strings.Fields(flags)...))
	if len(cells) != 1 || cells[0].IdleKeys != 300 || cells[0].Operations == 0 {
		t.Fatalf("measured %+v", cells)
	}
	if processes.Written(os.Getpid()) > 0 && cells[0].Written < float64(cells[0].ValueBytes) { // not every system counts writes
		t.Errorf("a write of %d bytes was counted as %.0f", cells[0].ValueBytes, cells[0].Written)
	}
	code, _, errs := understudy(t, "bench", "--idle-keys", "1", "--addr", "127.0.0.1:1")
	if code != cli.ExitUsage || !strings.Contains(errs, "omit --addr") {
		t.Errorf("idle keys on a running server exit with %d: %s", code, errs)
	}
}

func TestBenchKeyspace(t *testing.T) {
	t.Setenv("UNDERSTUDY_ELECTION_TIMEOUT", "300ms")
	out := benchmark(t, strings.Fields("keyspace --partitions 4 --connections 3 --keys 50 --rounds 1 --duration 20ms --json")...)
	var measured []string
	for _, r := range clitest.JSONLines[bench.KeyspaceRow](t, out) {
		measured = append(measured, r.Measured.Mix+"/"+r.Baseline.Mix)
		if r.Measured.Ratio.Overall <= 0 {
			t.Errorf("measured %+v", r)
		}
	}
	if want := []string{"put/put", "get/get", "mset/put", "lmove/put", "job/put"}; !slices.Equal(measured, want) {
		t.Errorf("the loads were %v, not %v", measured, want)
	}
}

func TestBenchGrowth(t *testing.T) {
	t.Setenv("UNDERSTUDY_ELECTION_TIMEOUT", "300ms")
	chart := filepath.Join(t.TempDir(), "growth.svg")
	out := benchmark(t, strings.Fields("growth --nodes 3,4 --loads set,queue --no-rules --rounds 1 --duration 20ms --json --chart "+chart)...)
	rows := clitest.JSONLines[bench.GrowthRow](t, out)
	for i, r := range rows {
		isFirst := i%2 == 0
		if r.PerSecond <= 0 || r.P99 <= 0 || (r.Nodes == 3) != isFirst || (r.RateRatio == 1) != isFirst {
			t.Errorf("measured %+v", r)
		}
		if c := r.PerOperation; c.Messages <= 0 || c.SocketWrites <= 0 || c.Syncs <= 0 || c.Allocations <= 0 {
			t.Errorf("counted %+v for %s", c, r.Load)
		}
	}
	image, err := os.ReadFile(chart)
	if lines := bytes.Count(image, []byte("<polyline")); len(rows) != 14 || lines != 7 {
		t.Errorf("got %d rows and a chart with %d lines, want 14 and 7 (%v)", len(rows), lines, err)
	}
}

func TestBenchPlacement(t *testing.T) {
	t.Setenv("UNDERSTUDY_ELECTION_TIMEOUT", "300ms")
	out := benchmark(t, strings.Fields("growth --placement celery --rounds 1 --duration 20ms --json")...)
	rows := clitest.JSONLines[bench.PlacementRow](t, out)
	if len(rows) != 1 || rows[0].Case != "celery" || rows[0].Ratio <= 0 || rows[0].Against != nil {
		t.Errorf("measured %+v", rows)
	}
}

func TestBenchWriteCost(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux counts the bytes that a process writes")
	}
	rows := clitest.JSONLines[bench.WriteCostRow](t, benchmark(t, "write-cost", "--size=2MiB", "--keys=500", "--partitions=2", "--json"))
	if len(rows) != 2 || rows[0].Written < 1 || rows[0].Written > 3 || rows[1].Written < 16 {
		t.Errorf("%+v", rows)
	}
}

func TestBenchRedis(t *testing.T) {
	if _, err := exec.LookPath("redis-server"); err != nil {
		t.Skip("there is no redis-server")
	}
	out := benchmark(t, strings.Fields("--redis-server redis-server --mix put,script --connections 1 --keys 9 --rounds 1 --duration 1ms --addr "+
		benchtest.MockRedis(t, benchtest.Replies(nil)))...)
	for _, want := range []string{"appendfsync always, copies of a key: 1, partitions: -, processes: 1", "Ratios are relative to redis", "p99.9"} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is not in:\n%s", want, out)
		}
	}
}

func TestBenchFailover(t *testing.T) {
	t.Setenv("UNDERSTUDY_ELECTION_TIMEOUT", "300ms")
	out := benchmark(t, strings.Fields("failover --partitions 1 --rounds 1 --clients 1 --pause 0 --full-load 0 --json")...)
	r := clitest.JSONLines[bench.FailoverReport](t, out)[0]
	if len(r.Rounds) != 1 || r.Rounds[0].Partitions != 1 || r.Rounds[0].Elections == 0 || r.Median <= 0 {
		t.Errorf("measured %+v", r)
	}
}

func TestBenchRestartWrites(t *testing.T) {
	out := benchmark(t, strings.Fields("restart --nodes 1 --partitions 1 --keys 500 --writes 5000 --value-bytes 100 --json")...)
	if rows := clitest.JSONLines[bench.RestartRow](t, out); len(rows) != 1 || rows[0].LogBytes < 5000*100 || rows[0].Reads == 0 {
		t.Errorf("measured %+v", rows)
	}
}

func TestBenchCatchUp(t *testing.T) {
	out := benchmark(t, "catch-up", "--size", "8MiB", "--quiet", "500ms", "--partitions", "4",
		"--serve=--snapshot-every=1", "--json")
	var r bench.CatchUpReport
	if err := json.Unmarshal([]byte(out), &r); err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, p := range r.Phases {
		names = append(names, p.Name)
		if p.Reads.Count == 0 || p.Writes.Count == 0 {
			t.Errorf("nothing was answered in phase %+v", p)
		}
	}
	if quiet := r.Phases[0]; quiet.SameReads.Count == 0 || quiet.SameWrites.Count == 0 { // other phases may be too short for any such command
		t.Errorf("nothing was answered in the partition itself: %+v", quiet)
	}
	if want := []string{"quiet", "filling", "rewriting", "capturing", "restarting", "streaming"}; !slices.Equal(names, want) {
		t.Errorf("the phases were %v, not %v", names, want)
	}
	if r.Snapshot < r.Size || r.CaughtUp == 0 {
		t.Errorf("nothing of that size was fetched: %+v", r)
	}
}

func TestBenchRestart(t *testing.T) {
	out := benchmark(t, "restart", "--nodes", "3", "--keys", "2000", "--partitions", "4", "--snapshot-every", "1", "--json")
	var restarted []int
	for decoder := json.NewDecoder(bytes.NewReader([]byte(out))); decoder.More(); {
		var r bench.RestartRow
		if err := decoder.Decode(&r); err != nil {
			t.Fatal(err)
		}
		if r.Recovered == 0 || r.Reads < r.First || r.CaughtUp < r.Recovered || r.Journal == 0 || r.LogBytes == 0 {
			t.Errorf("measured %+v", r)
		}
		restarted = append(restarted, r.Restarted)
	}
	if !slices.Equal(restarted, []int{1, 3, 1, 3}) {
		t.Errorf("restarted %v nodes", restarted)
	}
}

func TestBenchPartitions(t *testing.T) {
	out := benchmark(t, "partitions", "--partitions", "1", "--to", "3", "--keys", "5000", "--connections", "4", "--pause", "100ms", "--json")
	var steps []string
	for line := range strings.Lines(out) {
		var row bench.ResizeRow
		if err := json.Unmarshal([]byte(line), &row); err != nil {
			t.Fatal(err)
		}
		if changes := strings.HasPrefix(row.Step, "to"); changes != (row.KeysPerSecond > 0) || (changes && row.OperationsPerSecond == 0) {
			t.Errorf("unexpected row %s", line)
		}
		steps = append(steps, row.Step)
	}
	if got := strings.Join(steps, ", "); got != "at 1, to 3, at 3, to 1, at 1" {
		t.Errorf("the steps are %s", got)
	}
}

// The benchmark stops at a wrong value.
func TestBenchMirrors(t *testing.T) {
	skipIfShort(t)
	// Tests that run beside this one can hold up a paced writer, which makes the exit code 1.
	_, out, errs := understudy(t, strings.Fields("bench mirrors --keys 50 --connections 2 --clients 2 --rate 200 --rounds 1 --duration 50ms --json")...)
	rows := clitest.JSONLines[bench.MirrorRow](t, out)
	if len(rows) != 22 {
		t.Fatalf("%d rows: %s", len(rows), errs)
	}
	for _, r := range rows {
		if r.Operations == 0 || (r.FromMemory > 0) != (r.Table == "memory") || (r.Table == "changes" && r.P99 == 0) {
			t.Errorf("measured %+v", r)
		}
	}
	if mirrored := rows[0]; mirrored.WritesPerSecond == 0 || mirrored.Age == 0 || rows[4].Ratio.Overall <= 1 {
		t.Errorf("measured %+v against %+v", mirrored, rows[4])
	}
}

func TestBenchReclaim(t *testing.T) {
	out := benchmark(t, "reclaim", "--generations", "4", "--journal-generation", "2", "--snapshot-every", "1",
		"--partitions", "4", "--json")
	var r bench.ReclaimReport
	if err := json.Unmarshal([]byte(out), &r); err != nil {
		t.Fatal(err)
	}
	last := r.Rows[len(r.Rows)-1]
	if last.Generation < 5 || r.Longest > r.Bound || r.Longest == 0 || last.Nodes[0].Snapshots == 0 {
		t.Errorf("the journal had %d bytes of %d; at last %+v", r.Longest, r.Bound, last)
	}
}

// The benchmark stops at a wrong reply. At this size commands and replies travel in pieces.
func TestBenchLarge(t *testing.T) {
	skipIfShort(t)
	// Tests that run beside this one can cause an election, which makes the exit code 1.
	_, out, errs := understudy(t, "bench", "large", "--percent", "8", "--partitions", "4", "--json")
	var rows []bench.LargeRow
	if err := json.Unmarshal([]byte(out), &rows); err != nil || len(rows) != 14 {
		t.Errorf("%+v, %v: %s", rows, err, errs)
	}
}

func TestBenchMemory(t *testing.T) {
	rows := clitest.JSONLines[bench.MemoryRow](t, benchmark(t, "memory", "--types", "hash", "--elements", "500", "--sizes", "250", "--idle", "0", "--json"))
	if len(rows) != 1 || rows[0].Type != "hash" || rows[0].Usage < 14+8 || rows[0].Usage > 50 {
		t.Errorf("%+v", rows)
	}
}

func TestBenchDriver(t *testing.T) {
	skipIfShort(t)
	for _, c := range []struct{ script, want string }{
		{`echo ready; cat; echo "{\"seconds\": 0.5, \"latencies\": [0.00$2, 0.00$2]}"`, `"operations":2,"perSecond":4,"p50ms":3`},
		{`echo ready; cat; echo '{"seconds": 0.5, "latencies": [1]}'`, "reported 1 of 2 jobs"},
		{`echo ready; cat; echo '{"seconds": 0.5, "latencies": [1, 1]}'; exit 3`, "exit status 3"},
		{`echo no such library >&2`, "no such library"},
	} {
		driver := filepath.Join(t.TempDir(), "driver")
		if err := os.WriteFile(driver, []byte("#!/bin/sh\n"+c.script), 0o700); err != nil {
			t.Fatal(err)
		}
		_, out, errs := understudy(t, strings.Fields("bench --replication-factor 1 --partitions 1 --connections 3 --keys 2 --json --driver "+driver)...)
		if !strings.Contains(out+errs, c.want) {
			t.Errorf("%s: want %s in: %s%s", c.script, c.want, out, errs)
		}
	}
}

// So short a run has no steady state, so it usually reports a drift.
func TestBenchSoak(t *testing.T) {
	skipIfShort(t)
	if runtime.GOOS != "linux" {
		t.Skip("the benchmark needs /proc")
	}
	code, out, errs := understudy(t, strings.Fields("bench soak --duration 4s --window 1s --rate 500 --partitions 2 --space-tolerance 0 --json")...)
	summaries := clitest.JSONLines[struct{ Summary bench.SoakSummary }](t, out)
	if len(summaries) != 5 || strings.Contains(errs, "unexpected") {
		t.Fatalf("exit code %d: %s%s", code, out, errs)
	}
	summary := summaries[4].Summary
	if (code == cli.ExitOK) != (len(summary.Failures) == 0) {
		t.Errorf("exit code %d with the failures %q", code, summary.Failures)
	}
	if w := clitest.JSONLines[bench.SoakWindow](t, out)[1]; w.Restart != "kill 2" || w.Resident[0] == 0 || summary.Increments == 0 {
		t.Errorf("want a restart, resident memory and increments: %s", out)
	}
}

// An exit code of 0 means that no operation has failed.
func TestBenchRolling(t *testing.T) {
	out := benchmark(t, "rolling", "--partitions", "4", "--clients", "3", "--pause", "200ms", "--json")
	var steps []string
	for line := range bytes.Lines([]byte(out)) {
		var r bench.RollingRow
		if err := json.Unmarshal(line, &r); err != nil {
			t.Fatal(err)
		}
		steps = append(steps, r.Step)
		if r.Step == "restart 2" && (r.Operations == 0 || r.Reconnects == 0 || r.Longest == 0) {
			t.Errorf("no client noticed %+v", r)
		}
	}
	if want := []string{"before", "restart 1", "restart 2", "restart 3", "after"}; !slices.Equal(steps, want) {
		t.Errorf("the steps were %v, not %v", steps, want)
	}
}

func TestBenchEviction(t *testing.T) {
	t.Setenv("UNDERSTUDY_ELECTION_TIMEOUT", "300ms")
	out := benchmark(t, strings.Fields("eviction --max-memory 4MiB --value-bytes 1000 --duration 20ms --rounds 1 --json")...)
	r := clitest.JSONLines[bench.EvictionReport](t, out)[0]
	if len(r.Hits) != 3 || len(r.Writes) != 2 {
		t.Fatalf("measured %+v", r)
	}
	for _, row := range r.Hits {
		if row.Resident > r.Keys/3 || row.Percent < 50 {
			t.Errorf("measured %+v with %d keys", row, r.Keys)
		}
	}
}

// The benchmark fails if any case gets an error reply.
func TestBenchCommands(t *testing.T) {
	out := benchmark(t, strings.Fields("commands --sizes 100 --duration 1ms --rounds 1 --json")...)
	if rows := clitest.JSONLines[bench.SweepRow](t, out); len(rows) != len(bench.SweptCommands()) || rows[0].PerSecond <= 0 {
		t.Errorf("want a rate for each of %d commands:\n%s", len(bench.SweptCommands()), out)
	}
}

func TestBenchLatency(t *testing.T) {
	chart := filepath.Join(t.TempDir(), "latency.svg")
	out := benchmark(t, "latency", "--keys=5000", "--type=hash", "--rate=500", "--pause=500ms", "--json", "--chart", chart)
	rows := clitest.JSONLines[bench.LatencyRow](t, out)
	if len(rows) != 7 || rows[1].Reads.Count == 0 || rows[6].Writes.P99 <= 0 {
		t.Errorf("want seven phases with latencies:\n%s", out)
	}
	if svg, _ := os.ReadFile(chart); bytes.Count(svg, []byte("<polyline")) != 2*len(rows) {
		t.Errorf("want two lines for each phase:\n%s", svg)
	}
}
