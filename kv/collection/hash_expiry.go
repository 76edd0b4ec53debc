package collection

import (
	"encoding/binary"
	"iter"
	"math"
)

// deadlines holds the fields of a hash that expire. A deadline is the last millisecond of Unix time in which the
// field is present. An expired field stays until it is removed, and a view of the hash hides it: see [Hash.AsOf].
type deadlines struct {
	byName table // the values are the deadlines
	byTime tree  // the keys are the deadlines

	now     int64 // the time of a view
	expired int   // the number of fields that a view hides; they come first in byTime
}

const deadlineBytes = 8

func encodeNumber(n int64) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 0, deadlineBytes), uint64(n))
}

func decodeNumber[S string | []byte](s S) int64 { return int64(binary.BigEndian.Uint64([]byte(s))) }

// derive returns new deadlines whose trees are the result of applying f to the trees of d. The receiver may be nil.
func (d *deadlines) derive(f func(*tree) tree) *deadlines {
	if d == nil {
		return nil
	}
	return &deadlines{table{f(&d.byName.tree)}, f(&d.byTime), d.now, d.expired}
}

// of returns the deadline of a field, or zero.
func (d *deadlines) of(field []byte) int64 {
	if d != nil {
		if value, found := d.byName.get(field); found {
			return decodeNumber(value)
		}
	}
	return 0
}

// hides reports whether a view hides a field.
func (d *deadlines) hides(field []byte) bool {
	if d == nil || d.expired == 0 {
		return false
	}
	at := d.of(field)
	return at != 0 && at < d.now
}

// AsOf returns a view of h in which the fields with a deadline before now are absent. It takes O(log n) and shares
// the memory of h, so an [Edit] of the view may overwrite h. The view of time zero hides nothing.
//
// Bytes counts hidden fields, and so do the methods that work by position. Call those on [Pacer.Unexpired].
func (h *Hash) AsOf(now int64) *Hash {
	if d := h.deadlines; d == nil || (d.now == 0 && h.FirstDeadline() >= now) {
		return h
	}
	view := *h.deadlines
	view.now = now
	view.expired, _, _ = view.byTime.find(uint64(now), nil)
	return &Hash{table: h.table, deadlines: &view}
}

// Expired returns how many fields a view hides.
func (h *Hash) Expired() int {
	if h.deadlines == nil {
		return 0
	}
	return h.deadlines.expired
}

// FirstDeadline returns the earliest deadline, even if a view hides its field, or zero if no field expires.
func (h *Hash) FirstDeadline() int64 {
	if h.deadlines == nil {
		return 0
	}
	return int64(h.deadlines.byTime.root.key)
}

// FirstVisibleDeadline returns the earliest deadline among the fields that a view shows, or zero if none expires.
func (h *Hash) FirstVisibleDeadline() (at int64) {
	if d := h.deadlines; d != nil {
		d.byTime.root.ascend(d.expired, func(e element) bool {
			at = int64(e.key)
			return false
		})
	}
	return at
}

// FinalDeadline returns the deadline after which the hash is empty, or zero if a field never expires.
func (h *Hash) FinalDeadline() int64 {
	if h.deadlines == nil || h.deadlines.byTime.Len() < h.table.Len() {
		return 0
	}
	var last element
	h.deadlines.byTime.root.ascend(h.table.Len()-1, func(e element) bool {
		last = e
		return false
	})
	return int64(last.key)
}

// Deadline returns the deadline of a field that is present, or zero.
func (h *Hash) Deadline(field []byte) int64 { return h.deadlines.of(field) }

// SetDeadline changes the deadline of a field that is present. Zero removes the deadline. Any other must not be
// before the time of a view, and must be below 2^53.
func (h *Hash) SetDeadline(field []byte, at int64) {
	h.removeDeadline(field)
	if at == 0 {
		return
	}
	if h.deadlines == nil {
		h.makeTable()
		h.deadlines = new(deadlines)
	}
	h.deadlines.byName.put(hashOf(field), field, encodeNumber(at))
	h.deadlines.byTime.put(uint64(at), field, nil)
}

// removeDeadline removes a field's deadline, and reports whether the field had expired.
func (h *Hash) removeDeadline(field []byte) (hidden bool) {
	d := h.deadlines
	if d == nil {
		return false
	}
	value, found := d.byName.remove(hashOf(field), field)
	if !found {
		return false
	}
	at := decodeNumber(value)
	d.byTime.remove(uint64(at), field)
	if d.byTime.Len() == 0 {
		h.deadlines = nil
	}
	if at < d.now {
		d.expired--
	}
	return at < d.now
}

// WithoutExpired returns a copy of a view from which up to limit expired fields are removed, the oldest first.
func (h *Hash) WithoutExpired(limit int) *Hash {
	rest, n := h.Clone(), min(limit, h.Expired())
	if n == 0 {
		return rest
	}
	d := rest.deadlines
	for field := range h.deadlines.first(n) {
		rest.table.Delete(field)
		d.byName.Delete(field)
	}
	d.expired -= n
	d.byTime.RemoveRange(0, n)
	if d.byTime.Len() == 0 {
		rest.deadlines = nil
	}
	return rest
}

// first yields the n fields that expire first.
func (d *deadlines) first(n int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for field := range d.byTime.Elements(0) {
			if n--; n < 0 || !yield([]byte(field)) {
				return
			}
		}
	}
}

// Unexpired returns the fields that a view shows, as a hash without deadlines. Its work is in proportion to the
// number of hidden fields.
func (p Pacer) Unexpired(view *Hash) *Hash {
	const removalCost, lookupCost = 64, 8 // relative costs, in the unit that a Pacer counts
	rest := &Hash{table: table{tree{root: view.root}}, listed: view.listed}
	if view.Expired() == 0 {
		return rest
	}
	if view.Expired()*removalCost < view.table.Len()*lookupCost {
		for field := range view.deadlines.first(view.Expired()) {
			p.steps(removalCost)
			rest.Delete(field)
		}
		return rest
	}
	var b builder
	view.root.ascend(0, func(e element) bool {
		p.steps(lookupCost)
		if !view.deadlines.hides([]byte(e.name)) {
			b.add(e)
		}
		return true
	})
	return &Hash{table: table{b.finish()}}
}

func (p Pacer) steps(n int) {
	if p != nil {
		p(n)
	}
}

// ExpiringHashType stands for a hash with deadlines in a snapshot. The hash itself has [HashType].
const ExpiringHashType Type = 6

// Encoded returns the type and the elements that a snapshot holds for c, and from which a [Loader] rebuilds it.
// That is c itself unless it is a hash with deadlines. The result is only for reading.
func Encoded(c Collection) Collection {
	if h, ok := c.(*Hash); ok && h.deadlines != nil {
		return encodedHash{h}
	}
	return c
}

// An encodedHash consists of a nameless element with the number of fields, the fields, and then the names of the
// fields that expire with their deadlines, the earliest first. Numbers have eight bytes.
type encodedHash struct{ *Hash }

func (encodedHash) Type() Type { return ExpiringHashType }

func (h encodedHash) Len() int { return 1 + h.table.Len() + h.deadlines.byTime.Len() }

func (h encodedHash) Elements(from int) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		fields := h.table.Len()
		_ = (from > 0 || yield("", string(encodeNumber(int64(fields))))) &&
			h.each(min(max(from-1, 0), fields), yield) &&
			h.deadlines.byTime.root.ascend(max(from-1-fields, 0), func(e element) bool {
				return yield(e.name, string(encodeNumber(int64(e.key))))
			})
	}
}

// A hashLoader rebuilds a hash from the elements of an encodedHash.
type hashLoader struct {
	missing int // the number of fields still to load; zero before the first element
	fields  Loader
	hash    *Hash // once all fields have arrived
}

func (l *hashLoader) add(name, value []byte) bool {
	switch {
	case l.missing > 0:
		ok := l.fields.Add(name, value)
		if l.missing--; l.missing == 0 {
			l.hash, _ = l.fields.End().(*Hash)
			return ok && l.hash != nil
		}
		return ok
	case len(value) != deadlineBytes || decodeNumber(value) <= 0 || decodeNumber(value) >= 1<<keyBits:
		return false
	case l.hash == nil:
		l.fields.Begin(HashType)
		l.missing = int(min(decodeNumber(value), math.MaxInt))
		return len(name) == 0
	}
	if l.hash.deadlines == nil {
		l.hash.makeTable()
		l.hash.deadlines = new(deadlines)
	}
	d, at := l.hash.deadlines, uint64(decodeNumber(value))
	_, repeated := d.byName.put(hashOf(name), name, value)
	return !repeated && l.hash.Has(name) && d.byTime.putLast(at, name, pack(at, name, nil))
}

// end returns nil if fields are missing, or if none has a deadline.
func (l *hashLoader) end() Collection {
	if l.hash == nil || l.hash.deadlines == nil {
		return nil
	}
	return l.hash
}
