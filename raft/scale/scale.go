// Package scale reduces batch sizes, buffer sizes and other thresholds for simulations, so that a short run with small
// values reaches the code on both sides of each threshold. Other programs have no use for it.
//
// Only thresholds that choose between two ways to do the same work are scaled. Limits that refuse a command are not.
package scale

import "math/bits"

// A Percent is the percentage by which a threshold's binary logarithm is reduced. Large thresholds therefore shrink
// more than small thresholds, and powers of two keep their order. Production uses zero, which changes nothing.
type Percent uint8

// Max is the strongest reduction.
const Max Percent = 75

// Count returns a reduced number of items or steps. At 50 percent, 128 becomes 8 and 16,384 becomes 128. A positive
// number stays positive.
func (p Percent) Count(n int) int {
	if p == 0 {
		return n
	}
	return n >> (bits.Len(uint(n)) * int(p) / 100)
}

// unitBytes is about the size of a short command.
const unitBytes = 64

// Bytes returns a reduced size, which still holds a short command if the original size does. At 50 percent, 32 KiB
// becomes 1 KiB and 4 MiB becomes 16 KiB.
func (p Percent) Bytes(n int) int {
	if p == 0 || n <= unitBytes {
		return n
	}
	return p.Count(n/unitBytes) * unitBytes
}
