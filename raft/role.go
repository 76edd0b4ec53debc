package raft

import (
	"time"
)

// A role holds the state that a replica needs only as follower, candidate or leader of its term. To
// change the role is to replace the value.
type role interface {
	kind() Role
	// leader is the leader of the term as far as this role knows.
	leader(self ID) ID
	// deadline is when the role must act although nothing happened.
	deadline(r *Replica) time.Duration
}

// A follower replicates the log of its leader, if it has one.
type follower struct {
	leaderID ID
	// matched is the last entry up to which the log is known to be this leader's.
	matched Index
	timeout time.Duration // the election timeout that was drawn
	until   time.Duration // when it campaigns, unless the leader makes contact
	// quiesced says that it has no deadline, because its leader has quiesced.
	quiesced    bool
	yielded     bool          // it has put off a quick round for another replica
	clockOffset time.Duration // Status.ClockOffset, from the leader; zero: unknown
	reads       followerReads
}

// A preCandidate asks whether it would be elected, without disturbing the group.
type preCandidate struct {
	votes map[ID]bool
	until time.Duration
}

// A candidate has entered a term and voted for itself in it.
type candidate struct {
	votes  map[ID]bool
	clocks map[ID]clockReadings // of those who voted for it
	until  time.Duration
}

// A leader serves its term.
type leader struct {
	noOp      Index // the entry that opened the term
	followers []progress
	// undeliveredBytes is the size of the entries that are not committed, or not durable
	// here: they need memory.
	undeliveredBytes int
	nextHeartbeat    time.Duration
	reads            reads
	transfer         transfer
	quiesce          quiescence
	// handedOver says that another voter was asked to campaign in this term.
	handedOver bool
	clock      clockSpan     // the range of the voters' clocks
	clockRound uint64        // the round after which the time of day is known again, or zero
	lastAppend time.Duration // when the newest entry was stamped
	closed     Stamp         // the leader has promised to stamp further entries above it
}

func (*follower) kind() Role     { return Follower }
func (*preCandidate) kind() Role { return PreCandidate }
func (*candidate) kind() Role    { return Candidate }
func (*leader) kind() Role       { return Leader }

func (f *follower) leader(ID) ID   { return f.leaderID }
func (*preCandidate) leader(ID) ID { return None }
func (*candidate) leader(ID) ID    { return None }
func (*leader) leader(self ID) ID  { return self }

func (p *preCandidate) deadline(*Replica) time.Duration { return p.until }
func (c *candidate) deadline(*Replica) time.Duration    { return c.until }

func (f *follower) deadline(*Replica) time.Duration {
	if f.quiesced {
		return Never
	}
	return f.until
}

// deadline is the next heartbeat, or the time at which no majority has answered for an election
// timeout. The follower without contact for longest gives a lower bound for the latter, which is
// cheaper to find.
func (l *leader) deadline(r *Replica) time.Duration {
	if l.quiesce.active {
		return Never
	}
	oldest := Never
	for i := range l.followers {
		oldest = min(oldest, l.followers[i].lastContact)
	}
	if l.nextHeartbeat <= oldest+r.config.ElectionTimeout {
		return l.nextHeartbeat
	}
	return min(l.nextHeartbeat, l.majorityContact(r)+r.config.ElectionTimeout)
}

// majorityContact is when the leader was last in touch with a majority.
func (l *leader) majorityContact(r *Replica) time.Duration {
	return quorumValue(r.configuration(), func(id ID) time.Duration {
		if id == r.config.ID {
			return r.now
		}
		return l.voter(id).lastContact
	})
}

// become replaces the role. The reads that wait in the old role are refused.
func (r *Replica) become(next role) {
	if l, led := r.role.(*leader); led {
		r.noteIf(!l.reads.idle(), readsAbandoned)
		r.out.Refused = l.reads.refuse(r.out.Refused)
	}
	if f, followed := r.role.(*follower); followed {
		r.out.Refused = f.reads.refuse(r.out.Refused)
	}
	r.role = next
}

// becomeFollower waits for a leader, known or not, of the current term.
func (r *Replica) becomeFollower(leader ID) *follower {
	timeout := r.electionTimeout()
	f := &follower{leaderID: leader, timeout: timeout, until: r.now + timeout}
	r.become(f)
	return f
}

// electionTimeout is drawn anew for each wait, so that replicas rarely campaign at
// once (§5.2).
func (r *Replica) electionTimeout() time.Duration {
	return r.config.ElectionTimeout + time.Duration(r.rand(int(r.config.ElectionTimeout)))
}

// timeout does what is due when the deadline of the role has passed.
func (r *Replica) timeout() {
	if l, leading := r.role.(*leader); leading {
		r.leaderTimeout(l)
		return
	}
	if r.mayCampaign() {
		if _, following := r.role.(*follower); !following && r.quickRounds == 0 {
			r.askIfMember() // an election failed: perhaps because the others have removed this replica
		}
		r.preCampaign()
		return
	}
	// A replica that may not campaign waits for a leader, or for the answer that it was removed.
	asks := !r.damaged() && r.askIfMember()
	f := r.becomeFollower(None)
	if !asks {
		f.until = Never
	}
}

// leaderTimeout sends heartbeats, or the offer to quiesce. Before that the leader steps down if no
// majority answers any more, so that clients need not wait for ever (§6.2 of the dissertation), or
// if another replica should lead, because this one has no vote or a stalled disk, and the transfer
// failed.
func (r *Replica) leaderTimeout(l *leader) {
	l.transfer.sent = false // send it again: the message may have been lost
	failed := l.transfer.to != None && r.now >= l.transfer.until
	switch {
	case r.now >= l.majorityContact(r)+r.config.ElectionTimeout:
		r.note(leaderLostMajority)
		r.becomeFollower(None)
		return
	case failed && (r.votesNoMore() || r.diskStalled()):
		r.note(failedTransferStepsDown)
		r.becomeFollower(None)
		return
	case failed:
		r.note(transferGivenUp)
		l.transfer = transfer{}
	case l.transfer.to == None && r.diskStalled():
		r.note(stalledLeaderHandsOver)
		r.transferTo(l, r.successor(l))
	}
	if r.countIdleHeartbeat(l) {
		r.offerQuiesce(l)
		return
	}
	r.sendHeartbeats(l)
	r.probeUnanswered(l)
}
