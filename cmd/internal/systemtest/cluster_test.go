package systemtest

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/kv/server/status"
)

// A localCluster runs each node in its own process.
type localCluster = processes.Cluster

// startNodes starts n nodes with their data in a directory, and waits until they accept writes.
func startNodes(ctx context.Context, n int, data string, flags ...string) (*localCluster, error) {
	p := &localCluster{Data: data, Flags: flags, Errors: os.Stderr, Commands: make([]*exec.Cmd, n)}
	return p, p.Begin(ctx)
}

type clusterStatus = status.Cluster

func statusOf(t *testing.T, address string) (s clusterStatus) {
	t.Helper()
	code, out, errs := understudy(t, "status", "--json", "--addr", address)
	if code != cli.ExitOK {
		t.Fatalf("status: exit code %d, %s", code, errs)
	}
	if err := json.Unmarshal([]byte(out), &s); err != nil {
		t.Fatal(err)
	}
	return s
}

// waitUntil polls the status at a running node until is returns true, and returns that status.
func waitUntil(t *testing.T, p *localCluster, what string, is func(clusterStatus) bool) clusterStatus {
	t.Helper()
	var s clusterStatus
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if s = statusOf(t, runningAddress(t, p)); is(s) {
			return s
		}
	}
	t.Fatalf("timed out waiting until %s: %+v", what, s)
	return s
}

// runningAddress returns the peer address of a running node.
func runningAddress(t *testing.T, p *localCluster) string {
	t.Helper()
	for i, cmd := range p.Commands {
		if cmd != nil {
			member, err := setup.ParseMember(p.Members[i])
			if err != nil {
				t.Fatal(err)
			}
			return member.Address
		}
	}
	t.Fatal("no node runs")
	return ""
}

func everyPartitionIsLed(s clusterStatus) bool {
	for _, p := range s.Partitions {
		if p.Leader == 0 {
			return false
		}
	}
	return len(s.Partitions) > 0
}
