package hyperloglog

import "slices"

// runRegisters holds the number of registers in a run, by its first byte. A run of two bytes adds its second byte.
var runRegisters = func() (counts [256]uint16) {
	for b := range uint16(len(counts)) {
		switch {
		case hasRank(byte(b)):
			counts[b] = b&3 + 1
		case isLongRun(byte(b)):
			counts[b] = b&63<<8 + 1
		default:
			counts[b] = b + 1
		}
	}
	return counts
}()

func hasRank(run byte) bool   { return run&0x80 != 0 }
func isLongRun(run byte) bool { return run&0xc0 == 0x40 }

// A runPosition is the start of a run in a sparse string.
type runPosition struct{ at, register int }

// next returns the position after a run. That lies beyond the end of the string if the run is cut off.
func (p runPosition) next(encoded []byte) runPosition {
	run := encoded[p.at]
	p = runPosition{p.at + 1, p.register + int(runRegisters[run])}
	if isLongRun(run) {
		p = runPosition{p.at + 1, p.register + int(encoded[min(p.at, len(encoded)-1)])}
	}
	return p
}

// AddSparse adds an element to a sparse string, and encodes only the runs around its register again. It returns nil if nothing
// changes. It reports false if the string is corrupt, or has to become dense.
func AddSparse(encoded, element []byte) (changed []byte, ok bool) {
	register, rank := place(element)
	from, to, ok := findRuns(encoded, register)
	if !ok {
		return nil, false
	}
	var ranks [registers]uint8
	for p := from; p != to; p = p.next(encoded) {
		for i, run := p.register, encoded[p.at]; hasRank(run) && i < p.next(encoded).register; i++ {
			ranks[i] = run>>2&31 + 1
		}
	}
	if rank <= ranks[register] {
		return nil, true
	}
	ranks[register] = rank
	header := make([]byte, HeaderBytes)
	writeHeader(header, sparse)
	runs, ok := appendRuns(make([]byte, 0, 32), ranks[from.register:to.register])
	changed = slices.Concat(header, encoded[HeaderBytes:from.at], runs, encoded[to.at:])
	return changed, ok && len(changed) <= maxSparseBytes
}

// findRuns returns the run that holds a register, with the adjoining runs that have a rank. It reports false if the string is corrupt.
func findRuns(encoded []byte, register int) (from, to runPosition, valid bool) {
	to = runPosition{at: HeaderBytes}
	for afterZeros := to; to.at < len(encoded) && to.register <= register; {
		run := encoded[to.at]
		from, to = afterZeros, to.next(encoded)
		if !hasRank(run) {
			afterZeros = to
		}
	}
	for to.at < len(encoded) && hasRank(encoded[to.at]) {
		to = to.next(encoded)
	}
	end := to
	for end.at < len(encoded) {
		end = end.next(encoded)
	}
	return from, to, end == runPosition{len(encoded), registers}
}
