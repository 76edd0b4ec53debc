package check

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
)

// The position of a round's writes is the stamp of its Decide. Their keys are locked from before that stamp until
// they are written for real, so no read can tell the difference. The timelines replay the calls as their clients sent
// them, not the operations that the coordinator made of them.

// roundState is what a timeline knows about the round that its partition takes part in.
type roundState struct {
	step        store.StepHeader // the newest step that the store has accepted
	locked      map[string]bool
	lockedAll   bool
	lockedRange *store.KeyRange
	move        keyMove // the move that this step makes, or zero
	// written has the cells that the round has changed, as the store holds them until the step takes effect and gives them their version.
	written map[string]cell
}

// isLocked reports whether the key of a cell is locked, in which case it does not expire.
func (r *roundState) isLocked(name string) bool {
	key := keyOfCell(name)
	return r.lockedAll || r.locked[key] || (r.lockedRange != nil && r.lockedRange.Holds([]byte(key)))
}

// stepApplied records a step that the store has accepted at a feature level. If it has acted only as a release, ops is
// empty.
func (t *timeline) stepApplied(stamp raft.Stamp, h store.StepHeader, ops []store.Op, level uint64) {
	r := &t.round
	for name := range r.written { // any order: the cells are independent
		if last := &t.keys[name][len(t.keys[name])-1].cell; last.present() {
			last.version = uint64(stamp)
		}
	}
	r.written = nil
	if !h.ID.SameRound(r.step.ID) {
		r.locked, r.lockedAll, r.lockedRange = map[string]bool{}, false, nil
		t.expire(stamp, t.clock, func(string) bool { return true })
	}
	r.step, r.move = h, moveIn(ops)
	keys, all := map[string]bool{}, false
	for _, op := range ops {
		all = all || isAboutAllKeys(op)
		for key := range op.Keys() {
			keys[string(key)] = true
		}
	}
	keyRange := rangeLockedBy(ops)
	if keyRange != nil { // it replaces the range of an earlier attempt
		r.lockedRange = nil
	}
	expiresAll := all || (keyRange != nil && level < store.FidelityLevel)
	expires := func(name string) bool {
		key := keyOfCell(name)
		return expiresAll || keys[key] || (keyRange != nil && keyRange.Holds([]byte(key)))
	}
	t.expire(stamp, max(t.clock, time.Duration(h.Time)*time.Millisecond), expires)
	maps.Copy(r.locked, keys)
	r.lockedAll, r.lockedRange = r.lockedAll || all, cmp.Or(keyRange, r.lockedRange)
}

// A DecidedCall is a command that has run in a round, as its client sent it.
type DecidedCall struct {
	Ops     []store.Op
	Results []store.Result
}

// RoundDecided records a Decide that has committed its round, with the round's calls in order. Call it after
// [Sequential.EntryApplied].
func (q *Sequential) RoundDecided(e raft.Entry, d store.Decision, calls []DecidedCall) {
	if len(d.Steps) == 0 || q.diverged {
		return
	}
	round := &q.partition(groupOfPartition(d.Steps[0].Partition)).round
	if round.move != (keyMove{}) {
		q.move(e.Stamp, round.move.layout)
	}
	at := time.Duration(round.step.Time) * time.Millisecond
	for _, c := range calls {
		for i, result := range c.Results {
			if op := c.Ops[i]; result.Code == store.OK && op.IsWrite() && !q.writeInRound(e.Stamp, at, op, result) {
				q.diverge(groupOfPartition(0), e, op, result)
				return
			}
		}
	}
	q.aheadOfRounds = stillAhead(q.aheadOfRounds, e)
}

// writeInRound replays an operation of a round that has run at the given wall-clock time. It reports whether the model
// gives the same result.
func (q *Sequential) writeInRound(stamp raft.Stamp, at time.Duration, op store.Op, result store.Result) bool {
	var all []string
	if op.Keyless() {
		all = slices.Collect(maps.Keys(q.keys)) // any order: the result is sorted
	}
	keys := q.cellsWrittenBy(op, all)
	if keys == nil {
		return true
	}
	c := answeredCall([]store.Op{op}, []store.Result{result}, keys, span{at, at})
	c.inRound, c.keysMove = true, q.KeysMove
	return q.keys.replay(stamp, c, func(name string, state cell) {
		t := q.partition(q.groupOfCell(name))
		if t.round.written == nil {
			t.round.written = map[string]cell{}
		}
		if _, isRewritten := t.round.written[name]; !isRewritten {
			before, _ := q.keys.stateAt([]string{name}, noChange)
			t.round.written[name] = before[0]
		}
		t.set(name, stamp, state)
	})
}

// cellsWrittenBy returns the sorted cells that a write may change, or nil if it changes none that the model knows.
// The argument reached has the cells of the partitions in which it runs.
func (q *Sequential) cellsWrittenBy(op store.Op, reached []string) []string {
	switch {
	case flushesAll(&op):
		return slices.Sorted(slices.Values(reached))
	case changesDatabase(&op):
		return swappableCells(reached)
	case op.Kind == store.KeepPiece || op.Kind == store.SetNotifications || op.Kind == store.SetEviction || op.Kind == store.SetRedelivery:
		return nil
	case q.domains[domainOfOp(&op)] == nil:
		return nil
	case op.Keyless():
		return q.domains[domainOfOp(&op)]
	}
	return sortedKeys([]store.Op{op})
}

// groupsOf returns the partitions that operations use.
func (q *Sequential) groupsOf(ops []store.Op) (groups []Group) {
	if slices.ContainsFunc(ops, usesAllPartitions) {
		return q.allGroups()
	}
	for _, p := range partitionsOf(UsedKeys(ops...), q.placement()) {
		if q.Partitions > 0 {
			groups = append(groups, groupOfPartition(p))
		}
	}
	return groups
}

// allGroups returns the partitions that may hold keys.
func (q *Sequential) allGroups() (groups []Group) {
	for p := range q.placement().Span() {
		groups = append(groups, groupOfPartition(p))
	}
	return groups
}

func groupOfPartition(partition int) Group { return Group(wire.Group(partition)) }

func (q *Sequential) groupOfCell(name string) Group {
	return groupOfPartition(partitionsOf([]string{keyOfCell(name)}, q.placement())[0])
}
