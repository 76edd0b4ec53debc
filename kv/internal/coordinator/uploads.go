package coordinator

import (
	"maps"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/raft/peer"
)

// uploads are the pieces of long commands. Unlike a store, the coordinator keeps them in memory only. A client whose
// pieces are gone sends them again, once a decision has shown that the command has not run.
type uploads struct {
	bySession map[store.Session]*upload // the keys have no serial numbers: see sessionOf
	bytes     int
}

type upload struct {
	pieces map[uint64][]byte // by serial
	whole  []byte            // the joined pieces, or nil
	bytes  int
	needed int // the memory of the whole command
	usedAt time.Duration
	began  time.Duration
	byUser bool
}

const (
	maxUploadBytes   = 1 << 30
	uploadTimeout    = 30 * time.Second
	silentUploadTime = 2 * time.Second
)

var (
	pieceKept    = store.Reply{Verdict: store.Applied, Results: []store.Result{{Code: store.OK}}}.AppendTo(nil)
	crowdedReply = store.Reply{Verdict: store.Crowded}.AppendTo(nil)
	piecesLost   = store.Reply{Verdict: store.PiecesLost}.AppendTo(nil)
)

func sessionOf(s store.Session) store.Session { return store.Session{ID: s.ID, Born: s.Born} }

// keep takes a [store.Piece] of a command that needs the given memory, and returns its reply.
func (us *uploads) keep(c *store.Command, needed int, now time.Duration) []byte {
	piece, u := c.Ops[0].Value, us.bySession[sessionOf(c.Session)]
	if us.bytes+len(piece) > maxUploadBytes || (u == nil && len(us.bySession) >= maxCalls) {
		return crowdedReply
	}
	if us.bySession == nil {
		us.bySession = map[store.Session]*upload{}
	}
	if u == nil {
		u = &upload{pieces: map[uint64][]byte{}, began: now, byUser: c.Quota != 0}
		us.bySession[sessionOf(c.Session)] = u
	}
	u.usedAt, u.needed = now, needed
	if u.pieces[c.Session.Serial] == nil {
		u.pieces[c.Session.Serial], u.bytes, us.bytes = piece, u.bytes+len(piece), us.bytes+len(piece)
	}
	return pieceKept
}

// admits is like hasMemory, but slow uploads of users give way. A user may declare too little, so what is stored counts too.
func (us *uploads) admits(c *store.Command, needed, limit int, now time.Duration) bool {
	const maxUserUploads = 256
	own := us.bySession[sessionOf(c.Session)]
	fits := func() bool {
		isCrowded := us.bytes > 2*limit || (own == nil && len(us.bySession) >= maxUserUploads)
		return (c.Quota == 0 || !isCrowded) && us.hasMemory(c.Session, needed, limit, now)
	}
	if fits() {
		return true
	}
	if own == nil && c.Session.Serial > 1 { // it may have given way itself, and two slow uploads would displace each other forever
		return false
	}
	for session, u := range us.bySession { // any order: each upload is checked by itself
		if u.byUser && u != own && peer.IsSlowTransfer(now-u.began, u.bytes) {
			us.drop(session)
		}
	}
	return fits()
}

// hasMemory reports whether the upload of a session may begin or continue. Its first piece reserves the memory of the whole
// command, so that half-finished uploads cannot block each other. A round holds its command several times, so only a single
// upload may take more than half of the limit. The client of a silent upload has probably died, so that upload does not count.
func (us *uploads) hasMemory(s store.Session, needed, limit int, now time.Duration) bool {
	if us.bySession[sessionOf(s)] != nil {
		return true
	}
	reserved := 0
	for _, u := range us.bySession { // any order: it is a sum
		if now < u.usedAt+silentUploadTime {
			reserved += u.needed
		}
	}
	return reserved == 0 || reserved+needed <= limit/2
}

// join replaces the [store.Join] of a call by the command that its pieces hold.
func (us *uploads) join(c *call, maxBytes int, now time.Duration) {
	session := c.command.Session
	u := us.bySession[sessionOf(session)]
	if u == nil || uint64(len(u.pieces)) != session.Acked {
		c.preset = piecesLost
		return
	}
	u.usedAt = now
	whole := u.joined(session.Acked)
	if len(whole) != u.bytes {
		c.preset = invalidReply
		return
	}
	command, refusal := c.command.Joined(whole, maxBytes)
	if refusal != nil {
		c.preset = refusal.AppendTo(nil)
		return
	}
	c.command, c.bytes = command, len(whole)
}

// joined returns the first n pieces as one command. The pieces then refer to that copy, so that the memory is held once.
func (u *upload) joined(n uint64) []byte {
	if u.whole != nil && len(u.whole) == u.bytes {
		return u.whole
	}
	u.whole = field.MakeLong(u.bytes)
	for serial := uint64(1); serial <= n; serial++ {
		start := len(u.whole)
		u.whole = field.AppendLong(u.whole, u.pieces[serial], nil)
		if u.pieces[serial] != nil {
			u.pieces[serial] = u.whole[start:]
		}
	}
	return u.whole
}

// drop frees the pieces of a session, which its client has acknowledged.
func (us *uploads) drop(s store.Session) {
	if u := us.bySession[sessionOf(s)]; u != nil {
		us.bytes -= u.bytes
		delete(us.bySession, sessionOf(s))
	}
}

func (us *uploads) expire(now time.Duration) {
	maps.DeleteFunc(us.bySession, func(_ store.Session, u *upload) bool { // any order: it is a sum
		expired := now >= u.usedAt+uploadTimeout
		if expired {
			us.bytes -= u.bytes
		}
		return expired
	})
}
