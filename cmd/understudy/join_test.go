package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/actors/tcp/tcptest"
	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/ring"
)

// A testMachine has a data directory and two ports, and runs serve within the process of the test.
type testMachine struct {
	t              *testing.T
	dir            string
	address, redis string
	tls            []string // flags of all its commands

	log    string // the file with the output of the last start
	cancel context.CancelFunc
	ended  chan struct{}
	code   int
}

func newMachine(t *testing.T) *testMachine {
	if testing.Short() {
		t.Skip("short: runs clusters for some seconds")
	}
	m := &testMachine{t: t, dir: t.TempDir()}
	m.changePorts()
	return m
}

func unusedAddress(t *testing.T) string {
	t.Helper()
	ports, err := processes.FreePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	return loopback(ports[0])
}

func (m *testMachine) changePorts() { m.address, m.redis = unusedAddress(m.t), unusedAddress(m.t) }

// serve starts the node with its addresses.
func (m *testMachine) serve(flags ...string) *testMachine {
	return m.start(append([]string{"--advertise", m.address, "--advertise-redis", m.redis}, flags...)...)
}

// start starts the node with its data directory alone.
func (m *testMachine) start(flags ...string) *testMachine {
	m.log = filepath.Join(m.t.TempDir(), "log")
	out, err := os.Create(m.log)
	if err != nil {
		m.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(m.t.Context())
	ended := make(chan struct{})
	m.cancel, m.ended = cancel, ended
	args := slices.Concat([]string{"serve", "--data-dir", m.dir, "--http", "off"}, m.tls, flags)
	go func() {
		defer close(ended)
		defer out.Close()
		m.code = run(ctx, args, out, out)
	}()
	m.t.Cleanup(func() { <-ended })
	return m
}

func (m *testMachine) stop() {
	m.cancel()
	<-m.ended
}

func (m *testMachine) init(flags ...string) (code int, errs string) {
	code, _, errs = understudy(m.t, slices.Concat(
		[]string{"init", "--data-dir", m.dir, "--partitions", "2", "--election-timeout", "500ms"}, m.tls, flags)...)
	return code, errs
}

// found starts the first node of a cluster.
func (m *testMachine) found() *testMachine {
	m.t.Helper()
	if code, errs := m.init(); code != exitOK {
		m.t.Fatal(errs)
	}
	return m.serve().says("node 1 of 1")
}

func (m *testMachine) output() string {
	text, _ := os.ReadFile(m.log)
	return string(text)
}

func (m *testMachine) await(what string, done func() bool) {
	m.t.Helper()
	for end := time.Now().Add(time.Minute); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			m.t.Fatalf("waited in vain for %s; the map is %+v, the output\n%s", what, m.storedMap(), m.output())
		}
	}
}

func (m *testMachine) says(text string) *testMachine {
	m.t.Helper()
	m.await(fmt.Sprintf("%q", text), func() bool { return strings.Contains(m.output(), text) })
	return m
}

// fails waits until serve ends by itself, with that reason.
func (m *testMachine) fails(reason string) {
	m.t.Helper()
	m.says(reason)
	<-m.ended
	if m.code == exitOK {
		m.t.Errorf("exit code 0 after %q", reason)
	}
}

func (m *testMachine) storedMap() ring.Map {
	stored, _ := node.LoadMap(disk.Sealed(m.dir))
	return stored
}

func (m *testMachine) damageMap() {
	files, _ := filepath.Glob(filepath.Join(m.dir, "files", "map-*"))
	for _, file := range files {
		if err := os.Truncate(file, 20); err != nil {
			m.t.Fatal(err)
		}
	}
}

// settles waits until the node knows these members, and all replicas are where they belong.
func (m *testMachine) settles(members ...ring.NodeID) {
	m.t.Helper()
	m.await(fmt.Sprint("the members ", members), func() bool { return isSettled(m.storedMap(), members) })
}

func isSettled(m ring.Map, members []ring.NodeID) bool {
	up := func(member ring.Member, id ring.NodeID) bool {
		return member.ID == id && member.State != ring.Joining && !member.Down
	}
	if !m.Bootstrapped() || len(m.Moves) > 0 || !slices.EqualFunc(m.Members, members, up) {
		return false
	}
	goal, err := directory.Goal(m)
	return err == nil && slices.EqualFunc(m.Owners, goal.Owners, ring.SameNodes) && ring.SameNodes(m.DirectoryOwners, goal.DirectoryOwners)
}

// ask runs a verb against the node, and demands that its output holds a text.
func (m *testMachine) ask(want string, args ...string) {
	m.t.Helper()
	code, out, errs := understudy(m.t, slices.Concat(args, m.tls, []string{"--addr", m.address, "--timeout", "30s"})...)
	if code != exitOK || !strings.Contains(out, want) {
		m.t.Fatalf("%q: exit code %d, want %q: %s%s", args, code, want, out, errs)
	}
}

// growCluster returns a cluster of so many nodes that holds one key.
func growCluster(t *testing.T, nodes int, tls ...string) (all []*testMachine) {
	t.Helper()
	var ids []ring.NodeID
	for i := range nodes {
		m := newMachine(t)
		m.tls = tls
		if i == 0 {
			m.found().ask("", "put", "k", "kept")
		} else {
			m.serve("--join", all[i-1].address).says(fmt.Sprintf("node %d of", i+1))
		}
		all, ids = append(all, m), append(ids, ring.NodeID(i+1))
	}
	for _, m := range all {
		m.settles(ids...)
	}
	return all
}

func TestInitRace(t *testing.T) {
	t.Parallel()
	all := []*testMachine{newMachine(t), newMachine(t), newMachine(t)}
	seeds := all[0].address + "," + all[1].address + "," + all[2].address
	health := unusedAddress(t)
	all[0].serve("--join", seeds, "--http", health).says("waiting for a cluster")
	all[1].serve("--join", seeds).says("waiting for a cluster")
	for path, want := range map[string]int{"/livez": http.StatusOK, "/readyz": http.StatusServiceUnavailable} {
		if r, err := http.Get("http://" + health + path); err != nil || r.Body.Close() != nil || r.StatusCode != want {
			t.Errorf("%s of a process that waits: %v, %v", path, r, err)
		}
	}
	alias := strings.Replace(all[0].address, "127.0.0.1", "localhost", 1)
	if code, errs := all[0].init("--join", seeds+","+alias, "--expect", "3", "--timeout", "1ms"); code != exitFailure || !strings.Contains(errs, "only 2 of the 3") {
		t.Fatalf("while a machine is missing: exit code %d, %s", code, errs)
	}

	all[2].serve("--join", seeds).says("waiting for a cluster")
	if code, _, errs := understudy(t, "node", "list", "--wait", "1ms", "--addr", all[2].address); code != exitFailure || !strings.Contains(errs, "not part of a cluster") {
		t.Errorf("a short wait for a node without a cluster: exit code %d, %s", code, errs)
	}
	codes := make([]int, len(all))
	var inits sync.WaitGroup
	inits.Go(func() {
		if code, _, errs := understudy(t, "node", "list", "--wait", "1m", "--expect", "3", "--addr", all[2].address); code != exitOK {
			t.Errorf("a wait that begins before init: exit code %d, %s", code, errs)
		}
	})
	for i, m := range all {
		inits.Go(func() { codes[i], _ = m.init("--join", seeds, "--expect", "3") })
	}
	inits.Wait()
	slices.Sort(codes)
	if !slices.Equal(codes, []int{exitOK, exitFailure, exitFailure}) {
		t.Fatalf("three inits at once end with %v", codes)
	}
	for _, m := range all {
		m.settles(1, 2, 3)
	}
	for m, want := range map[*testMachine]string{all[0]: "init is not needed", newMachine(t): "a cluster already exists"} {
		if code, errs := m.init("--join", seeds, "--expect", "0"); code != exitFailure || !strings.Contains(errs, want) {
			t.Errorf("a later init: exit code %d, %s; want %q", code, errs, want)
		}
	}
}

func TestJoinRefusals(t *testing.T) {
	t.Parallel()
	ours, theirs := newMachine(t).found(), newMachine(t).found()
	for want, flags := range map[string][]string{
		`is named "understudy", not "staging"`: {"--cluster", "staging"},
		"includes nodes of two clusters":       {"--join", theirs.address},
		"differs from the cluster's 500ms":     {"--election-timeout", "2s"},
		"lower --heartbeat":                    {"--heartbeat", "1s"},
		"the cluster has no node 7":            {"--replace", "7"},
		"another process is answering":         {"--advertise", ours.address, "--listen", unusedAddress(t)},
		"address already in use":               {"--listen-redis", ours.redis},
	} {
		newMachine(t).serve(append(flags, "--join", ours.address)...).fails(want)
	}
	if m := ours.storedMap(); m.NextID != 2 {
		t.Errorf("a process that was refused got an id: %+v", m)
	}

	twin := newMachine(t)
	ours.settles(1)
	ours.stop()
	if err := os.CopyFS(twin.dir, os.DirFS(ours.dir)); err != nil {
		t.Fatal(err)
	}
	ours.start("--node", "2").fails("belongs to node 1")
	ours.start("--join", theirs.address).says("a node with a different cluster ID")
	twin.serve().fails("node 1 is already running")
	ours.ask("", "put", "k", "v")
}

func TestLostVolume(t *testing.T) {
	t.Parallel()
	all := growCluster(t, 3)
	lost, volume := all[0], all[0].dir
	lost.stop()
	lost.dir = t.TempDir()
	lost.serve("--join", lost.address+","+all[1].address).says("as node 4, replacing node 1")
	lost.settles(2, 3, 4)
	lost.ask("kept", "get", "k")

	for _, m := range all {
		m.settles(2, 3, 4)
	}
	for _, m := range all {
		m.stop() // so that node 1 can start, and is dialled no more
	}
	found := newMachine(t)
	found.dir = volume
	found.serve().says("node 1 of 3")
	all[1].start()
	found.fails("delete its data directory")
	found.serve().fails("delete its data directory")
	if strings.Contains(found.output(), "Redis clients at") {
		t.Error("a removed node starts although a member can be asked")
	}
}

func TestReplaceRunningNode(t *testing.T) {
	t.Parallel()
	old, next := growCluster(t, 1)[0], newMachine(t)
	next.serve("--join", old.address, "--replace", "1").settles(2)
	old.fails("delete its data directory")
	old.start().fails("delete its data directory")
	next.ask("kept", "get", "k")
}

// With TLS. Node 1 is told no other address, and the others only that of node 1.
func TestAllAddressesChange(t *testing.T) {
	t.Parallel()
	all := growCluster(t, 3, certified(t, tcptest.NewAuthority(t)).arguments()...)
	for _, m := range all {
		m.stop()
	}
	all[0].changePorts()
	all[1].address, all[2].address = all[2].address, all[1].address
	for _, m := range all {
		m.serve("--join", all[0].address, "--zone", "west")
	}
	for _, m := range all {
		m.await("the new addresses", func() bool {
			return slices.EqualFunc(m.storedMap().Members, all, func(got ring.Member, want *testMachine) bool {
				return got.Address == want.address && got.Redis == want.redis && got.Zone == "west"
			})
		})
	}
	all[0].stop()
	all[2].ask("kept", "get", "k")
}

// Of two nodes one moves, so the directory has no majority until the other was told directly.
func TestOriginalOfMovedNode(t *testing.T) {
	t.Parallel()
	all, moved := growCluster(t, 2), newMachine(t)
	all[1].stop()
	if err := os.CopyFS(moved.dir, os.DirFS(all[1].dir)); err != nil {
		t.Fatal(err)
	}
	moved.serve()
	all[0].await("the new address", func() bool {
		m, _ := all[0].storedMap().Member(2)
		return m.Address == moved.address
	})
	all[1].start().fails("node 2 is already running")
	moved.ask("", "put", "k", "by both")
	moved.stop()
	all[1].start().fails("older copy")
}

func TestChangeElectionTimeout(t *testing.T) {
	t.Parallel()
	first := growCluster(t, 1)[0]
	first.stop()
	first.start("--election-timeout", "700ms")
	newMachine(t).serve("--join", first.address).settles(1, 2)
	first.stop()
	first.start().says("node 1 of 2").ask("", "put", "k", "by both")
}

func TestDamagedMap(t *testing.T) {
	t.Parallel()
	all := growCluster(t, 2)
	m := all[1]
	m.stop()
	m.damageMap()
	m.start().fails("Start the node with --join")
	m.start("--join", newMachine(t).found().address).says("no node in --join has the map").stop()
	m.start("--join", all[0].address).says("node 2 of 2").ask("", "put", "k", "by both")
	m.settles(1, 2)
}

func TestMembersGrow(t *testing.T) {
	t.Parallel()
	founder := newMachine(t)
	flags := []string{"--node", "1", "--partitions", "2", "--members", "1=" + founder.address + "/" + founder.redis}
	founder.start(flags...)
	newMachine(t).serve("--join", founder.address).settles(1, 2)
	founder.says("no longer match --members").stop()
	founder.start(flags...).says("node 1 of 2").ask("", "put", "k", "by both")
	founder.stop()
	founder.damageMap()
	founder.start(flags...).says("the cluster map is damaged").settles(1, 2)
	founder.ask("by both", "get", "k")
}

func TestWrongAdvertise(t *testing.T) {
	t.Parallel()
	first, second := newMachine(t).found(), newMachine(t)
	second.serve("--join", first.address, "--listen", second.address, "--advertise", unusedAddress(t))
	second.says("other nodes cannot reach it").stop()
	second.serve().settles(1, 2)
}

func TestDevOutlivesRemovedNode(t *testing.T) {
	if testing.Short() {
		t.Skip("short: moves replicas for some seconds")
	}
	t.Parallel()
	f := devFlags{nodes: 2, port: devPort(t), data: t.TempDir(), partitions: 2, replication: 1, settings: defaults()}
	for _, start := range []string{"first", "second"} {
		err := devClusterOf(t, f, func(c *client.Client, _ string) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			for removed := false; ctx.Err() == nil && !(removed && processes.IsFree(f.port+1)); sleep(ctx, 250*time.Millisecond) {
				m, _ := c.Admin(ctx, directory.Command{Kind: directory.Remove, Nodes: []ring.NodeID{2}})
				removed = m.WasRemoved(2)
			}
			if err := c.Put(ctx, "k", nil); err != nil {
				t.Errorf("%s start: %v", start, err)
			}
		})
		if err != nil {
			t.Fatalf("%s start: %v", start, err)
		}
	}
}

func TestJoinWrongUse(t *testing.T) {
	for args, want := range map[string]string{
		"serve":                                "create a cluster with 'understudy init'",
		"serve --node 2":                       "--members is missing",
		"serve --join 127.0.0.1:1":             "--advertise is missing",
		"serve --join 127.0.0.1":               "write 127.0.0.1:7100",
		"serve --advertise 0.0.0.0:1":          "is a wildcard address",
		"serve --advertise 127.0.0.1:7000":     "different ports",
		"serve --zone a\x1b[2J":                "use printable text",
		"serve --members 1=a:1/a:2 --join a:1": "omit --members and --node",
		"init --join 127.0.0.1:1":              "--expect is missing",
		"init --expect 3":                      "--join is missing",
		"init --partitions 0":                  "partitions",
		"init --replication-factor 1000":       "choose 1 to",
		"init --grace 0s":                      "choose 1s or more",
	} {
		code, _, errs := understudy(t, append(strings.Fields(args), "--data-dir", t.TempDir())...)
		if code != exitUsage || !strings.Contains(errs, want) {
			t.Errorf("%q: exit code %d, %q; want 2 and %q", args, code, errs, want)
		}
	}
}
