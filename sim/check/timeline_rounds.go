package check

import (
	"maps"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
)

// The position of a round's writes is the stamp of its Decide. Their keys are locked from before that stamp until
// they are written for real, so no read can tell the difference. The timelines replay the calls as their clients sent
// them, not the operations that the coordinator made of them.

// roundState is what a timeline knows about the round that its partition takes part in.
type roundState struct {
	step      kv.StepHeader // the newest that the store has accepted
	locked    map[string]bool
	lockedAll bool
	written   []string // cells that the round has changed; the entry that changes them for real gives them their version
}

// isLocked reports whether the key of a cell is locked, in which case it does not expire.
func (r *roundState) isLocked(name string) bool { return r.lockedAll || r.locked[keyOfCell(name)] }

// stepApplied follows a step that the store has accepted. If it has acted only as a release, ops is empty.
func (t *timeline) stepApplied(stamp raft.Stamp, h kv.StepHeader, ops []kv.Op) {
	r := &t.round
	for _, name := range r.written {
		if last := &t.keys[name][len(t.keys[name])-1].cell; last.present() {
			last.version = uint64(stamp)
		}
	}
	r.written = nil
	if !h.ID.SameRound(r.step.ID) {
		r.locked, r.lockedAll = map[string]bool{}, false
		t.expire(stamp, t.clock, func(string) bool { return true })
	}
	r.step = h
	keys, all := map[string]bool{}, false
	for _, op := range ops {
		all = all || op.Keyless()
		for key := range op.Keys() {
			keys[string(key)] = true
		}
	}
	t.expire(stamp, max(t.clock, time.Duration(h.Time)*time.Millisecond), func(name string) bool { return all || keys[keyOfCell(name)] })
	maps.Copy(r.locked, keys)
	r.lockedAll = r.lockedAll || all
}

// A DecidedCall is a command that has run in a round, as its client sent it.
type DecidedCall struct {
	Ops     []kv.Op
	Results []kv.Result
}

// RoundDecided is told a Decide that has committed its round, after [Sequential.EntryApplied], with the calls in their order.
func (q *Sequential) RoundDecided(e raft.Entry, d kv.Decision, calls []DecidedCall) {
	if len(d.Steps) == 0 || q.diverged {
		return
	}
	at := time.Duration(q.partition(groupOfPartition(d.Steps[0].Partition)).round.step.Time) * time.Millisecond
	for _, c := range calls {
		for i, result := range c.Results {
			if op := c.Ops[i]; result.Code == kv.OK && op.IsWrite() && !q.writeInRound(e.Stamp, at, op, result) {
				q.diverge(groupOfPartition(0), e, op, result)
				return
			}
		}
	}
	q.aheadOfRounds = stillAhead(q.aheadOfRounds, e)
}

// writeInRound replays an operation of a round that has run at a time of day. It reports whether the model gives the same result.
func (q *Sequential) writeInRound(stamp raft.Stamp, at time.Duration, op kv.Op, result kv.Result) bool {
	keys := sortedKeys([]kv.Op{op})
	switch {
	case flushesAll(&op):
		keys = slices.Sorted(maps.Keys(q.keys)) // any order: they are sorted
	case q.domains[domainOfOp(&op)] == nil:
		return true
	case op.Keyless():
		keys = q.domains[domainOfOp(&op)]
	}
	c := answeredCall([]kv.Op{op}, []kv.Result{result}, keys, span{at, at})
	c.inRound = true
	return q.keys.replay(stamp, c, func(name string, state cell) {
		t := q.partition(q.groupOfCell(name))
		t.set(name, stamp, state)
		t.round.written = append(t.round.written, name)
	})
}

// groupsOf returns the partitions that operations use.
func (q *Sequential) groupsOf(ops []kv.Op) (groups []Group) {
	partitions := partitionsOf(usedKeys(ops...), max(q.Partitions, 1))
	for p := range q.Partitions {
		if slices.Contains(partitions, p) || slices.ContainsFunc(ops, usesAllPartitions) {
			groups = append(groups, groupOfPartition(p))
		}
	}
	return groups
}

func groupOfPartition(partition int) Group { return Group(wire.Group(partition)) }

func (q *Sequential) groupOfCell(name string) Group {
	return groupOfPartition(partitionsOf([]string{keyOfCell(name)}, max(q.Partitions, 1))[0])
}
