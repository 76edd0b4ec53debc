package coordinator

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/store"
)

// A round ends each of its steps with operations that give its messages, and its results of TIME, their place among
// those of the partition: see [store.MessageOrder] and [store.ReserveTime].

// continueTime makes TIME continue after the results that the round's partitions have returned to other scripts. It
// returns [store.Program.LastTime].
func (r *round) continueTime() int64 {
	for _, s := range r.used {
		for i := max(len(s.results)-2, 0); i < len(s.results); i++ {
			if last := s.results[i].LastTime(); s.ops[i].Kind == store.ReserveTime && r.mayContinue(last) {
				r.timeFloor = max(r.timeFloor, last)
			}
		}
	}
	r.program.ContinueTime(r.timeFloor)
	return r.program.LastTime()
}

// mayContinue reports whether TIME should continue after a result, which it does not if a clock has been set back.
func (r *round) mayContinue(last int64) bool {
	now := r.time*1000 + (r.ctx.Now() - r.began).Microseconds()
	return last-now < store.MaxTimeLead
}

// exportedTime returns the last result of TIME in the partitions of a move. A key's new leader may have an earlier clock.
func (r *round) exportedTime() (last int64) {
	for _, s := range r.used {
		if own := s.exported().LastTime; r.mayContinue(own) {
			last = max(last, own)
		}
	}
	return last
}

// addOrder completes the steps of an attempt. It takes the result of continueTime.
func (r *round) addOrder(timeBefore int64) {
	lastTime := r.program.LastTime()
	if r.void || !r.router.KeepsMessageOrder() || (lastTime == timeBefore && len(r.messages) == 0) {
		return
	}
	steps := slices.DeleteFunc(slices.Clone(r.used), func(s *step) bool { return s.count == 1 })
	if lastTime != timeBefore {
		ops := slices.Repeat([]store.Op{store.ReserveTimeOp(lastTime)}, len(steps))
		addToEach(steps, ops)
	}
	if len(r.messages) > 0 {
		r.orderMessages(steps)
	}
}

func (r *round) orderMessages(steps []*step) {
	order := store.MessageOrder{Round: store.StepID{Epoch: r.id.Epoch, Round: r.id.Round}, After: r.published.Recent(r.began)}
	ranks := map[int][]uint64{}
	for i, m := range r.messages {
		ranks[m.partition] = append(ranks[m.partition], uint64(i))
		if i == 0 || m.call != r.messages[i-1].call {
			order.After = append(order.After, m.call.command.After...)
		}
	}
	order.After = store.MergePositions(order.After)
	for _, s := range steps {
		order.Partitions = append(order.Partitions, s.partition)
	}
	ops := make([]store.Op, len(steps))
	for i, s := range steps {
		ops[i] = order.Op(ranks[s.partition])
	}
	if addToEach(steps, ops) && !r.guessed {
		r.notePublished()
	}
}

// notePublished completes the [store.Reply.Published] of each call. The stamp of a step stands for the entry that will
// settle it, because the partition publishes nothing in between.
func (r *round) notePublished() {
	var positions []store.MessagePosition
	for i, m := range r.messages {
		s := r.steps[m.partition]
		positions = append(positions, store.MessagePosition{Partition: m.partition, Stamp: s.results[s.count-1].MessageStamp()})
		if i+1 == len(r.messages) || r.messages[i+1].call != m.call {
			r.positions = append(r.positions, positions...)
			m.call.reply = store.WithPublished(m.call.reply, store.MergePositions(positions))
			positions = positions[:0]
		}
	}
}

// positionsToKeep returns the [store.Decision.Published] of the round: the coordinator's list as it will be once the round
// has committed.
func (r *round) positionsToKeep() []store.MessagePosition {
	if len(r.positions) == 0 || r.router.Map().Level < store.LimitsLevel {
		return nil
	}
	list := r.published.Clone()
	list.Note(r.positions, r.ctx.Now())
	return list.Recent(r.ctx.Now())
}

// addToEach adds one operation to each step, unless one of the steps is at the limits of a command. It reports whether
// all the operations have true results.
func addToEach(steps []*step, ops []store.Op) (confirmed bool) {
	for i, s := range steps {
		if s.count >= store.MaxLargeOps || s.bytes+opBytes+ops[i].Bytes() > store.MaxLargeCommandBytes {
			return false
		}
	}
	confirmed = true
	for i, s := range steps {
		if s.add(&ops[i]) == nil {
			confirmed = false
		}
	}
	return confirmed
}
