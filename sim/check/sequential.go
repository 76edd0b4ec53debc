package check

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// Sequential checks that all writes and all reads in sessions have one order over all partitions, in which each session
// keeps the order of its calls.
//
// In general that search is NP-hard, because the order of the writes is unknown. Here the logs give it: the position of
// a write is its stamp. A read can stand at any position where its keys give its answer, and the earliest one that its
// session allows is always the best choice. So each session is checked separately, without backtracking. The check uses
// only applied entries and answers, never a token or a closed stamp.
type Sequential struct {
	// Epoch is the true wall-clock time at the start of the run.
	Epoch raft.Stamp
	// ClockError, unless zero, is how far the wall clock of a server may be from the true time. If it is zero,
	// [ExpiryOnTime] is not checked.
	ClockError time.Duration
	// WallClocks, unless nil, widens ClockError while the servers' clocks are wrong.
	WallClocks WallClocks
	// Partitions is the initial number of partitions. It is needed only if calls span them.
	Partitions int
	// KeysMove says that the partition count may change.
	KeysMove bool
	// LevelOf returns the feature level of a partition's store. If it is nil, all stores have the newest level.
	LevelOf func(Group) uint64
	// Exemptions, unless nil, records what the check has excused.
	Exemptions *exempt.Tally

	layouts       []layoutChange
	written       map[Client]keyStamps // like acknowledged, but by key; used if keys move
	keys          keyHistories
	aheadOfRounds []*SessionCall // reads at positions beyond the newest Decide
	// diverged is set once a write's result has differed from the model's. Reads cannot be checked after that.
	diverged     bool
	now          func() time.Duration
	report       func(Violation)
	partitions   map[Group]*partitionHistory
	domains      map[string][]string             // the sorted keys of each domain that clients use
	acknowledged map[Client]map[Group]raft.Stamp // the newest write that each client process has answered
	deferred     []Violation                     // see Finish
	backups      []*Backup
	latestClock  time.Duration // the highest clock value of any log
}

// A partitionHistory is the timeline of a partition, with the reads that its next entry could still contradict.
type partitionHistory struct {
	timeline
	ahead []*SessionCall // reads at positions beyond the newest entry
}

// NewSequential returns an empty Sequential. The function now returns the simulated time, and report receives every
// violation.
func NewSequential(now func() time.Duration, report func(Violation)) *Sequential {
	return &Sequential{
		now: now, report: report, keys: keyHistories{}, partitions: map[Group]*partitionHistory{}, domains: map[string][]string{},
		acknowledged: map[Client]map[Group]raft.Stamp{}, written: map[Client]keyStamps{},
	}
}

func (q *Sequential) partition(g Group) *partitionHistory {
	if q.partitions[g] == nil {
		q.partitions[g] = &partitionHistory{timeline: timeline{keys: q.keys, now: q.now, keysMove: q.KeysMove}}
	}
	return q.partitions[g]
}

func (q *Sequential) level(g Group) uint64 {
	if q.LevelOf == nil {
		return store.Level
	}
	return q.LevelOf(g)
}

// Track records the operations that any client is about to send, in a session or not. Writes to other domains are
// ignored, because the model need not know their commands.
func (q *Sequential) Track(ops []store.Op) {
	for _, key := range sortedKeys(ops) {
		domain := Domain([]byte(key))
		if at, known := slices.BinarySearch(q.domains[domain], key); !known {
			q.domains[domain] = slices.Insert(slices.Clip(q.domains[domain]), at, key)
		}
	}
}

// EntryApplied records each valid command of a partition once, in log order, with its operations. The results are nil
// if the operations did not run in this entry, for example because the command is a duplicate.
func (q *Sequential) EntryApplied(g Group, e raft.Entry, ops []store.Op, results []store.Result) {
	p := q.partition(g)
	if q.diverged {
		return
	}
	p.entries = append(p.entries, appliedEntry{e.Stamp, q.now()})
	p.advanceClock(e, len(ops))
	q.latestClock = max(q.latestClock, p.clock)
	if len(results) > 0 && ops[0].Kind == store.Step {
		h, _ := ops[0].StepHeader()
		switch results[0].Code {
		case store.OK:
			p.stepApplied(e.Stamp, h, ops[1:], q.level(g))
		case store.Aborted:
			p.stepApplied(e.Stamp, h, nil, q.level(g))
		}
		results = nil
	}
	for i, result := range results[:min(len(results), len(ops))] {
		op := ops[i]
		if result.Code != store.OK || !op.IsWrite() {
			continue
		}
		if keys := q.cellsWrittenBy(op, p.names); keys != nil && !p.write(e.Stamp, op, result, keys) {
			q.diverge(g, e, op, result)
			return
		}
	}
	p.ahead = stillAhead(p.ahead, e)
}

// diverge notes a write whose result differs from the model.
func (q *Sequential) diverge(g Group, e raft.Entry, op store.Op, result store.Result) {
	state, _ := q.keys.stateAt(sortedKeys([]store.Op{op}), e.Stamp)
	q.diverged = true
	q.deferred = append(q.deferred, Violation{
		Check: SequentialConsistency, At: q.now(), About: About{Group: g, Index: e.Index},
		Text: fmt.Sprintf("%v: the write at index %d has a result that the log before it does not explain\nrequest: %v; result: %v; state: %v",
			g, e.Index, op, result, state),
	})
}

// stillAhead checks the reads that are ordered after an entry, and returns them.
func stillAhead(reads []*SessionCall, e raft.Entry) []*SessionCall {
	return slices.DeleteFunc(reads, func(c *SessionCall) bool { return c.position < e.Stamp || !c.survives(e) })
}

// Acknowledged is called when a client answered a write that ran with that stamp, in a session or not.
func (q *Sequential) Acknowledged(client Client, g Group, stamp raft.Stamp) {
	if q.acknowledged[client] == nil {
		q.acknowledged[client] = map[Group]raft.Stamp{}
	}
	q.acknowledged[client][g] = max(q.acknowledged[client][g], stamp)
}

// ClientRestarted is called when the process of a client starts.
func (q *Sequential) ClientRestarted(client Client) {
	delete(q.acknowledged, client)
	delete(q.written, client)
}

// Finish reports the writes whose results differed from the model, and then the backups that differ from it. These
// reports wait until the end of a run because other checks name the cause better.
func (q *Sequential) Finish() {
	for _, v := range q.deferred {
		q.report(v)
	}
	for _, b := range q.backups {
		if !q.diverged {
			b.compare()
		}
	}
	q.deferred, q.backups = nil, nil
}

// A Session is a sequence of calls with sequentially consistent reads. Only calls that do not overlap are ordered.
type Session struct {
	check      *Sequential
	name       string
	options    SessionOptions
	position   raft.Stamp           // the highest position of its answered calls
	reachedBy  *SessionCall         // the call at that position, or nil
	synced     map[Group]raft.Stamp // what was committed when the last successful Sync began
	syncedKeys keyStamps            // like synced, but by key; used if keys move
}

// SessionOptions specify what the reads of a session must see in addition to the session's own calls.
type SessionOptions struct {
	After        *Session      // unless nil, the session whose token this session starts from
	MaxStaleness time.Duration // unless zero, reads must see everything that was committed longer ago
	Pool         Client        // unless zero, reads must see the writes that this client has acknowledged
}

// NewSession returns a session. Violations refer to it by its name.
func (q *Sequential) NewSession(name string, o SessionOptions) *Session {
	s := &Session{check: q, name: name, options: o, synced: map[Group]raft.Stamp{}, syncedKeys: keyStamps{}}
	if o.After != nil {
		s.position, s.reachedBy = o.After.position, o.After.reachedBy
	}
	return s
}

// A demand is a stamp in one partition that a read must see, with the check that requires it.
type demand struct {
	stamp         raft.Stamp
	check, reason string
}

// A SessionCall is a call in a session. If it fails, or its outcome stays unknown, none of its result methods is
// called.
type SessionCall struct {
	session   *Session
	groups    []Group // the groups that the call uses
	ops       []store.Op
	asked     time.Duration
	floor     raft.Stamp   // the lowest position that it may have
	after     *SessionCall // the call at that position, or nil
	demands   []demand
	byKey     []demand     // the demands that remain if its keys move
	committed []raft.Stamp // the newest entry of each group when the call began
	changed   keyStamps    // the last change of each of its keys at that time; used if keys move
	follows   []*SessionCall

	// These fields are set when the call is answered.
	results  []store.Result
	keys     []string
	position raft.Stamp
	logged   bool // it may have shared a log entry with other calls
	// lacksVersions says that a mirror has answered.
	lacksVersions bool
}

// Begin is called when a call on a partition is made in the session. The call may also use other partitions. It then
// needs to be only as fresh as the weakest demand among those partitions.
func (s *Session) Begin(g Group, ops []store.Op) *SessionCall {
	s.check.Track(ops)
	q := s.check
	c := &SessionCall{session: s, groups: []Group{g}, ops: ops, asked: q.now(), floor: s.position, after: s.reachedBy}
	if groups := q.groupsOf(ops); len(groups) > 0 {
		c.groups = groups
	}
	if q.KeysMove {
		c.demandByKey()
	}
	c.demands = s.demandsIn(c.groups[0])
	for _, g := range c.groups {
		c.committed = append(c.committed, q.partition(g).newest())
		for i, d := range s.demandsIn(g) {
			c.demands[i].stamp = min(c.demands[i].stamp, d.stamp)
		}
	}
	return c
}

// demandsIn returns what a read that begins now must not miss in a partition.
func (s *Session) demandsIn(g Group) []demand {
	q := s.check
	return s.demands(s.synced[g], q.acknowledged[s.options.Pool][g], q.partition(g).stampBefore(q.now()-s.options.MaxStaleness))
}

// Follow notes that c comes after an earlier call of its pipeline, although they overlap.
func (c *SessionCall) Follow(earlier *SessionCall) { c.follows = append(c.follows, earlier) }

// Synced is called when the call was a Sync, and has succeeded.
func (c *SessionCall) Synced() {
	s := c.session
	for i, stamp := range c.committed {
		s.synced[c.groups[i]] = max(s.synced[c.groups[i]], stamp)
	}
	for name, stamp := range c.changed { // any order: the iterations are independent
		s.syncedKeys[name] = max(s.syncedKeys[name], stamp)
	}
}

// Wrote is called when a write was answered that ran in the entry with that stamp.
func (c *SessionCall) Wrote(stamp raft.Stamp, results []store.Result) {
	c.results, c.logged = results, true
	early := stamp <= c.floor
	for _, before := range c.follows {
		if before.position > stamp || (before.position == stamp && !before.logged) {
			early, c.after = true, before
		}
	}
	c.place(stamp)
	if early {
		c.violate(SequentialConsistency, 0, "made a write that is ordered before an earlier call of its session", "%v\nthe earlier call is %v", c, c.after)
	}
}

// Read is called when a read was answered. A pipelined read may travel in one command with writes, and see a state
// between them. The argument entries lists the sorted stamps of the entries in which the read has these results, where
// zero means none. There are several if another call of the pipeline makes the same read.
func (c *SessionCall) Read(results []store.Result, entries ...raft.Stamp) {
	if !c.session.check.KeysMove || !c.readInParts(results) {
		c.read(results, entries)
	}
}

func (c *SessionCall) read(results []store.Result, entries []raft.Stamp) {
	q := c.session.check
	if q.diverged {
		return
	}
	c.results, c.keys = results, sortedKeys(c.ops)
	if c.ops[0].Kind == store.Scan || slices.ContainsFunc(c.ops, usesAllPartitions) {
		c.keys = q.domains[Domain(c.ops[0].Key)]
	}
	if q.KeysMove && q.Exemptions.Excuses(exempt.MovingKeys, hasMoved(c.keys, q.Partitions, q.layouts, int64(c.floor), math.MaxInt64)) {
		c.demands = nil
	}
	c.demands = slices.Concat(c.demands, c.byKey)
	for _, before := range c.follows {
		if before.position > c.floor {
			c.floor, c.after = before.position, before
		}
	}
	var ranAt raft.Stamp
	for _, ranAt = range entries {
		if ranAt >= c.floor {
			break
		}
	}
	c.logged = ranAt != 0
	var fresh raft.Stamp
	for _, d := range c.demands {
		fresh = max(fresh, d.stamp)
	}
	position := c.search(fresh, c.explainedOnTime)
	if c.logged && ranAt >= c.floor {
		position = min(position, ranAt)
	}
	if position == noChange {
		c.refuse()
		return
	}
	c.place(position)
	if position == ranAt { // it may have seen a state within that entry
		return
	}
	if q.KeysMove {
		c.groups = q.allGroups()
	}
	for _, g := range c.groups {
		if p := q.partition(g); position > p.newest() {
			p.ahead = append(p.ahead, c)
		}
	}
	if position > q.partition(groupOfPartition(0)).newest() {
		q.aheadOfRounds = append(q.aheadOfRounds, c)
	}
}

// search returns the earliest position at which a read's result is correct and stays correct until at least the stamp
// fresh, or noChange if there is none. The position itself may be earlier than fresh, because freshness applies to only
// one partition.
func (c *SessionCall) search(fresh raft.Stamp, explained func(cells) bool) raft.Stamp {
	since := noChange
	for at := c.floor; at != noChange; {
		state, next := c.session.check.keys.stateAt(c.keys, at)
		if !explained(state) {
			since = noChange
		} else {
			since = min(since, at)
			if next > fresh {
				return since
			}
		}
		at = next
	}
	return noChange
}

// explainedBy reports whether a read would return its result in a state, regardless of the time.
func (c *SessionCall) explainedBy(state cells) bool {
	return c.explainedDuring(state, span{-never, never})
}

// explainedOnTime is like explainedBy, but also requires that the result shows no key that had expired by every clock
// when the read began.
func (c *SessionCall) explainedOnTime(state cells) bool {
	q := c.session.check
	if q.ClockError == 0 {
		return c.explainedBy(state)
	}
	during := q.WallClocks.during(c.asked, q.now(), q.ClockError)
	during = span{time.Duration(q.Epoch) + during.from, time.Duration(q.Epoch) + during.to}
	living := state
	for i, key := range state {
		if key.expires() && key.expiry.to < during.from {
			living = living.with(i, cell{})
		} else {
			living = living.with(i, key.withoutFieldsBefore(during))
		}
	}
	return c.explainedDuring(state, during) && (living.equal(state) || c.explainedDuring(living, during))
}

func (c *SessionCall) explainedDuring(state cells, during span) bool {
	// [History] checks whether an absent key was created and deleted after it was watched.
	for i := range state {
		if !state[i].present() {
			state[i].absentAt = 1
		}
	}
	var after states
	if len(c.results) == len(c.ops) {
		read := answeredCall(c.ops, c.results, c.keys, during)
		read.inRound, read.keysMove = c.logged || c.lacksVersions, c.session.check.KeysMove // results of rounds lack versions, too
		read.applyFrom(0, state, &after)
	}
	return len(after) > 0
}

// refuse reports the weakest guarantee that a read breaks.
func (c *SessionCall) refuse() {
	stateAt := func(at raft.Stamp) cells {
		state, _ := c.session.check.keys.stateAt(c.keys, at)
		return state
	}
	if c.search(0, c.explainedBy) == noChange {
		c.violate(SequentialConsistency, c.missedUpTo(c.floor), "read a state that is older than its position, or that never existed",
			"%v\nat the session's position, %d, the state was %v; the newest state is %v\nthe session reached that position by %v",
			c, c.floor, stateAt(c.floor), stateAt(noChange), c.after)
		return
	}
	for _, d := range c.demands {
		if c.search(d.stamp, c.explainedBy) == noChange {
			c.violate(d.check, c.missedUpTo(d.stamp), "read a state that is older than "+d.reason,
				"%v\nthe oldest state allowed is %v", c, stateAt(d.stamp))
			return
		}
	}
	c.violate(ExpiryOnTime, 0, "read a key after it had expired by every clock, or got a wrong TTL", "%v", c)
}

// missedUpTo returns the stamp of the last change up to limit that has ended a state which explains the read, or zero.
func (c *SessionCall) missedUpTo(limit raft.Stamp) (missed raft.Stamp) {
	for at := raft.Stamp(0); ; {
		state, next := c.session.check.keys.stateAt(c.keys, at)
		if next > limit || next == noChange {
			return missed
		}
		if c.explainedBy(state) {
			missed = next
		}
		at = next
	}
}

// survives checks that a read's result is still correct after an entry that is ordered before the read.
func (c *SessionCall) survives(e raft.Entry) bool {
	state, _ := c.session.check.keys.stateAt(c.keys, c.position)
	if c.explainedBy(state) {
		return true
	}
	c.violate(SequentialConsistency, c.missedUpTo(c.position), "missed a write that is ordered before its read",
		"%v\nthen index %d was committed with timestamp %d, and left the state %v\nthe session reached its position by %v", c, e.Index, e.Stamp, state, c.after)
	return false
}

func (c *SessionCall) place(position raft.Stamp) {
	c.position, c.follows = position, nil
	if position > c.session.position {
		c.session.position, c.session.reachedBy = position, c
	}
}

// String prints an answered call, with its position if it has one.
func (c *SessionCall) String() string {
	if c == nil {
		return "no call"
	}
	text := fmt.Sprintf("%v in %v, called at %.3f s, returned %v", join(c.ops), join(c.groups), c.asked.Seconds(), join(c.results))
	if c.position != 0 {
		text += fmt.Sprintf(" at timestamp %d", c.position)
	}
	return text
}

func (c *SessionCall) violate(check string, missed raft.Stamp, what, format string, args ...any) {
	q := c.session.check
	about := About{Group: c.groups[0], Key: domainOfOp(&c.ops[0]), Asked: join(c.ops), Called: c.asked, Missed: missed}
	q.report(Violation{
		Check: check, At: q.now(), About: about,
		Text: fmt.Sprintf("%v: %s %s\n%s", c.groups[0], c.session.name, what, fmt.Sprintf(format, args...)),
	})
}
