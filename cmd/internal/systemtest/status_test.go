package systemtest

import (
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/server/setup"
)

func TestStatusNodeDown(t *testing.T) {
	skipIfShort(t)
	p, err := startNodes(t.Context(), 3, t.TempDir(), "--partitions", "4")
	if err != nil {
		t.Fatal(err)
	}
	defer p.Stop()
	p.End(1, syscall.SIGKILL)
	member, err := setup.ParseMember(p.Members[0])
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
	if !strings.Contains(out, "no answer") || !strings.HasSuffix(out, "only 2 of 3 nodes are up.\n") {
		t.Errorf("the table is\n%s", out)
	}
}

func allLed(s clusterStatus) bool {
	for _, p := range s.Partitions {
		if p.Leader == 0 || p.Leader == 2 {
			return false
		}
	}
	return len(s.Partitions) == 4
}

func TestFullMemoryIsShown(t *testing.T) {
	p := startLoggedCluster(t, "--partitions", "1", "--max-memory", "1MiB")
	c, err := processes.DialAs(t.Context(), p.Redis[0], nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, key := range []string{"a", "b"} {
		if _, err := c.Ask("SETRANGE " + key + " 1000000 x"); err != nil {
			t.Fatal(err)
		}
	}
	waitUntil(t, p.localCluster, "status and INFO tell it", func(s clusterStatus) bool {
		info, _ := c.Ask("INFO memory")
		data, _ := strconv.Atoi(processes.InfoField(info, "used_memory_dataset"))
		return data > 2_000_000 && strings.Contains(strings.Join(s.Warnings, "\n"), "node 3 has reached --max-memory")
	})
}
