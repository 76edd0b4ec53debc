package raft

import (
	"slices"
	"time"
)

// preCampaign asks whether a majority would vote for this replica, so that one that
// cannot win disturbs no leader (pre-vote, §9.6 of the dissertation).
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

// requestVotes sends m to every other voter, with the end of this log.
func (r *Replica) requestVotes(m Message) {
	last, c := r.log.last(), r.configuration()
	m.Index, m.LogTerm = last, r.log.term(last)
	for _, id := range c.Members() {
		if id != r.config.ID && c.Votes(id) {
			m.To = id
			r.send(m)
		}
	}
}

// receiveRequestPreVote promises nothing: the sender may never campaign.
func (r *Replica) receiveRequestPreVote(m Message) {
	electable := m.Term > r.vote.Term && r.healthy() && r.upToDate(m.Index, m.LogTerm)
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

// campaign enters a new term and requests votes in it (§5.2). The replica votes for itself under
// the same rules as for another: its vote lease has passed, and the vote counts when it is saved. A
// campaign is forced if the leader has asked for it (TimeoutNow): then no vote lease prevents it.
func (r *Replica) campaign(forced bool) {
	assert(forced || r.now >= r.voteLease, "the vote lease lasts until %v; campaigning at %v", r.voteLease, r.now)
	assert(r.mayCampaign(), "%d votes in the last configurations; the newest is %v", r.config.ID, r.configuration())
	r.noteIf(forced, forcedVote)
	r.noteIf(!r.configuration().Votes(r.config.ID), removedReplicaCampaigns)
	r.setVote(Vote{Term: r.vote.Term + 1, For: r.config.ID})
	r.become(&candidate{votes: map[ID]bool{}, clocks: map[ID]clockReadings{}, until: r.now + r.electionTimeout()})
	r.requestVotes(Message{Kind: RequestVote, Term: r.vote.Term, Forced: forced})
}

// receiveRequestVote grants at most one vote per term (§5.2). A repeated request
// of the same candidate is granted again, because the answer may have been lost.
func (r *Replica) receiveRequestVote(m Message) {
	free := r.vote.For == None || r.vote.For == m.From
	upToDate := r.upToDate(m.Index, m.LogTerm)
	if !free || !r.healthy() || !upToDate {
		r.noteIf(free && !upToDate, voteRefusedToShorterLog)
		r.send(Message{Kind: RefuseVote, To: m.From})
		return
	}
	if r.vote.For == None {
		r.setVote(Vote{Term: m.Term, For: m.From})
	}
	r.quickRounds = 0
	r.becomeFollower(None) // draws a new election timeout: another replica campaigns
	r.send(r.tellClocks(Message{Kind: GrantVote, To: m.From}))
}

func (r *Replica) receiveGrantVote(m Message) {
	c, campaigning := r.role.(*candidate)
	if !campaigning {
		return // the election is over
	}
	c.votes[m.From] = true
	if m.Clock != 0 {
		c.clocks[m.From] = r.readingsOf(&m)
	}
	r.countVotes(c)
}

// countVotes is also called when a Save is durable: the own vote counts then.
func (r *Replica) countVotes(c *candidate) {
	if r.saves.voteSave > r.saves.completed {
		return // no request has left yet
	}
	if hasQuorum(r.configuration(), func(id ID) bool { return id == r.config.ID || c.votes[id] }) {
		r.becomeLeader(c.clocks)
	}
}

// becomeLeader opens the term with a no-op entry and sends heartbeats. The stamp of the entry keeps
// the distance [TermStampGap] from the entry before it. The clocks are those of the voters that
// elected this replica.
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
	r.appendOwn(l, NoOp, Proposal{After: r.log.stamp(r.log.last()) + TermStampGap})
	r.sendHeartbeats(l)
}

// upToDate reports whether a log that ends with index@term holds everything that
// could be committed as far as this replica knows (§5.4.1): the later last term
// wins, then the longer log.
func (r *Replica) upToDate(index Index, term Term) bool {
	last := r.log.last()
	return term > r.log.term(last) || (term == r.log.term(last) && index >= last)
}

// mayCampaign reports whether this replica votes, or did in a configuration of which it
// does not know that it was replaced for good. A replica whose removal may yet be undone,
// or that holds more of the log than the others, may be the only one that can be elected
// (§4.2.2 of the dissertation).
func (r *Replica) mayCampaign() bool {
	votes := func(c Configuration) bool { return c.Votes(r.config.ID) }
	return r.healthy() && slices.ContainsFunc(r.members.from(r.commit), votes)
}

// healthy reports whether this replica remembers all that its vote rests on: it is not
// damaged, and holds what it held when it was removed and added again.
func (r *Replica) healthy() bool { return !r.damaged() && r.floorReached() }

// holdsVoteLease reports whether this replica gives no vote because there may be a
// leader: it leads, or it had contact with a leader less than an election timeout ago, or
// may have had just before it restarted. A leader's lease rests on a majority of these.
// A hint can end it earlier: see failover.go.
func (r *Replica) holdsVoteLease() bool {
	_, leading := r.role.(*leader)
	return leading || r.now < r.voteLease
}

// A leaderContact is the latest round of heartbeats, or of offers to quiesce, that a replica has
// received from the leader of a term. It survives changes of role, but not the process: after a
// restart each old copy counts as new once.
//
// A network may repeat messages of a leader long after that leader died. If every copy counted as
// contact, the replica would never campaign. So only new messages count. What stale messages say
// about the log is still true.
type leaderContact struct {
	term      Term
	round     uint64
	leaseTime time.Duration // of that leader
}

// isNew reports whether m, from the leader of the current term, is certainly newer than all that it
// has sent before: it is the first message of the term, of a later round, or has entries that this
// log lacks. Probes and offers of snapshots prove nothing; heartbeats come along with them.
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

// receiveFromLeader is called for each message that only the leader of the term sends. This replica
// follows the sender, and its election timeout starts anew if m is new. It returns nil if the
// message must be ignored: another replica leads, or m is stale and this replica does not follow
// the sender any more.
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
