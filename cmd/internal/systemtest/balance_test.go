package systemtest

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/kv/server"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/ring"
)

func TestOperatorMovesAReplicaAndALeader(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const keys = 200
	cluster, err := server.StartLocal(t.Context(), server.LocalConfig{Nodes: 4, Partitions: 2, DataDir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = cluster.Shutdown(context.Background()) }()
	m := &testMachine{t: t, address: cluster.Addrs()[0]}
	m.ask("Automatic balancing is off.", "balance", "off", "--wait", "1m")
	c := dialNode(t, m.address)
	fillKeys(t, c, keys)
	before, calls := status.Observe(t.Context(), c), uint64(0)
	for _, answer := range before.Answers {
		for _, r := range answer.Replicas {
			calls += r.Calls
		}
	}
	if calls < keys/2 || calls >= 2*keys { // a retry counts again, and a change of the leader can miss calls
		t.Errorf("%d writes were counted as %d calls", keys, calls)
	}

	owners := before.Goal.Owners[1]
	from, to := owners[1], ring.Without(status.MemberIDs(before.Map), owners)[0]
	for _, want := range []string{`"done":true`, "requested earlier"} {
		m.ask(want, "balance", "move", "1", fmt.Sprint(from), fmt.Sprint(to), "--wait", "1m", "--json")
	}
	m.ask("operator", "balance", "lead", "1", fmt.Sprint(to), "--wait", "1m")
	if s := statusOf(t, m.address); s.Partitions[1].Leader != to || s.Partitions[1].DataBytes == 0 || len(s.Balance.Exceptions) != 2 {
		t.Errorf("after the moves to node %d: %+v, with %+v", to, s.Partitions[1], s.Balance)
	}
	m.ask(`"exceptions":[]`, "balance", "reset", "--wait", "1m", "--json")
	if v := status.Observe(t.Context(), c); !slices.Contains(v.Owners[1], from) || v.Leader(1) != owners[0] {
		t.Errorf("after the reset, node %d leads %v, want %v", v.Leader(1), v.Owners[1], owners)
	}
}
