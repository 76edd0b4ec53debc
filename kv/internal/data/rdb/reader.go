package rdb

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"strconv"

	"github.com/understudy-kv/understudy/kv/collection"
)

// A Kind says what an [Item] is.
type Kind uint8

// The kinds of items.
const (
	// Key is a key with its value.
	Key Kind = iota
	// Aux is an auxiliary field, such as redis-ver or repl-stream-db. Its name is in Key, and its value is a string.
	Aux
	// Skipped is something that a store cannot hold.
	Skipped
	// Library is a function library. Its name is in Key, and its text is a string.
	Library
)

// An Item is a part of a file.
type Item struct {
	Kind Kind
	// Offset is where the item begins in the file.
	Offset int64
	// DB is below [Databases] unless the item is skipped.
	DB int
	// Key is the name of a key, an auxiliary field, a function library or a skipped module. IsKey distinguishes a
	// skipped key from other skipped items.
	Key   []byte
	IsKey bool
	// ExpiresAt is in milliseconds of Unix time, or zero for never. Keys and hash fields whose deadline has passed
	// are returned like any others.
	ExpiresAt int64
	// Type is [collection.None] for a string.
	Type collection.Type
	// Value has exactly one chunk if it is a string.
	Value Value
	// Longest is the length of the string, or of the longest name, value or stream entry in the collection.
	Longest int
	// What names the category of a skipped item, such as "array" or "module type ReJSON-RL".
	What string
	// Lost names the parts of a key that a store cannot hold, although it can hold the value.
	Lost []string
}

// An Error says where a file is malformed, or where reading it has failed.
type Error struct {
	// Offset is the number of bytes that had been read when the problem was found.
	Offset int64
	// Key is the key that was being read, or nil. It begins at KeyOffset.
	Key       []byte
	KeyOffset int64
	Err       error
}

func (e *Error) Error() string {
	if e.Key == nil {
		return fmt.Sprintf("at offset %d: %v", e.Offset, e.Err)
	}
	return fmt.Sprintf("at offset %d, in key %.100q that begins at offset %d: %v", e.Offset, e.Key, e.KeyOffset, e.Err)
}

func (e *Error) Unwrap() error { return e.Err }

// A Reader reads an RDB file one item at a time. It does not notice a key that occurs twice.
type Reader struct {
	// CheckOnly makes the reader check collections without building them. Their Value is then empty.
	CheckOnly bool

	d           decoder
	db          int
	key         []byte
	checksummed bool
	err         error
}

// NewReader returns a reader of the file in r. If r is a *[bufio.Reader], the bytes after the file remain in it once
// [Reader.Next] has returned [io.EOF].
func NewReader(r io.Reader) *Reader {
	from, ok := r.(*bufio.Reader)
	if !ok {
		from = bufio.NewReaderSize(r, bufferBytes)
	}
	return &Reader{d: decoder{input: input{from: from}}, key: []byte{}}
}

// Version returns the version of the file, which is known after the first call of Next. Valkey 9 writes version 80.
func (r *Reader) Version() int { return r.d.version }

// IsNewer reports whether the file comes from a release of Redis that has encodings which the reader does not know.
func (r *Reader) IsNewer() bool { return isAfter(r.d.version, NewestVersion) }

// Offset returns the number of bytes that have been read.
func (r *Reader) Offset() int64 { return r.d.offset() }

// Checksummed reports whether the file has ended with a correct checksum. Redis can be configured to write none.
func (r *Reader) Checksummed() bool { return r.checksummed }

// Next returns the next item. The item, its key and its string are valid until the next call, whereas a collection
// belongs to the caller. The error is [io.EOF] after the end of a valid file, and otherwise an *[Error].
func (r *Reader) Next() (*Item, error) {
	if r.err != nil {
		return nil, r.err
	}
	it := &r.d.item
	if r.err = r.next(); r.err == nil {
		return it, nil
	}
	if r.err != io.EOF {
		e := &Error{Offset: r.Offset(), Err: r.err}
		if it.IsKey {
			e.Key, e.KeyOffset = it.Key, it.Offset
		}
		r.err = e
	}
	return nil, r.err
}

func (r *Reader) next() (err error) {
	defer catch(&err)
	d, it := &r.d, &r.d.item
	if d.version == 0 {
		r.header()
	}
	*it = Item{Offset: d.offset()}
	for {
		switch op := d.byte(); op {
		case opExpiry:
			it.ExpiresAt = deadline(d.fixed())
		case opExpirySeconds:
			it.ExpiresAt = deadline(1000 * signExtend(d.take(4)))
		case opIdle, opEnterpriseIdle, opEnterpriseSlot:
			d.length()
		case opFrequency:
			d.byte()
		case opKeyMetadata: // and opValkeySlotImport
			if d.version != valkeyVersion {
				d.keyMetadata()
				continue
			}
			r.readName()
			for ranges := d.length(); ranges > 0; ranges-- {
				d.skipLengths(2)
			}
			d.skip("unfinished slot import")
			return nil
		case opHashTemplate:
			if !isAfter(d.version, ArrayVersion) {
				fail("unknown type or opcode %d", op)
			}
			d.defineTemplate()
			it.Offset = d.offset()
		case opSelect:
			db := d.length()
			if db >= 1<<31 {
				fail("the database number %d is invalid", db)
			}
			r.db, it.Offset = int(db), d.offset()
		case opResize:
			d.skipLengths(2)
			it.Offset = d.offset()
		case opSlotInfo:
			d.skipLengths(3)
			it.Offset = d.offset()
		case opAux:
			r.readName()
			it.Kind = Aux
			d.setString(d.string())
			return nil
		case opModuleAux:
			it.Key = []byte(moduleName(d.length()))
			d.skipModuleData()
			d.skip("auxiliary module data")
			return nil
		case opFunction:
			r.library()
			return nil
		case opFunctionPreGA:
			r.skipPreGALibrary()
			return nil
		case opEnd:
			r.footer()
			return io.EOF
		default:
			r.readKey(op)
			return nil
		}
	}
}

// deadline converts an expiry time from a file, where -1 means never and zero means long ago.
func deadline(at int64) int64 {
	if at == -1 {
		return 0
	}
	return max(at, 1)
}

func (r *Reader) header() {
	h := r.d.take(headerBytes)
	number, isRedis := bytes.CutPrefix(h, []byte("REDIS"))
	number, isValkey := bytes.CutPrefix(number, []byte("VALKEY"))
	version, err := strconv.ParseUint(string(number), 10, 16)
	switch {
	case (!isRedis && !isValkey) || err != nil || version == 0:
		fail("this is not an RDB file: it begins with %q instead of REDIS or VALKEY and a version", h)
	case isRedis && version >= valkeyVersion:
		fail("RDB version %d is not supported; the newest known version is %d, which Redis 8.10 writes", version, NewestVersion)
	case isValkey && version != valkeyVersion:
		fail("Valkey's RDB version %d is not supported; the supported version is %d, which Valkey 9 writes", version, valkeyVersion)
	}
	r.d.version = int(version)
}

func (r *Reader) footer() {
	d := &r.d
	d.release()
	if d.version < checksumVersion {
		return
	}
	computed := d.sum
	stored := uint64(d.fixed())
	d.release()
	if stored != 0 && stored != computed {
		fail("the file is corrupt: its checksum is %016x, but its content has the checksum %016x", stored, computed)
	}
	r.checksummed = stored == computed
}

func (r *Reader) readName() {
	r.key = append(r.key[:0], r.d.string()...)
	r.d.item.Key = r.key
}

func (r *Reader) readKey(typ byte) {
	d, it := &r.d, &r.d.item
	d.checkType(typ)
	r.readName()
	it.DB, it.IsKey = r.db, true
	d.checkOnly = r.CheckOnly || r.db >= Databases
	d.value(typ)
	if r.db >= Databases {
		d.skip("key in a database above 15")
	}
}

// library reads a function library.
func (r *Reader) library() {
	text := r.d.string()
	r.d.item.Kind, r.d.item.Key = Library, LibraryName(text)
	r.d.setString(text)
}

// skipPreGALibrary skips a function library in a format that Redis itself no longer reads.
func (r *Reader) skipPreGALibrary() {
	d := &r.d
	r.readName()
	d.string()
	if d.length() != 0 { // skips the engine's name, and reads whether a description follows
		d.string()
	}
	d.string()
	d.skip("function library of a release candidate of Redis 7.0")
}
