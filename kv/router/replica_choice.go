package router

import (
	"cmp"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// A series of preferences chooses the replica for a session read. Each narrows the choice, unless no replica would be left:
//
//  1. It responds, is not failing, and knows a leader.
//  2. It is on [ActorConfig.Home].
//  3. It is not much slower than the quickest.
//  4. It is in the router's zone.
//  5. It has probably reached the session's position, or is so near that a refusal costs little.
//  6. It is as near as the nearest.
//  7. Its node has the fewest reads of this router in flight, counted in steps of spreadReads.
//
// Each router breaks the remaining ties differently for each partition, which spreads the load of many routers.

const (
	// spreadReads is how many reads in flight a node gets before an equal node gets any. Reads that go to one node share
	// system calls at both ends.
	spreadReads = 8
	// catchUpTime is how long a follower may need to learn of a write or a closed stamp: a little more than the default heartbeat.
	catchUpTime = 150 * time.Millisecond
)

// A replicaState is what the router has learned about one replica from session reads.
type replicaState struct {
	id         actors.NodeID
	node       *nodeState
	lastHeard  time.Duration
	avoidUntil time.Duration // it was silent or knew no leader, so its state may be old
	reached    raft.Stamp    // the highest position that it is known to serve
}

// replica returns the state of a replica.
func (p *partition) replica(n actors.NodeID) *replicaState {
	for _, s := range p.replicas {
		if s.id == n {
			return s
		}
	}
	p.replicas = slices.DeleteFunc(p.replicas, func(s *replicaState) bool { return !slices.Contains(p.owners, ring.NodeID(s.id)) })
	s := &replicaState{id: n, node: p.actor.node(n)}
	p.replicas = append(p.replicas, s)
	return s
}

// candidates are the replicas that may still get a read.
type candidates []*replicaState

// prefer keeps the replicas that satisfy a condition, or all if none does. It overwrites the list.
func (list candidates) prefer(condition func(*replicaState) bool) candidates {
	if len(list) < 2 {
		return list
	}
	kept := list[:0]
	for _, s := range list {
		if condition(s) {
			kept = append(kept, s)
		}
	}
	if len(kept) == 0 {
		return list
	}
	return kept
}

// shortlist appends the replicas that pass the first four preferences to an empty list. These are the same for all reads.
func (p *partition) shortlist(list candidates, tried []actors.NodeID) candidates {
	a := p.actor
	for _, owner := range p.owners {
		if n := actors.NodeID(owner); !slices.Contains(tried, n) {
			list = append(list, p.replica(n))
		}
	}
	member := func(n actors.NodeID) ring.Member {
		m, _ := a.maps.current.Member(ring.NodeID(n))
		return m
	}
	list = list.prefer(func(s *replicaState) bool { return !a.isSilent(s.id) })
	list = list.prefer(func(s *replicaState) bool { return !member(s.id).Failing() })
	list = list.prefer(func(s *replicaState) bool { return a.now >= s.avoidUntil })
	list = list.prefer(func(s *replicaState) bool { return s.id == a.config.Home })
	list = list.withoutSlow()
	if zone := cmp.Or(a.config.Zone, member(a.config.Home).Zone); zone != "" {
		list = list.prefer(func(s *replicaState) bool { return member(s.id).Zone == zone })
	}
	return list
}

func (a *Actor) isSilent(n actors.NodeID) bool {
	_, silent := a.silent[n]
	return silent
}

// withoutSlow drops the replicas that are known to be much slower than the quickest.
func (list candidates) withoutSlow() candidates {
	quickest := time.Hour
	for _, s := range list {
		if l := &s.node.latency; l.isSettled() {
			quickest = min(quickest, l.usual)
		}
	}
	return list.prefer(func(s *replicaState) bool {
		return !s.node.latency.isSettled() || !isMuchSlower(s.node.latency.usual, quickest)
	})
}

// withoutFar keeps the nearest replicas. The node that answers its first probe before the others is the nearest so far.
func (list candidates) withoutFar() candidates {
	nearest := time.Hour
	for _, s := range list {
		if l := &s.node.latency; l.count > 0 {
			nearest = min(nearest, l.lowest)
		}
	}
	return list.prefer(func(s *replicaState) bool {
		return s.node.latency.count > 0 && !isFarther(s.node.latency.lowest, nearest)
	})
}

// choose applies the last three preferences to a shortlist. It returns zero if the list is empty.
func (p *partition) choose(shortlist candidates, session *Session, position raft.Stamp) (best actors.NodeID) {
	var scratch [8]*replicaState
	list := append(candidates(scratch[:0]), shortlist...)
	leader := cmp.Or(p.namedLeader, p.leader)
	list = list.prefer(func(s *replicaState) bool {
		mayLag := position > s.reached && p.actor.now < max(session.aheadUntil, s.node.behindUntil)
		return !mayLag || leader == 0 || s.id == leader || p.timeSaved(s.id, leader) > 0
	})
	var bestRank uint64
	for _, s := range list.withoutFar() {
		const odd = 0x9e3779b97f4a7c15
		h := (p.actor.requests.first + uint64(p.number)) * odd
		h = (h ^ h>>32 + uint64(s.id)) * odd
		if rank := uint64(s.node.inFlight/spreadReads)<<32 | (h^h>>32)*odd>>32; best == 0 || rank < bestRank {
			best, bestRank = s.id, rank
		}
	}
	return best
}

// timeSaved returns how much shorter a round trip to a follower is than a round trip to the leader. It returns zero unless
// the leader is much farther.
func (p *partition) timeSaved(follower, leader actors.NodeID) time.Duration {
	near, far := &p.replica(follower).node.latency, &p.replica(leader).node.latency
	if near.count == 0 || !isMuchFarther(far.lowest, near.lowest) {
		return 0
	}
	return far.lowest - near.lowest
}
