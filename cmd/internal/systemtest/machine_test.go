package systemtest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/root"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/ring"
)

// A testMachine has a data directory and two ports, and runs serve inside the test's process.
type testMachine struct {
	t              *testing.T
	dir            string
	address, redis string
	security       []string // security flags for all its commands

	log    string // the file with the output of the last start
	cancel context.CancelFunc
	ended  chan struct{}
	code   int
}

func newMachine(t *testing.T) *testMachine {
	skipIfShort(t)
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
	return processes.Loopback(ports[0])
}

func (m *testMachine) changePorts() { m.address, m.redis = unusedAddress(m.t), unusedAddress(m.t) }

// serve starts the node with its addresses.
func (m *testMachine) serve(flags ...string) *testMachine {
	return m.start(append([]string{"--advertise", m.address, "--advertise-redis", m.redis}, flags...)...)
}

// start starts the node without address flags.
func (m *testMachine) start(flags ...string) *testMachine {
	m.log = filepath.Join(m.t.TempDir(), "log")
	out, err := os.Create(m.log)
	if err != nil {
		m.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(m.t.Context())
	ended := make(chan struct{})
	m.cancel, m.ended = cancel, ended
	args := slices.Concat([]string{"serve", "--data-dir", m.dir, "--http", "off"}, m.security, flags)
	go func() {
		defer close(ended)
		defer out.Close()
		m.code = cli.Run(ctx, root.New(), args, out, out)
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
		[]string{"init", "--data-dir", m.dir, "--partitions", "2", "--election-timeout", "500ms"}, m.security, flags)...)
	return code, errs
}

// createCluster runs init, and starts the node as the first member of the new cluster.
func (m *testMachine) createCluster() *testMachine {
	m.t.Helper()
	if code, errs := m.init(); code != cli.ExitOK {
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
			m.t.Fatalf("timed out waiting for %s; the map is %+v, the output\n%s", what, m.storedMap(), m.output())
		}
	}
}

func (m *testMachine) says(text string) *testMachine {
	m.t.Helper()
	m.await(fmt.Sprintf("%q", text), func() bool { return strings.Contains(m.output(), text) })
	return m
}

// fails waits until serve prints a reason and exits, and checks that its exit code is not 0.
func (m *testMachine) fails(reason string) {
	m.t.Helper()
	m.says(reason)
	<-m.ended
	if m.code == cli.ExitOK {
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

// settles waits until the node's stored map has exactly these members, and all replicas are on their assigned nodes.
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

// ask runs a subcommand against the node, and checks that it succeeds and that its output contains want.
func (m *testMachine) ask(want string, args ...string) {
	m.t.Helper()
	code, out, errs := understudy(m.t, slices.Concat(args, m.security, []string{"--addr", m.address, "--timeout", "30s"})...)
	if code != cli.ExitOK || !strings.Contains(out, want) {
		m.t.Fatalf("%q: exit code %d, want %q: %s%s", args, code, want, out, errs)
	}
}

// growCluster creates a cluster with one key, and adds nodes one by one until it has the given size.
func growCluster(t *testing.T, nodes int, security ...string) (all []*testMachine) {
	t.Helper()
	var ids []ring.NodeID
	for i := range nodes {
		m := newMachine(t)
		m.security = security
		if i == 0 {
			m.createCluster().ask("", "put", "k", "kept")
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
