package systemtest

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/root"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/plan"
)

// TestElasticProcesses upgrades a released cluster, and then adds, replaces, drains and restarts nodes under load. No
// call of the Go client may fail, and the Redis clients check their transactions.
func TestElasticProcesses(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	r := releasedCluster(t, 6)
	r.command(1, "upgrade", "--wait", "1m")
	r.writers = startPacedWriters(t, r.localCluster, 1, 5*time.Millisecond)
	defer r.writers.stop()
	healed, reports := make(chan struct{}), make(chan blackbox.Report, 1)
	go func() {
		reports <- blackbox.Run(t.Context(), blackbox.Config{
			Cluster: r, Workloads: []string{"appends"}, Healed: healed, Pause: 50 * time.Millisecond,
			Conditions: blackbox.ConditionsOf(plan.Plan{}),
			Faults:     func() driver.Faults { return driver.Faults{Lost: r.Redis[1:2]} }, // node 2 is replaced below
		})
	}()

	r.join(4)
	r.join(5)
	r.settle("joined two", 1, 2, 3, 4, 5)

	r.kill(2)
	r.join(6, "--replace", "2")
	members := []ring.NodeID{1, 3, 4, 5, 6}
	r.settle("replaced one", members...)

	r.command(4, "node", "drain", "1", "3", "--wait")
	if held := r.settle("drained two", members...).Held(); held[1]+held[3] > 0 {
		t.Errorf("nodes 1 and 3 are drained, and the nodes hold %v", held)
	}

	for _, id := range members {
		r.End(int(id-1), syscall.SIGTERM)
		r.serve(id) // with nothing but its data directory
	}
	r.settle("restarted each", members...)

	r.writers.stop()
	close(healed)
	if report := <-reports; len(report.Violations)+len(report.Vacuous) > 0 {
		t.Errorf("the Redis clients found %v, and missed %q", report.Violations, report.Vacuous)
	}
	if len(r.writers.failed) > 0 {
		t.Errorf("calls of the Go client failed: %v", r.writers.failed)
	}
	waitUntil(t, r.localCluster, "all replicas agree", whole)
	r.kill(1)
	r.kill(3)
	for key, want := range releasedValues() {
		if got, _, err := r.client.Get(t.Context(), key); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("%q has %d bytes, want %d: %v", key, len(got), len(want), err)
		}
	}
	r.writers.readBack(t)
}

// An elasticCluster is a cluster whose members change. Node N is process N-1.
type elasticCluster struct {
	*localCluster
	t         *testing.T
	client    *client.Client
	addresses []string
	writers   *writers
}

// Nodes implements [blackbox.Cluster]. It includes the nodes that have not joined yet, which refuse connections.
func (r *elasticCluster) Nodes() (nodes []blackbox.Node) {
	for _, address := range r.Redis {
		nodes = append(nodes, blackbox.Node{Address: address, ReplicaAddress: address})
	}
	return nodes
}

// Dial implements [blackbox.Cluster].
func (r *elasticCluster) Dial(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// releasedCluster starts three nodes on the released data, and reserves addresses for the given total of nodes.
func releasedCluster(t *testing.T, nodes int) *elasticCluster {
	logs, err := os.Create(filepath.Join(t.TempDir(), "logs"))
	if err != nil {
		t.Fatal(err)
	}
	p := &localCluster{
		Data: t.TempDir(), Errors: logs, Commands: make([]*exec.Cmd, nodes),
		Flags: []string{"--cluster", "dev", "--partitions", "4", "--snapshot-every", "1", "--journal-generation", "4", "--log-level", "warn"},
	}
	t.Cleanup(func() {
		p.Stop()
		logs.Close()
		text, _ := os.ReadFile(logs.Name())
		if t.Failed() {
			t.Logf("the end of what the nodes logged:\n%s", text[max(0, len(text)-8000):])
		}
	})
	if p.Program, err = os.Executable(); err != nil {
		t.Fatal(err)
	}
	r := &elasticCluster{localCluster: p, t: t}
	for range nodes {
		r.addresses, p.Redis = append(r.addresses, unusedAddress(t)), append(p.Redis, unusedAddress(t))
	}
	unpack(t, filepath.Join("testdata", "released-fdaae1f.tar.gz"), p.Data)
	for i := range 3 {
		p.Members = append(p.Members, fmt.Sprintf("%d=%s/%s", i+1, r.addresses[i], p.Redis[i]))
	}
	for i := range p.Members {
		if err := os.Rename(nodeDir(p.Data, ring.NodeID(i+1)), p.Dir(i)); err != nil {
			t.Fatal(err)
		}
		if err := p.Start(i); err != nil {
			t.Fatal(err)
		}
	}
	r.command(1, "ready", "--wait", "1m")
	if r.client, err = p.Dial(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.client.Close() })
	return r
}

func (r *elasticCluster) join(id ring.NodeID, flags ...string) {
	r.t.Helper()
	r.serve(id, append(flags, "--join", strings.Join(r.addresses[:3], ","), "--advertise", r.addresses[id-1], "--advertise-redis", r.Redis[id-1])...)
}

func (r *elasticCluster) kill(id ring.NodeID) { r.End(int(id-1), syscall.SIGKILL) }

// serve starts a node, and waits until it is ready.
func (r *elasticCluster) serve(id ring.NodeID, flags ...string) {
	r.t.Helper()
	if err := r.StartWith(int(id-1), flags...); err != nil {
		r.t.Fatal(err)
	}
	r.command(id, "ready", "--wait", "1m")
}

// command runs a subcommand against a node, and fails the test unless it succeeds.
func (r *elasticCluster) command(id ring.NodeID, args ...string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), 2*time.Minute)
	defer cancel()
	var out, errs bytes.Buffer
	if code := cli.Run(ctx, root.New(), append(args, "--addr", r.addresses[id-1]), &out, &errs); code != cli.ExitOK {
		r.t.Fatalf("%q at node %d: exit code %d: %s%s", args, id, code, &out, &errs)
	}
}

// settle waits until the cluster has exactly these members, no replica has to move, and more writes have succeeded.
func (r *elasticCluster) settle(step string, members ...ring.NodeID) (m ring.Map) {
	r.t.Helper()
	var err error
	for end := time.Now().Add(time.Minute); !isSettled(m, members); time.Sleep(100 * time.Millisecond) {
		m, err = r.client.Admin(r.t.Context(), directory.Command{})
		if time.Now().After(end) {
			r.t.Fatalf("%s: the cluster does not settle: %+v, %v", step, m, err)
		}
	}
	r.writers.waitFor(r.t, 20)
	return m
}
