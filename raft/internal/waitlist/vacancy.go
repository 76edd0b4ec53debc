package waitlist

import "slices"

// A waiter of type zero waits until its key is absent, in order to create it. That is how clients queue for a lock. The line treats
// an absent key as a key with one element, the vacancy, so only the first waiter gets a turn.

// maxSilentTurnSweeps replaces maxSilentSweeps for a client whose turn at a vacancy has come. It is shorter because that client
// holds up every other waiter of the key. A client that is still alive loses only that turn, and joins again with its place.
const maxSilentTurnSweeps = 1

func (l *line) awaitsVacancy() bool { return l.kind == 0 }

// AwaitsVacancy reports whether some waiter needs its key to be removed, for example by expiry.
func (wl *List) AwaitsVacancy() bool { return wl.vacancyLines > 0 }

// sweepVacancies serves the lines whose keys have expired. The machine reports such a key only when it removes it, which takes
// long if many other keys have expired before it.
func (ls *lines) sweepVacancies() {
	if ls.vacancyLines == 0 {
		return
	}
	var keys []string
	for k, l := range ls.byKey { // any order: they are sorted next
		if l.awaitsVacancy() && l.standing.Len() > 0 && ls.hasUnreservedVacancy(l) {
			keys = append(keys, k.key)
		}
	}
	slices.Sort(keys)
	for _, key := range keys {
		ls.serve(nil, ls.byKey[lineKey{key: key}])
	}
}

// hasUnreservedVacancy changes nothing, unlike [lines.hasUnreserved].
func (ls *lines) hasUnreservedVacancy(l *line) bool {
	if l.promised > 0 || ls.halfApplied() {
		return false
	}
	kind, _ := ls.machine.Peek(l.key)
	return kind == 0
}
