package cluster

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/network"
	"github.com/understudy-kv/understudy/sim/plan"
)

// replaceStopped expects another node to replace a stopped replica after the grace period, and to hand the replica back
// when the server of the stopped replica restarts.
func (s *script) replaceStopped(victim actors.NodeID, lastRunning time.Duration) {
	m, grace := s.newestMap(), s.plan.Elastic.Grace
	spare := func(o ring.Member) bool { return o.State == ring.Active && !o.Down && !m.Owns(o.ID, s.partition) }
	if !s.needs(slices.ContainsFunc(m.Members, spare), "a node without a replica of the partition") {
		return
	}
	moves := func() bool { _, moves := s.newestMap().Move(s.partition); return moves }
	s.waitFor(moves, grace+settleLimit)
	waited := s.world.Now() - lastRunning
	s.require(waited > grace*9/10, check.GraceKept, "moved %v after a replica stopped; the grace period is %v", waited, grace)
	replaced := s.eventually(settleLimit, func() bool {
		owners := s.newestMap().OwnersOf(s.partition)
		return len(owners) == m.Replicas && !slices.Contains(owners, ring.NodeID(victim)) && s.monitor.directory.Reached(s.partition, owners) == nil
	})
	if s.require(replaced, check.DeadReplaced, "no node replaced the stopped replica on node %v", victim) {
		s.world.Crash(victim)
		s.boot(victim)
		s.checkSettled()
	}
}

// failTransfer hands a partition to a follower, and does so again as soon as the controller has handed it back. To the
// controller that transfer has failed. [check.Controller] checks when it retries.
func (s *script) failTransfer() {
	preferred, followers := s.leader(), s.followers()
	if !s.needs(len(followers) > 0, "two replicas") {
		return
	}
	s.changeLeader(followers[0])
	s.waitFor(func() bool { return s.leader() == preferred }, settleLimit)
	s.changeLeader(followers[0])
	s.checkSettled()
}

// addServers adds count new servers, and returns when they are active.
func (s *script) addServers(count int) {
	before := len(s.servers)
	for range count {
		s.joinAs(ring.Member{Address: s.newAddress()}, 0)
	}
	joining := func(o ring.Member) bool { return o.State == ring.Joining }
	active := s.eventually(settleLimit, func() bool {
		return len(s.servers) == before+count && !slices.ContainsFunc(s.newestMap().Members, joining)
	})
	s.require(active, check.JoinsSucceed, "new nodes did not become active within %v", settleLimit)
}

// startEmptyMember empties the disk of an initial member and adds servers, until most members have never met the
// old disk. Then it starts the member where only these servers reach it. They must not admit it.
func (s *script) startEmptyMember() {
	n := s.servers[0]
	witnesses, start := s.others(n), s.wipe(nil, n)
	if !s.needs(start != nil, "several initial members, of which the first may be lost") {
		return
	}
	s.addServers(len(witnesses) + 1)
	s.cleanup = append(s.cleanup, s.network.Add(s.name, network.Partition{{n}, witnesses}))
	start()
	s.sleep(idleTime)
	s.require(s.newestJournal(n) == "", check.DamagedAbstains, "node %v started replicas on an empty disk, although no other initial member admitted it", n)
}

// joinBesideCopy adds a server while a member runs on an old copy of its disk, which only the new server reaches.
// At first the new server hears no other member. It must refuse the copy, and accept the member when it is back on its newest disk.
func (s *script) joinBesideCopy() {
	n := s.servers[s.plan.Seed.Stream("copied server").IntN(len(s.servers))]
	m, witnesses := s.newestMap(), s.others(n)
	if !s.needs(s.canLose(n) && introducesMembers(m) && s.plan.Disk.Files == plan.ModelFiles, "three replicas, the newest feature level and simulated files") {
		return
	}
	restore := s.staleDisk(&plan.Strike{Kind: plan.StaleDisk, For: time.Second, Pick: uint64(len(s.copies.of[n]))}, n)
	if !s.needs(restore != nil && s.waitFor(func() bool { return s.monitor.onOldCopy == n }, healLimit), "a server that all others have met") {
		return
	}
	mend := s.network.Add(s.name, network.Partition{{n}, witnesses})
	s.world.After(idleTime, s.network.Add(s.name, network.Partition{{actors.NodeID(m.NextID)}, witnesses}))
	s.addServers(1)
	s.sleep(idleTime)
	restore()
	mend()
	s.checkSettled()
}

// failMoves replaces an owner of the partition, and crashes the new server each time a move to it begins. The
// controller must try three times, then give the replica to another node, and later to the new server after all.
func (s *script) failMoves() {
	const attempts = 3
	m := s.newestMap()
	// A controller counts failures in its memory, so the node that it runs on must stay.
	owners := ring.Without(m.OwnersOf(s.partition), []ring.NodeID{ring.NodeID(s.leaderOf(ring.Directory))})
	if !s.needs(len(owners) > 1 && len(m.Members) > m.Replicas && s.whole() && len(s.fleet.lost) == 0, "three replicas and a spare node") {
		return
	}
	old, successor := owners[0], m.NextID
	s.joinAs(ring.Member{Address: s.newAddress(), Replaces: old}, 0)
	target := func() []ring.NodeID { move, _ := s.newestMap().Move(s.partition); return move.To }
	begun := func() bool { return len(ring.Without(target(), m.OwnersOf(s.partition))) > 0 }
	toSuccessor := func() bool { return slices.Contains(target(), successor) }
	var failedAt time.Duration
	for failed := 0; ; failed++ {
		if !s.require(s.waitFor(begun, settleLimit), check.MovesEnd, "no move has begun within %v", settleLimit) {
			return
		}
		if !s.require(toSuccessor() == (failed < attempts), check.MovesOrderly,
			"after %d failed moves to node %d it moves to %d; other nodes take over after %d", failed, successor, target(), attempts) {
			return
		}
		if failed == attempts {
			break
		}
		s.world.Crash(actors.NodeID(successor))
		cancelled := s.waitFor(func() bool { return !toSuccessor() }, settleLimit)
		s.require(cancelled, check.MovesOrderly, "the move to node %d, which is down, is not cancelled", successor)
		failedAt = s.world.Now()
		s.boot(actors.NodeID(successor))
	}
	s.waitFor(toSuccessor, settleLimit)
	paused, want := s.world.Now()-failedAt, expectedTimes.Backoff
	s.require(paused > want*9/10 && paused < want*3/2, check.MovesOrderly, "other nodes took the share of node %d for %v instead of %v", successor, paused, want)
	s.checkSettled()
}
