package check

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/raft"
)

// A leadership is what was seen of the leader of one term.
type leadership struct {
	began   time.Duration
	first   raft.Index            // entry of the term that it sent
	changes []loggedConfiguration // that it sent, in order
	// removed are the replicas that the newest of these removed, and that were sent nothing since.
	removed      []Node
	removedAt    time.Duration
	removalRound uint64 // of its first heartbeat since; zero: there was none
}

type leadershipID struct {
	group Group
	term  raft.Term
}

// A leaderTerm is what the leader of a term knows of the entries in it.
type leaderTerm struct {
	term         raft.Term
	acknowledged map[Node]raft.Index // how far others hold its log, as they told it
	quorumSince  time.Duration       // a quorum holds an entry of the term; zero: none does
	committed    bool                // it has said that such an entry is committed, or violated that it must
}

// checkLeader takes what only a leader sends, and judges it and the changes of members in it.
func (p *Protocol) checkLeader(r *replica, m *raft.Message) {
	p.mustHearFollowers(r, m)
	p.mustBeElected(r, m)
	id := leadershipID{r.group.id, m.Term}
	l := p.leaderships[id]
	if l == nil {
		l = &leadership{began: p.now()}
		p.leaderships[id] = l
	}
	for _, e := range m.Entries {
		if e.Term != m.Term {
			continue
		}
		if l.first == 0 || e.Index < l.first {
			l.first = e.Index
		}
		if n := len(l.changes); e.Kind == raft.Membership && (n == 0 || l.changes[n-1].index < e.Index) {
			p.checkChange(r, l, e)
		}
	}
	p.mustCommit(r, l, m)
	p.mustTellRemoved(r, l, m)
	p.mustStayHandedOver(r, l)
	p.mustYieldStuck(r, l)
}

// mustHearFollowers demands that a leader steps down that has received nothing for longer than
// it takes the others to elect another one.
func (p *Protocol) mustHearFollowers(r *replica, m *raft.Message) {
	if silence := p.now() - r.followerContact; silence > atMost(p.election) && !p.exempt[r.id] && !r.commitsAlone() {
		r.followerContact = p.now() // say it once
		p.violate(LonelyLeaders, r, "is still leader of term %d although it has not heard from any other replica for %v", m.Term, silence)
	}
}

// mustBeElected demands that a majority has voted for a leader in that very term.
func (p *Protocol) mustBeElected(r *replica, m *raft.Message) {
	if m.Term == r.lead.term {
		return
	}
	r.lead = leaderTerm{term: m.Term, acknowledged: map[Node]raft.Index{}}
	if !r.hasQuorum(func(n Node) bool { return n == r.id || r.votes[n] == m.Term }) {
		p.violate(LeadersElected, r, "is leader of term %d without having received votes from a majority", m.Term)
	}
}

// mustCommit demands that a leader begins its term with an entry, and commits it when it knows that
// a majority holds it: before that it answers no read, and changes no members.
func (p *Protocol) mustCommit(r *replica, l *leadership, m *raft.Message) {
	t := &r.lead
	if t.committed || p.exempt[r.id] {
		return
	}
	first := r.firstEntry(l, m.Term)
	switch {
	case first > 0 && m.Commit >= first:
		t.committed = true
	case first == 0 && p.now()-l.began > atMost(p.election):
		t.committed = true // say it once
		p.violate(LeadersCommit, r, "has been leader of term %d since %v, but has not appended an entry in that term", m.Term, l.began)
	case first > 0 && t.quorumSince == 0 && r.knowsQuorum(first):
		t.quorumSince = p.now()
	case t.quorumSince > 0 && p.now()-t.quorumSince > atMost(p.election):
		t.committed = true
		p.violate(LeadersCommit, r, "knew by %v that a majority has entry %d, the first of term %d, but has not committed it",
			t.quorumSince, first, m.Term)
	}
}

// firstEntry is the first entry of a leader's term, by what it has sent and by its disk: while no
// other replica can be reached it sends none. Zero: there is no entry yet.
func (r *replica) firstEntry(l *leadership, term raft.Term) raft.Index {
	first, disk := l.first, r.group.image(r.id)
	before := disk.last()
	if first > 0 {
		before = min(before, first-1)
	}
	for i := before; i > 0 && r.group.term(disk, i) == term; i-- {
		first = i
	}
	return first
}

// knowsQuorum reports whether a leader knows that an entry of its term is on a quorum of disks,
// whichever configuration is in force.
func (r *replica) knowsQuorum(i raft.Index) bool {
	holds := func(n Node) bool {
		return (n == r.id && r.group.image(r.id).last() >= i) || r.lead.acknowledged[n] >= i
	}
	return !slices.ContainsFunc(r.configurations(), func(c raft.Configuration) bool { return !quorum(c, holds) })
}

// checkChange judges a configuration that a leader sends for the first time.
func (p *Protocol) checkChange(r *replica, l *leadership, e raft.Entry) {
	next, err := raft.DecodeConfiguration(e.Data)
	if err != nil {
		return // applying it tells
	}
	before := r.configurationBefore(l, e.Index)
	p.mustPromoteCaughtUp(r, before, next, e)
	p.mustNotNeedAbsent(r, next, e.Index)
	if n := len(l.changes); n > 0 && !r.group.onQuorum(before, entryID{l.changes[n-1].index, e.Term}) {
		p.violate(ChangesRest, r, "started the membership change in entry %d before the previous change, entry %d, was on a quorum of disks",
			e.Index, l.changes[n-1].index)
	}
	if first := r.firstEntry(l, e.Term); !r.group.onQuorum(before, entryID{first, e.Term}) {
		p.violate(ChangesRest, r, "started the membership change in entry %d before the first entry of its term, entry %d, was on a quorum of disks",
			e.Index, first)
	}
	l.changes = append(l.changes, loggedConfiguration{e.Index, next})
	l.removed, l.removedAt, l.removalRound = nil, p.now(), 0
	if r.group.holdsEntry(r.group.image(r.id), entryID{e.Index, e.Term}) {
		return // it has had the change for a while, and may have told the removed replicas meanwhile
	}
	for _, n := range before.Members() {
		if n != r.id && !next.Has(n) {
			l.removed = append(l.removed, n)
		}
	}
}

// configurationBefore is the one in force for a leader before index i: the last that it sent, or
// a later one that only its disk has, because there was no other replica to send it to.
func (r *replica) configurationBefore(l *leadership, i raft.Index) raft.Configuration {
	disk := r.group.image(r.id)
	durable := r.group.changeAt(disk.base)
	for _, c := range disk.configurations {
		if c.index < i {
			durable = c
		}
	}
	if n := len(l.changes); n > 0 && l.changes[n-1].index >= durable.index {
		return l.changes[n-1].configuration
	}
	return durable.configuration
}

// onQuorum reports whether an entry is committed, or on the disks of a quorum.
func (g *group) onQuorum(c raft.Configuration, e entryID) bool {
	if int(e.index) <= len(g.committed) && g.committed[e.index-1].term == e.term {
		return true
	}
	return quorum(c, func(n Node) bool { return g.holdsEntry(g.images[n], e) })
}

// holdsEntry reports whether an entry that is not committed counts as held by a disk.
func (g *group) holdsEntry(m *image, e entryID) bool {
	return m.counts(e.index, func(m *image) bool {
		return e.index > m.base && e.index <= m.last() && g.term(m, e.index) == e.term
	})
}

// mustPromoteCaughtUp demands that a replica that is made a voter holds what its leader has had for
// longer than two rounds of catching up may take, each an election timeout: else the group stops
// when it loses another voter. When a configuration was made is known only as long as it is not on
// the disk of the leader.
func (p *Protocol) mustPromoteCaughtUp(r *replica, before, next raft.Configuration, e raft.Entry) {
	if p.exempt[r.id] || r.group.image(r.id).last() >= e.Index {
		return
	}
	old := r.logEndAt(e.Term, p.now()-2*atMost(p.election))
	for _, n := range next.Voters {
		joins := !before.Votes(n) && n != r.id
		if has := r.group.image(n).newest().last(); joins && has < old && p.replica(r.group.id, n).canVote() {
			p.violate(JoinersKeepUp, r, "promoted node %d to voter while that node's log ended at %d; the leader's log had reached %d two election timeouts earlier",
				n, has, old)
		}
	}
}

// A logEnd is how far the log on the disk of a leader reached at a time.
type logEnd struct {
	at   time.Duration
	term raft.Term
	last raft.Index
}

// maxLogEnds is more than [Protocol.Tick] adds in two election timeouts.
const maxLogEnds = 64

func (r *replica) noteLogEnd(now time.Duration) {
	if len(r.logEnds) == maxLogEnds {
		r.logEnds = append(r.logEnds[:0], r.logEnds[1:]...)
	}
	r.logEnds = append(r.logEnds, logEnd{now, r.leadsTerm, r.group.image(r.id).last()})
}

// logEndAt is how far the log of the leader of a term reached at a time, at least.
func (r *replica) logEndAt(term raft.Term, at time.Duration) (last raft.Index) {
	for _, e := range r.logEnds {
		if e.term == term && e.at <= at {
			last = e.last
		}
	}
	return last
}

// mustNotNeedAbsent demands that a configuration can decide without nodes that are down: else the
// group stops, with no way back.
//
// A leader counts a member as there until an election timeout after a heartbeat that it answered.
// A change that begins then is sent within another one, or the leader steps down.
func (p *Protocol) mustNotNeedAbsent(r *replica, next raft.Configuration, at raft.Index) {
	there := func(n Node) bool { return !p.absent[n] || p.now()-p.since[n] < atMost(2*p.election) }
	if !p.exempt[r.id] && !quorum(next, there) {
		p.violate(ChangesNeedLiving, r, "started the membership change in entry %d to %v, which has no quorum without nodes that are down",
			at, next)
	}
}

// mustTellRemoved demands that a leader which goes on to send heartbeats sends something to the
// replicas that it has removed: else they wait for a leader, and then ask all to be elected.
func (p *Protocol) mustTellRemoved(r *replica, l *leadership, m *raft.Message) {
	l.removed = slices.DeleteFunc(l.removed, func(n Node) bool {
		return n == m.To || (p.MayNotSend != nil && p.MayNotSend(r.id, n))
	})
	switch {
	case len(l.removed) == 0 || m.Kind != raft.Heartbeat || p.now()-l.removedAt < slack || p.exempt[r.id]:
	case l.removalRound == 0:
		l.removalRound = m.Round
	case m.Round > l.removalRound:
		p.violate(LeaversTold, r, "removed nodes %d at %v, but has not notified them", l.removed, l.removedAt)
		l.removed = nil
	}
}

// A probe is how a leader looks for the last entry that its log and that of a follower share. It is
// kept with the follower.
type probe struct {
	rejected raft.Message // the last rejection that reached the leader
	// step is the index that the leader has asked for since, if it is one below that. What it had
	// asked for before is no step: many messages may be under way, and arrive in any order.
	step  raft.Index
	last  raft.Message // the last rejection that the follower sent
	steps int          // by one entry each, within one term
}

// noteSent takes entries that left the leader.
func (s *probe) noteSent(m raft.Message) {
	if s.rejected.To == m.From && s.rejected.Term == m.Term && s.rejected.Index == m.Index+1 {
		s.step = m.Index
	}
}

// maxSteps is how often a probe may go back by one entry within a term before it is one that does
// so through all of it.
const maxSteps = 5

// mustProbeByTerms demands that a probe skips terms: a rejection says which term may match, so the
// next one is of an earlier term.
func (p *Protocol) mustProbeByTerms(r *replica, m raft.Message) {
	s := &r.probe
	last := s.last
	s.last = m
	if last.To != m.To || last.Term != m.Term || last.Index != m.Index+1 || last.LogTerm != m.LogTerm || s.step != m.Index {
		s.steps = 0
		return
	}
	if s.steps++; s.steps == maxSteps {
		p.violate(SearchSkips, r, "rejected %d entries in a row, down to index %d, and each time reported that term %d may match",
			maxSteps+1, m.Index, m.LogTerm)
	}
}

// Leaving is told when n is told to hand over what it leads, because it is going to be stopped.
func (p *Protocol) Leaving(n Node) { p.leaving[n] = p.now() }

// noteHandover takes what a leader sends whose node was told to hand over.
func (p *Protocol) noteHandover(r *replica, m *raft.Message, told time.Duration) {
	if r.handsOverSince == 0 {
		r.handsOverSince = p.now()
		if l := p.leaderships[leadershipID{r.group.id, m.Term}]; l != nil {
			r.handsOverSince = max(told, l.began)
		}
	}
	if m.Kind == raft.TimeoutNow {
		r.successor = m.To
	}
}

// LeadershipHandedOver is told when n, which is going to be stopped, says that it leads nothing any
// more, except for so many groups for which it found no successor.
func (p *Protocol) LeadershipHandedOver(n Node, kept int) {
	if kept == 0 {
		p.handedOver[n] = p.now()
		return
	}
	delete(p.handedOver, n)
	if without := p.withoutSuccessor(n); kept > without && !p.faults && !p.exempt[n] {
		p.report(Violation{
			Check: LeaversHandOver, At: p.now(), About: About{Node: n},
			Text: fmt.Sprintf("node %d is shutting down but still leads %d groups; only %d of its groups lack enough stable replicas to take over",
				n, kept, without),
		})
	}
}

// withoutSuccessor counts the groups of n that no other node can lead, as far as n may know, or
// none in time. One that is leaving itself gives them back. A replica that is alone in its group
// may lead it without any message that is seen here.
func (p *Protocol) withoutSuccessor(n Node) (count int) {
	there := func(o Node) bool { return o == n || (!p.absent[o] && p.now()-p.since[o] > 5*p.election) }
	for id := range p.consensus.groups { // any order: they are counted
		c := p.consensus.Configuration(id)
		if !c.Has(n) && p.find(id, n) == nil {
			continue
		}
		canLead := func(id raft.ID) bool {
			_, leaves := p.leaving[Node(id)]
			return Node(id) != n && there(Node(id)) && !leaves
		}
		if !quorum(c, there) || !slices.ContainsFunc(c.Voters, canLead) || p.hadNoTime(id, n) {
			count++
		}
	}
	return count
}

// hadNoTime reports whether n could not hand over a group in time: it was elected there only just
// before, or its successor went down meanwhile. That may have begun a term, in which no node leads
// until the others miss a leader.
func (p *Protocol) hadNoTime(id Group, n Node) bool {
	r := p.find(id, n)
	if r == nil || r.handsOverSince == 0 {
		return false
	}
	elected := r.handsOverSince > p.leaving[n] && p.now()-r.handsOverSince < slack
	return elected || (p.absent[r.successor] && p.since[r.successor] > r.handsOverSince)
}

// mustStayHandedOver demands that a node leads nothing after it has said so. It may not have known
// of a leadership that began just before.
func (p *Protocol) mustStayHandedOver(r *replica, l *leadership) {
	if said, left := p.handedOver[r.id]; left && l.began < said-slack && !p.exempt[r.id] {
		p.violate(LeaversHandOver, r, "reported at %v that it no longer leads any group, but has been leader since %v", said, l.began)
		delete(p.handedOver, r.id)
	}
}

// DiskStuck is told when the disk of n completes nothing any more. From then on n is exempt from
// what is measured in time, except that it must not lead.
func (p *Protocol) DiskStuck(n Node) { p.exempt[n], p.stuck[n] = true, true }

// DiskResumed is told when the disk of n goes on.
func (p *Protocol) DiskResumed(n Node) {
	delete(p.stuck, n)
	for _, r := range p.order {
		if r.id == n {
			r.saving = 0
		}
	}
}

// SaveRequested is told when a replica asks its disk to write something.
func (p *Protocol) SaveRequested(id Group, n Node) {
	if p.stuck[n] {
		if r := p.replica(id, n); r.saving == 0 {
			r.saving = p.now()
		}
	}
}

// mustYieldStuck demands that a leader steps down whose disk is stuck for long, if the others can
// decide without it: else each write waits for one more of them than it needs. Half of the bound is
// what a leader takes to notice, and to try to hand over.
func (p *Protocol) mustYieldStuck(r *replica, l *leadership) {
	if r.saving == 0 || p.slow[r.id] || p.now()-r.saving < atMost(4*p.election) {
		return
	}
	if quorum(r.configurationBefore(l, math.MaxUint64), func(n Node) bool { return n != r.id }) {
		p.violate(StuckYield, r, "is still leader although its disk has completed no operation since %v", r.saving)
		r.saving = 0
	}
}

// maxRefusalElections is for how many election timeouts a leader may refuse commands while nothing
// is under way. After one it gives up handing over to a node that is down.
const maxRefusalElections = 5

// refusals are commands that a leader has refused one after the other.
type refusals struct {
	since, last  time.Duration
	acknowledged raft.Index // the newest entry that another replica acknowledged, which begins them anew
	snapshot     raft.Index // the newest snapshot of which another replica received a piece
	piece        int        // the highest such piece
}

// PieceDelivered is told when a piece of n's snapshot reached another node. The commits of a leader may depend on that
// transfer, so a new piece is work in progress.
func (p *Protocol) PieceDelivered(id Group, n Node, snapshot raft.Index, piece int) {
	f := &p.replica(id, n).refusals
	if snapshot > f.snapshot || (snapshot == f.snapshot && piece > f.piece) {
		f.snapshot, f.piece, f.since = snapshot, piece, p.now()
	}
}

// CommandRefused is told when the leader n asked a client to come back later: it has too much to
// do, or is about to hand over.
func (p *Protocol) CommandRefused(id Group, n Node) {
	r, now := p.replica(id, n), p.now()
	f := &r.refusals
	if f.last == 0 || now-f.last > p.election {
		f.since = now
	}
	f.last = now
	if r.commitsAlone() {
		return // no other replica acknowledges what it does
	}
	exempt := slices.ContainsFunc(p.replicas[id], func(r *replica) bool { return p.exempt[r.id] })
	if refused := now - f.since; refused > atMost(maxRefusalElections*p.election) && !exempt {
		p.violate(LeadersWork, r, "has rejected commands for %v although no work is in progress", refused)
		*f = refusals{}
	}
}
