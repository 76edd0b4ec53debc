package redis

import (
	"math"
	"math/bits"

	"github.com/cespare/xxhash/v2"

	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/raft/field"
)

// An output writes the reply of a call, and folds the data in the reply into [Env.Sum].
type output struct {
	*reply.Writer
	env *Env
}

func (o output) fold(v uint64) {
	o.env.Sum = (bits.RotateLeft64(o.env.Sum, 27) ^ v) * 0x9e3779b97f4a7c15
}

func (o output) Integer(n int64) {
	o.fold(uint64(n))
	o.Writer.Integer(n)
}

func (o output) Count(n int) { o.Integer(int64(n)) }

func (o output) Boolean(set bool) {
	if set {
		o.Integer(1)
	} else {
		o.Integer(0)
	}
}

func (o output) Double(f float64) {
	o.fold(math.Float64bits(f))
	o.Writer.Double(f)
}

func (o output) Bulk(b []byte) { writeString(o, b, xxhash.Sum64) }

// Text writes a stored string, or a reference to it if it is long.
func (o output) Text(s string) {
	if !o.env.LongStrings.Accepts(len(s)) {
		writeString(o, s, xxhash.Sum64String)
		return
	}
	c, saved := &o.env.call, 0
	c.growAllowance(len(s))
	o.Buf, saved = o.env.LongStrings.AppendReference(o.Buf, s)
	c.replyEnd -= saved
	c.savedBytes += saved
	c.charge(0) // a reply that is too long is not worth hashing
	for o.env.Summing && len(s) > 0 {
		chunk := s[:min(len(s), chunkBytes)]
		o.fold(xxhash.Sum64String(chunk))
		o.env.copied(len(chunk))
		s = s[len(chunk):]
	}
}

// writeString writes a bulk string chunk by chunk, so that a long one can be suspended.
func writeString[S string | []byte](o output, s S, hash func(S) uint64) {
	o.beginString(len(s))
	writeChunks(o, s, hash)
	o.endString()
}

func (o output) beginString(length int) {
	const framingBytes = 16
	if cap(o.Buf)-len(o.Buf) < framingBytes+length {
		o.Buf = field.GrowLong(o.Buf, framingBytes+length, o.env.copied)
	}
	o.Header('$', int64(length))
}

func (o output) endString() { o.Buf = append(o.Buf, '\r', '\n') }

func writeChunks[S string | []byte](o output, s S, hash func(S) uint64) {
	for len(s) > 0 {
		chunk := s[:min(len(s), chunkBytes)]
		if o.env.Summing {
			o.fold(hash(chunk))
		}
		o.Buf, s = append(o.Buf, chunk...), s[len(chunk):]
		o.env.copied(len(chunk))
	}
}

// Label writes a bulk string that is not data, such as the name of an encoding, and leaves it out of [Env.Sum].
func (o output) Label(s string) { o.Writer.Text(s) }
