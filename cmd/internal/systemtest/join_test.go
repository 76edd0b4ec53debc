package systemtest

import (
	"context"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors/tcp/tcptest"
	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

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
	if code, errs := all[0].init("--join", seeds+","+alias, "--expect", "3", "--timeout", "1ms"); code != cli.ExitFailure || !strings.Contains(errs, "only 2 of the 3") {
		t.Fatalf("while a machine is missing: exit code %d, %s", code, errs)
	}

	all[2].serve("--join", seeds).says("waiting for a cluster")
	if code, _, errs := understudy(t, "node", "list", "--wait", "1ms", "--addr", all[2].address); code != cli.ExitFailure || !strings.Contains(errs, "not part of a cluster") {
		t.Errorf("a short wait for a node without a cluster: exit code %d, %s", code, errs)
	}
	codes := make([]int, len(all))
	var inits sync.WaitGroup
	inits.Go(func() {
		if code, _, errs := understudy(t, "node", "list", "--wait", "1m", "--expect", "3", "--addr", all[2].address); code != cli.ExitOK {
			t.Errorf("a wait that begins before init: exit code %d, %s", code, errs)
		}
	})
	for i, m := range all {
		inits.Go(func() { codes[i], _ = m.init("--join", seeds, "--expect", "3") })
	}
	inits.Wait()
	slices.Sort(codes)
	if !slices.Equal(codes, []int{cli.ExitOK, cli.ExitFailure, cli.ExitFailure}) {
		t.Fatalf("three inits at once end with %v", codes)
	}
	for _, m := range all {
		m.settles(1, 2, 3)
	}
	for m, want := range map[*testMachine]string{all[0]: "init is not needed", newMachine(t): "a cluster already exists"} {
		if code, errs := m.init("--join", seeds, "--expect", "0"); code != cli.ExitFailure || !strings.Contains(errs, want) {
			t.Errorf("a later init: exit code %d, %s; want %q", code, errs, want)
		}
	}
}

func TestJoinRefusals(t *testing.T) {
	t.Parallel()
	ours, theirs := newMachine(t).createCluster(), newMachine(t).createCluster()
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
		m.stop() // so that the removed node 1 can start without hearing from a member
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

// All nodes restart on new addresses, with TLS. Each is given only the address of node 1.
func TestAllAddressesChange(t *testing.T) {
	t.Parallel()
	all := growCluster(t, 3, certified(t, tcptest.NewAuthority(t)).Arguments()...)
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

// One of two nodes moves to a new address. The directory group has no majority until the other node has learned that
// address directly.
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
	m.start("--join", newMachine(t).createCluster().address).says("no node in --join has the map").stop()
	m.start("--join", all[0].address).says("node 2 of 2").ask("", "put", "k", "by both")
	m.settles(1, 2)
}

func TestMembersGrow(t *testing.T) {
	t.Parallel()
	initial := newMachine(t)
	flags := []string{"--node", "1", "--partitions", "2", "--members", "1=" + initial.address + "/" + initial.redis}
	initial.start(flags...)
	newMachine(t).serve("--join", initial.address).settles(1, 2)
	initial.says("no longer match --members").stop()
	initial.start(flags...).says("node 1 of 2").ask("", "put", "k", "by both")
	initial.stop()
	initial.damageMap()
	initial.start(flags...).says("the cluster map is damaged").settles(1, 2)
	initial.ask("by both", "get", "k")
}

func TestWrongAdvertise(t *testing.T) {
	t.Parallel()
	first, second := newMachine(t).createCluster(), newMachine(t)
	second.serve("--join", first.address, "--listen", second.address, "--advertise", unusedAddress(t))
	second.says("other nodes cannot reach it").stop()
	second.serve().settles(1, 2)
}

func TestDevOutlivesRemovedNode(t *testing.T) {
	t.Parallel()
	f := devOptions{nodes: 2, port: devPort(t), data: t.TempDir(), partitions: 2, replication: 1}
	for _, start := range []string{"first", "second"} {
		err := devClusterOf(t, f, func(c *client.Client, _ string) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			for removed := false; ctx.Err() == nil && !(removed && processes.IsFree(f.port+1)); cli.Sleep(ctx, 250*time.Millisecond) {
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

// The only node is replaced by a new node, while a client that is connected to the first node stays idle.
func TestNodeVerbsMoveWholeCluster(t *testing.T) {
	t.Parallel()
	first, second := growCluster(t, 1)[0], newMachine(t)
	idle, err := client.New(t.Context(), client.Config{
		Addresses: []string{first.address, second.address}, Timeout: 30 * time.Second, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer idle.Close()
	first.ask("the upgrade is complete", "upgrade", "--wait", "1m")
	first.ask("1h0m0s", "settings", "--replication-factor", "1", "--grace", "1h")
	second.serve("--join", first.address).ask("ready", "ready", "--wait", "1m")
	first.ask("removed node 1", "node", "remove", first.address, "--wait", "1m")
	first.says("was removed").stop()
	second.ask(`"done":true`, "node", "list", "--json", "--wait", "1m")
	if value, _, err := idle.Get(t.Context(), "k"); string(value) != "kept" {
		t.Errorf("the client reads %q: %v", value, err)
	}
}

func TestUnnamedClusterStillOpens(t *testing.T) {
	m := newMachine(t)
	flags := []string{"--node", "1", "--partitions", "1", "--members", "1=" + m.address + "/" + m.redis}
	m.start(append(flags, "--cluster", "")...).says("node 1 of 1").stop()
	t.Setenv("UNDERSTUDY_CLUSTER", "")
	m.start(flags...).says("node 1 of 1")
}
