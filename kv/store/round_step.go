package store

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/data/mix"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/raft/field"
)

// A participant is what a store knows about the round that it takes part in.
type participant struct {
	fence StepID // the newest step; older ones are refused
	// pending is nil, or the encoded command that makes the changes of that step: its header and its writes.
	pending []byte
}

// dryRunLevelField holds [entry.dryRunLevel].
const dryRunLevelField = 14

// keepLevel is called before the feature level rises. The pending step must still run as it did in its dry run, whose
// results its callers get.
func (p *participant) keepLevel(level uint64) {
	if p.pending != nil && countFields(p.pending, dryRunLevelField) == 0 {
		p.pending = field.AppendNumber(slices.Clip(p.pending), dryRunLevelField, level)
	}
}

// step runs a [Step].
func (s *Store) step(c *Command) {
	h, _ := c.Ops[0].StepHeader()
	p := &s.participant
	if h.ID.Compare(p.fence) <= 0 {
		s.refuseAll(c, Mismatch)
		return
	}
	s.resumeDeadlines()
	settled := p.pending != nil && h.Committed == p.fence
	var refused []int
	if settled {
		s.steps += s.runForReal(p.pending)
	} else if s.ceiling.bytes > 0 {
		var growth int
		growth, refused = s.measureStep(c.Ops[1:], h)
		if growth > 0 && (!s.ceiling.final || s.borrowsSpace(&c.Ops[1])) {
			s.excess = growth
			return
		}
	}
	if !h.ID.SameRound(p.fence) {
		s.locks.clear()
	}
	if s.trial != nil && s.trial.id.Compare(h.ID) <= 0 {
		s.trial = nil
	}
	p.fence, p.pending = h.ID, nil
	if settled && len(c.Ops) > 1 {
		// The dry run could not distinguish its own changes from the real ones, since both would have this entry's
		// stamp.
		s.refuseAll(c, Aborted)
		return
	}
	s.raiseMasterEpoch(c.Ops[0].masterEpoch())
	s.results = append(s.results, stepResult(s.masterEpoch))
	s.lock(c.Ops[1:], h.Time)
	if s.locks.hidesExpired() {
		s.hideExpired(c.Ops[1:])
	}
	for _, i := range refused {
		c.Ops[1+i] = markFor(DiskFull)
	}
	s.runDryWithinLimit(c.Ops[1:], h)
	p.pending = s.encodeWrites(c)
	s.listStep(c.Ops[1:])
}

// Settle runs the pending step if it is the committed one, as its release would. It is for a copy of a store that will
// get no further entry.
func (s *Store) Settle(committed StepID) {
	if p := &s.participant; p.pending != nil && committed == p.fence {
		s.stamp++
		s.resumeDeadlines()
		s.runForReal(p.pending)
		p.pending = nil
	}
}

// PendingStep returns the step that [Store.Settle] would run, or zero.
func (s *Store) PendingStep() StepID {
	if s.participant.pending == nil {
		return StepID{}
	}
	return s.participant.fence
}

// DropPendingStep is for a store whose state starts a new Raft group, as in a recovery. The next step releases the locks without
// making the pending changes, even if their round has committed.
func (s *Store) DropPendingStep() { s.participant.pending = nil }

// A seeder gives each operation of a step its random numbers. Reads and writes are counted separately, because the real
// run leaves the reads out.
type seeder struct{ seed, reads, writes uint64 }

func (n *seeder) next(o *Op) uint64 {
	if isWrite(o.Kind, o.Args) {
		n.writes++
		return mix.Word(n.seed, n.writes)
	}
	n.reads++
	return mix.Word(^n.seed, n.reads)
}

// setTime makes operations run at the time of a step. The result restores the store's own time.
func (s *Store) setTime(time int64) (restore func()) {
	clock, now, lead := s.clock, s.env.Now, s.redelivery.stepLead
	s.redelivery.stepLead += time - clock
	s.clock, s.env.Now = time, time
	return func() { s.clock, s.env.Now, s.redelivery.stepLead = clock, now, lead }
}

// runDry appends the results of some operations, and undoes their changes. It returns the indexes of the operations with which
// the step would store more than the memory limit.
func (s *Store) runDry(ops []Op, h StepHeader) (excessive []int) {
	if areBlind(ops) && !s.mayStoreTooMuch(ops) {
		for range ops {
			s.results = append(s.results, Result{Code: OK})
		}
		return nil
	}
	defer s.setTime(h.Time)()
	s.dry, s.undoable = true, true
	seeds, mark := seeder{seed: h.Seed}, s.markGrowth()
	for i := range ops {
		earlier, before := len(s.changes), s.markGrowth()
		s.results = append(s.results, s.runTentatively(&ops[i], &seeds))
		if growth := s.markGrowth().memoryBytes - before.memoryBytes; growth > 0 && s.storesTooMuch(mark, earlier) {
			excessive = append(excessive, i)
			mark.memoryBytes += growth // so that the later callers of the step do not pay for it
		}
		s.forgetIntermediate(earlier)
	}
	s.undo(savepoint{})
	s.dry = false
	return excessive
}

// areBlind reports whether the operations succeed whatever the store holds.
func areBlind(ops []Op) bool {
	for i := range ops {
		if o := &ops[i]; o.Kind != Put || o.If != Always || o.ReturnOld {
			return false
		}
	}
	return true
}

// runTentatively runs an operation whose changes will be undone. The version of a key that it or an earlier operation
// has written is not known yet, and is reported as zero.
func (s *Store) runTentatively(o *Op, seeds *seeder) Result {
	s.pace(stepsPerOperation)
	s.env.Random = seeds.next(o)
	result := s.runOne(o)
	if o.Kind == Scan && result.bytes() > s.env.ReplyBytes {
		result = Result{Code: TooLarge}
	}
	s.env.ReplyBytes -= result.bytes()
	if result.Version == s.stamp {
		result.Version = 0
	}
	return result
}

// encodeWrites returns the [participant.pending] of a step that has just run dry. A write that met a limit is replaced
// by a mark, so that it fails again whatever limits the real run has.
func (s *Store) encodeWrites(c *Command) (encoded []byte) {
	size := 0
	for i := 1; i < len(c.Ops); i++ {
		if o := &c.Ops[i]; isWrite(o.Kind, o.Args) {
			size += o.Bytes() + 16
		}
	}
	if size == 0 {
		return nil
	}
	encoded = field.AppendBool(field.MakeLong(size+2*stepHeaderBytes), largeField, true)
	for i := range c.Ops {
		o := &c.Ops[i]
		if !isWrite(o.Kind, o.Args) {
			continue
		}
		if code := s.results[i].Code; code == TooLarge || code == OnlyRanges || code == Internal {
			o = &Op{Kind: withheld}
		}
		s.copied(o.Bytes() + bytesPerStep)
		encoded = o.appendField(encoded)
	}
	return encoded
}

// runForReal makes the changes of a committed step, and returns the work that its commands took. The locks have kept
// their keys as they were in the dry run, and the budget is at least as large, so they have the same effects.
func (s *Store) runForReal(pending []byte) (steps uint64) {
	e := &s.settling
	defer e.release()
	if err := e.decodePaced(pending, s.pacer); err != nil {
		panic("kv: a pending step cannot be decoded: " + err.Error())
	}
	h, _ := e.Ops[0].StepHeader()
	defer s.setTime(h.Time)()
	left, allowed := s.env.Steps, s.allowance
	s.allowance = allowance{} // the dry run has kept to its allowance
	s.setBudget(&e.Command, largeLimits.steps, MaxLargeReplyBytes)
	s.flushes.settling = true
	s.env.Level = cmp.Or(e.dryRunLevel, s.level)
	seeds := seeder{seed: h.Seed}
	for i := 1; i < len(e.Ops); i++ {
		if i%table.PrefetchKeys == 1 {
			s.prefetch(e.Ops[i:])
		}
		o := &e.Ops[i]
		s.pace(stepsPerOperation)
		s.undoable, s.env.Random, s.replies.Buf = o.Kind == Do, seeds.next(o), s.replies.Buf[:0]
		s.runOne(o)
		s.commit()
		// A write may have given its key a deadline before the step's time, so that later reads of the round have missed
		// the key. It must stay absent even if this store's clock is behind that deadline.
		if s.level >= CorrectionLevel && o.Kind == PutExpiring && o.ExpiresAt > 0 {
			s.removeIfExpired(o.Key)
		}
	}
	s.env.Level, s.allowance, s.flushes.settling = s.level, allowed, false
	s.work += uint64(len(e.Ops))
	steps, s.env.Steps = uint64(largeLimits.steps-s.env.Steps), left
	return steps
}
