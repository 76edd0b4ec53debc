package raft

import "slices"

// A group without work quiesces: its leader sends nothing, its followers wait for
// nothing. Whether the nodes of its members live is then watched by the caller, for all
// groups at once, which tells of changes by [Liveness].
//
// This is as safe as silence, for nothing in it proves anything. What the caller says is
// believed only where being wrong costs time: a leader has no lease while it has quiesced,
// and a replica that is woken has the same duties as one that has just heard nothing for a
// while.

// Liveness tells a replica how the process of another member is, whenever that
// changes. A member of which nothing was told is taken to be alive.
type Liveness struct {
	ID ID
	// Silent says that nothing has been heard of it for an election timeout. If not,
	// it is heard again, or is a new process.
	Silent bool
}

// A quiescence is the state of a leader whose group quiesces.
type quiescence struct {
	idle   int    // heartbeats since there was work
	round  uint64 // of the first offer to quiesce; zero: none was made
	active bool   // all members have quiesced, this leader too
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

// countIdleHeartbeat counts a heartbeat without work and reports whether it is time to quiesce. There is
// work if anything is under way, or if a member that is not silent lacks entries.
func (r *Replica) countIdleHeartbeat(l *leader) bool {
	last := r.log.last()
	idle := r.delivered == last && l.reads.idle() &&
		r.configuration().Settled() && l.transfer.to == None &&
		!slices.ContainsFunc(l.followers, func(p progress) bool {
			return p.removal.entry != 0 || (p.match < last && !r.isSilent(p.id))
		})
	if r.config.QuiesceAfter == 0 || !idle {
		l.quiesce = quiescence{}
		return false
	}
	l.quiesce.idle++
	return l.quiesce.idle > r.config.QuiesceAfter
}

func (r *Replica) isSilent(id ID) bool { return slices.Contains(r.silent, id) }

// offerQuiesce is sent to all followers instead of a heartbeat. The offer is repeated,
// under numbers of rounds that grow, until it is accepted or there is work again.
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

// receiveQuiesce quiesces a follower whose log is equal to the leader's. All of it is committed then.
// Any other follower stays awake and says so, and so does one that knows its leader as silent. A stale
// offer is ignored.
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
	f.quiesced = equal && r.log.last() == m.Index && !r.damaged() && !r.isSilent(m.From)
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
		return // the answer to an offer that is over, or one that is repeated
	}
	if m.Round > l.reads.lastRound {
		r.refused++
		return
	}
	p.quiesceRound, p.lastContact = m.Round, r.now
	r.quiesceWhenAccepted(l)
}

// quiesceWhenAccepted quiesces the leader when all followers have quiesced, except for silent ones. The
// others must be a majority: a leader without one has to step down.
func (r *Replica) quiesceWhenAccepted(l *leader) {
	accepted := func(id ID) bool {
		return id == r.config.ID || l.voter(id).quiesceRound >= l.quiesce.round
	}
	awake := func(p progress) bool { return p.quiesceRound < l.quiesce.round && !r.isSilent(p.id) }
	if hasQuorum(r.configuration(), accepted) && !slices.ContainsFunc(l.followers, awake) {
		r.note(groupQuiesced)
		l.quiesce.active = true
		l.reads.lease = 0
	}
}

// updateLiveness notes which members are silent. It wakes a quiesced follower if its leader is
// concerned, and a quiesced leader if any follower is.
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

// wakeFor wakes a quiesced replica that receives m, unless m belongs to quiescing itself, or is a stale
// heartbeat or a late answer to one.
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

// wakeLeader ends the quiescence of a leader, or its preparation. The followers have sent nothing
// meanwhile, so their last contact counts from now, as for a new leader.
func (r *Replica) wakeLeader(l *leader) {
	if l.quiesce.active {
		for i := range l.followers {
			p := &l.followers[i]
			p.lastContact = r.now
			if !r.isSilent(p.id) {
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
