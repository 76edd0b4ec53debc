package waitlist

import "slices"

// A Conditional [Machine] supports waiters with [message.Wait.Conditions]. A key has a separate line, or queue of
// waiters, for each condition.
type Conditional interface {
	// Available returns how many of the waiters with this condition the key can serve, up to limit. A result above
	// limit means that it can serve all of them in any order, because they do not consume what they read.
	Available(key, condition string, limit int) int
}

// available is [Conditional.Available], except that nothing is available while an entry is half applied.
func (ls *lines) available(l *line) int {
	m, ok := ls.machine.(Conditional)
	if ls.halfApplied() {
		ls.stored = append(ls.stored, l.key)
		return 0
	} else if !ok {
		return 0
	}
	n := m.Available(l.key, l.condition, maxTurns)
	l.unordered = n > maxTurns
	return n
}

// addConditional and removeConditional keep track of the lines with conditions that a key has.
func (ls *lines) addConditional(l *line) {
	l.position = len(ls.conditional[l.key])
	ls.conditional[l.key] = append(ls.conditional[l.key], l)
}

func (ls *lines) removeConditional(l *line) {
	all := ls.conditional[l.key]
	last := len(all) - 1
	if last == 0 {
		delete(ls.conditional, l.key)
		return
	}
	all[l.position], all[last].position = all[last], l.position
	ls.conditional[l.key] = slices.Delete(all, last, last+1)
}
