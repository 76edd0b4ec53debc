package resp

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors/socket"
	"github.com/understudy-kv/understudy/kv/router"
)

// Behind a load balancer, no log entry records that a client has moved to another node. So after a pause or a cut, the standalone
// port starts nothing for a client that has closed its connection, because that client has probably repeated its commands
// elsewhere. A healthy node runs such commands, as in: echo 'SET a b' | nc.
//
// A pop for such a client would lose an element. So no port starts one after any failure that the client may have waited for,
// even if its own node is healthy. The router withdraws the pops that were submitted before: see [router.Call.HasLeft].

// popCommands take data or jobs away from other clients, and hand them over in their replies. Scripts may do so too.
const popCommands = "lpop rpop lmpop blpop brpop blmpop lmove rpoplpush blmove brpoplpush spop zpopmin zpopmax zmpop bzpopmin bzpopmax " +
	"bzmpop getdel getset hgetdel xreadgroup xautoclaim eval evalsha fcall"

// departure is what a connection needs to notice that its client has left.
type departure struct {
	delays    uint64      // the value of [Router.Delays] when the client was last known to be connected
	wasPaused bool        // CLIENT PAUSE has delayed it since then
	hasLeft   func() bool // [conn.hasLeft], which would be allocated for each call; nil until the first pop
}

const (
	// minPause is the shortest gap between two checks of the service that counts as a pause of the process.
	minPause = 800 * time.Millisecond
	// backlogTime is how long after a disturbance a new connection may still have been waiting in the backlog.
	backlogTime = time.Second
	// suspectTime is how long after a disturbance abandoned commands may still arrive, because TCP retransmits slowly.
	suspectTime = 10 * time.Second
)

// disturbances records when the node was paused or cut off. Its times are values of [Server.uptime], or zero.
type disturbances struct {
	checkedAt atomic.Int64 // when the router last checked the service
	lastAt    atomic.Int64
}

// noteCheck is called for each check of the service.
func (s *Server) noteCheck(service router.Service) {
	if s.config.Router == nil {
		return
	}
	now := s.uptime()
	if service.CutOff || s.disturbedAt(now) == now {
		s.disturbances.lastAt.Store(int64(now))
	}
	s.disturbances.checkedAt.Store(int64(now))
}

// disturbedAt returns when the node was last paused or cut off, or zero. After a pause, a connection may run before the router.
func (s *Server) disturbedAt(now time.Duration) time.Duration {
	if checkedAt := time.Duration(s.disturbances.checkedAt.Load()); checkedAt != 0 && now-checkedAt >= minPause {
		return now
	}
	return time.Duration(s.disturbances.lastAt.Load())
}

// isDisturbed reports whether the node was paused or cut off within some time before now.
func (s *Server) isDisturbed(now, within time.Duration) bool {
	at := s.disturbedAt(now)
	return at != 0 && now < at+within
}

// endIfAbandoned ends the connection if its client has left during or just after a disturbance, and reports whether it has.
func (c *conn) endIfAbandoned() bool {
	if c.port != standalonePort {
		return false
	}
	if !c.isSuspect() || !socket.PeerClosed(c.socket) {
		return false
	}
	c.abort()
	return true
}

// isSuspect reports whether the connection was open during a recent disturbance.
func (c *conn) isSuspect() bool {
	s := c.server
	now := s.uptime()
	at := s.disturbedAt(now)
	return at != 0 && now < at+suspectTime && c.created.Sub(s.started) < at+backlogTime
}

// hasLeft reports whether the client has closed at least its own side of the connection. Any goroutine may call it.
func (c *conn) hasLeft() bool { return c.queue.broken.Load() || socket.PeerClosed(c.socket) }

func (s *Server) delays() uint64 {
	if r := s.config.Router; r != nil {
		return r.Delays()
	}
	return 0
}

// mayPop reports whether a command may run one of the popCommands now.
func (c *conn) mayPop(spec *command) bool {
	if c.tx != nil {
		return spec.Name == "exec" && slices.ContainsFunc(c.tx.commands, func(part *queuedCommand) bool { return part.spec.pops })
	}
	return spec.pops
}

// admitPop returns the error if a request is a pop whose client has left during a delay. Otherwise it lets the router watch the
// client of a pop.
func (c *conn) admitPop(r *request) (problem string) {
	if !c.mayPop(r.spec) {
		return ""
	}
	d, delays := &c.departure, c.server.delays()
	wasDelayed := delays != d.delays || d.wasPaused || c.isSuspect()
	if wasDelayed && c.hasLeft() {
		return "ERR " + router.ErrAbandoned.Error()
	}
	d.delays, d.wasPaused = delays, false
	if d.hasLeft == nil {
		d.hasLeft = c.hasLeft
	}
	r.hasLeft = d.hasLeft
	return ""
}

// reportIfAbandoned lets the router cancel the commands in flight of a client that has left, if the node is disturbed.
func (c *conn) reportIfAbandoned() {
	r := c.server.config.Router
	if r != nil && c.port == standalonePort && !c.queue.empty() && c.hasLeft() {
		r.StreamClosed(c.id)
	}
}
