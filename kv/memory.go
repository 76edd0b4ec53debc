package kv

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/redis"
)

// MemoryBytes estimates what keys, values and loaded scripts take. It is equal in all replicas. Other cached scripts
// do not count, or they could keep a node full after all its keys have been deleted.
func (s *Store) MemoryBytes() int {
	_, bytes := s.totals()
	return bytes + s.scripts.loaded.Bytes()
}

// WithoutGrowth returns an encoded command in which each operation that may need more memory is replaced by a
// few bytes that are answered [OutOfMemory]. A leader proposes that while memory is full. To refuse the whole
// command would refuse the deletions of its batch as well, and say nothing of an earlier copy in the log.
func (s *Store) WithoutGrowth(command []byte) []byte {
	c := &s.inspected
	defer c.release()
	if s.level < TypesLevel || c.decode(command) != nil || c.Validate() != nil {
		return command
	}
	changed := false
	for i := range c.Ops {
		if c.Ops[i].grows() {
			c.Ops[i].refuse(OutOfMemory)
			changed = true
		}
	}
	if !changed {
		return command
	}
	return c.AppendTo(nil)
}

// refuse replaces an operation that may need more space by a mark. A script stays, because it may be the one that
// frees space, and learns of the refusal when it calls a command.
func (o *Op) refuse(why Code) {
	if o.Kind == Eval {
		o.Refusal = why
	} else {
		*o = markFor(why)
	}
}

// Refusing returns c with a mark in the place of each operation that may need more space. The marks are answered
// with the code with which a [Piece] of c was refused.
func (c Command) Refusing(why Code) Command {
	c.Ops = slices.Clone(c.Ops)
	for i := range c.Ops {
		if c.Ops[i].grows() {
			c.Ops[i] = markFor(why)
		}
	}
	return c
}

// Grows reports whether c may need more memory.
func (c Command) Grows() bool {
	for i := range c.Ops {
		if c.Ops[i].grows() {
			return true
		}
	}
	return false
}

func (o *Op) grows() bool {
	if o.Forced {
		return false
	}
	switch o.Kind {
	case OpenEpoch, Decide, Step, OrderMessages, ReserveTime:
		return false
	case Do:
		return redis.Lookup(o.Args).Is(redis.DenyOOM)
	case Piece, Join: // a Join has been decided by its pieces
		return o.Grows
	case Eval:
		return o.Refusal == 0
	case LoadScript, FlushScripts: // the texts have a limit of their own
		return false
	}
	return o.IsWrite() && o.Kind != Delete && o.Kind != Clear && o.Kind != Swap
}
