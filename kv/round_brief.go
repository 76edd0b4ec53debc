package kv

import "github.com/understudy-kv/understudy/raft/field"

// Every step is a large command, because it may have to settle a long one. But most steps are a few short writes, which
// are not worth the coroutine of a [Job]. Whether a step runs as a job does not affect its result.

// The limits of a brief step.
const maxBriefOps, maxBriefBytes = 128, 64 << 10

// isBriefStep reports whether a large command is a step whose work is known to be small. No job may be under way.
func (s *Store) isBriefStep(stamp uint64, command []byte) bool {
	c, p := &s.command, &s.participant
	settlesMuch := (p.pending != nil && !p.brief) || len(s.locks.overdue) > 0
	if settlesMuch || len(command) > s.scale.Bytes(maxBriefBytes) || !beginsWithStep(command) || c.decode(command) != nil {
		return false
	}
	h, _ := c.Ops[0].StepHeader()
	// Locking a hash removes all its expired fields.
	first, _, expiring := s.firstDeadline()
	if expiring && first.At <= max(s.clock, h.Time, milliseconds(max(stamp, c.time))) {
		return false
	}
	return c.Ops[0].Kind == Step && s.areBrief(c.Ops[1:])
}

// beginsWithStep looks at the first field of the first operation of an encoded command, which is where its kind is written.
func beginsWithStep(command []byte) bool {
	for r := field.NewReader(command); r.Next(); {
		if r.Number == 2 {
			op := field.NewReader(r.Bytes())
			return op.Next() && op.Number == 1 && Kind(op.Byte()) == Step
		}
	}
	return false
}

// areBrief reports whether the operations of a step are few short writes, whose work does not depend on the stored values.
func (s *Store) areBrief(ops []Op) bool {
	if len(ops) > s.scale.Count(maxBriefOps) {
		return false
	}
	bytes := 0
	for i := range ops {
		o := &ops[i]
		isSimple := o.Kind == Put || o.Kind == PutExpiring || o.Kind == Delete
		if !isSimple || o.ReturnOld {
			return false
		}
		bytes += o.Bytes()
	}
	return bytes <= s.scale.Bytes(maxBriefBytes)
}
