package systemtest

import (
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
)

// testWrongValue needs a binary from buildWithBugs.
func testWrongValue(t *testing.T, program string) {
	c := startBuggyCluster(t, program)
	run := func(code int, want string, args ...string) {
		t.Helper()
		runProgram(t, program, code, want, append(args, "--addr", c.PeerAddress(0), "--timeout", "30s")...)
	}
	c.awaitHealth("/readyz")
	run(cli.ExitOK, "3          equal", "compare")
	run(cli.ExitUsage, "there is no partition 4", "compare", "3-4")
	run(cli.ExitFailure, "node 3 has no stopped replica", "node", "rebuild", "3")

	value := c.Dir(2) // only node 3 stores it wrongly
	c.expect("SET k1 "+value, "OK")
	run(cli.ExitFailure, "node 3: quarantined", "compare")
	c.restart(2)
	waitUntil(t, c.localCluster, "the replica is still quarantined", func(s clusterStatus) bool {
		replicas := s.Partitions[3].Replicas
		return len(replicas) == 3 && replicas[2].Comparison.Quarantined
	})
	c.expect("GET k1", value)
	run(cli.ExitFailure, "differs from the majority's", "status", "--check")

	c.expect("SET k1 right", "OK")
	c.End(1, syscall.SIGTERM)
	run(cli.ExitFailure, "Nothing was changed", "node", "rebuild", "3")
	run(cli.ExitInconclusive, "node 2: no-answer", "compare", "0")
	if err := c.Start(1); err != nil {
		t.Fatal(err)
	}
	c.expect("SET k1 right", "OK")
	run(cli.ExitOK, "would delete its data of partition 3", "node", "rebuild", "3", "--dry-run")
	run(cli.ExitOK, `"result":"equal"`, "node", "rebuild", "3", "--json")
	c.awaitHealth("/readyz")
	c.expect("GET k1", "right")
}

// testUndecidedDifference needs a binary from buildWithBugs.
func testUndecidedDifference(t *testing.T, program string) {
	c := startBuggyCluster(t, program)
	run := func(code int, want string, args ...string) {
		t.Helper()
		runProgram(t, program, code, want, append(args, "--addr", c.PeerAddress(1), "--timeout", "15s")...)
	}
	requireRefusal := func(node int) {
		t.Helper()
		eventually(t, "the partition refuses a read", func() bool {
			got, err := c.ask(node, "GET k1")
			if err == nil {
				t.Fatalf("node %d has returned %q", node+1, got)
			}
			return strings.Contains(err.Error(), "understudy node trust")
		})
	}
	c.awaitHealth("/readyz")
	value := c.Dir(2) // only node 3 stores it wrongly
	c.expect("SET k1 "+value, "OK")
	c.End(0, syscall.SIGTERM)
	run(cli.ExitFailure, "differs", "compare", "3")
	requireRefusal(2)
	c.restart(1, 2)
	requireRefusal(1)
	run(cli.ExitFailure, "data commands are refused", "status", "--check")
	run(cli.ExitOK, "", "backup", filepath.Join(t.TempDir(), "backup.rdb"))

	run(cli.ExitOK, "rebuilt partition 3 on node 3 from node 2", "node", "trust", "2", "--partition", "3")
	c.restart(2)
	for _, node := range []int{1, 2} {
		eventually(t, "the partition serves the trusted value", func() bool {
			got, _ := c.ask(node, "GET k1")
			return got == value
		})
	}
}

// testCopiedWrongValue needs a binary from buildWithBugs.
func testCopiedWrongValue(t *testing.T, program string) {
	c := startBuggyCluster(t, program, "--snapshot-every", "1")
	run := func(code int, want string, args ...string) {
		t.Helper()
		runProgram(t, program, code, want, append(args, "--addr", c.PeerAddress(2), "--timeout", "30s")...)
	}
	c.awaitHealth("/readyz")
	run(cli.ExitOK, "", "node", "avoid", "1", "2", "--wait=60s")
	c.End(0, syscall.SIGKILL)
	value := c.Dir(2) // only node 3 stores it wrongly
	for _, command := range append([]string{"SET k1 " + value}, slices.Repeat([]string{"SET {k1}other " + strings.Repeat("x", 1<<20)}, 40)...) {
		eventuallyNil(t, func() error { _, err := c.ask(2, command); return err })
	}
	if err := c.Start(0); err != nil {
		t.Fatal(err)
	}
	c.awaitHealth("/readyz")

	run(cli.ExitFailure, "nodes 1,3: ", "compare", "3")
	run(cli.ExitFailure, "replicas with different data", "status", "--check")
	run(cli.ExitUsage, "name the partitions with --partition", "node", "trust", "2")
	run(cli.ExitOK, "would rebuild partition 3 on node 3 from node 2", "node", "trust", "2", "--partition", "3", "--dry-run")
	run(cli.ExitOK, `"rebuilt":[{"partition":3,"node":1},{"partition":3,"node":3}]`, "node", "trust", "2", "--partition", "3", "--json")
	c.expect("GET k1", value)
}
