package store

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/raft/field"
)

// A write that alone exceeds the memory limit can never fit. It would leave its nodes full, or evict every key and then
// itself. So the leader writes the lowest limit of the replicas into an entry, and the store undoes an operation or a
// transaction that stores more. The result is [OutOfMemory], with the limit as its Number, which is always above onDisk.

// memoryLimitField is the field of an encoded command that holds its memory limit.
const memoryLimitField = 21

// ampleLimitBytes is the limit from which only a large command is checked. Other commands are at most [MaxCommandBytes]
// long and do little work. The usual writes of the usual cluster therefore pay nothing.
const ampleLimitBytes = 128 << 20

// A memoryLimit is the most that one operation or transaction of the current entry may store. The zero value limits nothing.
type memoryLimit struct {
	bytes int
	// separate says that the running operations are independent, so that each must remain undoable by itself.
	separate bool
}

// WithMemoryLimit returns an encoded command whose operations have no effect if they store more than the given bytes. It
// returns the command unchanged below [MemoryLevel], and if the command cannot store that much.
func (s *Store) WithMemoryLimit(command []byte, bytes int) []byte {
	if s.level < MemoryLevel || (bytes >= ampleLimitBytes && (!isLarge(command) || s.isPlainPut(command))) {
		return command
	}
	if _, uploadBytes := UploadOf(command); uploadBytes > 0 { // the Join is checked instead
		return command
	}
	return slices.Concat(command, field.AppendNumber(nil, memoryLimitField, uint64(max(bytes, onDisk+1))))
}

// setMemoryLimit takes the limit of an entry for its command. A move must carry whatever a store holds.
func (s *Store) setMemoryLimit(bytes int, c *Command) {
	s.memoryLimit = memoryLimit{}
	if bytes > onDisk && s.level >= MemoryLevel && !movesKeys(c.Ops) {
		s.memoryLimit.bytes = bytes
	}
}

// isOneWrite reports whether the operations of a caller are limited together. Several Puts are an MSET, which must stay atomic.
func isOneWrite(ops []Op) bool {
	return len(ops) <= 1 || ops[0].Kind == Begin || !slices.ContainsFunc(ops, func(o Op) bool { return o.Kind != Put })
}

// A growthMark is the state before an operation or a transaction.
type growthMark struct {
	savepoint
	memoryBytes int
}

func (s *Store) markGrowth() growthMark {
	if s.memoryLimit.bytes == 0 {
		return growthMark{}
	}
	return growthMark{s.savepoint(), s.MemoryBytes()}
}

// storesTooMuch reports whether the data has grown by more than the limit since a mark, or whether the changes from index
// latest on have made a string longer than the limit. A collection may grow beyond the limit in steps, since the consumers of
// a queue that fills the memory must still be able to work on it.
func (s *Store) storesTooMuch(since growthMark, latest int) bool {
	limit := s.memoryLimit.bytes
	changesLibraries := len(s.formerLibraries) > 0 && s.level >= LimitsLevel
	if limit == 0 || (len(s.changes) == 0 && !changesLibraries) {
		return false
	}
	bytes := s.MemoryBytes()
	if bytes <= max(limit, since.memoryBytes) {
		return false
	}
	return bytes-since.memoryBytes > limit || slices.ContainsFunc(s.changes[latest:], s.madeStringTooLong)
}

func (s *Store) madeStringTooLong(c change) bool {
	s.pace(1)
	if c.removed || c.table != nil || s.tables[c.db] == nil {
		return false
	}
	r := s.tables[c.db].Get([]byte(c.was.Key))
	return r != nil && !r.Value.IsCollection() && r.Size() > max(s.memoryLimit.bytes, c.was.Size())
}

// mayStoreTooMuch reports whether some Puts together are longer than the limit.
func (s *Store) mayStoreTooMuch(puts []Op) bool {
	bytes := 0
	for i := 0; s.memoryLimit.bytes > 0 && i < len(puts); i++ {
		bytes += puts[i].Bytes()
	}
	return bytes > s.memoryLimit.bytes
}

// refuseOverLimit undoes and refuses all operations of a caller, whose results begin at index from.
func (s *Store) refuseOverLimit(ops []Op, from int) {
	s.abort(from, from, OutOfMemory)
	for i := range ops {
		s.results = append(s.results, s.overLimitResult(&ops[i]))
	}
}

// overLimitResult returns the result of an operation that was undone because of the limit.
func (s *Store) overLimitResult(o *Op) Result {
	result := Result{Code: OutOfMemory, Number: int64(s.memoryLimit.bytes)}
	if o.IsScript() {
		var w reply.Writer
		w.Error(result.ErrorText())
		result.Value = w.Buf
	}
	return result
}

// runDryWithinLimit is [Store.runDry] for the operations of a step. Those that exceed the limit are replaced by markers, and the
// others run again without them. The coordinator then undoes the rest of their callers' work.
func (s *Store) runDryWithinLimit(ops []Op, h StepHeader) {
	from, steps, replyBytes, padding := len(s.results), s.env.Steps, s.env.ReplyBytes, s.padding
	var refused []int
	for {
		excessive := s.runDry(ops, h)
		if len(excessive) == 0 {
			break
		}
		for _, i := range excessive {
			ops[i] = markFor(OutOfMemory)
		}
		refused = append(refused, excessive...)
		s.results, s.env.Steps, s.env.ReplyBytes, s.padding = s.results[:from], steps, replyBytes, padding
	}
	for _, i := range refused {
		s.results[from+i] = s.overLimitResult(&ops[i])
	}
}

// CanNeverFit reports whether r refuses a write because it alone exceeds the memory limit.
func (r *Result) CanNeverFit() bool { return r.Code == OutOfMemory && r.Number > onDisk }

func neverFitsText(limit int64) string {
	return fmt.Sprintf("OOM the command stores more than the %.1f MiB that fit under a node's --max-memory, and had no effect: "+
		"store less, or raise --max-memory or --memory-budget", float64(limit)/(1<<20))
}
