package router

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/scale"
)

// A writeSession numbers the writes of this client to one partition, so that the store can distinguish a copy from a
// new command.
type writeSession struct {
	id   uint64
	born raft.Stamp
	last uint64 // the newest serial given out
	// acked is the highest serial up to which all have ended. A store never applies those serials again, so a delayed
	// copy has no effect, even if its call ended as Unknown.
	acked uint64
	ended [window]bool // for the serials above acked, indexed modulo window

	endedBytes int    // the length of the replies since the last serial was given out
	slowSerial uint64 // see [writeSession.noteWorking]
	retired    bool   // another session has replaced it, because a slow write has held it up

	usedAt    time.Duration // when a serial was last given out, on our clock
	usedStamp raft.Stamp    // the newest stamp that had been seen at usedAt
}

// window is how far a serial may run ahead of the oldest one without an answer.
const window = store.MaxSessionWindow

// numberWrite gives a write the next serial of the partition's write session. It reports false while too many serials
// are unanswered, or while a new session waits for the wall-clock time.
//
// A session that the store may be about to forget is replaced. The new session is born at the wall-clock time that a
// node has recently reported. With an older birth, a store would consider the session expired, and after a lost reply
// nobody could know whether the write had run.
//
// A session is also replaced if a few slow writes hold it up. A leader may keep a write waiting for many seconds, for
// working memory or for a change of the partition count, and the other writes must not wait with it. Nor may a pop wait
// for a serial once it has its turn, because the leader holds the reply to the push until that pop has run.
func (p *partition) numberWrite(ctx actors.Context, c *Call) bool {
	a := p.actor
	if s := p.session; s != nil && (s.waitsForSlowWrites(a.config.Scale) || p.sessionBlocksTurn()) {
		s.retired, p.session = true, nil
	}
	if s := p.session; s == nil || (s.idle() && s.stale(a.now, a.lastStamp, a.config.SessionTTL)) {
		if !p.mayBeginSession(ctx) {
			return false
		}
		p.session = &writeSession{id: max(ctx.Rand(), 1), born: a.lastStamp, usedAt: a.now, usedStamp: a.lastStamp}
	}
	if p.session.full(p.actor.config.Scale) {
		return false
	}
	c.session, c.serial = p.session, p.session.begin()
	if c.ticket == nil { // a pop may never reach the store
		p.session.usedAt, p.session.usedStamp = a.now, a.lastStamp
	}
	return true
}

// sessionBlocksTurn reports whether a pop whose turn has come is queued behind a full session.
func (p *partition) sessionBlocksTurn() bool {
	pop := p.tickets.newestTake
	return pop != nil && pop.stage == queuedWrite && p.session.full(p.actor.config.Scale)
}

// endSerial records that a serial will never be sent again. No further write acknowledges the serials of a retired session,
// so the store would keep their replies until the session expires.
func (p *partition) endSerial(s *writeSession, serial uint64) {
	acked := s.acked
	s.end(serial)
	if s.retired && s.acked > acked {
		p.acknowledge(s.header(s.last + 1))
	}
	p.markDirty() // the session may have a free slot for other writes now
}

// mayBeginSession raises the actor's stamp to the wall-clock time. If that time is unknown, it requests the time and
// reports false.
func (p *partition) mayBeginSession(ctx actors.Context) bool {
	a := p.actor
	if a.now >= a.maps.timeFreshUntil {
		p.askForTime(ctx)
		return false
	}
	a.lastStamp = max(a.lastStamp, a.maps.timeOfDay)
	return true
}

// askForTime asks the partition's replicas for their maps, which carry the wall-clock time once the group has a leader.
func (p *partition) askForTime(ctx actors.Context) {
	a := p.actor
	if p.timeAsked.list != nil {
		return
	}
	for _, owner := range p.owners {
		sendMapRequest(ctx, actors.NodeID(owner))
	}
	a.askForMap(ctx) // all of them may have left the cluster
	a.timers.set(&p.timeAsked, timeTimer{p}, a.now+a.config.Silence)
}

// A timeTimer lets the writes that still wait ask again.
type timeTimer struct{ partition *partition }

func (t timeTimer) expire(actors.Context) { t.partition.markDirty() }

// learnTime takes the wall-clock time from a map of any epoch, and resumes the writes that wait for it.
func (a *Actor) learnTime(now raft.Stamp) {
	if now == 0 {
		return
	}
	a.maps.timeOfDay, a.maps.timeFreshUntil = now, a.now+a.config.SessionTTL/4
	if len(a.partitions) == 0 {
		return
	}
	for _, p := range a.destinations() {
		if p.timeAsked.list != nil {
			p.timeAsked.remove()
			p.markDirty()
		}
	}
}

// handleExpiredSession handles the verdict that a write's session had expired at a stamp. A store never accepts an
// expired session again, so the write cannot run later. It is restarted unless it may have run before.
func (p *partition) handleExpiredSession(c *Call, at raft.Stamp) {
	a := p.actor
	if c.session != nil && c.session == p.session {
		p.session = nil
	}
	if c.session != nil && c.neverRanBefore(at) {
		a.restart(c, sessionExpired)
	} else {
		a.fail(c, errExpired)
	}
}

// neverRanBefore reports whether no copy of a write can have run before its session was found expired at a stamp. A copy
// that had run would have a stamp above firstStamp, and would have kept the session alive for a TTL after that.
func (c *Call) neverRanBefore(expired raft.Stamp) bool {
	return expired <= c.firstStamp+raft.Stamp(c.actor.config.SessionTTL) || c.failureCode() == Unavailable
}

// full reports whether the next serial would be too far ahead.
func (s *writeSession) full(by scale.Percent) bool { return s.last-s.acked >= uint64(by.Count(window)) }

// isHeldUpBy reports whether an open serial has let half of the window fill.
func (s *writeSession) isHeldUpBy(serial uint64, by scale.Percent) bool {
	return s.last-serial >= uint64(by.Count(window)/2)
}

// noteWorking is called when the leader has reported that a write is waiting or running. It records the oldest open serial.
func (s *writeSession) noteWorking(serial uint64) {
	if serial == s.acked+1 {
		s.slowSerial = serial
	}
}

// waitsForSlowWrites reports whether the session is full only because the leader is still working on a few writes. If many are
// open, the leader is overloaded, and the window has to hold further writes back.
func (s *writeSession) waitsForSlowWrites(by scale.Percent) bool {
	if !s.full(by) || s.slowSerial != s.acked+1 {
		return false
	}
	open := 0
	for serial := s.acked + 1; serial <= s.last; serial++ {
		if !s.ended[serial%window] {
			open++
		}
	}
	return open <= by.Count(window)/2
}

// idle reports whether nothing is outstanding.
func (s *writeSession) idle() bool { return s.last == s.acked }

// stale reports whether the store may be about to forget the session. The store
// counts from the last command by stamps, which may run ahead of our clock.
func (s *writeSession) stale(now time.Duration, seen raft.Stamp, ttl time.Duration) bool {
	return now-s.usedAt > ttl/2 || seen-s.usedStamp > raft.Stamp(ttl/2)
}

// begin gives out the next serial. The session must not be full.
func (s *writeSession) begin() uint64 {
	s.last++
	s.endedBytes = 0
	s.ended[s.last%window] = false
	return s.last
}

// end records that a serial will never be sent again.
func (s *writeSession) end(serial uint64) {
	s.ended[serial%window] = true
	for s.acked < s.last && s.ended[(s.acked+1)%window] {
		s.acked++
	}
}

// header returns the session fields of a command, with the current acknowledgement.
func (s *writeSession) header(serial uint64) store.Session {
	return store.Session{ID: s.id, Born: uint64(s.born), Serial: serial, Acked: s.acked}
}
