package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/internal/members"
)

// A leader measures the pace at which its voters store entries, for its table of members. A voter may stall because of a
// link that works in one direction or only for short packets, or because of a frozen disk. It does not become stalled while
// its node reclaims disk space.

const (
	// stallTime is how long a voter may lack committed entries without storing any, before it counts as stalled.
	stallTime = 2 * time.Second
	// stallCheckInterval is the least time between two checks. They need no timer, because a leader keeps sending
	// heartbeats while a voter lags.
	stallCheckInterval = 100 * time.Millisecond
	// pauseTime is how long a voter may lack committed entries without storing any, before the leader stops relying on it.
	pauseTime = 300 * time.Millisecond
	// reportTime is how long a voter's node may need to apply the entries that it has stored, and to report its memory.
	reportTime = time.Second
)

// followerLags is what a leader knows about the voters that lack committed entries.
type followerLags struct {
	list      []followerLag
	returning []returningVoter
	checkedAt time.Duration
	// uncommitted is the first entry that is not committed, or zero if there is none. It was first seen at uncommittedAt.
	uncommitted   raft.Index
	uncommittedAt time.Duration
}

// A returningVoter has been stalled, and has not yet reported its memory after the entries that it has missed.
type returningVoter struct {
	id       raft.ID
	missed   raft.Index    // the commit index when it was last seen to be stalled
	behindAt time.Duration // when it was last seen to lack that entry
}

type followerLag struct {
	id      raft.ID
	matched raft.Index
	since   time.Duration // when the voter began to lag, or last advanced
}

// checkLags updates the list of lagging voters, if that is due.
func (p *Peer) checkLags() {
	l, now := &p.lags, p.input.Now
	if p.leadingTerm() == 0 || now-l.checkedAt < stallCheckInterval {
		return
	}
	before, checkedBefore := l.list, l.checkedAt
	l.list, l.checkedAt = nil, now
	for _, id := range p.status.Configuration.Voters {
		lag := followerLag{id: id, matched: p.replica.Matched(id), since: now}
		if id == p.config.Raft.ID || lag.matched >= p.status.Commit {
			continue
		}
		// The index falls when the leader distrusts a follower, which is no progress.
		if i := slices.IndexFunc(before, func(old followerLag) bool { return old.id == id && old.matched >= lag.matched }); i >= 0 {
			lag.since = before[i].since
		}
		// A voter whose entries wait for its own compaction is about to continue, and must not be overfilled meanwhile.
		wasStalled := checkedBefore-lag.since >= stallTime
		if !wasStalled && slices.Contains(p.space.limits.Reclaiming, actors.NodeID(id)) {
			lag.since = max(lag.since, now-stallTime+pauseTime)
		}
		l.list = append(l.list, lag)
	}
	p.checkReturns()
	switch next := p.status.Commit + 1; {
	case next > p.status.Last:
		l.uncommitted = 0
	case next != l.uncommitted:
		l.uncommitted, l.uncommittedAt = next, now
	}
}

// hasStoppedCommitting reports whether a leader's first uncommitted entry has waited for stallTime.
func (p *Peer) hasStoppedCommitting() bool { return p.commitWait(p.lags.checkedAt) >= stallTime }

// commitWait returns how long a leader's first uncommitted entry has waited, or zero.
func (p *Peer) commitWait(now time.Duration) time.Duration {
	if p.lags.uncommitted != p.status.Commit+1 {
		return 0
	}
	return now - p.lags.uncommittedAt
}

// checkReturns follows each stalled voter until it has caught up.
func (p *Peer) checkReturns() {
	l, now := &p.lags, p.input.Now
	for _, lag := range l.list {
		at := slices.IndexFunc(l.returning, func(v returningVoter) bool { return v.id == lag.id })
		switch isStalled := now-lag.since >= stallTime; {
		case isStalled && at < 0:
			l.returning = append(l.returning, returningVoter{lag.id, p.status.Commit, now})
		case isStalled:
			l.returning[at] = returningVoter{lag.id, p.status.Commit, now}
		case at >= 0 && lag.matched < l.returning[at].missed:
			l.returning[at].behindAt = now
		}
	}
	l.returning = slices.DeleteFunc(l.returning, func(v returningVoter) bool { return now >= v.behindAt+reportTime })
}

// isReturning reports whether what a member's node says about its memory may predate a stall.
func (p *Peer) isReturning(id raft.ID) bool {
	return slices.ContainsFunc(p.lags.returning, func(v returningVoter) bool { return v.id == id && p.input.Now < v.behindAt+reportTime })
}

// paceOf returns the pace of a member. An entry that it has stored since the last check counts at once, because one long
// write before the next check could overfill that member.
func (p *Peer) paceOf(id raft.ID) members.Pace {
	i := slices.IndexFunc(p.lags.list, func(l followerLag) bool { return l.id == id })
	if i < 0 || !p.running() || p.replica.Matched(id) > p.lags.list[i].matched {
		return members.Storing
	}
	switch lagged := p.lags.checkedAt - p.lags.list[i].since; {
	case lagged >= stallTime:
		return members.Stalled
	case lagged >= pauseTime:
		return members.Paused
	}
	return members.Storing
}
