package cluster

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/network"
	"github.com/understudy-kv/understudy/sim/plan"
)

// replaceStopped expects another node to replace a stopped replica after the grace period, and to hand the replica back
// when the server of the stopped replica restarts.
func (d *drill) replaceStopped(victim actors.NodeID, lastRunning time.Duration) {
	m, grace := d.run.newestMap(), d.run.plan.Elastic.Grace
	canTakeOver := func(o ring.Member) bool { return o.State == ring.Active && !o.Down && !m.Owns(o.ID, d.partition) }
	if !d.needs(slices.ContainsFunc(m.Members, canTakeOver), "a node without a replica of the partition") {
		return
	}
	moves := func() bool { _, moves := d.run.newestMap().Move(d.partition); return moves }
	d.run.waitFor(moves, grace+settleLimit)
	waited := d.run.world.Now() - lastRunning
	d.require(waited > grace*9/10, check.GraceKept, "moved %v after a replica stopped; the grace period is %v", waited, grace)
	replaced := d.run.eventually(settleLimit, func() bool {
		owners := d.run.newestMap().OwnersOf(d.partition)
		return len(owners) == m.Replicas && !slices.Contains(owners, ring.NodeID(victim)) && d.run.monitor.directory.Reached(d.partition, owners) == nil
	})
	if d.require(replaced, check.DeadReplaced, "no node replaced the stopped replica on node %v", victim) {
		d.run.world.Crash(victim)
		d.run.boot(victim)
		d.run.checkSettled()
	}
}

// failTransfer transfers a partition's leadership to a follower, and does so again as soon as the controller has
// transferred it back. The controller then considers its own transfer failed, and [check.Controller] checks when it
// retries.
func (d *drill) failTransfer() {
	preferred, followers := d.leader(), d.followers()
	if !d.needs(len(followers) > 0, "two replicas") {
		return
	}
	if d.run.partitions() == 1 { // the leadership of the only partition returns only to the Sentinel master
		d.run.requestRole(directory.Lead, ring.NodeID(preferred))
		d.run.eventually(settleLimit, func() bool { return d.master() == preferred })
	}
	d.changeLeader(followers[0])
	d.run.waitFor(func() bool { return d.leader() == preferred }, settleLimit)
	d.changeLeader(followers[0])
	d.run.checkSettled()
}

// addServers adds count new servers, and returns when they are active.
func (d *drill) addServers(count int) {
	before := len(d.run.servers)
	for range count {
		d.run.joinAs(ring.Member{Address: d.run.newAddress()}, 0)
	}
	joining := func(o ring.Member) bool { return o.State == ring.Joining }
	active := d.run.eventually(settleLimit, func() bool {
		return len(d.run.servers) == before+count && !slices.ContainsFunc(d.run.newestMap().Members, joining)
	})
	d.require(active, check.JoinsSucceed, "new nodes did not become active within %v", settleLimit)
}

// startEmptyMember empties the disk of an initial member and adds servers, until most members have never met the old
// disk. It then starts the member so that only the new servers can reach it. They must not admit it.
func (d *drill) startEmptyMember() {
	n := d.run.servers[0]
	witnesses, start := d.run.others(n), d.run.wipe(nil, n)
	if !d.needs(start != nil, "several initial members, of which the first may be lost") {
		return
	}
	d.addServers(len(witnesses) + 1)
	d.cleanup = append(d.cleanup, d.run.network.Add(d.name, network.Partition{{n}, witnesses}))
	start()
	d.sleep(idleTime)
	d.require(d.run.newestJournal(n) == "", check.DamagedAbstains,
		"node %v started replicas on an empty disk, although no other initial member admitted it", n)
}

// joinBesideCopy adds a server while a member runs on an old copy of its disk, which only the new server reaches.
// At first the new server hears no other member. It must refuse the copy, and accept the member when it is back on its newest disk.
func (d *drill) joinBesideCopy() {
	n := d.run.servers[d.run.plan.Seed.Stream("copied server").IntN(len(d.run.servers))]
	m, witnesses := d.run.newestMap(), d.run.others(n)
	if !d.needs(d.run.canLose(n) && introducesMembers(m) && d.run.plan.Disk.Files == plan.ModelFiles, "three replicas, the newest feature level and simulated files") {
		return
	}
	restore := d.run.staleDisk(&plan.Strike{Kind: plan.StaleDisk, For: time.Second, Pick: uint64(len(d.run.copies.of[n]))}, n)
	if !d.needs(restore != nil && d.run.waitFor(func() bool { return d.run.monitor.onOldCopy == n }, healLimit), "a server that all others have met") {
		return
	}
	mend := d.run.network.Add(d.name, network.Partition{{n}, witnesses})
	d.run.world.After(idleTime, d.run.network.Add(d.name, network.Partition{{actors.NodeID(m.NextID)}, witnesses}))
	d.addServers(1)
	d.sleep(idleTime)
	restore()
	mend()
	d.run.checkSettled()
}

// failMoves replaces an owner of the partition, and crashes the new server each time a move to it begins. The
// replica must soon go to another node, and later to the new server after all.
func (d *drill) failMoves() {
	const maxAttempts = 5
	m := d.run.newestMap()
	// A controller counts failures only in memory, so the node that it runs on must not be replaced.
	owners := ring.Without(m.OwnersOf(d.partition), []ring.NodeID{ring.NodeID(d.run.leaderOf(ring.Directory))})
	if !d.needs(len(owners) > 1 && len(m.Members) > m.Replicas && d.run.whole() && len(d.run.fleet.lost) == 0, "three replicas and a spare node") {
		return
	}
	old, successor := owners[0], m.NextID
	d.run.joinAs(ring.Member{Address: d.run.newAddress(), Replaces: old}, 0)
	target := func() []ring.NodeID { move, _ := d.run.newestMap().Move(d.partition); return move.To }
	begun := func() bool { return len(ring.Without(target(), m.OwnersOf(d.partition))) > 0 }
	toSuccessor := func() bool { return slices.Contains(target(), successor) }
	for failed := 0; ; failed++ {
		if !d.require(d.run.waitFor(begun, settleLimit), check.MovesEnd, "no move has begun within %v", settleLimit) {
			return
		}
		if !toSuccessor() {
			break
		}
		if !d.require(failed < maxAttempts, check.MovesOrderly, "no other node has taken over after %d failed moves to node %d", failed, successor) {
			return
		}
		d.run.world.Crash(actors.NodeID(successor))
		cancelled := d.run.waitFor(func() bool { return !toSuccessor() }, settleLimit)
		d.require(cancelled, check.MovesOrderly, "the move to node %d, which is down, is not cancelled", successor)
		d.run.boot(actors.NodeID(successor))
	}
	d.run.checkSettled()
}
