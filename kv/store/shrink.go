package store

// maxShrunkRecords bounds the work of [keyspace.shrink], which is done in one turn.
const maxShrunkRecords = 128 << 10

// shrink replaces the tables that are mostly unused. None may be frozen.
func (k *keyspace) shrink() {
	if len(k.locks.overdue) > 0 { // a copy would have their deadlines again, so only this replica would count them twice
		return
	}
	budget := maxShrunkRecords
	for db, t := range k.tables {
		if t == nil || t.Len() > budget {
			continue
		}
		if small := t.Shrunk(); small != t {
			k.setTable(uint8(db), small)
			budget -= t.Len()
		}
	}
}

// compact frees a part of the memory of deleted keys. It runs between commands, when nothing points into the tables.
func (d *databases) compact() {
	for _, t := range d.tables[:d.highest+1] {
		if t != nil {
			t.Compact()
		}
	}
}
