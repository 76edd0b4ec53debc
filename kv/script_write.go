package kv

// write runs a write, and accounts for the data that it creates. Values that it replaces count as still there, because
// undo refers to them.
func (r *scriptRun) write(o *Op, grows bool, result *Result) {
	s := r.store
	r.wrote = true
	earlier, before := len(s.changes), s.MemoryBytes()
	*result = s.runOne(o)
	created := 0
	if !o.Forced && grows {
		created = s.MemoryBytes() - before
		for i := earlier; i < len(s.changes); i++ {
			if c := &s.changes[i]; c.removed && c.table == nil {
				created += c.was.MemoryBytes()
			}
		}
	}
	if !s.running.shared {
		s.forgetIntermediate(earlier)
	}
	if s.running.written += max(created, o.Bytes()); s.running.written > maxScriptWriteBytes {
		panic(scriptAbort{TooLarge, scriptWroteTooMuch})
	}
	// A sorted set holds each member twice, and a script must be able to move one.
	if needed := s.running.written - r.room.machine.LongestBytes(); needed > s.allowed(maxScriptWriteBytes) {
		panic(s.abortOverAllowance(needed))
	}
}
