// Package ring determines where keys are stored. Keys hash to slots, slots are grouped into partitions, and partitions
// are placed on members. The package contains only values and pure functions.
package ring

import (
	"bytes"
)

// Slots is the number of hash slots, as in Redis Cluster.
const Slots = 16384

// A NodeID identifies a member. Zero is not a valid ID.
type NodeID = uint64

// Slot returns the Redis Cluster slot of key, which is the CRC16 of the key or of its hash tag. The hash tag is the
// part between the first { and the following }, if that part is not empty.
func Slot(key []byte) uint16 { return crc16(Tag(key)) % Slots }

// Tag returns the part of a key that determines its slot: its hash tag, or else the whole key.
func Tag(key []byte) []byte {
	open := bytes.IndexByte(key, '{')
	if open < 0 {
		return key
	}
	size := bytes.IndexByte(key[open+1:], '}')
	if size <= 0 {
		return key
	}
	return key[open+1 : open+1+size]
}

// HasTag reports whether a key has a hash tag.
func HasTag(key []byte) bool { return len(Tag(key)) < len(key) }

// Partition returns the partition that slot belongs to when there are count partitions. Partitions are ranges of slots
// whose sizes differ by at most one.
func Partition(slot uint16, count int) int { return int(slot) * count / Slots }

// SlotsOf returns the first and last slot of partition p, when there are count partitions.
func SlotsOf(p, count int) (first, last uint16) {
	return uint16(firstSlot(p, count)), uint16(firstSlot(p+1, count) - 1)
}

// firstSlot returns the lowest slot that belongs to partition p.
func firstSlot(p, count int) int { return (p*Slots + count - 1) / count }

// crcTable holds the CRC16 of each byte, for the XMODEM polynomial x^16+x^12+x^5+1.
var crcTable = func() (table [256]uint16) {
	for i := range table {
		crc := uint16(i) << 8
		for range 8 {
			carry := crc&0x8000 != 0
			crc <<= 1
			if carry {
				crc ^= 0x1021
			}
		}
		table[i] = crc
	}
	return table
}()

// crcAhead[n] is crcTable for a byte that is followed by n+1 zero bytes. It lets crc16 process four bytes with
// independent lookups.
var crcAhead = func() (tables [3][256]uint16) {
	for b, crc := range crcTable {
		for n := range tables {
			crc = crc<<8 ^ crcTable[crc>>8]
			tables[n][b] = crc
		}
	}
	return tables
}()

func crc16(b []byte) (crc uint16) {
	for ; len(b) >= 4; b = b[4:] {
		crc = crcAhead[2][byte(crc>>8)^b[0]] ^ crcAhead[1][byte(crc)^b[1]] ^ crcAhead[0][b[2]] ^ crcTable[b[3]]
	}
	for _, c := range b {
		crc = crc<<8 ^ crcTable[byte(crc>>8)^c]
	}
	return crc
}
