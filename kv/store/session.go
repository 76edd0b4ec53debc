package store

import (
	"container/list"
	"maps"

	"github.com/understudy-kv/understudy/kv/internal/data/mix"
)

// sessions is what a store remembers of its clients.
type sessions struct {
	byKey  map[sessionKey]*session
	owners map[uint64]*owner
	// lru holds the sessions in the order of their last use, the oldest first.
	lru   *list.List
	bytes int // the size of all remembered replies
	ttl   uint64
	// snapshot is the snapshot in progress, or nil. Sessions that it still needs are replaced by copies instead of
	// being changed.
	snapshot *sessionSnapshot
}

// A sessionKey identifies a session. A client that reuses its ID gets a different session.
type sessionKey struct{ id, born uint64 }

type session struct {
	key     sessionKey
	used    uint64 // the stamp of its last command
	acked   uint64
	replies map[uint64][]byte // by serial, for serials above acked
	// tails holds the further segments of the replies that share memory with long strings. It is usually nil.
	tails   map[uint64][][]byte
	element *list.Element // in sessions.lru

	owner        *owner
	countedBytes int // its share of owner.bytes
}

// segments returns the remembered reply of a serial in consecutive slices.
func (s *session) segments(serial uint64) [][]byte {
	return append([][]byte{s.replies[serial]}, s.tails[serial]...)
}

// reply returns the remembered reply of a serial, or nil.
func (s *session) reply(serial uint64, p pacer) []byte {
	if s.tails[serial] == nil {
		return s.replies[serial]
	}
	return joinChunks(s.segments(serial), p)
}

// replyBytes returns the length of the remembered reply of a serial.
func (s *session) replyBytes(serial uint64) int {
	bytes := len(s.replies[serial])
	for _, segment := range s.tails[serial] {
		bytes += len(segment)
	}
	return bytes
}

// useSegments replaces a remembered reply by the same bytes in segments.
func (s *session) useSegments(serial uint64, segments [][]byte) {
	if s.tails == nil {
		s.tails = make(map[uint64][][]byte)
	}
	s.replies[serial], s.tails[serial] = segments[0], segments[1:]
}

func newSessions(ttl uint64) sessions {
	return sessions{byKey: make(map[sessionKey]*session), owners: map[uint64]*owner{}, lru: list.New(), ttl: ttl}
}

// expire forgets the sessions that were not used within their TTL. Stamps only grow, so these sessions are at the front
// of lru.
func (ss *sessions) expire(stamp uint64) {
	for oldest := ss.lru.Front(); oldest != nil; oldest = ss.lru.Front() {
		old := oldest.Value.(*session)
		if stamp-old.used <= ss.ttl {
			return
		}
		for serial := range old.replies { // any order: it is a sum
			ss.bytes -= old.replyBytes(serial)
		}
		ss.disown(old)
		ss.lru.Remove(oldest)
		delete(ss.byKey, old.key)
	}
}

// admit returns the session and the verdict Applied if the command may run, or may have run before. Any other verdict
// is the reply to the command.
func (ss *sessions) admit(c Session, stamp uint64) (*session, Verdict) {
	known := ss.byKey[sessionKey{c.ID, c.Born}]
	if known == nil {
		return ss.begin(c, stamp)
	}
	known = ss.writable(known)
	known.used = stamp
	ss.lru.MoveToBack(known.element)
	ss.acknowledge(known, c.Acked)
	switch {
	case c.Serial <= known.acked:
		return nil, StaleSerial
	case c.Serial-known.acked > MaxSessionWindow:
		return nil, WindowFull
	}
	return known, Applied
}

// begin accepts an unknown session, unless the store might have forgotten it. A session that was accepted before was
// last used no earlier than Born, so it cannot have expired before Born plus the TTL.
func (ss *sessions) begin(c Session, stamp uint64) (*session, Verdict) {
	switch {
	case c.Born > stamp:
		return nil, Early
	case stamp-c.Born > ss.ttl:
		return nil, SessionExpired
	case c.Serial-c.Acked > MaxSessionWindow:
		return nil, WindowFull
	case len(ss.byKey) >= MaxSessions:
		return nil, Crowded
	}
	return ss.add(sessionKey{c.ID, c.Born}, stamp, c.Acked), Applied
}

// expiryStamp returns zero while the store accepts new sessions. Otherwise it returns a stamp after which the least
// recently used 1/64 of the sessions has expired. Sessions are only ever dropped by expiry, so none of their commands
// can run again.
func (ss *sessions) expiryStamp() uint64 {
	if len(ss.byKey) < MaxSessions {
		return 0
	}
	place := ss.lru.Front()
	for range MaxSessions / 64 {
		place = place.Next()
	}
	return place.Value.(*session).used + ss.ttl
}

// add adds a session as the most recently used one.
func (ss *sessions) add(name sessionKey, used, acked uint64) *session {
	s := &session{key: name, used: used, acked: acked, replies: make(map[uint64][]byte)}
	s.element = ss.lru.PushBack(s)
	ss.byKey[name] = s
	ss.adopt(s)
	return s
}

// writable returns s, or replaces s with a copy if a snapshot in progress needs it unchanged.
func (ss *sessions) writable(s *session) *session {
	if ss.snapshot == nil || !ss.snapshot.needs(s) {
		return s
	}
	owned := *s
	owned.replies, owned.tails = maps.Clone(s.replies), maps.Clone(s.tails)
	ss.byKey[s.key] = &owned
	s.element.Value = &owned
	return &owned
}

// acknowledge forgets the replies up to acked. All replies lie within one window above the previous acknowledgement,
// which bounds the loop.
func (ss *sessions) acknowledge(s *session, acked uint64) {
	if acked <= s.acked {
		return
	}
	for serial := s.acked + 1; serial <= min(acked, s.acked+MaxSessionWindow); serial++ {
		ss.drop(s, serial)
	}
	s.acked = acked
}

// longLimit returns the total size of remembered replies up to which a store at that level accepts long replies.
func longLimit(level uint64) int {
	switch {
	case level >= LargeLevel:
		return maxLongRemembered
	case level >= TypesLevel:
		return MaxRememberedBytes / 2
	}
	return 0
}

// longestReply returns the length of the longest reply that can be remembered now.
func (ss *sessions) longestReply(level uint64) int {
	return max(longLimit(level)-ss.bytes, MaxRememberedReply)
}

// remember keeps the reply to a command that ran, or at least that it ran. Short replies always have half of
// MaxRememberedBytes beside the long ones. It reports whether it has kept the reply.
func (ss *sessions) remember(s *session, serial uint64, reply []byte, longest int, level uint64) bool {
	if len(reply) > longest || ss.bytes+len(reply) > longLimit(max(level, TypesLevel))+MaxRememberedBytes/2 {
		ss.keep(s, serial, forgotten)
		return false
	}
	ss.keep(s, serial, reply)
	return true
}

func (ss *sessions) keep(s *session, serial uint64, reply []byte) {
	s.replies[serial] = reply
	s.count(serial, 1)
	ss.bytes += len(reply)
}

func (ss *sessions) drop(s *session, serial uint64) {
	s.count(serial, -1)
	ss.bytes -= s.replyBytes(serial)
	delete(s.replies, serial)
	delete(s.tails, serial)
}

var forgotten = Reply{Verdict: Forgotten}.AppendTo(nil)

// digest folds all sessions into h, with the byte count that determines which replies are remembered.
func (ss *sessions) digest(h uint64) uint64 {
	h = mix.Word(h, uint64(ss.bytes))
	for place := ss.lru.Front(); place != nil; place = place.Next() {
		s := place.Value.(*session)
		h = mix.Word(mix.Word(mix.Word(mix.Word(h, s.key.id), s.key.born), s.used), s.acked)
		left := len(s.replies)
		for serial := s.acked + 1; left > 0; serial++ {
			if _, known := s.replies[serial]; known {
				h = mix.Bytes(mix.Word(h, serial), s.reply(serial, nil))
				left--
			}
		}
	}
	return h
}
