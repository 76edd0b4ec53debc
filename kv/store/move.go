package store

import (
	"encoding/binary"
	"iter"
	"math"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/data/compact"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/kv/internal/scripting/functions"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/ring"
)

// While the partition count changes, each round of the coordinator moves one range of keys. This file runs the
// operations of such a round. docs/internals/moving-keys.md explains the protocol.

// A KeyRange holds the keys whose [ring.Position] lies between From (inclusive) and Until (exclusive), in all databases. An empty
// Until means no end.
type KeyRange struct{ From, Until string }

// Holds reports whether a key lies in the range.
func (k KeyRange) Holds(key []byte) bool {
	return k.holdsPosition(compact.StringOf(ring.Position(key)))
}

func (k KeyRange) holdsPosition(position string) bool {
	return position >= k.From && (k.Until == "" || position < k.Until)
}

const (
	// longValueBytes is the memory from which a value is copied in pieces before its round.
	longValueBytes = 4 << 20
	// visitBytes is what a key that stays counts toward the limit of a range.
	visitBytes = 32
)

// A dbRecord is a record with its database and its [ring.Position].
type dbRecord struct {
	*table.Record
	position string
	db       uint8
	leaves   bool
}

func (s *Store) isLong(r *table.Record) bool { return r.MemoryBytes() > s.scale.Bytes(longValueBytes) }

// limitRange returns the records of an operation's range. If they exceed its limit, it returns only the first ones, and
// the position that follows them. The first key of the range always fits, and no other key has a long value that leaves.
// An export also ends before an expired key, which could return to life in a partition whose clock is behind.
func (s *Store) limitRange(o *Op) (records []dbRecord, next []byte) {
	keys, after := o.KeyRange(), o.destination()
	for db, t := range &s.tables {
		if t == nil {
			continue
		}
		bytes := 0
		t.AscendPositions(keys.From, func(position string, r *table.Record) bool {
			if !keys.holdsPosition(position) {
				return false
			}
			s.pace(4)
			leaves := after.Locate(compact.BytesOf(r.Key)) != s.place.partition
			bytes += visitBytes
			if leaves {
				bytes += r.MemoryBytes()
			} else if len(r.Key) > shortKeyBytes { // finding its slot takes about as long as copying it
				bytes += len(r.Key)
			}
			isOverdue := o.Kind == ExportRange && r.IsDue(s.locks.cutoff)
			fits := bytes <= o.byteLimit() && !(leaves && s.isLong(r)) && !isOverdue
			if !fits && position != keys.From {
				keys.Until = position
				next = []byte(position)
				return false
			}
			records = append(records, dbRecord{r, position, uint8(db), leaves})
			return true
		})
	}
	return slices.DeleteFunc(records, func(r dbRecord) bool { return next != nil && r.position >= keys.Until }), next
}

// measureRange runs a [MeasureRange].
func (s *Store) measureRange(o *Op) Result {
	records, next := s.limitRange(o)
	keys, bytes := s.measureRest(o.KeyRange())
	m := RangeMeasurement{Next: next, Keys: keys, Bytes: bytes, Counted: true}
	m.UsedAllowance = o.allowance() != 0 && s.throttle.credit <= 0
	s.throttle.grant(o.KeyRange(), o.allowance())
	for _, r := range records {
		if r.leaves && s.isLong(r.Record) {
			m.LongIn = append(m.LongIn, r.db)
			if r.Key != r.position {
				m.LongKey = []byte(r.Key)
			}
		}
	}
	return m.result()
}

// exportRange runs an [ExportRange].
func (s *Store) exportRange(o *Op) Result {
	records, next := s.limitRange(o)
	export := RangeExport{
		Next: next, Keys: len(records), Notifications: s.events.flags, Eviction: s.eviction.encoded, Redelivery: s.redelivery.encoded,
	}
	if s.level >= LimitsLevel {
		export.LastTime = s.scripts.lastTime
	}
	export.Moved = field.GrowLong(export.Moved, s.estimateExport(records), nil)
	var buffer []byte
	for _, r := range records {
		if !r.leaves {
			continue
		}
		s.use(r.db)
		moved := MovedKey{DB: r.db, Key: []byte(r.Key), Version: s.versionOf(r.Record)}
		if !s.isLong(r.Record) {
			buffer, _ = encodeValueIn(buffer, s.leaving(r.Record), math.MaxInt, s.pacer)
			moved.Value = buffer
		}
		s.copied(8*bytesPerStep + len(moved.Value))
		export.Moved = moved.AppendTo(export.Moved)
	}
	result := export.result()
	if result.bytes() > s.env.ReplyBytes {
		return Result{Code: TooLarge}
	}
	return result
}

// estimateExport returns about how long the encoding of the records that leave will be.
func (s *Store) estimateExport(records []dbRecord) (bytes int) {
	for _, r := range records {
		if r.leaves && !s.isLong(r.Record) {
			bytes += r.MemoryBytes()
		}
	}
	return bytes
}

// A MovedKey is a key on its way to another partition.
type MovedKey struct {
	DB      uint8 // below [Tables]
	Key     []byte
	Version uint64
	// Value is encoded with its deadline. It is empty for a long value, which [KeepPiece] has to bring beforehand.
	Value []byte
}

// AppendTo appends the encoding of m to b.
func (m MovedKey) AppendTo(b []byte) []byte {
	b = appendSized(append(b, m.DB), m.Key)
	return appendSized(appendWords(b, m.Version), m.Value)
}

func appendSized(b, content []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(content))), content...)
}

// MovedKeys yields the keys in a [RangeExport.Moved]. They alias its bytes. Malformed bytes end the sequence.
func MovedKeys(encoded []byte) iter.Seq[MovedKey] {
	return func(yield func(MovedKey) bool) {
		for r := (stateReader{rest: encoded}); len(r.rest) > 0; {
			m := MovedKey{uint8(r.uvarint(Tables - 1)), r.sized(MaxKeyBytes), r.fixed64(), r.sized(MaxLargeCommandBytes)}
			if !r.whole() || !yield(m) {
				return
			}
		}
	}
}

// importKeys runs an [ImportKeys]. A move is not a write, so it keeps the versions and records no event.
func (s *Store) importKeys(o *Op) Result {
	for m := range MovedKeys(o.imported(s.pacer)) {
		s.pace(stepsPerOperation)
		isStaged := len(m.Value) == 0
		if isStaged && !s.staged.isComplete(m) {
			return Result{Code: Mismatch}
		}
		// A dry run adds keys only so that a ceiling can measure them. Staged values count already.
		if s.dry && (isStaged || s.ceiling.bytes == 0) {
			continue
		}
		if isStaged {
			m.Value = joinChunks(s.staged.values[m.DB].pieces, s.pacer)
		}
		s.use(m.DB)
		v, expires, ok := decodeValue(m.Value, s.pacer)
		if !ok || s.records.Get(m.Key) != nil {
			return Result{Code: Internal}
		}
		r := s.records.Insert(m.Key)
		if s.undoable {
			s.changes = field.Push(s.changes, change{was: *r, db: m.DB}, s.pacer)
		}
		s.listChange(m.DB, r)
		r.Version = min(max(m.Version, 1), s.stamp)
		s.records.Update(r, v, expires)
	}
	return Result{Code: OK}
}

// borrowsSpace reports whether o brings keys that a move to more partitions takes from another partition. Such a move
// frees disk space in the end. So a final ceiling does not refuse o, but makes its leader request the space from the
// allowance of the full disks.
func (s *Store) borrowsSpace(o *Op) bool {
	bringsData := o.Kind == ImportKeys || o.Kind == KeepPiece || o.Kind == ImportLibraries
	return s.level >= AvailabilityLevel && bringsData && o.Forced && !o.Grows
}

// setLayout runs a [SetLayout]. It cannot fail, so a dry run does nothing.
func (s *Store) setLayout(o *Op) Result {
	if s.dry {
		return Result{Code: OK}
	}
	s.place.layout = o.Layout()
	s.place.knownSince, s.history.replacedAt = s.stamp, s.stamp
	s.removals.ForgetMoves()
	s.staged = staging{}
	if s.place.partition >= s.place.layout.Span() { // a spare group gets them again when it is reused
		s.libraries = functions.Set{}
	}
	s.throttle.renewed = true
	if !s.place.layout.Changing() {
		s.throttle = throttle{}
	}
	if flags, ok := o.copiedNotifications(); ok {
		s.setNotifications(flags)
		s.setEviction(o.copiedEviction())
		s.setRedelivery(o.copiedRedelivery())
	}
	if s.level >= LimitsLevel {
		s.scripts.lastTime = max(s.scripts.lastTime, o.copiedLastTime())
	}
	for db, t := range &s.tables {
		if t != nil {
			s.dropForeign(uint8(db), o.KeyRange())
		}
	}
	if s.mirrors.lists != nil {
		s.mirrors.lists.WakeAll()
	}
	s.advanceTallies()
	if s.events.recording {
		s.events.Changes = append(s.events.Changes, o.movedEvent())
	}
	if s.observeAll != nil {
		s.observeAll()
	}
	return Result{Code: OK}
}

// AdoptLayout is for a store whose state starts a new Raft group, as in a recovery. It gives the store a committed layout
// that is at least as new as its own, and removes the keys that it then no longer owns. A pending move is completed if it
// has made that layout, and is dropped otherwise.
func (s *Store) AdoptLayout(l ring.Layout) {
	if s.locks.keyRange != nil {
		if s.PendingLayout() == l {
			s.Settle(s.participant.fence)
		}
		s.participant.pending = nil
		s.resumeDeadlines()
		s.locks.clear()
	}
	if l.Number > s.place.layout.Number {
		s.setLayout(new(KeyRange{}.SetLayoutOp(l)))
	}
}

// dropForeign removes the keys of a range that the store no longer owns.
func (s *Store) dropForeign(db uint8, keys KeyRange) {
	t := s.tables[db]
	var foreign [][]byte
	t.AscendPositions(keys.From, func(position string, r *table.Record) bool {
		if !keys.holdsPosition(position) {
			return false
		}
		s.pace(4)
		if key := compact.BytesOf(r.Key); !s.place.owns(key) {
			foreign = append(foreign, key)
			s.listChange(db, r)
		}
		return true
	})
	for _, key := range foreign {
		s.pace(stepsPerOperation)
		t.Delete(key)
	}
}

// PendingLayout returns the layout that the store gets if its pending step is committed, or zero.
func (s *Store) PendingLayout() ring.Layout {
	if s.locks.keyRange == nil {
		return ring.Layout{}
	}
	c, _ := DecodeCommand(s.participant.pending)
	for i := range c.Ops {
		if c.Ops[i].Kind == SetLayout {
			return c.Ops[i].Layout()
		}
	}
	return ring.Layout{}
}
