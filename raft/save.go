package raft

import "time"

// A saveQueue tracks which part of the state was handed out in a [Save], and which is durable. Saves
// become durable in order, so one number is enough.
type saveQueue struct {
	issued       uint64 // number of the newest Save
	completed    uint64 // number of the newest Save known to be durable
	pending      []pendingSave
	firstUnsaved Index  // the first entry that is in no Save yet
	durable      Index  // the log is durable up to here
	voteSave     uint64 // number of the Save that holds the vote; may be the next one
	snapshotSave uint64 // number of the Save that holds the snapshot; may be the next one
	deferred     []deferredMessage
}

// A pendingSave has been handed out and is not known to be durable.
type pendingSave struct {
	number uint64
	// last is the last entry that its durability makes durable: less than it holds
	// once a later Save has overwritten some of it.
	last  Index
	since time.Duration
}

// A deferredMessage must wait for the Save with that number.
type deferredMessage struct {
	save    uint64
	message Message
}

// setVote changes the vote. It drops waiting messages of an earlier term. In this term nothing is sent
// until the vote is durable.
func (r *Replica) setVote(v Vote) {
	assert(v.Term > r.vote.Term || (v.Term == r.vote.Term && r.vote.For == None),
		"vote changes from %+v to %+v", r.vote, v)
	if v.Term > r.vote.Term {
		r.noteIf(len(r.saves.deferred) > 0, promisesDroppedByNewTerm)
		clear(r.saves.deferred)
		r.saves.deferred = r.saves.deferred[:0]
	}
	r.quickRounds = 0 // an election is under way
	r.vote = v
	r.saves.voteSave = r.saves.issued + 1
}

// save hands out what changed, if anything did.
func (r *Replica) save() {
	last := r.log.last()
	if !r.saves.needed(last) {
		return
	}
	from := r.saves.firstUnsaved
	assert(from > r.snapshot.Index, "to be saved from %d on; after %v", from, r.snapshot)
	s := Save{Vote: r.vote, Damaged: r.damaged(), Entries: r.log.slice(from, last)}
	if i := r.saves.durable; !r.floor.ReachedBy(i, r.log.term(i)) {
		s.Floor = r.floor
	}
	if r.saves.snapshotSave > r.saves.issued {
		s.Snapshot = r.snapshot
	}
	s.Number = r.saves.issue(last, r.now)
	r.out.Save = s
}

// completeSaves handles that every Save up to number is durable. It sends the messages that waited for
// them.
func (r *Replica) completeSaves(number uint64) {
	r.saves.complete(number)
	if len(r.saves.deferred) > 0 {
		r.out.Messages = r.saves.release(r.out.Messages)
	}
	if c, campaigning := r.role.(*candidate); campaigning {
		r.countVotes(c) // perhaps its own
	}
}

// send sends m once the term and vote of this replica are durable.
func (r *Replica) send(m Message) { r.sendAfter(r.saves.voteSave, m) }

// sendAfter sends m once the Save with that number is durable.
func (r *Replica) sendAfter(save uint64, m Message) {
	m.From = r.config.ID
	if m.Term == 0 {
		m.Term = r.vote.Term
	}
	if save <= r.saves.completed {
		r.out.Messages = append(r.out.Messages, m)
		return
	}
	r.saves.deferMessage(save, m)
}

// truncate is called before entries from index from on are replaced. Pending Saves of the old entries
// then do not make the new ones durable.
func (q *saveQueue) truncate(from Index) {
	q.firstUnsaved = min(q.firstUnsaved, from)
	q.durable = min(q.durable, from-1)
	for i := range q.pending {
		q.pending[i].last = min(q.pending[i].last, from-1)
	}
}

// needed reports whether there is something to save: the vote, the snapshot, or
// entries of a log that ends with last.
func (q *saveQueue) needed(last Index) bool {
	return max(q.voteSave, q.snapshotSave) > q.issued || q.firstUnsaved <= last
}

// current is the number of the Save that holds everything up to now.
func (q *saveQueue) current(last Index) uint64 {
	if q.needed(last) {
		return q.issued + 1
	}
	return q.issued
}

// issue counts a Save of everything up to last.
func (q *saveQueue) issue(last Index, now time.Duration) uint64 {
	q.issued++
	q.pending = append(q.pending, pendingSave{number: q.issued, last: last, since: now})
	q.firstUnsaved = last + 1
	return q.issued
}

// stalledFor is how long the oldest Save has been under way, if one is.
func (q *saveQueue) stalledFor(now time.Duration) time.Duration {
	if len(q.pending) == 0 {
		return 0
	}
	return now - q.pending[0].since
}

// complete notes that every Save up to number is durable.
func (q *saveQueue) complete(number uint64) {
	assert(number <= q.issued, "the newest Save is %d; durable is %d", q.issued, number)
	if number <= q.completed {
		return
	}
	done := 0
	for done < len(q.pending) && q.pending[done].number <= number {
		q.durable = max(q.durable, q.pending[done].last)
		done++
	}
	q.pending = append(q.pending[:0], q.pending[done:]...)
	q.completed = number
}

// deferMessage keeps m until its Save is durable. An answer replaces a waiting one that it covers, so a
// slow disk does not let the queue grow with every message of the leader.
func (q *saveQueue) deferMessage(save uint64, m Message) {
	for i := range q.deferred {
		d := &q.deferred[i]
		if d.save == save && d.message.covers(m) {
			return
		}
		if d.save == save && m.covers(d.message) {
			d.message = m
			return
		}
	}
	q.deferred = append(q.deferred, deferredMessage{save, m})
}

// release appends to out the messages that may leave, in the order given.
func (q *saveQueue) release(out []Message) []Message {
	kept := q.deferred[:0]
	for _, d := range q.deferred {
		if d.save <= q.completed {
			out = append(out, d.message)
		} else {
			kept = append(kept, d)
		}
	}
	clear(q.deferred[len(kept):])
	q.deferred = kept
	return out
}

// covers reports whether m makes other superfluous for its receiver.
func (m Message) covers(other Message) bool {
	if m.Kind != other.Kind || m.To != other.To || m.Term != other.Term ||
		m.LogTerm != other.LogTerm || m.Hint != other.Hint {
		return false
	}
	switch m.Kind {
	case AcceptEntries:
		return m.Index >= other.Index
	case AcceptHeartbeat, AcceptQuiesce:
		return m.Round >= other.Round
	}
	return m.Index == other.Index && m.Round == other.Round
}
