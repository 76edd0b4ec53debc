package kv

import "github.com/understudy-kv/understudy/kv/redis"

// MemoryBytes estimates what keys and values take. It is equal in all replicas.
func (s *Store) MemoryBytes() int { return s.records.bytes }

// WithoutGrowth returns an encoded command in which each operation that may need more memory is replaced by a
// few bytes that are answered [OutOfMemory]. A leader proposes that while memory is full. To refuse the whole
// command would refuse the deletions of its batch as well, and say nothing of an earlier copy in the log.
func (s *Store) WithoutGrowth(command []byte) []byte {
	defer s.release()
	c := &s.command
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

func (o *Op) grows() bool {
	if o.Kind == Do {
		return redis.Lookup(o.Args).Is(redis.DenyOOM)
	}
	return o.IsWrite() && o.Kind != Delete && o.Kind != Clear
}
