package kv

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/redis"
)

// MemoryBytes estimates what keys and values take. It is equal in all replicas.
func (s *Store) MemoryBytes() int {
	_, bytes := s.totals()
	return bytes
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
	for i := range c.Ops {
		if c.Ops[i].grows() {
			c.Ops[i] = Op{Kind: withheld}
		}
	}
	if !has(c.Ops, withheld) {
		return command
	}
	return c.AppendTo(nil)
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
	switch o.Kind {
	case Do:
		return redis.Lookup(o.Args).Is(redis.DenyOOM)
	case Piece, Join: // a Join has been decided by its pieces
		return o.Grows
	}
	return o.IsWrite() && o.Kind != Delete && o.Kind != Clear && o.Kind != Swap
}
