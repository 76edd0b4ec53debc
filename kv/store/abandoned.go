package store

import (
	"iter"
	"time"

	"github.com/understudy-kv/understudy/raft/field"
)

// The session of a client that has died would keep its pieces or its long replies until it expires, and other commands
// would lack that memory. From [MemoryLevel] on, a leader can log a command that frees it. The session itself stays, so
// none of its commands can run twice. If its client was only slow, a [Join] gets [PiecesLost] and a repeated command gets
// [Forgotten].

const (
	// AbandonedPiecesTime is how long a session must have been idle before it may lose its pieces.
	AbandonedPiecesTime = 5 * time.Second
	// AbandonedRepliesTime is the same for replies. It is much longer, because a client cannot get them back.
	AbandonedRepliesTime = 30 * time.Second

	// abandonedField lists sessions in an encoded command without operations.
	abandonedField = 20
	// maxAbandoned is how many sessions one command lists.
	maxAbandoned = 256
)

// An Abandoned session is one that a leader has found idle. It loses nothing if it has been used since.
type Abandoned struct {
	ID, Born uint64
	Used     uint64 // the stamp of its last command
}

// ChooseAbandoned returns an encoded command that frees the memory of idle sessions, or nil if there is none to free. Now
// is the leader's wall clock. Sessions that hold little are left alone, and so are those for whose ID isActive is true.
func (s *Store) ChooseAbandoned(now uint64, isActive func(id uint64) bool) []byte {
	s.mustBeWhole()
	if s.level < MemoryLevel {
		return nil
	}
	var list []byte
	now = max(now, s.stamp)
	for place, count := s.sessions.lru.Front(), 0; place != nil && count < s.scale.Count(maxAbandoned); place = place.Next() {
		idle := place.Value.(*session)
		idleTime := time.Duration(now - idle.used)
		if idleTime < AbandonedPiecesTime {
			break
		}
		bytes, hasPieces := idle.contents()
		isDue := hasPieces || idleTime >= AbandonedRepliesTime
		if isDue && bytes > s.scale.Bytes(MaxRememberedReply) && !isActive(idle.key.id) {
			list = appendWords(list, idle.key.id, idle.key.born, idle.used)
			count++
		}
	}
	return field.AppendBytes(nil, abandonedField, list)
}

// contents returns the memory that a session holds, and whether any of it is in pieces.
func (s *session) contents() (bytes int, hasPieces bool) {
	for serial, reply := range s.replies { // any order: it is a sum
		bytes += s.replyBytes(serial)
		hasPieces = hasPieces || isPiece(reply)
	}
	return bytes, hasPieces
}

// AbandonedIn yields the sessions that an encoded command lists as abandoned.
func AbandonedIn(command []byte) iter.Seq[Abandoned] {
	var c entry
	if c.decode(command) != nil || len(c.Ops) > 0 {
		return decodeAbandoned(nil)
	}
	return decodeAbandoned(c.abandoned)
}

// decodeAbandoned yields the sessions in the field of a command. Malformed bytes end the sequence.
func decodeAbandoned(encoded []byte) iter.Seq[Abandoned] {
	return func(yield func(Abandoned) bool) {
		for r := (stateReader{rest: encoded}); len(r.rest) > 0; {
			a := Abandoned{ID: r.fixed64(), Born: r.fixed64(), Used: r.fixed64()}
			if !r.whole() || !yield(a) {
				return
			}
		}
	}
}

// freeAbandoned applies a command of [Store.ChooseAbandoned].
func (s *Store) freeAbandoned(e *entry) {
	if s.level < MemoryLevel || len(e.Ops) > 0 {
		return
	}
	for a := range decodeAbandoned(e.abandoned) {
		s.steps += stepsPerOperation
		if idle := s.sessions.byKey[sessionKey{a.ID, a.Born}]; idle != nil && idle.used == a.Used {
			s.sessions.empty(s.sessions.writable(idle))
		}
	}
}

// empty drops the pieces of a session, and keeps of each reply only that its command has run.
func (ss *sessions) empty(s *session) {
	for serial := s.acked + 1; serial <= s.acked+MaxSessionWindow; serial++ {
		reply, isKept := s.replies[serial]
		ss.drop(s, serial)
		if isKept && !isPiece(reply) {
			ss.keep(s, serial, forgotten)
		}
	}
}
