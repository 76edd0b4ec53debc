package raft

import "slices"

// An idle group quiesces: the leader stops sending heartbeats, and the followers stop their election timers. The caller
// then monitors the members' nodes, once for all groups, and reports changes as [Liveness].
//
// Safety does not depend on these reports, so a wrong report only costs time. A quiesced leader has no lease, and a
// replica that wakes up behaves like one that has received no messages for a while.

// Liveness reports a change in the reachability of another member's process. A member is assumed to be alive until it
// is reported silent.
type Liveness struct {
	ID ID
	// Silent is true if the member has not been heard from for an election timeout. False means that it is reachable
	// again or has restarted.
	Silent bool
}

// A quiescence tracks a leader's progress toward quiescing its group.
type quiescence struct {
	idle   int    // consecutive idle heartbeats
	round  uint64 // round of the first Quiesce message; zero if none was sent
	active bool   // the followers and the leader have quiesced
}

// quiesced reports whether this replica has no deadline because its group has no work.
func (r *Replica) quiesced() bool {
	switch role := r.role.(type) {
	case *leader:
		return role.quiesce.active
	case *follower:
		return role.quiesced
	}
	return false
}

// countIdleHeartbeat counts an idle heartbeat and reports whether it is time to quiesce. The group is not idle while
// any operation is in progress, or while a reachable member lacks entries.
func (r *Replica) countIdleHeartbeat(l *leader) bool {
	last := r.log.last()
	idle := r.delivered == last && l.reads.idle() &&
		r.configuration().Settled() && l.transfer.to == None &&
		!slices.ContainsFunc(l.followers, func(p progress) bool {
			return p.removal.entry != 0 || (p.match < last && !r.Silent(p.id))
		})
	if r.config.QuiesceAfter == 0 || !idle {
		l.quiesce = quiescence{}
		return false
	}
	l.quiesce.idle++
	return l.quiesce.idle > r.config.QuiesceAfter
}

// Silent reports whether [Input.Liveness] has reported a member as unreachable.
func (r *Replica) Silent(id ID) bool { return slices.Contains(r.silent, id) }

// offerQuiesce sends Quiesce to all followers instead of a heartbeat. The offer is repeated, with increasing round
// numbers, until it is accepted or there is new work.
func (r *Replica) offerQuiesce(l *leader) {
	l.nextHeartbeat = r.now + r.config.HeartbeatInterval
	l.reads.lastRound++
	if l.quiesce.round == 0 {
		l.quiesce.round = l.reads.lastRound
	}
	last := r.log.last()
	for i := range l.followers {
		r.send(Message{
			Kind:    Quiesce,
			To:      l.followers[i].id,
			Index:   last,
			LogTerm: r.log.term(last),
			Round:   l.reads.lastRound,
		})
	}
	r.quiesceWhenAccepted(l)
}

// receiveQuiesce quiesces a follower whose log equals the leader's log, which is then fully committed. A follower whose
// log differs, or whose leader is reported silent, stays awake and replies with AcceptHeartbeat. A stale offer is
// ignored.
func (r *Replica) receiveQuiesce(m Message) {
	isNew := r.isNew(&m)
	f := r.receiveFromLeader(m)
	if f == nil || !isNew {
		return
	}
	equal := r.log.matches(m.Index, m.LogTerm)
	if equal {
		r.recordMatch(f, m.Index, m.Index)
	}
	f.quiesced = equal && r.log.last() == m.Index && !r.damaged() && !r.Silent(m.From)
	if f.quiesced {
		r.send(Message{Kind: AcceptQuiesce, To: m.From, Round: m.Round})
	} else {
		r.note(quiesceRefused)
		r.send(Message{Kind: AcceptHeartbeat, To: m.From, Abstains: !r.healthy()})
	}
}

func (r *Replica) receiveAcceptQuiesce(m Message) {
	l, p := r.answeredBy(m)
	if l == nil || l.quiesce.round == 0 || m.Round < l.quiesce.round || m.Round <= p.quiesceRound {
		return // a duplicate, or the answer to an earlier offer
	}
	if m.Round > l.reads.lastRound {
		r.refused++
		return
	}
	p.quiesceRound, p.lastContact = m.Round, r.now
	r.quiesceWhenAccepted(l)
}

// quiesceWhenAccepted quiesces the leader once all followers that are not silent have quiesced. They must form a
// majority with the leader, because a leader without a majority has to step down.
func (r *Replica) quiesceWhenAccepted(l *leader) {
	accepted := func(id ID) bool {
		return id == r.config.ID || l.voter(id).quiesceRound >= l.quiesce.round
	}
	awake := func(p progress) bool { return p.quiesceRound < l.quiesce.round && !r.Silent(p.id) }
	if hasQuorum(r.configuration(), accepted) && !slices.ContainsFunc(l.followers, awake) {
		r.note(groupQuiesced)
		l.quiesce.active = true
		l.reads.lease = 0
	}
}

// updateLiveness records which members are silent. A report about the leader wakes a quiesced follower, and a report
// about any follower wakes a quiesced leader.
func (r *Replica) updateLiveness(list []Liveness) {
	for _, c := range list {
		r.silent = without(r.silent, []ID{c.ID})
		if c.Silent {
			r.silent = union(r.silent, []ID{c.ID})
		}
		switch role := r.role.(type) {
		case *leader:
			if p := role.progress(c.ID); p != nil {
				r.wakeLeader(role)
				p.health = healthLease{}
			}
		case *follower:
			if role.quiesced && role.leaderID == c.ID {
				r.note(wokenByLiveness)
				r.wakeFollower(role)
			}
		}
	}
}

// wakeFor wakes a quiesced replica that receives m, unless m is part of the quiescence protocol, a stale heartbeat or a
// late heartbeat response.
func (r *Replica) wakeFor(m *Message) {
	switch role := r.role.(type) {
	case *leader:
		late := m.Kind == AcceptHeartbeat && m.Round > 0
		if role.quiesce.round > 0 && m.Kind != AcceptQuiesce && !late {
			r.wakeLeader(role)
		}
	case *follower:
		if !role.quiesced || m.Kind == Quiesce || m.Kind == TellCommit {
			return
		}
		if m.From == role.leaderID && m.Term == r.vote.Term &&
			(m.Kind == Heartbeat || m.Kind == AppendEntries) && !r.isNew(m) {
			return
		}
		r.wakeFollower(role)
		if m.From != role.leaderID {
			// Perhaps only the sender has lost contact to the leader. This follower has no
			// reason to doubt the leader: it renews its vote lease, and wakes the leader.
			r.note(wokenByOtherReplica)
			r.voteLease = r.now + r.config.ElectionTimeout
			r.send(Message{Kind: AcceptHeartbeat, To: role.leaderID})
		}
	}
}

// wakeLeader wakes a quiesced leader, or cancels its attempt to quiesce. Quiesced followers send nothing, so their time
// of last contact is reset to now, as for a new leader.
func (r *Replica) wakeLeader(l *leader) {
	if l.quiesce.active {
		for i := range l.followers {
			p := &l.followers[i]
			p.lastContact = r.now
			if !r.Silent(p.id) {
				p.health = healthLease{until: r.now + r.config.ElectionTimeout}
			}
		}
	}
	l.quiesce = quiescence{}
}

// wakeFollower starts the election timeout of a quiesced follower.
func (r *Replica) wakeFollower(f *follower) {
	f.quiesced = false
	f.timeout = r.electionTimeout()
	f.until = r.now + f.timeout
}
