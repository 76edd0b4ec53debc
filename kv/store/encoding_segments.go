package store

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-kv/understudy/raft/field"
)

const (
	// sharedBytes is the length from which [Command.Segments] refers to a value instead of copying it.
	sharedBytes = 256
	// segmentBytes is the size of the buffers into which it copies everything else.
	segmentBytes = 64 << 10
)

// Segments returns an encoding of c in consecutive slices. Long values and arguments are slices of their own, which share
// their memory with c. So a large command can be sent in pieces without a second copy of it.
func (c Command) Segments() [][]byte {
	s := segments{open: Command{Large: c.Large, Session: c.Session}.AppendTo(nil)}
	for i := range c.Ops {
		s.addOp(&c.Ops[i])
	}
	c.Large, c.Session, c.Ops = false, Session{}, nil
	return append(s.closed, c.AppendTo(s.open))
}

// segments collects the result of [Command.Segments].
type segments struct {
	closed [][]byte
	open   []byte // the last segment, which still grows
}

func (s *segments) addOp(o *Op) {
	const opField, valueField, argField = 2, 3, 16
	s.ensureCapacity()
	if o.Bytes() < sharedBytes {
		s.open = o.appendField(s.open)
		return
	}
	rest := *o
	rest.Value, rest.Args = nil, nil
	value, args := o.Value, o.Args
	if o.Kind == Do {
		value = nil
	} else if !o.hasArgs() {
		args = nil
	}
	head := rest.appendTo(nil)
	size := len(head)
	for _, arg := range args {
		size += protowire.SizeTag(argField) + protowire.SizeBytes(len(arg))
	}
	if len(value) > 0 {
		size += protowire.SizeTag(valueField) + protowire.SizeBytes(len(value))
	}
	s.addHeader(opField, size)
	s.open = append(s.open, head...)
	for _, arg := range args {
		s.addField(argField, arg)
	}
	if len(value) > 0 {
		s.addField(valueField, value)
	}
}

func (s *segments) addHeader(n protowire.Number, size int) {
	s.open = protowire.AppendVarint(protowire.AppendTag(s.open, n, protowire.BytesType), uint64(size))
}

func (s *segments) addField(n protowire.Number, b []byte) {
	s.ensureCapacity()
	s.addHeader(n, len(b))
	if len(b) < sharedBytes {
		s.open = append(s.open, b...)
		return
	}
	s.closed = field.Push(field.Push(s.closed, s.open, nil), b, nil)
	s.open = s.open[len(s.open):]
}

// ensureCapacity begins a new buffer if a short operation might not fit.
func (s *segments) ensureCapacity() {
	if cap(s.open)-len(s.open) < 2*sharedBytes {
		s.closed = field.Push(s.closed, s.open, nil)
		s.open = make([]byte, 0, segmentBytes)
	}
}
