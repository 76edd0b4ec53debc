package kv

import "slices"

// onDisk is the Offset of an operation that was withheld because a disk is full, and the Number of its result.
// That result travels as [OutOfMemory], which earlier clients know to be a refusal, and is decoded as [DiskFull].
const onDisk = 1

// SnapshotBytes estimates the length of a snapshot of the store. It errs on the high side for collections.
func (s *Store) SnapshotBytes() int {
	const indexBytes = 80 // what a record takes in memory only
	return s.MemoryBytes() - indexBytes*s.Len() + s.sessions.bytes + s.scripts.attached.Bytes()
}

// MayGrow reports whether an encoded command has an operation that a full disk refuses.
func MayGrow(command []byte) bool {
	c, err := DecodeCommand(command)
	return err == nil && c.Validate() == nil && slices.ContainsFunc(c.Ops, func(o Op) bool { return o.Kind != withheld && o.grows() })
}

// WithoutDiskGrowth is [Store.WithoutGrowth] for a full disk: from [LargeLevel] on, the operations are answered
// [DiskFull]. It also reports whether the command has nothing but such operations.
func (s *Store) WithoutDiskGrowth(command []byte) (reduced []byte, onlyGrowth bool) {
	c, err := DecodeCommand(command)
	if err != nil || c.Validate() != nil {
		return command, false
	}
	refusal := OutOfMemory
	if s.level >= LargeLevel {
		refusal = DiskFull
	}
	others := 0
	for i := range c.Ops {
		if c.Ops[i].grows() {
			c.Ops[i].refuse(refusal)
		}
		if kind := c.Ops[i].Kind; kind != Begin && kind != withheld {
			others++
		}
	}
	grows := has(c.Ops, withheld) || has(c.Ops, Eval)
	if grows && s.level >= TypesLevel {
		command = c.AppendTo(nil)
	}
	return command, grows && others == 0
}

// markFor returns what takes the place of an operation that is refused with a code.
func markFor(why Code) Op {
	if why == DiskFull {
		return Op{Kind: withheld, Offset: onDisk}
	}
	return Op{Kind: withheld}
}

// refusalOf returns the result of an operation that was withheld.
func (s *Store) refusalOf(o *Op) Result {
	if s.level >= LargeLevel && o.Offset == onDisk {
		return Result{Code: OutOfMemory, Number: onDisk}
	}
	return Result{Code: OutOfMemory}
}

// nameRefusal gives a result that was decoded the code for its cause.
func (r *Result) nameRefusal() {
	if r.Code == OutOfMemory && r.Number == onDisk {
		r.Code, r.Number = DiskFull, 0
	}
}
