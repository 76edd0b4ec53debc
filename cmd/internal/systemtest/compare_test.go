package systemtest

import (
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
