package lua

import "math"

func msgpackLibrary() []member {
	return []member{
		{"_NAME", "cmsgpack"},
		{"_VERSION", "lua-cmsgpack 0.4.0"},
		{"pack", msgpackPack},
		{"unpack", func(c call) { msgpackUnpack(c, 0, 0) }},
		{"unpack_limit", func(c call) { msgpackUnpack(c, c.intArg(2), optional(c, 3, call.intArg, 0)) }},
		{"unpack_one", func(c call) { msgpackUnpack(c, 1, optional(c, 2, call.intArg, 0)) }},
	}
}

// The type bytes of MessagePack. If a type has several sizes, the constant is for the smallest, and each following byte
// value doubles the size.
const (
	packShortMap    = 0x80
	packShortArray  = 0x90
	packShortString = 0xa0
	packNil         = 0xc0
	packFalse       = 0xc2
	packTrue        = 0xc3
	packFloat       = 0xca
	packDouble      = 0xcb
	packUnsigned    = 0xcc // from 1 byte
	packSigned      = 0xd0 // from 1 byte
	packString      = 0xd9 // from 1 byte of length
	packArray       = 0xdc // from 2 bytes of length
	packMap         = 0xde // from 2 bytes of length
	packNegative    = 0xe0
)

// packedNesting is the depth at which a table is packed as nil.
const packedNesting = 16

func msgpackPack(c call) {
	if c.args == 0 {
		c.failArg(0, "MessagePack pack needs input.")
	}
	p := packer{buffer{m: c.Machine}}
	for i := 1; i <= c.args; i++ {
		p.pack(c.arg(i), 0)
	}
	c.push(p.value())
}

type packer struct{ buffer }

// word appends a type byte, followed by n in the given number of bytes.
func (p *packer) word(first byte, n uint64, size int) {
	bytes := [9]byte{first}
	for i := range size {
		bytes[size-i] = byte(n >> (8 * i))
	}
	p.addBytes(bytes[:1+size])
}

// sized appends n in the smallest size that holds the given magnitude.
func (p *packer) sized(first byte, size int, n, magnitude uint64) {
	for size < 8 && magnitude>>(8*size) != 0 {
		first, size = first+1, 2*size
	}
	p.word(first, n, size)
}

// header appends the beginning of a string, an array or a map. Lengths below shortLimit fit into the first byte.
func (p *packer) header(length int, short byte, shortLimit int, long byte, size int) {
	if length < shortLimit {
		p.addByte(short | byte(length))
	} else {
		p.sized(long, size, uint64(length), uint64(length))
	}
}

func (p *packer) pack(v value, depth int) {
	p.m.step(2)
	switch x := v.p.(type) {
	case bool:
		if x {
			p.addByte(packTrue)
		} else {
			p.addByte(packFalse)
		}
	case numeric:
		p.number(v.n)
	case *string:
		p.header(len(*x), packShortString, 32, packString, 1)
		p.add(*x)
	case *table:
		p.table(x, depth)
	default:
		p.addByte(packNil)
	}
}

func (p *packer) number(n float64) {
	switch i := toInt64(n); {
	case float64(i) != n && float64(float32(n)) == n:
		p.word(packFloat, uint64(floatBits(n)), 4)
	case float64(i) != n:
		p.word(packDouble, doubleBits(n), 8)
	case -32 <= i && i < 128:
		p.addByte(byte(i))
	case i > 0:
		p.sized(packUnsigned, 1, uint64(i), uint64(i))
	default:
		p.sized(packSigned, 1, uint64(i), uint64(^i)<<1)
	}
}

func (p *packer) table(t *table, depth int) {
	if depth == packedNesting {
		p.addByte(packNil)
		return
	}
	count, greatest := p.m.shape(t)
	if greatest != count {
		p.header(count, packShortMap, 16, packMap, 2)
		for key, v := range p.m.all(t) {
			p.pack(key, depth+1)
			p.pack(v, depth+1)
		}
		return
	}
	p.header(count, packShortArray, 16, packArray, 2)
	for i := range count {
		p.pack(p.m.item(t, i+1), depth+1)
	}
}

// shape returns the number of keys in a table. It also returns the greatest key if all keys are positive integers, and
// otherwise -1.
func (m *Machine) shape(t *table) (count, greatest int) {
	for key := range m.all(t) {
		count++
		if key.n < 1 || key.n > math.MaxInt32 || key.n != math.Floor(key.n) {
			greatest = -1
		} else if greatest >= 0 {
			greatest = max(greatest, int(key.n))
		}
	}
	return count, greatest
}

// msgpackUnpack returns all values if limit and offset are zero. Otherwise it returns the next offset, or -1 at the
// end, and up to limit values.
func msgpackUnpack(c call, limit, offset int) {
	data, all := c.stringArg(1), limit == 0 && offset == 0
	switch {
	case offset < 0 || limit < 0:
		c.fail("Invalid request to unpack with offset of %d and limit of %d.", offset, len(data))
	case offset > len(data):
		c.fail("Start offset %d greater than input length %d.", offset, len(data))
	}
	u, first := unpacker{c.Machine, data[offset:]}, c.top
	if !all {
		c.push(integer(-1))
	}
	for ; u.rest != "" && (all || limit > 0); limit-- {
		if c.results() >= maxLibResults {
			c.fail("stack overflow (too many return values at once; use unpack_one or unpack_limit instead.)")
		}
		c.push(u.unpack(0))
	}
	if u.rest != "" {
		c.stack[first] = integer(len(data) - len(u.rest))
	}
}

type unpacker struct {
	m    *Machine
	rest string
}

func (u *unpacker) take(n uint64) string {
	if n > uint64(len(u.rest)) {
		u.m.fail("Missing bytes in input.")
	}
	taken := u.rest[:n]
	u.rest = u.rest[n:]
	return taken
}

func (u *unpacker) word(size uint64) (n uint64) {
	for _, b := range []byte(u.take(size)) {
		n = n<<8 | uint64(b)
	}
	return n
}

func (u *unpacker) unpack(depth int) value {
	u.m.recurse(depth)
	u.m.step(3)
	switch first := u.word(1); {
	case first < packShortMap || first >= packNegative:
		return integer(int(int8(first)))
	case first < packShortArray:
		return u.entries(first-packShortMap, depth)
	case first < packShortString:
		return u.items(first-packShortArray, depth)
	case first < packNil:
		return u.m.substring(u.take(first - packShortString))
	case first == packNil:
	case first == packFalse || first == packTrue:
		return boolean(first == packTrue)
	case first == packFloat:
		return number(float64(math.Float32frombits(uint32(u.word(4)))))
	case first == packDouble:
		return number(math.Float64frombits(u.word(8)))
	case first >= packUnsigned && first < packSigned:
		return number(float64(int64(u.word(1 << (first - packUnsigned))))) // Redis, too, wraps at 2^63
	case first >= packSigned && first < packSigned+4:
		size := uint64(1) << (first - packSigned)
		return number(float64(int64(u.word(size)) << (64 - 8*size) >> (64 - 8*size)))
	case first >= packMap:
		return u.entries(u.word(2<<(first-packMap)), depth)
	case first >= packArray:
		return u.items(u.word(2<<(first-packArray)), depth)
	case first >= packString:
		return u.m.substring(u.take(u.word(1 << (first - packString))))
	default:
		u.m.fail("Bad data format in input.")
	}
	return value{}
}

// maxPreallocated limits how many elements are allocated on the basis of a length header, before they have been read.
const maxPreallocated = 16

func (u *unpacker) items(count uint64, depth int) value {
	t := u.m.newTable(0, 0)
	for i := range count {
		u.m.setItem(t, int(i)+1, u.unpack(depth+1))
	}
	return value{p: t}
}

func (u *unpacker) entries(count uint64, depth int) value {
	t := u.m.newTable(0, int(min(count, maxPreallocated)))
	for range count {
		key := u.unpack(depth + 1)
		u.m.set(t, key, u.unpack(depth+1))
	}
	return value{p: t}
}
