package store

import (
	"math"
	"slices"

	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/raft/field"
)

// The length of a command does not show how much data it adds. A script, a SETRANGE or a COPY can add megabytes, and
// a script that first deletes something may add more than it has deleted. So while disk space is short, the leader
// gives each entry a ceiling for [Store.SnapshotBytes], and the store measures what the command really does.
//
// A command that adds data and ends above the ceiling is undone. Its verdict is [OverCeiling], and the leader proposes
// it again once its node has granted the space. If there is none, the leader proposes it with a final ceiling. The
// callers that exceed a final ceiling are answered [DiskFull], and the other callers of the entry run as usual.

// A ceiling is the limit of one entry. The zero value limits nothing.
type ceiling struct {
	bytes int
	final bool
}

// The fields of an encoded command that hold its ceiling, and the field of an [OverCeiling] reply that holds the excess.
const (
	ceilingField      = 11
	finalCeilingField = 12
	excessField       = 4
)

// shortUploadBytes is how much of an upload is exempt from the ceiling. A router with very short pieces uploads even
// a deletion, which must work on a full disk.
const shortUploadBytes = 4 << 10

// WithCeiling returns an encoded command that may not take [Store.SnapshotBytes] above the given number of bytes. Below
// [CorrectionLevel] it returns the command unchanged.
func (s *Store) WithCeiling(command []byte, bytes int, final bool) []byte {
	if s.level < CorrectionLevel {
		return command
	}
	fields := field.AppendNumber(nil, ceilingField, uint64(max(bytes, 1)))
	return slices.Concat(command, field.AppendBool(fields, finalCeilingField, final))
}

// WithoutExcess returns an encoded [Step] without its forced operations that add data, if those are longer than a
// headroom. Its ceiling would refuse them too, but only after they have taken space in the journal. Keys that move stay: see
// [Store.borrowsSpace].
func WithoutExcess(command []byte, headroom int) []byte {
	const shortBytes = 256
	if step, _ := IsStep(command); !step || len(command) <= headroom+shortBytes {
		return command
	}
	c, err := DecodeCommand(command)
	if err != nil || c.Validate() != nil {
		return command
	}
	forcedBytes := 0
	for i := range c.Ops {
		if o := &c.Ops[i]; o.Forced && o.grows() && o.Kind != ImportKeys && o.Kind != ImportLibraries {
			forcedBytes += o.Bytes()
			*o = markFor(DiskFull)
		}
	}
	if forcedBytes <= headroom+shortBytes {
		return command
	}
	return c.AppendTo(nil)
}

// Excess returns how many bytes the command of an [OverCeiling] reply would have added. For other replies it is zero.
func Excess(reply []byte) int {
	r := field.NewReader(reply)
	if !r.Next() || r.Number != 1 || Verdict(r.Byte()) != OverCeiling || !r.Next() {
		return 0
	}
	return r.Int(math.MaxInt)
}

// setCeiling takes the ceiling of an entry.
func (s *Store) setCeiling(c ceiling) {
	s.ceiling, s.excess = ceiling{}, 0
	if c.bytes > 0 && s.level >= CorrectionLevel {
		s.ceiling = c
	}
}

// excludePieces lowers a final ceiling by the pieces of a joined command, which the leader has counted as data. A full disk accepts
// such pieces only because their command may add nothing, so the command must not keep their space. Moving keys borrow it.
func (s *Store) excludePieces(c *Command, bytes int) {
	if s.ceiling.final && s.level >= FencingLevel && !c.Grows() && !movesKeys(c.Ops) {
		s.ceiling.bytes = max(s.ceiling.bytes-bytes, 1)
	}
}

// dropCachedScripts frees the texts that came with earlier commands, if the disk is full or the store is being cleared.
// Otherwise they could keep a node full that has no keys. Clients send a text again when it is needed.
func (s *Store) dropCachedScripts(ops []Op) {
	if has(ops, Clear) || (s.ceiling.final && !HasScript(ops)) {
		s.scripts.attached.Trim(0)
	}
}

// exceedsCeiling reports whether the store would be above its ceiling after growing by more bytes.
func (s *Store) exceedsCeiling(more int) bool {
	return s.ceiling.bytes > 0 && s.SnapshotBytes()+more > s.ceiling.bytes
}

// growthOverCeiling returns by how much [Store.storedBytes] has grown, or zero if the ceiling permits that.
func (s *Store) growthOverCeiling(before int) int {
	if growth := s.storedBytes() - before; growth > 0 && s.exceedsCeiling(0) {
		return growth
	}
	return 0
}

// runUnderCeiling runs a command without parts, and leaves its results or the excess in the store.
func (s *Store) runUnderCeiling(ops []Op) {
	if len(ops) > 0 && ops[0].Kind == LoadScript { // a load cannot be undone, so it is measured first
		s.growUnderCeiling(ops, s.growthOfLoad(ops[0].Value))
		return
	}
	if len(ops) > 0 && (ops[0].Kind == KeepPiece || ops[0].Kind == WriteDraft) { // nor can a piece or a draft
		s.growUnderCeiling(ops, ops[0].Bytes())
		return
	}
	callerOps := len(ops)
	if s.ceiling.final && !has(ops, Begin) { // a batch of independent operations
		callerOps = 1
	}
	for caller := range slices.Chunk(ops, max(callerOps, 1)) {
		before := s.storedBytes()
		s.runOps(caller, false)
		switch growth := s.growthOverCeiling(before); {
		case growth == 0:
		case s.ceiling.final:
			s.refuseCaller(caller)
		default:
			s.undoPart()
			s.excess = growth
		}
		s.commit()
	}
}

// growUnderCeiling runs an operation whose growth is known beforehand.
func (s *Store) growUnderCeiling(ops []Op, growth int) {
	switch {
	case growth == 0 || !s.exceedsCeiling(growth):
		s.runOps(ops, false)
	case s.ceiling.final && !s.borrowsSpace(&ops[0]):
		s.results = append(s.results, diskFullResult(&ops[0]))
	default:
		s.excess = growth
	}
}

// refuseCaller undoes the operations that have just run, and answers them as a full disk does.
func (s *Store) refuseCaller(ops []Op) {
	from := len(s.results) - len(ops)
	s.abort(from, from+len(ops), Aborted)
	isTransaction := len(ops) > 1 && ops[0].Kind == Begin
	for i := range slices.Backward(ops) {
		if !isTransaction {
			s.results[from+i] = diskFullResult(&ops[i])
		} else if ops[i].Kind != Begin && ops[i].IsWrite() { // a transaction has one cause
			s.results[from+i] = diskFullResult(&ops[i])
			return
		}
	}
}

func diskFullResult(o *Op) Result {
	result := refusedResult(DiskFull)
	if o.IsScript() {
		var w reply.Writer
		w.Error(refusalTexts[DiskFull])
		result.Value = w.Buf
	}
	return result
}

// measureStep runs the writes of a step and undoes them. If they exceed the ceiling, it returns how much they add and
// which of them to refuse: the writes that added data, and the writes that might add data once those are refused.
func (s *Store) measureStep(ops []Op, h StepHeader) (growth int, refused []int) {
	steps, replyBytes := s.env.Steps, s.env.ReplyBytes
	s.dry, s.undoable = true, true
	seeds, before := seeder{seed: h.Seed}, s.storedBytes()
	s.expireAsLocking(ops, h)
	defer s.setTime(h.Time)()
	for i := range ops {
		if !isWrite(ops[i].Kind, ops[i].Args) {
			continue
		}
		earlier, bytes := len(s.changes), s.storedBytes()
		s.runTentatively(&ops[i], &seeds)
		s.forgetIntermediate(earlier)
		if s.storedBytes() > bytes || ops[i].grows() {
			refused = append(refused, i)
		}
	}
	growth = s.growthOverCeiling(before)
	s.undo(savepoint{})
	trimmed := s.trimmed
	s.commit() // or the dry run would also undo what locking removes
	if s.level >= RedeliveryLevel {
		s.trimmed = trimmed
	}
	s.dry, s.env.Steps, s.env.ReplyBytes = false, steps, replyBytes
	if growth == 0 {
		return 0, nil
	}
	return growth, refused
}

// overCeilingReply returns the reply to a command that would have added excess bytes.
func overCeilingReply(excess int) []byte {
	return field.AppendNumber(Reply{Verdict: OverCeiling}.AppendTo(nil), excessField, uint64(excess))
}
