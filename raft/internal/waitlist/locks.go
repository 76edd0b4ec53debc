package waitlist

import "slices"

// A Locking [Machine] has keys whose content is not known while they are locked, because a change may be committed
// but not applied yet.
type Locking interface {
	IsLocked(key string) bool
}

// isLocked reports whether the key of a line is locked. If so, the line is served again by [List.Unlocked].
func (ls *lines) isLocked(l *line) bool {
	m, ok := ls.machine.(Locking)
	if !ok || !m.IsLocked(l.key) {
		return false
	}
	if !l.locked {
		l.locked, ls.locked = true, append(ls.locked, l)
	}
	return true
}

// Unlocked must be called when no key is locked any more. It serves the lines and answers the new waiters that were
// delayed by a lock.
func (wl *List) Unlocked() Output {
	lines, waiters := wl.locked, wl.behindLocks
	wl.locked, wl.behindLocks = nil, nil
	for _, l := range lines {
		l.locked = false
		wl.serve(nil, l)
	}
	for _, w := range waiters {
		w.behindLock = false
	}
	wl.confirm(waiters)
	return wl.takeOutput()
}

// awaitUnlock delays the answer to a new waiter if one of its keys is locked, and reports whether it did.
func (wl *List) awaitUnlock(w *waiter) bool {
	if !slices.ContainsFunc(w.lines, wl.isLocked) {
		return false
	}
	if !w.behindLock {
		w.behindLock, wl.behindLocks = true, append(wl.behindLocks, w)
	}
	return true
}
