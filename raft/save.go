package raft

import "time"

// A saveQueue tracks which state has been passed to the caller in a [Save], and which state is durable. Saves complete
// in order, so a single number tracks their completion.
type saveQueue struct {
	issued       uint64 // number of the newest Save
	completed    uint64 // number of the newest Save known to be durable
	pending      []pendingSave
	firstUnsaved Index         // the first entry that is not in any Save yet
	durable      Index         // the log is durable up to here
	voteSave     uint64        // number of the Save that holds the vote; may be the next one
	snapshotSave uint64        // number of the Save that holds the snapshot; may be the next one
	probeSave    uint64        // number of the last Save that was wanted even without changes; may be the next one
	issuedAt     time.Duration // when the newest Save was issued
	deferred     []deferredMessage
}

// A pendingSave is a Save that was passed to the caller and is not yet known to be durable.
type pendingSave struct {
	number uint64
	// last is the index up to which the log is durable once this Save completes. It is lowered if some of the Save's
	// entries are overwritten in the meantime.
	last  Index
	since time.Duration
}

// A deferredMessage is a message that must not be sent until the given Save is durable.
type deferredMessage struct {
	save    uint64
	message Message
}

// setVote changes the term or vote, and drops deferred messages from an earlier term. No further message is sent until
// the new vote is durable.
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

// save sets Output.Save if there are unsaved changes.
func (r *Replica) save() {
	last := r.log.last()
	if !r.saves.needed(last) {
		return
	}
	from := r.saves.firstUnsaved
	assert(from > r.snapshot.Index, "to be saved from %d on; after %v", from, r.snapshot)
	s := Save{Vote: r.vote, Damaged: r.damaged(), Entries: r.log.slice(from, last)}
	r.savedCommit = r.knownCommit()
	s.Commit = r.savedCommit
	if i := r.saves.durable; !r.floor.ReachedBy(i, r.log.term(i)) {
		s.Floor = r.floor
	}
	if r.saves.snapshotSave > r.saves.issued {
		s.Snapshot = r.snapshot
	}
	s.Number = r.saves.issue(last, r.now)
	r.out.Save = s
}

// completeSaves records that every Save up to number is durable, and sends the messages that were waiting for them.
func (r *Replica) completeSaves(number uint64) {
	r.saves.complete(number)
	if len(r.saves.deferred) > 0 {
		r.out.Messages = r.saves.release(r.out.Messages)
	}
	if c, campaigning := r.role.(*candidate); campaigning {
		r.countVotes(c) // its own vote may have become durable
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

// truncate is called before the entries at index from and later are replaced. It ensures that pending Saves of the old
// entries do not mark the new entries as durable.
func (q *saveQueue) truncate(from Index) {
	q.firstUnsaved = min(q.firstUnsaved, from)
	q.durable = min(q.durable, from-1)
	for i := range q.pending {
		q.pending[i].last = min(q.pending[i].last, from-1)
	}
}

// needed reports whether the vote, the snapshot or any entry up to last is not in a Save yet.
func (q *saveQueue) needed(last Index) bool {
	return max(q.voteSave, q.snapshotSave, q.probeSave) > q.issued || q.firstUnsaved <= last
}

// current returns the number of the Save whose completion makes the current state durable. That Save may not have been
// issued yet.
func (q *saveQueue) current(last Index) uint64 {
	if q.needed(last) {
		return q.issued + 1
	}
	return q.issued
}

// issue records a new Save of the entries up to last, and returns its number.
func (q *saveQueue) issue(last Index, now time.Duration) uint64 {
	q.issued++
	q.issuedAt = now
	q.pending = append(q.pending, pendingSave{number: q.issued, last: last, since: now})
	q.firstUnsaved = last + 1
	return q.issued
}

// stalledFor returns the age of the oldest pending Save, or zero if there is none.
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

// deferMessage queues m until the given Save is durable. Of two queued messages where one makes the other redundant,
// only one is kept, so that the queue does not grow with every message from the leader while the disk is slow.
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

// release removes the messages whose Saves are durable, and appends them to out in order.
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

// covers reports whether m makes other redundant for its receiver.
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
