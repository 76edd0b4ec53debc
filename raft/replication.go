package raft

import "time"

// A progress is what a leader knows about one follower. At first the leader does not know where the
// logs differ, and probes: one message at a time. When a probe is accepted it replicates: it sends
// further entries without waiting, as far as the limits allow, until the follower lacks something.
type progress struct {
	id ID
	// match is the last entry known to be durable there and equal to this log's. next is
	// the next entry to send; it is always greater.
	match Index
	next  Index
	// replicating says that next runs ahead of match.
	replicating   bool
	probed        bool // a probe was sent and not answered
	inflight      []inflight
	inflightBytes int
	// withheld is how many messages of [Config.InflightMessages] are not used after a loss.
	withheld int
	// unanswered says that no entries were accepted or rejected since the last heartbeat.
	unanswered    bool
	acknowledged  Index         // the last entry that it ever acknowledged; match may go back
	lastContact   time.Duration // when its last new message arrived
	answeredRound uint64        // the latest round of heartbeats it answered
	quiesceRound  uint64        // the latest offer to quiesce that it accepted
	clockReadings
	pace
	lane
	health  healthLease
	catchUp catchUp       // used while it is to become a voter
	removal removalNotice // used after it was removed
}

// An inflight is a message with entries that has not been answered.
type inflight struct {
	last   Index
	bytes  int
	sentAt time.Duration
}

// voter is what l knows about a voter other than itself.
func (l *leader) voter(id ID) *progress {
	p := l.progress(id)
	assert(p != nil, "%d votes; it is none of %d followers", id, len(l.followers))
	return p
}

// progress is what l knows about id, or nil if that is no follower.
func (l *leader) progress(id ID) *progress {
	for i := range l.followers {
		if l.followers[i].id == id {
			return &l.followers[i]
		}
	}
	return nil
}

// probe starts over from what is known for certain.
func (p *progress) probe(next Index) {
	p.next = max(next, p.match+1)
	p.replicating, p.probed, p.inflightBytes = false, false, 0
	p.inflight = p.inflight[:0]
	p.grownBytes = 0
}

// accept notes that the follower holds everything up to i, durably.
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
	if !p.replicating {
		p.probe(p.match + 1)
		p.replicating = true
	}
}

// full reports whether no more entries may be sent before an answer.
func (p *progress) full(c Config) bool {
	if !p.replicating {
		return p.probed
	}
	return len(p.inflight) >= c.InflightMessages-p.withheld || p.inflightBytes >= p.windowBytes(c)
}

// leastWindow is the number of messages in flight that losses never take away.
const leastWindow = 8

// shrinkWindow halves the number of messages that may be in flight. Each answer with progress gives one back. On a link
// that loses or reorders, every gap would otherwise cause a whole window to be sent again, and with it further gaps.
func (p *progress) shrinkWindow(c Config) {
	window := max((c.InflightMessages-p.withheld)/2, leastWindow)
	p.withheld = max(c.InflightMessages-window, 0)
}

// recentlyActive reports whether a follower was heard from lately.
func (r *Replica) recentlyActive(p *progress) bool {
	return r.now-p.lastContact < r.config.ElectionTimeout
}

// propose appends what the limit allows, if this replica leads, and then a no-op entry if
// that is asked for.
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
			if !r.knowsTime(l) {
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

// accepts reports whether p may be appended. Nothing may during a transfer. If all entries are
// delivered, a proposal of any size may, or a large one never could.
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
			if !p.replicating {
				p.probed = true
				break
			}
			last := entries[len(entries)-1].Index
			p.inflight = append(p.inflight, inflight{last, bytes, r.now})
			p.inflightBytes += bytes
			p.next, p.nextBatchAt = last+1, r.now+r.config.SpareInterval
		}
		r.noteIf(p.replicating && p.next <= r.log.last(), windowFull)
	}
}

func (r *Replica) sendEntries(l *leader, p *progress, entries []Entry) {
	r.send(Message{
		Kind:    AppendEntries,
		To:      p.id,
		Index:   p.next - 1,
		LogTerm: r.log.term(p.next - 1),
		Commit:  r.commit,
		Entries: entries,
		Closed:  r.closeToNow(l),
		Bulk:    p.bulk,
	})
}

// probeUnanswered finds out whether entries were lost, if none were answered for a whole heartbeat
// interval. It sends an empty probe after the last of them, which is accepted if only answers were
// lost, or if the link is slow. The limits in flight do not matter: if everything in flight is lost, only this probe helps.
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
			r.sendEntries(l, p, nil)
		}
		p.unanswered = true
	}
}

// receiveAppendEntries appends the entries that this log does not hold. If it holds all of them, it
// keeps what follows them, too: the message may be older than others that arrived before it (§5.3).
func (r *Replica) receiveAppendEntries(m Message) {
	f := r.receiveFromLeader(m)
	if f == nil {
		return
	}
	if !r.log.matches(m.Index, m.LogTerm) {
		r.rejectEntries(m)
		return
	}
	missing := r.missingFrom(m.Entries)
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

// missingFrom is the part of entries from the first one on that this log lacks.
func (r *Replica) missingFrom(entries []Entry) []Entry {
	for i, e := range entries {
		if !r.log.matches(e.Index, e.Term) {
			return entries[i:]
		}
	}
	return nil
}

// replaceTail replaces the log from the first of entries on. It reports false if no correct leader
// can have sent that, because the entries to be replaced are committed, or known to be equal to the
// leader's.
func (r *Replica) replaceTail(f *follower, entries []Entry) bool {
	first := entries[0].Index
	if first <= max(r.commit, f.matched) || !r.log.extends(entries[0]) ||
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

// recordMatch notes that the log is equal to the leader's up to i. The leader's commit index is used
// only up to there: what follows may be of an older term.
func (r *Replica) recordMatch(f *follower, i, commit Index) {
	f.matched = max(f.matched, i)
	if known := min(commit, f.matched); known > r.commit {
		r.commitTo(known)
	}
}

// acceptEntries tells the leader that the log is equal up to i, as soon as all of it is durable.
func (r *Replica) acceptEntries(leader ID, i Index) {
	r.sendAfter(r.saves.current(r.log.last()), Message{Kind: AcceptEntries, To: leader, Index: i})
}

// rejectEntries tells the leader up to which entry the logs may be equal. They are up to the commit
// index.
func (r *Replica) rejectEntries(m Message) {
	if m.Index <= r.commit {
		r.refused++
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

// answeredBy returns the state of this leader and its progress of the follower that sent the answer
// m. Both are nil if this replica leads no more since a restart, or has removed the follower.
func (r *Replica) answeredBy(m Message) (*leader, *progress) {
	if l, leading := r.role.(*leader); leading {
		if p := l.progress(m.From); p != nil {
			return l, p
		}
	}
	return nil, nil
}

// receiveAcceptEntries handles an acknowledgement. It counts as contact only if it acknowledges more
// than any before: a network may repeat old ones.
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
		p.acknowledged, p.lastContact, p.matchedAt = m.Index, r.now, r.now
	}
	r.adaptWindow(p, m.Index)
	p.accept(m.Index)
}

// receiveRejectEntries finds the next entry to send after a rejection. While replicating, a rejection
// means that a message was lost, so the leader probes from match on. While probing, both sides skip
// the terms that the other cannot have. If a follower rejects what it has acknowledged, it was
// removed and added again, or the rejection is stale.
func (r *Replica) receiveRejectEntries(m Message) {
	l, p := r.answeredBy(m)
	if l == nil {
		return
	}
	probed := !p.replicating && m.Index == p.next-1
	if !probed && (m.Index <= p.match || !p.replicating) {
		return // stale
	}
	p.unanswered = false
	if m.Index <= p.match {
		p.match = 0
	}
	if p.replicating {
		r.note(gapFoundWhileReplicating)
		p.shrinkWindow(r.config)
		p.probe(p.match + 1)
		return
	}
	p.probe(r.log.findConflictByTerm(min(m.Hint, m.Index-1), m.LogTerm) + 1)
	r.noteIf(p.next < m.Index, probeSkipsEntries)
}

// advanceCommit commits what a majority holds, if it is of this term: an older entry can
// still be overwritten though a majority holds it (§5.4.2, figure 8).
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
