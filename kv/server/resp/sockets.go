package resp

import (
	"errors"
	"math/bits"
	"os"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors/socket"
)

// The kernel's queues of a socket would grow to several MiB each. The server bounds them without limiting a connection that flows:
//
//   - A send queue takes about twice the connection's own bytes beyond what is on its way. The rest of a reply stays in the pool.
//   - A receive queue fills only while the server does not read. The readers that find it full divide the share for sockets.
//   - Thousands of clients can fill their first windows at once, before any reader waits. So a crowded server gives each new
//     connection its part of the share from the start.

// socketLimits is the state of these limits for a server.
type socketLimits struct {
	waitingReaders atomic.Int32
	acceptedBytes  atomic.Int64 // the receive limit of new connections, or zero; written under the server's lock
}

// relaxTime is how long a reader must not have waited before its receive queue may grow again.
const relaxTime = time.Second

// partOfSockets returns an equal part of the share for sockets. It is a power of two, so it seldom changes.
func (s *Server) partOfSockets(connections int) int {
	return 1 << (bits.Len(uint(s.memory.Sockets/max(connections, 1))|1) - 1)
}

// ReceiveQueueBytes estimates how much the clients can put into the kernel's receive queues before the server reads it. The
// connections that came before a crowd keep their usual queues, so they may fill several times the share for sockets.
func (s *Server) ReceiveQueueBytes() int64 {
	const mostShares = 5
	s.mu.Lock()
	defer s.mu.Unlock()
	return min(int64(len(s.conns))*socket.MinReceiveBytes, mostShares*int64(s.memory.Sockets))
}

// limitListeners is called when the number of connections has changed. The caller holds the server's lock.
func (s *Server) limitListeners() {
	const leastBytes = 4 << 10
	bytes := 0
	if s.memory.crowded.Load() {
		bytes = max(s.partOfSockets(len(s.conns)), leastBytes)
	}
	if s.memory.sockets.acceptedBytes.Swap(int64(bytes)) == int64(bytes) {
		return
	}
	for _, l := range s.listeners {
		socket.LimitAccepted(l.Listener, bytes)
	}
}

// pauseReading is called before the reader waits for the node.
func (c *conn) pauseReading() { c.server.memory.sockets.waitingReaders.Add(1) }

// resumeReading is called when that wait has ended. If the client has filled its receive queue meanwhile, and so may other
// clients, the queue is limited.
func (c *conn) resumeReading() {
	s := c.server
	waiting := int(s.memory.sockets.waitingReaders.Add(-1)) + 1
	bytes := max(s.partOfSockets(waiting), socket.MinReceiveBytes)
	isLower := c.receiveLimit == 0 || bytes < c.receiveLimit
	if waiting > 1 && isLower && socket.IsReceiveQueueFull(c.socket) {
		socket.LimitReceiving(c.socket, bytes)
		c.receiveLimit = bytes
	}
	c.resumedAt = s.uptime()
}

// relaxReceiving lifts the limit of a connection that no longer needs it.
func (c *conn) relaxReceiving() {
	if s := c.server; !s.memory.crowded.Load() && s.uptime()-c.resumedAt >= relaxTime {
		socket.LimitReceiving(c.socket, s.memory.Sockets)
		c.receiveLimit = 0
	}
}

// isCongested counts bytes that are written, and reports whether the send queue is at its limit. It asks the kernel only after
// as many bytes as that limit.
func (w *replyWriter) isCongested(bytes int) bool {
	limit := int64(2 * w.server.ownBytes())
	if w.uncheckedBytes.Add(int64(bytes)) < limit {
		return false
	}
	w.limitUnsent()
	if socket.IsCongested(w.socket) {
		return true
	}
	w.uncheckedBytes.Store(0)
	return false
}

// limitUnsent adapts the limit of the send queue to the number of connections.
func (w *replyWriter) limitUnsent() {
	if limit := int64(2 * w.server.ownBytes()); w.unsentLimit.Swap(limit) != limit {
		socket.LimitUnsent(w.socket, int(limit))
	}
}

// awaitUncongested reports false if the client does not read in time.
func (w *replyWriter) awaitUncongested() bool {
	began := time.Now()
	w.blockedAt.Store(began.UnixNano())
	defer w.blockedAt.Store(0)
	for {
		deadline := w.writeDeadline(began)
		if !time.Now().Before(deadline) || w.socket.SetWriteDeadline(deadline) != nil {
			return false
		}
		if err := socket.AwaitUncongested(w.socket); !errors.Is(err, os.ErrDeadlineExceeded) {
			return err == nil
		}
	}
}
