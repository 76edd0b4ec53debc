package router

import (
	"cmp"
	"time"

	"github.com/understudy-kv/understudy/raft"
)

// A SessionConfig holds the options of a [Session]. The zero value is valid.
type SessionConfig struct {
	// MaxStaleness, if positive, makes reads return every write that was acknowledged to any client more than this
	// long before the call. Reads then fail once their partition has had no leader for this long.
	MaxStaleness time.Duration
	// After is the [Session.Token] of a session to continue, or empty. If it is not a token of this cluster, the
	// session's calls fail with [ErrToken].
	After string
	// Pooled makes reads return every write that this router has acknowledged, in any session or none. So the
	// connections of a pool read each other's writes.
	Pooled bool
}

// A Session makes the calls that name it in [Call.Session] sequentially consistent, and lets any replica answer their
// reads. It belongs to one router, is safe for concurrent use, and needs no closing.
//
// Its position is the highest stamp of the writes that it has made or read. A replica answers only if it holds every
// write up to that position, and the session's next write is stamped above it.
type Session struct {
	config   SessionConfig
	position watermark
	cluster  watermark // the ID of the cluster, from the first call on

	announcements counter // the count that was last passed to CatchUp
	stripe        counter // of the locks of mirrors; zero until it reads a mirror

	// Only the actor uses these after NewSession.
	claim token // from config.After, until it is verified
	err   error // why the calls of the session fail, or nil
	// Until aheadUntil, followers may not know of the session's last write.
	aheadUntil time.Duration
}

// NewSession returns a session that has seen nothing, unless c.After says otherwise.
func NewSession(c SessionConfig) *Session {
	s := &Session{config: c}
	s.claim, s.err = c.parse()
	return s
}

// parse returns the token of a valid configuration, which is zero if there is none.
func (c *SessionConfig) parse() (token, error) {
	switch {
	case c.MaxStaleness < 0:
		return token{}, errNegativeStaleness
	case c.After == "":
		return token{}, nil
	}
	return parseToken(c.After)
}

// Position returns the highest stamp that the session has written or read.
func (s *Session) Position() raft.Stamp { return s.position.get() }

// Observe raises the position after a read that bypassed the router. The stamp is the [message.Response.Observed] of
// that read.
func (s *Session) Observe(stamp raft.Stamp) { s.position.raise(stamp) }

// CatchUp makes the next reads of a pooled session return every write that took effect before an announcement, such as
// the delivery of a message. The argument counts the announcements so far, and all sessions of a router must use one
// counter. They share the cost, which is one request to the leader of each partition that is read after the count rises.
func (s *Session) CatchUp(announcements uint64) {
	if !s.config.Pooled {
		panic("router: CatchUp needs a pooled session")
	}
	s.announcements.Store(announcements)
}

// Token returns the session's position as text for [SessionConfig.After]. It is empty if the session has seen nothing.
func (s *Session) Token() string {
	if position := s.Position(); position != 0 {
		return token{uint64(s.cluster.get()), position}.String()
	}
	return s.config.After
}

// reached returns the [message.Request.Reached] of a read in a partition. MaxStaleness may need more.
func (s *Session) reached(f *floor) raft.Stamp {
	if s.config.Pooled {
		return max(s.Position(), f.stamp.get(), 1)
	}
	return cmp.Or(s.Position(), 1)
}
