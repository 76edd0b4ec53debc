package store

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/removals"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/raft/field"
)

// A Loader builds a store from the bytes of a [Snapshot]. It accepts them in pieces, split at any position, and does
// not retain the pieces. Each key and value is copied, since otherwise one value would keep a whole piece in memory.
// Memory is allocated as bytes arrive, regardless of the lengths and counts that they declare.
type Loader struct {
	store *Store
	fill  table.Filler // adds the records to the store
	step  loadStep
	rest  []byte // the beginning of an item whose end has not arrived
	sum   uint32 // the checksum of all items so far
	err   error  // the first failure, which is final

	sessions, replies, records uint64 // how many of each are still to arrive
	session                    *session
	serial                     uint64        // the serial of session's last reply
	record                     *table.Record // the last one; nil before the first
	missing                    int           // bytes or elements of its value that have not arrived
	inCollection               bool          // the value is a collection
	elements                   collection.Loader

	inSections bool   // the end of the sections has not arrived
	section    uint64 // the tag of the last item

	stream *itemStream // nil unless keys are passed on instead of stored
}

// A loadStep says which item comes next.
type loadStep uint8

const (
	loadHeader loadStep = iota
	loadSession
	loadReply
	loadRecord // a record up to its value
	loadValue  // as much of a value as has arrived
	loadElement
	loadSection // one item; for a database, the part before its records
	loadSum
	loadNothing
)

// NewLoader returns an empty loader. Its store will be configured like one from [New].
func NewLoader() *Loader { return New().Loader() }

// Loader returns an empty loader. Its store will have the same session TTL and scale as s, but shares nothing else with s.
func (s *Store) Loader() *Loader {
	store := NewWithTTL(s.sessions.ttl)
	store.scale = s.scale
	return &Loader{store: store, fill: store.records.Filler()}
}

// Add consumes the next piece, and does not retain it. Once the pieces are known to be invalid, this call and all later
// ones return an error that wraps [ErrState]. Some corruption is detected only with the last piece.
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

// Store returns the loaded store if exactly one complete, intact state has arrived, and otherwise an error that wraps
// [ErrState]. The caller owns the store, and the loader must not be used again.
func (l *Loader) Store() (*Store, error) {
	if l.err == nil && l.step != loadNothing {
		l.fail("it is truncated")
	}
	if l.err == nil {
		l.store.flushes.after, l.store.history.replacedAt = l.store.stamp, l.store.stamp
	}
	return l.store, l.err
}

// complete extends the partial item in rest with bytes from piece, and returns the unused bytes. The item may still be
// incomplete afterwards.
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

// take consumes the complete items in b, and returns their total length. Unless it fails, the remainder is the
// beginning of one item: a session without its replies, a reply, a record without its value, or an element.
func (l *Loader) take(b []byte) (taken int) {
	for l.step < loadSum {
		n := l.item(b[taken:])
		if n == 0 {
			break
		}
		taken += n
		l.step = l.next()
		if l.stream != nil {
			l.yieldRecord()
		}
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

// item consumes the item at the beginning of b and returns its length. If the item is incomplete, it returns zero and
// has no effect. It also returns zero if it fails.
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
	var removed removals.Set
	if version >= TypesLevel && version <= Level {
		clock, removed = r.fixed64(), r.removalBuckets(stamp)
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
	outOfOrder := used < last || (used == last && l.store.level < KeyspaceLevel)
	outsideLifetime := used > l.store.stamp || used < name.born
	switch {
	case name.id == 0 || l.store.sessions.byKey[name] != nil:
		l.fail("session %x@%d is a duplicate or has no ID", name.id, name.born)
	case outOfOrder || outsideLifetime:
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
	key := r.sized(uint64(l.store.maxKeyBytes()))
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
	case l.record != nil && string(key) <= l.record.Key:
		l.fail("key %s comes after key %s", cut(key), cut([]byte(l.record.Key)))
	case version == 0 || version > l.store.stamp:
		l.fail("key %s was written at %d, but the state's timestamp is %d", cut(key), version, l.store.stamp)
	default:
		l.maybePresize()
		l.records--
		l.record, l.missing = l.addRecord(key), int(size)
		l.record.Version = version
		l.store.records.Update(l.record, table.Value{}, expires)
		if l.inCollection = kind != collection.None; l.inCollection {
			l.elements.Begin(kind)
			l.elements.Expect(l.missing)
		}
	}
}

func (l *Loader) takeElement(r *stateReader) {
	longest := uint64(l.store.limitsOf(&Command{Large: true}).valueBytes)
	name, value := r.sized(longest), r.sized(longest)
	switch {
	case !r.whole():
	case !l.elements.Add(name, value):
		l.fail("element %s at key %s is out of order or malformed", cut(name), cut([]byte(l.record.Key)))
	default:
		if l.missing--; l.missing == 0 {
			l.endCollection()
		}
	}
}

func (l *Loader) endCollection() {
	c := l.elements.End()
	if c == nil {
		l.fail("the collection at key %s is incomplete", cut([]byte(l.record.Key)))
		return
	}
	l.store.records.Update(l.record, table.CollectionValue(c), l.record.Expires)
	l.inCollection = false
}

// The record count in a header is trusted up to trustFactor times the records that have arrived. The index is sized for
// that many after fewProven records, which takes at most 18 MiB, and again after manyProven records if it is still too
// small. Growing the map gradually makes loading 50% slower.
const (
	fewProven, manyProven = 1 << 14, 1 << 18
	trustFactor           = 64
)

func (l *Loader) maybePresize() {
	arrived := uint64(l.fill.Len())
	isTooSmall := arrived == fewProven || (arrived == manyProven && arrived+l.records > trustFactor*fewProven)
	if isTooSmall {
		l.fill.Reserve(int(min(arrived+l.records, trustFactor*arrived)))
	}
}

func (l *Loader) takeValue(b []byte) int {
	n := min(len(b), l.missing)
	l.missing -= n
	l.store.records.Append(l.record, b[:n], l.missing)
	return n
}

func (l *Loader) takeSum(b []byte) int {
	if len(b) < stateSumBytes {
		return 0
	}
	l.fill.Flush()
	l.store.use(0)
	l.store.tallyLoaded()
	if sum := binary.LittleEndian.Uint32(b); sum != l.sum {
		l.fail("its stored checksum is %08x, but the computed checksum is %08x", sum, l.sum)
	}
	l.step = loadNothing
	return stateSumBytes
}

func (l *Loader) fail(format string, args ...any) {
	if l.err == nil {
		l.err = fmt.Errorf("%w: "+format, append([]any{ErrState}, args...)...)
		l.store, l.fill = nil, table.Filler{}
	}
}

// A stateReader reads the fields of one item of an encoded state. Once the item is found to be incomplete or invalid,
// all further reads return zero.
type stateReader struct {
	rest  []byte
	short bool // the item continues beyond the input
	wrong bool // a number or a length is beyond its limit
}

// whole reports whether all fields read so far were present and valid.
func (r *stateReader) whole() bool { return !r.short && !r.wrong }

// bytes reads n bytes. They alias the input.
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

// uvarint reads a number that is at most limit and is encoded in its shortest form.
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

// sized reads a length of at most limit, and then that many bytes. They alias the input.
func (r *stateReader) sized(limit uint64) []byte {
	n := r.uvarint(limit)
	return r.bytes(int(n))
}
