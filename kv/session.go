package kv

import (
	"container/list"
	"maps"
)

// sessions is what a store remembers of its clients.
type sessions struct {
	byKey map[sessionKey]*session
	// lru holds the sessions in the order of their last use, the oldest first.
	lru   *list.List
	bytes int // of all replies remembered
	ttl   uint64
	// snapshot is under way, or nil. Sessions that it still needs are replaced by copies
	// instead of being changed.
	snapshot *sessionSnapshot
}

// A sessionKey tells sessions apart: a client that reuses its ID is another session.
type sessionKey struct{ id, born uint64 }

type session struct {
	key     sessionKey
	used    uint64 // the stamp of its last command
	acked   uint64
	replies map[uint64][]byte // by serial, for serials above acked
	element *list.Element     // in sessions.lru
}

func newSessions(ttl uint64) sessions {
	return sessions{byKey: make(map[sessionKey]*session), lru: list.New(), ttl: ttl}
}

// expire forgets the sessions that were not used for their time to live. Stamps only
// grow, so those are at the front of lru.
func (ss *sessions) expire(stamp uint64) {
	for oldest := ss.lru.Front(); oldest != nil; oldest = ss.lru.Front() {
		old := oldest.Value.(*session)
		if stamp-old.used <= ss.ttl {
			return
		}
		for _, reply := range old.replies { // any order: it is a sum
			ss.bytes -= len(reply)
		}
		ss.lru.Remove(oldest)
		delete(ss.byKey, old.key)
	}
}

// admit returns the session of a command that may run or may have run before; then
// the verdict is Applied. Any other verdict is the answer to the command.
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

// begin accepts a session that is not known, if it cannot have been forgotten: one
// that was accepted before was used after its birth, and outlives that by its time to live.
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

// roomAfter is a stamp after which the least recently used sessions expire, a part of
// all, or zero while there is room for new ones. Nothing is forgotten otherwise but what
// has expired, so no command can run again that ran under one of them.
func (ss *sessions) roomAfter() uint64 {
	if len(ss.byKey) < MaxSessions {
		return 0
	}
	place := ss.lru.Front()
	for range MaxSessions / 64 {
		place = place.Next()
	}
	return place.Value.(*session).used + ss.ttl
}

// add adds a session that was used after all others.
func (ss *sessions) add(name sessionKey, used, acked uint64) *session {
	s := &session{key: name, used: used, acked: acked, replies: make(map[uint64][]byte)}
	s.element = ss.lru.PushBack(s)
	ss.byKey[name] = s
	return s
}

// writable returns s, or a copy in its place if a snapshot under way needs s as it is.
func (ss *sessions) writable(s *session) *session {
	if ss.snapshot == nil || !ss.snapshot.needs(s) {
		return s
	}
	owned := *s
	owned.replies = maps.Clone(s.replies)
	ss.byKey[s.key] = &owned
	s.element.Value = &owned
	return &owned
}

// acknowledge forgets the replies up to acked. Replies are within a window above what
// was acknowledged before, so there are not more to look for.
func (ss *sessions) acknowledge(s *session, acked uint64) {
	if acked <= s.acked {
		return
	}
	for serial := s.acked + 1; serial <= min(acked, s.acked+MaxSessionWindow); serial++ {
		ss.bytes -= len(s.replies[serial])
		delete(s.replies, serial)
	}
	s.acked = acked
}

// longLimit returns up to how many remembered bytes a store of that level accepts long replies.
func longLimit(level uint64) int {
	switch {
	case level >= LargeLevel:
		return maxLongRemembered
	case level >= TypesLevel:
		return MaxRememberedBytes / 2
	}
	return 0
}

// longRoom returns how long a reply may be to be remembered.
func (ss *sessions) longRoom(level uint64) int {
	return max(longLimit(level)-ss.bytes, MaxRememberedReply)
}

// remember keeps the reply to a command that ran, or at least that it ran. Short replies always have half of
// MaxRememberedBytes beside the long ones.
func (ss *sessions) remember(s *session, serial uint64, reply []byte, longest int, level uint64) {
	if len(reply) > longest || ss.bytes+len(reply) > longLimit(max(level, TypesLevel))+MaxRememberedBytes/2 {
		reply = forgotten
	}
	ss.keep(s, serial, reply)
}

func (ss *sessions) keep(s *session, serial uint64, reply []byte) {
	s.replies[serial] = reply
	ss.bytes += len(reply)
}

var forgotten = Reply{Verdict: Forgotten}.AppendTo(nil)

// digest folds all sessions into h, and the count on which it depends what is remembered.
func (ss *sessions) digest(h uint64) uint64 {
	h = mix(h, uint64(ss.bytes))
	for place := ss.lru.Front(); place != nil; place = place.Next() {
		s := place.Value.(*session)
		h = mix(mix(mix(mix(h, s.key.id), s.key.born), s.used), s.acked)
		left := len(s.replies)
		for serial := s.acked + 1; left > 0; serial++ {
			if reply, known := s.replies[serial]; known {
				h = mixBytes(mix(h, serial), reply)
				left--
			}
		}
	}
	return h
}
