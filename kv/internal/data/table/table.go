package table

import (
	"github.com/google/btree"

	"github.com/understudy-kv/understudy/kv/internal/data/mix"
)

const (
	degree      = 64  // half the fan-out of the tree
	pageRecords = 146 // this many records fill 8 KiB, one of Go's size classes
	fewRecords  = 127 // a table this small is not worth shrinking; this affects which key RANDOMKEY picks
)

// A recordID is the index of a record in its table.
type recordID uint32

// pivot is not a record of the store. It holds the key that the tree is searched for.
const pivot recordID = 0

// An orderItem is a record in the order of keys. Its prefix is split so that the item takes 12 bytes instead of 16.
type orderItem struct {
	high, low uint32
	id        recordID
}

func newOrderItem(id recordID, p prefix) orderItem { return orderItem{uint32(p >> 32), uint32(p), id} }

func (i orderItem) prefix() prefix { return prefix(i.high)<<32 | prefix(i.low) }

// A Table holds records, by key and in the order of their keys. Both indexes hold record numbers instead of pointers.
// So they are small, and the garbage collector skips them and scans only the pages of records. That makes garbage
// collection cheap enough to run often, which keeps the heap close to the size of the data.
type Table struct {
	pages []*[pageRecords]Record
	last  recordID   // the highest ID in the pages that has been used
	peak  recordID   // the highest ID ever used
	free  []recordID // the IDs of deleted records, for reuse; [Table.Compact] has dropped those above last

	deleted int // the number of deletions since [Table.Compact]

	byHash   map[uint32]recordID
	collided map[string]recordID // keys whose hash was already taken when they were added, by chance or on purpose
	order    *btree.BTreeG[orderItem]
	frozen   *btree.BTreeG[orderItem] // order as it was when the snapshot began, without released records; or nil
	snapshot *Snapshot                // the snapshot for which the table is frozen, or nil

	longKeys *btree.BTreeG[longKey] // see position.go; nil until there is one

	unordered []newKey // see [Table.InsertInBulk]
	stems     stems
	ties      int  // comparisons so far in which both items had the same prefix
	ascending bool // a filler is at work, so IDs are in the order of their keys

	deadlines     *btree.BTreeG[Deadline] // the records that expire, or have fields that do: see [Record.Due]
	expiring      int                     // records with an expiry
	bytes         int                     // see [Table.MemoryBytes]
	unstoredBytes int                     // the part of bytes that [Table.StoredBytes] leaves out
	tracked       tally                   // see [Table.Track]
	usage         *usage                  // nil unless its keys may be evicted: see usage.go
}

// New returns an empty table that tracks the given range: see [Table.Track].
func New(tracked Range) *Table {
	t := &Table{pages: []*[pageRecords]Record{{}}, byHash: map[uint32]recordID{}, collided: map[string]recordID{}}
	t.tracked.keys = tracked
	t.order = btree.NewG(degree, t.less)
	t.deadlines = btree.NewG(degree, Deadline.before)
	return t
}

// less is the order of keys.
func (t *Table) less(a, b orderItem) bool {
	if t.ascending {
		return a.id < b.id
	}
	if p, q := t.stems.align(a.prefix(), b.prefix()); p != q {
		return p < q
	}
	if a.prefix() == b.prefix() {
		t.ties++
	}
	return t.at(a.id).Key < t.at(b.id).Key
}

// item returns the search key that finds a record in the ordered index.
func (t *Table) item(id recordID) orderItem {
	p, _ := t.stems.prefixOf(t.at(id).Key)
	return newOrderItem(id, p)
}

// Len returns the number of keys.
func (t *Table) Len() int { return t.order.Len() + len(t.unordered) }

// MemoryBytes returns the sum of [Record.MemoryBytes] over all records.
func (t *Table) MemoryBytes() int { return t.bytes }

// StoredBytes estimates the space that the keys and values take in a snapshot, without their deadlines.
func (t *Table) StoredBytes() int { return t.bytes - t.unstoredBytes }

func (t *Table) at(id recordID) *Record { return &t.pages[id/pageRecords][id%pageRecords] }

// Hash returns the hash by which a table finds a key.
func Hash(key []byte) uint32 { return uint32(mix.Bytes(0, key)) }

// Get returns the record of a key, or nil.
func (t *Table) Get(key []byte) *Record {
	if id, found := t.byHash[Hash(key)]; found && t.at(id).Key == string(key) {
		return t.at(id)
	}
	if id, found := t.collided[string(key)]; found {
		return t.at(id)
	}
	return nil
}

// VisitCandidates visits all keys that have the given [Hash], and a few others, in no particular order.
func (t *Table) VisitCandidates(hash uint32, visit func(key string)) {
	if id, indexed := t.byHash[hash]; indexed {
		visit(t.at(id).Key)
	}
	for key := range t.collided { // any order: the caller is told so
		visit(key)
	}
}

// tiesPerStem is how many ties a search meets among about keysPerStem keys with its own prefix.
const tiesPerStem = 4

// Insert returns an empty record for a key that is absent.
func (t *Table) Insert(key []byte) *Record {
	id, r := t.create(key)
	t.index(id, Hash(key))
	t.addToOrder(t.newKey(id))
	return r
}

func (t *Table) newKey(id recordID) newKey {
	p, extensible := t.stems.prefixOf(t.at(id).Key)
	return newKey{newOrderItem(id, p), extensible}
}

func (t *Table) addToOrder(k newKey) {
	before := t.ties
	t.order.ReplaceOrInsert(k.orderItem)
	if k.extensible && t.ties-before >= tiesPerStem {
		t.addStem(k.orderItem)
	}
}

// addStem makes the prefix of an item a stem, and gives its neighbors their longer prefixes. Most later searches in the
// stem would otherwise have to read some of their keys.
func (t *Table) addStem(at orderItem) {
	if !t.stems.add(at.prefix(), t.Len()) {
		return
	}
	ids := make([]recordID, 0, 4*keysPerStem)
	collect := func(item orderItem) bool {
		shares := item.prefix() == at.prefix() && len(ids) < cap(ids)
		if shares {
			ids = append(ids, item.id)
		}
		return shares
	}
	t.order.DescendLessOrEqual(at, collect)
	t.order.AscendGreaterOrEqual(at, collect)
	t.prefetchRecords(ids, 0)
	for _, id := range ids {
		t.order.ReplaceOrInsert(t.item(id))
	}
}

// create returns an empty record that is in neither index yet.
func (t *Table) create(key []byte) (recordID, *Record) {
	id := t.allocate()
	r := t.at(id)
	r.Key = string(key)
	if r.hasLongKey() {
		t.addLongKey(r)
	}
	t.count(r, 1)
	return id, r
}

func (t *Table) index(id recordID, hash uint32) {
	if _, taken := t.byHash[hash]; taken {
		t.collided[t.at(id).Key] = id
	} else {
		t.byHash[hash] = id
	}
}

// Update sets a record's value and expiry.
func (t *Table) Update(r *Record, v Value, expires int64) {
	was, due := r.Due(), earlier(expires, v.fieldDeadlines().first)
	if was != due && was != 0 {
		t.deadlines.Delete(Deadline{was, r})
	}
	if was != due && due != 0 {
		t.deadlines.ReplaceOrInsert(Deadline{due, r})
	}
	t.expiring += int(min(expires, 1) - min(r.Expires, 1))
	w := t.beginWrite(r)
	t.count(r, -1)
	r.Value, r.Expires = v, expires
	t.count(r, 1)
	t.endWrite(w)
}

// Overwrite writes a copy of b at a position of a record's string. A string that is too short grows, and is padded with
// zeros up to that position.
func (t *Table) Overwrite(r *Record, at int, b []byte) {
	w, before := t.beginWrite(r), r.Value.Len()
	r.Value.overwrite(at, b)
	t.countGrowth(r, r.Value.Len()-before)
	t.endWrite(w)
}

// Append appends a copy of b to a record's string, and reserves space for more bytes that are expected to follow.
func (t *Table) Append(r *Record, b []byte, more int) {
	w := t.beginWrite(r)
	r.Value.append(b, more)
	t.countGrowth(r, len(b))
	t.endWrite(w)
}

func (t *Table) countGrowth(r *Record, bytes int) {
	t.bytes += bytes
	if t.tracked.covers(r) {
		t.tracked.bytes += bytes
	}
}

// count adds the sizes of a record to the table's totals, or subtracts them if sign is -1.
func (t *Table) count(r *Record, sign int) {
	t.bytes += sign * r.MemoryBytes()
	t.unstoredBytes += sign * r.unstoredBytes()
	if t.tracked.covers(r) {
		t.tracked.count(r, sign)
	}
}

// Pick returns a random record of a table that is not empty. If nearly all slots are free, it may fall back to the
// first key.
func (t *Table) Pick(seed uint64) *Record {
	for i := range uint64(4 * fewRecords) {
		if r := t.at(recordID(1 + mix.Word(seed, i)%uint64(t.last))); r.Version != 0 && t.Get([]byte(r.Key)) == r {
			return r
		}
	}
	t.completeOrder()
	first, _ := t.order.Min()
	return t.at(first.id)
}

func (t *Table) allocate() (id recordID) {
	for n := len(t.free); n > 0; n-- {
		id, t.free = t.free[n-1], t.free[:n-1]
		if id <= t.last {
			return id
		}
	}
	if t.last++; t.last == pivot {
		panic("kv: a partition has 2^32 keys")
	}
	if t.last%pageRecords == 0 {
		t.pages = append(t.pages, new([pageRecords]Record))
	}
	t.peak = max(t.peak, t.last)
	return t.last
}

// Delete removes a key that is present.
func (t *Table) Delete(key []byte) {
	t.completeOrder()
	id, collided := t.collided[string(key)]
	if collided {
		delete(t.collided, string(key))
	} else {
		hash := Hash(key)
		id = t.byHash[hash]
		delete(t.byHash, hash)
	}
	item := t.item(id)
	t.order.Delete(item)
	t.deleted++
	r := t.at(id)
	t.count(r, -1)
	if r.hasLongKey() {
		t.removeLongKey(r)
	}
	if t.usage != nil {
		t.usage.remove(id, r)
	}
	if r.Due() != 0 {
		t.removeDeadline(Deadline{r.Due(), r})
		t.expiring -= int(min(r.Expires, 1))
	}
	if t.frozen != nil && !t.snapshot.passed {
		if same, _ := t.frozen.Get(item); same.id == id {
			t.snapshot.held.ReplaceOrInsert(item)
			t.snapshot.hold(r)
			return
		}
	}
	t.release(id)
}

func (t *Table) release(id recordID) {
	*t.at(id) = Record{}
	t.free = append(t.free, id)
}

// Ascend visits the records from a key on, until visit returns false. visit may call Get, but no other method of the
// table.
func (t *Table) Ascend(from string, visit func(*Record) bool) {
	t.completeOrder()
	t.walk(t.order, from, visit)
}

func (t *Table) walk(order *btree.BTreeG[orderItem], from string, visit func(*Record) bool) {
	t.at(pivot).Key = from
	var scratch [PrefetchKeys]recordID
	waiting, more := scratch[:0], true
	visitWaiting := func() {
		t.prefetchRecords(waiting, prefetchBytes)
		for _, id := range waiting {
			more = more && visit(t.at(id))
		}
		waiting = scratch[:0]
		// The tree compares with the pivot in every node that it enters. If visit has suspended its job, a snapshot may have
		// walked the table meanwhile.
		t.at(pivot).Key = from
	}
	order.AscendGreaterOrEqual(t.item(pivot), func(item orderItem) bool {
		waiting = append(waiting, item.id)
		if len(waiting) == len(scratch) {
			visitWaiting()
		}
		return more
	})
	visitWaiting()
}
