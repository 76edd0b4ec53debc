package ring

import (
	"encoding/binary"
	"hash/crc32"
)

// positionPrefixBytes is how much of a long key its position keeps. A key and its position then match the same rules.
const positionPrefixBytes = 128

const _ uint = positionPrefixBytes - MaxPrefixBytes

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Position returns the place of a key in the order in which keys move between partitions. A key that fits into a bound is its own
// position. The position of a longer key is its beginning followed by two checksums, so that short bounds can also divide keys
// that share a very long prefix.
func Position(key []byte) []byte {
	if len(key) <= MaxBoundBytes {
		return key
	}
	return longPosition(key)
}

func longPosition(key []byte) []byte {
	position := append(make([]byte, 0, positionPrefixBytes+2*crc32.Size), key[:positionPrefixBytes]...)
	// The checksums get a copy, because they would otherwise force the keys of all callers onto the heap.
	key = append([]byte(nil), key...)
	position = binary.BigEndian.AppendUint32(position, crc32.Checksum(key, castagnoli))
	return binary.BigEndian.AppendUint32(position, crc32.ChecksumIEEE(key))
}
