package coordinator

import (
	"fmt"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/reply"
)

// An attempt is one run of the calls of a round.
type attempt struct {
	emitted    []*step // the step of each operation, in order
	guessed    bool    // some result is not known to be true
	void       bool    // the first call has failed after a write, so the round commits nothing and ends with that call
	tries      int
	replyBytes int
	current    *call
	messages   []published // in order

	// Of the part at hand.
	first       bool // it has the round's whole budget
	unreachable bool // it needs a partition that is
	overworked  bool // it needs too many tries
}

const (
	// sharedAttempts is for how many attempts a wrong guess may hold up the calls behind it.
	sharedAttempts = 3
	// maxAttempts and maxTries limit the work of one call, for which all others wait.
	maxAttempts = 24
	maxTries    = 50_000
	// A round begins no further call after roundTries, and no further part of a call after partTries.
	roundTries = 512
	partTries  = 4096
	// maxReplyBytes leaves room for the rest of a decision.
	maxReplyBytes = kv.MaxLargeCommandBytes - 2*maxRoundReplyBytes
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
	r.attempt = attempt{emitted: r.emitted[:0]}
	for _, s := range r.used {
		s.rewind()
	}
	r.program.BeginAttempt(r.time, r.id.Attempt == 1)
	for i := 0; i < len(r.calls) && !r.void; {
		c, fate := r.calls[i], postponed
		if r.first = i == 0; r.first || !r.isFull(roundTries) {
			fate = r.runCall(c)
		}
		switch fate {
		case stays:
			i++
		case postponed:
			r.ctx.Mark(markPostponed)
			r.remove(c)
			r.postponed = append(r.postponed, c)
		case refused:
			r.ctx.Mark(markUnreachable)
			r.remove(c)
			r.answer(c, blocked)
		}
	}
	for _, s := range r.used {
		s.dropRest()
	}
	if err := r.program.Bug(); err != nil {
		r.ctx.Log().Error("a command across partitions failed because of a bug and had no effect; please report this", "error", err)
	}
}

// isFull reports whether the attempt should not begin anything else.
func (r *round) isFull(tries int) bool {
	return r.tries > tries || r.guessed && r.id.Attempt > sharedAttempts
}

func (r *round) runCall(c *call) fate {
	if c.reply = c.preset; c.preset != nil {
		return stays
	}
	before := r.mark()
	r.current = c
	r.program.BeginCall(&c.command, c.seed)
	if len(c.command.Parts) > 0 {
		ran := r.runParts(c)
		c.reply = r.program.EndCall(ran, !r.guessed)
	} else if fate := r.runWhole(c); fate != stays || c.preset != nil {
		r.program.EndCall(0, false)
		r.rollBack(before)
		c.reply = c.preset
		return fate
	} else {
		c.reply = r.program.EndCall(len(c.command.Ops), !r.guessed)
	}
	switch first := c == r.calls[0]; {
	case first && len(c.reply) > maxReplyBytes:
		r.rollBack(before)
		c.preset = tooLarge(&c.command, kv.ErrorText(kv.TooLarge))
		c.reply = c.preset
	case !first && r.replyBytes+len(c.reply) > maxRoundReplyBytes:
		r.rollBack(before)
		return postponed
	case !first:
		r.replyBytes += len(c.reply)
	}
	return stays
}

// runWhole runs a call without parts. If it cannot be completed, it gets a preset reply.
func (r *round) runWhole(c *call) fate {
	outcome := r.runPart(c.command.Ops)
	switch {
	case r.unreachable:
		return refused
	case !r.first && (outcome.Limited || outcome.Undone):
		return postponed
	case r.overworked || r.guessed && r.id.Attempt > maxAttempts:
		c.preset = tooLarge(&c.command, tooMuchWork)
	default:
		r.void = outcome.Undone
	}
	return stays
}

var tooMuchWork = fmt.Sprintf("ERR the command depends on more than %d results from several partitions, or on too many large ones, "+
	"and had no effect; split the work, or give its keys a common hash tag", maxTries)

// runParts runs the parts of a batch until one cannot be completed, and returns the number of their operations. The
// router sends the other parts again, as it does when a store's budget is used up.
func (r *round) runParts(c *call) (ran int) {
	r.first = false
	for i, n := range c.command.Parts[:c.parts] {
		if r.isFull(partTries) || r.id.Attempt > maxAttempts {
			c.parts = i
			break
		}
		before := r.mark()
		outcome := r.runPart(c.command.Ops[ran : ran+int(n)])
		if r.unreachable || outcome.Limited || outcome.Undone {
			r.rollBack(before)
			c.parts = i
			break
		}
		if ran += int(n); outcome.LacksScript {
			break
		}
	}
	return ran
}

func (r *round) runPart(ops []kv.Op) kv.PartOutcome {
	r.unreachable, r.overworked = false, false
	return r.program.RunPart(ops)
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
func tooLarge(c *kv.Command, text string) []byte {
	var w reply.Writer
	w.Error(text)
	results, cause := make([]kv.Result, len(c.Ops)), 0
	for i := range results {
		results[i].Code = kv.TooLarge
	}
	if len(results) > 1 && c.Ops[0].Kind == kv.Begin {
		results[0].Code, cause = kv.Aborted, 1
	}
	if o := &c.Ops[cause]; cause > 0 || o.Kind == kv.Do || o.IsScript() {
		results[cause].Value = w.Buf
	}
	return kv.Reply{Verdict: kv.Applied, Results: results}.AppendTo(nil)
}
