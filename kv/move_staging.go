package kv

import (
	"encoding/binary"
	"math"

	"github.com/understudy-kv/understudy/kv/collection"
)

// A long value would hold up its round, and may not even fit into a command. So the coordinator copies it in pieces
// beforehand. The copy is invisible, and the round uses it only if the source still has the same version.

// staging holds the copies of one key.
type staging struct {
	key    string
	values [Databases]stagedValue
	bytes  int
}

// A stagedValue is the encoding of a value, as far as it has arrived.
type stagedValue struct {
	version uint64
	next    int64 // the position of the next piece, or zero after the last
	pieces  [][]byte
}

func (st *staging) isComplete(m MovedKey) bool {
	v := &st.values[m.DB]
	return st.key == string(m.Key) && len(v.pieces) > 0 && v.next == 0 && v.version == m.Version
}

func (st *staging) add(db uint8, version uint64, next int64, piece []byte) {
	v := &st.values[db]
	v.version, v.next = version, next
	v.pieces = append(v.pieces, piece)
	st.bytes += len(piece)
}

// begin discards what a new copy of a key in a database replaces.
func (st *staging) begin(db uint8, key []byte) {
	if st.key != string(key) {
		*st = staging{key: string(key)}
	}
	for _, piece := range st.values[db].pieces {
		st.bytes -= len(piece)
	}
	st.values[db] = stagedValue{}
}

// exportPiece runs an [ExportPiece]. Positions count the bytes of a string, or the elements of a collection.
func (s *Store) exportPiece(o *Op) Result {
	r := s.records.get(o.Key)
	if r == nil {
		return Result{Code: Absent}
	}
	c := collection.Encoded(r.value.collection())
	kind, length := collection.None, r.value.len()
	if c != nil {
		kind, length = c.Type(), c.Len()
	}
	if o.Offset < 0 || o.Offset > int64(length) {
		return Result{Code: Mismatch}
	}
	var piece []byte
	at, limit := int(o.Offset), min(max(o.Limit, 1), MaxValueBytes)
	if at == 0 {
		piece = append(binary.AppendUvarint(nil, uint64(r.expires)), byte(kind))
	}
	if c == nil {
		end := min(at+limit, length)
		piece = append(piece, r.value.slice(at, end, s.pacer)...)
		at = end
	} else {
		for name, value := range c.Elements(at) {
			s.copied(2*bytesPerStep + len(name) + len(value))
			piece = append(binary.AppendUvarint(piece, uint64(len(name))), name...)
			piece = append(binary.AppendUvarint(piece, uint64(len(value))), value...)
			at++
			if len(piece) >= limit {
				break
			}
		}
	}
	if len(piece) > s.env.ReplyBytes {
		return Result{Code: TooLarge}
	}
	result := Result{Code: OK, Value: piece, Version: s.versionOf(r)}
	if at < length {
		result.Number = int64(at)
	}
	return result
}

// KeepPieceOp returns the [KeepPiece] for the result of an [ExportPiece] that was read under a layout.
func KeepPieceOp(export *Op, result *Result, layoutNumber uint64) Op {
	return Op{
		Kind: KeepPiece, DB: export.DB, Key: export.Key, Offset: export.Offset,
		Args: chunksOf(result.Value), Until: result.Number, Version: result.Version, Since: layoutNumber,
	}
}

// stagePiece runs a [KeepPiece]. A late piece must neither change what a pending step relies on, nor stay for ever
// because its key has moved.
func (s *Store) stagePiece(o *Op) Result {
	v := &s.staged.values[o.DB]
	continues := s.staged.key == string(o.Key) && v.version == o.Version && v.next == o.Offset
	isMoving := s.locks.keyRange != nil && s.participant.pending != nil
	if isMoving || o.Since < s.place.layout.Number || o.Until < 0 || (o.Offset != 0 && !continues) {
		return Result{Code: Mismatch}
	}
	if o.Offset == 0 {
		s.staged.begin(o.DB, o.Key)
	}
	s.staged.add(o.DB, o.Version, o.Until, joinChunks(o.Args, s.pacer))
	return Result{Code: OK}
}

// snapshotParts returns an item of the staging section for each piece. The parts stay valid while the store changes.
func (st *staging) snapshotParts() (parts [][]byte) {
	for db := range st.values {
		v := &st.values[db]
		for _, piece := range v.pieces {
			b := appendWords(appendSized([]byte{stagingSection, uint8(db)}, []byte(st.key)), v.version)
			b = binary.AppendUvarint(b, uint64(v.next))
			parts = append(parts, binary.AppendUvarint(b, uint64(len(piece))), piece)
		}
	}
	return parts
}

func (l *Loader) takeStagedPiece(r *stateReader) {
	db, key, version := uint8(r.uvarint(Databases-1)), r.sized(MaxKeyBytes), r.fixed64()
	next, piece := int64(r.uvarint(math.MaxInt64)), r.sized(MaxLargeCommandBytes)
	st := &l.store.staged
	switch {
	case !r.whole():
	case l.store.level < LayoutLevel || (l.section == stagingSection && st.key != string(key)):
		l.fail("it has a misplaced copy of key %s", cut(key))
	default:
		st.key = string(key)
		st.add(db, version, next, joinChunks([][]byte{piece}, nil))
	}
}
