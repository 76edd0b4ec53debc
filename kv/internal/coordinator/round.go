package coordinator

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A round is a batch of calls that commit together. Each attempt runs all of them, with guesses for the results that
// are not known, and sends the partitions their steps. The round is decided when an attempt has needed no guess.
type round struct {
	*Actor
	id         store.StepID // the ID of the current attempt
	time       int64
	timeFloor  int64 // see continueTime
	began      time.Duration
	seed       uint64
	calls      []*call
	postponed  []*call // the calls that were postponed to the next round
	steps      []*step // by partition; nil if the round has not used it
	used       []*step // the same, in the order of their first use
	long       bool    // the round is large or slow, and counts as making progress for as long as it lasts
	work       int     // steps of all attempts
	deciding   bool    // a decision has been sent, and its outcome is not known
	tryRequest request // used again for each try
	audiences  audiences
	attempt
}

// The budget of a round, unless it has only one call.
const (
	maxRoundCalls = 1024
	maxRoundOps   = 8192
	maxRoundBytes = 2 << 20
	// maxFarRoundBytes replaces maxRoundBytes if leaders are far, because each round then waits for several round trips.
	maxFarRoundBytes = 8 << 20
	// longBytes is the size of a round from which its steps may travel in pieces.
	longBytes = 256 << 10
)

// bytesPerStep converts the bytes that an attempt sends and receives into work.
const bytesPerStep = 8

// keptOps is the capacity, in operations, that is kept for the next step of a partition.
const keptOps = 128

// failurePause is how long rounds avoid a partition after its leader has failed to run a step.
const failurePause = 200 * time.Millisecond

// runRound is the task of one round.
func (a *Actor) runRound() {
	if a.program == nil {
		a.program = store.NewProgram(a.initial, participants{a}, a.pace)
		a.program.SetAllowance(a.allowance)
	}
	a.program.SetLayout(a.layout)
	a.program.SetLevel(a.router.Map().Level)
	if a.router.Map().Level >= store.AvailabilityLevel {
		a.program.SetCounter(a.countAudience)
	}
	r := a.beginRound()
	a.gathering.end()
	if a.gathering.waited {
		a.load.add(a.gathering.since, r.began)
	}
	r.takeCalls()
	if !r.readTime() {
		r.answerAll(blocked)
	}
	for len(r.calls) > 0 && a.epoch != 0 {
		r.id.Attempt++
		r.runCalls()
		if r.isConfirmed() {
			r.decide()
		} else {
			r.sendSteps()
		}
	}
	a.turns.active = a.ctx.Now()-r.began >= slowRound && a.router.HasFarLeader()
	r.end(nil)
}

func (a *Actor) beginRound() *round {
	a.rounds++
	r := &round{Actor: a, id: store.StepID{Epoch: a.epoch, Round: a.rounds}, seed: a.ctx.Rand(), steps: make([]*step, len(a.partitions))}
	a.round, r.began = r, a.ctx.Now()
	return r
}

// takeCalls moves the oldest waiting calls into the round. After a slow round, the calls of other shapes come first.
func (r *round) takeCalls() {
	q, ops, bytes := &r.Actor.calls, 0, 0
	chosen, maxBytes := r.turns.choose(r.slowShapes.choose(q.waiting)), r.scale.Bytes(maxRoundBytes)
	if r.router.HasFarLeader() {
		maxBytes = r.scale.Bytes(maxFarRoundBytes)
	}
	for n, c := range chosen {
		fits := ops+len(c.command.Ops) <= r.scale.Count(maxRoundOps) && bytes+c.bytes <= maxBytes
		if n > 0 && (n == r.scale.Count(maxRoundCalls) || !fits) {
			break
		}
		r.calls, ops, bytes = append(r.calls, c), ops+len(c.command.Ops), bytes+c.bytes
		c.round, c.seed, c.parts = r.id, r.seed+uint64(n+1)*0x9e3779b97f4a7c15, max(len(c.command.Parts), 1)
	}
	r.long = bytes > r.scale.Bytes(longBytes)
	q.removeWaiting(r.began, func(c *call) bool { return c.round == r.id })
	q.noteDelayed(r.began, r.began)
}

// readTime asks the leader of partition 0 for the wall-clock time, which is more reliable than this node's own clock.
func (r *round) readTime() bool {
	q := r.submit(0, store.StepHeader{}.Op(store.Try))
	r.awaitOrGiveUp(q)
	if q.Err != nil {
		return false
	}
	r.time = q.Results[0].Time()
	return true
}

func (r *round) header(partition int) store.StepHeader {
	return store.StepHeader{ID: r.id, Committed: r.partitions[partition].committed, Time: r.time, Seed: r.seed + uint64(partition)}
}

// isConfirmed reports whether all results of the attempt were true, and the partitions hold exactly its operations.
func (r *round) isConfirmed() bool {
	return !r.guessed && (r.void || !slices.ContainsFunc(r.used, (*step).needsSending))
}

// sendSteps has the partitions lock the keys of the attempt and return the true results. Meanwhile, the node
// counts the audiences that the attempt has guessed.
func (r *round) sendSteps() {
	r.counts.Attempts++
	if r.id.Attempt > 1 {
		r.ctx.Mark(markWrongGuess)
	}
	r.askForCounts()
	r.exchangeSteps()
	r.awaitCounts()
}

// exchangeSteps sends the steps that the partitions do not hold yet, and returns their requests when all are done.
func (r *round) exchangeSteps() (requests []*request) {
	for _, s := range r.used {
		if s.needsSending() {
			s.ops[0], s.id, s.results = r.header(s.partition).Op(store.Step), r.id, nil
			s.ops[0].SetMasterEpoch(r.masterEpoch)
			if r.allowance > 0 {
				r.allot(s)
			}
			r.long = r.long || s.bytes > r.scale.Bytes(longBytes)
			r.work += s.bytes / bytesPerStep
			requests = append(requests, r.submitStep(s.partition, s.ops))
		}
	}
	r.awaitOrGiveUp(requests...)
	lacksSpace := func(q *request) bool { return errors.Is(q.Err, router.ErrDiskFull) }
	shortened := slices.ContainsFunc(requests, lacksSpace) && r.refuseLongest(r.calls, func(c *call) int { return c.stepBytes })
	for _, q := range requests {
		s, p := r.steps[q.Partition], r.partitions[q.Partition]
		switch {
		case shortened && lacksSpace(q):
		case q.Err != nil:
			p.failedUntil = r.ctx.Now() + failurePause
		case q.Results[0].Code == store.Mismatch: // another coordinator has been there
			r.epoch = 0
		case q.Results[0].Code == store.OK:
			s.results, s.held, s.followed = q.Results, true, q.Followed
			r.masterEpoch = max(r.masterEpoch, q.Results[0].MasterEpoch())
			p.readSession().Observe(raft.Stamp(q.Stamp))
			for i := range s.results {
				r.work += len(s.results[i].Value) / bytesPerStep
			}
		}
	}
	if !slices.ContainsFunc(requests, func(q *request) bool { return q.Err != nil }) {
		r.noteProgress()
	}
	return requests
}

func (p *partition) readSession() *router.Session {
	if p.session == nil {
		p.session = router.NewSession(router.SessionConfig{})
	}
	return p.session
}

// decide commits a confirmed attempt and answers its calls. If some calls must not run, it answers only those. No result
// leaves the coordinator earlier, not even that of a read: only the decision proves that the locks were still held.
func (r *round) decide() {
	if r.void {
		r.ctx.Mark(markAborted)
		r.postponed, r.calls = append(r.postponed, r.calls[1:]...), r.calls[:1]
	}
	if len(r.calls) == 0 {
		return
	}
	d, remembered := r.decision()
	r.dropLongResults()
	q := r.submit(0, d.Op())
	r.deciding = true
	r.await(q.isDone)
	hadNoEffect := errors.Is(q.Err, router.ErrOverloaded)
	if hadNoEffect && errors.Is(q.Err, router.ErrDiskFull) && r.refuseLongest(remembered, func(c *call) int { return len(c.reply) }) {
		r.deciding = false
		return
	}
	if q.Err != nil {
		r.doubt()
		return
	}
	r.deciding = false
	r.noteProgress()
	switch result := &q.Results[0]; result.Code {
	case store.OK:
		r.noteCommitted(d)
		r.published.Note(r.positions, r.ctx.Now())
		r.chargeCalls()
		r.expectCallers()
		r.counts.Rounds, r.counts.Calls = r.counts.Rounds+1, r.counts.Calls+uint64(len(r.calls))
		answers := &heldAnswers{calls: r.calls, stamp: raft.Stamp(q.Stamp), messages: r.messages}
		for _, m := range r.messages {
			r.steps[m.partition].followed = true
		}
		for _, c := range r.calls {
			r.Actor.calls.forget(c)
		}
		r.calls = nil
		r.end(answers)
	case store.Aborted:
		r.ctx.Mark(markRepeated)
		for i, instead := range result.Objections() {
			if len(instead) > 0 {
				r.remove(remembered[i])
				r.answer(remembered[i], message.Response{Outcome: message.Done, Body: instead, Stamp: raft.Stamp(q.Stamp)})
			}
		}
	default:
		r.epoch = 0
	}
}

func (a *Actor) noteCommitted(d store.Decision) {
	for _, step := range d.Steps {
		a.partitions[step.Partition].committed = step.ID
	}
}

// decision returns the decision of the attempt, and the call of each of its answers.
func (r *round) decision() (d store.Decision, remembered []*call) {
	d.Epoch, d.Published = r.epoch, r.positionsToKeep()
	for _, s := range r.used {
		if !r.void && s.count > 1 {
			d.Steps = append(d.Steps, store.CommittedStep{Partition: s.partition, ID: s.id})
		}
	}
	for _, c := range r.calls {
		r.long = r.long || len(c.reply) > r.scale.Bytes(longBytes)
		if c.command.Session.ID != 0 {
			d.Answers = append(d.Answers, store.Answer{Session: c.command.Session, Reply: c.reply, Quota: c.command.Quota})
			remembered = append(remembered, c)
		}
	}
	return d, remembered
}

// shortCallBytes is the length up to which a call is not blamed for a step or a decision that finds no disk space.
const shortCallBytes = 4 << 10

// refuseLongest refuses the call that adds most to a step or a decision that has found no disk space. That call would
// otherwise return with every later round, and make all of them fail. It reports false if all calls are short.
func (r *round) refuseLongest(calls []*call, length func(*call) int) bool {
	if len(calls) == 0 {
		return false
	}
	c := slices.MaxFunc(calls, func(a, b *call) int { return cmp.Compare(length(a), length(b)) })
	switch {
	case length(c) <= shortCallBytes:
		return false
	case len(c.command.Parts) > 0 && c.parts > 0: // the router sends the parts of the batch again
		c.parts = 0
	default:
		r.remove(c)
		r.answer(c, message.Response{Outcome: message.Overloaded, Body: []byte(message.DiskFull)})
	}
	return true
}

// doubt gives up a round that may have been committed. Only a new epoch can find that out, and release the partitions.
func (r *round) doubt() {
	r.ctx.Mark(markInDoubt)
	r.answerAll(message.Response{Outcome: message.Unknown})
	r.epoch = 0
}

// abandon ends a round whose task has been cancelled.
func (r *round) abandon() {
	if r.deciding {
		r.doubt()
	}
	r.end(nil)
}

// end releases the partitions, and returns the calls that were not answered to the queue.
func (r *round) end(answers *heldAnswers) {
	if r.round != r {
		return
	}
	for _, s := range r.used {
		if cap(s.ops) <= keptOps {
			clear(s.ops[:cap(s.ops)])
			r.partitions[s.partition].reusableOps = s.ops[:0]
		}
		switch {
		case s.id.Attempt == 0 || r.epoch == 0:
		case s.followed:
			r.release(s.partition, answers)
		default:
			r.release(s.partition, nil)
		}
	}
	if answers != nil && answers.releases == 0 {
		r.deliver(answers)
	}
	q := &r.Actor.calls
	if returned := append(r.calls, r.postponed...); len(returned) > 0 {
		q.waiting = append(returned, q.waiting...)
		slices.SortFunc(q.waiting, func(a, b *call) int { return cmp.Compare(a.number, b.number) })
	}
	if len(r.calls) > 0 || answers != nil {
		r.load.add(r.began, r.ctx.Now())
	}
	r.round, r.calls = nil, nil
}

func (r *round) remove(c *call) {
	r.calls = slices.DeleteFunc(r.calls, func(other *call) bool { return other == c })
}

func (r *round) answerAll(response message.Response) {
	for _, c := range r.calls {
		r.answer(c, response)
	}
	r.calls = nil
}
