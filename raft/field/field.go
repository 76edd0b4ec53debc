// Package field encodes and decodes Protocol Buffers fields, for packages that write their message codecs by hand.
// docs/internals/wire.md specifies these messages. The package has no global state, and a [Reader] never panics on any
// input.
package field

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/bits"

	"google.golang.org/protobuf/encoding/protowire"
)

// ErrMalformed is wrapped by the errors of all decoders that use this package.
var ErrMalformed = errors.New("malformed")

// AppendNumber appends a field unless it is zero, as proto3 does.
func AppendNumber(b []byte, n protowire.Number, v uint64) []byte {
	if v == 0 {
		return b
	}
	return AppendItem(b, n, v)
}

// AppendItem appends one number of a repeated field. Unlike AppendNumber, it also encodes zero.
func AppendItem(b []byte, n protowire.Number, v uint64) []byte {
	tag := byte(n)<<3 | byte(protowire.VarintType)
	switch {
	case n >= 1<<11:
		b = protowire.AppendTag(b, n, protowire.VarintType)
	case n >= 1<<4:
		b = append(b, tag|0x80, byte(n>>4))
	case v < 1<<7: // the common case: one byte each for tag and value
		return append(b, tag, byte(v))
	case v < 1<<14:
		return append(b, tag, byte(v)|0x80, byte(v>>7))
	default:
		b = append(b, tag)
	}
	if v < 1<<56 {
		return protowire.AppendVarint(b, v)
	}
	b = binary.LittleEndian.AppendUint64(b, spread(v)|continued) // timestamps and random IDs
	if v < 1<<63 {
		return append(b, byte(v>>56))
	}
	return append(b, byte(v>>56), 1)
}

// continued is the mask of the continuation bits in eight bytes of a varint.
const continued = 0x8080808080808080

// spread puts the low 56 bits of v into the low seven bits of eight bytes.
func spread(v uint64) uint64 {
	v = v&0x000000000fffffff | v&0x00fffffff0000000<<4
	v = v&0x00003fff00003fff | v&0x0fffc0000fffc000<<2
	return v&0x007f007f007f007f | v&0x3f803f803f803f80<<1
}

// unspread is the inverse of spread. It ignores the high bit of each byte.
func unspread(v uint64) uint64 {
	v = v&0x007f007f007f007f | v&0x7f007f007f007f00>>1
	v = v&0x00003fff00003fff | v&0x3fff00003fff0000>>2
	return v&0x000000000fffffff | v&0x0fffffff00000000>>4
}

// AppendBool appends a field unless it is false.
func AppendBool(b []byte, n protowire.Number, v bool) []byte {
	if !v {
		return b
	}
	return AppendItem(b, n, 1)
}

// AppendFixed64 appends a fixed64 field unless it is zero. It is meant for numbers that are usually large.
func AppendFixed64(b []byte, n protowire.Number, v uint64) []byte {
	if v == 0 {
		return b
	}
	return appendFixed64(b, n, v) // a separate function, so that the test for zero is inlined
}

func appendFixed64(b []byte, n protowire.Number, v uint64) []byte {
	return protowire.AppendFixed64(protowire.AppendTag(b, n, protowire.Fixed64Type), v)
}

// AppendBytes appends a field unless it is empty, as proto3 does.
func AppendBytes(b []byte, n protowire.Number, v []byte) []byte {
	if len(v) == 0 {
		return b
	}
	return AppendElement(b, n, v)
}

// AppendElement appends one element of a repeated bytes field. Unlike AppendBytes, it also encodes an empty value.
func AppendElement(b []byte, n protowire.Number, v []byte) []byte {
	if len(v) > longBytes {
		return AppendLongElement(b, n, v, nil)
	}
	return protowire.AppendBytes(protowire.AppendTag(b, n, protowire.BytesType), v)
}

// AppendUints appends a packed list of numbers unless it is empty.
func AppendUints(b []byte, n protowire.Number, list []uint64) []byte {
	var packed []byte
	for _, v := range list {
		packed = protowire.AppendVarint(packed, v)
	}
	return AppendBytes(b, n, packed)
}

// A Reader iterates over the fields of one message. Errors are sticky: after a failure, Next returns false and the
// values that the accessors return are meaningless.
type Reader struct {
	Number protowire.Number // the current field's number

	kind   protowire.Type
	failed bool
	all    []byte
	next   int    // where the field after the current one begins
	number uint64 // the current field's value, if it is numeric
	bytes  []byte // the current field's value, if it is length-delimited
}

// NewReader returns a Reader positioned before the first field of b. It does not modify b.
func NewReader(b []byte) Reader { return Reader{all: b} }

// Next advances to the next field and reports whether there is one. The caller may ignore a field, such as an unknown
// field from a later release.
func (r *Reader) Next() bool {
	if r.failed || r.next >= len(r.all) {
		return false
	}
	rest, tagSize := r.all[r.next:], 1
	tag := uint(rest[0])
	if tag >= 1<<7 && len(rest) > 1 && rest[1] < 1<<7 { // fields 16 to 2047
		tag, tagSize = tag&0x7f|uint(rest[1])<<7, 2
	} else if tag >= 1<<7 {
		tag = 0
	}
	if tag < 1<<3 || len(rest) == tagSize {
		r.Number, r.kind, tagSize = protowire.ConsumeTag(rest)
		return (tagSize > 0 && r.take(rest, tagSize)) || r.fail()
	}
	r.Number, r.kind = protowire.Number(tag>>3), protowire.Type(tag&7)
	value, size := rest[tagSize:], 0 // size stays zero unless a fast path decodes the varint
	switch {
	case r.kind != protowire.VarintType && r.kind != protowire.BytesType:
	case value[0] < 1<<7:
		r.number, size = uint64(value[0]), 1
	case len(value) > 1 && value[1] < 1<<7:
		r.number, size = uint64(value[0]&0x7f)|uint64(value[1])<<7, 2
	case len(value) > 8:
		word := binary.LittleEndian.Uint64(value)
		if last := ^word & continued; last != 0 {
			r.number, size = unspread(word&(last^(last-1))), bits.TrailingZeros64(last)/8+1
		} else {
			r.number = unspread(word) | uint64(value[8])<<56
			if value[8] < 1<<7 {
				size = 9
			} else if len(value) > 9 && value[9] == 1 {
				size = 10
			}
		}
	}
	if size == 0 {
		return r.take(rest, tagSize) || r.fail()
	}
	if r.kind == protowire.BytesType { // the number is the length
		if r.number > uint64(len(value)-size) {
			return r.fail()
		}
		r.bytes = value[size:][:r.number]
		size += len(r.bytes)
	}
	r.next += tagSize + size
	return true
}

// take is the slow path of Next. It decodes the value that follows the first tag bytes of rest, and reports whether it
// is well formed.
func (r *Reader) take(rest []byte, tag int) bool {
	value, n := rest[tag:], 0
	switch r.kind {
	case protowire.VarintType:
		r.number, n = protowire.ConsumeVarint(value)
	case protowire.Fixed64Type:
		r.number, n = protowire.ConsumeFixed64(value)
	case protowire.BytesType:
		r.bytes, n = protowire.ConsumeBytes(value)
	default:
		n = protowire.ConsumeFieldValue(r.Number, r.kind, value)
	}
	if n < 0 {
		return false
	}
	r.next += tag + n
	return true
}

func (r *Reader) fail() bool {
	r.failed = true
	return false
}

// Check fails the Reader if ok is false. Callers use it for their own validation.
func (r *Reader) Check(ok bool) {
	if !ok {
		r.failed = true
	}
}

// Failed reports whether the input was malformed or a Check failed.
func (r *Reader) Failed() bool { return r.failed }

// Err returns an error if the Reader has failed, and nil otherwise. what names the message type in the error.
func (r *Reader) Err(what string) error {
	if !r.failed {
		return nil
	}
	return fmt.Errorf("%w %s", ErrMalformed, what)
}

// Uint returns the value of the current field, which must be a varint.
func (r *Reader) Uint() uint64 {
	r.Check(r.kind == protowire.VarintType)
	if r.failed {
		return 0
	}
	return r.number
}

// Fixed64 returns the value of the current field, which must be a fixed64.
func (r *Reader) Fixed64() uint64 {
	r.Check(r.kind == protowire.Fixed64Type)
	if r.failed {
		return 0
	}
	return r.number
}

// Bool returns the current field as a boolean.
func (r *Reader) Bool() bool { return r.Uint() != 0 }

// Byte returns the current field as a byte. A larger value fails the Reader, because truncating it could turn an enum
// value from a later release into a known one.
func (r *Reader) Byte() uint8 {
	v := r.Uint()
	r.Check(v <= math.MaxUint8)
	return uint8(v)
}

// Int returns the current field as an int. A value above limit fails the Reader.
func (r *Reader) Int(limit int) int {
	v := r.Uint()
	r.Check(v <= uint64(limit))
	if r.failed {
		return 0
	}
	return int(v)
}

// Bytes returns the current field as a slice that aliases the input. Appending to it does not modify the input.
func (r *Reader) Bytes() []byte {
	r.Check(r.kind == protowire.BytesType)
	if r.failed {
		return nil
	}
	return r.bytes[:len(r.bytes):len(r.bytes)]
}

// Text returns the current field as a string of at most limit bytes.
func (r *Reader) Text(limit int) string {
	r.Check(len(r.Bytes()) <= limit)
	return string(r.Bytes())
}

// Uints returns the current field as a packed list of at most limit numbers.
func (r *Reader) Uints(limit int) (list []uint64) {
	rest := r.Bytes()
	for len(rest) > 0 && !r.failed {
		v, n := protowire.ConsumeVarint(rest)
		r.Check(n > 0 && len(list) < limit)
		if r.failed {
			return nil
		}
		list, rest = append(list, v), rest[n:]
	}
	return list
}
