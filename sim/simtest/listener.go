package simtest

import (
	"net"
	"net/netip"
	"os"
	"sync"
	"time"
)

// A listener is one port of a server.
type listener struct {
	address *net.TCPAddr
	changed chan struct{} // signals the goroutine in Accept

	mu       sync.Mutex
	backlog  []*conn // established connections that the server has not accepted
	paused   bool    // the server's process is paused, so only the backlog grows
	closed   bool
	deadline time.Time
}

func listen(address string) *listener {
	return &listener{address: net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address)), changed: make(chan struct{}, 1)}
}

// Accept waits for the next connection.
func (l *listener) Accept() (net.Conn, error) {
	for {
		c, deadline, err := l.take()
		if c != nil || err != nil {
			return c, err
		}
		await(l.changed, deadline)
	}
}

// take returns the oldest connection of the backlog. If there is none, it returns the deadline.
func (l *listener) take() (c net.Conn, deadline time.Time, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.closed:
		return nil, deadline, net.ErrClosed
	case l.paused:
		return nil, deadline, nil
	case expired(l.deadline):
		return nil, deadline, os.ErrDeadlineExceeded
	case len(l.backlog) > 0:
		c, l.backlog = l.backlog[0], l.backlog[1:]
	}
	return c, l.deadline, nil
}

// SetDeadline is like [net.TCPListener.SetDeadline].
func (l *listener) SetDeadline(t time.Time) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.deadline = t
	l.signal()
	return nil
}

// HasBacklog reports whether connections are waiting for Accept.
func (l *listener) HasBacklog() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.backlog) > 0
}

// Close makes Accept return an error, and ends the connections in the backlog.
func (l *listener) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.backlog {
		c.Close()
	}
	l.closed, l.backlog = true, nil
	l.signal()
	return nil
}

// Addr returns the address on which the server listens.
func (l *listener) Addr() net.Addr { return l.address }

func (l *listener) signal() { notify(l.changed) }

// enqueue adds a connection to the backlog, without waking the server. It reports false if the port is closed.
func (l *listener) enqueue(c *conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed {
		l.backlog = append(l.backlog, c)
	}
	return !l.closed
}

func (l *listener) setPaused(paused bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.paused = paused
}
