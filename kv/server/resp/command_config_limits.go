package resp

import (
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// clientLimits holds the limits on connections that CONFIG SET can change.
type clientLimits struct {
	maxConnections atomic.Int64
	idleTimeout    atomic.Int64 // a duration, or zero
	watching       sync.Once
}

func (s *Server) initClientLimits(tunables map[string]tunable) {
	c, l := &s.config, &s.clientLimits
	l.maxConnections.Store(int64(c.MaxConnections))
	s.setIdleTimeout(c.IdleTimeout)
	tunables["maxclients"] = tunable{int64(c.MaxConnections), 1, int64(max(c.MaxConnections, c.ConnectionCeiling)), l.maxConnections.Store}
	setSeconds := func(n int64) { s.setIdleTimeout(time.Duration(n) * time.Second) }
	tunables["timeout"] = tunable{int64(math.Ceil(c.IdleTimeout.Seconds())), 0, math.MaxInt32, setSeconds}
}

func (s *Server) setIdleTimeout(timeout time.Duration) {
	s.clientLimits.idleTimeout.Store(int64(timeout))
	if timeout > 0 {
		s.clientLimits.watching.Do(func() { s.spawn(s.closeIdleClients) })
	}
}

// closeIdleClients runs from the first idle timeout until the server stops. Unlike read deadlines, it also reaches the connections that
// were already idle when the timeout was set.
func (s *Server) closeIdleClients() {
	const interval = 250 * time.Millisecond
	busyAt := map[*conn]time.Time{} // when a connection was last seen waiting for the server
	for sleep(s.sentinel.life, interval) {
		timeout, now := time.Duration(s.clientLimits.idleTimeout.Load()), time.Now()
		if timeout == 0 || s.isDisturbed(s.uptime(), backlogTime) { // after a pause, commands may be waiting in the sockets
			continue
		}
		recent := map[*conn]time.Time{}
		for _, c := range s.findClients(func(c *conn) bool { return c.port != sentinelPort }) {
			switch {
			case c.replies.isBlockedFor(max(timeout, s.config.WriteTimeout)) && !c.listens():
				c.disconnect(idleTooLong)
			case c.waitsForServer():
				recent[c] = now
			case now.Sub(busyAt[c]) <= timeout+interval:
				recent[c] = busyAt[c]
			case now.Sub(time.Unix(0, c.lastActive.Load())) > timeout && !c.replies.shuttingDown.Load():
				s.noteClose(idleTooLong, c.socket)
				c.shutdown()
			}
		}
		busyAt = recent
	}
}

// waitsForServer reports whether the client expects replies or messages. Any goroutine may call it.
func (c *conn) waitsForServer() bool {
	return !c.isReceiving.Load() || !c.queue.empty() || c.listens()
}

// listens reports whether the client is blocked, has subscribed or monitors. Any goroutine may call it.
func (c *conn) listens() bool {
	return c.parkedCall() != nil || c.subscriptions.counts() != [3]int{} || c.monitoring.Load()
}
