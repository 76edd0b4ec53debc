package main

import (
	"encoding/json"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/server/status"
)

type clusterStatus = status.Cluster

func TestStatusNodeDown(t *testing.T) {
	if testing.Short() {
		t.Skip("short: starts processes")
	}
	t.Setenv("UNDERSTUDY_TEST_PROCESS", "1")
	p, err := startNodes(t.Context(), 3, t.TempDir(), "--partitions", "4")
	if err != nil {
		t.Fatal(err)
	}
	defer p.Stop()
	p.End(1, syscall.SIGKILL)
	member, err := parseMember(p.Members[0])
	if err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		s := statusOf(t, member.Address)
		if allLed(s) && s.Nodes[0].State == "up" && s.Nodes[1].State == "no answer" && s.Nodes[2].State == "up" {
			break
		}
		if time.Now().After(end) {
			t.Fatalf("status is %+v", s)
		}
	}
	_, out, _ := understudy(t, "status", "--addr", member.Address)
	if !strings.Contains(out, "no answer") || (!strings.Contains(out, "3:leader@") && !strings.Contains(out, "1:leader@")) {
		t.Errorf("the table is\n%s", out)
	}
}

func statusOf(t *testing.T, address string) (s clusterStatus) {
	t.Helper()
	code, out, errs := understudy(t, "status", "--json", "--addr", address)
	if code != exitOK {
		t.Fatalf("status: exit code %d, %s", code, errs)
	}
	if err := json.Unmarshal([]byte(out), &s); err != nil {
		t.Fatal(err)
	}
	return s
}

func allLed(s clusterStatus) bool {
	for _, p := range s.Partitions {
		if p.Leader == 0 || p.Leader == 2 {
			return false
		}
	}
	return len(s.Partitions) == 4
}

func TestStatusPrintsWarningsFirst(t *testing.T) {
	s := clusterStatus{Warnings: []string{"first", "second"}, Partitions: []status.Partition{{Leader: 1, Replicas: []status.Replica{
		{Node: 2, Role: "follower", Applied: 5, Snapshot: 3, LogBytes: 400, Damaged: true},
		{Node: 3, Role: "stopped", Stopped: "it has gone astray"},
	}}}}
	var out strings.Builder
	if err := printStatus(&out, s, true); err != nil {
		t.Fatal(err)
	}
	if !strings.HasPrefix(out.String(), "WARNING  first\nWARNING  second\n\n") {
		t.Errorf("the output does not begin with the warnings:\n%s", out.String())
	}
	for _, row := range []string{"2:follower@5(damaged)", "2     follower", "damaged", "it has gone astray"} {
		if !strings.Contains(out.String(), row) {
			t.Errorf("the tables lack %q:\n%s", row, out.String())
		}
	}
}

func TestFullMemoryIsShown(t *testing.T) {
	p := startLoggedCluster(t, "--partitions", "1", "--max-memory", "1MiB")
	c, err := processes.DialAs(t.Context(), p.Redis[0], nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Ask("SETRANGE k 2000000 x"); err != nil {
		t.Fatal(err)
	}
	waitUntil(t, p.localCluster, "status and INFO tell it", func(s clusterStatus) bool {
		info, _ := c.Ask("INFO memory")
		data, _ := strconv.Atoi(processes.InfoField(info, "used_memory_dataset"))
		return data > 2_000_000 && strings.Contains(strings.Join(s.Warnings, "\n"), "node 3 has reached --max-memory")
	})
}
