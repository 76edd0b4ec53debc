package systemtest

import (
	"strings"
	"syscall"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/server/setup"
)

// askReady runs 'understudy ready' for the node with index i.
func askReady(t *testing.T, p *localCluster, i int, wait string) (code int, errs string) {
	t.Helper()
	member, err := setup.ParseMember(p.Members[i])
	if err != nil {
		t.Fatal(err)
	}
	code, _, errs = understudy(t, "ready", "--addr", member.Address, "--wait", wait)
	return code, errs
}

// TestRollingRestart restarts each node under load, and no command may fail. Then two of the three nodes are killed,
// and the third must stay ready.
func TestRollingRestart(t *testing.T) {
	skipIfShort(t)
	p, err := startNodes(t.Context(), 3, t.TempDir(), "--partitions", "8")
	if err != nil {
		t.Fatal(err)
	}
	defer p.Stop()
	w := startWriters(t, p, 4)
	for i := range p.Commands {
		w.waitFor(t, 50)
		p.End(i, syscall.SIGTERM)
		if code, errs := askReady(t, p, i, "0s"); code != cli.ExitFailure || !strings.Contains(errs, "refused") {
			t.Errorf("a node that is down: exit code %d, %s", code, errs)
		}
		other := p.PeerAddress((i + 1) % 3)
		for _, addresses := range []string{other + "," + p.PeerAddress(i), p.PeerAddress(i) + "," + other} {
			code, _, errs := understudy(t, "ready", "--addr", addresses, "--wait", "0s")
			if code != cli.ExitFailure || !strings.Contains(errs, "ready nodes: 1 of 2\n"+p.PeerAddress(i)+": client: the node does not answer") {
				t.Errorf("one of two nodes is down: exit code %d, %s", code, errs)
			}
		}
		if err := p.Start(i); err != nil {
			t.Fatal(err)
		}
		if code, errs := askReady(t, p, i, "1m"); code != cli.ExitOK {
			t.Fatalf("node %d: exit code %d, %s", i+1, code, errs)
		}
	}
	w.stop()
	w.readBack(t)
	if len(w.failed) > 0 {
		t.Errorf("%d commands failed: %v", len(w.failed), w.failed[0])
	}
	check := func(want int) {
		t.Helper()
		member, _ := setup.ParseMember(p.Members[2])
		if code, out, _ := understudy(t, "status", "--check", "--addr", member.Address); code != want {
			t.Errorf("status --check: exit code %d, want %d\n%s", code, want, out)
		}
	}
	check(cli.ExitOK)
	p.End(0, syscall.SIGKILL)
	p.End(1, syscall.SIGKILL)
	waitUntil(t, p, "no partition is led", func(s clusterStatus) bool { return s.Partitions[0].Leader == 0 })
	check(cli.ExitFailure)
	if code, errs := askReady(t, p, 2, "0s"); code != cli.ExitOK {
		t.Errorf("the third node: exit code %d, %s", code, errs)
	}
}
