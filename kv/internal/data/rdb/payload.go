package rdb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/collection"
)

// A payload is a value with its type, followed by the version in two bytes and a checksum.
const footerBytes = 2 + checksumBytes

// A Meter observes the work on a payload. Its functions may suspend that work, or end it with a panic, which reaches
// the caller. Any of them may be nil.
type Meter struct {
	// Expand is called before a string is decompressed, with its full size.
	Expand func(bytes int)
	// Element is called before an element of a payload is added to a collection of the given type, or skipped if the
	// type is None. A field's deadline and the parts of a consumer group are elements too.
	Element func(t collection.Type, bytes int)
	// Grow is called while a payload is written, with a size that the payload is about to reach at least.
	Grow func(bytes int)
	// Passed and Copied report progress, in elements and in bytes. How often they are called is not specified.
	Passed collection.Pacer
	Copied func(bytes int)
}

const (
	lookupCost = 16       // in the elements that [Meter.Passed] counts
	paceBytes  = 64 << 10 // between two reports of progress
)

func (m *Meter) expand(bytes int) {
	if m.Expand != nil {
		m.Expand(bytes)
	}
}

func (m *Meter) element(t collection.Type, bytes int) {
	if m.Element != nil {
		m.Element(t, bytes)
	}
}

func (m *Meter) passed(elements int) {
	if m.Passed != nil {
		m.Passed(elements)
	}
}

func (m *Meter) copied(bytes int) {
	if m.Copied != nil {
		m.Copied(bytes)
	}
}

func (m *Meter) checksum(b []byte) (sum uint64) {
	for part := range slices.Chunk(b, paceBytes) {
		sum = checksum(sum, part)
		m.copied(len(part))
	}
	return sum
}

// Payload returns what DUMP returns for a value, and what RESTORE accepts. A collection must not be empty.
func Payload(v Value) []byte { return AppendPayload(nil, v, Meter{}) }

// AppendPayload appends the [Payload] of a value to b.
func AppendPayload(b []byte, v Value, m Meter) []byte {
	e := encoder{buf: b, meter: m}
	e.value(nil, v)
	return e.finishPayload(len(b))
}

// finishPayload appends the footer of a payload that begins at the given offset of the buffer.
func (e *encoder) finishPayload(start int) []byte {
	e.reserve(footerBytes)
	e.buf = binary.LittleEndian.AppendUint16(e.buf, uint16(e.version))
	return binary.LittleEndian.AppendUint64(e.buf, e.meter.checksum(e.buf[start:]))
}

// ErrFooter means that a payload has an unknown version or a wrong checksum.
var ErrFooter = errors.New("the payload's version or checksum is wrong")

// An UnsupportedError means that a valid payload holds a value that a store cannot hold.
type UnsupportedError struct {
	// What names the kind of value, like [Item.What].
	What string
}

func (e *UnsupportedError) Error() string { return "the payload holds an unsupported value: " + e.What }

// PayloadIsAfter reports whether a payload has a version of Redis that is later than the given one. [ReadPayload] accepts
// all of these versions, so a replica must first refuse those that its feature level does not have.
func PayloadIsAfter(payload []byte, version int) bool {
	end := len(payload) - footerBytes
	return end >= 0 && isAfter(int(binary.LittleEndian.Uint16(payload[end:])), version)
}

// openPayload checks the footer of a payload, and returns a decoder of the bytes before it.
func openPayload(payload []byte, m Meter) (decoder, error) {
	end := len(payload) - footerBytes
	if end < 0 {
		return decoder{}, ErrFooter
	}
	version := int(binary.LittleEndian.Uint16(payload[end:]))
	if version > valkeyVersion || m.checksum(payload[:end+2]) != littleEndian(payload[end+2:]) {
		return decoder{}, ErrFooter
	}
	return decoder{input: input{window: payload[:end], meter: m}, version: version}, nil
}

// ReadPayload decodes what DUMP has returned. The item has the kind [Key], but no key, database or deadline. A string
// may share the memory of the payload.
func ReadPayload(payload []byte, m Meter) (it Item, err error) {
	d, err := openPayload(payload, m)
	if err != nil {
		return Item{}, err
	}
	defer catch(&err)
	end := len(d.window)
	typ := d.byte()
	if typ == opKeyMetadata && d.version != valkeyVersion {
		d.keyMetadata()
		typ = d.byte()
	}
	d.value(typ)
	switch {
	case d.used < end:
		return Item{}, fmt.Errorf("%d bytes follow the value", end-d.used)
	case d.item.What == emptyCollection:
		return Item{}, errors.New("the collection is empty")
	case d.item.Kind == Skipped:
		return Item{}, &UnsupportedError{d.item.What}
	}
	return d.item, nil
}
