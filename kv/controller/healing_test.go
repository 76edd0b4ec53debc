package controller

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// A filledModel has 16 partitions of equal size. Each node's capacity is 1000 bytes.
type filledModel struct {
	*model
	size, evictable uint64
	onDisk          bool // the capacity is disk space instead of memory
	down            []ring.NodeID
	// crowded has the capacities that differ: see crowdOtherZones.
	crowded map[ring.NodeID]uint64
	answers map[ring.NodeID]wire.NodeStatus
	peak    uint64 // the most that any node has used of its capacity
}

const capacity = 1000

// newFilledModel creates a node for each letter of zones.
func newFilledModel(t *testing.T, zones string, size uint64) *filledModel {
	w := &filledModel{model: newModelOf(t, 16, strings.Split(zones, "")...), size: size, answers: map[ring.NodeID]wire.NodeStatus{}}
	w.alter = w.report
	w.configure(ring.Settings{Grace: 3 * time.Second})
	return w
}

func (w *filledModel) report(s *wire.NodeStatus) {
	for i, r := range s.Replicas {
		if r.Raft.Configuration.Votes(raft.ID(s.ID)) {
			s.Replicas[i].Summary.MemoryBytes, s.Replicas[i].Summary.EvictableBytes = w.size, w.evictable
		}
	}
	used, limit := s.DataBytes(), cmp.Or(w.crowded[ring.NodeID(s.ID)], capacity)
	if w.onDisk {
		used += min(used, w.size)
		s.Disk = wire.DiskStatus{Capacity: 2 * capacity, Data: s.DataBytes(), Room: limit - min(limit, used)}
	} else {
		s.MaxMemory = limit
	}
	if slices.Contains(w.down, ring.NodeID(s.ID)) {
		*s = wire.NodeStatus{ID: s.ID, Request: s.Request, Epoch: s.Epoch, Level: s.Level}
	}
	w.peak, w.answers[ring.NodeID(s.ID)] = max(w.peak, used), *s
}

// crowdOtherZones leaves the nodes outside zone c without room for a lost replica, but not so full that they would stop writes first.
func (w *filledModel) crowdOtherZones() {
	w.crowded = map[ring.NodeID]uint64{}
	for _, member := range w.m.Members {
		replicas := uint64(len(w.m.PartitionsOf(member.ID)))
		if w.onDisk {
			replicas++
		}
		if member.Zone != "c" {
			w.crowded[member.ID] = replicas * w.size * 100 / 84
		}
	}
}

// loseNode6 leaves only node 5 to take the replicas of node 6.
func (w *filledModel) loseNode6() {
	w.crowdOtherZones()
	w.setDown(6)
}

func (w *filledModel) settle() { w.run(20 * time.Second) }

func (w *filledModel) configure(s ring.Settings) {
	w.command(directory.Command{Kind: directory.Configure, Settings: s})
	w.settle()
}

func (w *filledModel) order(kind directory.Kind, nodes ...ring.NodeID) {
	w.command(directory.Command{Kind: kind, Nodes: nodes})
	w.settle()
}

// setDown makes exactly the given nodes fail.
func (w *filledModel) setDown(nodes ...ring.NodeID) {
	w.down = nodes
	for _, g := range w.groups {
		g.Leader = raft.ID(ring.Without(convert[ring.NodeID](g.Configuration.Voters), nodes)[0])
	}
	w.settle()
}

func (w *filledModel) missing() (replicas int) {
	for _, owners := range w.m.Owners {
		replicas += w.m.Replicas - len(ring.Without(owners, w.down))
	}
	return replicas
}

func (list Withheld) count() (replicas int) {
	for _, w := range list {
		replicas += len(w.Partitions)
	}
	return replicas
}

func TestHealingLeavesHeadroom(t *testing.T) {
	isOnNode5 := func(owners []ring.NodeID) bool { return slices.Contains(owners, 5) && !slices.Contains(owners, 6) }
	for _, c := range []struct {
		name, zones string
		size        uint64
		play        func(*filledModel)
		peak        uint64
		missing     int
	}{
		{"ample capacity", "aabbcc", 50, func(w *filledModel) { w.loseNode6() }, 800, 0},
		{"other zones have room", "aabbcc", 60, func(w *filledModel) { w.setDown(6) }, 840, 0},
		{"a node", "aabbcc", 60, func(w *filledModel) { w.loseNode6() }, 840, 2},
		{"a node, while a partition has not replayed its log", "aabbcc", 60, func(w *filledModel) {
			w.alter = func(s *wire.NodeStatus) {
				w.report(s)
				for i := range s.Replicas {
					if r := &s.Replicas[i]; wire.Partition(r.Group) == slices.IndexFunc(w.m.Owners, isOnNode5) {
						r.Raft.Leader, r.Raft.First, r.Raft.Last, r.Raft.Delivered = 0, 1, 10, 0
						r.Raft.LogBytes, r.Summary.MemoryBytes = int(w.size), 0
					}
				}
			}
			w.loseNode6()
		}, 840, 2},
		{"a zone", "aabbcc", 75, func(w *filledModel) { w.setDown(5, 6) }, 825, 4},
		{"disks", "aabbcc", 60, func(w *filledModel) {
			w.onDisk = true
			w.loseNode6()
			w.wantWait("waiting for disk space on node 5")
		}, 840, 3},
		{"a cache", "aabbcc", 60, func(w *filledModel) {
			w.evictable = 60
			w.setDown(6)
		}, 960, 0},
		{"a small cache beside other data", "aabbcc", 60, func(w *filledModel) {
			w.evictable = 1
			w.loseNode6()
		}, 840, 2},
		{"the other zones are as full", "abcc", 60, func(w *filledModel) { w.setDown(4) }, 960, 0},
		{"five replicas", "aaaaaa", 56, func(w *filledModel) {
			w.configure(ring.Settings{Replicas: 5})
			w.setDown(6)
		}, 840, 5},
		{"forced", "aabbcc", 60, func(w *filledModel) {
			w.loseNode6()
			w.wantWait("run 'understudy node heal 6'")
			w.order(directory.Heal, 6)
		}, 960, 0},
		{"forced, and too large for its zone", "aabbcc", 75, func(w *filledModel) {
			w.loseNode6()
			w.order(directory.Heal, 6)
		}, 975, 0},
		{"forced for another node", "aabbcc", 60, func(w *filledModel) {
			w.loseNode6()
			w.order(directory.Heal, 6)
			w.setDown(6, 4)
		}, 960, 7},
		{"forced for an earlier failure", "aabbcc", 60, func(w *filledModel) {
			w.loseNode6()
			w.order(directory.Heal, 6)
			w.setDown()
			w.peak = 0
			w.loseNode6()
		}, 840, 2},
		{"no longer forced", "aabbcc", 60, func(w *filledModel) {
			w.loseNode6()
			w.m, _ = directory.Apply(w.m, directory.Command{Kind: directory.Heal, Nodes: []ring.NodeID{6}})
			w.order(directory.Keep, 6)
		}, 840, 2},
		{"removed", "aabbcc", 60, func(w *filledModel) {
			w.loseNode6()
			w.order(directory.Remove, 6)
		}, 960, 0},
		{"a node is added", "aabbcc", 75, func(w *filledModel) {
			w.loseNode6()
			w.join("c")
			w.settle()
		}, 825, 0},
		{"a new controller counts the running moves", "aabbcc", 75, func(w *filledModel) {
			w.full = 5
			w.loseNode6()
			w.controller.stopTimer()
			w.controller = New(Default(), w.m)
			w.deliver(actors.Started{})
			w.settle()
			w.finishCopies()
		}, 825, 5},
		{"the data grows during the moves", "aabbcc", 75, func(w *filledModel) {
			w.full = 5
			w.loseNode6()
			w.size = 84
			w.settle()
			w.finishCopies()
		}, 840, 6},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newFilledModel(t, c.zones, c.size)
			c.play(w)
			if w.peak != c.peak || w.missing() != c.missing || w.controller.reportedWithheld.count() != c.missing {
				t.Errorf("a node held %d bytes, want %d; %d replicas are missing, want %d; withheld: %+v",
					w.peak, c.peak, w.missing(), c.missing, w.controller.reportedWithheld)
			}
		})
	}
}

// finishCopies lets the learners catch up.
func (w *filledModel) finishCopies() {
	w.full = 0
	for _, g := range w.groups {
		if c := g.Configuration; len(c.Target) > 0 {
			g.Configuration = raft.Configuration{Voters: c.Target, Epoch: c.Epoch}
		}
	}
	w.settle()
}

// After the loss of a zone, some partitions have two destinations, of which only the first replaces a lost replica.
func TestPredictWithheldAfterTheLossOfAZone(t *testing.T) {
	w := newFilledModel(t, "aabbccdd", 95)
	m := w.m
	m.Members = slices.Clone(m.Members)
	for _, i := range []int{6, 7} {
		m.Members[i].Down, m.Members[i].Downtime = true, grace
	}
	goal, _ := directory.Goal(m)
	predicted := PredictWithheld(m, goal, w.answers)
	w.setDown(7, 8)
	if predicted.count() != w.missing() {
		t.Errorf("%d replicas are missing; predicted %+v", w.missing(), predicted)
	}
}

// A group of four drops its dead owner before it gets the new replica, which must still count as healing.
func TestSecondDeathLeavesHeadroom(t *testing.T) {
	w := newFilledModel(t, "aaabbbcc", 1)
	w.configure(ring.Settings{Replicas: 4})
	w.size = 60
	w.setDown(1)
	w.setDown(1, 7)
	if w.peak > HealingShare*capacity {
		t.Errorf("a node held %d bytes", w.peak)
	}
}

func TestMissingReplicasLeaveHeadroomBesideOneDeadNode(t *testing.T) {
	w := newFilledModel(t, "aaaaaa", 75)
	w.setDown(6)
	w.configure(ring.Settings{Replicas: 4})
	if w.peak > HealingShare*capacity {
		t.Errorf("a node held %d bytes", w.peak)
	}
}

// A group of four drops its dead owner. When that node returns, an exception gives its place to a node without capacity.
func TestMissingReplicaLeavesHeadroomAfterTheDeadNodeReturns(t *testing.T) {
	w := newFilledModel(t, "aaaaa", 61)
	w.configure(ring.Settings{Replicas: 4, Grace: 18 * time.Second})
	w.setDown(5)
	w.settle()
	p := slices.IndexFunc(w.m.Owners, func(owners []ring.NodeID) bool { return len(owners) < w.m.Replicas })
	if p < 0 {
		t.Fatal("no partition lacks a replica")
	}
	other := ring.Without([]ring.NodeID{1, 2, 3, 4}, w.m.Owners[p])[0]
	w.down = nil
	for dead, _ := w.m.Member(5); w.m.Dead(dead); dead, _ = w.m.Member(5) {
		w.run(10 * time.Millisecond)
	}
	next, err := directory.Except(w.m, []ring.Exception{{Partition: p, From: 5, To: other, Manual: true}})
	if err != nil {
		t.Fatal(err)
	}
	w.command(directory.Command{Kind: directory.Reconcile, Steps: directory.Steps{Epoch: w.m.Epoch, Balance: &next}})
	w.run(10 * time.Second)
	if w.m.Owns(other, p) || len(w.m.Owners[p]) < w.m.Replicas {
		t.Errorf("the partition is on %v, and a node has used %d of %d bytes", w.m.Owners[p], w.peak, capacity)
	}
}

// Healing does what was predicted, and the dead node's return reverses it.
func TestPredictWithheld(t *testing.T) {
	for zones, size := range map[string]uint64{"aaaaa": 80, "aaabbcc": 100, "aaaabbbb": 130, "aaaaaaaaa": 100} {
		w := newFilledModel(t, zones, size)
		before, most := w.m, max(w.peak, HealingShare*capacity)
		m := w.m
		m.Members = slices.Clone(m.Members)
		m.Members[1].Down, m.Members[1].Downtime = true, grace
		goal, _ := directory.Goal(m)
		predicted := PredictWithheld(m, goal, w.answers)
		w.setDown(2)
		if w.peak > most || predicted.count() != w.missing() || w.controller.reportedWithheld.count() != w.missing() {
			t.Errorf("%s, %d: a node held %d bytes, and %d replicas are missing; predicted %+v, reported %+v",
				zones, size, w.peak, w.missing(), predicted, w.controller.reportedWithheld)
		}
		w.setDown()
		if !slices.EqualFunc(w.m.Owners, before.Owners, ring.SameNodes) {
			t.Errorf("%s, %d: the replicas have not returned: %v", zones, size, w.waits)
		}
	}
}

// After the death of node 2, node 3 should take over one partition from it and another from node 1, and has capacity for one.
func TestLostReplicaComesBeforeRebalancing(t *testing.T) {
	w := newFilledModel(t, "aaabbbccc", 100)
	w.down = []ring.NodeID{2}
	w.groups[12].Leader = 2 // so that the lost replica cannot move at first
	w.settle()
	w.setDown(2)
	if w.missing() > 0 || !w.m.Owns(3, 12) {
		t.Errorf("partition 12 is on %v; withheld: %+v", w.m.Owners[12], w.controller.reportedWithheld)
	}
}

func TestNeededLimitIsExact(t *testing.T) {
	w := newFilledModel(t, "aabbcc", 75)
	w.loseNode6()
	limit := w.controller.reportedWithheld[0].NeededLimit - 1
	for _, want := range []int{1, 0} {
		w.crowded[5] = limit
		w.settle()
		if w.missing() != want {
			t.Errorf("%d replicas are missing with a limit of %d, want %d", w.missing(), limit, want)
		}
		limit++
	}
}
