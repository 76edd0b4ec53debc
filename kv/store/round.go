package store

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/ring"
)

// Work that spans partitions runs in rounds of two-phase commit, which one coordinator drives. This file defines the
// commands of that protocol. docs/internals/transactions.md explains it.

// A StepID names one attempt of one round. The epoch identifies the coordinator.
type StepID struct{ Epoch, Round, Attempt uint64 }

const stepIDBytes = 3 * 8

// Compare orders steps by their age.
func (id StepID) Compare(other StepID) int {
	return cmp.Or(cmp.Compare(id.Epoch, other.Epoch), cmp.Compare(id.Round, other.Round), cmp.Compare(id.Attempt, other.Attempt))
}

// SameRound reports whether two steps belong to one round.
func (id StepID) SameRound(other StepID) bool {
	return id.Epoch == other.Epoch && id.Round == other.Round
}

// String prints the epoch, the round and the attempt.
func (id StepID) String() string { return fmt.Sprintf("%d.%d.%d", id.Epoch, id.Round, id.Attempt) }

func (id StepID) appendTo(b []byte) []byte { return appendWords(b, id.Epoch, id.Round, id.Attempt) }

func stepIDAt(b []byte) StepID { return StepID{word(b, 0), word(b, 1), word(b, 2)} }

func appendStepIDs(b []byte, ids []StepID) []byte {
	for _, id := range ids {
		b = id.appendTo(b)
	}
	return b
}

// stepIDsIn is the inverse of appendStepIDs.
func stepIDsIn(b []byte) (ids []StepID) {
	for ; len(b) >= stepIDBytes; b = b[stepIDBytes:] {
		ids = append(ids, stepIDAt(b))
	}
	return ids
}

const positionBytes = 2 * 8

func appendPositionWords(b []byte, positions []MessagePosition) []byte {
	for _, at := range positions {
		b = appendWords(b, uint64(at.Partition), at.Stamp)
	}
	return b
}

// positionsIn is the inverse of appendPositionWords. It reports false if the bytes are malformed.
func positionsIn(b []byte) (positions []MessagePosition, ok bool) {
	for ; len(b) >= positionBytes && word(b, 0) < ring.Slots; b = b[positionBytes:] {
		positions = append(positions, MessagePosition{int(word(b, 0)), word(b, 1)})
	}
	return positions, len(b) == 0
}

func appendWords(b []byte, words ...uint64) []byte {
	for _, w := range words {
		b = binary.LittleEndian.AppendUint64(b, w)
	}
	return b
}

func word(b []byte, i int) uint64 { return binary.LittleEndian.Uint64(b[8*i:]) }

// OpenEpochOp returns the [OpenEpoch] of a coordinator whose node leads partition 0 in the given Raft term.
func OpenEpochOp(term uint64) Op { return Op{Kind: OpenEpoch, Version: term} }

// Term returns the term of an [OpenEpoch].
func (o *Op) Term() uint64 { return o.Version }

// A StepHeader is the content of a [Step] or a [Try].
type StepHeader struct {
	ID StepID
	// Committed is the last step of this partition that a [Decide] has named.
	Committed StepID
	// Time, in milliseconds of Unix time, and Seed make every run of the operations give the same results.
	Time int64
	Seed uint64
}

const stepHeaderBytes = 2*stepIDBytes + 2*8

// Op returns the operation of the kind [Step] or [Try] that has this header.
func (h StepHeader) Op(kind Kind) Op {
	b := h.Committed.appendTo(h.ID.appendTo(make([]byte, 0, stepHeaderBytes)))
	return Op{Kind: kind, Value: appendWords(b, uint64(h.Time), h.Seed)}
}

// StepHeader is the inverse of [StepHeader.Op]. It reports false if o is not a valid Step or Try.
func (o *Op) StepHeader() (h StepHeader, ok bool) {
	if (o.Kind != Step && o.Kind != Try) || len(o.Value) != stepHeaderBytes || word(o.Value, 6) > maxClock {
		return h, false
	}
	return StepHeader{stepIDAt(o.Value), stepIDAt(o.Value[stepIDBytes:]), int64(word(o.Value, 6)), word(o.Value, 7)}, true
}

// TryOp returns the [Try] that continues after the given number of operations, which earlier tries have run.
func (h StepHeader) TryOp(tried int) Op {
	o := h.Op(Try)
	o.Offset = int64(tried)
	return o
}

// tried returns the number of operations that precede a [Try].
func (o *Op) tried() int64 { return o.Offset }

// A Decision is the content of a [Decide].
type Decision struct {
	Epoch   uint64
	Steps   []CommittedStep
	Answers []Answer
	// Published, unless empty, replaces the positions that partition 0 keeps for later coordinators: see [Result.Published].
	// It needs [LimitsLevel].
	Published []MessagePosition
}

// A CommittedStep is a step that a partition has to run for real.
type CommittedStep struct {
	Partition int
	ID        StepID
}

// An Answer is the encoded [Reply] that the session of a call remembers.
type Answer struct {
	Session Session
	Reply   []byte
	Quota   uint64 // see [Command.Quota]
}

// MaxAnswers limits the answers of one [Decision].
const MaxAnswers = MaxScanKeys

const (
	committedStepBytes = 8 + stepIDBytes
	answerHeaderBytes  = 5 * 8
)

// Op returns the operation that makes the decision. Its arguments refer to the replies.
func (d Decision) Op() Op {
	o := Op{Kind: Decide, Version: d.Epoch, End: appendPositionWords(nil, d.Published)}
	for _, step := range d.Steps {
		o.Value = step.ID.appendTo(appendWords(o.Value, uint64(step.Partition)))
	}
	hasQuotas := slices.ContainsFunc(d.Answers, func(a Answer) bool { return a.Quota != 0 })
	for _, a := range d.Answers {
		if hasQuotas {
			o.Expected = appendWords(o.Expected, a.Quota)
		}
		s, chunks := a.Session, (len(a.Reply)+MaxValueBytes-1)/MaxValueBytes
		o.Args = append(o.Args, appendWords(make([]byte, 0, answerHeaderBytes), s.ID, s.Born, s.Serial, s.Acked, uint64(chunks)))
		o.Args = slices.AppendSeq(o.Args, slices.Chunk(a.Reply, MaxValueBytes))
	}
	return o
}

// Decision is the inverse of [Decision.Op]. It reports false if o is not a valid Decide.
func (o *Op) Decision() (d Decision, ok bool) { return o.decision(nil) }

// decision copies the replies, since sessions keep them.
func (o *Op) decision(p pacer) (d Decision, ok bool) {
	if o.Kind != Decide || len(o.Value)%committedStepBytes != 0 {
		return d, false
	}
	d.Epoch = o.Version
	if d.Published, ok = positionsIn(o.End); !ok {
		return d, false
	}
	for b := range slices.Chunk(o.Value, committedStepBytes) {
		if word(b, 0) >= ring.Slots {
			return d, false
		}
		d.Steps = append(d.Steps, CommittedStep{int(word(b, 0)), stepIDAt(b[8:])})
	}
	for rest := o.Args; len(rest) > 0; {
		b := rest[0]
		if len(b) != answerHeaderBytes || word(b, 4) >= uint64(len(rest)) || len(d.Answers) == MaxAnswers {
			return d, false
		}
		end := 1 + word(b, 4)
		a := Answer{Session: Session{word(b, 0), word(b, 1), word(b, 2), word(b, 3)}, Reply: joinChunks(rest[1:end], p)}
		if i := len(d.Answers); i < len(o.Expected)/8 {
			a.Quota = word(o.Expected, i)
		}
		if a.Session.validate(true) != nil || len(a.Reply) == 0 || isPiece(a.Reply) {
			return d, false
		}
		d.Answers, rest = append(d.Answers, a), rest[end:]
	}
	return d, true
}

// joinChunks returns a copy of the chunks, one after the other.
func joinChunks(chunks [][]byte, p pacer) []byte {
	size := 0
	for _, chunk := range chunks {
		size += len(chunk)
	}
	whole := field.MakeLong(size)
	for _, chunk := range chunks {
		whole = field.AppendLong(whole, chunk, p.copied)
	}
	return whole
}

// isOfRound reports whether c comes from the coordinator.
func (c *Command) isOfRound() bool {
	return len(c.Ops) > 0 && c.Ops[0].Kind.is(headsRound)
}

// IsStep reports whether an encoded command is a [Step], and whether that is a release. It decodes very little.
func IsStep(command []byte) (step, release bool) {
	if !isLarge(command) {
		return false, false
	}
	for r := field.NewReader(command); r.Next(); {
		if r.Number != 2 {
			continue
		}
		if step {
			return true, false
		}
		op := field.NewReader(r.Bytes())
		if step = op.Next() && op.Number == 1 && Kind(op.Byte()) == Step; !step {
			break
		}
	}
	return step, step
}

var errRound = errors.New("kv: malformed command of a round")

// validateRound checks a command that [Command.isOfRound].
func (c *Command) validateRound() error {
	first, rest := &c.Ops[0], c.Ops[1:]
	_, hasHeader := first.StepHeader()
	needsHeader := len(rest) > 0 || first.Kind == Step || first.Kind == Try
	if len(c.Parts)+len(c.Scripts) > 0 || (needsHeader && !hasHeader) {
		return errRound
	}
	for i := range rest {
		switch o := &rest[i]; {
		case o.isAboutAllKeys() && !o.Kind.is(notLogged), o.Kind == GetLibraries:
		case first.Kind == Step && o.Kind.is(stepOnly):
		case o.Keyless() || o.mustBeAlone() || o.IsScript() || o.Kind == Begin:
			return errRound
		}
	}
	return nil
}

// runRound runs a valid command of the coordinator.
func (s *Store) runRound(c *Command) {
	switch first := &c.Ops[0]; first.Kind {
	case OpenEpoch:
		s.results = append(s.results, s.openEpoch(first.Term()))
	case Decide:
		s.results = append(s.results, s.decide(first))
	case Step:
		s.step(c)
	case Try:
		s.try(c)
	}
}

// refuseAll answers the header of a Step or a Try with a code, and its operations as [Aborted].
func (s *Store) refuseAll(c *Command, code Code) {
	s.abort(0, len(c.Ops), Aborted)
	s.results[0].Code = code
}
