package table

// PrefetchKeys is how many keys are prefetched at a time.
const PrefetchKeys = 16

// The first prefetchBytes of a value are prefetched. The CPU notices by itself when a copy continues beyond them.
const cacheLineBytes, prefetchBytes = 64, 256

// Prefetch loads the records of up to [PrefetchKeys] keys into the CPU's cache, given the [Hash] of each key. A lookup
// misses the cache three times in a row: in the index, the record and the key. When each of these steps is taken for
// all keys in one loop, the CPU waits for several of them at a time.
func (t *Table) Prefetch(hashes []uint32, withValues bool) {
	ids := make([]recordID, 0, PrefetchKeys)
	for _, hash := range hashes {
		ids = append(ids, t.byHash[hash])
	}
	valueBytes := 0
	if withValues {
		valueBytes = prefetchBytes
	}
	t.prefetchRecords(ids, valueBytes)
}

// PrefetchDue is [Table.Prefetch] for the records with the earliest deadlines before a time.
func (t *Table) PrefetchDue(before int64) {
	keys, hashes := make([]string, 0, PrefetchKeys), make([]uint32, 0, PrefetchKeys)
	t.deadlines.Ascend(func(d Deadline) bool {
		keys = append(keys, d.Record.Key)
		return d.At < before && len(keys) < cap(keys)
	})
	for _, key := range keys {
		hashes = append(hashes, Hash([]byte(key)))
	}
	t.Prefetch(hashes, false)
}

// prefetchRecords is [Table.Prefetch] for records with their keys and the first bytes of their values. The result only
// keeps the compiler from removing the loads.
//
//go:noinline
func (t *Table) prefetchRecords(ids []recordID, valueBytes int) (sum byte) {
	for _, id := range ids {
		r := t.at(id)
		sum += byte(len(r.Key) + r.Value.last.Len()) // most records lie in two cache lines
	}
	for _, id := range ids {
		r := t.at(id)
		if len(r.Key) > 0 {
			sum += r.Key[0]
		}
		last := r.Value.last.Slice()
		if len(last) == 0 {
			last = last[:cap(last)] // the page of a packed collection
		}
		for i := 0; i < min(len(last), valueBytes); i += cacheLineBytes {
			sum += last[i]
		}
	}
	return sum
}
