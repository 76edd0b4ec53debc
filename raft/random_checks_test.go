package raft

import (
	"bytes"
	"slices"
	"time"
)

// check verifies the output of one step against the world's history, and sends its messages.
func (w *world) check(i int, h *host, in Input, out Output) {
	if out.Conflict != 0 {
		w.fail("%d reports that its group has lost entry %d", h.replica.config.ID, out.Conflict)
	}
	for _, m := range out.Messages {
		w.checkMessage(h, m)
		w.send(m)
	}
	w.checkSnapshots(i, h, in, out)
	w.checkAccepted(h, in, out)
	w.checkCommitted(i, h, out.Committed)
	for _, number := range out.Reads {
		w.checkRead(h, number)
	}
	for _, number := range out.Refused {
		w.refused++
		delete(w.reads, number)
	}
	w.checkState(i, h)
	w.checkDisk(h)
	w.checkMembers(h)
	w.mark(h, out)
	if out.Removed != nil {
		w.remove(i, h, *out.Removed)
	}
}

// checkMessage checks that the state on which m depends is already on the sender's disk.
func (w *world) checkMessage(h *host, m Message) {
	disk := h.disk
	w.checkTerm(h, m)
	switch m.Kind {
	case GrantVote, RequestVote:
		choice := m.From
		if m.Kind == GrantVote {
			choice = m.To
		}
		if disk.Vote != (Vote{m.Term, choice}) {
			w.fail("%v sent; the disk says %+v", m, disk.Vote)
		}
		key := [2]uint64{uint64(m.From), uint64(m.Term)}
		if before, voted := w.votes[key]; voted && before != choice {
			w.fail("%v sent; it voted for %d in that term", m, before)
		}
		w.votes[key] = choice
	case AcceptEntries:
		if disk.Vote.Term < m.Term || last(disk) < m.Index {
			w.fail("%v sent; the disk holds up to %d in term %d", m, last(disk), disk.Vote.Term)
		}
		w.checkAgreement(h, m)
	case AcceptHeartbeat:
		if disk.Vote.Term < m.Term {
			w.fail("%v sent; the disk is in term %d", m, disk.Vote.Term)
		}
	case AppendEntries, Heartbeat:
		w.checkLeader(h, m)
	}
}

// checkLeader checks that the term has only one leader, and that the leader has every entry committed in earlier terms.
// It need not have entries from later terms, because its votes may have arrived after those terms began.
func (w *world) checkLeader(h *host, m Message) {
	before, known := w.leaders[m.Term]
	if known && before != m.From {
		w.fail("%v sent; %d led that term", m, before)
	}
	if known {
		return
	}
	w.leaders[m.Term] = m.From
	w.checkElection(h, m.Term)
	for _, e := range w.committed[min(len(w.committed), int(max(h.replica.log.base.Index, 1)-1)):] {
		if w.decided[e.Index-1] < m.Term && h.replica.log.term(e.Index) != e.Term {
			w.fail("%d leads term %d without committed %v", m.From, m.Term, e)
		}
	}
}

// checkAgreement checks that the acknowledged entry matches the leader's log, if the leader still leads that term.
func (w *world) checkAgreement(h *host, m Message) {
	leader := w.hosts[m.To-1].replica
	if leader == nil || leader.vote.Term != m.Term || leader.role.kind() != Leader {
		return
	}
	mine, its := term(h.disk, m.Index), leader.log.term(m.Index)
	if mine > 0 && its > 0 && mine != its {
		w.fail("%v sent; the entry is of term %d here and of term %d there", m, mine, its)
	}
}

func (w *world) checkAccepted(h *host, in Input, out Output) {
	for i := range out.Accepted.Count {
		e, p := h.replica.log.at(out.Accepted.First+Index(i)), in.Proposals[i]
		if e.Term != out.Accepted.Term || e.Kind != Command || !bytes.Equal(e.Data, p.Data) {
			w.fail("proposal %d became %v", i, e)
		}
		if e.Stamp <= p.After {
			w.fail("%v is stamped %d after %d", e, e.Stamp, p.After)
		}
	}
}

// checkCommitted checks applied entries. The first host to apply an index defines its entry, which must be on a quorum
// of disks. All other hosts must apply the same entry.
func (w *world) checkCommitted(i int, h *host, entries []Entry) {
	for _, e := range entries {
		if e.Index != w.applied[i]+1 {
			w.fail("%d applied %v after %d", h.config.ID, e, w.applied[i])
		}
		w.applied[i] = e.Index
		if term(h.disk, e.Index) != e.Term {
			w.fail("%d applied %v, which is not on its disk", h.config.ID, e)
		}
		if e.Index <= Index(len(w.committed)) {
			w.compare(h, e)
			continue
		}
		w.checkStamp(e)
		w.committed = append(w.committed, e)
		w.decided = append(w.decided, h.replica.vote.Term)
		if !w.committable(e) {
			w.fail("%d applied %v, which is on too few disks", h.config.ID, e)
		}
	}
}

// checkStamp checks that stamps increase, and jump by more than TermStampGap at each new term, so that no leader
// assigns a stamp that an earlier leader may have closed. Apart from these jumps, stamps must not run ahead of the true
// time.
func (w *world) checkStamp(e Entry) {
	var last Entry
	if n := len(w.committed); n > 0 {
		last = w.committed[n-1]
	}
	if e.Stamp <= last.Stamp || (e.Term > last.Term && e.Stamp <= last.Stamp+TermStampGap) {
		w.fail("%v is stamped %d after %v, which is stamped %d", e, e.Stamp, last, last.Stamp)
	}
	if latest := startTime + Stamp(w.now) + TermStampGap*Stamp(e.Term) + Stamp(e.Index); e.Stamp > latest {
		w.fail("%v is stamped %v ahead of the true time", e, time.Duration(e.Stamp-startTime)-w.now)
	}
}

func (w *world) compare(h *host, e Entry) {
	known := w.committed[e.Index-1]
	if known.Term != e.Term || known.Stamp != e.Stamp || known.Kind != e.Kind ||
		!bytes.Equal(known.Data, e.Data) {
		w.fail("%d applied %v; committed was %v", h.config.ID, e, known)
	}
}

// checkRead checks that a read observes every entry that any host had applied when the read started.
func (w *world) checkRead(h *host, number uint64) {
	o, open := w.reads[number]
	if !open || o.at != h {
		w.fail("%d served read %d, which it was not asked", h.config.ID, number)
	}
	if applied := int(w.applied[h.config.ID-1]); applied < o.floor {
		w.fail("%d served a read from %d entries; %d were committed", h.config.ID, applied, o.floor)
	}
	delete(w.reads, number)
	w.served++
}

func (w *world) checkState(i int, h *host) {
	s := h.replica.Status()
	if s.Refused != 0 {
		w.fail("%d refused %d messages of correct members", s.ID, s.Refused)
	}
	if s.Delivered != w.applied[i] || s.Commit < s.Delivered ||
		(s.Durable < s.Delivered && s.Delivered != s.Snapshot) {
		w.fail("%d applied up to %d: %+v", s.ID, w.applied[i], s)
	}
	held := h.replica.log.term(s.Durable)
	if s.Durable > last(h.disk) || s.Durable > s.Last || (held != 0 && held != term(h.disk, s.Durable)) {
		w.fail("%d considers its log durable up to %d; the disk holds %d", s.ID, s.Durable, last(h.disk))
	}
	if at := h.replica.Deadline(); at <= h.replica.now {
		w.fail("%d wants to be woken at %v; it is %v", s.ID, at, h.replica.now)
	}
}

// checkLogs checks the log matching property: two logs that share an entry are equal up to that entry.
func (w *world) checkLogs() {
	for i, a := range w.hosts {
		for _, b := range w.hosts[:i] {
			w.checkPair(a.disk, b.disk)
		}
	}
}

func (w *world) checkPair(a, b State) {
	agreed := false
	for i := min(last(a), last(b)); i > max(a.Snapshot.Index, b.Snapshot.Index); i-- {
		mine, other := a.Entries[i-a.Snapshot.Index-1], b.Entries[i-b.Snapshot.Index-1]
		agreed = agreed || mine.Term == other.Term
		if agreed && mine.position() != other.position() {
			w.fail("two logs agree on a later entry and hold %v and %v", mine, other)
		}
	}
}

// requireProgress proposes words to the leader, and requires that all members apply the entry.
func (w *world) requireProgress(words string) {
	word := []byte(words)
	end := w.now + 30*testElection + time.Duration(len(w.committed))*2*testHeartbeat
	for w.now < end && w.err == nil && !(w.isCommitted(word) && w.allApplied() && w.settled() && w.allHealthy()) {
		w.tick()
		for i, h := range w.hosts {
			if h.replica != nil && h.replica.Status().Role == Leader && !w.isCommitted(word) {
				in := Input{Now: max(w.clock(i), h.replica.now), Wall: w.wall(i), Proposals: []Proposal{{Data: word}}}
				w.check(i, h, in, h.step(in))
			}
		}
	}
	if !w.isCommitted(word) {
		w.fail("after everything had healed %q was not committed", words)
	}
	if !w.allApplied() {
		w.fail("%d entries are committed, but the hosts applied %d in %v", len(w.committed), w.applied, w.configuration())
	}
	if !w.settled() {
		w.fail("the group is still in %v after everything had healed", w.configuration())
	}
	if !w.allHealthy() {
		w.fail("a host stays damaged")
	}
}

// allApplied reports whether every member has applied everything.
func (w *world) allApplied() bool {
	return !slices.ContainsFunc(w.configuration().Members(), func(id ID) bool {
		return id != w.lost && int(w.applied[id-1]) != len(w.committed)
	})
}

func (w *world) isCommitted(word []byte) bool {
	n := len(w.committed)
	return n > 0 && slices.ContainsFunc(w.committed[max(0, n-10):], func(e Entry) bool {
		return bytes.Equal(e.Data, word)
	})
}

// checkTerm checks that no host acts in a term below one in which it has voted or acknowledged, even after losing data.
// It also checks that a damaged host does not vote or campaign.
func (w *world) checkTerm(h *host, m Message) {
	switch m.Kind {
	case GrantVote, AcceptEntries, AcceptHeartbeat, RejectEntries:
		if m.Term < w.promised[h.config.ID] {
			w.fail("%v sent after a promise in term %d", m, w.promised[h.config.ID])
		}
		w.promised[h.config.ID] = m.Term
	}
	if h.disk.Damaged && (m.Kind == GrantVote || m.Kind == GrantPreVote || m.Kind == RequestVote) &&
		h.replica.damaged() {
		w.fail("%v was sent by a damaged replica", m)
	}
}

// allHealthy reports whether no member is damaged any more.
func (w *world) allHealthy() bool {
	members := w.configuration().Members()
	return !slices.ContainsFunc(members, func(id ID) bool {
		h := w.hosts[id-1]
		return id != w.lost && (h.replica == nil || h.replica.damaged())
	})
}

// damagedForLong reports whether h has been damaged for so long that any leader must have noticed.
func (w *world) damagedForLong(h *host) bool {
	return h.disk.Damaged && w.now-h.damagedAt > testElection
}

// checkHealth checks that the group would survive the loss of a leader that has just changed the members: a quorum of
// the new configuration must be healthy, as far as the leader could know.
func (w *world) checkHealth(leader *host, c Configuration) {
	if !hasQuorum(c, func(id ID) bool { return !w.damagedForLong(w.hosts[id-1]) }) {
		w.fail("%d changes the members to %v; too many of them are damaged", leader.config.ID, c)
	}
	if slices.ContainsFunc(w.hosts, w.damagedForLong) {
		w.marks["change of members around one that is damaged"]++
	}
}

// noChangeInProgress reports whether no replica, disk or message holds a membership change in progress. A leader that has
// already started a change could not take new damage into account.
func (w *world) noChangeInProgress() bool {
	c := w.configuration()
	other := func(known *configurationLog) bool { return known.lastChange() > 0 && !known.latest().Equal(c) }
	return c.Settled() && !slices.ContainsFunc(w.hosts, func(h *host) bool {
		return other(w.historyOf(Configuration{}, h.disk.Entries)) || (h.replica != nil && other(&h.replica.members))
	}) && !slices.ContainsFunc(w.network, func(e envelope) bool {
		return other(w.historyOf(Configuration{}, w.open(e).Entries))
	})
}

// configurationAt returns the configuration at the committed index i.
func (w *world) configurationAt(i Index) Configuration {
	return w.historyOf(w.first, w.committed[:min(int(i), len(w.committed))]).latest()
}

// historyOf returns the sequence of configurations in entries, starting from base.
func (w *world) historyOf(base Configuration, entries []Entry) *configurationLog {
	h := &configurationLog{base: base}
	for _, e := range entries {
		if e.Kind == Membership {
			c, err := DecodeConfiguration(e.Data)
			if err != nil {
				w.fail("%v: %v", e, err)
			}
			h.changes = append(h.changes, configurationEntry{e.Index, c})
		}
	}
	return h
}

// configuration returns the last committed configuration.
func (w *world) configuration() Configuration { return w.configurationAt(Index(len(w.committed))) }

// checkMembers checks each new configuration that a leader appends. The previous configuration and the leader's no-op
// entry must be committed, and the quorums of the two configurations must overlap.
func (w *world) checkMembers(h *host) {
	s := h.replica.Status()
	if s.Role != Leader || w.checked[s.ID] == (position{s.Configured, s.Vote.Term, 0}) {
		return
	}
	w.checked[s.ID] = position{s.Configured, s.Vote.Term, 0}
	l := &h.replica.log
	known := w.historyOf(w.configurationAt(l.base.Index), l.entries)
	if !known.latest().Equal(s.Configuration) || (s.Configured != 0 && known.lastChange() != s.Configured) {
		w.fail("%d is in %v since %d; its log says %v", s.ID, s.Configuration, s.Configured, known)
	}
	if s.Configured == 0 || l.term(s.Configured) != s.Vote.Term {
		return // an earlier leader appended the configuration
	}
	w.marks["change of members"]++
	w.checkHealth(h, s.Configuration)
	known.truncate(s.Configured)
	if canBothDecide(known.latest(), s.Configuration) {
		w.fail("%d changes %v to %v", s.ID, known.latest(), s.Configuration)
	}
	w.requireCommitted(h, known.latest(), known.lastChange())
	w.requireCommitted(h, known.latest(), w.noOp(h))
}

// noOp returns the index of the first entry of the term in which h leads.
func (w *world) noOp(h *host) Index { return h.replica.role.(*leader).noOp }

// requireCommitted checks that entry i of the log of h is on the disks of a quorum of c.
func (w *world) requireCommitted(h *host, c Configuration, i Index) {
	if i <= h.replica.snapshot.Index {
		return
	}
	e := h.replica.log.at(i)
	if !hasQuorum(c, func(id ID) bool { return w.hosts[id-1].holds(e) }) {
		w.fail("%d changes the members again; of %v too few hold %v", h.config.ID, c, e)
	}
}

// holds reports whether e is on the disk of h, or may have been before the disk was damaged or the replica removed.
func (h *host) holds(e Entry) bool {
	return h.disk.Damaged || e.Index <= h.disk.Floor.Index || e.Index < h.disk.Snapshot.Index || term(h.disk, e.Index) == e.Term
}

// committable reports whether e is on the disks of a quorum, in some configuration that any host has or is about to
// have.
func (w *world) committable(e Entry) bool {
	return slices.ContainsFunc(w.hosts, func(h *host) bool {
		return h.replica != nil && w.committableIn(h.replica.members.from(e.Index), e)
	}) || slices.ContainsFunc(w.hosts, func(h *host) bool {
		return w.committableIn(w.historyOf(w.configurationAt(h.disk.Snapshot.Index), h.disk.Entries).from(e.Index), e)
	})
}

func (w *world) committableIn(list []Configuration, e Entry) bool {
	holds := func(id ID) bool { return w.hosts[id-1].holds(e) }
	return slices.ContainsFunc(list, func(c Configuration) bool {
		return hasQuorum(c, holds) || (c.Joint() && hasQuorum(c.nextStep(), holds))
	})
}

// checkElection demands that a leader has the votes for it.
func (w *world) checkElection(h *host, term Term) {
	voted := func(id ID) bool {
		own := id == h.config.ID && h.disk.Vote == Vote{term, id}
		return own || w.votes[[2]uint64{uint64(id), uint64(term)}] == h.config.ID
	}
	if c := h.replica.configuration(); !hasQuorum(c, voted) {
		w.fail("%d leads term %d of %v without enough votes", h.config.ID, term, c)
	}
}

// mark counts the rare situations that the runs are meant to reach.
func (w *world) mark(h *host, out Output) {
	s := h.replica.Status()
	for _, m := range out.Messages {
		switch {
		case m.Kind == TimeoutNow && !s.Configuration.Votes(s.ID):
			w.marks["removed leader hands over"]++
		case m.Kind == TimeoutNow && h.replica.saves.stalledFor(h.replica.now) >= testElection:
			w.marks["leader with a stalled disk hands over"]++
		case m.Kind == RequestVote && m.Forced:
			w.marks["replica campaigns because the leader asks"]++
		case m.Kind == AppendEntries && !s.Configuration.Has(m.To):
			w.marks["removed replica is told"]++
		}
	}
	if out.Save.Number > 0 && h.disk.Damaged && !out.Save.Damaged {
		w.marks["damaged replica is repaired"]++
	}
	switch {
	case s.Configuration.Joint():
		w.marks["joint configuration"]++
	case s.Configured < w.configured[s.ID] && s.Snapshot < w.configured[s.ID]:
		w.marks["configuration is rolled back"]++
	}
	w.configured[s.ID] = s.Configured
}

// rare lists the situations that at least one of the runs must reach.
var rare = []string{
	"replica quiesces", "quiesced leader crashes",
	"change of members", "removed leader hands over", "leader with a stalled disk hands over",
	"replica campaigns because the leader asks", "removed replica is told", "removed replica leaves", "replica comes back",
	"joint configuration", "configuration is rolled back", "damaged replica is repaired",
	"change of members around one that is damaged",
}

// settled reports whether no membership change is in progress.
func (w *world) settled() bool { return w.configuration().Settled() }

// mustLearnOfRemoval reports whether h is not a member of the group, but still has data or knows a member that it could
// ask.
func (w *world) mustLearnOfRemoval(h *host) bool {
	if h.tombstone != nil || h.config.ID == w.lost || w.configuration().Has(h.config.ID) {
		return false
	}
	if h.replica == nil {
		return true // it is down, and must learn of its removal after it restarts
	}
	r := h.replica
	if r.damaged() {
		return len(r.responders())+len(r.repair.unknown) > 0
	}
	return last(h.disk) > 0 || r.Deadline() != Never
}

// requireRemovals checks that every replica that left was really removed, by comparing its tombstone with the committed
// log. It then waits until all other removed replicas of the healed group have left too.
func (w *world) requireRemovals() {
	for _, t := range w.proofs {
		i := int(t.Floor.Index)
		if i > len(w.committed) || w.committed[i-1].Term != t.Floor.Term || !w.configurationAt(t.Floor.Index).Equal(t.Configuration) {
			w.fail("a replica left because of %+v; the committed configuration was %v", t, w.configurationAt(t.Floor.Index))
		}
	}
	w.await("a removed replica does not learn of its removal", func() bool { return !slices.ContainsFunc(w.hosts, w.mustLearnOfRemoval) })
}

// checkSnapshots checks that each snapshot matches the committed log, and that a restored snapshot is newer than the
// state that it replaces.
func (w *world) checkSnapshots(i int, h *host, in Input, out Output) {
	if s := out.Save.Snapshot; s.Index > 0 {
		w.checkSnapshot(h, s)
		w.compactions++
	}
	if s := out.Restored; s.Index > 0 {
		w.checkSnapshot(h, s)
		if !s.Equal(in.Installed) || s.Index <= w.applied[i] {
			w.fail("%d restored %v from %v; its state was that of %d", h.config.ID, s, in.Installed, w.applied[i])
		}
		w.applied[i] = s.Index
		w.restored++
	}
	if out.Fetch != (SnapshotOffer{}) {
		w.fetch(h, out.Fetch)
	}
}

func (w *world) checkSnapshot(h *host, s Snapshot) {
	if int(s.Index) > len(w.committed) || w.committed[s.Index-1].position() != s.position() {
		w.fail("%d has %v, which was not committed", h.config.ID, s)
	}
	if !s.Configuration.Equal(w.configurationAt(s.Index)) {
		w.fail("%d has %v of other members", h.config.ID, s)
	}
}

// checkDisk occasionally checks that the disk equals the replica's state once all Saves are durable.
func (w *world) checkDisk(h *host) {
	if len(h.queue) > 0 || h.replica.beforeFence() || !w.chance(0.02) {
		return
	}
	l := &h.replica.log
	if last(h.disk) != l.last() || h.disk.Snapshot.Index != h.replica.snapshot.Index || h.disk.Vote != h.replica.vote {
		w.fail("%d holds up to %d after %v; its disk up to %d after %v", h.config.ID,
			l.last(), h.replica.snapshot, last(h.disk), h.disk.Snapshot)
	}
	for i := h.disk.Snapshot.Index; i <= l.last(); i++ {
		if l.term(i) != term(h.disk, i) {
			w.fail("%d holds %d@%d; on its disk it is of term %d", h.config.ID, i, l.term(i), term(h.disk, i))
		}
	}
}

// requireQuiescence waits for the healed group to quiesce, and checks that it sends no messages. It then crashes the
// leader, and requires that the group recovers.
func (w *world) requireQuiescence() {
	if w.quiesceAfter == 0 || w.err != nil {
		return
	}
	w.await("the group does not quiesce", w.quiesced)
	for end := w.now + 100*testElection; w.now < end && w.err == nil; {
		w.tick()
		if len(w.network) > 0 {
			w.fail("the group is quiesced, but %d messages are in flight", len(w.network))
		}
	}
	for _, h := range w.hosts {
		if h.replica != nil && h.replica.Status().Role == Leader && w.err == nil {
			w.crashQuiescedLeader(h)
		}
	}
	w.requireProgress("after it was quiesced")
}

// await advances time until done returns true, and fails after thirty election timeouts.
func (w *world) await(complaint string, done func() bool) {
	for end := w.now + 30*testElection; !done() && w.err == nil; {
		if w.now > end {
			w.fail("%s", complaint)
		}
		w.tick()
	}
}

// quiesced reports whether no member has a deadline and no message is in flight.
func (w *world) quiesced() bool {
	return len(w.network) == 0 && !slices.ContainsFunc(w.configuration().Members(), func(id ID) bool {
		h := w.hosts[id-1]
		return h.replica == nil || h.replica.Deadline() != Never
	})
}
