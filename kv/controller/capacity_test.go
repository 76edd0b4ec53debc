package controller

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// setSizes makes every voting replica report *size bytes, and every node report its memory limit from limits. It fails
// the test if a node ever reaches its limit.
func (w *model) setSizes(size *uint64, limits map[ring.NodeID]uint64) {
	w.alter = func(s *wire.NodeStatus) {
		s.MaxMemory = limits[ring.NodeID(s.ID)]
		for i, r := range s.Replicas {
			if r.Raft.Configuration.Votes(raft.ID(s.ID)) {
				s.Replicas[i].Summary.MemoryBytes = *size
			}
		}
		if s.MaxMemory > 0 && s.DataBytes() >= s.MaxMemory {
			w.t.Fatalf("node %d holds %d bytes, and its limit is %d", s.ID, s.DataBytes(), s.MaxMemory)
		}
	}
}

func TestMovesWaitForCapacity(t *testing.T) {
	const size = 1 << 20
	factor := func(w *model, n int) {
		w.command(directory.Command{Kind: directory.Configure, Settings: ring.Settings{Replicas: n}})
	}
	for _, c := range []struct {
		name   string
		change func(*model)
		node   ring.NodeID
		limit  uint64 // in multiples of size; each of the four nodes starts with about 24 partitions
		holds  int
	}{
		{"a join leaves capacity for writes", func(w *model) { w.join("") }, 5, 15, 13},
		{"replacement", func(w *model) {
			w.command(directory.Command{Kind: directory.Join, Member: ring.Member{Nonce: 5, Replaces: 4}})
		}, 5, 15, 14},
		{"removal", func(w *model) { w.command(directory.Command{Kind: directory.Remove, Nodes: []ring.NodeID{4}}) }, 1, 30, 29},
		{"higher factor", func(w *model) { factor(w, 4) }, 1, 30, 29},
		{"healing", func(w *model) { w.stop(4) }, 1, 34, 28},
	} {
		t.Run(c.name, func(t *testing.T) {
			w, limits := newModel(t, "", "", "", ""), map[ring.NodeID]uint64{c.node: c.limit * size}
			w.setSizes(new(uint64(size)), limits)
			c.change(w)
			w.run(3 * grace)
			if holds := len(w.m.PartitionsOf(c.node)); holds != c.holds {
				t.Errorf("node %d holds %d partitions, want %d", c.node, holds, c.holds)
			}
			w.wantWait("waiting for room on node")
			limits[c.node] = 40 * size
			w.run(grace)
			if len(w.waits) > 0 {
				t.Errorf("with a higher limit: %v", w.waits)
			}
		})
	}
}

func TestReplicasThatHaveLeftDoNotMakeANodeFuller(t *testing.T) {
	const size, newcomer = 1 << 20, 5
	for _, c := range []struct {
		name      string
		isSurplus bool
		want      int
	}{
		{"other nodes are full", false, 14},
		{"they only have yet to delete a replica", true, 13},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newModel(t, "", "", "", "")
			w.setSizes(new(uint64(size)), map[ring.NodeID]uint64{1: 60 * size, 2: 60 * size, 3: 60 * size, 4: 60 * size, newcomer: 15 * size})
			withSizes := w.alter
			w.alter = func(s *wire.NodeStatus) {
				withSizes(s)
				if s.ID == newcomer {
					return
				}
				if !c.isSurplus {
					s.MaxMemory = s.DataBytes() + 1
					return
				}
				gone := slices.IndexFunc(w.m.Owners, func(owners []ring.NodeID) bool { return !slices.Contains(owners, ring.NodeID(s.ID)) })
				left := message.Status{Group: wire.Group(gone), Summary: message.Summary{MemoryBytes: s.MaxMemory - s.DataBytes() - 1}}
				s.Replicas = append(s.Replicas, left)
			}
			w.join("")
			w.run(3 * grace)
			if holds := len(w.m.PartitionsOf(newcomer)); holds != c.want {
				t.Errorf("the new node holds %d partitions in a limit of 15, want %d", holds, c.want)
			}
		})
	}
}

// stop makes a node report that it does not serve.
func (w *model) stop(id ring.NodeID) {
	alter := w.alter
	w.alter = func(s *wire.NodeStatus) {
		alter(s)
		if ring.NodeID(s.ID) == id {
			*s = wire.NodeStatus{ID: s.ID, Request: s.Request, Epoch: s.Epoch}
		}
	}
	for _, g := range w.groups {
		if g.Leader == raft.ID(id) {
			g.Leader = slices.DeleteFunc(slices.Clone(g.Configuration.Voters), func(v raft.ID) bool { return v == g.Leader })[0]
		}
	}
}

func TestFullClusterRestoresCopies(t *testing.T) {
	const size = 1 << 20
	replace := func(w *model) {
		w.command(directory.Command{Kind: directory.Join, Member: ring.Member{Nonce: 9, Replaces: 3}})
	}
	for _, c := range []struct {
		name            string
		nodes           int
		limit, newLimit uint64 // in multiples of size; there are 32 partitions
		evicts          bool
		then            func(*model)
		restored        bool
	}{
		{"a successor takes what its predecessor held", 3, 31, 31, false, replace, true},
		{"so does an additional node", 3, 31, 31, false, func(w *model) { w.join("") }, true},
		{"also if a burst has taken the others far above the limit", 3, 20, 20, false, replace, true},
		{"a smaller node stays below its limit", 3, 31, 20, false, replace, false},
		{"the others are not overfilled in vain", 4, 26, 0, false, func(*model) {}, false},
		{"the others stay writable", 4, 30, 0, false, func(*model) {}, false},
		{"the others evict", 4, 30, 0, true, func(*model) {}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newModel(t, make([]string, c.nodes)...)
			w.alter = func(s *wire.NodeStatus) {
				s.MaxMemory = c.limit * size
				if int(s.ID) > c.nodes {
					s.MaxMemory = c.newLimit * size
				}
				for i, r := range s.Replicas {
					if r.Raft.Configuration.Votes(raft.ID(s.ID)) {
						s.Replicas[i].Summary.MemoryBytes = size
					}
					if c.evicts {
						s.Replicas[i].Summary.Evicted = 1
						s.Replicas[i].Summary.EvictableBytes = s.Replicas[i].Summary.MemoryBytes
						s.Replicas[i].Summary.Eviction = string((&eviction.Setting{Policy: eviction.AllKeysLRU}).AppendTo(nil))
					}
				}
				s.Full = s.DataBytes() >= s.MaxMemory
				if wasFull := c.nodes == 3 && s.ID <= 3; s.DataBytes() > s.MaxMemory && !wasFull && !c.restored {
					t.Fatalf("node %d was filled with %d bytes", s.ID, s.DataBytes())
				}
			}
			w.stop(3)
			c.then(w)
			w.run(3 * grace)
			lacksCopy := func(owners []ring.NodeID) bool { return len(ring.Without(owners, []ring.NodeID{3})) < 3 }
			if slices.ContainsFunc(w.m.Owners, lacksCopy) == c.restored {
				t.Errorf("the owners are %v; the controller reports %v", w.m.Owners, w.waits)
			}
		})
	}
}

func TestMoveIsCancelledWhenItsPartitionOutgrowsTheNode(t *testing.T) {
	w, size := newModel(t, "", "", ""), uint64(100)
	w.full = 4 // its replicas stay learners
	w.setSizes(&size, map[ring.NodeID]uint64{4: 1000})
	w.join("")
	w.run(10 * time.Second)
	if len(w.m.Moves) == 0 {
		t.Fatal("no move has begun")
	}
	size = 1000
	w.run(10 * time.Second)
	for _, move := range w.m.Moves {
		if move.Partition != ring.Directory {
			t.Errorf("%+v continues", move)
		}
	}
}

func TestLowerFactorDropsReplicasWithoutCapacity(t *testing.T) {
	w := newModel(t, "", "", "")
	w.setSizes(new(uint64(100)), map[ring.NodeID]uint64{4: 50})
	w.join("")
	w.run(time.Second)
	w.command(directory.Command{Kind: directory.Configure, Settings: ring.Settings{Replicas: 2}})
	w.run(grace)
	for p, owners := range w.m.Owners {
		if len(owners) != 2 {
			t.Errorf("partition %d is on %v", p, owners)
		}
	}
}

func TestMovesWaitForDiskSpace(t *testing.T) {
	const size = 1 << 20
	w, capacity := newModel(t, "", "", ""), uint64(10*size+size/2)
	w.setSizes(new(uint64(size)), nil)
	reportSizes, answers := w.alter, map[ring.NodeID]wire.NodeStatus{}
	w.alter = func(s *wire.NodeStatus) {
		reportSizes(s)
		if s.ID == 4 {
			s.Disk = wire.DiskStatus{Capacity: capacity, Room: capacity - min(capacity, s.DataBytes()+min(s.DataBytes(), size))}
		}
		answers[ring.NodeID(s.ID)] = *s
	}
	w.join("")
	w.run(grace)
	if len(w.m.PartitionsOf(4)) != 8 {
		t.Errorf("node 4 holds %v", w.m.PartitionsOf(4))
	}
	w.wantWait("waiting for disk space on node 4")
	goal, _ := directory.Goal(w.m)
	if list := Shortages(w.m, goal, answers); len(list) != 1 || !strings.HasSuffix(list[0].Sizes, "has room for only 1.5 MiB") {
		t.Errorf("shortages: %+v", list)
	}
	capacity *= 4
	w.run(grace)
	if len(w.waits) > 0 {
		t.Errorf("with a larger volume: %v", w.waits)
	}
}

// A policy that covers only a few keys cannot free enough memory for the replicas of a removed node.
func TestRemovalCountsOnlyOnEvictableMemory(t *testing.T) {
	for _, c := range []struct {
		evictable uint64
		fits      bool
	}{{2, false}, {20, true}} {
		w := newFilledModel(t, "aaaa", 68) // each of three nodes would need 1,088 bytes
		w.evictable = c.evictable
		w.alter = func(s *wire.NodeStatus) {
			for i := range s.Replicas {
				summary := &s.Replicas[i].Summary
				summary.Evicted, summary.Eviction = 1, string((&eviction.Setting{Policy: eviction.VolatileLRU}).AppendTo(nil))
			}
			w.report(s)
		}
		w.settle()
		w.command(directory.Command{Kind: directory.Remove, Nodes: []ring.NodeID{4}})
		goal, _ := directory.Goal(w.m)
		shortages := Shortages(w.m, goal, w.answers)
		if (len(shortages) == 0) != c.fits || (!c.fits && !strings.Contains(shortages[0].Sizes, "data that cannot be evicted")) {
			t.Errorf("%d evictable bytes in each partition: the shortages are %v", c.evictable, shortages)
		}
		w.run(grace)
		if left := w.m.Held()[4]; (left == 0) != c.fits {
			t.Errorf("%d evictable bytes in each partition: the removed node keeps %d replicas, and a node held %d bytes", c.evictable, left, w.peak)
		}
	}
}

// The partitions of the replaced node have no leaders at first, so the exceptions could move before them.
func TestSuccessorKeepsCapacityForTheReplicasOfItsPredecessor(t *testing.T) {
	w := newFilledModel(t, "aaaa", 68) // each node holds 12 of the 16 partitions
	inherited := w.m.PartitionsOf(4)
	for _, p := range inherited {
		w.groups[p].Leader = 0
	}
	w.command(directory.Command{Kind: directory.Join, Member: ring.Member{Nonce: 5, Zone: "a", Replaces: 4}})
	w.settle()
	var exceptions []ring.Exception
	for p, owners := range w.m.Owners {
		if !w.m.Owns(4, p) {
			exceptions = append(exceptions, ring.Exception{Partition: p, From: owners[1], To: 5, Manual: true})
		}
	}
	w.setBalance(ring.BalanceOff, exceptions...)
	w.settle()
	w.wantWait("waiting for room on node 5")
	for _, p := range inherited {
		w.groups[p].Leader = w.groups[p].Configuration.Voters[0]
	}
	w.run(grace)
	if left := w.m.Held()[4]; left > 0 {
		t.Errorf("the replaced node keeps %d replicas: %v", left, w.waits)
	}
}
