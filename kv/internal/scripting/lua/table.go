package lua

// A table keeps the values of the keys 1 to len(array) in an array, and other keys in the order of their insertion.
// The array doubles and may hold nils, as in the reference implementation, so that the length of a table with holes
// is usually the same.
type table struct {
	array []value
	// A removed entry keeps its key, so that a traversal can continue from it.
	entries []entry
	index   *index // nil up to searchedEntries
	meta    *table
	// charged is the capacity of entries that counts against the memory limit.
	charged  int32
	mark     uint32 // see [measurement]
	readonly bool
	// indexed is set once the table is charged for an index, which may be long before it needs one.
	indexed bool
	// hasNumbers is set if the table is indexed and the key of an entry is a number.
	hasNumbers bool
}

type entry struct{ key, value value }

// An index finds the positions of entries. Go seeds its maps at random, so a script cannot provoke collisions.
type index struct {
	strings map[string]int32
	numbers map[float64]int32
	others  map[any]int32
}

const (
	entryBytes = 2 * valueBytes
	indexBytes = 40 // for each entry
	// A table with more than linearEntries is charged for an index, and one with more than searchedEntries has one.
	linearEntries   = 8
	searchedEntries = 16
	// A table with more entries misses the processor's caches.
	cachedEntries = 1 << 14
)

func (m *Machine) newTable(items, entries int) *table {
	m.allocate(tableBytes)
	t := m.emptyTable()
	t.charged = int32(entries)
	if items > 0 {
		m.allocateEach(items, valueBytes)
		t.array = resized(t.array, items)
	}
	if entries > 0 {
		m.allocateEach(entries, entryBytes)
		t.entries = resized(t.entries, entries)[:0]
	}
	return t
}

// arraySlot returns the place of a key in the array, or nil.
func (t *table) arraySlot(key value) *value {
	if key.n >= 1 && key.n <= float64(len(t.array)) {
		if i := int(key.n); float64(i) == key.n {
			return &t.array[i-1]
		}
	}
	return nil
}

// findString returns the position of an entry, or -1.
func (t *table) findString(key string) int {
	if t.index != nil {
		return int(t.index.strings[key]) - 1
	}
	for i := range t.entries {
		if s, ok := t.entries[i].key.p.(*string); ok && *s == key {
			return i
		}
	}
	return -1
}

// find returns the position of an entry, or -1.
func (m *Machine) find(t *table, key value) int {
	if len(t.entries) == 0 {
		return -1
	}
	m.steps += 2
	if len(t.entries) > cachedEntries {
		m.steps += 16
	}
	if s, ok := key.asString(); ok {
		m.scanned(len(s) * min(len(t.entries), linearEntries) / 2)
		return t.findString(s)
	}
	switch {
	case t.index == nil:
		for i := range t.entries {
			if k := &t.entries[i].key; k.n == key.n && k.p == key.p {
				return i
			}
		}
		return -1
	case key.isNumber():
		return int(t.index.numbers[key.n]) - 1
	}
	return int(t.index.others[key.p]) - 1
}

// get reads a table without metamethods.
func (m *Machine) get(t *table, key value) value {
	if slot := t.arraySlot(key); slot != nil {
		return *slot
	}
	return m.getEntry(t, key)
}

// getEntry is like get, for a key that is not in the array.
func (m *Machine) getEntry(t *table, key value) value {
	if i := m.find(t, key); i >= 0 {
		return t.entries[i].value
	}
	return value{}
}

func (m *Machine) item(t *table, i int) value { return m.get(t, integer(i)) }

// field is like get, for a short string key.
func (m *Machine) field(t *table, name string) value {
	m.steps++
	return t.field(name)
}

func (t *table) field(name string) value {
	if i := t.findString(name); i >= 0 {
		return t.entries[i].value
	}
	return value{}
}

const readonlyMessage = "Attempt to modify a readonly table"

// set writes a table without metamethods.
func (m *Machine) set(t *table, key, v value) {
	if t.readonly {
		m.failHere(readonlyMessage)
	}
	if slot := t.arraySlot(key); slot != nil {
		*slot = v
		return
	}
	i := m.find(t, key)
	switch {
	case i >= 0 && !t.entries[i].value.isNil():
		t.entries[i].value = v
	case v.isNil():
		m.checkKey(key)
	case key.n == float64(len(t.array)+1):
		m.growArray(t, max(1, 2*len(t.array)))
		*t.arraySlot(key) = v
	case i >= 0:
		t.entries[i].value = v
	default:
		m.checkKey(key)
		m.insert(t, key, v)
	}
}

func (m *Machine) setItem(t *table, i int, v value) { m.set(t, integer(i), v) }

func (m *Machine) checkKey(key value) {
	switch {
	case key.isNil():
		m.failHere("table index is nil")
	case key.n != key.n:
		m.failHere("table index is NaN")
	}
}

// growArray extends the array, and moves the entries that now belong there.
func (m *Machine) growArray(t *table, size int) {
	old := len(t.array)
	m.allocateEach(size-old, valueBytes)
	if size > cap(t.array) {
		t.array = enlarged(m, t.array, max(size, 4))
	}
	t.array = t.array[:size]
	if len(t.entries) == 0 || (t.indexed && !t.hasNumbers) {
		return
	}
	for i := old; i < size; i++ {
		m.step(1)
		if at := m.find(t, integer(i+1)); at >= 0 {
			t.array[i], t.entries[at].value = t.entries[at].value, value{}
		}
	}
}

func (m *Machine) insert(t *table, key, v value) {
	if len(t.entries) == int(t.charged) {
		m.growEntries(t)
	}
	t.entries = append(t.entries, entry{key, v})
	switch {
	case t.indexed:
		m.allocate(indexBytes)
		t.indexLast()
	case len(t.entries) > linearEntries:
		m.allocateEach(len(t.entries), indexBytes)
		m.reindex(t)
	}
}

// growEntries drops the removed entries if they are the majority, and otherwise doubles the capacity.
func (m *Machine) growEntries(t *table) {
	live := 0
	for i := range t.entries {
		m.step(1)
		if !t.entries[i].value.isNil() {
			live++
		}
	}
	if 2*live >= len(t.entries) {
		capacity := max(2*len(t.entries), 2)
		m.allocateEach(capacity-int(t.charged), entryBytes)
		if capacity > cap(t.entries) {
			t.entries = enlarged(m, t.entries, capacity)
		}
		t.charged = int32(capacity)
		return
	}
	kept := t.entries[:0]
	for _, e := range t.entries {
		m.step(1)
		if !e.value.isNil() {
			kept = append(kept, e)
		}
	}
	clear(t.entries[live:])
	t.entries = kept
	if t.indexed {
		m.reindex(t)
	}
}

func (m *Machine) reindex(t *table) {
	t.index, t.indexed, t.hasNumbers = nil, true, false
	if len(t.entries) > searchedEntries {
		t.index = new(index)
	}
	for i, e := range t.entries {
		s, _ := e.key.asString()
		m.step(10 + len(s)/bytesPerStep)
		t.hasNumbers = t.hasNumbers || e.key.isNumber()
		if t.index != nil {
			t.index.add(e.key, i+1)
		}
	}
}

// indexLast makes the index cover an entry that has just been appended.
func (t *table) indexLast() {
	key := t.entries[len(t.entries)-1].key
	t.hasNumbers = t.hasNumbers || key.isNumber()
	switch {
	case t.index != nil:
		t.index.add(key, len(t.entries))
	case len(t.entries) > searchedEntries:
		t.index = new(index)
		for i, e := range t.entries {
			t.index.add(e.key, i+1)
		}
	}
}

// add records a position, counted from 1.
func (x *index) add(key value, position int) {
	switch p := key.p.(type) {
	case *string:
		put(&x.strings, *p, position)
	case numeric:
		put(&x.numbers, key.n, position)
	default:
		put(&x.others, p, position)
	}
}

func put[K comparable](positions *map[K]int32, key K, position int) {
	if *positions == nil {
		*positions = map[K]int32{}
	}
	(*positions)[key] = int32(position)
}

// length returns a border: an index that is 0 or has a value, and whose successor has none.
func (m *Machine) length(t *table) int {
	low, high := 0, len(t.array)
	if high > 0 && t.array[high-1].isNil() {
		for high-low > 1 {
			m.steps++
			if middle := (low + high) / 2; t.array[middle-1].isNil() {
				high = middle
			} else {
				low = middle
			}
		}
		return low
	}
	for low, high = high, high+1; !m.item(t, high).isNil(); low, high = high, 2*high {
		if high > MaxMemoryBytes { // the table has holes, and doubling would overflow
			for low = 0; !m.item(t, low+1).isNil(); low++ {
				m.step(1)
			}
			return low
		}
	}
	for high-low > 1 {
		if middle := (low + high) / 2; m.item(t, middle).isNil() {
			high = middle
		} else {
			low = middle
		}
	}
	return low
}

// entryFrom returns the first entry at or after a position of a traversal, and the position after that entry. The
// positions of the array come first. At the end, the key is nil.
func (m *Machine) entryFrom(t *table, position int) (entry, int) {
	for ; position < len(t.array); position++ {
		m.step(1)
		if !t.array[position].isNil() {
			return entry{integer(position + 1), t.array[position]}, position + 1
		}
	}
	for ; position-len(t.array) < len(t.entries); position++ {
		m.step(1)
		if !t.entries[position-len(t.array)].value.isNil() {
			return t.entries[position-len(t.array)], position + 1
		}
	}
	return entry{}, position
}

// all iterates over the entries of a table.
func (m *Machine) all(t *table) func(yield func(key, v value) bool) {
	return func(yield func(key, v value) bool) {
		for e, at := m.entryFrom(t, 0); !e.key.isNil() && yield(e.key, e.value); {
			e, at = m.entryFrom(t, at)
		}
	}
}

// next returns the entry that follows a key.
func (m *Machine) next(t *table, key value) entry {
	position := 0
	if t.arraySlot(key) != nil {
		position = int(key.n)
	} else if !key.isNil() {
		i := m.find(t, key)
		if i < 0 {
			m.failHere("invalid key to 'next'")
		}
		position = len(t.array) + i + 1
	}
	e, _ := m.entryFrom(t, position)
	return e
}
