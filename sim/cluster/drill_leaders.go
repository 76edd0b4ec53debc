package cluster

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/network"
	"github.com/understudy-kv/understudy/sim/plan"
)

const (
	// followLimit is the documented 15 seconds in which leadership follows the master. Simulated controllers take half the time.
	followLimit = 15 * time.Second / 2
	// slowDiskLimit is how long a slow disk may keep its roles.
	slowDiskLimit = 15 * time.Second
	// holdTime is how long the roles must stay where they are. It is longer than the recovery period of a slow disk.
	holdTime = 10 * time.Second
)

// beginRoleDrill makes a follower the Sentinel master and the leader of the only partition, and returns it.
func (d *drill) beginRoleDrill() (master actors.NodeID, ok bool) {
	m := d.run.newestMap()
	isPlain := !slices.ContainsFunc(m.Members, ring.Member.LeadsLast) && m.Level >= directory.AvailabilityLevel
	if !d.needs(m.Partitions() == 1 && len(m.Owners[0]) == safeFactor && isPlain, "one partition with three replicas, and no avoided nodes") {
		return 0, false
	}
	master = d.followers()[0]
	d.run.requestRole(directory.Lead, ring.NodeID(master))
	return master, d.requireRoles(master, followLimit, "after the request to lead")
}

// requireRoles waits until n is both the master and the leader.
func (d *drill) requireRoles(n actors.NodeID, limit time.Duration, when string) bool {
	arrived := d.run.eventually(limit, func() bool { return d.leader() == n && d.master() == n })
	return d.require(arrived, check.LeadersPlaced, "node %v leads and node %v is the master %v %s; node %v should have both roles", d.leader(), d.master(), limit, when, n)
}

func (d *drill) master() actors.NodeID { return actors.NodeID(d.run.newestMap().SentinelMaster) }

// requireSteady writes for a while, and requires that neither role moves.
func (d *drill) requireSteady(when string) {
	leader, master, term := d.leader(), d.master(), d.run.monitor.consensus.NewestTerm(d.group())
	moved := d.writeUntil(holdTime, func() bool { return d.master() != master || d.run.monitor.consensus.NewestTerm(d.group()) != term })
	d.require(!moved, check.LeadersPlaced, "roles moved %s: the leader from node %v to %v, and the master from node %v to %v", when, leader, d.leader(), master, d.master())
}

// writeUntil writes several times a second until done holds, and reports whether it did in time.
func (d *drill) writeUntil(limit time.Duration, done func() bool) bool {
	for end := d.run.world.Now() + limit; !done() && !d.run.over() && !d.ended && d.run.world.Now() < end; d.sleep(promptly) {
		d.write()
	}
	return done()
}

// followMaster moves the leadership away from the master, and checks that it returns. At first, the master cannot reach
// one replica.
func (d *drill) followMaster() {
	master, ok := d.beginRoleDrill()
	if !ok {
		return
	}
	d.requireSteady("without a fault")
	next, third := d.followers()[0], d.followers()[1]
	repair := d.run.network.Add("cut link of the master", network.Partition{{master}, {third}})
	d.sleep(3 * electionTimeout)
	d.changeLeader(next)
	d.sleep(promptly)
	d.requireSteady("although the master has a cut link")
	repair()
	d.requireRoles(master, followLimit, "after its link was repaired")

	if m := d.run.newestMap(); !d.lacks(!m.Owns(ring.NodeID(master), ring.Directory) || !m.Owns(ring.NodeID(third), ring.Directory)) {
		d.run.transfer(&plan.Strike{Target: plan.OnController(), To: int(third)}, actors.NodeID(d.run.leaderOf(ring.Directory)))
		d.sleep(promptly)
		d.changeLeader(next)
		repair = d.run.network.Add("cut link of the controller", network.Partition{{next}, {third}})
		d.requireRoles(master, followLimit, "after the controller lost its link to the leader")
		repair()
	}

	d.sleep(holdTime) // the controller is idle again
	d.changeLeader(d.followers()[0])
	d.requireRoles(master, followLimit, "after it lost the leadership")

	d.run.requestRole(directory.Avoid, ring.NodeID(master))
	if d.requireHandOver(master, followLimit, "it was avoided") {
		d.run.requestRole(directory.Allow, ring.NodeID(master))
		d.requireSteady("when a node was allowed again")
	}
}

// requireHandOver waits until another node has taken over both roles from n, and n does not lead the directory group
// either.
func (d *drill) requireHandOver(n actors.NodeID, limit time.Duration, why string) bool {
	left := d.writeUntil(limit, func() bool {
		return d.leader() != n && d.master() == d.leader() && actors.NodeID(d.run.monitor.leaders[check.DirectoryGroup]) != n
	})
	d.sleep(promptly)
	return d.require(left, check.LeadersPlaced, "node %v has not handed over all roles %v after %s: node %v leads, and node %v is the master", n, limit, why, d.leader(), d.master())
}

// slowMaster slows all disks, then the master's disk for a moment, and then the master's disk permanently.
func (d *drill) slowMaster() {
	master, ok := d.beginRoleDrill()
	if !ok || !d.needs(d.run.plan.Disk.Sync == time.Millisecond, "syncs of 1 ms") {
		return
	}
	d.run.exemptions.Note(exempt.SteadyDrill)
	slow := func(nodes ...actors.NodeID) (lift func()) {
		var lifts []func()
		for _, n := range nodes {
			// Slowed down, the rare long syncs would take seconds. A disk with three of them is rightly marked as stalling.
			lifts = append(lifts, d.run.slowDown(n, slowFactor), d.run.disks[n].Steady())
		}
		return liftAll(lifts...)
	}
	// The leader is not checked, because Raft itself hands over briefly if a single sync takes a second.
	requireUnmarked := func(although string) {
		marked := d.writeUntil(holdTime, func() bool { return slices.ContainsFunc(d.run.newestMap().Members, ring.Member.LeadsLast) })
		d.require(!marked && d.master() == master, check.LeadersPlaced, "a disk was marked as slow although %s", although)
	}
	lift := slow(d.run.servers...)
	requireUnmarked("all disks are slow")
	lift()
	requireUnmarked("all disks have recovered")
	d.run.world.After(controllerTimes.Stable/3, slow(master))
	requireUnmarked("it was slow only briefly")

	lift = slow(master)
	d.cleanup = append(d.cleanup, lift)
	if !d.requireHandOver(master, slowDiskLimit, "its disk became slow") {
		return
	}
	isMarked := func() bool {
		member, _ := d.run.newestMap().Member(ring.NodeID(master))
		return member.SlowDisk
	}
	cleared := d.run.eventually(holdTime, func() bool { return !isMarked() })
	d.require(!cleared, check.LeadersPlaced, "node %v lost its mark although its disk is still slow", master)
	lift()
	cleared = d.run.eventually(settleLimit, func() bool { return !isMarked() })
	d.require(cleared, check.LeadersPlaced, "node %v keeps its mark in an idle cluster although its disk has recovered", master)
}

// stallMaster stalls the master's disk again and again, but never for so long that Raft hands over by itself.
func (d *drill) stallMaster() {
	const stall, every = 600 * time.Millisecond, 3 * time.Second
	master, ok := d.beginRoleDrill()
	if !ok {
		return
	}
	stalling := true
	var repeat func()
	repeat = func() {
		if stalling {
			d.run.world.After(stall, d.run.stickDisk(nil, master))
			d.run.world.After(every, repeat)
		}
	}
	repeat()
	if d.requireHandOver(master, 3*every+slowDiskLimit, "its disk began to stall") {
		d.requireSteady("while a follower's disk stalls")
	}
	stalling = false
	d.sleep(stall)
}
