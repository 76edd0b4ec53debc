package raft

import (
	"cmp"
	"slices"
	"time"
)

// A transfer is a leadership transfer in progress (§3.10 of the dissertation). It is abandoned after an election
// timeout.
type transfer struct {
	to    ID // None if no transfer is in progress
	until time.Duration
	sent  bool // TimeoutNow was sent since the last heartbeat
}

// transfer handles [Input.Transfer]. It does nothing unless this replica is the leader.
func (r *Replica) transfer(to ID, lastResorts []ID) {
	l, leading := r.role.(*leader)
	if !leading || to == None {
		return
	}
	others := without(r.configuration().Voters, []ID{r.config.ID})
	if to == Anyone && l.transfer.to == None && len(others) > 0 {
		to = r.successor(l, lastResorts)
	}
	if to != l.transfer.to && slices.Contains(others, to) {
		r.transferTo(l, to)
	}
}

// transferTo starts a transfer. The leader stops accepting proposals, so that the target can catch up.
func (r *Replica) transferTo(l *leader, to ID) {
	l.transfer = transfer{to: to, until: r.now + r.config.ElectionTimeout}
}

// successor chooses the target of a transfer. There must be another voter. It prefers recently active voters, and among
// those the longest log. A voter that is reported silent does not count as active, because a new leader initially
// treats every follower as recently active. In a tie, the previous leader comes last, because it would transfer
// leadership back if its node is shutting down. A last resort yields to any active voter that has all committed entries.
func (r *Replica) successor(l *leader, lastResorts []ID) ID {
	rank := func(yes bool) int {
		if yes {
			return 1
		}
		return 0
	}
	active := func(p *progress) int { return rank(r.recentlyActive(p) && !r.Silent(p.id)) }
	preferred := func(p *progress) int { return rank(p.match >= r.commit && !slices.Contains(lastResorts, p.id)) }
	return slices.MaxFunc(without(r.configuration().Voters, []ID{r.config.ID}), func(a, b ID) int {
		p, q := l.voter(a), l.voter(b)
		return cmp.Or(cmp.Compare(active(p), active(q)), preferred(p)-preferred(q),
			cmp.Compare(p.match, q.match), rank(b == r.lastLeader)-rank(a == r.lastLeader))
	})
}

// transferIfRemoved begins a transfer once a configuration in which this leader does not vote is
// committed. Until then it leads without counting itself (§4.2.2 of the dissertation).
func (r *Replica) transferIfRemoved(l *leader) {
	if l.transfer.to == None && r.votesNoMore() {
		r.note(removedLeaderHandsOver)
		r.transferTo(l, r.successor(l, nil))
	}
}

// votesNoMore reports whether a configuration in which this replica is not a voter has been committed.
func (r *Replica) votesNoMore() bool {
	return r.commit >= r.members.lastChange() && !r.configuration().Votes(r.config.ID)
}

// diskStalled reports whether a Save has been pending for an election timeout, and the other voters form a quorum
// without this replica.
func (r *Replica) diskStalled() bool {
	others := func(id ID) bool { return id != r.config.ID }
	return r.saves.stalledFor(r.now) >= r.config.ElectionTimeout && hasQuorum(r.configuration(), others)
}

// probeDisk repeats a Save while the leader cannot commit its first entry. The cause may be its own disk, from which a
// follower needs a snapshot. Clients propose nothing until that entry is committed, so no other Save would reveal a stall.
func (r *Replica) probeDisk(l *leader) {
	if q := &r.saves; r.commit < l.noOp && len(q.pending) == 0 && r.now >= q.issuedAt+r.config.ElectionTimeout {
		q.probeSave = q.issued + 1
	}
}

// sendTimeoutNow tells the target of a transfer to campaign, once it has the whole log. The other replicas may vote for
// it despite their vote leases, so this leader cannot rely on its lease for the rest of the term, even if the transfer
// fails.
func (r *Replica) sendTimeoutNow(l *leader) {
	last := r.log.last()
	p := l.progress(l.transfer.to)
	if p == nil || l.transfer.sent || p.match < last {
		return
	}
	l.transfer.sent, l.handedOver = true, true
	r.send(Message{Kind: TimeoutNow, To: p.id, Index: last, LogTerm: r.log.term(last)})
}

// receiveTimeoutNow campaigns immediately, without a pre-vote. If the log does not end at the entry that the message
// names, the message is stale and a campaign would only disrupt the group.
func (r *Replica) receiveTimeoutNow(m Message) {
	last := r.log.last()
	switch {
	case r.receiveFromLeader(m) == nil:
	case m.Index != last || m.LogTerm != r.log.term(last):
		r.note(timeoutNowTooLate)
	case r.mayCampaign():
		r.campaign(true)
	}
}
