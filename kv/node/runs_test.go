package node_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/disk"
)

// An archive is a cluster with named copies of its disks.
type archive struct {
	*cluster
	copies map[string]disk.Copy
	record *record
}

func newArchive(t *testing.T) archive {
	return archive{cluster: fullCluster(t, 3), copies: map[string]disk.Copy{}}
}

// keep stops a node and saves a copy of its disk under a name.
func (s archive) keep(id actors.NodeID, as string) {
	s.world.Crash(id)
	s.copies[as] = s.disks[id].Copy()
}

// use stops a node and restarts it from a saved copy of a disk.
func (s archive) use(id actors.NodeID, name string) {
	s.world.Crash(id)
	s.disks[id].Replace(s.copies[name])
	s.world.Restart(id)
}

func (s archive) restart(ids ...actors.NodeID) {
	for _, id := range ids {
		s.world.Crash(id)
		s.world.Restart(id)
	}
	s.world.Run(2 * election)
}

func TestOutdatedDirectory(t *testing.T) {
	all := []actors.NodeID{1, 2, 3}
	for _, test := range []struct {
		name string
		// happens runs the case on an established cluster, and ends by starting node 1.
		happens func(s archive)
		refused string // part of the error with which node 1 must halt, or empty
	}{
		{"it restarts", func(s archive) { s.restart(1) }, ""},
		{"an older copy", func(s archive) {
			s.keep(1, "old")
			s.restart(1)
			s.use(1, "old")
		}, "its data directory is an older copy"},
		{"an older copy, started again and again", func(s archive) {
			s.keep(1, "old")
			s.restart(1)
			s.use(1, "old")
			s.restart(1)
			s.restart(1)
			s.restart(1)
		}, "its data directory is an older copy"},
		{"an older copy with more runs", func(s archive) {
			s.keep(1, "new")
			s.keep(1, "old")
			for range 5 { // while no other node runs
				s.world.Crash(2)
				s.world.Crash(3)
				s.restart(1)
			}
			s.keep(1, "old")
			s.disks[1].Replace(s.copies["new"])
			s.restart(2, 3)
			s.restart(1)
			s.use(1, "old")
		}, "its data directory is an older copy"},
		{"back from an older copy to the newest", func(s archive) {
			s.keep(1, "old")
			s.restart(1)
			s.keep(1, "new")
			s.use(1, "old")
			s.world.Run(election)
			if s.record.halts[1] == "" {
				t.Error("node 1 did not halt on the older copy")
			}
			delete(s.record.halts, 1)
			s.use(1, "new")
		}, ""},
		{"a copy of the newest disk", func(s archive) {
			s.keep(1, "copy")
			s.use(1, "copy")
		}, ""},
		{"runs that others did not meet", func(s archive) {
			s.world.Crash(2)
			s.world.Crash(3)
			for range 20 {
				s.restart(1)
			}
			s.restart(2, 3)
		}, ""},
		{"a run that ended before it sent anything", func(s archive) {
			s.world.Crash(1)
			s.world.Restart(1)
			s.world.Run(3 * time.Millisecond)
			s.world.Crash(1)
			s.world.Restart(1)
		}, ""},
		{"all restart at once", func(s archive) { s.restart(1, 2, 3) }, ""},
		{"all restart at once, one on an older copy", func(s archive) {
			s.keep(1, "old")
			s.restart(1)
			s.world.Crash(2)
			s.world.Crash(3)
			s.use(1, "old")
			s.world.Restart(2)
			s.world.Restart(3)
		}, "its data directory is an older copy"},
		{"all go back to copies of one time", func(s archive) {
			s.keep(1, "1")
			s.keep(2, "2")
			s.keep(3, "3")
			s.restart(1, 2, 3)
			s.restart(1, 3)
			for _, id := range all {
				s.world.Crash(id)
			}
			s.use(1, "1")
			s.use(2, "2")
			s.use(3, "3")
		}, ""},
		{"so many runs that a new log replaces the old one", func(s archive) {
			for range 600 {
				s.world.Crash(1)
				s.world.Restart(1)
				s.world.Run(heartbeat)
			}
			if logs := s.disks[1].Logs(); !slices.Contains(logs, "lives-2") || slices.Contains(logs, "lives-1") {
				t.Errorf("node 1 has the logs %v", logs)
			}
		}, ""},
		{"a damaged log of runs", func(s archive) {
			for record := range 4 { // loses each record in turn; the node replaces the damaged log every time
				s.world.Crash(1)
				log := s.runLog(1)
				if !s.disks[1].LoseRecord(log, record) {
					t.Fatalf("no log %s", log)
				}
				s.restart(1)
			}
		}, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newArchive(t)
			s.run(all...)
			s.world.Run(2 * election)
			s.record = s.cluster.record()
			test.happens(s)
			s.world.Run(3 * election)
			r := s.record
			if got := r.halts[1]; (got == "") != (test.refused == "") || !strings.Contains(got, test.refused) {
				t.Errorf("node 1 halted with %q, want %q", got, test.refused)
			}
			delete(r.halts, 1)
			if len(r.halts) > 0 || (test.refused == "" && !s.up(1)) || !s.up(2) || !s.up(3) {
				t.Errorf("not all others are up; halted %v", r.halts)
			}
			if leader := s.clusterMap(2).Leaders[0]; leader == 0 || (test.refused != "" && leader == 1) {
				t.Errorf("the leader is %d", leader)
			}
		})
	}
}

// runLog returns the name of the newest log of run IDs on a node's disk.
func (c *cluster) runLog(id actors.NodeID) (name string) {
	for _, log := range c.disks[id].Logs() {
		if strings.HasPrefix(log, "lives-") {
			name = log
		}
	}
	return name
}

// A node on an older copy of its disk has forgotten its votes and acknowledgements. Its replicas must send nothing,
// even if no message from the other nodes reaches it.
func TestOutdatedReplicasSendNothing(t *testing.T) {
	isolated := &isolation{}
	s := archive{cluster: newClusterOn(t, isolated, 3, []ring.NodeID{1, 2, 3}), copies: map[string]disk.Copy{}}
	s.run(1, 2, 3)
	s.world.Run(2 * election)
	s.keep(1, "old")
	s.restart(1)
	r := s.cluster.record()
	isolated.node = 1
	s.use(1, "old")
	s.world.Run(10 * election)
	if r.sent[1] > 0 {
		t.Errorf("node 1 sent %d raft messages", r.sent[1])
	}
	isolated.node = 0
	s.world.Run(election)
	if r.halts[1] == "" {
		t.Error("node 1 did not halt when it heard the others")
	}
	s.use(1, "old")
	s.world.Run(election)
	if r.sent[1] > 0 {
		t.Errorf("node 1 sent %d raft messages", r.sent[1])
	}
}

// An isolation is a network that delivers nothing to one node.
type isolation struct{ node actors.NodeID }

func (d *isolation) Judge(_ time.Duration, _, to actors.NodeID, _ int, delays []time.Duration) ([]time.Duration, string) {
	if to == d.node {
		return delays, "isolation"
	}
	return append(delays, time.Millisecond), ""
}

// One node runs on the disk of a test cluster that was made from copies of all disks. It must not
// halt the others.
func TestForeignHistoryHaltsNoOther(t *testing.T) {
	s := newArchive(t)
	s.run(1, 2, 3)
	s.world.Run(2 * election)
	for id, name := range map[actors.NodeID]string{1: "1", 2: "2", 3: "3"} { // any order: the copies are independent
		s.keep(id, name)
	}
	s.restart(1, 2, 3)
	s.keep(2, "other 2")                                                     // its history differs from here on
	for id, name := range map[actors.NodeID]string{1: "1", 2: "2", 3: "3"} { // any order: all are down
		s.world.Crash(id)
		s.disks[id].Replace(s.copies[name])
	}
	s.restart(1, 2, 3)
	r := s.cluster.record()
	s.use(2, "other 2")
	s.world.Run(5 * election)
	if r.halts[1]+r.halts[3] != "" {
		t.Errorf("halted: %v", r.halts)
	}
	if leader := s.clusterMap(1).Leaders[0]; leader != 1 && leader != 3 {
		t.Errorf("the leader is %d", leader)
	}
	if slices.Contains(r.contacts, "1: 2 is heard") || slices.Contains(r.contacts, "3: 2 is heard") {
		t.Errorf("heartbeats of the foreign disk counted: %q", r.contacts)
	}
	if n := r.heartbeats["1→2"]; n > 100 {
		t.Errorf("%d heartbeats in 5 s between two that challenge each other", n)
	}
}

// A run ID that another node has received must survive a crash of the sender.
func TestRunIDsAreDurableBeforeSent(t *testing.T) {
	c := fullCluster(t, 3)
	heartbeats := 0
	c.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		b, is := e.Message.(node.Heartbeat)
		if !is {
			return
		}
		heartbeats++
		log := c.disks[e.Node].Durable(c.runLog(e.Node))
		for _, one := range []uint64{b.RunID, b.PastRun, b.KnownRun} {
			if one != 0 && !node.HasRun(log, one) {
				t.Errorf("node %v sent %v before its ids were durable", e.Node, b)
			}
		}
	})
	c.run(1, 2, 3)
	for range 5 {
		c.world.Run(time.Second)
		c.world.Crash(1)
		c.world.Restart(1)
	}
	if heartbeats == 0 {
		t.Error("no heartbeats")
	}
}
