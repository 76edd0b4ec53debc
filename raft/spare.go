package raft

import (
	"cmp"
	"time"
)

// A commit needs only the fastest followers. The other voters are spare, and get at most one batch of entries in each
// [Config.SpareInterval]. That saves most of their messages and syncs, and delays nothing while writes are further apart.
// If a needed follower stalls, a spare follower overtakes it with its next batch, and takes its place.

// A pace holds the state that decides when a follower is sent entries.
type pace struct {
	matchedAt   time.Duration // when it last acknowledged new entries
	nextBatchAt time.Duration // while it is spare, it gets no entries before this time
	readsUntil  time.Duration // until then it counts as serving reads, which must not wait for entries
	postponed   bool          // its entries are held back until nextBatchAt
}

// postponeSpares decides which followers get no entries in this step.
func (r *Replica) postponeSpares(l *leader, allowed bool) {
	for i := range l.followers {
		p := &l.followers[i]
		postpone := allowed && p.next <= r.log.last() && r.mayPostpone(l, p)
		r.noteIf(postpone && !p.postponed, sparePostponed) // once per batch, not in every step
		p.postponed = postpone
	}
}

// mayPostpone reports whether the entries that a follower lacks can wait.
func (r *Replica) mayPostpone(l *leader, p *progress) bool {
	if r.now >= p.nextBatchAt || r.now < p.readsUntil || !p.replicating {
		return false
	}
	c := r.configuration()
	isStable := c.Settled() && r.commit >= r.members.lastChange() && l.transfer.to == None
	isFaster := func(id ID) bool { return id == r.config.ID || l.voter(id).isAheadOf(p) }
	return isStable && c.Votes(p.id) && hasQuorum(c, isFaster) && r.lacksLittle(p)
}

// lacksLittle reports whether a follower is well within the part of the log that a compaction keeps. Being spare must not
// make it need a snapshot.
func (r *Replica) lacksLittle(p *progress) bool {
	if p.match < r.log.base.Index {
		return false
	}
	limit := max(r.config.TrailingBytes/4, 1)
	entries, bytes := r.log.batch(p.match+1, limit)
	return bytes <= limit && p.match+Index(len(entries)) == r.log.last()
}

// isAheadOf reports whether p has acknowledged more entries than q, or the same entries earlier.
func (p *progress) isAheadOf(q *progress) bool {
	return p.replicating && cmp.Or(cmp.Compare(q.match, p.match), cmp.Compare(p.matchedAt, q.matchedAt), cmp.Compare(p.id, q.id)) < 0
}

// nextBatch returns when postponed entries are due.
func (l *leader) nextBatch() time.Duration {
	first := Never
	for i := range l.followers {
		if p := &l.followers[i]; p.postponed {
			first = min(first, p.nextBatchAt)
		}
	}
	return first
}
