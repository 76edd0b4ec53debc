package socket

import (
	"math"
	"net"
	"syscall"
	"time"
)

// These functions look through TLS. Some also work on a simulated socket that has a method of the same name.

// MayHaveInput reports whether the peer has sent bytes that have not been read from the kernel yet. It reports true if it
// cannot tell. It does not wait for a concurrent Read.
func MayHaveInput(c net.Conn) bool {
	if simulated, ok := c.(interface{ HasInput() bool }); ok {
		return simulated.HasInput()
	}
	found := true
	control(plainConn(c), func(fd uintptr) { found = mayHaveInput(fd) })
	return found
}

// HasInput is [MayHaveInput], but reports false if it cannot tell.
func HasInput(c net.Conn) (found bool) {
	if simulated, ok := c.(interface{ HasInput() bool }); ok {
		return simulated.HasInput()
	}
	control(plainConn(c), func(fd uintptr) { found = isReadable(fd) && mayHaveInput(fd) })
	return found
}

// PeerClosed reports whether the peer is known to have closed its side of the connection. Only Linux reports that while there
// are unread bytes.
func PeerClosed(c net.Conn) (closed bool) {
	if simulated, ok := c.(interface{ PeerClosed() bool }); ok {
		return simulated.PeerClosed()
	}
	control(plainConn(c), func(fd uintptr) { closed = peerClosed(fd) })
	return closed
}

// IsSilent reports whether the peer's host has acknowledged nothing for at least d, and has left repeated probes or retransmissions
// unanswered. A host whose program does not read is not silent. Only Linux reports silence.
func IsSilent(c net.Conn, d time.Duration) (silent bool) {
	control(plainConn(c), func(fd uintptr) { silent = isSilent(fd, d) })
	return silent
}

// LimitProbeInterval limits the time between two probes of a full window, or two retransmissions, which otherwise grows to two
// minutes. It takes effect from Linux 6.15.
func LimitProbeInterval(c net.Conn, d time.Duration) {
	control(plainConn(c), func(fd uintptr) { limitProbeInterval(fd, d) })
}

// Progress counts the bytes of a connection's outgoing stream, including the overhead of TLS.
type Progress struct {
	// Written bytes were accepted by the kernel, Sent bytes have left this host, and Acknowledged bytes have reached the peer's host.
	Written, Sent, Acknowledged int64
	// IsOpen reports whether the peer may still acknowledge more.
	IsOpen bool
}

// ProgressOf returns the progress of a connection. After Close, Written is [math.MaxInt64] and the other counts are zero. Only
// Linux reports progress. On other systems, all counts stay zero.
func ProgressOf(c net.Conn) Progress {
	if simulated, ok := c.(interface{ Progress() Progress }); ok {
		return simulated.Progress()
	}
	if _, isSocket := plainConn(c).(syscall.Conn); !isSocket {
		return Progress{IsOpen: true}
	}
	p := Progress{Written: math.MaxInt64}
	control(plainConn(c), func(fd uintptr) { p = progress(fd) })
	return p
}

// Unacknowledged returns how many of the written bytes the peer's host has not acknowledged, and whether it still may.
//
// Deprecated: Use [ProgressOf].
func Unacknowledged(c net.Conn) (bytes int64, isOpen bool) {
	p := ProgressOf(c)
	return p.Written - p.Acknowledged, p.IsOpen
}

// Cork makes Linux hold back short writes until the connection is closed or uncorked, for at most 200 ms. The peer then receives
// the last bytes and the end of the stream in one packet. It does nothing on other systems.
func Cork(c net.Conn, corked bool) {
	control(plainConn(c), func(fd uintptr) { cork(fd, corked) })
}

// HasBacklog reports whether connections are known to be waiting for Accept.
func HasBacklog(l net.Listener) (waiting bool) {
	if simulated, ok := l.(interface{ HasBacklog() bool }); ok {
		return simulated.HasBacklog()
	}
	control(plainListener(l), func(fd uintptr) { waiting = isReadable(fd) })
	return waiting
}

// SetDeadline is [net.TCPListener.SetDeadline]. It reports false if the listener is closed or has no deadlines.
func SetDeadline(l net.Listener, t time.Time) bool {
	timed, ok := plainListener(l).(interface{ SetDeadline(time.Time) error })
	return ok && timed.SetDeadline(t) == nil
}

func plainConn(c net.Conn) net.Conn {
	if encrypted, ok := c.(interface{ NetConn() net.Conn }); ok {
		return encrypted.NetConn()
	}
	return c
}

func plainListener(l net.Listener) net.Listener {
	if encrypted, ok := l.(interface{ NetListener() net.Listener }); ok {
		return encrypted.NetListener()
	}
	return l
}

// control calls f with the descriptor of a connection or listener, unless that is closed or has none.
func control(socket any, f func(fd uintptr)) {
	plain, ok := socket.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := plain.SyscallConn(); err == nil {
		_ = raw.Control(f)
	}
}
