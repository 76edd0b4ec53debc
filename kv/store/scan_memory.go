package store

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/data/mix"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
)

// A scan visits keys in byte order, and its cursor holds only the hash of a key. Two things could keep it from ending,
// so a store remembers its latest scans, and makes their pages grow in these cases:
//
//   - A writer adds keys in front of the scan as fast as the client reads them. A page grows by the number of keys in a row that
//     were written after the scan began. Pages therefore double until one reaches an older key, of which there are only so many.
//   - The cursor's key is deleted and forgotten, so the scan starts again. The first page doubles with each restart, until it
//     holds the whole database.
//
// A page grows to at most a quarter of the longest reply that the memory budget allows, and to 4 MiB in a script. If the new keys
// exceed that size, the scan ends only if the client is faster than the writer.
//
// Each replica remembers the reads that it has answered. A script in the log must get the same page in all replicas, so from
// [FencingLevel] on those scripts have a separate memory, which is part of the replicated state.

const (
	// maxScanEnds and maxLoggedScanEnds are how many pages the two memories hold.
	maxScanEnds, maxLoggedScanEnds = 256, 64
	// maxLoggedScanKeyBytes is the longest key that the replicated memory holds. Of a longer key it has only the hash.
	maxLoggedScanKeyBytes = 512
	// clusterScanKeyBytes limits the keys in the memories of reads of all partitions together.
	clusterScanKeyBytes = 4 << 20
	// maxScanPause is the time after which an earlier page or restart is unlikely to belong to the same scan.
	maxScanPause = uint64(10 * time.Minute)
	// firstRestartKeys is how much the page after the first restart grows.
	firstRestartKeys = 16
	// maxExtraKeys keeps the counts of keys from overflowing.
	maxExtraKeys = 1 << 29
)

// A scanMemory holds what a store knows about recent scans.
type scanMemory struct {
	ends        []scanEnd // the oldest first
	restartKeys int       // how much the page after the last restart has grown
	restartedAt uint64
}

// A scanEnd is the key at which a recent scan is to continue.
type scanEnd struct {
	scanProgress
	hash      uint64
	key       string
	db        uint8
	stamp     uint64 // the store's stamp when the page was read
	continued bool   // the next page was read, so this one matters only if the client repeats that request
}

// A scanProgress is passed from each page of a scan to the next.
type scanProgress struct {
	newFrom uint64 // the lowest version of the keys that were written during the scan
	newKeys int    // how many of those keys it has visited since the last older key
}

func (p *scanProgress) pass(r *table.Record) {
	if r.Version >= p.newFrom {
		p.newKeys = min(p.newKeys+1, maxExtraKeys)
	} else {
		p.newKeys = 0
	}
}

// extraKeys returns how much the next page has to grow in a database with the given number of keys. Until the scan has seen more
// new keys than that, they may only have been overwritten, so the page stays moderate.
func (p *scanProgress) extraKeys(keys int) int {
	if p.newKeys > keys {
		return p.newKeys
	}
	return min(p.newKeys, MaxScanKeys)
}

func (e *scanEnd) hasCursor(db uint8, cursor uint64) bool {
	return e.db == db && cursorOf(e.hash, bits.Len64(cursor)-1) == cursor
}

// resolveCursor is [Store.findCursor] for a key that may have been deleted since a page ended at it.
func (s *Store) resolveCursor(m *scanMemory, cursor uint64) (key string) {
	for _, end := range slices.Backward(m.ends) {
		if end.hasCursor(s.db, cursor) && end.key != "" {
			return end.key
		}
	}
	return s.findCursor(cursor)
}

// resolveScriptCursor is resolveCursor for a script. In the log it also relies on the last scan of its own entry, which
// every replica has run.
func (s *Store) resolveScriptCursor(cursor uint64) (key string) {
	if ends := s.scans.ends; len(ends) > 0 {
		if last := &ends[len(ends)-1]; last.stamp == s.stamp && last.hasCursor(s.db, cursor) && last.key != "" {
			return last.key
		}
	}
	return s.resolveCursor(s.scriptScans(), cursor)
}

// scriptScans returns the memory that the running script may use. In the log it is empty below [FencingLevel].
func (s *Store) scriptScans() *scanMemory {
	if s.reading.active {
		return s.scans
	}
	return &s.loggedScans
}

// previousPage returns the end of the page before the one that begins at a key, or nil. If no page has ended there, it guesses:
// another replica or partition may have chosen the key. A wrong guess affects only the length of pages.
func (s *Store) previousPage(m *scanMemory, key string) *scanEnd {
	var exact, guess *scanEnd
	hash := mix.Bytes(0, []byte(key))
	for i := range m.ends {
		switch e := &m.ends[i]; {
		case e.db != s.db:
		case e.hash == hash:
			if exact == nil || exact.continued || (!e.continued && e.newKeys >= exact.newKeys) {
				exact = e
			}
		case !e.continued && s.stamp-e.stamp < maxScanPause:
			guess = e
		}
	}
	if exact != nil {
		return exact
	}
	return guess
}

// beginPage returns the progress of the scan whose page begins at a key, and by how many keys that page has to grow. The key
// is empty for a new scan, and for a cursor that could not be resolved.
func (s *Store) beginPage(m *scanMemory, key string, hasCursor bool) (p scanProgress, extraKeys int) {
	p.newFrom = s.stamp
	if s.reading.active {
		p.newFrom++
	}
	switch {
	case key != "":
		if previous := s.previousPage(m, key); previous != nil {
			p, previous.continued = previous.scanProgress, true
		}
	case hasCursor:
		if m.restartKeys > s.records.Len() || s.stamp-m.restartedAt >= maxScanPause {
			m.restartKeys = 0
		}
		m.restartKeys, m.restartedAt = min(max(2*m.restartKeys, firstRestartKeys), maxExtraKeys), s.stamp
		return p, m.restartKeys
	}
	return p, p.extraKeys(s.records.Len())
}

// endPage records the key at which a scan is to continue, in the memory of reads and perhaps also in the replicated memory.
func (s *Store) endPage(m *scanMemory, key string, p scanProgress) {
	end := scanEnd{scanProgress: p, hash: mix.Bytes(0, []byte(key)), key: key, db: s.db, stamp: s.stamp}
	s.scans.add(end, s.scale.Count(maxScanEnds))
	s.scans.limitKeys(max(clusterScanKeyBytes/s.place.span(), shortKeyBytes))
	if m == &s.loggedScans && s.level >= FencingLevel {
		if len(key) > maxLoggedScanKeyBytes {
			end.key = ""
		}
		m.add(end, maxLoggedScanEnds)
	}
}

// add appends the end of a page. At the limit it drops a page that was continued, so that a fast scan does not displace
// a slow scan. The newest pages stay, because their requests may be repeated.
func (m *scanMemory) add(end scanEnd, limit int) {
	if len(m.ends) >= limit {
		i := max(slices.IndexFunc(m.ends[:limit*3/4], func(e scanEnd) bool { return e.continued }), 0)
		m.ends = slices.Delete(m.ends, i, i+1)
	}
	m.ends = append(m.ends, end)
}

// limitKeys keeps the newest keys that fit into some bytes. Of the other keys, only the hashes stay.
func (m *scanMemory) limitKeys(bytes int) {
	for i := len(m.ends) - 1; i >= 0; i-- {
		if e := &m.ends[i]; len(e.key) > bytes {
			e.key = ""
		} else {
			bytes -= len(e.key)
		}
	}
}

// scanSection encodes the replicated memory.
func (s *Store) scanSection() encodedSection {
	m := &s.loggedScans
	if len(m.ends) == 0 && m.restartKeys == 0 {
		return nil
	}
	b := binary.AppendUvarint([]byte{scanSection}, uint64(m.restartKeys))
	b = binary.LittleEndian.AppendUint64(b, m.restartedAt)
	b = binary.AppendUvarint(b, uint64(len(m.ends)))
	for _, e := range m.ends {
		var continued byte
		if e.continued {
			continued = 1
		}
		b = appendSized(append(b, e.db, continued), []byte(e.key))
		b = binary.LittleEndian.AppendUint64(b, e.hash)
		b = binary.LittleEndian.AppendUint64(b, e.stamp)
		b = binary.LittleEndian.AppendUint64(b, e.newFrom)
		b = binary.AppendUvarint(b, uint64(e.newKeys))
	}
	return b
}

func (l *Loader) takeScans(r *stateReader) {
	m := scanMemory{restartKeys: int(r.uvarint(maxExtraKeys)), restartedAt: r.fixed64()}
	for range r.uvarint(maxLoggedScanEnds) {
		e := scanEnd{db: uint8(r.uvarint(Databases - 1)), continued: r.uvarint(1) == 1, key: string(r.sized(maxLoggedScanKeyBytes))}
		e.hash, e.stamp = r.fixed64(), r.fixed64()
		e.newFrom, e.newKeys = r.fixed64(), int(r.uvarint(maxExtraKeys))
		m.ends = append(m.ends, e)
	}
	switch isEmpty := len(m.ends) == 0 && m.restartKeys == 0; {
	case !r.whole():
	case isEmpty || l.store.level < FencingLevel || l.section == scanSection:
		l.fail("its section of scans is invalid or repeated")
	default:
		l.store.loggedScans = m
	}
}
