package resp

import (
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors/socket"
	"github.com/understudy-kv/understudy/kv/router"
)

// Behind a load balancer, no log entry records that a client has moved to another node. So after a pause or a cut, the standalone
// port starts nothing for a client that has closed its connection, because that client has probably repeated its commands
// elsewhere. A healthy node runs such commands, as in: echo 'SET a b' | nc.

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
	s := c.server
	now := s.uptime()
	at := s.disturbedAt(now)
	isSuspect := at != 0 && now < at+suspectTime && c.created.Sub(s.started) < at+backlogTime
	if !isSuspect || !socket.PeerClosed(c.socket) {
		return false
	}
	c.abort()
	return true
}

// reportIfAbandoned lets the router cancel the commands in flight of a client that has left, if the node is disturbed.
func (c *conn) reportIfAbandoned() {
	r := c.server.config.Router
	if r != nil && c.port == standalonePort && !c.queue.empty() && (c.queue.broken.Load() || socket.PeerClosed(c.socket)) {
		r.StreamClosed(c.id)
	}
}
