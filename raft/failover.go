package raft

import (
	"slices"
	"time"
)

// Silence may be that of a busy leader, so it takes a whole election timeout. With
// Config.FastFailover a replica waits less if it has a reason to believe that there is no leader:
//
//  1. A leader relies on vote leases for its lease time only, which its heartbeats name. This part
//     of a vote lease is the promise. Nothing shortens it. It is the whole election timeout if the
//     leader has named no time, and after a restart.
//  2. A hint that the process of the leader has ended drops the rest of the vote lease. The next
//     contact renews it. So false hints depose a leader only if a majority gets them, and does not
//     hear from it for the lease time.
//  3. After a hint or a restart a replica asks for pre-votes as soon as its promise is over. It
//     repeats that in quick rounds, since the promises of the others may end a little later.
//  4. Meanwhile a replica that grants a pre-vote lets the other go first, to avoid a split vote.

// maxQuickRounds is how often a replica asks for pre-votes again before it waits for election timeouts.
const maxQuickRounds = 12

// leaseTime is for how long this replica, as a leader, relies on the vote lease of a follower. It
// lasts for several heartbeats, so that one which is late costs no read a round.
func (r *Replica) leaseTime() time.Duration {
	c := &r.config
	if !c.FastFailover {
		return c.ElectionTimeout
	}
	return min(max(c.ElectionTimeout/5*2, 4*c.HeartbeatInterval), c.ElectionTimeout)
}

// suspectLeader takes hints that the processes of these members have ended (rule 2).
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

// campaignSoon begins the quick rounds (rule 3). They end with a new term, or contact with a leader.
func (r *Replica) campaignSoon(f *follower) {
	if r.config.FastFailover && r.mayCampaign() {
		r.quickRounds = maxQuickRounds
		f.until = min(f.until, max(r.now, r.voteLease)+r.quickTimeout())
	}
}

// quickTimeout is drawn for each quick round, so that the groups of a node find different leaders.
func (r *Replica) quickTimeout() time.Duration {
	return (r.config.HeartbeatInterval + time.Duration(r.rand(int(r.config.HeartbeatInterval)))) / 2
}

// yieldTo puts off the next quick round for a replica that was granted a pre-vote (rule 4). It does so
// once for each round, since the other may be unable to win. Of two that ask at once the lower ID goes on.
func (r *Replica) yieldTo(other ID) {
	f, following := r.role.(*follower)
	if r.quickRounds == 0 || (following && f.yielded) || (!following && other > r.config.ID) {
		return
	}
	r.note(campaignYielded)
	f = r.becomeFollower(None)
	f.until, f.yielded = r.now+2*r.quickTimeout(), true
}
