package rdb

import (
	"encoding/binary"
	"hash/crc64"
)

// polynomial is the CRC-64/Jones polynomial, with its bits reversed. Redis inverts neither the initial nor the final
// value.
const polynomial = 0x95ac9329ac4bc9b5

// checksumTables process eight bytes at a time. For this polynomial, package crc64 would rebuild such tables in every
// call.
var checksumTables = func() (t [8]crc64.Table) {
	t[0] = *crc64.MakeTable(polynomial)
	for i := 1; i < len(t); i++ {
		for b, sum := range t[i-1] {
			t[i][b] = t[0][byte(sum)] ^ sum>>8
		}
	}
	return t
}()

// checksum continues a checksum over b.
func checksum(sum uint64, b []byte) uint64 {
	t := &checksumTables
	for ; len(b) >= 8; b = b[8:] {
		sum ^= binary.LittleEndian.Uint64(b)
		sum = t[7][byte(sum)] ^ t[6][byte(sum>>8)] ^ t[5][byte(sum>>16)] ^ t[4][byte(sum>>24)] ^
			t[3][byte(sum>>32)] ^ t[2][byte(sum>>40)] ^ t[1][byte(sum>>48)] ^ t[0][sum>>56]
	}
	for _, c := range b {
		sum = t[0][byte(sum)^c] ^ sum>>8
	}
	return sum
}

// checksumZeros continues a checksum over n zeros in O(log n), by multiplying it with x to the power of 8n.
func checksumZeros(sum uint64, n int64) uint64 {
	for power := uint64(1) << (63 - 8); n > 0; n, power = n>>1, multiply(power, power) {
		if n&1 != 0 {
			sum = multiply(sum, power)
		}
	}
	return sum
}

// multiply returns the product of two polynomials modulo the checksum's polynomial. The highest bit is the constant
// term.
func multiply(a, b uint64) (product uint64) {
	for ; a != 0; a <<= 1 {
		if a>>63 != 0 {
			product ^= b
		}
		b = b>>1 ^ polynomial*(b&1)
	}
	return product
}
