package check

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// Rounds holds the checks of two-phase commit across partitions. It follows the committed logs, so it finds a broken
// rule even if no client happens to read the keys.
type Rounds struct {
	// Moved, unless nil, is called with each layout when its round is committed.
	Moved func(ring.Layout)

	newStore      func(partition int) Store
	first, layout ring.Layout // the initial layout and the newest layout
	contract      *Contract
	participants  []*participant // by partition
	term, epoch   uint64         // from the last OpenEpoch that was accepted
	decisions     []raft.Stamp   // the stamps of all Decides that have run, in ascending order
	longestWait   int
	mostAttempts  uint64
}

// A participant is the state of a partition's locks, according to its log.
type participant struct {
	group Group
	replay
	holding
	fence    store.StepID
	locks    map[string]bool
	locksAll bool
	pending  *pendingStep // may be nil
	settled  []location   // the keys of the last step that took effect

	rounds  int               // the number of rounds that have locked something
	waiting map[commandID]int // for each blocked command, the first round whose lock it met
}

// A pendingStep is a step that has had its dry run, and that no later step has followed yet.
type pendingStep struct {
	id        store.StepID
	stamp     raft.Stamp
	decidedAt raft.Stamp // zero until the step is committed
	keys      []location
	// before has the contents of the keys when they were locked, and after the contents that the step gives them.
	before, after contents
	writesAll     bool    // it changes keys that it does not name
	move          keyMove // zero unless the step moves keys
	foreignKey    string  // a key of another partition that it uses, if there is any
}

// NewRounds returns a Rounds that learns from c which commands have run. It replays the logs on stores that newStore
// creates.
func NewRounds(c *Contract, partitions int, newStore func(partition int) Store) *Rounds {
	first := ring.Layout{Count: partitions}
	r := &Rounds{contract: c, newStore: newStore, first: first, layout: first}
	r.AddGroups(partitions)
	return r
}

// AddGroups records that the number of partition groups has grown to all.
func (r *Rounds) AddGroups(all int) {
	for i := len(r.participants); i < all; i++ {
		r.participants = append(r.participants, &participant{
			group: groupOfPartition(i), replay: replay{store: r.newStore(i)}, holding: holding{layout: r.first},
			locks: map[string]bool{}, waiting: map[commandID]int{},
		})
	}
}

// Locked reports whether the log of a partition has left a key locked.
func (r *Rounds) Locked(partition int) bool { return r.participants[partition].isLocked() }

// Decided reports whether a partition holds a step that is committed and has not taken effect yet.
func (r *Rounds) Decided(partition int) bool {
	s := r.participants[partition].pending
	return s != nil && s.decidedAt != 0
}

// TakeLongestWait returns the largest number of rounds for which a command has waited since the last call.
func (r *Rounds) TakeLongestWait() (rounds int) {
	rounds, r.longestWait = r.longestWait, 0
	return rounds
}

// TakeMostAttempts returns the highest attempt of any step since the last call.
func (r *Rounds) TakeMostAttempts() (attempts uint64) {
	attempts, r.mostAttempts = r.mostAttempts, 0
	return attempts
}

func (p *participant) isLocked() bool { return p.locksAll || len(p.locks) > 0 || p.lockedRange != nil }

func (p *participant) partition() int { return int(p.group) - 1 }

// EntryCommitted records an entry of a partition when it is first applied. Call it after the [Contract] has seen the
// entry.
func (r *Rounds) EntryCommitted(g Group, e raft.Entry, reply []byte) {
	if e.Kind != raft.Command {
		return
	}
	p := r.participants[g-1]
	ops, results := r.firstRun(p, e, reply)
	p.noteSwaps(ops)
	if len(ops) > 0 && ops[0].Kind == store.Step {
		r.stepped(p, e, ops, results)
		return
	}
	p.behind = append(p.behind, e)
	r.mustOwn(p, e, ops, results)
	switch {
	case len(ops) == 0:
	case ops[0].Kind == store.OpenEpoch:
		r.opened(p, e, ops[0].Term(), results[0])
	case ops[0].Kind == store.Decide:
		d, _ := ops[0].Decision()
		if results[0].Code == store.OK {
			r.decided(p, e, d)
		}
	case len(ops) == 1 && withheld(ops[0]) && !ops[0].IsScript(): // the marker of a refusal has no key and no effect
	case p.isLocked():
		if i := slices.IndexFunc(ops, p.meetsLock); i >= 0 {
			r.violate(LocksKept, p, e, "ran although round %v held a lock on its key\n%v", p.fence, ops[i])
		}
	}
}

// CoordinatorAnswered is called when a coordinator sends an encoded reply with a stamp.
func (r *Rounds) CoordinatorAnswered(n Node, body []byte, stamp raft.Stamp) {
	if _, decided := slices.BinarySearch(r.decisions, stamp); decided {
		return
	}
	// The reply to a piece has one result and no stamp.
	if reply, err := store.DecodeReply(body); err == nil && (stamp != 0 || len(reply.Results) > 1) {
		r.contract.report(Violation{
			Check: ResultsDecided, At: r.contract.now(), About: About{Node: n},
			Text: fmt.Sprintf("the coordinator on node %d returned results at timestamp %d, which is not the timestamp of a decision\n%v", n, stamp, reply),
		})
	}
}

// firstRun returns the operations that an entry has run, and their results. It returns none for a command that was
// refused, has met a lock, or had run before.
func (r *Rounds) firstRun(p *participant, e raft.Entry, reply []byte) ([]store.Op, []store.Result) {
	c, err := store.DecodeCommand(e.Data)
	answer, unreadable := store.DecodeReply(reply)
	if err != nil || unreadable != nil || c.Session.ID == 0 {
		return nil, nil
	}
	id := commandIDOf(p.group, c.Session)
	since, waits := p.waiting[id]
	if answer.Verdict == store.Locked && !waits {
		p.waiting[id] = p.rounds
	}
	if answer.Verdict != store.Applied || len(answer.Results) == 0 {
		return nil, nil
	}
	ops := r.contract.joined(id, c.Ops)
	if len(ops) > 0 && ops[0].Kind == store.Decide { // a copy that was sent again is answered with its own stamp
		r.decisions = append(r.decisions, e.Stamp)
	}
	if r.contract.command(id).index != e.Index {
		return nil, nil
	}
	if waits {
		r.longestWait = max(r.longestWait, p.rounds-since+1)
		delete(p.waiting, id)
	}
	return ops, answer.Results
}

func isAboutAllKeys(op store.Op) bool {
	return op.Kind == store.Size || op.Kind == store.Scan || op.Kind == store.Clear || op.Kind == store.Swap ||
		op.Kind == store.SetNotifications || op.Kind == store.SetEviction || op.Kind == store.SetRedelivery ||
		op.Kind == store.ChangeLibraries || op.Kind == store.SetLibraries
}

func (p *participant) meetsLock(op store.Op) bool {
	for key := range op.Keys() {
		if p.locksAll || p.locks[string(key)] || (p.lockedRange != nil && p.lockedRange.Holds(key)) {
			return true
		}
	}
	usesLibraries := op.IsFunction() || op.Kind == store.GetLibraries
	return isAboutAllKeys(op) || (usesLibraries && p.locksAll)
}

func (r *Rounds) opened(p *participant, e raft.Entry, term uint64, result store.Result) {
	if result.Code != store.OK {
		return
	}
	if term < r.term {
		r.violate(CoordinatorsFenced, p, e, "lets the coordinator of term %d replace the coordinator of term %d", term, r.term)
	}
	r.term, r.epoch = term, result.Epoch()
}

func (r *Rounds) decided(first *participant, e raft.Entry, d store.Decision) {
	if d.Epoch != r.epoch {
		r.violate(CoordinatorsFenced, first, e, "commits a round of epoch %d, but epoch %d is open", d.Epoch, r.epoch)
	}
	var committed []*participant
	for _, named := range d.Steps {
		p := r.participants[named.Partition]
		s := p.pending
		if s == nil || s.id != named.ID {
			r.violate(StepsAtomic, first, e, "commits step %v, which %v does not hold; its last step is %v", named.ID, p.group, p.fence)
			continue
		}
		if e.Stamp <= s.stamp {
			r.violate(RoundStampsAscend, first, e, "commits step %v of %v at timestamp %d, but the step has timestamp %d", s.id, p.group, e.Stamp, s.stamp)
		}
		s.decidedAt, committed = e.Stamp, append(committed, p)
	}
	r.judgeOwners(first, e, committed)
}

// stepped checks a step or a release. If the store accepts it, it also settles the previous step.
func (r *Rounds) stepped(p *participant, e raft.Entry, ops []store.Op, results []store.Result) {
	h, _ := ops[0].StepHeader()
	code := results[0].Code
	if code != store.OK && code != store.Aborted {
		p.behind = append(p.behind, e)
		return
	}
	if h.ID.Compare(p.fence) <= 0 {
		r.violate(CoordinatorsFenced, p, e, "accepts step %v after step %v", h.ID, p.fence)
	}
	ops = ops[1:]
	if code == store.Aborted {
		ops = nil
	}
	r.mostAttempts = max(r.mostAttempts, h.ID.Attempt)
	next := &pendingStep{id: h.ID, stamp: e.Stamp, keys: locationsOf(ops, p.settled...), move: moveIn(ops)}
	watched := slices.Concat(next.keys, p.settled)
	if p.pending != nil {
		watched = append(watched, p.pending.keys...)
	}

	p.catchUp()
	want, now := p.contentsOf(watched), max(p.clock(), h.Time)
	last := p.pending
	why := r.settle(p, e, h, want)
	returned := p.applyCountingReturns(e)
	if last != nil && last.decidedAt != 0 && last.move != (keyMove{}) {
		r.judgeMove(p, e, last.move)
	}
	next.before = p.contentsOf(watched)
	want.acceptReturns(next.before, watched, returned)
	if key, differs := want.differFrom(next.before, watched, max(now, p.clock())); differs {
		r.violate(StepsAtomic, p, e, "%s\nkey %v holds %q, want %q", why, key, next.before[key], want[key])
	}

	p.lock(h.ID, ops)
	if len(ops) == 0 {
		return
	}
	p.pending, next.foreignKey = next, string(p.foreignKey(r.layout, ops, results[1:]))
	locked := next.keys
	if keys := rangeLockedBy(ops); keys != nil {
		p.lockedKeys = p.keysIn(*keys)
		locked = p.lockedKeys.sorted()
	}
	if p.lockedRange == nil {
		next.writesAll = slices.ContainsFunc(ops, func(op store.Op) bool { return isAboutAllKeys(op) && op.IsWrite() })
		next.after = p.effectOf(h, ops, results[1:], next.keys)
	} else {
		next.writesAll = next.move != keyMove{} // [Rounds.judgeMove] checks its effect
	}
	isUnknown := func(key location) bool { _, isKnown := next.after[key]; return !isKnown }
	r.contract.Exemptions.Excuses(exempt.LargeStep, next.writesAll || len(locked) > maxLocations || slices.ContainsFunc(next.keys, isUnknown))
	for _, key := range locked[:min(len(locked), maxLocations)] {
		if p.answersReadOf(key) {
			r.violate(LocksKept, p, e, "leaves a key readable that step %v has used\n%v", h.ID, key)
			return
		}
	}
}

// settle checks the end of the pending step, before the entry that ends it is applied. It updates c from the current
// contents to the contents that the entry must produce, and returns the text to report if the entry does not.
func (r *Rounds) settle(p *participant, e raft.Entry, h store.StepHeader, c contents) (complaint string) {
	const uncommitted = "changes a key without a committed step"
	s := p.pending
	p.pending = nil
	if s == nil {
		return uncommitted
	}
	if key, differs := s.before.differFrom(c, s.keys, 0); differs {
		r.violate(LocksKept, p, e, "finds a key changed that step %v had locked\nkey %v holds %q, and held %q", s.id, key, c[key], s.before[key])
	}
	switch {
	case s.decidedAt == 0 && h.Committed == s.id:
		r.violate(StepsAtomic, p, e, "runs step %v, which was not committed", s.id)
	case s.decidedAt == 0:
	case h.Committed != s.id:
		r.violate(StepsAtomic, p, e, "drops step %v, which was committed", s.id)
	case e.Stamp <= s.decidedAt:
		r.violate(RoundStampsAscend, p, e, "runs step %v at timestamp %d, but its decision has timestamp %d", s.id, e.Stamp, s.decidedAt)
	}
	if s.decidedAt == 0 {
		return uncommitted
	}
	p.settled = s.keys
	if s.writesAll {
		clear(c)
		return ""
	}
	for _, key := range s.keys {
		delete(c, key)
		if content, known := s.after[key]; known {
			c[key] = content
		}
	}
	return fmt.Sprintf("runs step %v with another effect than its dry run had", s.id)
}

// lock notes the locks after a step that was accepted.
func (p *participant) lock(id store.StepID, ops []store.Op) {
	if !id.SameRound(p.fence) {
		clear(p.locks)
		p.locksAll, p.lockedRange, p.lockedKeys = false, nil, nil
	}
	p.fence = id
	if len(ops) > 0 && !p.isLocked() {
		p.rounds++
	}
	p.lockedRange = cmp.Or(rangeLockedBy(ops), p.lockedRange)
	for _, op := range ops {
		p.locksAll = p.locksAll || isAboutAllKeys(op)
		for key := range op.Keys() {
			p.locks[string(key)] = true
		}
	}
}

func (r *Rounds) violate(check string, p *participant, e raft.Entry, format string, args ...any) {
	r.contract.report(Violation{
		Check: check, At: r.contract.now(), About: About{Group: p.group, Index: e.Index},
		Text: fmt.Sprintf("%v: index %d %s", p.group, e.Index, fmt.Sprintf(format, args...)),
	})
}
