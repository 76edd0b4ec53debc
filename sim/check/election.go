package check

import (
	"cmp"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/raft"
)

// startWaiting lets a replica wait from now on, for a leader or for followers.
func (r *replica) startWaiting(now time.Duration) {
	r.waitsSince, r.quiescedAt, r.leaderContact, r.followerContact, r.ledAt = now, now, now, now, now
}

// noteReceived notes what m tells a replica of the others, by its kind alone.
func (r *replica) noteReceived(m *raft.Message, now time.Duration) {
	if m.Kind == raft.TellCommit { // it neither wakes a follower nor delays an election
		return
	}
	r.followerContact = now
	r.noteStale(m)
	if r.quiesced && m.Kind != raft.Quiesce && !(r.stale && m.From == r.lastLeader) {
		r.quiesced, r.leaderContact, r.waitsSince = false, now, now // as if it had just heard from its leader
	}
	if m.Kind != raft.RequestPreVote {
		r.waitsSince = now
	}
	if fromLeader(m) {
		r.leaderContact = now
		r.noteNewestEntry(m)
	}
}

// noteStale notes whether m is repeated or late, and so no sign of life. Entries do not show
// that: they count as stale if a heartbeat of their term has come.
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

// noteSent notes in which role a replica sent m.
func (r *replica) noteSent(m *raft.Message, now time.Duration) {
	switch {
	case m.Kind == raft.AcceptQuiesce:
		r.quiesced, r.lastLeader, r.quiescedAt = true, m.To, now
	case m.Kind == raft.RequestPreVote || m.Kind == raft.RequestVote:
		r.waitsSince, r.quiescedGroup, r.quiesced = now, false, false
	case fromLeader(m):
		if m.Term != r.leadsTerm || now-r.ledAt > slack {
			r.leadsTerm, r.followerContact = m.Term, now // or its group was quiesced, and silent for that reason
		}
		r.waitsSince, r.ledAt, r.leaderContact, r.quiescedGroup = now, now, now, m.Kind == raft.Quiesce || (r.quiescedGroup && m.Kind == raft.OfferSnapshot)
		r.quiesced = false
		r.noteNewestEntry(m)
	}
}

// noteNewestEntry notes how far a log may go that took all of m.
func (r *replica) noteNewestEntry(m *raft.Message) {
	end := entryID{m.Index, m.LogTerm}
	if n := len(m.Entries); n > 0 {
		end = entryID{m.Entries[n-1].Index, m.Entries[n-1].Term}
	}
	if end.newerThan(r.newestEntry) {
		r.newestEntry = end
	}
}

// newerThan reports whether a log that ends with e may hold more than one that ends with other.
func (e entryID) newerThan(other entryID) bool {
	return e.term > other.term || (e.term == other.term && e.index > other.index)
}

// mustCampaign demands that a voter does not wait for a leader longer than the longest election
// timeout. Requests of others for pre-votes are no sign of a leader. A quiesced replica does not
// wait as long as any packet of its leader's node comes.
func (p *Protocol) mustCampaign(r *replica) {
	since, limit := r.waitsSince, atMost(2*p.election)
	if r.quiesced {
		since, limit = max(r.waitsSince, r.quiescedAt, *p.packets.At(r.id, r.lastLeader)), atMost(3*p.election+slack)
	}
	if p.now()-since <= limit || r.quiescedGroup || r.commitsAlone() || !r.isVoter() {
		return
	}
	r.waitsSince = p.now() // say it once
	if p.mayAskNoVoter(r) {
		return
	}
	p.violate(SilenceEnds, r, "is a voter and has not heard from a leader since %v, but has not started an election", since)
}

// waitAnew lets the replicas of n wait from now on if there was no voter that they might have asked: they
// may have tried in vain, and try again after another election timeout.
func (p *Protocol) waitAnew(n Node) {
	for _, r := range p.order {
		if r.id == n && p.mayAskNoVoter(r) {
			r.waitsSince = p.now()
		}
	}
}

// isVoter reports whether a replica votes in all configurations that may be in force.
func (r *replica) isVoter() bool {
	newest := r.group.configurations[len(r.group.configurations)-1].configuration
	return !slices.ContainsFunc(append(r.configurations(), newest), func(c raft.Configuration) bool { return !c.Votes(r.id) })
}

// mayAskNoVoter reports whether a replica may not send anything to any other voter, in one of the
// configurations that may be in force.
func (p *Protocol) mayAskNoVoter(r *replica) bool {
	return p.MayNotSend != nil && slices.ContainsFunc(r.configurations(), func(c raft.Configuration) bool {
		return !slices.ContainsFunc(c.Members(), func(n Node) bool {
			return c.Votes(n) && n != r.id && !p.MayNotSend(r.id, n)
		})
	})
}

// HintReceived is told when the replica of n gets a hint that the process of another node has ended.
func (p *Protocol) HintReceived(id Group, n, ended Node) {
	r := p.replica(id, n)
	if r.hints == nil {
		r.hints = map[Node]time.Duration{}
	}
	r.hints[ended] = p.now()
}

// suspectsLeader reports whether a replica may have handled a hint about its leader after the last
// heartbeat that it has answered. It may have a newer leader that it could not answer yet.
func (r *replica) suspectsLeader() bool {
	at := max(r.hints[r.answered.From], r.hints[r.newestHeartbeat.From])
	return at > 0 && at >= r.answered.at-slack
}

// leaseTime is for how long the sender of a heartbeat has said that it relies on the answer.
func (p *Protocol) leaseTime(h *heartbeat) time.Duration {
	return min(cmp.Or(h.LeaseTime, p.election), p.election)
}

// mustWaitAfterVote demands that a replica asks for no pre-vote just after it has voted for
// another one, unless it has had a leader since then whose process seems to have ended.
func (p *Protocol) mustWaitAfterVote(r *replica, m raft.Message) {
	if r.leaderContact >= r.votedAt && r.suspectsLeader() {
		return
	}
	if end := r.votedAt + atLeast(p.election); !p.exempt[r.id] && r.votedAt > 0 && p.now() < end {
		p.violate(VotersWait, r, "started an election for term %d too soon after the request at %v for which it granted its vote",
			m.Term, r.votedAt)
	}
}

// mustHavePreVotes demands that a majority had granted a pre-vote to a replica that campaigns,
// unless its leader asked it to campaign: a candidate that cannot win disturbs the others. A request that
// was held back may leave when the pre-votes for the next term have come.
func (p *Protocol) mustHavePreVotes(r *replica, m raft.Message) {
	if !m.Forced && !r.hasQuorum(func(n Node) bool { return n == r.id || r.preVotes[n] >= m.Term }) {
		p.violate(CandidatesPreVoted, r, "campaigned in term %d without winning a pre-vote and without a leadership transfer",
			m.Term)
	}
}

// noteVote notes a vote, or a pre-vote, that reached a candidate.
func noteVote(votes *map[Node]raft.Term, m *raft.Message) {
	if *votes == nil {
		*votes = map[Node]raft.Term{}
	}
	(*votes)[m.From] = max((*votes)[m.From], m.Term)
}

// A heartbeat is what the checks keep of a leader's heartbeat, and when it came.
type heartbeat struct {
	From      Node
	Term      raft.Term
	Round     uint64
	LeaseTime time.Duration
	at        time.Duration
}

// A request is a message that asks for an answer, and when it came.
type request struct {
	raft.Message
	at time.Duration
}

// noteVoteRequest notes each copy of a request: a replica that follows a leader does not answer
// one for a vote, and may answer a later copy. A request for a pre-vote is kept until it is answered,
// because a slow disk can hold its refusal back until the candidate has reached a later term.
func (r *replica) noteVoteRequest(m raft.Message, now time.Duration) {
	r.voteRequests = slices.DeleteFunc(r.voteRequests, func(q request) bool {
		return m.Kind == raft.RequestVote && q.Kind == m.Kind && q.From == m.From && q.Term < m.Term && q.at < now-slack
	})
	r.voteRequests = append(r.voteRequests, request{m, now})
}

// takeVoteRequests returns the requests that m may answer, and forgets those for pre-votes that
// are answered with it. A refused pre-vote does not say of which request it is.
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

// mustBeFreeToVote demands that a replica grants no vote or pre-vote that it was asked for within
// an election timeout after a heartbeat that it has answered, unless the leader wants it. After a hint
// about that leader its lease time is enough. It also notes when the replica voted.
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
	if first < 0 && !p.exempt[r.id] {
		p.violate(VoteLeasesKept, r, "sent %v to node %d for a request made at %v, although it had acknowledged its leader at %v",
			m.Kind, m.To, all[0].at, r.answered.at)
	}
	if m.Kind == raft.GrantVote {
		r.votedAt = max(r.votedAt, all[max(first, 0)].at)
	}
}

// SpaceGranted does nothing.
//
// Deprecated: Entries that have waited for disk space do not count as contact with a leader.
func (p *Protocol) SpaceGranted(Group, Node) {}

// mustHaveReasonToRefuse demands a reason for a vote or pre-vote that is refused: where few
// replicas are left, one that refuses without reason is enough for a group without leader.
func (p *Protocol) mustHaveReasonToRefuse(r *replica, m raft.Message) {
	all := r.takeVoteRequests(m, p.now())
	if len(all) == 0 || p.exempt[r.id] || !r.canVote() ||
		slices.ContainsFunc(all, func(q request) bool { return p.mayRefuse(r, q, m) }) {
		return
	}
	q := all[len(all)-1]
	p.violate(RefusalsReasoned, r, "rejected a vote (%v to node %d) although it is free to vote, is undamaged, and its log is not ahead of %d@%d",
		m.Kind, m.To, q.Index, q.LogTerm)
}

// mayRefuse reports whether m may be the answer to q: the log of r may hold more than that of the
// candidate, or r has voted in the term, or it is in that term already, follows a leader or leads.
func (p *Protocol) mayRefuse(r *replica, q request, m raft.Message) bool {
	disk, end := r.group.image(r.id), entryID{q.Index, q.LogTerm}
	switch durable := (entryID{disk.last(), r.group.term(disk, disk.last())}); {
	case r.newestEntry.newerThan(end) || durable.newerThan(end):
		return true
	case m.Kind == raft.RefuseVote:
		return disk.vote.Term != q.Term || (disk.vote.For != raft.None && disk.vote.For != q.From)
	}
	handled := max(r.leaderContact, p.busyUntil[r.id]) // at the latest
	return m.Term >= q.Term || m.Term == r.leadsTerm || handled+atMost(p.election) >= q.at
}

// A staleSender is told that its term is over.
type staleSender struct {
	node Node
	kind raft.MessageKind
	term raft.Term
	at   time.Duration
}

// maxStaleSenders is more than a replica that answers ever has to tell.
const maxStaleSenders = 1000

// noteStaleSender notes that m is of a term that is over for r. The sender has to learn of that:
// else it can neither follow nor be elected. What is left of a removed replica, which sends
// answers too, need not tell it.
func (r *replica) noteStaleSender(m *raft.Message, now time.Duration) {
	term := r.group.image(r.id).vote.Term
	over := (m.Term < term && fromLeader(m)) || (m.Term <= term && m.Kind == raft.RequestPreVote)
	if over && r.running && r.canVote() && len(r.staleSenders) < maxStaleSenders {
		r.staleSenders = append(r.staleSenders, staleSender{m.From, m.Kind, m.Term, now})
	}
}

// forgetStaleSenders forgets what the receiver of m learns from its term.
func (r *replica) forgetStaleSenders(m *raft.Message) {
	r.staleSenders = slices.DeleteFunc(r.staleSenders, func(s staleSender) bool {
		return m.To == s.node && (m.Term > s.term || (m.Term == s.term && s.kind == raft.RequestPreVote))
	})
}

// mustTellTerm demands that a sender learns within an election timeout that its term is over.
func (p *Protocol) mustTellTerm(r *replica) {
	for _, s := range r.staleSenders {
		learned := r.group.image(s.node).vote.Term > s.term // from another replica
		if !learned && p.now()-s.at > atMost(p.election) {
			p.violate(OldTermsTold, r, "received %v with the old term %d from node %d at %v, but did not reply with its newer term",
				s.kind, s.term, s.node, s.at)
			r.staleSenders = nil
			return
		}
	}
}

// A lease binds a voter to a leader whose heartbeat it has answered. It outlives the process of
// the voter, which waits for an election timeout when it is back.
type lease struct {
	leader Node
	until  time.Duration
}

// extendLease takes the answer to a heartbeat: until the lease time has passed since that
// came, by the clock of the voter, it votes for no other replica.
func (p *Protocol) extendLease(r *replica, answer *raft.Message) {
	// A heartbeat that was stale is covered by the later one that came before it.
	asked := func(h heartbeat) bool { return h.From == answer.To && h.Term == answer.Term }
	i := slices.IndexFunc(r.heartbeats, func(h heartbeat) bool { return asked(h) && h.Round >= answer.Round })
	if i < 0 || (asked(r.answered) && r.answered.Round >= answer.Round) {
		return // it promises nothing new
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

// ReadReceived is told when a read reached the node that it is for. Of its copies the first one
// counts, whichever is answered.
func (p *Protocol) ReadReceived(q ReadID) {
	if _, before := p.reads[q]; !before {
		p.reads[q] = p.now()
	}
}

// ReadAnswered is told when a node answered a read. At some time since it came so many voters must
// have been bound to the node that the others could elect no leader: in a group of four that takes
// one follower.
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
			return // the change out of a joint configuration may be in force before it is on the disk
		}
	}
	newest := all[len(all)-1]
	p.violate(LeasesKept, r, "served a read received at %v without a valid lease: of %v, only %v held a vote lease at that time",
		received, newest, slices.DeleteFunc(newest.Members(), free))
}
