package check

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"sort"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// Consensus checks the safety properties of the Raft paper (figure 3) and durability, for all groups of a cluster. The
// harness reports each event as it happens.
//
// An entry counts as committed when a node has applied it.
type Consensus struct {
	// AppliesBeforeSync allows a replica to apply an entry that is durable only on other disks, as the Raft paper does.
	// It disables [DurableApplied].
	AppliesBeforeSync bool
	// Clock returns the latest time that a node's wall clock has shown. If it is nil, [StampsKeepTime] is not checked.
	Clock func(Node) raft.Stamp
	// Epoch is the true wall-clock time at the start of the run.
	Epoch raft.Stamp
	// Exemptions, unless nil, records what this check and the checks that are built on it have excused.
	Exemptions *exempt.Tally

	now     func() time.Duration
	report  func(Violation)
	groups  map[Group]*group
	wiped   map[Node]bool
	damaged map[Node]bool // nodes whose disk the harness has ever damaged
	// beganWrong says that most clocks of some group were far ahead at its first entry.
	beganWrong bool
}

// NewConsensus returns a Consensus without any groups. The function now returns the simulated time, and report receives
// every violation.
func NewConsensus(now func() time.Duration, report func(Violation)) *Consensus {
	return &Consensus{now: now, report: report, groups: map[Group]*group{}, wiped: map[Node]bool{}, damaged: map[Node]bool{}}
}

// A group holds the observations of one Raft group.
type group struct {
	id               Group
	leaders          map[raft.Term]Node
	newestTerm       raft.Term // the highest term in leaders
	votes            map[ballot]Node
	logHashes        map[entryID]uint64    // the hash of the log up to each entry that any disk has ever held
	committed        []committedEntry      // committed[i] is the entry at index i+1
	configurations   []loggedConfiguration // the committed configurations; the first is at index 0
	images           map[Node]*image
	membersMayChange bool
	removals         []removal             // removals that refer to an entry which is not committed yet
	reads            map[ReadID]raft.Index // the last committed index when each read was sent
	sessionReads     map[ReadID]raft.Stamp // the lowest stamp that each session read required
	closures         []closure             // claims about entries that are not committed yet, one per index
	stateHashes      map[raft.Index]uint64 // the hash of the whole state after each index, from the first node that reported it
}

// A ballot identifies the single vote that a node has in a term.
type ballot struct {
	node Node
	term raft.Term
}

// An entryID identifies an entry uniquely, by its index and term.
type entryID struct {
	index raft.Index
	term  raft.Term
}

// AddGroup registers a group and its initial voters.
func (c *Consensus) AddGroup(id Group, voters []Node) {
	sorted := slices.Sorted(slices.Values(voters))
	c.groups[id] = &group{
		id:             id,
		leaders:        map[raft.Term]Node{},
		votes:          map[ballot]Node{},
		logHashes:      map[entryID]uint64{},
		configurations: []loggedConfiguration{{0, raft.Configuration{Voters: sorted}}},
		images:         map[Node]*image{},
		reads:          map[ReadID]raft.Index{},
		sessionReads:   map[ReadID]raft.Stamp{},
		stateHashes:    map[raft.Index]uint64{},
	}
}

// MembershipRequested is called when a group is asked to change its members.
func (c *Consensus) MembershipRequested(id Group) { c.groups[id].membersMayChange = true }

// image returns the known content of n's disk.
func (g *group) image(n Node) *image {
	m := g.images[n]
	if m == nil {
		m = &image{}
		g.images[n] = m
	}
	return m
}

// Led records that n sent a message as the leader of term.
func (c *Consensus) Led(id Group, n Node, term raft.Term) {
	g := c.groups[id]
	m := g.image(n)
	m.ledTerm = max(m.ledTerm, term)
	leader, known := g.leaders[term]
	if known {
		if leader != n {
			c.violate(ElectionSafety, g, "node %d is leader of term %d, but node %d was already leader of that term", n, term, leader)
		}
		return
	}
	g.leaders[term] = n
	g.newestTerm = max(g.newestTerm, term)
	c.mustHoldCommitted(g, n, term)
}

// mustHoldCommitted checks that a leader holds everything that was committed before its term. Its log is durable by the
// time of its first message, because its campaign waited for the disk. It need not hold entries that were committed in
// later terms, because its votes may have arrived after other leaders were elected.
func (c *Consensus) mustHoldCommitted(g *group, n Node, term raft.Term) {
	last := raft.Index(sort.Search(len(g.committed), func(i int) bool { return g.committed[i].leaderTerm >= term }))
	if last == 0 {
		return
	}
	m := g.image(n)
	if held, ok := g.logHash(m, last); !ok || held != g.committed[last-1].logHash {
		d := g.committed[last-1]
		c.violateAbout(LeaderCompleteness, About{Group: g.id, Node: n, Index: last},
			"node %d is leader of term %d but lacks entry %d of term %d, which was committed by term %d; its durable log ends at %d",
			n, term, last, d.term, d.leaderTerm, m.last())
	}
}

// Voted records that n sent its vote for candidate, either in a response or by campaigning itself.
func (c *Consensus) Voted(id Group, n Node, term raft.Term, candidate Node) {
	g := c.groups[id]
	b := ballot{n, term}
	if earlier, voted := g.votes[b]; voted && earlier != candidate {
		c.violate(OneVote, g, "node %d voted twice in term %d: for node %d, and earlier for node %d", n, term, candidate, earlier)
	}
	g.votes[b] = candidate
	m := g.image(n)
	if m.vote.Term < term || (m.vote.Term == term && m.vote.For != candidate) {
		c.violate(DurablePromise, g, "node %d sent a vote for node %d in term %d, but the vote on its disk is for node %d in term %d",
			n, candidate, term, m.vote.For, m.vote.Term)
	}
	if !m.floor.ReachedBy(m.last(), g.term(m, m.last())) {
		c.violate(DamagedAbstains, g, "node %d voted for node %d in term %d while its log ended at %d, but its log had reached index %d when it was removed",
			n, candidate, term, m.last(), m.floor.Index)
	}
	if m.damaged {
		c.violate(DamagedAbstains, g, "node %d voted for node %d in term %d although its disk is marked as damaged",
			n, candidate, term)
	}
}

// Acknowledged records that n told the leader of term that it holds the log up to index.
func (c *Consensus) Acknowledged(id Group, n Node, term raft.Term, index raft.Index) {
	g := c.groups[id]
	m := g.image(n)
	if m.vote.Term < term || (m.vote.Term == term && m.last() < index) {
		c.violate(DurablePromise, g, "node %d acknowledged index %d in term %d, but its disk has only index %d and term %d",
			n, index, term, m.last(), m.vote.Term)
	}
	m.acknowledged = max(m.acknowledged, index)
	m.baseAcknowledged = m.baseAcknowledged || index >= m.base
}

// LogPositionSent records that n claimed to hold an entry with the given term at index i. That is its last entry in a
// vote request, or a possible match with the leader's log in a rejection. The position must be consistent with the
// snapshot on n's disk. This is checked only after n has acknowledged the snapshot, because messages that were created
// before the snapshot was saved may be sent together with the acknowledgement.
func (c *Consensus) LogPositionSent(id Group, n Node, i raft.Index, term raft.Term) {
	g := c.groups[id]
	m := g.image(n)
	if !m.baseAcknowledged || i < m.base {
		return
	}
	if base := g.term(m, m.base); term < base || (i == m.base && term != base) {
		c.violate(LogMatching, g, "node %d reports term %d at index %d, but the log on its disk starts after a snapshot at %d with term %d",
			n, term, i, m.base, base)
	}
}

// CommitIndexSent records that a leader sent m, which carries a commit index. A heartbeat to a node that the leader has
// not contacted yet may be sent after newer messages to other nodes, so a heartbeat is compared only with the first
// heartbeat of its round.
func (c *Consensus) CommitIndexSent(id Group, m raft.Message) {
	g := c.groups[id]
	sender := g.image(m.From)
	before, round := sender.commitSent, heartbeatRound{m.Term, m.Round}
	switch {
	case m.Kind != raft.Heartbeat:
	case round == sender.round:
		before = sender.roundCommit
	default:
		sender.round, sender.roundCommit = round, m.Commit
	}
	if m.Commit < before {
		c.violate(CommitAscends, g, "node %d reports commit index %d after reporting the higher commit index %d", m.From, m.Commit, before)
	}
	sender.commitSent = max(sender.commitSent, m.Commit)
}

// Synced records that the save s became durable on n.
func (c *Consensus) Synced(id Group, n Node, s raft.Save) {
	g := c.groups[id]
	m := g.image(n)
	if s.Vote.Term < m.vote.Term {
		c.violate(TermsAscend, g, "node %d saved term %d after term %d", n, s.Vote.Term, m.vote.Term)
	}
	if m.damaged && !s.Damaged {
		c.mustBeFenced(g, n, m, s.Vote.Term)
	}
	m.vote, m.damaged, m.corrupted, m.floor = s.Vote, s.Damaged, m.corrupted && s.Damaged, s.Floor
	if !s.Damaged {
		m.beforeDamage = nil
	}
	if s.Snapshot.Index > 0 {
		c.saveSnapshot(g, n, m, s.Snapshot)
	}
	for _, e := range s.Entries {
		c.saveEntry(g, n, m, e)
	}
}

// saveSnapshot records a saved snapshot, and checks that its last entry is committed.
func (c *Consensus) saveSnapshot(g *group, n Node, m *image, s raft.Snapshot) {
	if int(s.Index) > len(g.committed) || g.committed[s.Index-1].term != s.Term {
		c.violate(SnapshotOfDecided, g, "node %d saved %v, which was never committed", n, s)
		return
	}
	if at := g.configurationAt(s.Index); !at.Equal(s.Configuration) {
		c.violate(SnapshotOfDecided, g, "node %d saved %v, but the committed state at that point was %v", n, s, at)
	}
	g.compact(m, s.Index)
	if s.Index > m.corruptSnapshot {
		m.corruptSnapshot = 0
	}
	m.applied = max(m.applied, s.Index) // a lagging replica has fetched the snapshot
}

func (c *Consensus) saveEntry(g *group, n Node, m *image, e raft.Entry) {
	if e.Index <= m.base || e.Index > m.last()+1 {
		c.violate(LogMatching, g, "node %d saved index %d, which is not contiguous with its log from %d to %d", n, e.Index, m.base+1, m.last())
		return
	}
	if before := g.term(m, e.Index-1); e.Term < before {
		c.violate(LogMatching, g, "node %d has an entry of term %d at index %d after an entry of the later term %d", n, e.Term, e.Index, before)
	}
	before, _ := g.logHash(m, e.Index-1)
	logHash := extendHash(before, e)
	entry := entryID{e.Index, e.Term}
	if known, seen := g.logHashes[entry]; seen && known != logHash {
		c.violate(LogMatching, g, "the log of node %d differs from another log that also has index %d with term %d",
			n, e.Index, e.Term)
	}
	g.logHashes[entry] = logHash
	c.mustKeepCommitted(g, n, m, e.Index, logHash)
	m.append(e, logHash)
}

// mustKeepCommitted checks that a committed entry on a disk is not overwritten.
func (c *Consensus) mustKeepCommitted(g *group, n Node, m *image, i raft.Index, logHash uint64) {
	if int(i) > len(g.committed) {
		return
	}
	held, ok := g.logHash(m, i)
	if ok && held == g.committed[i-1].logHash && held != logHash {
		c.violate(DecidedStays, g, "node %d overwrote the committed entry at index %d", n, i)
	}
}

// Applied records that n applied e. The argument state is the hash of all replies of its state machine so far.
func (c *Consensus) Applied(id Group, n Node, e raft.Entry, state uint64) {
	g := c.groups[id]
	m := g.image(n)
	if e.Index != m.applied+1 {
		c.violate(AppliedAscends, g, "node %d applied index %d directly after index %d", n, e.Index, m.applied)
		return
	}
	c.mustHoldApplied(g, n, m, e)
	m.applied, m.started = e.Index, true
	if int(e.Index) == len(g.committed)+1 {
		c.commit(g, n, e, state)
		return
	}
	first := g.committed[e.Index-1]
	if first.term != e.Term || first.stamp != e.Stamp {
		c.violate(StateMachineSafety, g, "node %d applied index %d with term %d, but the committed entry has term %d",
			n, e.Index, e.Term, first.term)
		return
	}
	c.mustHaveState(g, n, e.Index, state)
}

// mustHoldApplied checks that n's disk holds the entry that n applies.
func (c *Consensus) mustHoldApplied(g *group, n Node, m *image, e raft.Entry) {
	switch {
	case c.AppliesBeforeSync:
	case m.last() < e.Index:
		c.violate(DurableApplied, g, "node %d applied index %d, but the log on its disk ends at %d", n, e.Index, m.last())
	case m.base < e.Index && g.term(m, e.Index) != e.Term:
		c.violate(DurableApplied, g, "node %d applied index %d with term %d, but that entry has term %d on its disk",
			n, e.Index, e.Term, g.term(m, e.Index))
	}
}

// Restored records that n continues from a snapshot at index i. The argument state is the same hash as in
// [Consensus.Applied].
func (c *Consensus) Restored(id Group, n Node, i raft.Index, state uint64) {
	g := c.groups[id]
	m := g.image(n)
	if i < m.applied || int(i) > len(g.committed) {
		c.violate(AppliedAscends, g, "node %d resumes from index %d, but it had applied index %d and the commit index is %d",
			n, i, m.applied, len(g.committed))
		return
	}
	m.applied, m.started = i, true
	c.mustHaveState(g, n, i, state)
}

// SnapshotKept is called when n reports that its state includes its snapshot of index i. Without this report, a replica
// that starts from a snapshot of its whole log would seem to be empty until it applies another entry.
func (c *Consensus) SnapshotKept(id Group, n Node, i raft.Index) {
	if m := c.groups[id].image(n); !m.started && i == m.base {
		m.applied = max(m.applied, i)
	}
}

// Rebuilt records that n has discarded its state and reloaded its own snapshot, without a restart.
func (c *Consensus) Rebuilt(id Group, n Node) { c.groups[id].image(n).applied = 0 }

func (c *Consensus) mustHaveState(g *group, n Node, i raft.Index, state uint64) {
	if first := g.committed[i-1].stateHash; first != state {
		c.violate(StateEquality, g, "node %d has state hash %016x after index %d, but the first replica to apply that entry had %016x",
			n, state, i, first)
	}
}

// StateHashed records the hash of n's whole state after index i. It need not be called for every index or every node.
func (c *Consensus) StateHashed(id Group, n Node, i raft.Index, all uint64) {
	g := c.groups[id]
	if first, told := g.stateHashes[i]; !told {
		g.stateHashes[i] = all
	} else if first != all {
		c.violate(StateEquality, g, "node %d has different data after index %d than the first replica to apply that entry", n, i)
	}
}

// Restarted records that the process of n starts. Its state machines are empty until [Consensus.Restored] reports a
// snapshot.
func (c *Consensus) Restarted(n Node) {
	for _, g := range c.groups { // any order: the iterations are independent
		if m := g.images[n]; m != nil {
			m.restart(g)
		}
	}
}

// RebuildRequested records that the stopped replica on n may start again without a new process.
func (c *Consensus) RebuildRequested(id Group, n Node) { c.groups[id].image(n).restart(c.groups[id]) }

func (m *image) restart(g *group) {
	m.applied, m.started, m.commitSent, m.round, m.termsFrom = 0, false, 0, heartbeatRound{}, nil
	m.committedAtStart = raft.Index(len(g.committed))
}

// A ReadID identifies a read that a client sent to a node. The client chooses the number.
type ReadID struct {
	Client uint64
	Number uint64
	Node   Node
}

// ReadRequested is called when a client sent a read to a node of the group. The answer must include everything that is
// committed at this moment.
func (c *Consensus) ReadRequested(id Group, q ReadID) {
	g := c.groups[id]
	if _, before := g.reads[q]; !before { // the answer may be to the first copy, so keep the earliest index
		g.reads[q] = raft.Index(len(g.committed))
	}
}

// ReadAnswered records that the node answered the read from the state that it has applied so far.
func (c *Consensus) ReadAnswered(id Group, q ReadID) {
	g := c.groups[id]
	due, asked := g.reads[q]
	m := g.image(q.Node)
	if !asked || m.applied >= due {
		return
	}
	if newest := g.committed[due-1].term; newest > m.ledTerm {
		c.violateAbout(LeaseDisjointness, g.missed(due),
			"node %d, the leader of term %d, served a stale read at index %d: before the read began, index %d had been committed in term %d",
			q.Node, m.ledTerm, m.applied, due, newest)
		return
	}
	c.violateAbout(FreshReads, g.missed(due), "node %d served a stale read at index %d: before the read began, index %d had been committed",
		q.Node, m.applied, due)
}

// missed returns the subject of a violation in which a read has missed the committed entry at an index.
func (g *group) missed(i raft.Index) About { return About{Group: g.id, Missed: g.committed[i-1].stamp} }

// Groups returns all groups, sorted.
func (c *Consensus) Groups() []Group {
	return slices.Sorted(maps.Keys(c.groups)) // any order: the result is sorted
}

// Committed returns how many entries of the group are committed.
func (c *Consensus) Committed(id Group) int { return len(c.groups[id].committed) }

// Configuration returns the last committed configuration of the group.
func (c *Consensus) Configuration(id Group) raft.Configuration {
	g := c.groups[id]
	return g.configurations[len(g.configurations)-1].configuration
}

// ConfigurationOn returns the newest configuration in the log of n if that is not committed yet, and otherwise the last committed one.
func (c *Consensus) ConfigurationOn(id Group, n Node) raft.Configuration {
	g := c.groups[id]
	newest := g.configurations[len(g.configurations)-1]
	if m := g.images[n]; m != nil && len(m.configurations) > 0 {
		if own := m.configurations[len(m.configurations)-1]; own.index > newest.index {
			newest = own
		}
	}
	return newest.configuration
}

// Terms returns the number of terms in which the group was seen to have a leader.
func (c *Consensus) Terms(id Group) int { return len(c.groups[id].leaders) }

// NewestTerm returns the group's highest term on any disk.
func (c *Consensus) NewestTerm(id Group) (t raft.Term) {
	for _, m := range c.groups[id].images { // any order: the result is a maximum
		t = max(t, m.vote.Term)
	}
	return t
}

// Converged returns nil if every member of the group has applied all committed entries, and otherwise an error that
// names a lagging member. Members whose disk was wiped are ignored.
func (c *Consensus) Converged(id Group) error { return c.ConvergedExcept(id) }

// ConvergedExcept is like [Consensus.Converged], but also ignores the given members.
func (c *Consensus) ConvergedExcept(id Group, ignored ...Node) error {
	g := c.groups[id]
	for _, n := range c.Configuration(id).Members() {
		if slices.Contains(ignored, n) {
			continue
		}
		if applied := g.image(n).applied; int(applied) != len(g.committed) && !c.Exemptions.Excuses(exempt.WipedMember, c.wiped[n]) {
			return fmt.Errorf("node %d has applied the log of %v only up to entry %d of %d", n, id, applied, len(g.committed))
		}
	}
	return nil
}

// AppliedBy returns how many entries of a group the replica on n has applied.
func (c *Consensus) AppliedBy(id Group, n Node) int { return int(c.groups[id].image(n).applied) }

// Lag returns how many entries the slowest member has yet to receive. If that member was removed and added again in the
// meantime, it leaves the group when its log reaches the removal, and then needs the whole log.
func (c *Consensus) Lag(id Group) (entries int) {
	g := c.groups[id]
	for _, n := range c.Configuration(id).Members() {
		if c.wiped[n] {
			continue
		}
		m := g.image(n)
		lag := len(g.committed) - int(m.applied)
		if removed := g.removalAhead(n, m); removed > 0 {
			lag = int(removed-m.applied) + len(g.committed)
		}
		entries = max(entries, lag)
	}
	return entries
}

// removalAhead returns the first committed entry that removed n and that n's replica has yet to receive, or zero. It
// ignores removals up to the replica's floor, which happened before it was added again.
func (g *group) removalAhead(n Node, m *image) raft.Index {
	member := g.configurations[0].configuration.Has(n)
	for _, l := range g.configurations[1:] {
		if member && !l.configuration.Has(n) && l.index > max(m.last(), m.floor.Index) {
			return l.index
		}
		member = l.configuration.Has(n)
	}
	return 0
}

// A ReplicaState holds the observations of one replica.
type ReplicaState struct {
	Term     raft.Term  // the term on its disk
	Snapshot raft.Index // the last index that its snapshot covers
	Last     raft.Index // the last index on its disk
	Applied  raft.Index // the last index that the current process has applied
	Commit   raft.Index // the commit index that the current process has sent as a leader
	Damaged  bool       // its disk records a loss of data
}

// Replica returns the observed state of the replica on n.
func (c *Consensus) Replica(id Group, n Node) ReplicaState {
	m := c.groups[id].image(n)
	return ReplicaState{Term: m.vote.Term, Snapshot: m.base, Last: m.last(), Applied: m.applied, Commit: m.commitSent, Damaged: m.damaged}
}

// DiskUntouched reports whether n is a member of the group and the harness has not damaged its disk. Only then can its
// status be compared with the observations.
func (c *Consensus) DiskUntouched(id Group, n Node) bool {
	m := c.groups[id].image(n)
	return c.Configuration(id).Has(n) && !c.wiped[n] && m.healthy() && m.beforeDamage == nil
}

// StatusReported checks a replica's status against the observations. The group must be idle and have converged.
func (c *Consensus) StatusReported(id Group, s raft.Status) {
	g := c.groups[id]
	m, end := g.image(s.ID), raft.Index(len(g.committed))
	for _, claim := range []struct {
		what         string
		stated, seen uint64
	}{
		{"term", uint64(s.Vote.Term), uint64(m.vote.Term)},
		{"last log index", uint64(s.Last), uint64(m.last())},
		{"durable index", uint64(s.Durable), uint64(m.last())},
		{"commit index", uint64(s.Commit), uint64(end)},
		{"applied index", uint64(s.Delivered), uint64(m.applied)},
		{"snapshot", uint64(s.Snapshot), uint64(m.base)},
		{"log size", uint64(s.LogBytes), uint64(g.logBytes(s.First, s.Last))},
		{"count of invalid messages", s.Refused, 0},
	} {
		if claim.stated != claim.seen {
			c.violate(StatusTrue, g, "idle node %d reports that its %s is %d, but it is %d",
				s.ID, claim.what, claim.stated, claim.seen)
		}
	}
}

// LogBytes returns the size of a group's committed entries from first to last, as the byte limits count it.
func (c *Consensus) LogBytes(id Group, first, last raft.Index) int {
	return c.groups[id].logBytes(first, last)
}

func (g *group) logBytes(first, last raft.Index) int {
	if first < 1 || first > last || int(last) > len(g.committed) {
		return 0
	}
	before := 0
	if first > 1 {
		before = g.committed[first-2].bytes
	}
	return g.committed[last-1].bytes - before
}

func (c *Consensus) violate(check string, g *group, format string, args ...any) {
	c.violateAbout(check, About{Group: g.id}, format, args...)
}

func (c *Consensus) violateAbout(check string, about About, format string, args ...any) {
	text := fmt.Sprintf("%v: %s", about.Group, fmt.Sprintf(format, args...))
	c.report(Violation{Check: check, At: c.now(), Text: text, About: about})
}

// extendHash returns the hash of a log after e is appended. It hashes eight bytes at a time, so that a run with
// millions of entries stays cheap.
func extendHash(before uint64, e raft.Entry) uint64 {
	h := mix(before, uint64(e.Index))
	h = mix(h, uint64(e.Term))
	h = mix(h, uint64(e.Stamp))
	h = mix(h, uint64(e.Kind))
	h = mix(h, uint64(len(e.Data)))
	data := e.Data
	for ; len(data) >= 8; data = data[8:] {
		h = mix(h, binary.LittleEndian.Uint64(data))
	}
	for _, b := range data {
		h = mix(h, uint64(b))
	}
	return h
}

// mix adds v to the running hash h with the finalizer of splitmix64.
func mix(h, v uint64) uint64 {
	h ^= v + 0x9e3779b97f4a7c15 + h<<6 + h>>2
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	return h ^ h>>27
}
