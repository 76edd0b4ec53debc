package store

import (
	"math/bits"

	"github.com/understudy-kv/understudy/kv/internal/data/mix"
	"github.com/understudy-kv/understudy/ring"
)

// A change of the rules may move keys into a partition that a scan has passed, and a cursor is too short to name the rules. A
// masked cursor therefore combines the hash of its key with a hash of the rules and the count. In a layout that places keys
// differently, it matches no key, and the scan starts again. Its partition counts only once its key has been found.

// longMaskedBits or shortMaskedBits follow the leading one. They hold the partition and the masked hash.
const longMaskedBits, shortMaskedBits = 49, 42

// masksCursors reports whether the cursors of single partitions are masked in a layout.
func masksCursors(l ring.Layout) bool { return exceedsCursor(l) && !l.Changing() }

func cursorMask(l ring.Layout) uint64 { return mix.Bytes(uint64(l.Count), l.Rules.AppendTo(nil)) }

// maskedCursor returns the cursor for the hash of a key. A hash of zero stands for the start of the partition.
func maskedCursor(l ring.Layout, cursorBits, partition int, hash uint64) uint64 {
	hashBits := hashBitsOf(cursorBits, l.Count)
	return 1<<cursorBits | uint64(partition)<<hashBits | (hash^cursorMask(l))&(1<<hashBits-1)
}

// parseMaskedCursor is [ParseLayoutCursor] for a layout that masks its cursors.
func parseMaskedCursor(cursor uint64, l ring.Layout) (partition int, position uint64) {
	if cursor == 0 {
		return 0, 0
	}
	cursorBits := bits.Len64(cursor) - 1
	hashBits := hashBitsOf(cursorBits, l.Count)
	if hashBits < minHashBits || (cursorBits != longMaskedBits && cursorBits != shortMaskedBits) {
		return AllPartitions, 0
	}
	partition = int((cursor - 1<<cursorBits) >> hashBits)
	switch hash := (cursor ^ cursorMask(l)) & (1<<hashBits - 1); {
	case partition >= l.Count:
		return AllPartitions, 0
	case hash == 0:
		return partition, 0
	default:
		return partition, cursorOf(hash, hashBits)
	}
}

// ScanMustRestart reports whether keys may have moved behind a scan, so that it has to start again in [AllPartitions]. The
// partition and the position come from [ParseLayoutCursor], and page is the result of the [Scan] at that position.
func ScanMustRestart(l ring.Layout, partition int, position uint64, page *Result) bool {
	isKeyUnknown := position != 0 && len(page.Value) == 0
	return page.Code == Elsewhere || (isKeyUnknown && partition != AllPartitions && masksCursors(l))
}
