package check

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// A leadership holds the observations of the leader of one term.
type leadership struct {
	began   time.Duration
	first   raft.Index            // the first entry of the term that the leader sent
	changes []loggedConfiguration // the configurations that it sent, in order
	// removed lists the replicas that the newest configuration removed, and to which the leader has sent nothing since.
	removed      []Node
	removedAt    time.Duration
	removalRound uint64 // the round of its first heartbeat after the removal, or zero
}

type leadershipID struct {
	group Group
	term  raft.Term
}

// A leaderTerm is what a leader knows about the entries of its own term.
type leaderTerm struct {
	term         raft.Term
	acknowledged map[Node]raft.Index // the last index that each follower has acknowledged
	quorumSince  time.Duration       // since when a quorum holds an entry of the term, or zero
	committed    bool                // the leader has committed such an entry, or its failure to do so was reported
}

// checkLeader checks a message that only a leader sends, and the membership changes in it.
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

// mustHearFollowers checks that a leader steps down if it has received nothing for longer than the other replicas need
// to elect a new leader.
func (p *Protocol) mustHearFollowers(r *replica, m *raft.Message) {
	silence, limit := p.now()-r.followerContact, atMost(p.election)
	if silence > limit && !r.isOwnQuorum() && !p.excusesSlow(r.id, limit) {
		r.followerContact = p.now() // report it only once
		p.violate(LonelyLeaders, r, "is still leader of term %d although it has not heard from any other replica for %v", m.Term, silence)
	}
}

// mustBeElected checks that a majority has voted for a leader in the term that it leads.
func (p *Protocol) mustBeElected(r *replica, m *raft.Message) {
	if m.Term == r.lead.term {
		return
	}
	r.lead = leaderTerm{term: m.Term, acknowledged: map[Node]raft.Index{}}
	if !r.hasQuorum(func(n Node) bool { return n == r.id || r.votes[n] == m.Term }) {
		p.violate(LeadersElected, r, "is leader of term %d without having received votes from a majority", m.Term)
	}
}

// mustCommit checks that a leader begins its term with an entry, and commits that entry when it knows that a majority
// holds it. Until then, the leader cannot answer reads or change the membership.
func (p *Protocol) mustCommit(r *replica, l *leadership, m *raft.Message) {
	t := &r.lead
	if t.committed {
		return
	}
	isOverdue := func(since time.Duration) bool {
		return p.now()-since > atMost(p.election) && !p.excusesSlow(r.id, atMost(p.election))
	}
	first := r.firstEntry(l, m.Term)
	switch {
	case first > 0 && m.Commit >= first:
		t.committed = true
	case first == 0 && isOverdue(l.began):
		t.committed = true // report it only once
		p.violate(LeadersCommit, r, "has been leader of term %d since %v, but has not appended an entry in that term", m.Term, l.began)
	case first > 0 && t.quorumSince == 0 && r.knowsQuorum(first):
		t.quorumSince = p.now()
	case t.quorumSince > 0 && isOverdue(t.quorumSince):
		t.committed = true
		p.violate(LeadersCommit, r, "knew by %v that a majority has entry %d, the first of term %d, but has not committed it",
			t.quorumSince, first, m.Term)
	}
}

// firstEntry returns the first entry of a leader's term, or zero if there is none yet. It looks at the leader's disk as
// well as its messages, because a leader that can reach no other replica sends nothing.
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

// checkChange checks a configuration that a leader sends for the first time.
func (p *Protocol) checkChange(r *replica, l *leadership, e raft.Entry) {
	next, err := raft.DecodeConfiguration(e.Data)
	if err != nil {
		return // an invalid configuration is reported when it is applied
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
		return // the change is not new, so the leader may already have told the removed replicas
	}
	for _, n := range before.Members() {
		if n != r.id && !next.Has(n) {
			l.removed = append(l.removed, n)
		}
	}
}

// configurationBefore returns the configuration that a leader uses before index i. That is the last configuration that
// it sent, or a later configuration that is only on its disk because there was no replica to send it to.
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

// holdsEntry reports whether a disk counts as holding an uncommitted entry.
func (g *group) holdsEntry(m *image, e entryID) bool {
	return m.counts(e.index, func(m *image) bool {
		return e.index > m.base && e.index <= m.last() && g.term(m, e.index) == e.term
	})
}

// mustPromoteCaughtUp checks that a newly promoted voter holds every entry that the leader has had for longer than two
// catch-up rounds of one election timeout each. Otherwise the group stalls when it loses another voter. The check knows
// when a configuration was created only as long as it is not on the leader's disk yet.
func (p *Protocol) mustPromoteCaughtUp(r *replica, before, next raft.Configuration, e raft.Entry) {
	if r.group.image(r.id).last() >= e.Index {
		return
	}
	old := r.logEndAt(e.Term, p.now()-2*atMost(p.election))
	for _, n := range next.Voters {
		joins := !before.Votes(n) && n != r.id
		has := r.group.image(n).newest().last()
		if joins && has < old && p.replica(r.group.id, n).canVote() && !p.excusesSlow(r.id, 2*atMost(p.election)) {
			p.violate(JoinersKeepUp, r, "promoted node %d to voter while that node's log ended at %d; the leader's log had reached %d two election timeouts earlier",
				n, has, old)
		}
	}
}

// A logEnd is the last index on a leader's disk at a point in time.
type logEnd struct {
	at   time.Duration
	term raft.Term
	last raft.Index
}

// maxLogEnds is more records than [Protocol.Tick] adds in two election timeouts.
const maxLogEnds = 64

func (r *replica) noteLogEnd(now time.Duration) {
	if len(r.logEnds) == maxLogEnds {
		r.logEnds = append(r.logEnds[:0], r.logEnds[1:]...)
	}
	r.logEnds = append(r.logEnds, logEnd{now, r.leadsTerm, r.group.image(r.id).last()})
}

// logEndAt returns a lower bound on the last index of a term's leader at the given time.
func (r *replica) logEndAt(term raft.Term, at time.Duration) (last raft.Index) {
	for _, e := range r.logEnds {
		if e.term == term && e.at <= at {
			last = e.last
		}
	}
	return last
}

// mustNotNeedAbsent checks that a new configuration has a quorum without the nodes that are down. Otherwise the group
// stalls and cannot undo the change.
//
// A leader considers a member alive for an election timeout after a heartbeat that the member answered. A change that
// begins in that time is sent within another election timeout, or the leader steps down.
func (p *Protocol) mustNotNeedAbsent(r *replica, next raft.Configuration, at raft.Index) {
	there := func(n Node) bool { return !p.absent[n] || p.now()-p.since[n] < atMost(2*p.election) }
	if !quorum(next, there) && !p.excusesSlow(r.id, atMost(2*p.election)) {
		p.violate(ChangesNeedLiving, r, "started the membership change in entry %d to %v, which has no quorum without nodes that are down",
			at, next)
	}
}

// mustTellRemoved checks that a leader that keeps sending heartbeats also sends a message to the replicas that it has
// removed. Otherwise they wait for a leader, and then campaign.
func (p *Protocol) mustTellRemoved(r *replica, l *leadership, m *raft.Message) {
	l.removed = slices.DeleteFunc(l.removed, func(n Node) bool {
		return n == m.To || (p.MayNotSend != nil && p.MayNotSend(r.id, n))
	})
	switch {
	case len(l.removed) == 0 || m.Kind != raft.Heartbeat || p.now()-l.removedAt < slack:
	case l.removalRound == 0:
		l.removalRound = m.Round
	case m.Round > l.removalRound && !p.excusesSlow(r.id, slack):
		p.violate(LeaversTold, r, "removed nodes %d at %v, but has not notified them", l.removed, l.removedAt)
		l.removed = nil
	}
}

// A probe tracks a leader's search for the last entry that its log shares with a follower's log. It is stored with the
// follower.
type probe struct {
	rejected raft.Message // the last rejection that reached the leader
	// step is the index that the leader has probed since that rejection, if it is one below the rejected index. Earlier
	// probes do not count as steps, because many messages may be in flight and arrive in any order.
	step  raft.Index
	last  raft.Message // the last rejection that the follower sent
	steps int          // the number of single-entry steps within one term
}

// noteSent records entries that the leader sent.
func (s *probe) noteSent(m raft.Message) {
	if s.rejected.To == m.From && s.rejected.Term == m.Term && s.rejected.Index == m.Index+1 {
		s.step = m.Index
	}
}

// maxSteps is how often a probe may go back by a single entry within a term before it counts as a linear search.
const maxSteps = 5

// mustProbeByTerms checks that a probe skips whole terms. A rejection names the term that may match, so the next
// rejection must name an earlier term.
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

// Leaving records that n was asked to hand over its leaderships, because it is about to be stopped.
func (p *Protocol) Leaving(n Node) { p.leaving[n] = p.now() }

// noteHandover records a message from a leader whose node was asked to hand over.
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

// recoveryElections is how many election timeouts the replicas get to catch up after a restart or a fault, before a handover
// relies on them.
const recoveryElections = 5

// LeadershipHandedOver records that n, which is about to be stopped, has reported that its handover is complete. The
// argument kept is the number of groups for which it found no successor.
func (p *Protocol) LeadershipHandedOver(n Node, kept int) {
	if kept == 0 {
		p.handedOver[n] = p.now()
		return
	}
	delete(p.handedOver, n)
	p.noteChanges()
	lookBack := p.now() - cmp.Or(p.leaving[n], p.now()) + recoveryElections*p.election
	isRecent := func(at time.Duration) bool { return at > 0 && p.now()-at <= lookBack }
	without, interrupted, changing := 0, 0, 0
	for id := range p.consensus.groups { // any order: the results are counts
		switch {
		case !p.consensus.Configuration(id).Has(n) && p.find(id, n) == nil:
		case !p.hasSuccessor(id, n):
			without++
		case p.hadNoTime(id, n):
			interrupted++
		case isRecent(p.changes[id].at):
			changing++
		}
	}
	switch {
	case kept <= without:
	case p.excuses(exempt.InterruptedHandover, kept <= without+interrupted):
	case p.excuses(exempt.HandoverDuringChange, kept <= without+interrupted+changing):
	case p.excuses(exempt.HandoverUnderFault, p.faults > 0 || isRecent(p.faultEnded)):
	case p.excusesSlow(n, lookBack):
	default:
		p.report(Violation{
			Check: LeaversHandOver, At: p.now(), About: About{Node: n},
			Text: fmt.Sprintf("node %d is shutting down but still leads %d groups; only %d of its groups lack enough stable replicas to take over",
				n, kept, without+interrupted+changing),
		})
	}
}

// A groupChange is what the last call of [Protocol.noteChanges] has seen of a group.
type groupChange struct {
	at             time.Duration // when the group was last changing, or zero
	lasts          bool
	configurations int
	committed      raft.Index
}

// noteChanges records which groups are changing their members or repairing a replica. Such a change, or a fault, lasts for a
// group until its running members have caught up.
func (p *Protocol) noteChanges() {
	for id, g := range p.consensus.groups { // any order: the iterations are independent
		before, c := p.changes[id], p.consensus.Configuration(id)
		isUnready := func(n Node) bool {
			r, disk := p.find(id, n), g.images[n]
			if r == nil || disk == nil || p.absent[n] {
				return false
			}
			isPending := len(disk.configurations) > 0 && int(disk.configurations[len(disk.configurations)-1].index) > len(g.committed)
			isBehind := (before.lasts || p.faults > 0) && disk.last() < before.committed
			return isPending || isBehind || !r.canVote()
		}
		now := groupChange{at: before.at, configurations: len(g.configurations), committed: raft.Index(len(g.committed))}
		now.lasts = now.configurations != max(before.configurations, 1) || !c.Settled() || slices.ContainsFunc(c.Members(), isUnready)
		if now.lasts {
			now.at = p.now()
		}
		p.changes[id] = now
	}
}

// hasSuccessor reports whether, as far as n can know, another node can take over a group in time. A node that is itself
// shutting down would hand it back. The only member of a group may lead it without sending any message that the checks see.
func (p *Protocol) hasSuccessor(id Group, n Node) bool {
	there := func(o Node) bool {
		return o == n || (!p.absent[o] && p.now()-p.since[o] > recoveryElections*p.election)
	}
	canLead := func(o Node) bool {
		_, leaves := p.leaving[o]
		return o != n && there(o) && !leaves
	}
	c := p.consensus.Configuration(id)
	return quorum(c, there) && slices.ContainsFunc(c.Voters, canLead)
}

// hadNoTime reports whether n had no time to hand over a group, because it was elected only just before, or because its
// successor went down during the handover. The successor may have begun a new term, which has no leader until the other
// replicas time out.
func (p *Protocol) hadNoTime(id Group, n Node) bool {
	r := p.find(id, n)
	if r == nil || r.handsOverSince == 0 {
		return false
	}
	elected := r.handsOverSince > p.leaving[n] && p.now()-r.handsOverSince < slack
	return elected || (p.absent[r.successor] && p.since[r.successor] > r.handsOverSince)
}

// mustStayHandedOver checks that a node leads no group after it has reported that its handover is complete. The node is
// excused if it won an election just before, and may not have known yet.
func (p *Protocol) mustStayHandedOver(r *replica, l *leadership) {
	if said, left := p.handedOver[r.id]; left && l.began < said-slack && !p.excusesSlow(r.id, p.now()-l.began) {
		p.violate(LeaversHandOver, r, "reported at %v that it no longer leads any group, but has been leader since %v", said, l.began)
		delete(p.handedOver, r.id)
	}
}

// DiskStuck records that the disk of n has stopped completing operations. Until [Protocol.DiskResumed], n counts as slow,
// but it must give up its leaderships.
func (p *Protocol) DiskStuck(n Node) {
	p.stalled.begin(n)
	p.stuck[n] = true
}

// DiskResumed records that the disk of n works again.
func (p *Protocol) DiskResumed(n Node) {
	p.stalled.end(n, p.now())
	delete(p.stuck, n)
	for _, r := range p.order {
		if r.id == n {
			r.saving = 0
		}
	}
}

// SaveRequested is called when a replica asks its disk to write something.
func (p *Protocol) SaveRequested(id Group, n Node) {
	if p.stuck[n] {
		if r := p.replica(id, n); r.saving == 0 {
			r.saving = p.now()
		}
	}
}

// mustYieldStuck checks that a leader whose disk has been stuck for long steps down, if the other members are a quorum.
// Otherwise every write waits for one more follower than necessary. Half of the time limit is what a leader needs to
// notice the problem and try to hand over.
func (p *Protocol) mustYieldStuck(r *replica, l *leadership) {
	limit := atMost(4 * p.election)
	if r.saving == 0 || p.now()-r.saving < limit {
		return
	}
	othersSuffice := quorum(r.configurationBefore(l, math.MaxUint64), func(n Node) bool { return n != r.id })
	if othersSuffice && !p.excuses(exempt.SlowNode, p.slow.since(r.id, p.now()-limit)) {
		p.violate(StuckYield, r, "is still leader although its disk has completed no operation since %v", r.saving)
		r.saving = 0
	}
}
