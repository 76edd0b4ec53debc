package redis

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math"
	"math/bits"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/level"
)

var bitmapCommands = []*Command{
	{Name: "getbit", Level: level.Types, Group: "bitmap", Arity: 3, Flags: ReadOnly | Fast | Short,
		Keys: oneKey, Access: Reads, run: getbit,
		Usage: "key offset", Summary: "Returns one bit of a string."},
	{Name: "setbit", Level: level.Types, Group: "bitmap", Arity: 4, Flags: Write | DenyOOM,
		Keys: oneKey, Access: Reads | Updates, run: setbit,
		Usage: "key offset value", Summary: "Sets or clears one bit of a string."},
	{Name: "bitfield", Level: level.Types, Group: "bitmap", Arity: -2, Flags: Write | DenyOOM,
		Keys: oneKey, Access: Reads | Updates, accessWith: bitfieldAccess, run: bitfield,
		Usage: "key [GET encoding offset | SET encoding offset value | INCRBY encoding offset increment | " +
			"OVERFLOW <WRAP | SAT | FAIL> ...]",
		Summary: "Reads and changes integers of any width within a string."},
	{Name: "bitfield_ro", Level: level.Types, Group: "bitmap", Arity: -2, Flags: ReadOnly | Fast,
		Keys: oneKey, Access: Reads, run: bitfield,
		Usage: "key [GET encoding offset ...]", Summary: "Reads integers of any width within a string."},
	{Name: "bitcount", Level: level.Types, Group: "bitmap", Arity: -2, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: bitcount,
		Usage: "key [start end [BYTE | BIT]]", Summary: "Counts the set bits in a string."},
	{Name: "bitpos", Level: level.Types, Group: "bitmap", Arity: -3, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: bitpos,
		Usage: "key bit [start [end [BYTE | BIT]]]", Summary: "Finds the first set or clear bit in a string."},
	{Name: "bitop", Level: level.Types, Group: "bitmap", Arity: -4, Flags: Write | DenyOOM,
		Keys: KeySpec{First: 2, Last: -1, Step: 1}, Access: ReplacesKey, OtherAccess: Reads, run: bitop,
		Usage: "<AND | OR | XOR | NOT> destkey key [key ...]", Summary: "Combines strings bit by bit."},
}

const (
	// maxBitOffset is the last bit of the longest string.
	maxBitOffset = 1<<32 - 1
	// chunkBytes is the size of the chunks in which a store keeps a string. A read within one chunk copies nothing. A
	// write is charged for a copy of the chunk and of the list of chunks, which it needs after a snapshot.
	chunkBytes = 64 << 10
)

// A bitField is an integer within the string at the command's key. Its most significant bit comes first.
type bitField struct {
	offset, width int64
	signed        bool
}

// bitOffset parses an offset that counts units of the given number of bits.
func (c *call) bitOffset(arg []byte, unit int64) int64 {
	n, ok := ParseInt(arg)
	c.require(ok && 0 <= n && n <= maxBitOffset/unit, badBitOffset)
	return n * unit
}

// bitField reads arguments such as "u8 #2".
func (c *call) bitField(encoding, offset []byte) bitField {
	c.require(len(encoding) > 0, badBitfieldType)
	width, _ := ParseInt(encoding[1:])
	signed := encoding[0] == 'i'
	c.require(width > 0 && ((signed && width <= 64) || (encoding[0] == 'u' && width < 64)), badBitfieldType)
	if index, ok := bytes.CutPrefix(offset, []byte("#")); ok {
		return bitField{c.bitOffset(index, width), width, signed}
	}
	return bitField{c.bitOffset(offset, 1), width, signed}
}

// load returns a copy of the bytes that hold the field, padded with zeros after the end of the string, and the length
// of the string.
func (f bitField) load(c *call) (window []byte, length int) {
	from, to := int(f.offset/8), int((f.offset+f.width+7)/8)
	window, length = make([]byte, to-from), c.findString(c.args[1]).Length
	copy(window, c.substring(c.args[1], min(from, length), min(to, length)))
	return window, length
}

func (f bitField) get(c *call) (n int64) {
	window, _ := f.load(c)
	for i := f.offset % 8; i < f.offset%8+f.width; i++ {
		n = n<<1 | int64(window[i/8]>>(7-i%8)&1)
	}
	return f.wrap(n)
}

// set writes the field. It does not modify the key if the string is long enough and already has these bits.
func (f bitField) set(c *call, n int64) {
	old, length := f.load(c)
	window, at := bytes.Clone(old), int(f.offset/8)
	for i := f.offset%8 + f.width - 1; i >= f.offset%8; i, n = i-1, n>>1 {
		window[i/8] = window[i/8]&^(0x80>>(i%8)) | byte(n&1)<<(7-i%8)
	}
	if at+len(window) <= length && bytes.Equal(window, old) {
		return
	}
	chunks := 1 + (at%chunkBytes+len(window)-1)/chunkBytes
	c.chargeUpdate(min(length, chunks*chunkBytes) / c.revised(1, 8))
	c.charge(length / chunkBytes)
	if !c.keys.Overwrite(c.args[1], at, window) {
		if c.env.PaddingAllowed {
			c.exceedAllowance(max(at-length, c.env.Allowance+1))
		}
		c.overBudget(gapTooLong, largeGapLimit)
	}
	c.chargeUpdate(max(at-length, 0))
	if !c.setBits {
		c.setBits = true
		c.notify("setbit", c.args[1])
	}
}

// wrap truncates n to the width of the field.
func (f bitField) wrap(n int64) int64 {
	unused := 64 - f.width
	if f.signed {
		return n << unused >> unused
	}
	return n & (1<<f.width - 1)
}

// saturate returns n+increment, clamped to the range of the field.
func (f bitField) saturate(n, increment int64) (sum int64, overflows bool) {
	var least, most int64 = 0, 1<<f.width - 1
	if f.signed {
		least, most = -1<<(f.width-1), 1<<(f.width-1)-1
	}
	sum = n + increment
	wrapped := (sum < n) != (increment < 0)
	switch {
	case !f.signed && n < 0, f.width < 64 && n <= math.MinInt64+most:
		return most, true // Redis's arithmetic treats these values as large positive numbers
	case wrapped && increment > 0, !wrapped && sum > most:
		return most, true
	case wrapped, sum < least:
		return least, true
	}
	return sum, false
}

func getbit(c *call) { c.out.Integer(bitField{offset: c.bitOffset(c.args[2], 1), width: 1}.get(c)) }

func setbit(c *call) {
	f := bitField{offset: c.bitOffset(c.args[2], 1), width: 1}
	bit, ok := ParseInt(c.args[3])
	c.require(ok && (bit == 0 || bit == 1), badBit)
	c.out.Integer(f.get(c))
	f.set(c, bit)
}

// A fieldOp is one part of a BITFIELD.
type fieldOp struct {
	bitField
	action, overflow string // in lower case
	operand          int64
}

func bitfield(c *call) {
	var ops []fieldOp
	overflow, writes := "wrap", false
	for o := options(c.args[2:]); len(o) > 0; {
		if o.take("overflow", 1) {
			overflow = c.oneOf(o.next(), badOverflowType, "wrap", "sat", "fail")
			continue
		}
		op := fieldOp{action: c.oneOf(o.next(), SyntaxError, "get", "set", "incrby"), overflow: overflow}
		c.require(len(o) >= 3 || (len(o) == 2 && op.action == "get"), SyntaxError)
		op.bitField = c.bitField(o.next(), o.next())
		if op.action != "get" {
			op.operand, writes = c.integer(o.next()), true
		}
		c.charge(lookupSteps)
		ops = append(ops, op)
	}
	c.require(!writes || c.command.Is(Write), readOnlyBitfield)
	c.findString(c.args[1])
	c.out.Array(len(ops))
	for _, op := range ops {
		op.run(c)
	}
}

// bitfieldAccess returns the access of a BITFIELD whose options are well formed and change nothing.
func bitfieldAccess(args [][]byte) Access {
	for rest := args[2:]; len(rest) > 0; {
		switch {
		case len(rest) >= 3 && EqualFold(rest[0], "get"):
			rest = rest[3:]
		case len(rest) >= 2 && EqualFold(rest[0], "overflow"):
			rest = rest[2:]
		default:
			return 0
		}
	}
	return Reads
}

func (op fieldOp) run(c *call) {
	old := op.get(c)
	if op.action == "get" {
		c.out.Integer(old)
		return
	}
	n, increment := old, op.operand
	if op.action == "set" {
		n, increment = op.operand, 0
	}
	sum, overflows := op.saturate(n, increment)
	if op.overflow == "wrap" {
		sum = op.wrap(n + increment)
	}
	switch {
	case overflows && op.overflow == "fail":
		sum = old // the string is extended even though the value stays
		c.out.Null()
	case op.action == "set":
		c.out.Integer(old)
	default:
		c.out.Integer(sum)
	}
	op.set(c, sum)
}

// bitSpan converts start and end to a range of bits [from, to) in a string of the given length. Unlike [span], it
// clamps an end before the string to the first byte or bit.
func bitSpan(start, end int64, inBits bool, length int) (from, to int64) {
	unit := int64(8)
	if inBits {
		unit = 1
	}
	n := int64(length) * 8 / unit
	from, to = max(position(start, n), 0), min(max(position(end, n), 0), n-1)+1
	return min(from, to) * unit, to * unit
}

// chunks yields a range of the string at key in parts, each with its offset.
func (c *call) chunks(key []byte, from, to int) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		for at := from; at < to; {
			end := min(to, (at/chunkBytes+1)*chunkBytes)
			if !yield(at, c.substring(key, at, end)) {
				return
			}
			at = end
		}
	}
}

// words yields the bits [from, to) of the string at the command's key, XORed with flip, 64 at a time and
// each word with its offset. Bits outside of the range are zero. It may skip words that are zero.
func (c *call) words(from, to int64, flip uint64) iter.Seq2[int64, uint64] {
	const ones = uint64(math.MaxUint64)
	return func(yield func(int64, uint64) bool) {
		for offset, chunk := range c.chunks(c.args[1], int(from/64*8), int((to+7)/8)) {
			c.charge(len(chunk) / bytesPerStep)
			skipped := countLeading(chunk, byte(flip))
			chunk = chunk[skipped:]
			for at := int64(offset+skipped) * 8; len(chunk) > 0; at, chunk = at+64, chunk[8:] {
				if len(chunk) < 8 {
					chunk = slices.Concat(chunk, make([]byte, 8-len(chunk)))
				}
				inRange := ones >> max(from-at, 0) &^ (ones >> (to - at))
				if !yield(at, (binary.BigEndian.Uint64(chunk)^flip)&inRange) {
					return
				}
			}
		}
	}
}

// countLeading returns how many bytes at the start of a chunk equal b, in whole blocks.
func countLeading(chunk []byte, b byte) (n int) {
	const blockBytes = 256
	for n+blockBytes <= len(chunk) && chunk[n] == b && bytes.Equal(chunk[n:n+blockBytes-1], chunk[n+1:n+blockBytes]) {
		n += blockBytes
	}
	return n
}

func bitcount(c *call) {
	v := c.findString(c.args[1])
	start, end, inBits := int64(0), int64(-1), false
	if v.Present && len(c.args) > 2 {
		c.require(len(c.args) == 4 || len(c.args) == 5, SyntaxError)
		if start, end = c.integer(c.args[2]), c.integer(c.args[3]); end < start && start < 0 {
			c.out.Count(0)
			return
		}
		inBits = len(c.args) == 5 && c.either(c.args[4], "byte", "bit")
	}
	from, to := bitSpan(start, end, inBits, v.Length)
	count := 0
	for _, word := range c.words(from, to, 0) {
		count += bits.OnesCount64(word)
	}
	c.out.Count(count)
}

func bitpos(c *call) {
	bit := c.integer(c.args[2])
	c.require(bit == 0 || bit == 1, badBitArgument)
	v := c.findString(c.args[1])
	if !v.Present {
		c.out.Integer(-bit) // all bits of a missing key are zero
		return
	}
	c.require(len(c.args) <= 6, SyntaxError)
	start, end, hasEnd := int64(0), int64(-1), len(c.args) > 4
	if len(c.args) > 3 {
		start = c.integer(c.args[3])
	}
	inBits := len(c.args) == 6 && c.either(c.args[5], "byte", "bit")
	if hasEnd {
		end = c.integer(c.args[4])
	}
	from, to := bitSpan(start, end, inBits, v.Length)
	for at, word := range c.words(from, to, uint64(bit-1)) {
		if word != 0 {
			c.out.Integer(at + int64(bits.LeadingZeros64(word)))
			return
		}
	}
	if bit == 0 && !hasEnd && from < to {
		c.out.Integer(to) // the string counts as padded with zeros
	} else {
		c.out.Integer(-1)
	}
}
