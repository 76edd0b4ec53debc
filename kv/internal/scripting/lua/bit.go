package lua

import (
	"math/bits"
	"slices"
)

func bitLibrary() []member {
	return []member{
		{"arshift", shift(func(x uint32, n int) uint32 { return uint32(int32(x) >> n) })},
		{"band", fold(func(x, y uint32) uint32 { return x & y })},
		{"bnot", func(c call) { c.pushBits(^c.bitsArg(1)) }},
		{"bor", fold(func(x, y uint32) uint32 { return x | y })},
		{"bswap", func(c call) { c.pushBits(bits.ReverseBytes32(c.bitsArg(1))) }},
		{"bxor", fold(func(x, y uint32) uint32 { return x ^ y })},
		{"lshift", shift(func(x uint32, n int) uint32 { return x << n })},
		{"rol", shift(bits.RotateLeft32)},
		{"ror", shift(func(x uint32, n int) uint32 { return bits.RotateLeft32(x, -n) })},
		{"rshift", shift(func(x uint32, n int) uint32 { return x >> n })},
		{"tobit", func(c call) { c.pushBits(c.bitsArg(1)) }},
		{"tohex", bitToHex},
	}
}

// bitsArg rounds a number and returns its low 32 bits. Adding a large constant moves them into the low bits of the
// mantissa.
func (c call) bitsArg(i int) uint32 { return uint32(doubleBits(c.numberArg(i) + (1<<52 + 1<<51))) }

func (c call) pushBits(x uint32) { c.push(integer(int(int32(x)))) }

func shift(f func(x uint32, n int) uint32) func(call) {
	return func(c call) { c.pushBits(f(c.bitsArg(1), int(c.bitsArg(2)&31))) }
}

func fold(f func(x, y uint32) uint32) func(call) {
	return func(c call) {
		x := c.bitsArg(1)
		for i := c.args; i > 1; i-- {
			c.step(1)
			x = f(x, c.bitsArg(i))
		}
		c.pushBits(x)
	}
}

func bitToHex(c call) {
	x, length, digits := c.bitsArg(1), int64(8), "0123456789abcdef"
	if c.args > 1 {
		length = int64(int32(c.bitsArg(2)))
	}
	if length < 0 {
		length, digits = -length, "0123456789ABCDEF"
	}
	var text []byte
	for range min(length, 8) {
		text, x = append(text, digits[x&15]), x>>4
	}
	slices.Reverse(text)
	c.push(c.copyString(text))
}
