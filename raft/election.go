package raft

import (
	"slices"
	"time"
)

// preCampaign asks whether a majority would vote for this replica, so that a replica that cannot win does not disrupt
// the leader (pre-vote, §9.6 of the dissertation).
func (r *Replica) preCampaign() {
	p := &preCandidate{votes: map[ID]bool{r.config.ID: true}, until: r.now + r.electionTimeout()}
	if r.quickRounds > 0 {
		r.quickRounds--
		p.until = r.now + r.quickTimeout()
	} else if r.firstRounds > 0 && r.vote.Term == 0 {
		r.firstRounds--
		p.until = r.now + r.config.HeartbeatInterval
	}
	r.become(p)
	r.requestVotes(Message{Kind: RequestPreVote, Term: r.vote.Term + 1})
	r.countPreVotes(p)
}

// requestVotes sends m to every other voter, with the index and term of the last log entry.
func (r *Replica) requestVotes(m Message) {
	last, c := r.log.last(), r.configuration()
	m.Index, m.LogTerm, m.TermStarts = last, r.log.term(last), r.termStarts(last)
	for _, id := range c.Members() {
		if id != r.config.ID && c.Votes(id) {
			m.To = id
			r.send(m)
		}
	}
}

// receiveRequestPreVote answers a pre-vote. It changes neither term nor vote, because the sender may never campaign.
func (r *Replica) receiveRequestPreVote(m Message) {
	electable := m.Term > r.vote.Term && r.healthy() && r.upToDate(m.Index, m.LogTerm) && !r.lacksCommitted(m.TermStarts)
	if electable && !r.holdsVoteLease() {
		r.send(Message{Kind: GrantPreVote, To: m.From, Term: m.Term})
		r.yieldTo(m.From)
		return
	}
	r.noteIf(electable, preVoteRefusedByLease)
	r.send(Message{Kind: RefusePreVote, To: m.From})
}

func (r *Replica) receiveGrantPreVote(m Message) {
	p, asking := r.role.(*preCandidate)
	if !asking || m.Term != r.vote.Term+1 {
		return // an answer to an earlier pre-vote
	}
	p.votes[m.From] = true
	r.countPreVotes(p)
}

func (r *Replica) countPreVotes(p *preCandidate) {
	if hasQuorum(r.configuration(), func(id ID) bool { return p.votes[id] }) {
		r.campaign(false)
	}
}

// campaign starts a new term and requests votes (§5.2). The replica's vote for itself follows the usual rules: its vote
// lease must have expired, and the vote counts only once it is durable. A forced campaign, which the leader requests
// with TimeoutNow, overrides vote leases.
func (r *Replica) campaign(forced bool) {
	assert(forced || r.now >= r.voteLease, "the vote lease lasts until %v; campaigning at %v", r.voteLease, r.now)
	assert(r.mayCampaign(), "%d votes in the last configurations; the newest is %v", r.config.ID, r.configuration())
	r.noteIf(forced, forcedVote)
	r.noteIf(!r.configuration().Votes(r.config.ID), removedReplicaCampaigns)
	r.setVote(Vote{Term: r.vote.Term + 1, For: r.config.ID})
	r.become(&candidate{votes: map[ID]bool{}, clocks: map[ID]clockReadings{}, since: r.now, until: r.now + r.electionTimeout()})
	r.requestVotes(Message{Kind: RequestVote, Term: r.vote.Term, Forced: forced})
}

// receiveRequestVote grants at most one vote per term (§5.2). A repeated request from the same candidate is granted
// again, because the answer may have been lost.
func (r *Replica) receiveRequestVote(m Message) {
	free := r.vote.For == None || r.vote.For == m.From
	upToDate := r.upToDate(m.Index, m.LogTerm)
	if !free || !r.healthy() || !upToDate || r.lacksCommitted(m.TermStarts) {
		r.noteIf(free && !upToDate, voteRefusedToShorterLog)
		r.send(Message{Kind: RefuseVote, To: m.From})
		return
	}
	if r.vote.For == None {
		r.setVote(Vote{Term: m.Term, For: m.From})
	}
	r.quickRounds = 0
	r.becomeFollower(None) // resets the election timeout, since another replica is campaigning
	r.send(r.tellClocks(Message{Kind: GrantVote, To: m.From}))
}

func (r *Replica) receiveGrantVote(m Message) {
	c, campaigning := r.role.(*candidate)
	if !campaigning {
		return // the election is over
	}
	c.votes[m.From] = true
	c.clocks[m.From] = r.readingsOf(&m, c.since)
	r.countVotes(c)
}

// countVotes makes the candidate leader if it has a quorum. It is also called when a Save completes, because the
// candidate's own vote counts only once it is durable.
func (r *Replica) countVotes(c *candidate) {
	if r.saves.voteSave > r.saves.completed {
		return // the vote is not durable, so no request has been sent yet
	}
	voted := func(id ID) bool { return id == r.config.ID || c.votes[id] }
	if !hasQuorum(r.configuration(), voted) {
		return
	}
	if !r.needsMoreClocks(c, voted) {
		r.becomeLeader(c.clocks)
		return
	}
	c.elected, c.until = true, min(c.until, r.now+r.config.HeartbeatInterval)
}

// needsMoreClocks reports whether the first leader of a group should wait briefly for the remaining votes, because the clocks
// of its voters disagree. It sets every replica's [Clock] to the time that a majority has reached. Without the remaining
// votes, one clock that is far behind would decide that time. The stamps would jump a minute later, and end all sessions.
func (r *Replica) needsMoreClocks(c *candidate, voted func(ID) bool) bool {
	const farOff = time.Minute
	isMissing := func(id ID) bool { return !voted(id) }
	disagrees := func(id ID) bool {
		readings, known := c.clocks[id]
		known = known && readings.clockOffset != unknownOffset
		return known && (readings.clockOffset-clockOffset(r.wallClock, r.now)).Abs() >= farOff
	}
	voters := r.configuration().Voters
	return r.log.last() == 0 && slices.ContainsFunc(voters, isMissing) && slices.ContainsFunc(voters, disagrees)
}

// becomeLeader appends the term's no-op entry, stamped more than [TermStampGap] after the previous entry, and sends
// heartbeats. clocks holds the clock readings of the voters that elected this replica.
func (r *Replica) becomeLeader(clocks map[ID]clockReadings) {
	assert(r.vote.For == r.config.ID, "elected by %d itself; the vote is %+v", r.config.ID, r.vote)
	assert(r.saves.voteSave <= r.saves.completed,
		"the own vote is in Save %d; durable is %d", r.saves.voteSave, r.saves.completed)
	l := &leader{
		noOp:             r.log.last() + 1,
		followers:        r.newFollowers(),
		undeliveredBytes: r.log.sizeBetween(r.delivered, r.log.last()),
		lastAppend:       r.now,
	}
	for i := range l.followers {
		if clock, ok := clocks[l.followers[i].id]; ok {
			l.followers[i].clockReadings = clock
		}
	}
	r.become(l)
	r.updateClock(l)
	r.wallClock = r.clock.SetByGroup(r.now, r.clockOffset())
	r.adoptTime(l)
	r.appendOwn(l, NoOp, Proposal{After: r.log.stamp(r.log.last()) + TermStampGap})
	r.sendHeartbeats(l)
}

// upToDate reports whether a log whose last entry has the given index and term is at least as up to date as this
// replica's log (§5.4.1). The later last term wins, and then the longer log.
func (r *Replica) upToDate(index Index, term Term) bool {
	last := r.log.last()
	return term > r.log.term(last) || (term == r.log.term(last) && index >= last)
}

// mayCampaign reports whether this replica is healthy and is a voter in the last committed configuration or a later
// one. A replica whose removal is not committed may have the longest log, and so be the only one that can be elected
// (§4.2.2 of the dissertation).
func (r *Replica) mayCampaign() bool {
	votes := func(c Configuration) bool { return c.Votes(r.config.ID) }
	return r.healthy() && slices.ContainsFunc(r.members.from(r.commit), votes)
}

// healthy reports whether this replica has all the state that it needs to vote safely: it is not damaged, and its log
// has reached its [Floor].
func (r *Replica) healthy() bool { return !r.damaged() && r.floorReached() }

// holdsVoteLease reports whether this replica must refuse to vote because there may be a leader. That is so if it is
// the leader, or if it heard from a leader or restarted less than an election timeout ago. A leader's read lease
// depends on the vote leases of a majority. failover.go describes how a vote lease can end early.
func (r *Replica) holdsVoteLease() bool {
	_, leading := r.role.(*leader)
	return leading || r.now < r.voteLease
}

// A leaderContact records the latest heartbeat or Quiesce round that a replica has received from the leader of a term.
// It survives role changes but not restarts, so after a restart an old message can count as new once.
//
// The network may deliver duplicates of a leader's messages long after that leader has died. If each duplicate counted
// as contact, the replica would never campaign. So only new messages reset the election timeout. The information about
// the log in a stale message is still valid.
type leaderContact struct {
	term      Term
	round     uint64
	leaseTime time.Duration // the lease time that this leader announced
}

// isNew reports whether m, from the current leader, is certainly newer than all messages received from it so far. That
// is so for the first message of the term, a later round, or entries that this log lacks. Probes and snapshot offers
// never count, but they are accompanied by heartbeats.
func (r *Replica) isNew(m *Message) bool {
	if r.contact.term != m.Term {
		return true
	}
	switch m.Kind {
	case Heartbeat, Quiesce:
		return m.Round > r.contact.round
	case AppendEntries:
		return !m.Delayed && r.log.matches(m.Index, m.LogTerm) && len(r.missingFrom(m.Entries)) > 0
	}
	return false
}

// receiveFromLeader is called for each kind of message that only a leader sends. If m is new, this replica follows the
// sender and resets its election timeout. It returns nil if m must be ignored, because another replica leads or because
// m is stale and this replica no longer follows the sender.
func (r *Replica) receiveFromLeader(m Message) *follower {
	known := r.role.leader(r.config.ID)
	if known != None && known != m.From {
		r.refused++
		return nil
	}
	f, following := r.role.(*follower)
	if !r.isNew(&m) {
		r.noteIf(m.Kind == Heartbeat || m.Kind == Quiesce, staleHeartbeat)
		if !following || known == None {
			return nil
		}
		return f
	}
	if !following || known == None {
		f = r.becomeFollower(m.From)
	}
	if r.contact.term != m.Term {
		r.contact = leaderContact{term: m.Term, leaseTime: r.config.ElectionTimeout}
	}
	if m.LeaseTime > 0 {
		r.contact.leaseTime = min(m.LeaseTime, r.config.ElectionTimeout)
	}
	if m.Kind == Heartbeat || m.Kind == Quiesce {
		r.contact.round = m.Round
	}
	f.until = r.now + f.timeout
	r.voteLease = r.now + r.config.ElectionTimeout
	r.promise = max(r.promise, r.now+r.contact.leaseTime)
	r.lastLeader, r.quickRounds = m.From, 0
	return f
}
