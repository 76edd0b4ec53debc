package raft

import (
	"slices"
	"time"
)

// A progress is a leader's view of one follower. Initially the leader does not know where the logs diverge, so it
// probes with one message at a time. Once a probe is accepted, it replicates: it pipelines entries up to the in-flight
// limits, until the follower rejects a message.
type progress struct {
	id ID
	// match is the last index known to be durable on the follower and to match the leader's log. next is the next index
	// to send, and is always greater than match.
	match Index
	next  Index
	// replicating is true while entries are pipelined, and false while the leader is probing.
	replicating   bool
	probed        bool     // a probe was sent and not answered
	probeBatch    inflight // the entries of that probe, until an empty probe follows it
	inflight      []inflight
	inflightBytes int
	// withheld is the amount by which message loss has reduced the window of [Config.InflightMessages].
	withheld int
	// unanswered is true if no entries were accepted or rejected since the last heartbeat.
	unanswered    bool
	acknowledged  Index         // the highest index ever acknowledged; unlike match, it never decreases
	lastContact   time.Duration // when its last new message arrived
	answeredRound uint64        // the latest round of heartbeats it answered
	quiesceRound  uint64        // the latest offer to quiesce that it accepted
	clockRequest  sentRound     // the round whose response will renew the clockReadings, if any
	clockReadings
	pace
	lane
	health   healthLease
	recovery recovery      // used while it catches up from a snapshot
	catchUp  catchUp       // used while it is to become a voter
	removal  removalNotice // used after it was removed
}

// An inflight is a message with entries that has not been answered.
type inflight struct {
	after  Index // the index before its first entry
	last   Index
	bytes  int
	sentAt time.Duration
}

// voter returns the progress of a voter other than the leader.
func (l *leader) voter(id ID) *progress {
	p := l.progress(id)
	assert(p != nil, "%d votes; it is none of %d followers", id, len(l.followers))
	return p
}

// progress returns the progress of id, or nil if id is not a follower.
func (l *leader) progress(id ID) *progress {
	for i := range l.followers {
		if l.followers[i].id == id {
			return &l.followers[i]
		}
	}
	return nil
}

// probe discards the messages in flight and starts probing at next, or after match if that is later.
func (p *progress) probe(next Index) {
	p.next = max(next, p.match+1)
	p.replicating, p.probed, p.inflightBytes = false, false, 0
	p.inflight, p.probeBatch = p.inflight[:0], inflight{}
	p.grownBytes = 0
}

// track records a message with entries as in flight.
func (p *progress) track(m inflight) {
	p.inflight = append(p.inflight, m)
	p.inflightBytes += m.bytes
	p.next = m.last + 1
}

// accept records that the follower has durably stored all entries up to i.
func (p *progress) accept(i Index) {
	if i > p.match {
		p.withheld = max(p.withheld-1, 0)
	}
	p.match = max(p.match, i)
	p.next = max(p.next, p.match+1)
	answered := 0
	for answered < len(p.inflight) && p.inflight[answered].last <= i {
		p.inflightBytes -= p.inflight[answered].bytes
		answered++
	}
	p.inflight = append(p.inflight[:0], p.inflight[answered:]...)
	if p.replicating {
		return
	}
	batch := p.probeBatch
	p.probe(p.match + 1)
	p.replicating = true
	if batch.last > p.match { // the follower has answered an earlier message, so the probe is still on its way
		p.track(batch)
	}
}

// awaits reports whether the leader expects an answer to a message whose entries follow index i. The rejection of any other
// message is stale, because the leader has resent those entries since.
func (p *progress) awaits(i Index) bool {
	if !p.replicating {
		return i == p.next-1
	}
	follows := func(m inflight) bool { return m.after == i }
	return i > p.match && (i == p.next-1 || slices.ContainsFunc(p.inflight, follows))
}

// full reports whether no more entries may be sent before an answer.
func (p *progress) full(c Config) bool {
	if !p.replicating {
		return p.probed
	}
	return len(p.inflight) >= c.InflightMessages-p.withheld || p.inflightBytes >= p.windowBytes(c)
}

// leastWindow is the minimum to which message loss can shrink the window, in messages.
const leastWindow = 8

// shrinkWindow halves the number of messages that may be in flight. Each acknowledgment that advances match restores
// one. Without this, every gap on a link that loses or reorders messages would resend a whole window, which would cause
// further gaps.
func (p *progress) shrinkWindow(c Config) {
	window := max((c.InflightMessages-p.withheld)/2, leastWindow)
	p.withheld = max(c.InflightMessages-window, 0)
}

// recentlyActive reports whether a follower was heard from within the last election timeout.
func (r *Replica) recentlyActive(p *progress) bool {
	return r.now-p.lastContact < r.config.ElectionTimeout
}

// propose, on a leader, appends as many proposals as the limit allows, and then a no-op entry if one was requested.
func (r *Replica) propose(in *Input) {
	l, leading := r.role.(*leader)
	if !leading {
		return
	}
	first := r.log.last() + 1
	for _, p := range in.Proposals {
		if !r.accepts(l, p) {
			r.noteIf(l.transfer.to != None, transferRefusesProposals)
			r.out.LogFull = l.transfer.to == None && p.After <= MaxStamp
			r.noteIf(r.out.LogFull, uncommittedLimitRefuses)
			break
		}
		if in.WithTime != nil {
			if !r.knowsTime(l, in.Due) {
				break
			}
			p = r.withTime(l, p, in.WithTime)
		}
		r.appendOwn(l, Command, p)
	}
	if count := int(r.log.last() + 1 - first); count > 0 {
		r.out.Accepted = Accepted{First: first, Term: r.vote.Term, Count: count}
	}
	if in.NoOp && r.accepts(l, Proposal{}) {
		r.appendOwn(l, NoOp, Proposal{})
	}
}

// accepts reports whether p may be appended. Nothing is appended during a leadership transfer. If all entries have been
// delivered, a proposal of any size is accepted, since a large one would otherwise never fit.
func (r *Replica) accepts(l *leader, p Proposal) bool {
	size := Entry{Data: p.Data}.size()
	return p.After <= MaxStamp && l.transfer.to == None &&
		(l.undeliveredBytes == 0 || l.undeliveredBytes+size <= r.config.UncommittedBytes)
}

// appendOwn appends an entry of the leader's term.
func (r *Replica) appendOwn(l *leader, kind Kind, p Proposal) {
	e := Entry{
		Index: r.log.last() + 1,
		Term:  r.vote.Term,
		Stamp: max(r.nextStamp(l), p.After+1),
		Kind:  kind,
		Data:  p.Data,
	}
	r.append(e)
	l.lastAppend = r.now
	l.undeliveredBytes += e.size()
}

// replicate sends entries to every follower, as far as the limits allow, or offers a snapshot.
func (r *Replica) replicate(l *leader) {
	for i := range l.followers {
		p := &l.followers[i]
		assert(p.next > p.match, "follower holds up to %d; next to send is %d", p.match, p.next)
		if p.postponed {
			continue
		}
		if r.needsSnapshot(p) {
			if p.replicating || !p.probed {
				r.offerSnapshot(p)
			}
			continue
		}
		r.leaveBulkLane(p)
		for p.next <= r.log.last() && !p.full(r.config) {
			entries, bytes := r.log.batch(p.next, r.config.BatchBytes)
			if r.enterBulkLane(p, bytes) {
				continue
			}
			r.sendEntries(l, p, entries)
			batch := inflight{after: p.next - 1, last: entries[len(entries)-1].Index, bytes: bytes, sentAt: r.now}
			if !p.replicating {
				p.probed, p.probeBatch = true, batch
				break
			}
			p.track(batch)
			p.nextBatchAt = r.now + r.config.SpareInterval
		}
		r.noteIf(p.replicating && p.next <= r.log.last(), windowFull)
	}
}

func (r *Replica) sendEntries(l *leader, p *progress, entries []Entry) {
	var starts []TermStart
	if !p.replicating {
		starts = r.termStarts(r.log.last())
	}
	r.send(Message{
		Kind:    AppendEntries,
		To:      p.id,
		Index:   p.next - 1,
		LogTerm: r.log.term(p.next - 1),
		Commit:  r.commit,
		Entries: entries,
		Closed:  r.closeToNow(l),
		Bulk:    p.bulk,

		TermStarts: starts,
	})
}

// probeUnanswered checks for lost entries when a follower has not responded to any for a whole heartbeat interval. It
// sends an empty probe that follows the last entry sent. The follower accepts it if only the responses were lost or the
// link is slow. The probe ignores the in-flight limits, because it is the only way to recover if a full window was
// lost.
func (r *Replica) probeUnanswered(l *leader) {
	for i := range l.followers {
		p := &l.followers[i]
		due := p.probed || (p.replicating && p.match+1 < p.next)
		switch {
		case !due || !p.unanswered:
		case r.needsSnapshot(p):
			r.offerSnapshot(p)
		default:
			r.note(probeAfterSilence)
			p.probeBatch = inflight{} // if the follower accepts only the empty probe, those entries were lost
			r.sendEntries(l, p, nil)
		}
		p.unanswered = true
	}
}

// receiveAppendEntries appends the entries that the log lacks. If the log already has all of them, it is not truncated,
// because the message may be older than others that arrived before it (§5.3).
func (r *Replica) receiveAppendEntries(m Message) {
	f := r.receiveFromLeader(m)
	if f == nil || r.conflictsWith(m.TermStarts) {
		return
	}
	if !r.log.matches(m.Index, m.LogTerm) {
		r.rejectEntries(m)
		return
	}
	missing := r.missingFrom(m.Entries)
	if len(missing) > 0 && missing[0].Index <= r.knownCommit() {
		r.refuseConflict()
		return
	}
	if len(missing) > 0 && !r.replaceTail(f, missing) {
		r.refused++
		return
	}
	r.noteIf(len(missing) == 0 && len(m.Entries) > 0, entriesKnownAlready)
	end := max(m.Index+Index(len(m.Entries)), r.log.base.Index)
	r.recordMatch(f, end, m.Commit)
	r.noteClosed(m.Commit, m.Closed)
	r.acceptEntries(m.From, end)
}

// missingFrom returns the suffix of entries that starts with the first entry that the log lacks.
func (r *Replica) missingFrom(entries []Entry) []Entry {
	for i, e := range entries {
		if !r.log.matches(e.Index, e.Term) {
			return entries[i:]
		}
	}
	return nil
}

// replaceTail replaces the log from the index of entries[0] onward. It returns false if no correct leader could have
// sent the entries, for example because they would replace entries that are known to match the leader's log.
func (r *Replica) replaceTail(f *follower, entries []Entry) bool {
	first := entries[0].Index
	if first <= f.matched || !r.log.extends(entries[0]) ||
		!validChanges(r.members.at(first-1), entries) {
		return false
	}
	if first <= r.log.last() {
		r.truncate(first)
	}
	r.noteIf(first > r.saves.durable && first < r.saves.firstUnsaved, overwrittenBeforeSynced)
	r.saves.truncate(first)
	for _, e := range entries {
		r.append(e)
	}
	return true
}

// recordMatch records that the log matches the leader's log up to i. It applies the leader's commit index only as far
// as the logs are known to match, because later entries may be left over from an older term.
func (r *Replica) recordMatch(f *follower, i, commit Index) {
	f.matched = max(f.matched, i)
	if known := min(commit, f.matched); known > r.commit {
		r.commitTo(known)
	}
}

// acceptEntries acknowledges the entries up to i as soon as the whole log is durable.
func (r *Replica) acceptEntries(leader ID, i Index) {
	r.sendAfter(r.saves.current(r.log.last()), Message{Kind: AcceptEntries, To: leader, Index: i})
}

// rejectEntries rejects m, with a hint of the last index at which the logs may match. They always match up to the
// commit index.
func (r *Replica) rejectEntries(m Message) {
	if m.Index <= r.knownCommit() {
		r.refuseConflict()
		return
	}
	hint := max(r.log.findConflictByTerm(m.Index, m.LogTerm), r.commit)
	r.send(Message{
		Kind:    RejectEntries,
		To:      m.From,
		Index:   m.Index,
		Hint:    hint,
		LogTerm: r.log.term(hint),
	})
}

// answeredBy returns the leader state and the progress of the follower that sent the response m. Both are nil if this
// replica is no longer the leader, as after a restart, or has dropped the follower.
func (r *Replica) answeredBy(m Message) (*leader, *progress) {
	if l, leading := r.role.(*leader); leading {
		if p := l.progress(m.From); p != nil {
			return l, p
		}
	}
	return nil, nil
}

// receiveAcceptEntries handles an acknowledgment. It counts as contact only if it acknowledges new entries, because the
// network may duplicate old messages.
func (r *Replica) receiveAcceptEntries(m Message) {
	l, p := r.answeredBy(m)
	if l == nil {
		return
	}
	if m.Index > r.log.last() {
		r.refused++
		return
	}
	p.unanswered = false
	if m.Index > p.acknowledged {
		p.acknowledged, p.lastContact = m.Index, r.now
	}
	if m.Index > p.match { // a follower that has lost its data advances below what it once acknowledged
		p.matchedAt = r.now
	}
	r.adaptWindow(p, m.Index)
	p.accept(m.Index)
}

// receiveRejectEntries finds the next entry to send after a rejection. While replicating, a rejection means that a
// message was lost or overtaken. The leader then probes from the follower's hint, which includes the entries that wait
// for its disk. Both sides skip the terms that cannot match. If a follower rejects an entry that it has acknowledged,
// either it was removed and added again, or the rejection is stale.
func (r *Replica) receiveRejectEntries(m Message) {
	l, p := r.answeredBy(m)
	if l == nil || !p.awaits(m.Index) {
		return
	}
	p.unanswered = false
	if m.Index <= p.match {
		p.match = 0
	}
	isGap := p.replicating
	if isGap {
		r.note(gapFoundWhileReplicating)
		p.shrinkWindow(r.config)
	}
	p.probe(r.log.findConflictByTerm(min(m.Hint, m.Index-1), m.LogTerm) + 1)
	r.noteIf(!isGap && p.next < m.Index, probeSkipsEntries)
}

// advanceCommit commits the last entry that a majority has stored, if it is from the current term. An entry from an
// older term can still be overwritten even though a majority has it (§5.4.2, figure 8).
func (r *Replica) advanceCommit(l *leader) {
	if r.commit == r.log.last() {
		return
	}
	holds := func(id ID) Index {
		if id == r.config.ID {
			return r.saves.durable
		}
		return l.voter(id).match
	}
	n := quorumValue(r.configuration(), holds)
	if n <= r.commit || r.log.term(n) != r.vote.Term {
		r.noteIf(n > r.commit, oldEntriesWaitForNoOp)
		return
	}
	assert(hasQuorum(r.configuration(), func(id ID) bool { return holds(id) >= n }),
		"%v holds entry %d", r.configuration(), n)
	r.noteIf(r.commit+1 < l.noOp, oldEntriesCommittedByNoOp)
	r.commitTo(n)
}
