package kv

import "github.com/google/btree"

const (
	degree      = 64  // half the fan-out of the tree
	pageRecords = 146 // this many records fill 8 KiB, one of Go's size classes
	fewRecords  = 127 // a table this small is not worth shrinking; this affects which key RANDOMKEY picks
)

// A record is a key with its current value. It keeps its address until the key is deleted. A [keyspace] changes it.
type record struct {
	key     string
	version uint64
	expires int64 // its last millisecond of Unix time; zero: it never expires
	value   value
}

// frozen returns a copy of r that later changes to r do not affect.
func (r *record) frozen() record { return record{r.key, r.version, r.expires, r.value.frozen()} }

// The memory sizes of a record, its deadline and the body of its collection.
const recordBytes, deadlineBytes, bodyBytes = 96, 32, 48

// memoryBytes estimates the memory that r uses, including its index entries.
func (r *record) memoryBytes() int {
	n := recordBytes + len(r.key) + r.value.len()
	if r.due() != 0 {
		n += deadlineBytes
	}
	if r.value.isCollection() {
		n += bodyBytes + r.value.collectionBytes()
	}
	return n
}

// A deadline is a record's entry in the expiry index.
type deadline struct {
	at     int64
	record *record
}

func (d deadline) before(e deadline) bool {
	return d.at < e.at || (d.at == e.at && d.record.key < e.record.key)
}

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

// A table holds records, by key and in the order of their keys. Both indexes hold numbers in place
// of pointers. So they are small, and the garbage collector skips them and reads the records page
// by page: collections are cheap enough to be frequent, which keeps the heap close to the data.
type table struct {
	pages []*[pageRecords]record
	last  recordID   // the highest ID ever used
	free  []recordID // the IDs of deleted records, for reuse
	held  []recordID // the IDs of deleted records that the frozen index still refers to

	byHash   map[uint32]recordID
	collided map[string]recordID // keys whose hash was already taken when they were added, by chance or on purpose
	order    *btree.BTreeG[orderItem]
	frozen   *btree.BTreeG[orderItem] // order as it was at the call of freeze, or nil
	snapshot *recordSnapshot          // the snapshot for which the table is frozen, or nil

	unordered []newKey // see [table.insertInBulk]
	stems     stems
	ties      int  // comparisons so far in which both items had the same prefix
	ascending bool // a filler is at work, so IDs are in the order of their keys

	deadlines     *btree.BTreeG[deadline] // the records that expire, or have fields that do: see [record.due]
	expiring      int                     // records with an expiry
	bytes         int                     // memoryBytes of all records
	unstoredBytes int                     // the sum over all records
	placed        tally                   // see move_tally.go
}

func newTable() *table {
	t := &table{pages: []*[pageRecords]record{{}}, byHash: map[uint32]recordID{}, collided: map[string]recordID{}}
	t.order = btree.NewG(degree, t.less)
	t.deadlines = btree.NewG(degree, deadline.before)
	return t
}

// less is the order of keys.
func (t *table) less(a, b orderItem) bool {
	if t.ascending {
		return a.id < b.id
	}
	if p, q := t.stems.align(a.prefix(), b.prefix()); p != q {
		return p < q
	}
	if a.prefix() == b.prefix() {
		t.ties++
	}
	return t.at(a.id).key < t.at(b.id).key
}

// item returns the search key that finds a record in the ordered index.
func (t *table) item(id recordID) orderItem {
	p, _ := t.stems.prefixOf(t.at(id).key)
	return newOrderItem(id, p)
}

func (t *table) len() int { return t.order.Len() + len(t.unordered) }

func (t *table) at(id recordID) *record { return &t.pages[id/pageRecords][id%pageRecords] }

func hashKey(key []byte) uint32 { return uint32(mixBytes(0, key)) }

// get returns the record of a key, or nil.
func (t *table) get(key []byte) *record {
	if id, found := t.byHash[hashKey(key)]; found && t.at(id).key == string(key) {
		return t.at(id)
	}
	if id, found := t.collided[string(key)]; found {
		return t.at(id)
	}
	return nil
}

// prefetchKeys is how many keys are prefetched at a time.
const prefetchKeys = 16

// The first prefetchBytes of a value are prefetched. The CPU notices by itself when a copy continues beyond them.
const cacheLineBytes, prefetchBytes = 64, 256

// prefetch loads what some operations will read into the CPU's cache. A lookup misses the cache three times in a row: in
// the index, the record and the key. When each of these steps is taken for all keys in one loop, the CPU waits for
// several of them at a time.
func (t *table) prefetch(ops []Op) {
	hashes := make([]uint32, 0, prefetchKeys)
	for i := range ops[:min(len(ops), prefetchKeys)] {
		if key := ops[i].Key; len(key) > 0 {
			hashes = append(hashes, hashKey(key))
		}
	}
	ids := make([]recordID, 0, prefetchKeys)
	for _, hash := range hashes {
		ids = append(ids, t.byHash[hash])
	}
	valueBytes := 0
	if ops[0].Kind == Get {
		valueBytes = prefetchBytes
	}
	t.prefetchRecords(ids, valueBytes)
}

// tiesPerStem is how many ties a search meets among about keysPerStem keys with its own prefix.
const tiesPerStem = 4

// insert returns an empty record for a key that is absent.
func (t *table) insert(key []byte) *record {
	id, r := t.create(key)
	t.index(id, hashKey(key))
	t.addToOrder(t.newKey(id))
	return r
}

func (t *table) newKey(id recordID) newKey {
	p, extensible := t.stems.prefixOf(t.at(id).key)
	return newKey{newOrderItem(id, p), extensible}
}

func (t *table) addToOrder(k newKey) {
	before := t.ties
	t.order.ReplaceOrInsert(k.orderItem)
	if k.extensible && t.ties-before >= tiesPerStem {
		t.addStem(k.orderItem)
	}
}

// addStem makes the prefix of an item a stem, and gives its neighbors their longer prefixes. Most later searches in the
// stem would otherwise have to read some of their keys.
func (t *table) addStem(at orderItem) {
	if !t.stems.add(at.prefix(), t.len()) {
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
func (t *table) create(key []byte) (recordID, *record) {
	id := t.allocate()
	r := t.at(id)
	r.key = string(key)
	t.count(r, 1)
	return id, r
}

func (t *table) index(id recordID, hash uint32) {
	if _, taken := t.byHash[hash]; taken {
		t.collided[t.at(id).key] = id
	} else {
		t.byHash[hash] = id
	}
}

// A filler adds ascending keys to a new table. It indexes them in batches, so that each index stays in the
// processor's cache while it is written. The table cannot be searched before flush.
type filler struct {
	table   *table
	hashes  []uint32    // the hashes of the table's last records, which are not indexed yet
	items   []orderItem // the order items of the same records
	last    prefix      // the prefix of the last key
	repeats int         // how many keys in a row have had that prefix
}

// fillBatch is how many records a [filler] indexes at once, which takes a few milliseconds.
const fillBatch = 1 << 15

// add returns an empty record for a key above all others.
func (f *filler) add(key []byte) *record {
	if len(f.hashes) == fillBatch {
		f.flush()
	}
	id, r := f.table.create(key)
	f.hashes = append(f.hashes, hashKey(key))
	f.items = append(f.items, newOrderItem(id, f.nextPrefix(r.key)))
	return r
}

// nextPrefix returns the prefix of the key that is being added, and makes it a stem if many keys have had it.
func (f *filler) nextPrefix(key string) prefix {
	p, extensible := f.table.stems.prefixOf(key)
	if p != f.last {
		f.last, f.repeats = p, 0
	}
	f.repeats++
	if extensible && f.repeats >= keysPerStem {
		f.table.stems.add(p, int(f.table.last))
	}
	return p
}

func (f *filler) flush() {
	t := f.table
	for i, hash := range f.hashes {
		t.index(f.items[i].id, hash)
	}
	t.ascending = true
	// Ascending items leave the tree's nodes half full. Every second item therefore waits, and then fills a gap.
	for first := range 2 {
		for i := first; i < len(f.items); i += 2 {
			t.order.ReplaceOrInsert(f.items[i])
		}
	}
	t.ascending = false
	f.hashes, f.items = f.hashes[:0], f.items[:0]
}

// update sets a record's value and expiry.
func (t *table) update(r *record, v value, expires int64) {
	was, due := r.due(), earlier(expires, v.fieldDeadlines().first)
	if was != due && was != 0 {
		t.deadlines.Delete(deadline{was, r})
	}
	if was != due && due != 0 {
		t.deadlines.ReplaceOrInsert(deadline{due, r})
	}
	t.expiring += int(min(expires, 1) - min(r.expires, 1))
	t.count(r, -1)
	r.value, r.expires = v, expires
	t.count(r, 1)
}

// count adds the sizes of a record to the table's totals, or subtracts them if sign is -1.
func (t *table) count(r *record, sign int) {
	t.bytes += sign * r.memoryBytes()
	t.unstoredBytes += sign * r.unstoredBytes()
	if t.placed.keys.Until != "" && t.placed.covers(r) {
		t.placed.count(r, sign)
	}
}

// pick returns a random record of a table that is not empty. If nearly all slots are free, it may fall back to the
// first key.
func (t *table) pick(seed uint64) *record {
	for i := range uint64(4 * fewRecords) {
		if r := t.at(recordID(1 + mix(seed, i)%uint64(t.last))); r.version != 0 && t.get([]byte(r.key)) == r {
			return r
		}
	}
	t.completeOrder()
	first, _ := t.order.Min()
	return t.at(first.id)
}

func (t *table) allocate() (id recordID) {
	if n := len(t.free); n > 0 {
		id, t.free = t.free[n-1], t.free[:n-1]
		return id
	}
	if t.last++; t.last == pivot {
		panic("kv: a partition has 2^32 keys")
	}
	if t.last%pageRecords == 0 {
		t.pages = append(t.pages, new([pageRecords]record))
	}
	return t.last
}

// delete removes a key that is present.
func (t *table) delete(key []byte) {
	t.completeOrder()
	id, collided := t.collided[string(key)]
	if collided {
		delete(t.collided, string(key))
	} else {
		hash := hashKey(key)
		id = t.byHash[hash]
		delete(t.byHash, hash)
	}
	item := t.item(id)
	t.order.Delete(item)
	r := t.at(id)
	t.count(r, -1)
	if r.due() != 0 {
		t.deadlines.Delete(deadline{r.due(), r})
		t.expiring -= int(min(r.expires, 1))
	}
	if t.frozen != nil {
		if same, _ := t.frozen.Get(item); same.id == id {
			t.held = append(t.held, id)
			return
		}
	}
	t.release(id)
}

func (t *table) release(id recordID) {
	*t.at(id) = record{}
	t.free = append(t.free, id)
}

// ascend visits the records from a key on, until visit returns false. visit may call get, but no other method of the
// table.
func (t *table) ascend(from string, visit func(*record) bool) {
	t.completeOrder()
	t.walk(t.order, from, visit)
}

// ascendFrozen is ascend for the records that existed when freeze was called.
func (t *table) ascendFrozen(from string, visit func(*record) bool) { t.walk(t.frozen, from, visit) }

func (t *table) walk(order *btree.BTreeG[orderItem], from string, visit func(*record) bool) {
	t.at(pivot).key = from
	var room [prefetchKeys]recordID
	waiting, more := room[:0], true
	visitWaiting := func() {
		t.prefetchRecords(waiting, prefetchBytes)
		for _, id := range waiting {
			more = more && visit(t.at(id))
		}
		waiting = room[:0]
		// The tree compares with the pivot in every node that it enters. If visit has suspended its job, a snapshot may have
		// walked the table meanwhile.
		t.at(pivot).key = from
	}
	order.AscendGreaterOrEqual(t.item(pivot), func(item orderItem) bool {
		waiting = append(waiting, item.id)
		if len(waiting) == len(room) {
			visitWaiting()
		}
		return more
	})
	visitWaiting()
}

// prefetchRecords is [table.prefetch] for records with their keys and the first bytes of their values. The result only
// keeps the compiler from removing the loads.
//
//go:noinline
func (t *table) prefetchRecords(ids []recordID, valueBytes int) (sum byte) {
	for _, id := range ids {
		r := t.at(id)
		sum += byte(len(r.key) + r.value.last.Len()) // most records lie in two cache lines
	}
	for _, id := range ids {
		r := t.at(id)
		if len(r.key) > 0 {
			sum += r.key[0]
		}
		last := r.value.last.Slice()
		for i := 0; i < min(len(last), valueBytes); i += cacheLineBytes {
			sum += last[i]
		}
	}
	return sum
}

// freeze captures the current set of records in constant time. Until thaw they keep their addresses, even if they are
// deleted.
func (t *table) freeze() {
	t.completeOrder()
	t.frozen = t.order.Clone()
}

func (t *table) thaw() {
	for _, id := range t.held {
		t.release(id)
	}
	t.frozen, t.held, t.snapshot = nil, nil, nil
}
