package main

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// benchmark runs one in this process, with nodes in processes of their own.
func benchmark(t *testing.T, args ...string) (out string) {
	t.Helper()
	if testing.Short() {
		t.Skip("short: starts processes and lets them write for some seconds")
	}
	t.Setenv("UNDERSTUDY_TEST_PROCESS", "1")
	code, out, errs := understudy(t, append([]string{"bench"}, args...)...)
	if code != exitOK {
		t.Fatalf("exit code %d: %s", code, errs)
	}
	return out
}

func jsonLines[T any](t *testing.T, out string) (all []T) {
	t.Helper()
	for line := range strings.Lines(out) {
		var v T
		if err := json.Unmarshal([]byte(line), &v); err != nil {
			t.Fatalf("%v: %s", err, line)
		}
		all = append(all, v)
	}
	return all
}

func TestBenchClusters(t *testing.T) {
	data := t.TempDir()
	t.Setenv("UNDERSTUDY_ELECTION_TIMEOUT", "300ms")
	out := benchmark(t, strings.Fields("--replication-factor 1,3 --partitions 4 --mix 50/50 --connections 3 --pipeline 3 "+
		"--value-bytes 5000 --keys 50 --rounds 1 --duration 20ms --json --data "+data)...)
	servers := jsonLines[struct{ Conditions conditions }](t, out)[0].Conditions.Servers
	if len(servers) != 2 || servers[0].Processes != 1 || servers[1].Processes != 3 || servers[1].Sync != "always" {
		t.Errorf("the servers were %+v", servers)
	}
	cells := jsonLines[cell](t, out)[1:]
	for i, c := range cells {
		if c.CPU <= 0 || (c.CPURatio.Median > 0) != (i >= 2) {
			t.Errorf("measured %+v", c)
		}
	}
	if left, _ := os.ReadDir(data); len(cells) != 4 || len(left) > 0 {
		t.Errorf("%d rows, and %v was left behind", len(cells), left)
	}
}

func TestBenchRedis(t *testing.T) {
	if _, err := exec.LookPath("redis-server"); err != nil {
		t.Skip("there is no redis-server")
	}
	out := benchmark(t, strings.Fields("--redis-server redis-server --mix put --connections 1 --keys 9 --rounds 1 --duration 1ms --addr "+
		mockRedis(t, replies(nil)))...)
	for _, want := range []string{"appendfsync always, copies of a key: 1, partitions: -, processes: 1", "Ratios are to redis", "p99.9"} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is not in:\n%s", want, out)
		}
	}
}

func TestBenchFailover(t *testing.T) {
	t.Setenv("UNDERSTUDY_ELECTION_TIMEOUT", "300ms")
	out := benchmark(t, strings.Fields("failover --partitions 1 --rounds 1 --clients 1 --pause 0 --full-load 0 --json")...)
	r := jsonLines[failoverReport](t, out)[0]
	if len(r.Rounds) != 1 || r.Rounds[0].Partitions != 1 || r.Rounds[0].Elections == 0 || r.Median <= 0 {
		t.Errorf("measured %+v", r)
	}
}

func TestBenchRestartWrites(t *testing.T) {
	out := benchmark(t, strings.Fields("restart --nodes 1 --partitions 1 --keys 500 --writes 5000 --value-bytes 100 --json")...)
	if rows := jsonLines[restartRow](t, out); len(rows) != 1 || rows[0].LogBytes < 5000*100 || rows[0].Reads == 0 {
		t.Errorf("measured %+v", rows)
	}
}

func TestBenchCatchUp(t *testing.T) {
	out := benchmark(t, "catch-up", "--size", "8MiB", "--quiet", "500ms", "--partitions", "4",
		"--serve=--snapshot-every=1", "--json")
	var r catchUpReport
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
	if quiet := r.Phases[0]; quiet.SameReads.Count == 0 || quiet.SameWrites.Count == 0 { // others may be shorter than the time between two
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
		var r restartRow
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

func TestBenchReclaim(t *testing.T) {
	out := benchmark(t, "reclaim", "--generations", "4", "--journal-generation", "2", "--snapshot-every", "1",
		"--partitions", "4", "--json")
	var r reclaimReport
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
	if testing.Short() {
		t.Skip("short: starts processes and lets them write for some seconds")
	}
	t.Setenv("UNDERSTUDY_TEST_PROCESS", "1")
	// Tests that run beside this one can cause an election, which makes the exit code 1.
	_, out, errs := understudy(t, "bench", "large", "--percent", "8", "--partitions", "4", "--json")
	var rows []largeRow
	if err := json.Unmarshal([]byte(out), &rows); err != nil || len(rows) != len((&largeFlags{}).cases()) {
		t.Errorf("%+v, %v: %s", rows, err, errs)
	}
}

func TestBenchMemory(t *testing.T) {
	rows := jsonLines[memoryRow](t, benchmark(t, "memory", "--types", "hash", "--elements", "500", "--sizes", "250", "--json"))
	if len(rows) != 1 || rows[0].Type != "hash" || rows[0].Usage < 14+8 || rows[0].Usage > 50 {
		t.Errorf("%+v", rows)
	}
}

// The exit code says that no operation failed.
func TestBenchRolling(t *testing.T) {
	out := benchmark(t, "rolling", "--partitions", "4", "--clients", "3", "--pause", "200ms", "--json")
	var steps []string
	for line := range bytes.Lines([]byte(out)) {
		var r rollingRow
		if err := json.Unmarshal(line, &r); err != nil {
			t.Fatal(err)
		}
		if steps = append(steps, r.Step); r.Step == "restart 2" && (r.Operations == 0 || r.Reconnects == 0 || r.Longest == 0) {
			t.Errorf("no client noticed %+v", r)
		}
	}
	if want := []string{"before", "restart 1", "restart 2", "restart 3", "after"}; !slices.Equal(steps, want) {
		t.Errorf("the steps were %v, not %v", steps, want)
	}
}
