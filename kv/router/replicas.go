package router

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/waits"
	"github.com/understudy-kv/understudy/ring"
)

// Session reads do not wait for the search for a leader. Each goes to the replica that replica_choice.go prefers.
// If that replica is behind or silent, the read goes to the leader that the replica named, and then to the other replicas.
// After such a round it pauses and starts again. In every second round followers relay the read to their leader, which
// this router may be unable to reach. If it reaches no such follower either, the read follows the detour of the other calls.

// A readAttempt is the progress of a session read through the replicas.
type readAttempt struct {
	call    *Call
	timer   timer
	round   int
	tried   []actors.NodeID // in this round
	leader  actors.NodeID   // as named by the last replica, or zero
	pausing bool

	reached   raft.Stamp    // the position in the last copy
	loads     *nodeState    // the node that counts the read as in flight, or nil
	refusedBy actors.NodeID // the follower that has just refused the read, or zero
}

// isSessionRead reports whether any replica may answer c.
func (a *Actor) isSessionRead(c *Call) bool {
	mayBeStale := c.Session != nil && !c.write && !c.Linearizable && !c.needsLeader
	return mayBeStale && c.partition != a.coordinator && !a.needsUpload(c)
}

func (p *partition) enqueueSessionRead(c *Call) {
	if p.freshEnough(c) {
		c.moveTo(queuedForReplica)
	} else {
		c.moveTo(awaitingFreshness)
	}
	p.markDirty()
}

// sendSessionReads sends each queued session read to the next replica of its round.
func (p *partition) sendSessionReads(ctx actors.Context) {
	a, queued, retries := p.actor, &p.queues[queuedForReplica], &p.queues[resendingToReplica]
	for queued.first != nil {
		p.batchFirst(queued)
		c := queued.first.value
		c.attempt = &readAttempt{call: c}
		c.moveTo(resendingToReplica)
	}
	var scratch [8]*replicaState
	var shortlist candidates
	for retries.first != nil {
		c := retries.first.value
		if c.Session == nil {
			p.sendFollowerRead(ctx, c)
			continue
		}
		if shortlist == nil {
			shortlist = p.shortlist(scratch[:0], nil)
		}
		t, to := c.attempt, c.sentTo
		t.reached = c.Session.reached(p.floor)
		if c.Session.config.MaxStaleness > 0 {
			t.reached = max(t.reached, p.fresh.stamp)
		}
		if c.download == nil {
			to = p.nextReplica(ctx, t, shortlist)
		}
		c.moveTo(atReplica)
		if t.pausing = to == 0; t.pausing {
			a.askForMap(ctx) // the replicas may have moved
			p.seekDetour(t)
			c.waitFor(waits.SessionReplica)
			a.timers.set(&t.timer, t, a.now+a.backoff(ctx, t.round))
			continue
		}
		q, ok := p.nextCopy(c, to)
		if !ok {
			continue
		}
		q.Relay, q.Reached = t.round%2 == 1, t.reached
		t.loads = p.replica(to).node
		t.loads.inFlight++
		a.timers.set(&t.timer, t, a.now+t.patience())
		q.Hold = p.holdTime(t)
		p.route(to).Send(ctx, q)
		if q.Hold > 0 {
			p.route(t.refusedBy).Send(ctx, q)
		}
		t.refusedBy = 0
	}
}

// stopWaiting is called when the read leaves the stage atReplica.
func (t *readAttempt) stopWaiting() {
	t.timer.remove()
	if t.loads != nil {
		t.loads.inFlight--
		t.loads = nil
	}
}

// holdTime is positive if a read that is going to a distant leader should also go back to the near follower that has just refused
// it. The follower holds this copy in case it catches up first. It cannot tell whether it will, so the leader's copy does not wait.
func (p *partition) holdTime(t *readAttempt) time.Duration {
	if t.refusedBy == 0 || t.round > 0 || t.call.sentTo != t.leader || t.call.download != nil {
		return 0
	}
	return p.timeSaved(t.refusedBy, t.leader)
}

// nextReplica returns the best replica that a read has not tried in this round, or zero. The shortlist is for a read that
// has tried none.
func (p *partition) nextReplica(ctx actors.Context, t *readAttempt, shortlist candidates) actors.NodeID {
	a, best := p.actor, t.leader
	followsHint := best != 0 && !a.isSilent(best) && !slices.Contains(t.tried, best) && a.isMember(best)
	if !followsHint {
		if len(t.tried) > 0 {
			shortlist = p.shortlist(nil, t.tried)
		}
		best = p.choose(shortlist, t.call.Session, t.reached)
	}
	hasChoice := best != a.config.Home && len(p.owners) > 1
	for _, owner := range p.owners {
		p.probe(ctx, p.replica(actors.NodeID(owner)), hasChoice)
	}
	if (best == 0 || a.isSilent(best)) && p.detourTo != 0 && !slices.Contains(t.tried, p.leader) {
		return p.leader
	}
	return best
}

// seekDetour starts a search for the leader after a round in which no replica has served a read, if a detour could help.
func (p *partition) seekDetour(t *readAttempt) {
	a := p.actor
	isSilent := func(id ring.NodeID) bool { return a.isSilent(actors.NodeID(id)) }
	if len(a.maps.current.Members) <= len(p.owners) || !slices.ContainsFunc(p.owners, isSilent) {
		return
	}
	if p.queues[atLeader].count == 0 && slices.Contains(t.tried, p.leader) { // no other call would notice its failure
		p.dropLeader()
	}
	p.wantedUntil = max(p.wantedUntil, a.now+a.config.Resend)
}

// screenSessionResponse looks at every response to a session read first. It reports true for a reply or a rejection,
// which need the same handling as a leader's. It handles all other responses itself.
func (p *partition) screenSessionResponse(from actors.NodeID, c *Call, answer answer, r *message.Response) bool {
	a, s := p.actor, p.replica(from)
	s.lastHeard, p.namedLeader = a.now, actors.NodeID(r.Leader)
	if r.Leader == 0 {
		s.avoidUntil = a.now + a.config.Resend
	}
	switch answer {
	case replied, rejected, denied:
		s.reached = max(s.reached, r.Stamp, c.attempt.reached)
		s.node.noteRead(a.now - c.leftAt)
		if r.Outcome == message.Done && r.Download != 0 && c.download == nil {
			c.sentTo = from // it has the other pieces
		}
		return true
	case working:
		c.advanced()
		if c.sentTo == from {
			c.sentAt = a.now
		}
		return false
	case notLeader:
		s.node.behindUntil = a.now + catchUpTime
		if c.stage == atReplica && c.sentTo == from {
			c.attempt.refusedBy = from
		}
	case premature, locked, disputed, ahead:
		c.obstacle = answer
	case overloaded:
		c.obstacle = answer
		c.overloads++
		p.noteOverload()
	}
	p.tryNextReplica(from, c, actors.NodeID(r.Leader))
	return false
}

// tryNextReplica sends a read elsewhere because a node has not answered it. That node may have named the leader.
func (p *partition) tryNextReplica(from actors.NodeID, c *Call, leader actors.NodeID) {
	if c.Session == nil {
		p.leaveFollower(c)
		return
	}
	if t := c.attempt; c.stage == atReplica && c.sentTo == from && !t.pausing {
		t.tried, t.leader, c.download = append(t.tried, from), leader, nil
		p.retry(c)
	}
}

// patience is how long the read waits for a silent replica. It doubles with each round, in case the replica is only slow.
func (t *readAttempt) patience() time.Duration { return t.call.actor.config.Silence << min(t.round, 3) }

// expire ends a pause, or gives up on the replica that has the read.
func (t *readAttempt) expire(actors.Context) {
	c := t.call
	a, p := c.actor, c.partition
	if t.pausing {
		t.round, t.tried = t.round+1, t.tried[:0]
		p.retry(c)
		return
	}
	s := p.replica(c.sentTo)
	// A replica that answers other reads is busy, or this request was lost.
	if due := min(max(s.lastHeard, c.sentAt), c.sentAt+a.config.Resend) + t.patience(); due > a.now {
		a.timers.set(&t.timer, t, due)
		return
	}
	if s.lastHeard < c.sentAt && t.round%2 == 0 { // a relayed read may have been lost further on
		s.avoidUntil = a.now + 2*a.config.Resend
		a.silent[c.sentTo] = a.now
	}
	p.tryNextReplica(c.sentTo, c, 0)
}
