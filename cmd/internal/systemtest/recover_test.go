package systemtest

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
	"github.com/understudy-kv/understudy/kv/recovery"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/store"
)

// recoverPods takes stopped pods through all steps of a recovery that may lose data.
func recoverPods(t *testing.T, survivors ...*pod) (plan recovery.Plan, description string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "plan.json")
	args := []string{"recover", "plan", "--out", file}
	for _, p := range survivors {
		report := filepath.Join(t.TempDir(), "report.json")
		p.exec(cli.ExitOK, "intact", "recover", "inspect", "--out", report)
		args = append(args, report)
	}
	description = survivors[0].exec(cli.ExitOK, "Next, run on each survivor", args...)
	t.Log("\n" + description)
	plan, err := recovery.ReadPlan(strings.NewReader(survivors[0].exec(cli.ExitOK, "", append(args, "--json")...)))
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range survivors {
		p.exec(cli.ExitUsage, "add --accept-loss", "recover", "apply", file)
		p.exec(cli.ExitOK, "now belongs to the new cluster", "recover", "apply", file, "--accept-loss")
		p.exec(cli.ExitOK, "restored to its state before the recovery", "recover", "undo")
		p.exec(cli.ExitOK, `"changed": true`, "recover", "apply", file, "--accept-loss", "--json")
		p.exec(cli.ExitOK, "already", "recover", "apply", file, "--accept-loss")
	}
	return plan, description
}

func (p *pod) dial() *client.Client {
	p.t.Helper()
	secret, err := client.NewSecret(oldSecret)
	if err != nil {
		p.t.Fatal(err)
	}
	c, err := client.New(p.t.Context(), client.Config{Addresses: []string{p.address}, Secret: secret})
	if err != nil {
		p.t.Fatal(err)
	}
	return c
}

// holds checks that the keys have these values. A nil value stands for a missing key.
func (p *pod) holds(values map[string][]byte) {
	p.t.Helper()
	c := p.dial()
	defer c.Close()
	for key, want := range values {
		if got, _, err := c.Get(p.t.Context(), key); err != nil || !bytes.Equal(got, want) {
			p.t.Fatalf("%q is %.40q, want %.40q (%v)", key, got, want, err)
		}
	}
}

// setsAcrossPartitions checks that a write to all partitions succeeds.
func (p *pod) setsAcrossPartitions() {
	p.t.Helper()
	c := p.dial()
	defer c.Close()
	var ops []store.Op
	for i := range 64 {
		ops = append(ops, store.Op{Kind: store.Put, Key: fmt.Append(nil, "spread", i), Value: []byte("value")})
	}
	if _, err := c.Do(p.t.Context(), ops...); err != nil {
		p.t.Fatal(err)
	}
}

// Three of five nodes are lost, and with them the majority of the directory.
func TestKubernetesRecovery(t *testing.T) {
	pods := newPods(t, 5)
	createPodCluster(pods, "--partitions", "8")
	c, values := pods[0].dial(), map[string][]byte{}
	for i := range 64 {
		key := fmt.Sprint("key", i)
		values[key] = []byte(key)
		if err := c.Put(t.Context(), key, values[key]); err != nil {
			t.Fatal(err)
		}
	}
	pods[0].setsAcrossPartitions()
	pods[0].await("equal replicas", func() bool { return whole(status.Summarize(status.Observe(t.Context(), c))) })
	c.Close()
	pods[0].exec(cli.ExitFailure, "in use by another process", "recover", "inspect")
	for _, p := range pods {
		p.end(os.Kill)
	}

	slices.SortFunc(pods, func(a, b *pod) int { return int(a.node()) - int(b.node()) })
	plan, loss := recoverPods(t, pods[:2]...)
	// The owners are those of TestPinnedPlacement in package ring.
	got := fmt.Sprint(plan.With(recovery.Complete), plan.With(recovery.MayLose), plan.With(recovery.Empty))
	if want := "[0 5 6 7] [4] [1 2 3]"; got != want || plan.Directory != recovery.MayLose {
		t.Fatalf("complete, may lose and empty are %s, want %s; the directory: %s", got, want, plan.Directory)
	}
	if !strings.Contains(loss, "MAY BE TORN") || strings.Contains(loss, "even a complete partition") {
		t.Errorf("the loss is described as:\n%s", loss)
	}
	for key := range values {
		if plan.Partitions[plan.Map.Locate([]byte(key))].Outcome == recovery.Empty {
			values[key] = nil
		}
	}
	startPods(pods[:3]...) // the third was presumed lost, and starts on its old data
	pods[2].says("handshake with peer was rejected")
	pods[2].loseVolume()
	startPods(pods[2])
	pods[2].says("as node 6")
	settlePods(pods[:3]...)

	pods[0].end(os.Kill) // the reads must now succeed on the rebuilt replicas
	pods[2].holds(values)
	pods[2].setsAcrossPartitions()
	pods[2].exec(cli.ExitOK, "", "put", "a", "new")
	pods[0].exec(cli.ExitFailure, "has run since the recovery", "recover", "undo")
}

// Only one node survives of a cluster that never had a directory group. It restarts with its original flags.
func TestRecoverReleasedData(t *testing.T) {
	pods, data := newPods(t, 3), t.TempDir()
	unpack(t, filepath.Join("testdata", "released-fdaae1f.tar.gz"), data)
	var members []string
	for i, p := range pods {
		members = append(members, fmt.Sprintf("%d=%s/%s", i+1, p.address, p.redis))
	}
	left, report := pods[1], filepath.Join(data, "report.json")
	left.dir = nodeDir(data, 2)
	left.env = []string{"UNDERSTUDY_NODE=2", "UNDERSTUDY_DATA_DIR=" + left.dir, "UNDERSTUDY_HTTP=" + left.http}
	left.env = append(left.env, "UNDERSTUDY_SECRET_FILE="+clitest.SecretFile(t, oldSecret))
	left.exec(cli.ExitOK, "", "recover", "inspect", "--out", report)
	left.exec(cli.ExitUsage, "no survivor has a cluster map", "recover", "plan", report)
	left.env = append(left.env, "UNDERSTUDY_MEMBERS="+strings.Join(members, ","))
	left.exec(cli.ExitUsage, "these flags describe cluster", "recover", "plan", report)
	left.env = append(left.env, "UNDERSTUDY_CLUSTER=dev", "UNDERSTUDY_PARTITIONS=4")

	other := filepath.Join(data, "other.json")
	left.exec(cli.ExitOK, "", "recover", "inspect", "--data-dir", nodeDir(data, 1), "--out", other)
	left.exec(cli.ExitOK, "No recovery is needed", "recover", "plan", report, other)

	recoverPods(t, left)
	startPods(left)
	settlePods(left)
	left.holds(releasedValues())
	left.exec(cli.ExitOK, "451", "incr", "counter:0")
}
