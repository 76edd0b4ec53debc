package kv

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"math"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/raft/field"
)

// A Loader makes a store of the bytes of a [Snapshot]. It takes them in pieces, cut
// anywhere, and keeps nothing of the pieces: each key and each value gets memory of
// its own, since otherwise a whole piece would stay in memory for the sake of the last
// value in it. Memory is set aside as bytes arrive, whatever the lengths and counts in
// them promise.
type Loader struct {
	store *Store
	fill  filler // of its records
	step  loadStep
	rest  []byte // the beginning of an item whose end has not arrived
	sum   uint32 // of all items so far
	err   error  // the first failure; no other follows

	sessions, replies, records uint64 // of which so many have not arrived
	session                    *session
	serial                     uint64  // of the last reply of session
	record                     *record // the last one; nil before the first
	missing                    int     // bytes or elements of its value that have not arrived
	inCollection               bool    // the value is a collection
	elements                   collection.Loader

	inSections bool   // their end has not arrived
	section    uint64 // the tag of the last item
}

// A loadStep says which item comes next.
type loadStep uint8

const (
	loadHeader loadStep = iota
	loadSession
	loadReply
	loadRecord // up to its value
	loadValue  // as much of it as there is
	loadElement
	loadSection // one item; that of a database up to its records
	loadSum
	loadNothing
)

// NewLoader returns a loader that has not seen the first byte. Its store will be as
// [New] makes them.
func NewLoader() *Loader { return New().Loader() }

// Loader returns a loader that has not seen the first byte. Sessions will live as long in
// its store as they do in s, and it takes nothing else of s.
func (s *Store) Loader() *Loader {
	store := NewWithTTL(s.sessions.ttl)
	return &Loader{store: store, fill: filler{table: store.records}}
}

// Add takes the next piece. It fails, with an error that wraps [ErrState], once it is
// clear that the pieces are no state, and from then on. Some damage is found only with
// the last piece. Nothing of piece is kept.
func (l *Loader) Add(piece []byte) error {
	for len(piece) > 0 && l.err == nil {
		if len(l.rest) > 0 {
			piece = l.complete(piece)
			continue
		}
		n := l.take(piece)
		l.rest = append(l.rest, piece[n:]...)
		break
	}
	return l.err
}

// Store returns the loaded store if all of a state has arrived undamaged and nothing
// else, and otherwise an error that wraps [ErrState]. The store is the caller's; the
// loader has done its work.
func (l *Loader) Store() (*Store, error) {
	if l.err == nil && l.step != loadNothing {
		l.fail("it is truncated")
	}
	return l.store, l.err
}

// complete adds to the item that is in rest what it needs of piece, or a part of
// that, and returns the others.
func (l *Loader) complete(piece []byte) []byte {
	const enough = 1 << 10 // for most items, and for a value to begin
	before := len(l.rest)
	n := min(max(enough, before), len(piece))
	l.rest = field.AppendLong(l.rest, piece[:n], nil)
	taken := l.take(l.rest)
	if taken == 0 {
		return piece[n:]
	}
	l.rest = l.rest[:0]
	return piece[taken-before:]
}

// take takes the items that are whole in b, and returns how many bytes they have.
// Unless it fails, what it leaves is the beginning of one item: of a session without
// its replies, a reply, a record without its value, or an element.
func (l *Loader) take(b []byte) (taken int) {
	for l.step < loadSum {
		n := l.item(b[taken:])
		if n == 0 {
			break
		}
		taken += n
		l.step = l.next()
	}
	l.sum = crc32.Update(l.sum, castagnoli, b[:taken])
	if l.step == loadSum {
		taken += l.takeSum(b[taken:])
	}
	if l.step == loadNothing && taken < len(b) {
		l.fail("it has trailing data")
	}
	return taken
}

// next returns what follows the item just taken.
func (l *Loader) next() loadStep {
	switch {
	case l.replies > 0:
		return loadReply
	case l.sessions > 0:
		return loadSession
	case l.inCollection:
		return loadElement
	case l.missing > 0:
		return loadValue
	case l.records > 0:
		return loadRecord
	case l.inSections:
		return loadSection
	}
	return loadSum
}

// item takes the item at the beginning of b and returns its length. It returns zero,
// and has no effect, if the item is not whole; and if it fails.
func (l *Loader) item(b []byte) int {
	r := stateReader{rest: b}
	switch l.step {
	case loadHeader:
		l.takeHeader(&r)
	case loadSession:
		l.takeSession(&r)
	case loadReply:
		l.takeReply(&r)
	case loadRecord:
		l.takeRecord(&r)
	case loadElement:
		l.takeElement(&r)
	case loadSection:
		l.takeSection(&r)
	case loadValue:
		return l.takeValue(b)
	}
	if r.wrong {
		l.fail("a length exceeds its limit")
	}
	if r.short || l.err != nil {
		return 0
	}
	return len(b) - len(r.rest)
}

func (l *Loader) takeHeader(r *stateReader) {
	magic, version := r.bytes(len(stateMagic)), r.fixed32()
	stamp, hash := r.fixed64(), r.fixed64()
	sessions, records := r.fixed64(), r.fixed64()
	var clock uint64
	var removed removals
	if version >= TypesLevel && version <= Level {
		clock, removed = r.fixed64(), r.removals(stamp)
	}
	switch {
	case !r.whole():
		return
	case string(magic) != stateMagic:
		l.fail("it begins with %q", magic)
	case version < FirstLevel || version > Level:
		l.fail("its format is version %d, but this release supports versions %d to %d", version, FirstLevel, Level)
	case clock > maxClock:
		l.fail("its timestamp %d is invalid", clock)
	case sessions > MaxSessions:
		l.fail("it has %d sessions", sessions)
	default:
		l.store.stamp, l.store.hash, l.store.level = stamp, hash, uint64(version)
		l.store.clock, l.store.removals = int64(clock), removed
		l.sessions, l.records, l.inSections = sessions, records, version >= ApplicationLevel
	}
}

func (l *Loader) takeSession(r *stateReader) {
	name := sessionKey{r.fixed64(), r.fixed64()}
	used, acked := r.fixed64(), r.uvarint(maxSerial)
	replies := r.uvarint(MaxSessionWindow)
	if !r.whole() {
		return
	}
	last := uint64(0)
	if l.session != nil {
		last = l.session.used
	}
	switch {
	case name.id == 0 || l.store.sessions.byKey[name] != nil:
		l.fail("session %x@%d is a duplicate or has no ID", name.id, name.born)
	case used < last || (used == last && l.store.level < KeyspaceLevel) || used > l.store.stamp || used < name.born:
		l.fail("session %x@%d was last used at %d, but the previous session at %d and the state's timestamp is %d",
			name.id, name.born, used, last, l.store.stamp)
	default:
		l.sessions--
		l.replies, l.serial = replies, acked
		l.session = l.store.sessions.add(name, used, acked)
	}
}

func (l *Loader) takeReply(r *stateReader) {
	above := r.uvarint(MaxSessionWindow)
	longest := uint64(MaxRememberedReply)
	if l.store.level >= TypesLevel {
		longest = uint64(l.store.limitsOf(&Command{Large: true}).replyBytes)
	}
	reply := r.sized(longest)
	serial := l.session.acked + above
	switch {
	case !r.whole():
		return
	case serial <= l.serial:
		l.fail("serial %d comes after serial %d", serial, l.serial)
	default:
		l.replies--
		l.serial = serial
		l.store.sessions.keep(l.session, serial, bytes.Clone(reply))
	}
}

func (l *Loader) takeRecord(r *stateReader) {
	key := r.sized(MaxKeyBytes)
	version := r.fixed64()
	expires, kind, longest := int64(0), collection.None, uint64(MaxLongBytes)
	if l.store.level >= TypesLevel {
		expires, kind = int64(r.uvarint(math.MaxInt64)), collection.Type(r.uvarint(uint64(lastType(l.store.level))))
	}
	if kind != collection.None {
		longest = math.MaxInt
	}
	size := r.uvarint(longest)
	switch {
	case !r.whole():
		return
	case kind != collection.None && size == 0:
		l.fail("the %v at key %s is empty", kind, cut(key))
	case l.record != nil && string(key) <= l.record.key:
		l.fail("key %s comes after key %s", cut(key), cut([]byte(l.record.key)))
	case version == 0 || version > l.store.stamp:
		l.fail("key %s was written at %d, but the state's timestamp is %d", cut(key), version, l.store.stamp)
	default:
		if l.store.records.last == provenRecords {
			l.presize()
		}
		l.records--
		l.record, l.missing = l.fill.add(key), int(size)
		l.record.version = version
		l.store.records.update(l.record, value{}, expires)
		if l.inCollection = kind != collection.None; l.inCollection {
			l.elements.Begin(kind)
		}
	}
}

func (l *Loader) takeElement(r *stateReader) {
	longest := uint64(l.store.limitsOf(&Command{Large: true}).valueBytes)
	name, value := r.sized(longest), r.sized(longest)
	switch {
	case !r.whole():
	case !l.elements.Add(name, value):
		l.fail("element %s at key %s is out of order or malformed", cut(name), cut([]byte(l.record.key)))
	default:
		if l.missing--; l.missing == 0 {
			l.endCollection()
		}
	}
}

func (l *Loader) endCollection() {
	c := l.elements.End()
	if c == nil {
		l.fail("the collection at key %s is incomplete", cut([]byte(l.record.key)))
		return
	}
	l.store.records.update(l.record, collectionValue(c), l.record.expires)
	l.inCollection = false
}

// A count in a header is believed when so many records have come; then room is made for
// all at once, but for no more than maxPresized, which is 18 MiB: a map that grows by and
// by makes loading take half as long again.
const (
	provenRecords = 1 << 14
	maxPresized   = 1 << 20
)

func (l *Loader) presize() {
	byHash := make(map[uint32]recordID, min(provenRecords+l.records, maxPresized))
	maps.Copy(byHash, l.store.records.byHash)
	l.store.records.byHash = byHash
}

func (l *Loader) takeValue(b []byte) int {
	n := min(len(b), l.missing)
	l.missing -= n
	l.record.value.append(b[:n], l.missing)
	l.store.records.bytes += n
	return n
}

func (l *Loader) takeSum(b []byte) int {
	if len(b) < stateSumBytes {
		return 0
	}
	l.fill.flush()
	l.store.use(0)
	if sum := binary.LittleEndian.Uint32(b); sum != l.sum {
		l.fail("its stored checksum is %08x, but the computed checksum is %08x", sum, l.sum)
	}
	l.step = loadNothing
	return stateSumBytes
}

func (l *Loader) fail(format string, args ...any) {
	if l.err == nil {
		l.err = fmt.Errorf("%w: "+format, append([]any{ErrState}, args...)...)
		l.store, l.fill = nil, filler{}
	}
}

// A stateReader takes the fields of one item of an encoded state. When the item is
// found to be short or wrong that sticks, and everything it returns is zero.
type stateReader struct {
	rest  []byte
	short bool // the item goes on behind what there is
	wrong bool // a number or a length is beyond its limit
}

// whole reports whether all fields taken so far were there.
func (r *stateReader) whole() bool { return !r.short && !r.wrong }

// bytes takes n bytes. They alias the input.
func (r *stateReader) bytes(n int) []byte {
	if !r.whole() || len(r.rest) < n {
		r.short = true
		return nil
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *stateReader) fixed32() uint32 {
	if b := r.bytes(4); b != nil {
		return binary.LittleEndian.Uint32(b)
	}
	return 0
}

func (r *stateReader) fixed64() uint64 {
	if b := r.bytes(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// uvarint takes a number of up to limit, in its shortest form.
func (r *stateReader) uvarint(limit uint64) uint64 {
	if !r.whole() {
		return 0
	}
	v, n := binary.Uvarint(r.rest)
	if n < 0 || v > limit || (n > 1 && r.rest[n-1] == 0) {
		r.wrong = true
		return 0
	}
	if n == 0 {
		r.short = true
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

// sized takes a length of up to limit and so many bytes. They alias the input.
func (r *stateReader) sized(limit uint64) []byte {
	n := r.uvarint(limit)
	return r.bytes(int(n))
}
