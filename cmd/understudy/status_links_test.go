package main

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/server"
	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// newLinkedCluster has one partition on nodes 1 to 3, and node 1 as its leader and master. Node 2 does not hear node 3.
// If there are more nodes, the last is distant, and the link between nodes 1 and 4 is cut.
func newLinkedCluster(nodes ring.NodeID) madeUpCluster {
	c := madeUpCluster{answers: map[ring.NodeID]wire.NodeStatus{}, m: ring.Map{
		Name: "linked", Replicas: 3, Settings: ring.Settings{Replicas: 3}, Owners: [][]ring.NodeID{{1, 2, 3}}, SentinelMaster: 1,
	}}
	for id := ring.NodeID(1); id <= nodes; id++ {
		c.m.Members = append(c.m.Members, ring.Member{ID: id, Address: fmt.Sprintf("10.0.0.%d:7100", id), Standalone: fmt.Sprintf("10.0.0.%d:6379", id)})
		s := wire.NodeStatus{ID: actors.NodeID(id), Recovered: true, CaughtUp: true}
		for other := ring.NodeID(1); other <= nodes; other++ {
			h := wire.Hearing{Node: actors.NodeID(other), RoundTrip: 300 * time.Microsecond}
			h.Silent = (id == 2 && other == 3) || (min(id, other) == 1 && max(id, other) == 4)
			if nodes > 4 && max(id, other) == nodes {
				h.RoundTrip = 40 * time.Millisecond
			}
			if other != id {
				s.Hearings = append(s.Hearings, h)
			}
		}
		if id <= 3 {
			s.Replicas = []message.Status{{Group: 1, Raft: raft.Status{Role: raft.Follower, Leader: 1}}}
		}
		c.answers[id] = s
	}
	c.answers[1].Replicas[0].Raft.Role = raft.Leader
	return c
}

func TestSubcommandsReportFaultyLinks(t *testing.T) {
	const fault = "node 2 cannot hear node 3"
	c := newLinkedCluster(3)
	if _, err := pollReady(t.Context(), c, 2, time.Now()); err == nil || !strings.Contains(err.Error(), fault) {
		t.Errorf("ready of node 2: %v", err)
	}
	v, err := pollReady(t.Context(), c, 1, time.Now())
	var out strings.Builder
	warnOfOthers(&out, v)
	if err != nil || !strings.Contains(out.String(), fault) {
		t.Errorf("ready of node 1: %v, with the warnings %q", err, out.String())
	}
	out.Reset()
	v.Members[2].SlowDisk, v.Members[2].Avoided = true, true
	s := status.Summarize(v)
	if err := errors.Join(printStatus(&out, s, false), printLinks(&out, s.Links)); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"WARNING  " + fault, "up, slow disk, avoided", "Sentinel master: node 1 at 10.0.0.1:6379\n", "1<->2  ok       0.3 ms\n", "3->2   one-way  -\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("status lacks %q:\n%s", want, out.String())
		}
	}
}

func viewLinks(t *testing.T, b *browser) {
	open := func(nodes ring.NodeID, width int) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		monitor := admin.StartMonitor(newLinkedCluster(nodes), 1, func() {})
		t.Cleanup(monitor.Close)
		page := admin.Config{Monitor: monitor, Log: slog.New(slog.DiscardHandler)}.Serve(l)
		t.Cleanup(func() { page.Close() })
		b.open(l.Addr().String(), width, "light")
	}
	open(5, 380)
	b.sees(`all('#network .faulty text').map((e) => e.parentNode.dataset.link + ' ' + e.textContent)`, "1-4 cut,3-2 one-way")
	b.sees(`[all('#network .ok line').length, all('#network path').length, text('#network .slow text').split('\n')[3]]`, "4,1,40 ms")
	b.sees(`text('#network .roles').trim()`, "leader, master")
	b.sees(`document.documentElement.scrollWidth <= document.documentElement.clientWidth`, true)
	open(24, 1280)
	b.sees(`all('#network td.faulty').map((e) => e.dataset.link + e.textContent)`, "1-4×,2-3·,3-2→,4-1×")
	b.sees(`[all('#network td.slow').length, text('#network [data-link="1-24"], #network [data-link="1-2"]')]`, "46,0.3\n40")
	b.sees(`all('#network')[0].scrollWidth <= all('#network')[0].clientWidth`, true)
}

// The node advertises an address at which nothing answers, and then loses a file.
func TestMappedPortAndDeletedFile(t *testing.T) {
	listen, advertised, dir := unusedAddress(t), unusedAddress(t), filepath.Join(t.TempDir(), "data")
	if code, _, errs := understudy(t, "init", "--data-dir", dir, "--replication-factor", "1"); code != exitOK {
		t.Fatal(errs)
	}
	node, err := server.Start(t.Context(), server.Config{
		DataDir: dir, Addr: advertised, ListenAddr: listen, RedisAddr: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Shutdown(t.Context())
	silent, err := net.Listen("tcp", advertised)
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	check := func(want int, text string) {
		t.Helper()
		eventuallyNil(t, func() error {
			if code, out, errs := understudy(t, "status", "--check", "--addr", listen); code != want || !strings.Contains(out, text) {
				return fmt.Errorf("exit code %d: %s%s", code, out, errs)
			}
			return nil
		})
	}
	check(exitOK, advertised)
	if err := os.Remove(filepath.Join(dir, "identity")); err != nil {
		t.Fatal(err)
	}
	check(exitFailure, "identity was deleted from its data directory")
}

// The first node that loses its directory exits. The second holds one of the last two copies, so it stays for a backup.
func TestDeletedDirectories(t *testing.T) {
	p := startLoggedCluster(t, "--partitions", "1")
	waitUntil(t, p.localCluster, "the cluster is sound", func(s clusterStatus) bool { return s.Sound() && s.Level.Level == kv.Level })
	c, err := processes.DialAs(t.Context(), p.Redis[2], nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Ask("APPEND k x"); err != nil {
		t.Fatal(err)
	}
	remove := func(i int) {
		if err := os.Rename(p.Dir(i), p.Dir(i)+".old"); err != nil {
			t.Fatal(err)
		}
	}
	remove(0)
	member, _ := parseMember(p.Members[2])
	eventuallyNil(t, func() error {
		if n := statusOf(t, member.Address).Nodes[0]; n.State != status.NoAnswer || n.Unreachable {
			return fmt.Errorf("node 1 is %+v", n)
		}
		return nil
	})
	remove(1)
	remove(2)
	eventuallyNil(t, func() error {
		if reply, err := c.Ask("APPEND k x"); !strings.Contains(fmt.Sprint(reply, err), "MISCONF") {
			return fmt.Errorf("APPEND returns %v, %v", reply, err)
		}
		return nil
	})
	if warnings := statusOf(t, member.Address).Warnings; !strings.Contains(strings.Join(warnings, "\n"), "its data is only in memory") {
		t.Errorf("the warnings are %q", warnings)
	}
	code, out, errs := understudy(t, "backup", filepath.Join(t.TempDir(), "rescued.rdb"), "--addr", member.Address, "--stall-timeout", "20s")
	if code != exitOK || !strings.Contains(out, "saved ") {
		t.Errorf("backup: exit code %d, %s%s", code, out, errs)
	}
}
