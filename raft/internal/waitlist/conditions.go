package waitlist

import "slices"

// A Conditional [Machine] has waiters with [message.Wait.Conditions]. Such a key has a line for each condition.
type Conditional interface {
	// Available returns how many of the waiters with a condition should send their commands, up to limit. A greater
	// number means all of them, in any order, because none takes anything from the others.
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
