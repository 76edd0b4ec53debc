package store

// A script starts with up to [MaxScriptSteps] of its command's steps, and the others are its reserve. From [LimitsLevel] on, a
// script that removes data draws on that reserve, so that it can empty a long queue.
//
// Only a write that leaves the store smaller than at any earlier time of the run earns steps, so a script gains nothing by deleting
// what it has created. A script also never holds more than MaxScriptSteps, so an endless loop ends as soon after its last
// removal as it would without one.

const (
	// stepsPerFreedByte lets a script run a few commands for the shortest element, and dozens for the shortest key.
	stepsPerFreedByte = 128
	// changeBytes is the size of a [change] on a 64-bit processor. Each deleted key counts as at most that much written data,
	// apart from its notifications.
	changeBytes = 80
)

// write runs a write, and accounts for the steps that it earns and for the memory that it keeps until the commit.
func (r *scriptRun) write(o *Op, grows bool, result *Result) {
	s := r.store
	r.wrote = true
	changes, messages, before := len(s.changes), len(s.events.Messages), s.MemoryBytes()
	*result = s.runOne(o)
	growth, written := s.MemoryBytes()-before, o.Bytes()
	if !o.Forced && grows {
		written = max(written, growth+replacedBytes(s.changes[changes:]))
	}
	isRemoval := !grows && (growth < 0 || len(s.changes) == changes)
	if !s.running.shared {
		s.forgetIntermediate(changes)
	}

	// A [Program] holds no data, and its round keeps every argument.
	if s.level >= LimitsLevel && s.program == nil {
		r.earnSteps(growth)
		if isRemoval { // it keeps only its undo records and its messages
			written = min(written, (len(s.changes)-changes)*changeBytes+messageBytes(s.events.Messages[messages:]))
		}
	}
	r.countWritten(written)
}

// earnSteps takes the growth of the store in one write, and moves the steps that the write has earned out of the reserve.
func (r *scriptRun) earnSteps(growth int) {
	env := &r.store.env
	freed := max(-(r.regrown + growth), 0)
	r.regrown = max(r.regrown+growth, 0)
	earned := int(min(int64(freed)*stepsPerFreedByte, int64(r.reserve), int64(MaxScriptSteps-env.Steps)))
	env.Steps += earned
	r.reserve -= earned
}

// countWritten ends the script if the scripts of its command have written too much.
func (r *scriptRun) countWritten(bytes int) {
	s := r.store
	s.running.written += bytes
	if s.running.written > maxScriptWriteBytes {
		panic(scriptAbort{TooLarge, scriptWroteTooMuch})
	}
	// A sorted set holds each member twice, and a script must be able to move one.
	if needed := s.running.written - r.buffers.machine.LongestBytes(); needed > s.allowed(maxScriptWriteBytes) {
		panic(s.abortOverAllowance(needed))
	}
}

// replacedBytes returns the memory of the values that some changes have removed. They count as still there, because undo refers to
// them.
func replacedBytes(changes []change) (bytes int) {
	for i := range changes {
		if c := &changes[i]; c.removed && c.table == nil {
			bytes += c.was.MemoryBytes()
		}
	}
	return bytes
}

// messageBytes returns about the memory of some messages.
func messageBytes(messages []Event) (bytes int) {
	for i := range messages {
		bytes += changeBytes + len(messages[i].Name) + len(messages[i].Payload)
	}
	return bytes
}
