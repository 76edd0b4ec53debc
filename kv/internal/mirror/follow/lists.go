package follow

import (
	"cmp"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/raft/scale"
)

// Lists are the lists of one store. They are not replicated, and nothing that the store computes for an entry depends on them.
type Lists struct {
	scale scale.Percent
	limit int // of all their memory

	all     []*List // ordered by prefix and database, so a list follows the lists whose prefixes begin its prefix
	lastID  uint64
	changed []uint64 // see TakeChanged

	fixedBytes  int            // the memory of the lists without their changes
	userBytes   map[uint64]int // fixedBytes by user
	changeBytes int
}

const (
	// maxChangeBytes limits the memory of a store's changes, and so the time that it takes to merge or to visit them.
	maxChangeBytes = 4 << 20
	// idleSweeps is the number of sweeps that a list outlasts without a read.
	idleSweeps = 3
)

// NewLists returns no lists, which may later take limit bytes.
func NewLists(limit int, p scale.Percent) *Lists {
	return &Lists{scale: p, limit: limit, userBytes: map[uint64]int{}}
}

// Len returns the number of lists.
func (ls *Lists) Len() int { return len(ls.all) }

// Bytes returns their memory.
func (ls *Lists) Bytes() int { return ls.fixedBytes + ls.changeBytes }

// SetLimit changes the limit of their memory. Lists that no longer fit are dropped when they are next read.
func (ls *Lists) SetLimit(bytes int) {
	ls.limit = bytes
	ls.limitChanges()
}

// Open returns the list of a prefix, for a read by a user of the state with the given stamp. It returns nil if there is no memory for the
// list. Half of the memory is kept for changes. Of the other half, a user may take four fifths of what other users have left.
func (ls *Lists) Open(db uint8, prefix string, user, stamp uint64) *List {
	i, found := ls.find(db, prefix)
	bytes, free := listBytes+len(prefix), ls.limit/2-ls.fixedBytes
	switch {
	case found && free >= 0:
		ls.all[i].idle = 0
		return ls.all[i]
	case found:
		excess := ls.all[i]
		ls.dropIf(func(l *List) bool { return l == excess })
		return nil
	case ls.userBytes[user]+bytes > 4*(free-bytes):
		return nil
	}
	ls.lastID++
	l := &List{prefix: prefix, db: db, id: ls.lastID, user: user, since: stamp, lockedAt: stamp}
	ls.all = slices.Insert(ls.all, i, l)
	ls.fixedBytes += bytes
	ls.userBytes[user] += bytes
	ls.link(i)
	for end := i + 1; end < len(ls.all) && strings.HasPrefix(ls.all[end].prefix, prefix); end++ {
		ls.link(end)
	}
	ls.limitChanges()
	return l
}

func (ls *Lists) find(db uint8, prefix string) (position int, found bool) {
	return slices.BinarySearchFunc(ls.all, prefix, func(l *List, prefix string) int {
		return cmp.Or(strings.Compare(l.prefix, prefix), cmp.Compare(l.db, db))
	})
}

// link sets the parent of a list. The earlier lists must have their parents.
func (ls *Lists) link(i int) { ls.all[i].parent = match(ls.all[:i], ls.all[i].prefix) }

// match returns the last of some ordered lists whose prefix begins a key, or nil. The other such lists are its ancestors. After a miss,
// it searches again instead of walking up, because one user's nested prefixes must not slow down the writes of others.
func match(lists []*List, key string) *List {
	for {
		n, _ := slices.BinarySearchFunc(lists, key, func(l *List, key string) int {
			if l.prefix > key {
				return 1
			}
			return -1
		})
		if n == 0 {
			return nil
		}
		l, shared := lists[n-1], 0
		if strings.HasPrefix(key, l.prefix) {
			return l
		}
		if l.parent == nil {
			return nil
		}
		for key[shared] == l.prefix[shared] { // the prefix is below the key, so they differ before either ends
			shared++
		}
		lists, key = lists[:n-1], key[:shared]
	}
}

// Add lists a change that the entry with the given stamp has made. It does not retain key. See [Item.UnchangedUntil].
func (ls *Lists) Add(db uint8, key string, stamp, unchangedUntil uint64) {
	kept := "" // a table's key may share its memory with the value
	for l := match(ls.all, key); l != nil; l = l.parent {
		if l.db != db {
			continue
		}
		ls.wake(l)
		if stamp <= l.since {
			continue
		}
		if kept == "" {
			kept = strings.Clone(key)
		}
		l.changes = append(l.changes, change{kept, stamp, unchangedUntil})
		l.bytes += changeBytes + len(key)
		ls.changeBytes += changeBytes + len(key)
	}
	ls.limitChanges()
}

// limitChanges halves the memory of the changes if it exceeds its limit. It shortens only the longest lists. A user's lists
// share what a single list of another user may keep.
func (ls *Lists) limitChanges() {
	limit := min(max(ls.limit-ls.fixedBytes, 0), ls.scale.Bytes(maxChangeBytes))
	if ls.changeBytes <= limit {
		return
	}
	used := slices.DeleteFunc(slices.Clone(ls.all), func(l *List) bool { return l.bytes == 0 })
	counts := map[uint64]int64{}
	for _, l := range used {
		counts[l.user]++
	}
	perUser := int64(limit/2) * int64(len(used))
	share := func(l *List) int { return int(min(int64(l.bytes), perUser/counts[l.user])) }
	remaining := func() (bytes int) {
		for _, l := range used {
			bytes += share(l)
		}
		return bytes
	}
	for remaining() > limit/2 {
		perUser /= 2
	}
	for _, l := range used {
		if share(l) < l.bytes {
			ls.changeBytes -= l.bytes
			l.shorten(share(l))
			ls.changeBytes += l.bytes
		}
	}
}

// Replace records that the entry with the given stamp has changed all keys of a database.
func (ls *Lists) Replace(db uint8, stamp uint64) {
	for _, l := range ls.all {
		if l.db == db {
			ls.changeBytes -= l.bytes
			l.changes, l.sorted, l.bytes, l.since = nil, 0, 0, stamp
			ls.wake(l)
		}
	}
}

// Lock records that the step with the given stamp may write a key, in any database.
func (ls *Lists) Lock(key string, step uint64) {
	for l := match(ls.all, key); l != nil; l = l.parent {
		l.lockedAt = step
	}
}

// LockAll records that the step with the given stamp may write any key.
func (ls *Lists) LockAll(step uint64) {
	for _, l := range ls.all {
		l.lockedAt = step
	}
}

// WakeAll records that every mirror has something to read, although no key may have changed.
func (ls *Lists) WakeAll() {
	for _, l := range ls.all {
		ls.wake(l)
	}
}

func (ls *Lists) wake(l *List) {
	if l.awaited {
		l.awaited = false
		ls.changed = append(ls.changed, l.id)
	}
}

// TakeChanged returns the IDs of the lists that have changed since a quiet page, and that it has not returned since that page.
func (ls *Lists) TakeChanged() (ids []uint64) {
	ids, ls.changed = ls.changed, nil
	return ids
}

// Sweep drops the lists that nobody has read since the last idleSweeps calls.
func (ls *Lists) Sweep() {
	for _, l := range ls.all {
		l.idle++
	}
	ls.dropIf(func(l *List) bool { return l.idle > idleSweeps })
}

func (ls *Lists) dropIf(isDropped func(*List) bool) {
	ls.all = slices.DeleteFunc(ls.all, func(l *List) bool {
		if !isDropped(l) {
			return false
		}
		ls.wake(l)
		ls.changeBytes -= l.bytes
		ls.fixedBytes -= listBytes + len(l.prefix)
		ls.userBytes[l.user] -= listBytes + len(l.prefix)
		if ls.userBytes[l.user] == 0 {
			delete(ls.userBytes, l.user)
		}
		return true
	})
	for i := range ls.all {
		ls.link(i)
	}
}
