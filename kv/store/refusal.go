package store

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/redis"
)

// While memory or a disk is full, a leader replaces each operation that may add data by a marker before it logs the
// command. Refusing the whole command would also refuse the deletions in its batch, and would say nothing about an
// earlier copy of the command in the log.

// onDisk is the Offset of an operation that was withheld because a disk is full, and the Number of its result. That
// result travels as [OutOfMemory], which earlier clients know to be a refusal, and is decoded as [DiskFull].
const onDisk = 1

// WithoutGrowth returns an encoded command in which each operation that may need more memory is replaced by a few bytes
// that yield [OutOfMemory]. A leader proposes that while memory is full.
func (s *Store) WithoutGrowth(command []byte) []byte {
	c := &s.inspected
	defer c.release()
	if s.level < TypesLevel || c.decode(command) != nil || c.Validate() != nil {
		return command
	}
	s.keepMisplaced(&c.Command)
	if !refuseGrowth(c.Ops, OutOfMemory, true) {
		return command
	}
	return c.AppendTo(nil)
}

// WithoutDiskGrowth is [Store.WithoutGrowth] for a full disk: from [LargeLevel] on, the operations are answered
// [DiskFull]. It also reports whether the command has nothing but such operations and scripts.
func (s *Store) WithoutDiskGrowth(command []byte) (reduced []byte, onlyGrowth bool) {
	c, err := DecodeCommand(command)
	if err != nil || c.Validate() != nil {
		return command, false
	}
	refusal := OutOfMemory
	if s.level >= LargeLevel {
		refusal = DiskFull
	}
	s.keepMisplaced(&c)
	if refuseGrowth(c.Ops, refusal, true) && s.level >= TypesLevel {
		command = c.AppendTo(nil)
	}
	mayFree := func(o Op) bool { return o.Kind != Begin && o.Kind != withheld && o.Kind != Eval }
	grows := has(c.Ops, withheld) || has(c.Ops, Eval)
	return command, grows && !slices.ContainsFunc(c.Ops, mayFree)
}

// Refusing returns c with a marker in place of each operation that may need more space. The markers are answered with
// the code with which a [Piece] of c was refused.
func (c Command) Refusing(why Code) Command {
	c.Ops = slices.Clone(c.Ops)
	refuseGrowth(c.Ops, why, false)
	return c
}

// refuseGrowth replaces the operations that the given limit refuses, and reports whether there were any. A script that
// is kept may still free space. It learns of the refusal when it calls a command.
func refuseGrowth(ops []Op, why Code, keepScripts bool) (changed bool) {
	for i := range ops {
		switch o := &ops[i]; {
		case !o.refusedFor(why):
			continue
		case o.Kind == Eval && keepScripts:
			o.Refusal = why
		default:
			*o = markFor(why)
		}
		changed = true
	}
	return changed
}

// MayGrow reports whether an encoded command has an operation that a full disk may refuse.
func MayGrow(command []byte) bool {
	c, err := DecodeCommand(command)
	refused := func(o Op) bool { return o.Kind != withheld && (o.Grows || o.grows()) }
	return err == nil && c.Validate() == nil && slices.ContainsFunc(c.Ops, refused)
}

// Deletes reports whether an encoded command deletes keys and does nothing else, or lets a round that does so begin or
// end. A node keeps its last free space for such commands.
func Deletes(command []byte) bool {
	c, err := DecodeCommand(command)
	other := func(o Op) bool { return !o.Kind.is(freesSpace) }
	return err == nil && !slices.ContainsFunc(c.Ops, other)
}

// Grows reports whether c may need more memory.
func (c Command) Grows() bool {
	for i := range c.Ops {
		if c.Ops[i].refusedFor(OutOfMemory) {
			return true
		}
	}
	return false
}

// refusedFor reports whether a leader refuses o while memory or a disk is full.
func (o *Op) refusedFor(why Code) bool {
	if o.Kind == Piece && o.Refusal == why {
		return true
	}
	if o.Grows { // all of its command or script is refused
		return !o.Forced || why == DiskFull
	}
	return !o.Forced && o.grows()
}

// grows reports whether o is of a kind that adds data. Other kinds may still add a little, as RENAME does with a
// longer name. A ceiling limits that on a full disk.
func (o *Op) grows() bool {
	switch o.Kind {
	case Do:
		return redis.Lookup(o.Args).Is(redis.DenyOOM)
	case Piece, Join: // a Join follows the decision that was made for its pieces
		return o.Grows
	case Eval:
		return o.Refusal == 0
	case ChangeLibraries, SetLibraries:
		return o.addsLibrary()
	}
	return !o.Kind.is(readOnly | addsNoData)
}

// markFor returns the marker that replaces an operation which is refused with the given code.
func markFor(why Code) Op {
	if why == DiskFull {
		return Op{Kind: withheld, Offset: onDisk}
	}
	return Op{Kind: withheld}
}

// withheldFor is the inverse of markFor.
func (o *Op) withheldFor() Code {
	if o.Offset == onDisk {
		return DiskFull
	}
	return OutOfMemory
}

// refusalOf returns the result of an operation that was withheld.
func (s *Store) refusalOf(o *Op) Result {
	if s.level < LargeLevel {
		return refusedResult(OutOfMemory)
	}
	return refusedResult(o.withheldFor())
}

// refusedResult returns the result with which a store refuses an operation, for [OutOfMemory] or [DiskFull].
func refusedResult(why Code) Result {
	r := Result{Code: why}
	r.encodeRefusal()
	return r
}

// encodeRefusal gives a [DiskFull] result the form in which it travels. It does not change other results.
func (r *Result) encodeRefusal() {
	if r.Code == DiskFull {
		r.Code, r.Number = OutOfMemory, onDisk
	}
}

// failure returns a result that has only the code of r, and for a refusal its cause.
func (r *Result) failure() Result { return Result{Code: r.Code, Number: r.Number} }

// decodeRefusal is the inverse of encodeRefusal.
func (r *Result) decodeRefusal() {
	if r.Code == OutOfMemory && r.Number == onDisk {
		r.Code, r.Number = DiskFull, 0
	}
}
