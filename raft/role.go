package raft

import (
	"time"
)

// A role holds the state that a replica needs only as follower, candidate or leader. A role change replaces the whole
// value.
type role interface {
	kind() Role
	// leader returns the leader of the current term, or None if it is unknown.
	leader(self ID) ID
	// deadline returns the time of the role's next timeout.
	deadline(r *Replica) time.Duration
}

// A follower replicates the log of its leader, if it has one.
type follower struct {
	leaderID ID
	// matched is the last index up to which the log is known to match this leader's log.
	matched Index
	timeout time.Duration // the randomized election timeout
	until   time.Duration // when it campaigns, unless the leader makes contact
	// quiesced is true while the group is quiesced. The follower then has no deadline.
	quiesced    bool
	yielded     bool          // it has postponed a quick round for another replica; see failover.go
	clockOffset time.Duration // Status.ClockOffset, from the leader; zero: unknown
	reads       followerReads
	// offersStaleUntil ends the time after installing a snapshot in which the leader may not know about the installation.
	offersStaleUntil time.Duration
}

// A preCandidate asks whether it would be elected, without disturbing the group.
type preCandidate struct {
	votes map[ID]bool
	until time.Duration
}

// A candidate has entered a term and voted for itself in it.
type candidate struct {
	votes  map[ID]bool
	clocks map[ID]clockReadings // clock readings of the replicas that voted for it
	since  time.Duration        // when it began to request votes
	until  time.Duration
	// elected is true while it has a quorum and waits for more votes; see [Replica.needsMoreClocks].
	elected bool
}

// A leader holds the state of the current term's leader.
type leader struct {
	noOp      Index // index of the term's first entry
	followers []progress
	// undeliveredBytes is the size of the entries that have not been delivered yet, and so must stay in memory.
	undeliveredBytes int
	nextHeartbeat    time.Duration
	reads            reads
	transfer         transfer
	quiesce          quiescence
	// handedOver is true once TimeoutNow has been sent in this term.
	handedOver bool
	clock      clockSpan // the range of the voters' clocks
	timeStage  timeStage
	clocksDue  time.Duration // when it stops waiting for the clocks that a majority does not need, or zero
	lastAppend time.Duration // when the newest entry was stamped
	closed     Stamp         // new entries must have later stamps; see close.go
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

// deadline returns the time of the next heartbeat or, if that is earlier, the time at which the leader will have had no
// contact with a majority for an election timeout. The oldest contact with any follower gives a cheap lower bound for
// the second time.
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

// majorityContact returns the latest time since which the leader has heard from a majority.
func (l *leader) majorityContact(r *Replica) time.Duration {
	return quorumValue(r.configuration(), func(id ID) time.Duration {
		if id == r.config.ID {
			return r.now
		}
		return l.voter(id).lastContact
	})
}

// become changes the role, and refuses the old role's pending reads.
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

// becomeFollower makes this replica a follower in the current term. leader is None if it is unknown.
func (r *Replica) becomeFollower(leader ID) *follower {
	timeout := r.electionTimeout()
	f := &follower{leaderID: leader, timeout: timeout, until: r.now + timeout}
	r.become(f)
	return f
}

// electionTimeout returns a new random timeout, so that replicas rarely campaign at the same time (§5.2).
func (r *Replica) electionTimeout() time.Duration {
	return r.config.ElectionTimeout + time.Duration(r.rand(int(r.config.ElectionTimeout)))
}

// timeout is called when the role's deadline has passed.
func (r *Replica) timeout() {
	if l, leading := r.role.(*leader); leading {
		r.leaderTimeout(l)
		return
	}
	if c, campaigning := r.role.(*candidate); campaigning && c.elected {
		r.becomeLeader(c.clocks)
		return
	}
	if r.mayCampaign() {
		if _, following := r.role.(*follower); !following && r.quickRounds == 0 {
			r.askIfMember() // an election failed, perhaps because this replica has been removed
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

// leaderTimeout sends heartbeats or an offer to quiesce. The leader steps down instead if it has lost contact with the
// majority, so that clients do not wait forever (§6.2 of the dissertation). It also steps down if it is no longer a
// voter or its disk has stalled, and its attempt to transfer leadership has failed.
func (r *Replica) leaderTimeout(l *leader) {
	l.transfer.sent = false // resend TimeoutNow, which may have been lost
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
		r.transferTo(l, r.successor(l, nil))
	}
	r.probeDisk(l)
	if r.countIdleHeartbeat(l) {
		r.offerQuiesce(l)
		return
	}
	r.sendHeartbeats(l)
	r.probeUnanswered(l)
}
