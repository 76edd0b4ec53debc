package lua

import "github.com/understudy-kv/understudy/kv/reply"

// A script that moves an element gets it from one command, and passes it to another command or to its own reply. With
// [Machine.LongStrings], such a string does not count again when it is passed on. The memory limit also rises by the
// length of the longest one, so that a script can handle any element that a store holds.
//
// A string that the script has built is counted and copied as usual. It may be a part of a far longer string, which a
// reference would keep alive.

// blockFromHost marks the block of a long string that the host has supplied.
const blockFromHost = 1 << 62

// hostString returns a copy of a string that the host has supplied.
func (m *Machine) hostString(b []byte) value {
	if !m.LongStrings.Accepts(len(b)) {
		return m.copyString(b)
	}
	m.raiseLimit(len(b))
	return fromHost(m.copyString(b))
}

// referredString returns the string that a reference in the reply of a command names, without a copy.
func (m *Machine) referredString(index int) value {
	s := m.LongStrings.At(index)
	m.raiseLimit(len(s))
	return fromHost(m.newString(s))
}

func fromHost(v value) value { return (v.block() | blockFromHost).value(v.p.(*string)) }

func (v value) isFromHost() bool { return v.block()&blockFromHost != 0 }

// LongestBytes returns, during a run, the length of the longest string that is exempt from the memory limit.
func (m *Machine) LongestBytes() int { return m.longestBytes }

func (m *Machine) raiseLimit(length int) {
	m.longestBytes = max(m.longestBytes, min(length, MaxMemoryBytes))
	m.threshold = max(m.threshold, m.maxMemory())
}

// arrayFactor is how much memory a script gets for each byte of an encoded array. Short elements take several times their length.
const arrayFactor = 8

// raiseLimitForArray lets a script hold and filter all elements of a long collection, as it must to remove what they name.
func (m *Machine) raiseLimitForArray(encodedBytes int) {
	m.arrayBytes = max(m.arrayBytes, arrayFactor*min(encodedBytes, MaxMemoryBytes/arrayFactor))
	m.threshold = max(m.threshold, m.maxMemory())
}

// callHost runs a command, and converts its reply.
func (m *Machine) callHost(args [][]byte) (result value, failed bool) {
	if t := m.LongStrings; t != nil {
		defer t.Truncate(t.Len()) // the table must not keep the script's garbage alive
	}
	encoded := m.host.Call(args, m.resp3)
	if isArray := encoded[0] == '*' || encoded[0] == '~' || encoded[0] == '%'; isArray && m.edition >= FifthEdition {
		m.raiseLimitForArray(len(encoded))
	}
	result, _ = m.readReply(encoded)
	return result, encoded[0] == '-'
}

// writeReference writes a string from the host into the script's reply.
func (m *Machine) writeReference(out *reply.Writer, s string) {
	var saved int
	out.Buf, saved = m.LongStrings.AppendReference(out.Buf, s)
	m.SavedBytes = min(m.SavedBytes+saved, maxSavedBytes)
	m.scanned(len(s))
}

// maxSavedBytes is more than any reply may have, and keeps the sum from overflowing.
const maxSavedBytes = 1 << 30
