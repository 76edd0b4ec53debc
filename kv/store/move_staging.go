package store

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
	values [Tables]stagedValue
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

// copiesUnconfirmed reports whether o copies a piece of the unconfirmed elements of a key.
func (o *Op) copiesUnconfirmed() bool {
	return (o.Kind == ExportPiece || o.Kind == KeepPiece) && isUnconfirmedTable(o.DB) && o.DB < Tables
}

// exportPiece runs an [ExportPiece]. Positions count the bytes of a string, or the elements of a collection.
func (s *Store) exportPiece(o *Op) Result {
	r := s.records.Get(o.Key)
	if r == nil {
		return Result{Code: Absent}
	}
	c := collection.Encoded(s.leaving(r).Value.Collection())
	kind, length := collection.None, r.Value.Len()
	if c != nil {
		kind, length = c.Type(), c.Len()
	}
	if position := o.piecePosition(); position < 0 || position > int64(length) {
		return Result{Code: Mismatch}
	}
	var piece []byte
	at, limit := int(o.piecePosition()), min(max(o.byteLimit(), 1), MaxValueBytes)
	if at == 0 {
		piece = append(binary.AppendUvarint(nil, uint64(r.Expires)), byte(kind))
	}
	if c == nil {
		end := min(at+limit, length)
		piece = append(piece, r.Value.Slice(at, end, s.copied)...)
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
	exported := ValuePiece{Bytes: piece, Version: s.versionOf(r)}
	if at < length {
		exported.Next = int64(at)
	}
	return exported.result()
}

// stagePiece runs a [KeepPiece]. A late piece must neither change what a pending step relies on, nor stay for ever
// because its key has moved.
func (s *Store) stagePiece(o *Op) Result {
	v, piece := &s.staged.values[o.DB], o.keptPiece()
	continues := s.staged.key == string(o.Key) && v.version == piece.version && v.next == piece.position
	isMoving := s.locks.keyRange != nil && s.participant.pending != nil
	if isMoving || piece.layoutNumber < s.place.layout.Number || piece.next < 0 || (piece.position != 0 && !continues) {
		return Result{Code: Mismatch}
	}
	if piece.position == 0 {
		s.staged.begin(o.DB, o.Key)
	}
	s.staged.add(o.DB, piece.version, piece.next, joinChunks(piece.chunks, s.pacer))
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
	db, key, version := uint8(r.uvarint(Tables-1)), r.sized(MaxKeyBytes), r.fixed64()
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
