package kv

// maxShrunkRecords bounds the work of [databases.shrink], which is done in one turn.
const maxShrunkRecords = 128 << 10

// shrink replaces the tables that are mostly unused. None may be frozen.
func (d *databases) shrink() {
	budget := maxShrunkRecords
	for db, t := range d.tables {
		if t == nil || t.len() > budget {
			continue
		}
		if small := t.shrunk(); small != t {
			d.setTable(uint8(db), small)
			budget -= t.len()
		}
	}
}

// shrunk returns a copy of the table without the space of deleted records, because pages and maps never release memory.
// It returns t itself unless most of its space is unused. The table must not be frozen.
func (t *table) shrunk() *table {
	if int(t.last) < 4*max(t.len(), fewRecords) {
		return t
	}
	small := newTable()
	small.placed.keys = t.placed.keys
	fill := filler{table: small}
	t.ascend("", func(old *record) bool {
		r := fill.add([]byte(old.key))
		r.version = old.version
		small.update(r, old.value, old.expires)
		return true
	})
	fill.flush()
	return small
}
