package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A faultyCluster is a scripted cluster with zones and sizes, whose answers a test can change.
type faultyCluster struct {
	scriptedCluster
	partitionBytes uint64
	alter          func(*wire.NodeStatus)
}

// newFaultyCluster returns a healthy cluster with a node for each letter of zones. A dash is a node without a zone.
func newFaultyCluster(t *testing.T, zones string) *faultyCluster {
	var members []ring.Member
	for i, zone := range strings.Split(zones, "") {
		members = append(members, ring.Member{ID: ring.NodeID(i + 1), Address: fmt.Sprintf("10.0.0.%d:7100", i+1), Zone: strings.Trim(zone, "-")})
	}
	settings := ring.Settings{Grace: time.Minute, Replicas: 3, Directory: ring.MatchedDirectory}
	m, err := directory.FirstMap(7, "test", members, directory.CountFor(len(members), 3), settings)
	if err != nil {
		t.Fatal(err)
	}
	m.Epoch, m.Level, m.Balance.Mode = 2, store.Level, ring.BalanceOn
	m, _ = directory.Goal(m)
	return &faultyCluster{scriptedCluster: scriptedCluster{m: m}, partitionBytes: 2 << 20, alter: func(*wire.NodeStatus) {}}
}

func (c *faultyCluster) Status(ctx context.Context, node actors.NodeID) (wire.NodeStatus, error) {
	s, err := c.scriptedCluster.Status(ctx, node)
	for i := range s.Replicas {
		s.Replicas[i].Summary.MemoryBytes = c.partitionBytes
	}
	s.MaxMemory, s.Disk = 100<<20, wire.DiskStatus{Capacity: 2 << 30, Free: 1 << 30, Room: 1 << 29}
	c.alter(&s)
	return s, err
}

// stop makes nodes silent, and marks them as down for some time.
func (c *faultyCluster) stop(downtime time.Duration, nodes ...ring.NodeID) {
	c.silent = nodes
	for _, id := range nodes {
		c.m.Members[id-1].Down, c.m.Members[id-1].Downtime = true, downtime
	}
}

// on changes the answers of some nodes.
func (c *faultyCluster) on(change func(*wire.NodeStatus), nodes ...actors.NodeID) {
	c.alter = func(s *wire.NodeStatus) {
		if len(nodes) == 0 || slices.Contains(nodes, s.ID) {
			change(s)
		}
	}
}

func TestOverview(t *testing.T) {
	hundred := strings.Repeat("abcd", 25)
	for _, test := range []struct {
		name, zones        string
		fault              func(*faultyCluster)
		problems, maxLines int
		want               []string // in this order, with any line breaks
	}{
		{"healthy", "aabbcc", func(*faultyCluster) {}, 0, 15, []string{"is healthy.", "ZONE", "50%", "any one node or zone"}},
		{"a hundred nodes", hundred, func(*faultyCluster) {}, 0, 40, []string{"The other 85 nodes are up"}},
		{"forgotten zone", "aabbc-", func(*faultyCluster) {}, 0, 15, []string{"is healthy.", "perhaps not a zone", "node 6 has no zone"}},
		{"misspelled zone", "aAbbcc", func(*faultyCluster) {}, 0, 15, []string{`zone "A" (node 2) and zone "a" (node 1)`}},
		{"down", "aabbcc", func(c *faultyCluster) { c.stop(10*time.Second, 6) }, 1, 24, []string{
			"is serving", "Node 6 is down", "Only 2 of 3 copies", "In 50s, other nodes begin", "node remove 6", "down (no answer, dead in 50s)",
			"without node 6",
		}},
		{"dead beside a waiting move", "aabbcc", func(c *faultyCluster) {
			c.stop(time.Minute, 6)
			c.waits = []wire.Wait{{Partition: c.m.PartitionsOf(6)[0], Reason: "destination node 5 has been up for only a few seconds"}}
		}, 1, 24, []string{"Node 6 is dead", "are being rebuilt"}},
		{"no spare node", "---", func(c *faultyCluster) { c.stop(time.Second, 3) }, 1, 24, []string{"no other node can take", "empty node at its address"}},
		{"no room", "------", func(c *faultyCluster) {
			c.partitionBytes = 10 << 20
			c.stop(time.Minute, 6)
		}, 1, 28, []string{"are not rebuilt", "raise the memory limit", "node heal 6"}},
		{"zone", "aabbcc", func(c *faultyCluster) { c.stop(time.Second, 1, 2) }, 1, 28, []string{`Nodes 1-2 are down, which is all of zone "a"`}},
		{"no majority", "---", func(c *faultyCluster) { c.stop(time.Second, 2, 3) }, 1, 24, []string{
			"is DOWN", "Nodes 2-3 are down", "All commands on keys fail", "recover", "UNAVAILABLE: 1 of 3 copies",
		}},
		{"full disk beside a crash", "---", func(c *faultyCluster) {
			c.stop(time.Second, 1)
			c.m.Members[1].LeftBehind = true
			c.alter = func(s *wire.NodeStatus) {
				if s.ID == 2 {
					s.Disk.State, s.Disk.Free = wire.DiskBlocked, 0
				}
				for i := range s.Replicas {
					s.Replicas[i].CommitWait = time.Minute
				}
			}
		}, 2, 28, []string{"is DOWN", "Node 1 is down", "on keys fail", "Node 2: its disk stays full", "on keys fail", "Free space"}},
		{"cut off", "aabbcc", func(c *faultyCluster) {
			c.cut = 4
			c.m.Members[3].Down = true
			c.on(func(s *wire.NodeStatus) { s.Process.OutOfService = true }, 4)
		}, 1, 28, []string{"Node 4 and nodes 1-3,5-6 cannot hear each other", "Only 2 of 3", "firewall and network of node 4", "down (out of service"}},
		{"firewall", "aabbcc", func(c *faultyCluster) {
			c.silent = []ring.NodeID{4}
			c.on(func(s *wire.NodeStatus) {
				s.Hearings = []wire.Hearing{{Node: 4, Deaf: s.ID != 5, ConnectError: "timeout"}}
			})
		}, 1, 28, []string{"Node 4 cannot hear nodes 1-3,6", "unreachable (from here)", "would cause an outage"}},
		{"returned", "aabbcc", func(c *faultyCluster) { c.m.Members[0].Down, c.m.Members[0].Downtime = true, time.Minute }, 0, 28, []string{
			"starting (has just returned)",
		}},
		{"full memory", hundred[:20], func(c *faultyCluster) { c.on(func(s *wire.NodeStatus) { s.Full, s.MaxMemory = true, s.DataBytes() }) }, 1, 40, []string{
			"Node 1 has reached --max-memory. The same applies to 19 nodes", "OOM", "impaired (memory full)", "5 more nodes",
		}},
		{"quarantine", "aabbcc", func(c *faultyCluster) {
			c.on(func(s *wire.NodeStatus) {
				r := &s.Replicas[len(s.Replicas)-1]
				r.Stopped, r.Comparison = "its data differs", message.Comparison{Stage: message.Quarantined, Differs: true}
			}, 6)
		}, 1, 24, []string{"its data differs", "node rebuild 6", "impaired (stopped or damaged replicas)"}},
		{"everything at once", hundred, func(c *faultyCluster) {
			c.cut, c.damaged = 50, 60
			c.stop(time.Second, 1, 5, 9)
			c.alter = func(s *wire.NodeStatus) {
				s.Full, s.Stuck, s.Forgetful, s.Process.StrictCluster = s.ID%7 == 0, s.ID%11 == 0, s.ID%13 == 0, s.ID%2 == 0
			}
		}, 7, 40, []string{"Nodes 1,5,9 are down", "more problems"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newFaultyCluster(t, test.zones)
			test.fault(c)
			var v status.View
			synctest.Test(t, func(t *testing.T) { v = status.Examine(t.Context(), c) })
			s := status.Summarize(v)
			s.Survival, s.Problems = v.Survival(), v.Problems(s)
			text := overview{v, s, 80}.String()
			t.Log("\n" + text)
			lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
			isTooLong := func(line string) bool { return utf8.RuneCountInString(line) > 80 }
			if len(lines) > test.maxLines || slices.ContainsFunc(lines, isTooLong) {
				t.Errorf("it has %d lines, want at most %d of 80 columns", len(lines), test.maxLines)
			}
			if len(s.Problems) != test.problems || s.Sound() != (test.problems == 0) {
				t.Errorf("%d problems, want %d; the warnings are %q", len(s.Problems), test.problems, s.Warnings)
			}
			rest := strings.Join(strings.Fields(text), " ")
			for _, want := range test.want {
				var found bool
				if _, rest, found = strings.Cut(rest, want); !found {
					t.Fatalf("%q is missing", want)
				}
			}
		})
	}
}
