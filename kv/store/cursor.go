package store

import (
	"math/bits"

	"github.com/understudy-kv/understudy/kv/internal/data/mix"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/ring"
)

// A cursor stands for the key at which a Scan continues, for callers that can carry only a number. It is the low bits
// of the key's hash below a leading one. So any replica finds the key again, also after a restart, through the hash
// index of its table. For keys that are deleted between two calls, a store remembers where its latest scans ended: see
// scan_memory.go.

// Cursor returns the [Op.Cursor] of a key, using hashBits bits of its hash (32 to 63). Nodes of different releases
// exchange cursors, so the hash must not change.
func Cursor(key []byte, hashBits int) uint64 { return cursorOf(mix.Bytes(0, key), hashBits) }

func cursorOf(hash uint64, hashBits int) uint64 { return 1<<hashBits | hash&(1<<hashBits-1) }

// A cursor of SCAN is valid on every node, inside and outside scripts. A number below the count of partitions is the
// start of that partition. Any other cursor is a leading one, the partition, and as many bits of a key's hash as are left.
// It has one of two lengths.
const (
	// longCursorBits follow the leading one in a cursor that a floating-point number can hold.
	longCursorBits = 52
	// shortCursorBits keep a cursor below 10^14, so that it also survives Lua's conversion of a number to a string.
	shortCursorBits = 44
	// minHashBits is what the hash index of a table needs.
	minHashBits = 32
)

func hashBitsOf(cursorBits, partitions int) int { return cursorBits - bits.Len(uint(partitions-1)) }

// ScanCursor returns the cursor with which SCAN continues at a key of a partition.
func ScanCursor(partition, partitions int, key []byte) uint64 {
	return scanCursor(longCursorBits, partition, partitions, key)
}

// Once keys have moved, a cursor has to say for which count it was issued. Such a cursor is one bit longer or shorter
// than the two above, and has the count between the leading one and the partition. The cursor of a scan of
// [AllPartitions] has only a hash. In both forms, a hash of zero stands for the first key.
const (
	longCountedBits, shortCountedBits = 51, 45
	longMergedBits, shortMergedBits   = 50, 43
	countBits                         = 7
)

// exceedsCursor reports whether the count in a cursor cannot describe a layout. A scan then uses a [maskedCursor], or reads
// [AllPartitions] at once if the layout is changing.
func exceedsCursor(l ring.Layout) bool {
	return l.Number > 0 && (!l.IsHashed() || l.Count > 1<<countBits)
}

// LayoutCursor is [ScanCursor] for a cluster whose partition count may change. The partition may be [AllPartitions].
func LayoutCursor(l ring.Layout, partition int, key []byte) uint64 {
	return layoutCursor(l, partition, key, false)
}

// scriptCursor is [LayoutCursor] for scripts.
func scriptCursor(l ring.Layout, partition int, key string) uint64 {
	return layoutCursor(l, partition, []byte(key), true)
}

func layoutCursor(l ring.Layout, partition int, key []byte, short bool) uint64 {
	length := func(longBits, shortBits, otherBits int) int {
		if short && shortBits-otherBits >= minHashBits {
			return shortBits
		}
		return longBits
	}
	var hash uint64
	if len(key) > 0 {
		hash = mix.Bytes(0, key)
	}
	partitionBits := bits.Len(uint(l.Count - 1))
	switch {
	case partition != AllPartitions && masksCursors(l):
		return maskedCursor(l, length(longMaskedBits, shortMaskedBits, partitionBits), partition, hash)
	case partition == AllPartitions || exceedsCursor(l):
		return cursorOf(hash, length(longMergedBits, shortMergedBits, 0))
	case l.Number == 0:
		return scanCursor(length(longCursorBits, shortCursorBits, partitionBits), partition, l.Count, key)
	}
	hashBits := length(longCountedBits, shortCountedBits, countBits+partitionBits) - countBits - partitionBits
	head := uint64(1<<countBits|(l.Count-1))<<partitionBits | uint64(partition)
	return head<<hashBits | hash&(1<<hashBits-1)
}

// ParseLayoutCursor is the inverse of [LayoutCursor]. A cursor that was issued for another count starts the scan again.
// The caller checks its page with [ScanMustRestart].
func ParseLayoutCursor(cursor uint64, l ring.Layout) (partition int, position uint64) {
	hashBits := bits.Len64(cursor) - 1
	switch {
	case hashBits == longMergedBits || hashBits == shortMergedBits:
		partition = AllPartitions
	case l.Number == 0:
		return ParseScanCursor(cursor, l.Count)
	case masksCursors(l):
		return parseMaskedCursor(cursor, l)
	case exceedsCursor(l):
		return AllPartitions, 0
	case hashBits == longCountedBits || hashBits == shortCountedBits:
		partitionBits := bits.Len(uint(l.Count - 1))
		hashBits -= countBits + partitionBits
		head := int(cursor >> hashBits)
		partition = head & (1<<partitionBits - 1)
		if head>>partitionBits != 1<<countBits|(l.Count-1) || partition >= l.Count {
			return 0, 0
		}
	default:
		return 0, 0
	}
	if cursor&(1<<hashBits-1) == 0 {
		return partition, 0
	}
	return partition, cursorOf(cursor, hashBits)
}

func scanCursor(cursorBits, partition, partitions int, key []byte) uint64 {
	if len(key) == 0 {
		return uint64(partition)
	}
	n := hashBitsOf(cursorBits, partitions)
	return 1<<cursorBits | uint64(partition)<<n | Cursor(key, n)&^(1<<n)
}

// ParseScanCursor returns the partition of a cursor of SCAN, and the [Op.Cursor] of its key or zero. Like Redis it accepts
// any number. One that cannot have been issued, such as a cursor of an older release, starts the scan again.
func ParseScanCursor(cursor uint64, partitions int) (partition int, position uint64) {
	if cursor < uint64(partitions) {
		return int(cursor), 0
	}
	cursorBits := bits.Len64(cursor) - 1
	n := hashBitsOf(cursorBits, partitions)
	if n < minHashBits || (cursorBits != longCursorBits && cursorBits != shortCursorBits) {
		return 0, 0
	}
	if partition = int((cursor - 1<<cursorBits) >> n); partition >= partitions {
		return 0, 0
	}
	return partition, cursorOf(cursor, n)
}

// localCursor is [scriptCursor] for a script whose matches are all in one partition. It is never masked, so the scan survives a
// change of the rules.
func (s *Store) localCursor(partition int, key string) uint64 {
	if masksCursors(s.Layout()) {
		partition = AllPartitions
	}
	return scriptCursor(s.Layout(), partition, key)
}

// parseLocalCursor is [ParseLayoutCursor] for a script whose matches are all in this store.
func (s *Store) parseLocalCursor(cursor uint64) (partition int, position uint64) {
	partition, position = ParseLayoutCursor(cursor, s.Layout())
	switch {
	case partition == AllPartitions && s.level < LayoutLevel: // to earlier releases it is an unknown cursor
		return 0, 0
	case partition == AllPartitions:
		return s.place.partition, position
	case masksCursors(s.Layout()) && (s.level < FidelityLevel || partition != s.place.partition):
		return 0, 0 // only its own partition can check a masked cursor
	}
	return partition, position
}

// mayResumeAt reports whether a script's cursor for a record leads back to it. It does not if the record is about to be
// removed, or if a lower key has the same cursor, from which the scan could reach the record again and again.
func (s *Store) mayResumeAt(r *table.Record) bool {
	_, position := ParseLayoutCursor(s.localCursor(0, r.Key), s.Layout())
	return !s.expired(r) && s.findCursor(position) == r.Key
}

// findCursor returns the present key that a cursor stands for, or the empty key, which is the first. Of several keys that match
// it returns the lowest, so that none is skipped. Its result is the same in all replicas.
func (s *Store) findCursor(cursor uint64) (key string) {
	hashBits, found := bits.Len64(cursor)-1, false
	consider := func(candidate string) {
		if Cursor([]byte(candidate), hashBits) == cursor && (!found || candidate < key) {
			key, found = candidate, true
		}
	}
	s.records.VisitCandidates(uint32(cursor), consider) // their order does not matter, because the lowest counts
	return key
}
