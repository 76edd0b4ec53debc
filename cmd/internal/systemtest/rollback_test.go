package systemtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/server/status"
)

func TestTheLastCopyOfAWriteIsKept(t *testing.T) {
	p := startLoggedCluster(t, "--partitions", "1")
	c := buggyCluster{p.localCluster, t}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	set := func(node int, key string) {
		t.Helper()
		eventuallyNil(t, func() error { _, err := c.ask(node, "SET "+key+" v"); return err })
	}
	waitUntil(t, p.localCluster, "the cluster is whole", whole)
	older := filepath.Join(t.TempDir(), "older")
	p.Freeze(1)
	must(exec.Command("cp", "-a", p.Dir(1), older).Run())
	must(p.Commands[1].Process.Signal(syscall.SIGCONT))
	p.End(2, syscall.SIGKILL)
	set(0, "lost")
	time.Sleep(2 * time.Second) // until the idle replica has saved its commit index
	p.End(1, syscall.SIGKILL)
	p.End(0, syscall.SIGKILL)

	must(os.RemoveAll(p.Dir(1)))
	must(os.Rename(older, p.Dir(1)))
	must(p.Start(1))
	must(p.Start(2))
	set(2, "later")
	must(p.Start(0))
	set(0, "listening")
	s := waitUntil(t, p.localCluster, "node 1 is quarantined", func(s clusterStatus) bool {
		return slices.ContainsFunc(s.Partitions[0].Replicas, func(r status.Replica) bool { return r.Node == 1 && r.Comparison.Conflict })
	})
	if !strings.Contains(strings.Join(s.Warnings, "\n"), "last copy of acknowledged writes") {
		t.Errorf("the warnings are %q", s.Warnings)
	}
	set(2, "still")

	p.End(0, syscall.SIGTERM)
	code, out, errs := understudy(t, "recover", "inspect", "--data-dir", p.Dir(0), "--out", filepath.Join(t.TempDir(), "1.json"))
	if code != cli.ExitOK || !strings.Contains(out, "has writes that others lost") {
		t.Errorf("recover inspect: exit code %d, %s%s", code, out, errs)
	}
}
