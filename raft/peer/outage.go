package peer

import "time"

// An outage is a period in which a replica's group has served only briefly, or not at all. It begins when the replica lacks a
// leader, and ends once a leader has lasted for stallTime after a commit. It affects only the status.
type outage struct {
	beganAt   time.Duration // zero if there is no outage
	resumedAt time.Duration // the first commit since the replica last lacked a leader, or zero
}

// note updates the outage after a step.
func (o *outage) note(now time.Duration, committed, hasLeader bool) {
	if o.hasEnded(now) {
		*o = outage{}
	}
	switch {
	case committed && o.beganAt != 0 && o.resumedAt == 0:
		o.resumedAt = now
	case committed || hasLeader:
	case o.beganAt == 0:
		o.beganAt = now
	default:
		o.resumedAt = 0
	}
}

func (o outage) hasEnded(now time.Duration) bool {
	return o.resumedAt != 0 && now-o.resumedAt >= stallTime
}

// length returns how long the outage has lasted, or zero if there is none.
func (o outage) length(now time.Duration) time.Duration {
	if o.beganAt == 0 || o.hasEnded(now) {
		return 0
	}
	return now - o.beganAt
}

// reportedCommitWait includes the elections before a new leader's first commit. Over very slow links, each leader is deposed
// before it commits, so that none of them waits for long.
func (p *Peer) reportedCommitWait(now time.Duration) time.Duration {
	if p.outage.beganAt != 0 && p.outage.resumedAt == 0 && p.status.Commit < p.status.Last {
		return p.outage.length(now)
	}
	return p.commitWait(now)
}
