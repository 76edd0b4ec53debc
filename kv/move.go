package kv

import (
	"encoding/binary"
	"iter"
	"math"
	"slices"

	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/ring"
)

// While the partition count changes, each round of the coordinator moves one range of keys. This file holds the
// operations of such a round. docs/internals/partitions.md explains the protocol.

// A KeyRange holds the keys from From (inclusive) to Until (exclusive), in all databases. An empty Until means no end.
type KeyRange struct{ From, Until string }

// Holds reports whether a key lies in the range.
func (k KeyRange) Holds(key []byte) bool {
	return string(key) >= k.From && (k.Until == "" || string(key) < k.Until)
}

func (k KeyRange) args() [][]byte { return [][]byte{[]byte(k.From), []byte(k.Until)} }

// Op returns the [MeasureRange] or [ExportRange] for placing the range by a partition count. Bytes limits the memory of
// the keys that leave each database.
func (k KeyRange) Op(kind Kind, partitions, bytes int) Op {
	return Op{Kind: kind, Args: k.args(), Offset: int64(partitions), Limit: bytes}
}

// SetLayoutOp returns the [SetLayout] that completes the move of the range.
func (k KeyRange) SetLayoutOp(l ring.Layout) Op {
	return Op{Kind: SetLayout, Args: k.args(), Value: l.AppendTo(nil)}
}

// keyRange returns the range of a valid operation that has one.
func (o *Op) keyRange() KeyRange { return KeyRange{string(o.Args[0]), string(o.Args[1])} }

// hasValidRange checks a [MeasureRange], [ExportRange] or [SetLayout].
func (o *Op) hasValidRange() bool {
	if len(o.Args) != 2 || max(len(o.Args[0]), len(o.Args[1])) > MaxKeyBytes {
		return false
	}
	if o.Kind == SetLayout {
		l, ok := ring.DecodeLayout(o.Value)
		return ok && l.Number > 0
	}
	return o.Offset >= 1 && o.Offset <= ring.Slots
}

const (
	// longValueBytes is the memory from which a value is copied in pieces before its round.
	longValueBytes = 4 << 20
	// visitBytes is what a key that stays counts toward the limit of a range.
	visitBytes = 32
)

// A dbRecord is a record with its database.
type dbRecord struct {
	*record
	db     uint8
	leaves bool
}

func (s *Store) isLong(r *record) bool { return r.memoryBytes() > s.scale.Bytes(longValueBytes) }

// limitRange returns the records of an operation's range. If they exceed its limit, it returns only the first ones, and
// the key that follows them. The first key of the range always fits, and no other key has a long value that leaves.
func (s *Store) limitRange(o *Op) (records []dbRecord, next []byte) {
	keys, after := o.keyRange(), ring.Layout{Count: int(o.Offset)}
	for db, t := range &s.tables {
		if t == nil {
			continue
		}
		bytes := 0
		t.ascend(keys.From, func(r *record) bool {
			key := []byte(r.key)
			if !keys.Holds(key) {
				return false
			}
			s.pace(4)
			leaves := after.Locate(key) != s.place.partition
			bytes += visitBytes
			if leaves {
				bytes += r.memoryBytes()
			}
			fits := bytes <= o.Limit && !(leaves && s.isLong(r))
			if !fits && r.key != keys.From {
				keys.Until = r.key
				next = []byte(r.key)
				return false
			}
			records = append(records, dbRecord{r, uint8(db), leaves})
			return true
		})
	}
	return slices.DeleteFunc(records, func(r dbRecord) bool { return next != nil && r.key >= keys.Until }), next
}

// measureRange runs a [MeasureRange].
func (s *Store) measureRange(o *Op) Result {
	records, next := s.limitRange(o)
	keys, bytes := s.measureRest(o.keyRange())
	result := Result{Code: OK, Next: next, Number: 1 + int64(keys), Version: uint64(bytes)}
	if o.Since != 0 && s.throttle.credit <= 0 {
		result.Values = [][]byte{{1}}
	}
	s.throttle.grant(o.keyRange(), o.Since)
	for _, r := range records {
		if r.leaves && s.isLong(r.record) {
			result.Value = append(result.Value, r.db)
		}
	}
	return result
}

// exportRange runs an [ExportRange].
func (s *Store) exportRange(o *Op) Result {
	records, next := s.limitRange(o)
	result := Result{Code: OK, Next: next, Number: int64(len(records)), Version: uint64(s.events.flags)}
	result.Value = field.GrowLong(result.Value, s.estimateExport(records), nil)
	var buffer []byte
	for _, r := range records {
		if !r.leaves {
			continue
		}
		s.use(r.db)
		moved := MovedKey{DB: r.db, Key: []byte(r.key), Version: s.versionOf(r.record)}
		if !s.isLong(r.record) {
			buffer, _ = encodeValueIn(buffer, r.record, math.MaxInt, s.pacer)
			moved.Value = buffer
		}
		s.copied(8*bytesPerStep + len(moved.Value))
		result.Value = moved.AppendTo(result.Value)
	}
	if result.bytes() > s.env.ReplyBytes {
		return Result{Code: TooLarge}
	}
	return result
}

// estimateExport returns about how long the encoding of the records that leave will be.
func (s *Store) estimateExport(records []dbRecord) (bytes int) {
	for _, r := range records {
		if r.leaves && !s.isLong(r.record) {
			bytes += r.memoryBytes()
		}
	}
	return bytes
}

// A MovedKey is a key on its way to another partition.
type MovedKey struct {
	DB      uint8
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

// MovedKeys yields the keys in the Value of an [ExportRange]. They alias it. Malformed bytes end the sequence.
func MovedKeys(encoded []byte) iter.Seq[MovedKey] {
	return func(yield func(MovedKey) bool) {
		for r := (stateReader{rest: encoded}); len(r.rest) > 0; {
			m := MovedKey{uint8(r.uvarint(Databases - 1)), r.sized(MaxKeyBytes), r.fixed64(), r.sized(MaxLargeCommandBytes)}
			if !r.whole() || !yield(m) {
				return
			}
		}
	}
}

// ImportKeysOp returns the [ImportKeys] of a series of encoded [MovedKey]s.
func ImportKeysOp(encoded []byte) Op { return Op{Kind: ImportKeys, Args: chunksOf(encoded)} }

func chunksOf(b []byte) [][]byte { return slices.Collect(slices.Chunk(b, MaxValueBytes)) }

// joinArgs is the inverse of chunksOf. The result may alias the operation.
func (s *Store) joinArgs(o *Op) []byte {
	if len(o.Args) == 1 {
		return o.Args[0]
	}
	return joinChunks(o.Args, s.pacer)
}

// importKeys runs an [ImportKeys]. A move is not a write, so it keeps the versions and records no change.
func (s *Store) importKeys(o *Op) Result {
	for m := range MovedKeys(s.joinArgs(o)) {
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
		if !ok || s.records.get(m.Key) != nil {
			return Result{Code: Internal}
		}
		r := s.records.insert(m.Key)
		if s.undoable {
			s.changes = field.Push(s.changes, change{was: *r, db: m.DB}, s.pacer)
		}
		r.version = min(max(m.Version, 1), s.stamp)
		s.records.update(r, v, expires)
	}
	return Result{Code: OK}
}

// setLayout runs a [SetLayout]. It cannot fail, so a dry run does nothing.
func (s *Store) setLayout(o *Op) Result {
	if s.dry {
		return Result{Code: OK}
	}
	s.place.layout, _ = ring.DecodeLayout(o.Value)
	s.place.changedAt = s.stamp
	s.staged = staging{}
	s.throttle.renewed = true
	if !s.place.layout.Changing() {
		s.throttle = throttle{}
	}
	if o.Version != 0 {
		s.setNotifications(o.Version - 1)
	}
	for _, t := range &s.tables {
		if t != nil {
			s.dropForeign(t, o.keyRange())
		}
	}
	s.advanceTallies()
	if s.events.recording {
		s.events.Changes = append(s.events.Changes, Event{Kind: Moved, Payload: slices.Clone(o.Value)})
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
func (s *Store) dropForeign(t *table, keys KeyRange) {
	var foreign [][]byte
	t.ascend(keys.From, func(r *record) bool {
		key := []byte(r.key)
		if !keys.Holds(key) {
			return false
		}
		s.pace(4)
		if !s.place.owns(key) {
			foreign = append(foreign, key)
		}
		return true
	})
	for _, key := range foreign {
		s.pace(stepsPerOperation)
		t.delete(key)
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
			l, _ := ring.DecodeLayout(c.Ops[i].Value)
			return l
		}
	}
	return ring.Layout{}
}
