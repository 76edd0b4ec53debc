package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A save that was in progress when a node's disk was damaged does not prove that the disk is healthy, even if the save
// survives the crash. Only the other nodes' copies count as intact.
func TestSparedRepair(t *testing.T) {
	survived := 0
	for seed := range sim.Seed(10) {
		survived += testDamage(t, seed)
	}
	if survived == 0 {
		t.Error("no crash spared anything: this shows nothing")
	}
}

// testDamage damages a node's disk during a save, and returns how many unsynced records survived the crash.
func testDamage(t *testing.T, seed sim.Seed) int {
	calm := leaderCrashes
	calm.Faults = nil
	r := newRun(plan.Draw(calm, seed))
	r.build(nil)
	r.start()
	victim := r.servers[0]
	saving := false
	r.world.Observe(sim.KindsOf(sim.Appended), func(e *sim.Event) { saving = e.Node == victim })
	r.world.Run(time.Second)
	r.world.RunUntil(func() bool { return saving }, time.Second)
	r.corrupt(&plan.Strike{Kind: plan.Corrupt, Pick: uint64(seed)}, victim)
	if r.world.Up(victim) || r.monitor.consensus.DiskExpendable(groupAt(0), check.Node(r.servers[1])) {
		t.Errorf("seed %d: node %v was struck, and another one is expendable", seed, victim)
	}
	return int(r.disks[victim].Counts().SparedRecords)
}

// A node that loses any single record of its log of disk IDs keeps its identity and its replicas, which have lost no
// data.
func TestLostDiskID(t *testing.T) {
	skipIfShort(t)
	calm := leaderCrashes
	calm.Faults = nil
	for lost := range uint64(4) {
		r := newRun(plan.Draw(calm, sim.Seed(lost)))
		r.build(nil)
		r.start()
		r.world.Run(time.Second)
		victim := r.servers[0]
		lift := r.corrupt(&plan.Strike{Kind: plan.Corrupt, Pick: lost << 8}, victim)
		r.world.Run(time.Second)
		lift()
		r.world.Run(r.plan.Duration)
		r.awaitClients()
		r.checkProgress()
		r.checkConvergence()
		if len(r.violations) > 0 || r.disks[victim].Counts().CorruptOpens != 1 || !r.disksHit.identity[victim] {
			t.Errorf("note %d was lost: found %v", lost, r.violations)
		}
	}
}

// A leader discovers that its snapshot is damaged while a follower fetches it. The leader must write a new snapshot,
// because nothing else would replace it in an idle group, and the follower would wait forever.
func TestCorruptLeaderSnapshot(t *testing.T) {
	skipIfShort(t)
	quiet := leaderCrashes
	quiet.Faults = nil
	quiet.Sizes = plan.Sizes{Snapshot: plan.Range{Min: 1000, Max: 1000}, Trailing: plan.Range{Min: 1, Max: 1}}
	for seed := range sim.Seed(5) {
		r := newRun(plan.Draw(quiet, seed))
		r.build(nil)
		r.start()
		r.world.Run(time.Second)
		leader := actors.NodeID(r.monitor.leaders[groupAt(0)])
		follower := r.servers[int(leader)%len(r.servers)]
		r.world.Crash(follower)
		r.world.Run(r.plan.Duration)
		r.awaitClients()
		r.world.Run(time.Second)
		r.inject(&plan.Strike{Kind: plan.RotSnapshot, Target: plan.On(int(leader)), Pick: uint64(seed) << 32})
		r.world.Restart(follower)
		r.checkConvergence()
		c := r.disks[leader].Counts().Files
		if len(r.violations) > 0 || r.strikes[plan.RotSnapshot] != 1 || c.Flips != 1 || c.CorruptReads == 0 {
			t.Errorf("seed %d: found %v, counted %+v", seed, r.violations, c)
		}
	}
}

// A server sends nothing to another server's replicas until it has recorded that server's current run, and that run has
// confirmed that it has recorded this server's run.
func TestUnmetServers(t *testing.T) {
	c := newDiskCopies()
	c.sentHeartbeat(1, 3, &node.Heartbeat{RunID: 10, KnownRun: 30})
	c.gotHeartbeat(1, 3, &node.Heartbeat{RunID: 30, KnownRun: 10})
	if !c.unmet(1, 3) {
		t.Error("server 1 has not noted the disk of server 3, and has met it")
	}
	c.sentHeartbeat(1, 3, &node.Heartbeat{RunID: 10, KnownRun: 30, KnownDisk: 3})
	c.gotHeartbeat(1, 3, &node.Heartbeat{RunID: 31, KnownRun: 10})
	if !c.unmet(1, 3) {
		t.Error("server 1 has not noted life 31 of server 3, and has met it")
	}
	c.sentHeartbeat(1, 3, &node.Heartbeat{RunID: 10, KnownRun: 31})
	c.gotHeartbeat(1, 3, &node.Heartbeat{RunID: 31, KnownRun: 9})
	if !c.unmet(1, 3) {
		t.Error("server 3 has noted another life of server 1, and 1 has met it")
	}
	c.gotHeartbeat(1, 3, &node.Heartbeat{RunID: 31, KnownRun: 10})
	if c.unmet(1, 3) {
		t.Error("both have noted each other, and have not met")
	}
}

// A node that has lost its disk restarts under its old ID while clients are active. It has forgotten its votes and
// acknowledgements, so it must not send any message in any group.
func TestWipedNode(t *testing.T) {
	skipIfShort(t)
	for _, c := range []struct {
		name string
		down int // how many of the other two nodes are down when it returns
	}{
		{"the others run", 0},
		{"it starts together with one of two others", 1},
	} {
		for seed := range sim.Seed(10) {
			t.Run(fmt.Sprint(c.name, seed), func(t *testing.T) { testWipe(t, seed, c.down) })
		}
	}
}

func testWipe(t *testing.T, seed sim.Seed, down int) {
	calm := leaderCrashes
	calm.Faults = nil
	r := newRun(plan.Draw(calm, seed))
	r.build(nil)
	r.start()
	r.world.Run(3 * time.Second)
	victim := r.servers[int(seed)%len(r.servers)]
	for i, n := range r.servers {
		if n == victim || down > 0 {
			r.world.Crash(n)
		}
		if n != victim && (i+1)%len(r.servers) == int(victim)-1 && down > 0 {
			continue // this node stays down
		}
		if n != victim {
			r.world.Restart(n)
		}
	}
	r.disks[victim].Wipe()
	r.monitor.mayHalt(victim)
	r.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) { refuseToHear(t, e, victim) })
	r.world.Restart(victim)
	r.world.Run(5 * time.Second)
	if r.world.Up(victim) {
		t.Errorf("node %v came back without its disk", victim)
	}
	for _, v := range r.violations {
		t.Errorf("%v", v)
	}
}

func refuseToHear(t *testing.T, e *sim.Event, victim actors.NodeID) {
	if m, is := e.Message.(raft.Message); is && e.Node == victim {
		t.Errorf("node %v, wiped, sent %v", victim, m)
	}
}

// A crash that is aimed at an append finds unsynced data on the disk.
func TestCrashAfterAppend(t *testing.T) {
	skipIfShort(t)
	calm := leaderCrashes
	calm.Faults = nil
	for effects := range 2 {
		for seed := range sim.Seed(5) {
			p := plan.Draw(calm, seed)
			p.Strikes = []plan.Strike{{
				At: 3 * time.Second, For: 2 * time.Second, Kind: plan.Crash, Target: plan.LeaderOf(0), AfterAppend: true, After: effects,
			}}
			r := newRun(p)
			report := r.execute(nil)
			c := r.disks[1].Counts()
			for _, n := range r.servers[1:] {
				o := r.disks[n].Counts()
				c.Crashes, c.LostRecords, c.SparedRecords = c.Crashes+o.Crashes, c.LostRecords+o.LostRecords, c.SparedRecords+o.SparedRecords
			}
			if report.Verdict != check.Pass || c.Crashes != 1 || c.LostRecords+c.SparedRecords == 0 {
				t.Errorf("seed %d, %d effects: %v; %d crashes, %d records lost, %d spared", seed, effects, report, c.Crashes, c.LostRecords, c.SparedRecords)
			}
		}
	}
}

// A node that was given a reason to halt while it ran on an older copy of its disk may still halt after it returns to
// its newest disk.
func TestReasonsToHaltOutliveAnOlderCopy(t *testing.T) {
	calm := leaderCrashes
	calm.Faults = nil
	r := newRun(plan.Draw(calm, 1))
	r.build(nil)
	r.start()
	victim := r.servers[0]
	r.world.Run(time.Second)
	lift := r.staleDisk(&plan.Strike{Kind: plan.StaleDisk, For: 2 * time.Second}, victim)
	if !r.world.RunUntil(func() bool { return r.monitor.onOldCopy == victim }, 10*time.Second) {
		t.Fatal("the node never ran on an older copy")
	}
	r.failSync(nil, victim)
	lift()
	if r.monitor.diskFaults[victim] == 0 || r.monitor.onOldCopy != 0 {
		t.Error("the node is accused when its disk fails")
	}
}
