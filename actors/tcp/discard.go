package tcp

import (
	"crypto/tls"
	"net"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// Discard drops the messages that are queued for a server, including those that the kernel is still retransmitting on a
// failed link. They would otherwise arrive when the link is repaired, however late that is. Later messages use new
// connections.
func (t *Transport) Discard(id actors.NodeID) {
	t.mu.RLock()
	p, accepted := t.peers[id], t.connections.links[linkKey{id, small}]
	t.mu.RUnlock()
	if accepted != nil && t.sharesConnection(id, small) {
		accepted.reset()
	}
	if p == nil {
		return
	}
	p.failedAt.Store(new(time.Now()))
	for _, l := range p.lanes[small:] {
		l.queue.dropAll()
		if k := l.connected(); k != nil {
			k.reset()
		}
	}
}

// reset is like close, but also makes the kernel discard unacknowledged data.
func (l *link) reset() {
	conn := l.conn
	if encrypted, ok := conn.(*tls.Conn); ok {
		conn = encrypted.NetConn()
	}
	if socket, ok := conn.(lingering); ok {
		_ = socket.SetLinger(0) // it fails only if the connection is closed
		_ = socket.Close()      // TLS would first wait to send an alert
	}
	l.close()
}

// A lingering connection is a [net.TCPConn], or wraps one.
type lingering interface {
	net.Conn
	SetLinger(seconds int) error
}
