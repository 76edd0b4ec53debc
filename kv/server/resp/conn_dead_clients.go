package resp

import (
	"time"

	"github.com/understudy-kv/understudy/actors/socket"
)

// Reads and writes wait for a client without a deadline, because a busy client may pause for any time. The timer of memory_slow_clients.go
// ends the waits that have no use: the client's host is dead, or the connection has to end anyway.
//
// The host of a busy client still answers TCP's probes, and a dead host does not. TCP_USER_TIMEOUT would close both connections.
//
// Before Linux 6.15, probes back off, so a dead host whose client had already paused for long is noticed after up to six minutes.
// Other systems, and connections for which the server is not waiting, rely on TCP's own timeouts and keep-alive probes.

const (
	// samplesPerHostCheck is how many samples of the timer pass between two checks of a host.
	samplesPerHostCheck = 8
	// probeInterval is the longest time between two probes of a host that the server waits for. Package net sends keep-alive
	// probes at the same interval.
	probeInterval = 15 * time.Second
)

// closeIfDead is called for each sample in which the client is slow, or its socket accepts no replies.
func (c *conn) closeIfDead() {
	p, timeout := &c.account.pace, c.server.config.WriteTimeout
	p.samples++
	if p.samples == samplesPerHostCheck {
		socket.LimitProbeInterval(c.socket, probeInterval)
	}
	switch {
	case p.samples%samplesPerHostCheck == 0 && socket.IsSilent(c.socket, timeout):
		c.disconnect(deadHost)
	case c.replies.isBlockedFor(timeout) && c.mustEnd():
		c.disconnect(stalledEnding)
	}
}

// mustEnd reports whether the server has decided to end the connection, or the client has yet to log in.
func (c *conn) mustEnd() bool {
	if c.replies.shuttingDown.Load() || c.evicted.Load() {
		return true
	}
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	return c.loginElement != nil && !c.isGuest()
}
