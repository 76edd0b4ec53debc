// Package rdbfile decodes the RDB files of backups for the black-box checks. It shares no code with the store's reader
// and writer, and supports only the plain encodings that a backup uses.
package rdbfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc64"
	"math"
	"strconv"
	"strings"
)

// A Key is the name of a key in a database.
type Key struct {
	DB   int
	Name string
}

// A Value is what a key holds.
type Value struct {
	// Type is the reply of TYPE.
	Type string
	// ExpiresAt is in milliseconds of Unix time, or zero.
	ExpiresAt uint64
	// Words has a string, the elements of a list or set, the members and scores of a sorted set, or the fields, values and
	// deadlines of a hash. For a stream it has the length, and then the name and the number of pending entries of each group
	// and each of its consumers.
	Words []string
}

// The bytes that begin the parts of a file.
const (
	typeString       = 0
	typeList         = 1
	typeSet          = 2
	typeHash         = 4
	typeSortedSet    = 5
	typeStream       = 19
	typeExpiringHash = 24
	opLibrary        = 245
	opAux            = 250
	opExpiry         = 252
	opSelect         = 254
	opEnd            = 255
)

const (
	headerBytes   = len("REDIS0009")
	checksumBytes = 8
	streamIDBytes = 16
)

var jones = crc64.MakeTable(0x95ac9329ac4bc9b5)

// checksum returns the CRC-64 that ends an RDB file with the content b.
func checksum(b []byte) uint64 { return ^crc64.Update(math.MaxUint64, jones, b) }

// Decode returns the keys of a file. The file must have the lowest RDB version that can represent its data, as
// docs/operate/backup.md specifies.
func Decode(file []byte) (map[Key]Value, error) {
	end := len(file) - checksumBytes
	if end < headerBytes || binary.LittleEndian.Uint64(file[end:]) != checksum(file[:end]) {
		return nil, errors.New("the checksum is wrong")
	}
	d := &decoder{rest: file[headerBytes:end], version: 9}
	keys, db, expiresAt := map[Key]Value{}, 0, uint64(0)
	for kind := d.take(1)[0]; kind != opEnd && d.err == nil; kind = d.take(1)[0] {
		switch kind {
		case opLibrary:
			d.library()
		case opAux:
			d.strings(2)
		case opSelect:
			db = int(d.length())
		case opExpiry:
			expiresAt = d.fixed()
		default:
			key := Key{db, d.string()}
			if _, repeated := keys[key]; repeated {
				d.fail("the key %q occurs twice", key.Name)
			}
			v := d.value(kind)
			v.ExpiresAt, expiresAt = expiresAt, 0
			keys[key] = v
		}
	}
	if header := fmt.Sprintf("REDIS%04d", d.version); header != string(file[:headerBytes]) {
		d.fail("the header is %q instead of %q", file[:headerBytes], header)
	}
	if len(d.rest) > 0 {
		d.fail("%d bytes follow the end", len(d.rest))
	}
	return keys, d.err
}

// A decoder returns zeros after its first error.
type decoder struct {
	rest    []byte
	version int // the lowest RDB version that can represent the values so far
	err     error
}

func (d *decoder) fail(format string, args ...any) {
	if d.err == nil {
		d.rest, d.err = nil, fmt.Errorf(format, args...)
	}
}

func (d *decoder) take(n int) []byte {
	if n > len(d.rest) {
		d.fail("the file ends too early")
		return make([]byte, n)
	}
	b := d.rest[:n]
	d.rest = d.rest[n:]
	return b
}

func (d *decoder) fixed() uint64 { return binary.LittleEndian.Uint64(d.take(8)) }

func (d *decoder) length() uint64 {
	switch first := d.take(1)[0]; {
	case first < 0x40:
		return uint64(first)
	case first < 0x80:
		return uint64(first&0x3f)<<8 | uint64(d.take(1)[0])
	case first == 0x80:
		return uint64(binary.BigEndian.Uint32(d.take(4)))
	case first == 0x81:
		return binary.BigEndian.Uint64(d.take(8))
	default:
		d.fail("a length begins with the byte %#x", first)
		return 0
	}
}

// count reads the number of elements that follow. Each element takes at least one byte, which bounds the number.
func (d *decoder) count() int {
	n := d.length()
	if n > uint64(len(d.rest)) {
		d.fail("the file ends too early")
		return 0
	}
	return int(n)
}

func (d *decoder) string() string { return string(d.take(d.count())) }

func (d *decoder) strings(n int) (words []string) {
	for range n {
		words = append(words, d.string())
	}
	return words
}

// library reads the source of a function library, which names its engine in the first line.
func (d *decoder) library() {
	d.version = max(d.version, 10)
	if source := d.string(); !strings.HasPrefix(source, "#!") {
		d.fail("a library begins with %.20q", source)
	}
}

func (d *decoder) value(kind byte) Value {
	switch kind {
	case typeString:
		return Value{Type: "string", Words: d.strings(1)}
	case typeList:
		return Value{Type: "list", Words: d.strings(d.count())}
	case typeSet:
		return Value{Type: "set", Words: d.strings(d.count())}
	case typeSortedSet:
		return Value{Type: "zset", Words: d.sortedSet()}
	case typeHash, typeExpiringHash:
		return Value{Type: "hash", Words: d.hash(kind == typeExpiringHash)}
	case typeStream:
		return Value{Type: "stream", Words: d.stream()}
	}
	d.fail("a value has the unknown type %d", kind)
	return Value{}
}

func (d *decoder) sortedSet() (words []string) {
	for range d.count() {
		words = append(words, d.string(), fmt.Sprint(math.Float64frombits(d.fixed())))
	}
	return words
}

func (d *decoder) hash(hasDeadlines bool) (words []string) {
	var earliest uint64
	if hasDeadlines {
		d.version, earliest = max(d.version, 12), d.fixed()
	}
	for range d.count() {
		var deadline uint64
		if hasDeadlines {
			deadline = d.length()
		}
		if deadline > 0 {
			deadline += earliest - 1
		}
		words = append(words, d.string(), d.string(), fmt.Sprint(deadline))
	}
	return words
}

func (d *decoder) stream() []string {
	const headerNumbers = 7 // the last, first and highest deleted ID, and the number of added entries
	d.version = max(d.version, 10)
	d.strings(2 * d.count()) // the blocks of entries, with their first IDs
	words := []string{fmt.Sprint(d.length())}
	for range headerNumbers {
		d.length()
	}
	for range d.count() {
		words = append(words, d.group()...)
	}
	return words
}

func (d *decoder) group() []string {
	const groupNumbers = 3 // the last delivered ID, and the number of entries read
	name := d.string()
	for range groupNumbers {
		d.length()
	}
	pending := d.count()
	for range pending {
		d.take(streamIDBytes)
		d.fixed()  // the time of the delivery
		d.length() // the number of deliveries
	}
	words := []string{name, strconv.Itoa(pending)}
	for range d.count() {
		consumer := d.string()
		d.fixed() // when it was last seen
		owned := d.count()
		d.take(owned * streamIDBytes)
		words = append(words, consumer, strconv.Itoa(owned))
	}
	return words
}
