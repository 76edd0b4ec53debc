package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/ring"
)

// mockLock is held while any mock answers.
var mockLock sync.Mutex

// mockRedis answers commands by a function, and returns its address.
func mockRedis(t *testing.T, answer func(words []string) string) string {
	t.Helper()
	l, err := net.Listen("tcp", loopback(0))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	serve := func(c net.Conn) {
		defer c.Close()
		for r := bufio.NewReader(c); ; {
			var n int
			if _, err := fmt.Fscanf(r, "*%d\n", &n); err != nil {
				return
			}
			words := make([]string, n)
			for i := range words {
				fmt.Fscanf(r, "$%d\n", &n)
				word := make([]byte, n+2)
				io.ReadFull(r, word)
				words[i] = string(word[:n])
			}
			mockLock.Lock()
			reply := answer(words)
			mockLock.Unlock()
			io.WriteString(c, reply)
		}
	}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go serve(c)
		}
	}()
	return l.Addr().String()
}

// replies answers by the name of a command, and all others with OK.
func replies(byName map[string]string) func([]string) string {
	return func(words []string) string { return cmp.Or(byName[words[0]], "+OK\r\n") }
}

func bulkLines(lines ...string) string {
	return string(appendBulk(nil, []byte(strings.Join(lines, "\r\n"))))
}

const briefBench = "bench --mix put --connections 4 --keys 100 --duration 1ms --rounds 1 "

func TestBenchAlternates(t *testing.T) {
	var order []string
	server := func(name string) string {
		return mockRedis(t, func(words []string) string {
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
	mockLock.Lock()
	defer mockLock.Unlock()
	if got := strings.Join(order, ""); code != exitOK || got != "AB"+"ABA" || !strings.Contains(errs, "key:0 to key:99 at "+a) {
		t.Errorf("exit code %d; filling and turns went %s: %s", code, got, errs)
	}
}

func TestBenchReleasedJSON(t *testing.T) {
	_, out, errs := understudy(t, strings.Fields(briefBench+"--json --addr "+mockRedis(t, replies(nil)))...)
	rows := jsonLines[map[string]any](t, out)
	for _, field := range strings.Fields("mix connections pipeline operations perSecond p50ms p99ms") {
		if len(rows) != 1 || rows[0][field] == nil {
			t.Errorf("no single row with %s: %s%s", field, out, errs)
		}
	}
}

// The mocks refuse keys that they do not lead, as a Redis Cluster does.
func TestBenchAsksLeaders(t *testing.T) {
	var nodes []string
	node := func(first, last uint16) string {
		address := mockRedis(t, func(words []string) string {
			if words[0] == "SET" {
				if slot := ring.Slot([]byte(words[1])); slot < first || slot > last {
					return "-MOVED\r\n"
				}
			}
			return replies(map[string]string{"INFO": bulkLines("cluster_enabled:1"), "CLUSTER": bulkLines(nodes...)})(words)
		})
		mockLock.Lock()
		defer mockLock.Unlock()
		nodes = append(nodes, fmt.Sprintf("id %s@0 master - 0 0 1 connected %d %d-%d", address, first, first+1, last))
		return address
	}
	small, large := node(0, 4095), node(4096, 16383)
	if code, _, errs := understudy(t, strings.Fields(briefBench+"--addr "+small)...); code != exitOK {
		t.Errorf("exit code %d: %s", code, errs)
	}
	routes, err := side{&target{addresses: []string{small}}, leaderKnown}.routes(t.Context(), workload{Connections: 8, Keys: 1000})
	count := map[string]int{}
	for _, r := range routes {
		count[r.address]++
	}
	if err != nil || count[small] != 2 || count[large] != 6 {
		t.Errorf("a quarter and three quarters of the slots got the connections %v: %v", count, err)
	}
}

func TestBenchBackgroundWork(t *testing.T) {
	rewriting, children := 0, 0 // a write starts a rewrite, which ends after some looks
	other := &target{addresses: []string{mockRedis(t, func(words []string) string {
		if words[0] == "SET" {
			rewriting = 3
		} else if slices.Contains(words, "persistence") {
			if rewriting--; rewriting == 0 {
				children += 7
			}
		}
		return bulkLines("used_cpu_user:1.5", fmt.Sprint("used_cpu_sys_children:", children), fmt.Sprint("aof_rewrite_in_progress:", min(rewriting, 1)))
	})}}
	other.watch(t.Context())
	got, err := side{other, anyNode}.turn(t.Context(), workload{Mix: "put", Connections: 1, Pipeline: 1, Keys: 1}, 0)
	if err != nil || got.cpu != 7 || !got.idle {
		t.Errorf("a rewrite of 7 CPU seconds was counted as %+v: %v", got, err)
	}
}

func TestBenchRatios(t *testing.T) {
	other, ours := &target{}, &target{}
	b := benchRun{targets: []*target{other, ours}, sides: []side{{other, anyNode}, {ours, leaderKnown}}}
	of := func(operations ...int) (turns []turn) {
		for _, n := range operations {
			turns = append(turns, turn{operations: n * 100_000, took: time.Second, cpu: 2})
		}
		return turns
	}
	c := b.cells(workload{}, [][]turn{of(8, 2, 4, 2), of(2, 1, 1, 4)})[1]
	if c.Ratio != (ratio{0.5, spread{0.375, 0.25, 2}}) || c.CPURatio.String() != "2.00 (0.50-4.00)" || c.PerSecond != 200_000 || c.CPU != 1 || c.BusyTurns != 4 {
		t.Errorf("summed up as %+v", c)
	}
}

func TestBenchFairness(t *testing.T) {
	for _, c := range []struct{ info, sync, want, not string }{
		{"connected_slaves:0", "always", "has no replicas", "before they are on disk"},
		{"connected_slaves:2", "always", "does not wait for its replicas", "has no replicas"},
		{"aof_enabled:1", "always", "All sync", "another machine"},
		{"aof_enabled:1", "everysec", "before they are on disk", "All sync"},
		{"aof_enabled:0", "always", "before they are on disk", "All sync"},
		{"", "", "does not tell whether it syncs", "All sync"},
		{"redis_version:7\x1b[2J", "\x1b[2J", "does not tell its CPU", "\x1b"},
	} {
		address := mockRedis(t, replies(map[string]string{"INFO": bulkLines(c.info), "CONFIG": "*2\r\n" + bulkLines("appendfsync") + bulkLines(c.sync)}))
		b := benchRun{rounds: 1, targets: []*target{{facts: facts{Sync: "always", Majority: true, Copies: 3, Processes: 3, Local: true}}}}
		if err := b.add(t.Context(), &target{addresses: []string{address}}, nil); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		(&benchTable{out: &out, compares: true}).begin(b.conditions())
		if !strings.Contains(out.String(), c.want) || strings.Contains(out.String(), c.not) {
			t.Errorf("%q:\n%s", c, &out)
		}
	}
}

func TestBenchErrors(t *testing.T) {
	sharded := bulkLines("cluster_enabled:1")
	for _, c := range []struct {
		flags   string
		replies map[string]string
		code    int
		want    string
	}{
		{"--against=", nil, exitUsage, "--against"},
		{"--routing nearest", nil, exitUsage, "choose any, leader"},
		{"--partitions 1,64", nil, exitUsage, "leave out --addr"},
		{"--replication-factor 5 --nodes 3", nil, exitUsage, "--nodes 3: choose 5 to 9"},
		{"--rounds 0", nil, exitUsage, "--rounds 0"},
		{"--redis-server " + filepath.Join(t.TempDir(), "absent"), nil, exitFailure, "no such file"},
		{"", map[string]string{"GET": "-NOAUTH\r\n"}, exitFailure, "--password-file"},
		{"", map[string]string{"SET": "-READONLY\r\n"}, exitFailure, "READONLY"},
		{"--mix get", map[string]string{"GET": "-LOADING\r\n"}, exitFailure, "LOADING"},
		{"", map[string]string{"INFO": sharded, "CLUSTER": "$9999999999\r\n"}, exitFailure, "$9999999999"},
		{"", map[string]string{"INFO": sharded, "CLUSTER": bulkLines("id")}, exitFailure, "describes no node"},
		{"", map[string]string{"INFO": sharded, "CLUSTER": bulkLines("id :0 myself - 0 0 1 connected 0-16384")}, exitFailure, "no range"},
		{"", map[string]string{"INFO": sharded, "CLUSTER": bulkLines("id :0 myself - 0 0 1 connected")}, exitFailure, "no node leads"},
	} {
		code, _, errs := understudy(t, strings.Fields(briefBench+c.flags+" --addr "+mockRedis(t, replies(c.replies)))...)
		if code != c.code || !strings.Contains(errs, c.want) {
			t.Errorf("%+v: exit code %d: %s", c, code, errs)
		}
	}
}

func TestBenchOutlivesBrokenSocket(t *testing.T) {
	server := mockRedis(t, func(words []string) string {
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
	code := run(t.Context(), strings.Fields(briefBench+"--duration 1m --addr "+mockRedis(t, replies(nil))), writer, &errs)
	if code != exitFailure || !strings.Contains(errs.String(), io.ErrClosedPipe.Error()) {
		t.Errorf("exit code %d: %s", code, &errs)
	}
}

func TestBenchInterrupted(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	silent := &target{addresses: []string{mockRedis(t, func([]string) string {
		interrupt()
		return ""
	})}}
	_, err := side{silent, anyNode}.turn(ctx, workload{Mix: "get", Connections: 2, Pipeline: 1, Keys: 1}, time.Hour)
	if !errors.Is(err, net.ErrClosed) {
		t.Errorf("the turn ended with %v", err)
	}
}

func TestBenchKeys(t *testing.T) {
	for given, want := range map[string][]int{
		"":            {262_144, 1024, 64},
		"keys":        {1_000_000, 1024, 64},
		"connections": {262_144},
	} {
		f := benchFlags{redisServer: "any", keys: 1_000_000, valueBytes: 256, mixes: []string{"put"}, connections: []int{1}}
		f.given = func(flag string) bool { return flag == given }
		var keys []int
		for _, w := range f.workloads() {
			keys = append(keys, w.Keys)
		}
		if keys = slices.Compact(keys); !slices.Equal(keys, want) {
			t.Errorf("given %q the loads have %v keys, not %v", given, keys, want)
		}
	}
}

// An instantConn answers before it is asked.
type instantConn struct{ net.Conn }

func (instantConn) Write(b []byte) (int, error) { return len(b), nil }
func (instantConn) Read(b []byte) (int, error)  { return copy(b, "+OK\r\n$10\r\n0123456789\r\n"), nil }

func TestGeneratorAllocations(t *testing.T) {
	for _, size := range []int{256, mib} {
		c := loadConn{
			workload: workload{Pipeline: 16, Keys: 100_000}, reads: 50, value: make([]byte, size),
			conn: &redisConn{Conn: instantConn{}, replies: bufio.NewReader(instantConn{})},
		}
		var err error
		n := testing.AllocsPerRun(100, func() {
			c.encode()
			err = c.exchange()
		})
		if n > 0 || err != nil {
			t.Errorf("%v allocations for a pipeline with values of %d bytes: %v", n, size, err)
		}
	}
}
