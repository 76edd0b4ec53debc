package table

import "encoding/binary"

// A prefix is the beginning of a key in 64 bits. Prefixes decide most comparisons in the ordered index. Comparing the
// keys themselves misses the processor's cache twice, for the record and for its key, and does so more often the larger
// the table is.
//
// The high 16 bits are the number of a stem, which is a beginning that many keys share, such as "session:2024". The low
// bits are the next tailBytes of the key, padded with zeros. Stem 0 is empty.
type prefix uint64

const (
	tailBytes = 6
	tailBits  = 8 * tailBytes
	maxStems  = 1<<(64-tailBits) - 1
	// maxStemBytes bounds the lookups that finding a prefix takes.
	maxStemBytes = 16 * tailBytes
	// keysPerStem is about how many keys must share a prefix before it becomes a stem.
	keysPerStem = 16
)

func (p prefix) stem() int { return int(p >> tailBits) }

// stems holds the stems of one table. A stem is a prefix that turned out to be too common to distinguish keys. Keys
// that are added later get a longer prefix, and earlier keys may keep theirs, so stems are never removed. They affect only
// speed, and may differ between replicas.
type stems struct {
	numbers  map[prefix]uint16
	prefixes []prefix // stem n is prefixes[n-1], whose own stem has a lower number
}

// prefixOf returns the longest prefix of a key, and whether that may become a stem.
func (s *stems) prefixOf(key string) (p prefix, extensible bool) {
	var stem uint16
	for length := tailBytes; ; length += tailBytes {
		var tail [8]byte
		key = key[copy(tail[8-tailBytes:], key):]
		p = prefix(stem)<<tailBits | prefix(binary.BigEndian.Uint64(tail[:]))
		if key == "" || length > maxStemBytes {
			return p, false
		}
		stem = s.numbers[p]
		if stem == 0 {
			return p, true
		}
	}
}

// add makes an extensible prefix a stem, unless there are enough stems for a table with that many keys.
func (s *stems) add(p prefix, keys int) (added bool) {
	if len(s.prefixes) >= min(keys/keysPerStem, maxStems) {
		return false
	}
	if s.numbers == nil {
		s.numbers = map[prefix]uint16{}
	}
	s.prefixes = append(s.prefixes, p)
	s.numbers[p] = uint16(len(s.prefixes))
	return true
}

// align shortens two prefixes until they have the same stem. If they differ then, they are in the order of their keys.
func (s *stems) align(a, b prefix) (prefix, prefix) {
	for a.stem() != b.stem() {
		if a > b {
			a = s.prefixes[a.stem()-1]
		} else {
			b = s.prefixes[b.stem()-1]
		}
	}
	return a, b
}
