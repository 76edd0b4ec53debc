package coordinator

import (
	"fmt"

	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/store"
)

// An attempt is one run of the calls of a round.
type attempt struct {
	emitted    []*step // the step of each operation, in order
	guessed    bool    // some result is not known to be true
	void       bool    // the first call has failed after a write, so the round commits nothing and ends with that call
	enlarged   bool    // a step has got the whole allowance, and has to be sent again
	tries      int
	replyBytes int
	current    *call
	messages   []publication           // in order
	positions  []store.MessagePosition // where the messages will be, once all results are true
	shares     shares

	// These fields describe the part that is running.
	first       bool // the part is the first of the round, and has the round's whole budget
	hurried     bool // the round has no time left for it, so it may not try anything
	unreachable bool // it needs a partition that is unreachable
	overworked  bool // it needs more time or tries than it may have
	replies     int  // how many results it has needed from tries
	opBytes     int  // the memory of its operations
	resultBytes int  // the length of their results
	neededBytes int  // the allowance that it needs, if it has exceeded the coordinator's allowance
	wary        int  // how many more of its operations are tried instead of guessed, because of a recent error
}

const (
	// sharedAttempts is the number of attempts after which only the first call of a round may still run scripts and
	// tries.
	sharedAttempts = 3
	// A call may need any number of attempts, since each attempt gets further. But all other calls wait for it, so it
	// fails once the round has exceeded both minAttempts and maxRoundSteps. An attempt counts as at least attemptSteps.
	minAttempts   = 24
	maxRoundSteps = 1 << 28
	attemptSteps  = maxRoundSteps >> 8
	// maxReplies limits the replies that a script or transaction needs from tries. Unless it is the first of its round,
	// the limit is maxSharedReplies.
	maxReplies       = 50_000
	maxSharedReplies = 8192
	// maxReplyBytes leaves space for the rest of a decision.
	maxReplyBytes = store.MaxLargeCommandBytes - 2*maxRoundReplyBytes
	// maxRoundReplyBytes limits the replies of all calls but the first.
	maxRoundReplyBytes = 4 << 20
)

// A fate is what becomes of a call after it has run.
type fate uint8

const (
	stays     fate = iota
	postponed      // it runs in a later round
	refused        // it needs an unreachable partition
)

// runCalls runs an attempt. Calls that cannot be part of the round leave it.
func (r *round) runCalls() {
	r.attempt = attempt{emitted: r.emitted[:0], shares: shares{scale: r.scale, chargedUntil: r.ctx.Now()}}
	r.work += attemptSteps
	for _, s := range r.used {
		s.rewind()
	}
	r.program.BeginAttempt(r.time, r.id.Attempt == 1)
	timeBefore := r.continueTime()
	for i := 0; i < len(r.calls) && !r.void; {
		c := r.calls[i]
		r.first = i == 0
		before := r.stepBytes()
		fate := r.runCall(c)
		c.stepBytes = r.stepBytes() - before
		switch fate {
		case stays:
			i++
		case postponed:
			r.ctx.Mark(markPostponed)
			r.remove(c)
			r.postponed, c.costly = append(r.postponed, c), true
		case refused:
			r.ctx.Mark(markUnreachable)
			r.remove(c)
			r.answer(c, blocked)
		}
	}
	r.addOrder(timeBefore)
	for _, s := range r.used {
		s.dropRest()
	}
	if err := r.program.Bug(); err != nil {
		r.ctx.Mark(markBug)
		r.ctx.Log().Error("a command across partitions failed because of a bug and had no effect; please report this", "error", err)
	}
}

// stepBytes returns the length of all operations that the attempt has produced.
func (r *round) stepBytes() (bytes int) {
	for _, s := range r.used {
		bytes += s.bytes
	}
	return bytes
}

// isHurried reports whether a part of a call may run only if it needs neither a script nor a try. A part that is not the
// first of its call may use more tries, because cutting a pipeline short costs its client a round trip.
func (r *round) isHurried(c *call, part int) bool {
	switch {
	case c == r.calls[0] && part == 0:
		return false
	case r.id.Attempt > 1 && !r.guessed: // the partitions may hold all its operations already
		return false
	case r.id.Attempt > uint64(r.scale.Count(sharedAttempts)):
		return true
	case part == 0:
		return r.shares.isSpent(c.shape, r.scale.Count(sliceTries))
	default:
		return r.shares.isSpent(c.shape, r.scale.Count(pipelineTries))
	}
}

// isOutOfAttempts reports whether the calls that still depend on guesses have to leave the round.
func (r *round) isOutOfAttempts() bool {
	return r.guessed && r.id.Attempt > minAttempts && r.work > maxRoundSteps
}

func (r *round) runCall(c *call) fate {
	if c.command.IsFencedBy(r.masterEpoch) { // if the call has run before, the decision returns its first reply instead
		c.preset = fencedReply
	}
	c.reply = c.preset
	if c.preset != nil {
		return stays
	}
	before := r.mark()
	r.current = c
	r.program.BeginCall(&c.command, c.seed)
	ran, fate := len(c.command.Ops), stays
	if len(c.command.Parts) > 0 {
		ran, fate = r.runParts(c)
	} else {
		fate = r.runWhole(c)
	}
	if fate != stays || c.preset != nil {
		r.program.EndCall(0, false)
		r.rollBack(before)
		c.reply = c.preset
		return fate
	}
	c.reply = r.program.EndCall(ran, !r.guessed)
	switch first := c == r.calls[0]; {
	case first && !r.requireAllowance(len(c.reply)):
		r.rollBack(before)
		c.preset = r.overAllowance(c)
		c.reply = c.preset
	case first && len(c.reply) > maxReplyBytes:
		r.rollBack(before)
		c.preset = tooLarge(&c.command, store.ErrorText(store.TooLarge))
		c.reply = c.preset
	case !first && r.replyBytes+len(c.reply) > r.scale.Bytes(maxRoundReplyBytes):
		r.rollBack(before)
		return postponed
	case !first:
		r.replyBytes += len(c.reply)
	}
	return stays
}

// runWhole runs a call without parts. If it cannot be completed, it gets a preset reply.
func (r *round) runWhole(c *call) fate {
	outcome := r.runPart(c.command.Ops, r.isHurried(c, 0))
	switch {
	case r.unreachable:
		return refused
	case !r.first && (outcome.Limited || outcome.Undone || r.overworked || r.isOutOfAttempts()):
		return postponed
	case r.neededBytes > 0:
		c.preset = r.overAllowance(c)
	case r.overworked:
		c.preset = tooLarge(&c.command, tooManyReplies)
	case r.isOutOfAttempts():
		c.preset = tooLarge(&c.command, fmt.Sprintf(tooManyAttempts, r.id.Attempt-1))
	default:
		r.void = outcome.Undone
	}
	return stays
}

const (
	splitAdvice     = ", and had no effect; split the work, or give its keys a common hash tag"
	tooManyAttempts = "ERR the command was not complete after %d attempts across partitions, " +
		"because it depends on many large results or on keys that keep changing" + splitAdvice
)

var tooManyReplies = fmt.Sprintf("ERR the command depends on more than %d results from several partitions", maxReplies) + splitAdvice

// runParts runs the parts of a batch until one cannot be completed, and returns the number of their operations. The
// router sends the other parts again, as it does when a store's budget is used up.
func (r *round) runParts(c *call) (ran int, _ fate) {
	r.first = false
	for i, n := range c.command.Parts[:c.parts] {
		before := r.mark()
		outcome := r.runPart(c.command.Ops[ran:ran+int(n)], r.isHurried(c, i))
		if i == 0 && r.hurried && r.overworked {
			return 0, postponed
		}
		if r.unreachable || outcome.Limited || outcome.Undone || r.overworked || r.isOutOfAttempts() {
			r.rollBack(before)
			c.parts = i
			break
		}
		ran += int(n)
		if outcome.LacksScript {
			break
		}
	}
	return ran, stays
}

// runPart runs the operations of one caller, and charges them to the share of the call at hand.
func (r *round) runPart(ops []store.Op, hurried bool) store.PartOutcome {
	r.hurried, r.unreachable, r.overworked = hurried, false, false
	r.replies, r.wary = 0, 0
	r.opBytes, r.resultBytes, r.neededBytes = 0, 0, 0
	if hurried && store.HasScript(ops) {
		r.overworked = true
		return store.PartOutcome{}
	}
	tries := r.tries
	outcome := r.program.RunPart(ops)
	r.shares.charge(r.current.shape, r.ctx.Now(), r.tries-tries)
	if r.id.Attempt == 1 && !hurried {
		r.slowShapes.note(r.current.shape, r.shares.byShape[r.current.shape].time)
	}
	return outcome
}

// A mark is a state of an attempt to which it can return.
type mark struct {
	emitted, messages int
	guessed           bool
}

func (r *round) mark() mark { return mark{len(r.emitted), len(r.messages), r.guessed} }

// rollBack takes the operations since a mark out of the attempt. Their keys may stay locked until the round ends.
func (r *round) rollBack(to mark) {
	for _, s := range r.emitted[to.emitted:] {
		s.takeBack()
	}
	r.emitted, r.messages, r.guessed, r.void = r.emitted[:to.emitted], r.messages[:to.messages], to.guessed, false
}

// tooLarge returns the reply to a command that exceeds a limit.
func tooLarge(c *store.Command, text string) []byte {
	var w reply.Writer
	w.Error(text)
	results, cause := make([]store.Result, len(c.Ops)), 0
	for i := range results {
		results[i].Code = store.TooLarge
	}
	if len(results) > 1 && c.Ops[0].Kind == store.Begin {
		results[0].Code, cause = store.Aborted, 1
	}
	if o := &c.Ops[cause]; cause > 0 || o.Kind == store.Do || o.IsScript() {
		results[cause].Value = w.Buf
	}
	return store.Reply{Verdict: store.Applied, Results: results}.AppendTo(nil)
}
