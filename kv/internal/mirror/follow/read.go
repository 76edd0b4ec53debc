package follow

import (
	"slices"

	"github.com/understudy-kv/understudy/raft/scale"
)

// A State is the database of a list, between two entries.
type State interface {
	// Item returns the item of a key, without its UnchangedUntil.
	Item(key string) Item
	// Ascend visits the items of the stored keys from a key on, in their order, while they have a prefix. Some may be [Absent].
	Ascend(from, prefix string, visit func(Item) bool)
}

// pageBytes is the usual limit of a page's items.
const pageBytes = 256 << 10

// A pageWriter fills a page.
type pageWriter struct {
	Page
	bytes  int
	visits int
}

// fits counts an item toward a limit, or reports false if the item would exceed it. It accepts any item while the page has
// only the bytes from.
func (w *pageWriter) fits(it *Item, from, limit int) bool {
	if w.bytes > from && w.bytes+it.bytes() > limit {
		return false
	}
	w.bytes += it.bytes()
	return true
}

// Read returns the page that follows an encoded cursor in the state with the given stamp, without its Layout and Time. It also
// returns how many changes and keys it has visited.
func (l *List) Read(encoded []byte, state State, stamp uint64, p scale.Percent) (page Page, visits int) {
	var w pageWriter
	c, ok := decodeCursor(encoded, l.prefix)
	if !ok || c.stamp > stamp || !l.reaches(&c) {
		w.Reset, c = true, cursor{stamp: stamp, isLoading: true, nextScanned: l.prefix}
	}
	limit := p.Bytes(pageBytes)
	if c.isBehind { // a page is complete only if it holds all changes of a round trip, which may include the longest value
		limit = p.Bytes(MaxValueBytes) + 2*limit
	}
	if w.addChanges(l.after(&c), &c, state, limit) {
		c.stamp, c.isBehind = stamp, false
	}
	if c.isLoading && !c.isBehind { // the scan advances however many keys change
		w.addScanned(l.prefix, &c, state, max(p.Bytes(pageBytes), w.bytes+p.Bytes(pageBytes)/4))
	}
	w.Cursor, w.Complete = c.encode(l.prefix), !c.isLoading && !c.isBehind
	w.Quiet = w.Complete && !w.Reset && len(w.Items) == 0
	l.awaited = l.awaited || w.Quiet
	return w.Page, w.visits
}

// ExpectedBytes returns the usual length of a full page if the page after a cursor is likely to be full, and otherwise zero.
func (ls *Lists) ExpectedBytes(db uint8, prefix string, encoded []byte) int {
	c, ok := decodeCursor(encoded, prefix)
	if i, found := ls.find(db, prefix); ok && !c.isLoading && !c.isBehind && (!found || ls.all[i].reaches(&c)) {
		return 0
	}
	return ls.scale.Bytes(pageBytes)
}

// addChanges adds the changed keys that the scan has passed, and reports whether all fit. Otherwise it moves the cursor to the last one.
func (w *pageWriter) addChanges(changes []change, c *cursor, state State, limit int) bool {
	expected := min(len(changes), 256)
	added := make(map[string]bool, expected)
	w.Items = slices.Grow(w.Items, expected)
	for i, e := range changes {
		w.visits++
		if (c.isLoading && e.key >= c.nextScanned) || added[e.key] {
			continue
		}
		it := state.Item(e.key)
		if !w.fits(&it, 0, limit) {
			c.isBehind, c.stamp, c.lastChanged = true, changes[i-1].stamp, changes[i-1].key
			return false
		}
		if !c.isLoading && !c.isBehind { // other cursors do not stand for a state
			it.UnchangedUntil = e.unchangedUntil
		}
		w.Items, added[e.key] = append(w.Items, it), true
	}
	return true
}

// addScanned continues the scan of a load. Expired keys count toward the limit, but are left out.
func (w *pageWriter) addScanned(prefix string, c *cursor, state State, limit int) {
	from := w.bytes
	c.isLoading = false
	state.Ascend(c.nextScanned, prefix, func(it Item) bool {
		w.visits++
		if !w.fits(&it, from, limit) {
			c.isLoading, c.nextScanned = true, string(it.Key)
			return false
		}
		if it.Content != Absent {
			w.Items = append(w.Items, it)
		}
		return true
	})
}
