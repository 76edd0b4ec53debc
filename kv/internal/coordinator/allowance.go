package coordinator

import (
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
)

// A call across partitions has the same allowance as a command in one partition. Each of its steps and its reply must fit
// into the allowance. Its operations and their results may together take twice as much, because a moved element is the
// result of one operation and an argument of the next.
//
// A node holds the results of all steps at once, so the steps of a round first divide the allowance among them. If the
// first call needs more in some partition, that step is sent again with the whole allowance. Other calls are postponed.

// A portion says how much of the allowance a step gets.
type portion uint8

const (
	undivided portion = iota // the round had so few steps that each got all of it
	divided                  // the step was last sent with an equal part
	whole                    // that was too little, so it gets all of it for the rest of the round
)

// allot sets the allowance of a step that is about to be sent.
func (r *round) allot(s *step) {
	if s.portion == whole {
		return
	}
	s.ops[0].SetSteps(len(r.used))
	if len(r.used) > store.WholeSteps {
		s.portion = divided
	}
}

// countOperation reports whether the part at hand has the memory for another operation of a step.
func (r *round) countOperation(s *step, o *store.Op) bool {
	r.opBytes += o.MemoryBytes()
	if r.first && !r.requireAllowance(s.bytes+o.Bytes()) {
		return false
	}
	return r.requireAllowance((r.opBytes + r.resultBytes) / store.WholeSteps)
}

// countResult reports whether the part at hand may use a true result.
func (r *round) countResult(s *step, result *store.Result) bool {
	r.resultBytes += len(result.Value)
	if !r.first {
		return len(result.Value) <= r.scale.Bytes(maxRoundReplyBytes)
	}
	isLimited := result.Code == store.TooLarge || result.Code == store.OnlyRanges
	// Only one step in each attempt gets more, because its results count against the allowance of the next step.
	if isLimited && s.portion == divided && !r.enlarged && r.requireAllowance(r.resultBytes) {
		s.portion, s.held, r.enlarged, r.guessed = whole, false, true, true
	}
	return true
}

// dropLongResults frees the operations and results of a confirmed attempt with a long reply, because the decision copies that
// reply again. If the decision is refused, the next attempt sends the steps anew.
func (r *round) dropLongResults() {
	if len(r.calls[0].reply) <= r.scale.Bytes(maxRoundReplyBytes) {
		return
	}
	for _, s := range r.used {
		s.ops, s.results, s.held = make([]store.Op, 1), nil, false
	}
}

// requireAllowance reports whether the allowance holds some bytes. Otherwise it records that the part at hand needs them.
func (r *round) requireAllowance(bytes int) bool {
	if r.allowance == 0 || bytes <= redis.WithMargin(r.allowance) {
		return true
	}
	r.neededBytes = max(r.neededBytes, bytes)
	return false
}

// overAllowance returns the reply to a call for which requireAllowance has failed.
func (r *round) overAllowance(c *call) []byte {
	return tooLarge(&c.command, redis.BudgetError(int64(r.neededBytes)))
}
