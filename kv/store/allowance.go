package store

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/scripting/lua"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/raft/field"
)

// A short command can need much memory: for its reply, for the result of a SUNIONSTORE, or for a script's tables. A
// replica must apply whatever is committed, so the leader writes an allowance into the entry of each large command,
// and all replicas compute with that number instead of their own memory.
//
// A command first runs with a small allowance, which all partitions of a node can use at once. If that is not enough, it is
// undone, and [NeedsMemory] is true for its reply. The leader proposes it again when its node can spare the full
// allowance. Whatever exceeds the full allowance fails as [TooLarge]. Reads get their allowance from their replica.

// An allowance limits the memory of one command. The zero value limits nothing.
type allowance struct {
	first int // the limit of a first run, or zero if this run is final
	full  int
	// grows says that a single stored element or padded string may exceed it: see [redis.Env.AllowanceGrows].
	grows bool
	// heavy says that the leader has given a command its full allowance at once: see [Job.IsHeavy].
	heavy bool
}

// The fields of an encoded command that hold its allowance.
const (
	firstAllowanceField = 17
	fullAllowanceField  = 18
)

// MaxAllowance is the highest allowance. The built-in limits bound a command well below it.
const MaxAllowance = 1<<30 - 1

// overAllowance is the Number of the [TooLarge] result of an [Overwrite] whose padding exceeds the allowance. From
// [MemoryLevel] on, that Number is the allowance that the command needs.
const overAllowance = 1

// inputCopies is how many copies of its arguments a command may make beyond its first allowance.
const inputCopies = 4

// bytes returns the limit of the current run, or zero.
func (a allowance) bytes() int {
	if a.first > 0 {
		return a.first
	}
	return a.full
}

// limit returns a built-in limit, reduced to the allowance.
func (a allowance) limit(builtIn int) int {
	if a.full == 0 {
		return builtIn
	}
	return min(builtIn, a.bytes())
}

// allowed returns a built-in limit, reduced to the allowance of the running command as it has grown so far.
func (s *Store) allowed(builtIn int) int { return min(builtIn, cmp.Or(s.env.Allowance, builtIn)) }

// scriptMemory returns the [lua.Machine.MemoryLimit]. A command may hold its allowance twice, and a script uses both parts.
func (s *Store) scriptMemory() int {
	if s.level < MemoryLevel {
		return max(s.allowed(2*lua.MaxMemoryBytes)/2, 1)
	}
	return 2 * s.allowed(lua.MaxMemoryBytes)
}

// limitScriptReply sets how long the reply to the next command of a script may be.
func (s *Store) limitScriptReply() {
	limit, builtIn := s.scriptMemory(), lua.MaxMemoryBytes
	if s.level >= MemoryLevel {
		builtIn = redis.WithMargin(MaxLargeValueBytes)
		limit = s.allowed(builtIn)
	}
	s.env.ReplyBytes, s.env.ReplyAllowed = limit, limit < builtIn
}

// WithAllowance returns an encoded command that may use up to full bytes of memory. If first is not zero, the command has
// no effect if it needs more than that. Below [AvailabilityLevel], and if its length bounds its memory, the command is
// returned unchanged.
func (s *Store) WithAllowance(command []byte, first, full int) []byte {
	if s.level < AvailabilityLevel || !isLarge(command) || s.isPlainPut(command) {
		return command
	}
	fields := field.AppendNumber(nil, firstAllowanceField, uint64(first))
	return slices.Concat(command, field.AppendNumber(fields, fullAllowanceField, uint64(full)))
}

// isPlainPut reports whether an encoded command only stores one value.
func (s *Store) isPlainPut(command []byte) bool {
	c := &s.inspected
	defer c.release()
	if countFields(command, 2) != 1 || c.decode(command) != nil {
		return false
	}
	return (c.only(Put) || c.only(PutExpiring)) && !c.Ops[0].ReturnOld
}

// AllowReads sets the allowance of the following reads, as [Store.WithAllowance] does for a command.
func (s *Store) AllowReads(first, full int) { s.readAllowance = allowance{first: first, full: full} }

var needsMemoryReply = Reply{Verdict: OverCeiling}.AppendTo(nil)

// NeedsMemory reports whether an encoded reply says that its command has exceeded its first allowance, and had no effect.
func NeedsMemory(reply []byte) bool { return string(reply) == string(needsMemoryReply) }

// setAllowance takes the allowance of a command with the given encoded length.
func (s *Store) setAllowance(a allowance, c *Command, length int) {
	s.allowance = allowance{}
	if a.full == 0 || (!s.reading.active && s.level < AvailabilityLevel) {
		return
	}
	if len(c.Parts) > 0 || movesKeys(c.Ops) { // parts have a small budget, and a move must carry whatever the store holds
		return
	}
	// A round holds locks, a Join has used up its pieces, and a final ceiling commits each operation by itself.
	mayRunAgain := a.first > 0 && !c.isOfRound() && !c.only(Join) && !s.ceiling.final
	first := int64(a.first) + inputCopies*int64(length)
	switch {
	case len(c.Ops) > 0 && c.Ops[0].Kind == Step && c.Ops[0].Delta > WholeSteps:
		s.allowance.full = max(int(WholeSteps*int64(a.full)/c.Ops[0].Delta), a.first, 1)
	case mayRunAgain && first < int64(a.full):
		s.allowance = allowance{first: int(first), full: a.full}
	default:
		s.allowance = allowance{full: a.full, grows: s.level >= MemoryLevel, heavy: a.first == 0 && !c.isOfRound()}
	}
}

// WholeSteps is how many steps with the full allowance a node can hold at once.
const WholeSteps = 2

// SetSteps records in a [Step] how many steps run at the same time. Up to [WholeSteps] get the full allowance each, and more
// steps divide that memory among them.
func (o *Op) SetSteps(n int) { o.Delta = int64(n) }

func movesKeys(ops []Op) bool { return hasFlag(ops, carriesKeys) }

// applyAllowance reduces the budget of the current command to its allowance.
func (s *Store) applyAllowance() {
	e, a := &s.env, s.allowance
	if a.grows {
		a.full = redis.WithMargin(a.full)
	}
	padding := a.bytes()
	if a.grows { // gaps share one chunk of zeros, so they need memory only as data
		padding = max(padding, MaxLargeValueBytes)
	}
	e.Allowance, e.AllowanceGrows, e.Reserved = a.bytes(), a.grows, 0
	e.OverAllowance, e.NeededAllowance = false, 0
	e.ReplyAllowed = a.full > 0 && a.bytes() < e.ReplyBytes
	e.PaddingAllowed = a.full > 0 && padding < s.padding
	if a.full == 0 {
		return
	}
	e.ReplyBytes, s.padding, s.valueBytes = a.limit(e.ReplyBytes), min(s.padding, padding), min(s.valueBytes, a.full)
}

// exceedsFirstAllowance reports whether a command has to run again with its full allowance, after one of its operations
// has had the given result.
func (s *Store) exceedsFirstAllowance(o *Op, result *Result) bool {
	if s.allowance.first == 0 {
		return false
	}
	if result.Code == TooLarge && o.Kind != Do && !o.IsScript() {
		s.env.OverAllowance = true // a typed operation costs little, whichever limit it has met
	}
	return s.env.OverAllowance
}

// allowedReply lowers the length limit of a remembered reply to what the command's allowance permits.
func (s *Store) allowedReply(limit int) int {
	if s.allowance.full == 0 {
		return limit
	}
	return min(limit, max(2*s.allowance.full-s.sessions.bytes, MaxRememberedReply))
}

// The memory that a store needs for each operation and each argument of a command, besides their bytes. They match a 64-bit
// processor.
const (
	memoryPerOp  = 408 // an Op and a Result
	memoryPerArg = 24
)

// MemoryBytes estimates the memory that o takes in a store while its command runs.
func (o *Op) MemoryBytes() int { return memoryPerOp + o.Bytes() + len(o.Args)*memoryPerArg }

// UploadOf returns the session ID of an encoded command. For a [Piece], it also returns the memory that the whole command
// needs: what the piece declares, or else half of what has been sent so far. It decodes very little.
func UploadOf(command []byte) (session uint64, bytes int) {
	var s Session
	for r := field.NewReader(command); r.Next() && r.Number != 5; {
		switch r.Number {
		case 1:
			s = decodeSession(&r)
		case 2:
			return s.ID, uploadBytes(r.Bytes(), s.Serial)
		}
	}
	return s.ID, 0
}

// uploadBytes returns the second result of [UploadOf] for the first operation of a command.
func uploadBytes(op []byte, serial uint64) (bytes int) {
	r := field.NewReader(op)
	if !r.Next() || r.Number != 1 || Kind(r.Byte()) != Piece {
		return 0
	}
	for r.Next() {
		switch r.Number {
		case 3:
			bytes = max(bytes, int(min(serial, MaxSessionWindow))*len(r.Bytes())/2)
		case 13:
			bytes = max(bytes, int(min(signed(&r), MaxAllowance+1)))
		}
	}
	return max(bytes, 1)
}
