package store

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/ring"
)

// This file maps the operations that move keys, and their results, to the fields of [Op] and [Result].

func (k KeyRange) args() [][]byte { return [][]byte{[]byte(k.From), []byte(k.Until)} }

// Op returns the [MeasureRange] or [ExportRange] for placing the range by a partition count. Bytes limits the memory of
// the keys that leave each database.
func (k KeyRange) Op(kind Kind, partitions, bytes int) Op {
	return Op{Kind: kind, Args: k.args(), Offset: int64(partitions), Limit: bytes}
}

// MeasureOp returns a [MeasureRange] that also throttles the clients that write to the range. The allowance is the
// running total of the bytes that they may add, or zero for no limit: see [Store.Admit].
func (k KeyRange) MeasureOp(partitions, bytes int, allowance uint64) Op {
	o := k.Op(MeasureRange, partitions, bytes)
	o.Since = allowance
	return o
}

// KeyRange returns the range of a valid [MeasureRange], [ExportRange] or [SetLayout].
func (o *Op) KeyRange() KeyRange { return KeyRange{string(o.Args[0]), string(o.Args[1])} }

// WithPrefixRules returns a [MeasureRange] or [ExportRange] that also places its keys by rules.
func (o Op) WithPrefixRules(rules ring.Rules) Op {
	o.Value = rules.AppendTo(nil)
	return o
}

// hasPrefixRules reports whether o needs [RulesLevel].
func (o *Op) hasPrefixRules() bool {
	if o.Kind == SetLayout {
		l := o.Layout()
		return l.Rules.Len()+l.NextRules.Len() > 0
	}
	return (o.Kind == MeasureRange || o.Kind == ExportRange) && len(o.Value) > 0
}

// destination returns the layout by which a valid [MeasureRange] or [ExportRange] places its keys.
func (o *Op) destination() ring.Layout {
	rules, _ := ring.DecodeRules(o.Value)
	return ring.Layout{Count: int(o.Offset), Rules: rules}
}

// byteLimit returns the limit of a [MeasureRange], [ExportRange] or [ExportPiece].
func (o *Op) byteLimit() int { return o.Limit }

// allowance returns the allowance of [KeyRange.MeasureOp].
func (o *Op) allowance() uint64 { return o.Since }

// hasValidRange checks an operation that has a range.
func (o *Op) hasValidRange() bool {
	if len(o.Args) != 2 || max(len(o.Args[0]), len(o.Args[1])) > ring.MaxBoundBytes {
		return false
	}
	if o.Kind == SetLayout {
		l, ok := ring.DecodeLayout(o.Value)
		return ok && l.Number > 0
	}
	if o.Kind == ImportRemovals {
		return true
	}
	_, ok := ring.DecodeRules(o.Value)
	return ok && o.Offset >= 1 && o.Offset <= ring.Slots
}

// A RangeMeasurement is the result of a [MeasureRange].
type RangeMeasurement struct {
	// Next is the [RangeExport.Next] that an ExportRange with the same limit would return.
	Next []byte
	// LongIn lists the databases in which the first key of the range has a long value that has to leave.
	LongIn []uint8
	// LongKey is that key, unless it equals the beginning of the range.
	LongKey []byte
	// Keys and Bytes are the number and the memory of all keys in the range, whatever the limit. They are valid only if
	// Counted is set, because earlier releases do not count.
	Keys, Bytes int
	Counted     bool
	// UsedAllowance reports that the clients had used up their previous allowance.
	UsedAllowance bool
}

func (m RangeMeasurement) result() Result {
	r := Result{Code: OK, Next: m.Next, Value: m.LongIn}
	if m.Counted {
		r.Number, r.Version = 1+int64(m.Keys), uint64(m.Bytes)
	}
	if m.LongKey != nil {
		r.Keys = [][]byte{m.LongKey}
	}
	if m.UsedAllowance {
		r.Values = [][]byte{{1}}
	}
	return r
}

// RangeMeasurement decodes the result of a [MeasureRange].
func (r *Result) RangeMeasurement() RangeMeasurement {
	m := RangeMeasurement{Next: r.Next, LongIn: r.Value, LongKey: slices.Concat(r.Keys...), UsedAllowance: len(r.Values) > 0}
	if r.Number > 0 {
		m.Keys, m.Bytes = int(r.Number-1), int(r.Version)
		m.Counted = true
	}
	return m
}

// A RangeExport is the result of an [ExportRange].
type RangeExport struct {
	// Moved holds the keys that have to leave the partition. [MovedKeys] decodes it.
	Moved []byte
	// Keys is the number of keys in the exported part of the range, including the keys that stay.
	Keys int
	// Next is nil if the whole range was exported. Otherwise it is the [ring.Position] of the first key that exceeded the limit.
	Next []byte
	// Notifications is the partition's setting of keyspace notifications.
	Notifications notify.Flags
	// Eviction is its encoded setting of eviction.
	Eviction []byte
	// Redelivery is its encoded setting of redelivery.
	Redelivery []byte
	// LastTime is its last result of TIME, in microseconds of Unix time. It is zero below [LimitsLevel].
	LastTime int64
}

func (e RangeExport) result() Result {
	r := Result{Code: OK, Value: e.Moved, Number: int64(e.Keys), Next: e.Next, Version: uint64(e.Notifications), Expiring: e.LastTime}
	if len(e.Eviction) > 0 {
		r.Values = [][]byte{e.Eviction}
	}
	if len(e.Redelivery) > 0 {
		r.Keys = [][]byte{e.Redelivery}
	}
	return r
}

// RangeExport decodes the result of an [ExportRange].
func (r *Result) RangeExport() RangeExport {
	return RangeExport{
		Moved: r.Value, Keys: int(r.Number), Next: r.Next, LastTime: r.Expiring,
		Notifications: notify.Flags(r.Version), Eviction: slices.Concat(r.Values...), Redelivery: slices.Concat(r.Keys...),
	}
}

// ImportKeysOp returns the [ImportKeys] of a series of encoded [MovedKey]s.
func ImportKeysOp(encoded []byte) Op {
	o := Op{Kind: ImportKeys, Args: chunksOf(encoded)}
	for m := range MovedKeys(encoded) {
		o.Long = o.Long || isLongKey(m.Key)
	}
	return o
}

// importsLongKey reports whether o is an [ImportKeys] that has to wait until its partition has reached [LimitsLevel].
func (o *Op) importsLongKey() bool { return o.Kind == ImportKeys && o.Long }

// chunksOf divides bytes that may exceed the limit of a value into the arguments of an operation.
func chunksOf(b []byte) [][]byte { return slices.Collect(slices.Chunk(b, MaxValueBytes)) }

// imported returns the encoded content of an [ImportKeys] or an [Import]. The result may alias the operation.
func (o *Op) imported(p pacer) []byte {
	if len(o.Args) == 1 {
		return o.Args[0]
	}
	return joinChunks(o.Args, p)
}

// SetLayoutOp returns the [SetLayout] that completes the move of the range.
func (k KeyRange) SetLayoutOp(l ring.Layout) Op {
	return Op{Kind: SetLayout, Args: k.args(), Value: l.AppendTo(nil)}
}

// ImportRemovalsOp returns the [ImportRemovals] that brings the encoded removals of the range.
func (k KeyRange) ImportRemovalsOp(encoded []byte) Op {
	return Op{Kind: ImportRemovals, Args: k.args(), Value: encoded}
}

// WithNotifications returns a [SetLayout] that also replaces the setting of keyspace notifications.
func (o Op) WithNotifications(flags notify.Flags) Op {
	o.Version = 1 + uint64(flags)
	return o
}

// copiedNotifications returns the setting of [Op.WithNotifications]. It reports false if a [SetLayout] has none.
func (o *Op) copiedNotifications() (flags notify.Flags, ok bool) {
	return notify.Flags(o.Version - 1), o.Version != 0
}

// WithLastTime returns a [SetLayout] after which the results of TIME exceed a [RangeExport.LastTime].
func (o Op) WithLastTime(last int64) Op {
	o.Until = last
	return o
}

// copiedLastTime is the inverse of [Op.WithLastTime].
func (o *Op) copiedLastTime() int64 { return o.Until }

// Layout returns the layout of a valid [SetLayout].
func (o *Op) Layout() ring.Layout {
	l, _ := ring.DecodeLayout(o.Value)
	return l
}

// movedEvent returns the [Moved] event of a [SetLayout].
func (o *Op) movedEvent() Event { return Event{Kind: Moved, Payload: slices.Clone(o.Value)} }

// ExportPieceOp returns the [ExportPiece] that reads about the given number of bytes of a key's encoded value. The
// position is zero, or the [ValuePiece.Next] of the previous piece.
func ExportPieceOp(db uint8, key []byte, position int64, bytes int) Op {
	return Op{Kind: ExportPiece, DB: db, Key: key, Offset: position, Limit: bytes}
}

// piecePosition returns where the piece of an [ExportPiece] or a [KeepPiece] begins.
func (o *Op) piecePosition() int64 { return o.Offset }

// A ValuePiece is the result of an [ExportPiece]: a part of a long value.
type ValuePiece struct {
	Bytes   []byte
	Version uint64 // the version of the key
	Next    int64  // the position of the next piece, or zero after the last piece
}

func (p ValuePiece) result() Result {
	return Result{Code: OK, Value: p.Bytes, Version: p.Version, Number: p.Next}
}

// ValuePiece decodes the result of an [ExportPiece].
func (r *Result) ValuePiece() ValuePiece {
	return ValuePiece{Bytes: r.Value, Version: r.Version, Next: r.Number}
}

// KeepPieceOp returns the [KeepPiece] for the result of an [ExportPiece] that was read under a layout.
func KeepPieceOp(export *Op, result *Result, layoutNumber uint64) Op {
	piece := result.ValuePiece()
	return Op{
		Kind: KeepPiece, DB: export.DB, Key: export.Key, Offset: export.piecePosition(),
		Args: chunksOf(piece.Bytes), Until: piece.Next, Version: piece.Version, Since: layoutNumber,
	}
}

// A keptPiece is the content of a [KeepPiece]: a [ValuePiece] with its origin.
type keptPiece struct {
	chunks         [][]byte
	version        uint64
	position, next int64
	layoutNumber   uint64
}

// keptPiece is the inverse of [KeepPieceOp].
func (o *Op) keptPiece() keptPiece {
	return keptPiece{chunks: o.Args, version: o.Version, position: o.Offset, next: o.Until, layoutNumber: o.Since}
}
