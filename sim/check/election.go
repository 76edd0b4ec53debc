package check

import (
	"cmp"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// startWaiting restarts all the timers that measure how long a replica has waited for a leader or for followers.
func (r *replica) startWaiting(now time.Duration) {
	r.waitsSince, r.quiescedAt, r.leaderContact, r.followerContact, r.ledAt = now, now, now, now, now
}

// noteReceived updates a replica's contact times for a message that it received. If mayBeIgnored is true, a quiesced
// replica still counts as quiesced afterwards.
func (r *replica) noteReceived(m *raft.Message, now time.Duration, mayBeIgnored bool) {
	if m.Kind == raft.TellCommit { // it neither wakes a follower nor delays an election
		return
	}
	r.followerContact = now
	r.noteStale(m)
	if r.quiesced && m.Kind != raft.Quiesce && !(r.stale && m.From == r.lastLeader) {
		r.quiesced, r.leaderContact, r.waitsSince = mayBeIgnored, now, now // as if it had just heard from its leader
		r.mayBeAwake = mayBeIgnored
	}
	if m.Kind != raft.RequestPreVote {
		r.waitsSince = now
	}
	if fromLeader(m) {
		r.leaderContact = now
		r.noteNewestEntry(m)
	}
}

// mayIgnore reports whether the receiver of m may drop it unread. A node that does not know the feature level takes no
// committed state from a node that has not met it, or that was removed.
func (p *Protocol) mayIgnore(m *raft.Message) bool {
	commits := m.Commit > 0 || m.Kind == raft.OfferSnapshot
	return commits && p.MayNotSend != nil && p.MayNotSend(m.To, m.From)
}

// noteStale records whether m is a duplicate or is late, and therefore no proof that its sender is alive. Entries do
// not show this, so they count as stale once a heartbeat of their term has arrived.
func (r *replica) noteStale(m *raft.Message) {
	newest := &r.newestHeartbeat
	if m.Kind != raft.Heartbeat && m.Kind != raft.Quiesce {
		r.stale = m.Kind == raft.AppendEntries && m.Term == newest.Term
		return
	}
	r.stale = m.Term < newest.Term || (m.Term == newest.Term && m.Round <= newest.Round)
	if !r.stale {
		*newest = raft.Message{From: m.From, Term: m.Term, Round: m.Round}
	}
}

// noteSent records the role in which a replica sent m.
func (r *replica) noteSent(m *raft.Message, now time.Duration) {
	switch {
	case m.Kind == raft.AcceptQuiesce:
		r.quiesced, r.mayBeAwake, r.lastLeader, r.quiescedAt = true, false, m.To, now
	case m.Kind == raft.AcceptHeartbeat && r.mayBeAwake && !r.stale:
		r.quiesced = false
	case m.Kind == raft.RequestPreVote || m.Kind == raft.RequestVote:
		r.waitsSince, r.quiescedGroup, r.quiesced = now, false, false
	case fromLeader(m):
		if m.Term != r.leadsTerm || now-r.ledAt > slack {
			r.leadsTerm, r.followerContact = m.Term, now // it has just begun to lead, or its group was silent because it was quiesced
		}
		r.waitsSince, r.ledAt, r.leaderContact, r.quiescedGroup = now, now, now, m.Kind == raft.Quiesce || (r.quiescedGroup && m.Kind == raft.OfferSnapshot)
		r.quiesced = false
		r.noteNewestEntry(m)
	}
}

// noteNewestEntry records where the log would end if it accepted all entries of m.
func (r *replica) noteNewestEntry(m *raft.Message) {
	end := entryID{m.Index, m.LogTerm}
	if n := len(m.Entries); n > 0 {
		end = entryID{m.Entries[n-1].Index, m.Entries[n-1].Term}
	}
	if end.newerThan(r.newestEntry) {
		r.newestEntry = end
	}
}

// newerThan reports whether a log that ends with e may be more up to date than a log that ends with other.
func (e entryID) newerThan(other entryID) bool {
	return e.term > other.term || (e.term == other.term && e.index > other.index)
}

// mustCampaign checks that a voter does not wait for a leader for longer than the maximum election timeout. Pre-vote
// requests from other replicas do not count as contact with a leader. A quiesced replica is not waiting as long as any
// packets arrive from its leader's node.
func (p *Protocol) mustCampaign(r *replica) {
	since, limit := r.waitsSince, atMost(2*p.election)
	if r.quiesced {
		since, limit = max(r.waitsSince, r.quiescedAt, *p.packets.At(r.id, r.lastLeader)), atMost(3*p.election+slack)
	}
	isLateIfAwake := r.quiesced && r.mayBeAwake && p.now()-r.waitsSince > atMost(2*p.election)
	isLate := p.now()-since > limit
	if (!isLate && !isLateIfAwake) || r.quiescedGroup || r.isOwnQuorum() || !r.isVoter() {
		return
	}
	if p.excuses(exempt.IgnoredWakeUp, !isLate) || p.excusesSlow(r.id, limit) {
		return
	}
	r.waitsSince = p.now() // report it only once
	if p.excuses(exempt.UnmetVoters, p.mayAskNoVoter(r)) {
		return
	}
	p.violate(SilenceEnds, r, "is a voter and has not heard from a leader since %v, but has not started an election", since)
}

// waitAnew restarts the election wait of each replica on n that was not allowed to send to any voter. Such a replica
// may have tried to campaign without success, and retries only after another election timeout.
func (p *Protocol) waitAnew(n Node) {
	for _, r := range p.order {
		if r.id == n && p.mayAskNoVoter(r) {
			r.waitsSince = p.now()
		}
	}
}

// isVoter reports whether a replica is a voter in every configuration that may be in force.
func (r *replica) isVoter() bool {
	newest := r.group.configurations[len(r.group.configurations)-1].configuration
	return !slices.ContainsFunc(append(r.configurations(), newest), func(c raft.Configuration) bool { return !c.Votes(r.id) })
}

// mayAskNoVoter reports whether, in some configuration that may be in force, the replica is not yet allowed to send to
// any other voter. See [Protocol.MayNotSend].
func (p *Protocol) mayAskNoVoter(r *replica) bool {
	return p.MayNotSend != nil && slices.ContainsFunc(r.configurations(), func(c raft.Configuration) bool {
		return !slices.ContainsFunc(c.Members(), func(n Node) bool {
			return c.Votes(n) && n != r.id && !p.MayNotSend(r.id, n)
		})
	})
}

// HintReceived is called when the replica of n gets a hint that the process of another node has exited.
func (p *Protocol) HintReceived(id Group, n, ended Node) {
	r := p.replica(id, n)
	if r.hints == nil {
		r.hints = map[Node]time.Duration{}
	}
	r.hints[ended] = p.now()
}

// suspectsLeader reports whether a replica may have handled a hint that its leader has exited, after the last heartbeat
// that it answered. It may have a newer leader that it has not been able to answer yet.
func (r *replica) suspectsLeader() bool {
	at := max(r.hints[r.answered.From], r.hints[r.newestHeartbeat.From])
	return at > 0 && at >= r.answered.at-slack
}

// leaseTime returns how long the sender of a heartbeat has declared that it relies on the response.
func (p *Protocol) leaseTime(h *heartbeat) time.Duration {
	return min(cmp.Or(h.LeaseTime, p.election), p.election)
}

// mustWaitAfterVote checks that a replica requests no pre-votes just after voting for another replica, unless it has
// since had a leader whose process seems to have exited.
func (p *Protocol) mustWaitAfterVote(r *replica, m raft.Message) {
	if r.leaderContact >= r.votedAt && r.suspectsLeader() {
		return
	}
	if end := r.votedAt + atLeast(p.election); r.votedAt > 0 && p.now() < end && !p.excusesSlow(r.id, p.election) {
		p.violate(VotersWait, r, "started an election for term %d too soon after the request at %v for which it granted its vote",
			m.Term, r.votedAt)
	}
}

// mustHavePreVotes checks that a candidate has received pre-votes from a majority, unless its leader asked it to
// campaign. A candidate that cannot win disrupts the group. A delayed vote request may be sent after the pre-votes for
// the next term have arrived, or after the replica has learned of other voters.
func (p *Protocol) mustHavePreVotes(r *replica, m raft.Message) {
	if !m.Forced && r.wonPreVote < m.Term && !r.hasPreVotes(m.Term) {
		p.violate(CandidatesPreVoted, r, "campaigned in term %d without winning a pre-vote and without a leadership transfer",
			m.Term)
	}
}

// hasPreVotes reports whether a majority of the present voters has granted a pre-vote for a term, or for a later term.
func (r *replica) hasPreVotes(term raft.Term) bool {
	return r.hasQuorum(func(n Node) bool { return n == r.id || r.preVotes[n] >= term })
}

// noteVote records a vote or a pre-vote that reached a candidate.
func noteVote(votes *map[Node]raft.Term, m *raft.Message) {
	if *votes == nil {
		*votes = map[Node]raft.Term{}
	}
	(*votes)[m.From] = max((*votes)[m.From], m.Term)
}

// A heartbeat holds the relevant fields of a leader's heartbeat, and its arrival time.
type heartbeat struct {
	From      Node
	Term      raft.Term
	Round     uint64
	LeaseTime time.Duration
	at        time.Duration
}

// A request is a message that expects a response, with its arrival time.
type request struct {
	raft.Message
	at time.Duration
}

// noteVoteRequest records each copy of a vote or pre-vote request. A replica that has a leader ignores a vote request,
// but may answer a later copy. A pre-vote request is kept until it is answered, because a slow disk can delay the
// refusal until the candidate has reached a later term.
func (r *replica) noteVoteRequest(m raft.Message, now time.Duration) {
	r.voteRequests = slices.DeleteFunc(r.voteRequests, func(q request) bool {
		return m.Kind == raft.RequestVote && q.Kind == m.Kind && q.From == m.From && q.Term < m.Term && q.at < now-slack
	})
	r.voteRequests = append(r.voteRequests, request{m, now})
}

// takeVoteRequests returns the requests that m may be a response to, and forgets the pre-vote requests that m answers.
// A refused pre-vote does not identify its request.
func (r *replica) takeVoteRequests(m raft.Message, now time.Duration) (all []request) {
	kind := raft.RequestVote
	if m.Kind == raft.GrantPreVote || m.Kind == raft.RefusePreVote {
		kind = raft.RequestPreVote
	}
	for _, q := range r.voteRequests {
		if q.Kind == kind && q.From == m.To && (q.Term == m.Term || m.Kind == raft.RefusePreVote) {
			all = append(all, q)
		}
	}
	r.voteRequests = slices.DeleteFunc(r.voteRequests, func(q request) bool {
		return q.Kind == raft.RequestPreVote && q.From == m.To && q.at < now-slack
	})
	return all
}

// mustBeFreeToVote checks that a replica grants no vote or pre-vote that was requested within an election timeout after
// a heartbeat that it answered, unless the leader is handing over. After a hint that this leader has exited, the
// replica need only wait for the lease time. The function also records when the replica voted.
func (p *Protocol) mustBeFreeToVote(r *replica, m raft.Message) {
	all := r.takeVoteRequests(m, p.now())
	if len(all) == 0 {
		return
	}
	free := r.answered.at + atLeast(p.election)
	if r.suspectsLeader() {
		free = r.answered.at + atLeast(p.leaseTime(&r.answered))
	}
	first := slices.IndexFunc(all, func(q request) bool {
		return q.Forced || r.answered.at == 0 || q.at < r.answered.at || max(q.at, min(p.busyUntil[r.id], p.now())) >= free
	})
	if first < 0 && !p.excusesLateHandling(r, m, all[0].at, free) {
		p.violate(VoteLeasesKept, r, "sent %v to node %d for a request made at %v, although it had acknowledged its leader at %v",
			m.Kind, m.To, all[0].at, r.answered.at)
	}
	if m.Kind == raft.GrantVote {
		r.votedAt = max(r.votedAt, all[max(first, 0)].at)
	}
}

// excusesLateHandling reports whether a slow node may have handled a request only when it was free to vote. Even the slowest node
// must not send a vote before that time has come on its own clock. A pre-vote does not identify its request, so a late pre-vote
// may answer an earlier request.
func (p *Protocol) excusesLateHandling(r *replica, m raft.Message, asked, free time.Duration) bool {
	earliest := r.answered.at + time.Duration(float64(free-r.answered.at)/(1+float64(p.fastestClock[r.id])/1e6))
	return (m.Kind == raft.GrantPreVote || p.now() >= earliest) && p.excusesSlow(r.id, p.now()-min(asked, r.answered.at))
}

// SpaceGranted does nothing.
//
// Deprecated: Entries that have waited for disk space do not count as contact with a leader.
func (p *Protocol) SpaceGranted(Group, Node) {}

// mustHaveReasonToRefuse checks that a replica has a reason for refusing a vote or a pre-vote. When few replicas are
// left, a single unjustified refusal can leave the group without a leader.
func (p *Protocol) mustHaveReasonToRefuse(r *replica, m raft.Message) {
	all := r.takeVoteRequests(m, p.now())
	if len(all) == 0 || !r.canVote() || slices.ContainsFunc(all, func(q request) bool { return p.mayRefuse(r, q, m) }) {
		return
	}
	q := all[len(all)-1]
	if p.excusesSlow(r.id, p.now()-all[0].at+atMost(p.election)) {
		return
	}
	p.violate(RefusalsReasoned, r, "rejected a vote (%v to node %d) although it is free to vote, is undamaged, and its log is not ahead of %d@%d",
		m.Kind, m.To, q.Index, q.LogTerm)
}

// mayRefuse reports whether the refusal m is a valid response to q. It is valid if r's log may be more up to date than
// the candidate's, if r has voted in that term, or if r is already in that term, follows a leader or is the leader.
func (p *Protocol) mayRefuse(r *replica, q request, m raft.Message) bool {
	disk, end := r.group.image(r.id), entryID{q.Index, q.LogTerm}
	switch durable := (entryID{disk.last(), r.group.term(disk, disk.last())}); {
	case r.newestEntry.newerThan(end) || durable.newerThan(end):
		return true
	case m.Kind == raft.RefuseVote:
		return disk.vote.Term != q.Term || (disk.vote.For != raft.None && disk.vote.For != q.From)
	}
	handled := max(r.leaderContact, p.busyUntil[r.id]) // the latest time at which the replica can have handled its leader's message
	return m.Term >= q.Term || m.Term == r.leadsTerm || handled+atMost(p.election) >= q.at
}

// A staleSender is a replica that sent a message with an outdated term, and must be told the newer term.
type staleSender struct {
	node Node
	kind raft.MessageKind
	term raft.Term
	at   time.Duration
}

// maxStaleSenders is far more stale senders than a replica accumulates if it responds to them.
const maxStaleSenders = 1000

// noteStaleSender records that m has a term that r knows to be outdated. The sender must learn the newer term, or it
// can neither follow a leader nor be elected. The tombstone of a removed replica also sends responses, but need not
// report the term.
func (r *replica) noteStaleSender(m *raft.Message, now time.Duration) {
	term := r.group.image(r.id).vote.Term
	over := (m.Term < term && fromLeader(m)) || (m.Term <= term && m.Kind == raft.RequestPreVote)
	if over && r.running && r.canVote() && len(r.staleSenders) < maxStaleSenders {
		r.staleSenders = append(r.staleSenders, staleSender{m.From, m.Kind, m.Term, now})
	}
}

// forgetStaleSenders removes the stale senders that learn the newer term from m.
func (r *replica) forgetStaleSenders(m *raft.Message) {
	r.staleSenders = slices.DeleteFunc(r.staleSenders, func(s staleSender) bool {
		return m.To == s.node && (m.Term > s.term || (m.Term == s.term && s.kind == raft.RequestPreVote))
	})
}

// mustTellTerm checks that a sender learns within an election timeout that its term is outdated.
func (p *Protocol) mustTellTerm(r *replica) {
	for _, s := range r.staleSenders {
		learned := r.group.image(s.node).vote.Term > s.term // another replica has told it
		if !learned && p.now()-s.at > atMost(p.election) && !p.excusesSlow(r.id, atMost(p.election)) {
			p.violate(OldTermsTold, r, "received %v with the old term %d from node %d at %v, but did not reply with its newer term",
				s.kind, s.term, s.node, s.at)
			r.staleSenders = nil
			return
		}
	}
}

// A lease binds a voter to a leader whose heartbeat it has answered. The lease survives a restart of the voter, because
// a restarted replica waits for an election timeout.
type lease struct {
	leader Node
	until  time.Duration
}

// extendLease handles the response to a heartbeat. The voter will not vote for another replica until the lease time has
// passed on its own clock, counted from the heartbeat's arrival.
func (p *Protocol) extendLease(r *replica, answer *raft.Message) {
	// A stale heartbeat is covered by the newer heartbeat that overtook it.
	asked := func(h heartbeat) bool { return h.From == answer.To && h.Term == answer.Term }
	i := slices.IndexFunc(r.heartbeats, func(h heartbeat) bool { return asked(h) && h.Round >= answer.Round })
	if i < 0 || (asked(r.answered) && r.answered.Round >= answer.Round) {
		return // the response extends no lease
	}
	r.answered = r.heartbeats[i]
	r.heartbeats = slices.DeleteFunc(r.heartbeats, func(h heartbeat) bool { return asked(h) && h.Round <= r.answered.Round })
	factor, known := p.clockFactor[r.id]
	if !known {
		factor = 1
	}
	until := r.answered.at + time.Duration(float64(p.leaseTime(&r.answered))*factor)
	for i := range r.leases {
		if l := &r.leases[i]; l.leader == answer.To {
			l.until = max(l.until, until)
			return
		}
	}
	r.leases = append(r.leases, lease{answer.To, until})
}

// boundTo reports whether a voter was bound to a leader at a time. A leader is bound to itself.
func (p *Protocol) boundTo(leader *replica, voter Node, at time.Duration) bool {
	if voter == leader.id {
		return true
	}
	until := time.Duration(0)
	if r := p.find(leader.group.id, voter); r != nil {
		for _, l := range r.leases {
			if l.leader == leader.id {
				until = l.until
			}
		}
	}
	return until >= at
}

// ReadReceived records that a read reached its destination. If there are several copies, the first arrival counts,
// whichever copy is answered.
func (p *Protocol) ReadReceived(q ReadID) {
	if _, before := p.reads[q]; !before {
		p.reads[q] = p.now()
	}
}

// ReadAnswered records that a node answered a read. At some moment since the read arrived, so many voters must have
// been bound to the node that the rest could not elect a leader. In a group of four, one follower is enough.
func (p *Protocol) ReadAnswered(id Group, q ReadID) {
	received, known := p.reads[q]
	if !known {
		return
	}
	r := p.replica(id, q.Node)
	free := func(n Node) bool { return !p.boundTo(r, n, received) }
	all := r.configurations()
	for _, c := range all {
		if !majority(c.Voters, free) {
			return // the configuration after a joint one may take effect before it is on the disk
		}
	}
	newest := all[len(all)-1]
	p.violate(LeasesKept, r, "served a read received at %v without a valid lease: of %v, only %v held a vote lease at that time",
		received, newest, slices.DeleteFunc(newest.Members(), free))
}
