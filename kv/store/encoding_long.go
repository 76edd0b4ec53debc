package store

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/compact"
	"github.com/understudy-kv/understudy/kv/internal/data/longstring"
	"github.com/understudy-kv/understudy/raft/field"
)

// From [MemoryLevel] on, a long element is copied only once on its way out of a store. The replies of Redis commands and
// scripts refer to it, and the reference is replaced when the whole reply is encoded. The session then remembers the reply
// in segments, which share the element's memory. So a reply that waits for its acknowledgement takes no memory of its own.

// longStringBytes is the length from which replies refer to an element.
const longStringBytes = 64 << 10

// referToLongStrings lets the replies of the current command contain references.
func (s *Store) referToLongStrings() {
	if s.level >= MemoryLevel {
		s.longStrings.MinBytes = s.scale.Bytes(longStringBytes)
		s.env.LongStrings = &s.longStrings
	}
}

// releaseLongStrings undoes referToLongStrings.
func (s *Store) releaseLongStrings() {
	if s.longStrings.Len() > 0 {
		s.longStrings = longstring.Table{}
	}
	s.env.LongStrings, s.env.MovingElement = nil, collection.ListElement{}
}

// encodeResults is [Store.encode] for the reply to some operations. If the encoding consists mostly of long strings, it also
// returns the encoding in segments that share their memory.
func (s *Store) encodeResults(r Reply, ops []Op) (encoded []byte, segments [][]byte) {
	if s.longStrings.Len() == 0 {
		return s.encode(r), nil
	}
	size, lengths := r.bytes(), make([]int, len(r.Results))
	for i := range r.Results {
		if ops[i].Kind == Do || ops[i].IsScript() {
			lengths[i] = s.expandedBytes(r.Results[i].Value)
			size += max(lengths[i]-len(r.Results[i].Value), 0)
		}
	}
	e := longEncoder{store: s, encoded: Reply{Verdict: r.Verdict}.AppendTo(field.MakeLong(size))}
	for i, length := range lengths {
		if length > 0 {
			e.appendExpanded(r.Results[i], length)
		} else {
			e.encoded = Reply{Results: r.Results[i : i+1]}.appendPaced(e.encoded, s.pacer)
		}
	}
	e.encoded = Reply{MasterEpoch: r.MasterEpoch, ChangedAt: r.ChangedAt, Published: r.Published}.AppendTo(e.encoded)
	return e.encoded, e.segments()
}

// expandedBytes returns the length of Redis replies once their references are replaced, or zero if they have none.
func (s *Store) expandedBytes(replies []byte) int {
	plainBytes, longBytes := 0, 0
	for plain, long := range s.longStrings.Expand(replies, s.pace) {
		plainBytes, longBytes = plainBytes+len(plain), longBytes+len(long)
	}
	if longBytes == 0 {
		return 0
	}
	return plainBytes + longBytes
}

// A longEncoder encodes a reply, and records where it has copied long strings.
type longEncoder struct {
	store     *Store
	encoded   []byte
	copies    []copiedString
	longBytes int
}

type copiedString struct {
	offset int
	text   string
}

// appendExpanded appends a result whose Value has references, and the given length without them.
func (e *longEncoder) appendExpanded(r Result, length int) {
	const resultField, valueField = 2, 4
	s, value := e.store, r.Value
	r.Value = nil
	head := protowire.AppendTag(r.appendTo(nil, nil), valueField, protowire.BytesType)
	head = protowire.AppendVarint(head, uint64(length))
	b := protowire.AppendTag(e.encoded, resultField, protowire.BytesType)
	b = append(protowire.AppendVarint(b, uint64(len(head)+length)), head...)
	for plain, long := range s.longStrings.Expand(value, s.pace) {
		b = field.AppendLong(b, plain, s.copied)
		if long != "" {
			e.copies = append(e.copies, copiedString{len(b), long})
			e.longBytes += len(long)
			b = field.AppendLong(b, long, s.copied)
		}
	}
	e.encoded = b
}

// segments returns the second result of [Store.encodeResults].
func (e *longEncoder) segments() (segments [][]byte) {
	if 2*e.longBytes < len(e.encoded) {
		return nil
	}
	at := 0
	for _, c := range e.copies {
		segments = append(segments, field.AppendLong(nil, e.encoded[at:c.offset], e.store.copied), compact.BytesOf(c.text))
		at = c.offset + len(c.text)
	}
	return append(segments, field.AppendLong(nil, e.encoded[at:], e.store.copied))
}
