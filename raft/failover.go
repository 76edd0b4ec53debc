package raft

import (
	"slices"
	"time"
)

// A silent leader may only be busy, so a follower normally waits for a whole election timeout. With
// Config.FastFailover, it waits less if it has evidence that there is no leader:
//
//  1. A leader relies on a vote lease only for the lease time that its heartbeats announce. This part of the vote lease
//     is called the promise, and is never shortened. It is the whole election timeout after a restart, or if the leader
//     has announced no lease time.
//  2. A hint that the leader's process has exited cancels the rest of the vote lease. The next contact renews it. So
//     false hints depose a leader only if a majority receives them and does not hear from the leader for the lease
//     time.
//  3. After a hint or a restart, a replica requests pre-votes as soon as its promise expires. It retries at short
//     intervals, called quick rounds, because the other replicas' promises may expire a little later.
//  4. During the quick rounds, a replica that grants a pre-vote lets the requester go first, to avoid a split vote.

// maxQuickRounds is the number of quick rounds after which a replica returns to normal election timeouts.
const maxQuickRounds = 12

// leaseTime returns how long this replica, as leader, relies on a follower's vote lease. It spans several heartbeats,
// so that one late heartbeat does not force reads to wait for a round trip.
func (r *Replica) leaseTime() time.Duration {
	c := &r.config
	if !c.FastFailover {
		return c.ElectionTimeout
	}
	return min(max(c.ElectionTimeout/5*2, 4*c.HeartbeatInterval), c.ElectionTimeout)
}

// suspectLeader handles hints that the processes of the given members have exited (rule 2).
func (r *Replica) suspectLeader(ended []ID) {
	f, following := r.role.(*follower)
	if !following || !slices.Contains(ended, f.leaderID) || !r.config.FastFailover {
		return
	}
	r.note(leaderSuspected)
	if f.quiesced {
		r.wakeFollower(f)
	}
	r.voteLease = r.promise
	r.campaignSoon(f)
}

// campaignSoon starts the quick rounds (rule 3). A new term or contact with a leader ends them.
func (r *Replica) campaignSoon(f *follower) {
	if r.config.FastFailover && r.mayCampaign() {
		r.quickRounds = maxQuickRounds
		f.until = min(f.until, max(r.now, r.voteLease)+r.quickTimeout())
	}
}

// quickTimeout returns a random timeout for one quick round, so that the groups of a failed node elect different
// leaders.
func (r *Replica) quickTimeout() time.Duration {
	return (r.config.HeartbeatInterval + time.Duration(r.rand(int(r.config.HeartbeatInterval)))) / 2
}

// yieldTo postpones the next quick round after this replica has granted a pre-vote to other (rule 4). It yields only
// once per round, because other may be unable to win. If both are requesting pre-votes, the lower ID continues.
func (r *Replica) yieldTo(other ID) {
	f, following := r.role.(*follower)
	if r.quickRounds == 0 || (following && f.yielded) || (!following && other > r.config.ID) {
		return
	}
	r.note(campaignYielded)
	f = r.becomeFollower(None)
	f.until, f.yielded = r.now+2*r.quickTimeout(), true
}
