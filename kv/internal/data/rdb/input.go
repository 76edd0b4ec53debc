package rdb

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/understudy-kv/understudy/raft/field"
)

// MaxStringBytes limits one string of a file, which may be a packed collection. Redis keeps those below 1 GiB.
const MaxStringBytes = 1 << 30

// ErrTruncated is the cause of an [Error] if the input ends too early.
var ErrTruncated = errors.New("the data ends too early")

// A failure ends decoding. It is thrown as a panic, so that the decoders need not check every byte they read.
type failure struct{ err error }

func fail(format string, args ...any) { panic(failure{fmt.Errorf(format, args...)}) }

// catch, when deferred, stores the error of a failure. Any other panic continues.
func catch(err *error) {
	switch v := recover().(type) {
	case nil:
	case failure:
		*err = v.err
	default:
		panic(v)
	}
}

// An input reads the numbers and strings of a file or a payload. The bytes that a method returns are valid until the
// next call.
type input struct {
	from   *bufio.Reader // nil for a payload
	window []byte        // the payload, or the bytes that from has buffered
	used   int           // the bytes of window that were consumed
	start  int64         // the offset of window in the input
	sum    uint64        // the checksum of the bytes before window
	meter  Meter

	joined   []byte // for bytes that span windows
	expanded []byte // for a string that was compressed
	digits   digits
}

func (in *input) offset() int64 { return in.start + int64(in.used) }

// release consumes the bytes that were used. The others stay in the buffered reader.
func (in *input) release() {
	in.sum = checksum(in.sum, in.window[:in.used])
	_, _ = in.from.Discard(in.used) // they are buffered
	in.start, in.window, in.used = in.offset(), nil, 0
}

// refill replaces a window that is used up. It waits for no more than one byte.
func (in *input) refill() {
	if in.from == nil {
		panic(failure{ErrTruncated})
	}
	in.release()
	if _, err := in.from.Peek(1); err == io.EOF {
		panic(failure{ErrTruncated})
	} else if err != nil {
		panic(failure{err})
	}
	in.window, _ = in.from.Peek(in.from.Buffered())
}

func (in *input) byte() byte {
	if in.used == len(in.window) {
		in.refill()
	}
	in.used++
	return in.window[in.used-1]
}

// take returns the next n bytes. It allocates only for bytes that have arrived, so a wrong length is harmless.
func (in *input) take(n int) []byte {
	if n <= len(in.window)-in.used {
		in.used += n
		return in.window[in.used-n : in.used : in.used]
	}
	if in.from == nil {
		panic(failure{ErrTruncated})
	}
	for in.joined = in.joined[:0]; len(in.joined) < n; {
		if in.used == len(in.window) {
			in.refill()
		}
		part := min(n-len(in.joined), len(in.window)-in.used)
		in.joined = field.AppendLong(in.joined, in.window[in.used:in.used+part], nil)
		in.used += part
	}
	return in.joined
}

// fixed reads a signed integer of eight bytes, such as a time.
func (in *input) fixed() int64 { return signExtend(in.take(8)) }

// length reads an unsigned integer of variable width.
func (in *input) length() uint64 { return in.lengthFrom(in.byte()) }

func (in *input) lengthFrom(first byte) uint64 {
	switch {
	case first < 1<<6:
		return uint64(first)
	case first < 1<<7:
		return uint64(first&0x3f)<<8 | uint64(in.byte())
	case first == length32:
		return bigEndian(in.take(4))
	case first != length64:
		fail("a length has the unknown encoding %#02x", first)
	}
	return bigEndian(in.take(8))
}

func (in *input) skipLengths(n int) {
	for range n {
		in.length()
	}
}

func stringSize(n uint64) int {
	if n > MaxStringBytes {
		fail("a string of %d bytes exceeds the limit of 1 GiB", n)
	}
	return int(n)
}

func (in *input) string() []byte {
	switch first := in.byte(); first {
	case stringInt8, stringInt16, stringInt32:
		return strconv.AppendInt(in.digits[:0], signExtend(in.take(1<<(first-stringInt8))), 10)
	case stringLZF:
		compressed, size := stringSize(in.length()), stringSize(in.length())
		return in.decompress(in.take(compressed), size)
	default:
		return in.take(stringSize(in.lengthFrom(first)))
	}
}

// maxExpansion is the best ratio of LZF, in which three bytes stand for at most 264.
const maxExpansion = 88

// decompress expands LZF data, which is a series of literal runs and of references to earlier output.
func (in *input) decompress(data []byte, size int) []byte {
	c := cursor{format: "compressed string", rest: data}
	c.check(size > 0 && int64(size) <= int64(len(data))*maxExpansion, "its size is wrong")
	in.meter.expand(size)
	if cap(in.expanded) < size {
		in.expanded = field.MakeLong(size)
	}
	out, reported := in.expanded[:0], 0
	for len(c.rest) > 0 {
		if len(out)-reported >= paceBytes {
			in.meter.copied(len(out) - reported)
			reported = len(out)
		}
		control := c.unsigned(1)
		if control < 32 {
			c.check(int(control) < size-len(out), "it is longer than it claims")
			out = append(out, c.take(control+1)...)
			continue
		}
		n := int(control>>5) + 2
		if n == 9 {
			n += int(c.unsigned(1))
		}
		from := len(out) - 1 - int(control&0x1f<<8|c.unsigned(1))
		c.check(from >= 0, "it refers to bytes before its start")
		c.check(n <= size-len(out), "it is longer than it claims")
		for n > 0 { // the source may overlap the copy
			part := min(n, len(out)-from)
			out, n = append(out, out[from:from+part]...), n-part
		}
	}
	c.check(len(out) == size, "it is shorter than it claims")
	return out
}
