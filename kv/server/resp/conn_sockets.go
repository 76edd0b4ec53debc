package resp

import (
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors/socket"
)

// The kernel's queues of a socket would grow to several MiB each. The server bounds them, and seldom limits a connection that flows:
//
//   - A send queue takes about twice the connection's own bytes beyond what is on its way. The rest of a reply stays in the pool.
//   - A receive queue fills only while the server does not read. The readers that find it full divide the share for sockets.
//   - The kernel enlarges the receive queue of a fast connection, and a later burst can fill all such queues at once. So the server
//     adds up their growth, and stops it at growthShares. Distant clients need large queues the most, so they have a separate sum.
//   - Thousands of clients can fill their first windows at once, before any reader waits. So a crowded server gives each new
//     connection its part of the share from the start. A limited number of them get the usual queue once they send much.

// These limits are multiples of the share for sockets. The kernel's last step of growth may exceed the first limit.
const (
	growthShares = 2 // how much the receive queues of near clients, or of distant clients, may grow together
	mostShares   = 5 // how much of the garbage collector's headroom all receive queues may take
)

// distantRoundTrip is the round trip from which a client counts as distant.
const distantRoundTrip = 2 * time.Millisecond

// socketLimits is the state of these limits for a server.
type socketLimits struct {
	waitingReaders atomic.Int32
	usualQueues    atomic.Int64 // the connections with [receiveQueue.isUsual]
	acceptedBytes  atomic.Int64 // the receive limit of new connections, or zero; written under the server's lock

	nearGrowth, distantGrowth atomic.Int64 // the sums of [receiveQueue.grownBytes]
}

// growthAt returns the sum that counts the queue of a client at some distance.
func (l *socketLimits) growthAt(roundTrip time.Duration) *atomic.Int64 {
	if roundTrip >= distantRoundTrip {
		return &l.distantGrowth
	}
	return &l.nearGrowth
}

// A receiveQueue is the state of these limits for a connection.
type receiveQueue struct {
	limit      int           // or zero
	isUsual    bool          // it has had the usual size, and a window cannot become short again
	resumedAt  time.Duration // the server's uptime at the end of the reader's last wait
	burstBytes int           // received since a read last ended between two commands

	grownBytes     int           // its size beyond [socket.MinReceiveBytes]
	growth         *atomic.Int64 // the sum that includes grownBytes
	uncheckedBytes int           // received since grownBytes was measured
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
	s.mu.Lock()
	defer s.mu.Unlock()
	grown := s.memory.sockets.nearGrowth.Load() + s.memory.sockets.distantGrowth.Load()
	return min(int64(len(s.conns))*socket.MinReceiveBytes+grown, mostShares*int64(s.memory.Sockets))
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

// openReceiveQueue is called before the first read.
func (c *conn) openReceiveQueue() {
	q, limits := &c.receiving, &c.server.memory.sockets
	q.limit = int(limits.acceptedBytes.Load())
	q.growth = limits.growthAt(socket.RoundTrip(c.socket))
	q.isUsual = q.limit == 0
	if q.isUsual {
		limits.usualQueues.Add(1)
	} else {
		socket.HoldReceiving(c.socket)
	}
}

func (c *conn) closeReceiveQueue() {
	c.receiving.growth.Add(-int64(c.receiving.grownBytes))
	if c.receiving.isUsual {
		c.server.memory.sockets.usualQueues.Add(-1)
	}
}

// isHeld reports whether a queue that has had the usual size is now limited.
func (q *receiveQueue) isHeld() bool { return q.isUsual && q.limit != 0 }

// pauseReading is called before the reader waits for the node.
//
// The kernel may offer a slightly larger window than the queue holds. A fixed queue would drop the last packets throughout the
// wait, and the client would then back off for so long that it counts as slow. So the kernel may resize the queue meanwhile.
// Without reads, it only provides memory for the window that it has offered.
func (c *conn) pauseReading() {
	c.server.memory.sockets.waitingReaders.Add(1)
	if c.receiving.isHeld() {
		socket.ReleaseReceiving(c.socket)
	}
}

// resumeReading is called when that wait has ended. If the client has filled its receive queue meanwhile, and so may other
// clients, the queue is limited.
func (c *conn) resumeReading() {
	s := c.server
	if c.receiving.isHeld() {
		socket.HoldReceiving(c.socket)
	}
	waiting := int(s.memory.sockets.waitingReaders.Add(-1)) + 1
	bytes := max(s.partOfSockets(waiting), socket.MinReceiveBytes)
	isLower := c.receiving.limit == 0 || bytes < c.receiving.limit
	if waiting > 1 && isLower && socket.IsReceiveQueueFull(c.socket) {
		socket.LimitReceiving(c.socket, bytes)
		c.receiving.limit = bytes
	}
	c.receiving.resumedAt = s.uptime()
}

// adaptReceiving is called when the connection has read some bytes.
func (c *conn) adaptReceiving(bytes int) {
	const checkEveryBytes = 16 << 10
	q := &c.receiving
	if q.limit != 0 {
		c.relaxReceiving(bytes)
	}
	q.uncheckedBytes += bytes
	if q.uncheckedBytes < checkEveryBytes {
		return
	}
	size := socket.ReceiveLimit(c.socket)
	grown := max(size-socket.MinReceiveBytes, 0)
	if grown != q.grownBytes {
		q.growth.Add(int64(grown - q.grownBytes))
	}
	q.grownBytes, q.uncheckedBytes = grown, 0
	if q.limit == 0 && !c.mayGrowReceiveQueue() {
		c.stopGrowth(size)
	}
}

func (c *conn) mayGrowReceiveQueue() bool {
	return c.receiving.growth.Load() < growthShares*int64(c.server.memory.Sockets)
}

// stopGrowth fixes the size of the receive queue. A queue that is still small gets an equal part of the share, so that it is not
// starved by the queues that grew first. Setting the size of a larger queue could shrink it, because net.core.rmem_max applies.
func (c *conn) stopGrowth(size int) {
	const smallBytes = 3 * socket.MinReceiveBytes // within the default of that setting
	part := c.server.partOfSockets(int(c.server.memory.sockets.usualQueues.Load()))
	if size < min(part, smallBytes) {
		socket.LimitReceiving(c.socket, part)
		c.receiving.limit = part
	} else {
		socket.HoldReceiving(c.socket)
		c.receiving.limit = size
	}
}

// relaxReceiving lifts a limit that is no longer needed, or that slows the connection down while the server has memory to spare.
func (c *conn) relaxReceiving(bytes int) {
	s, q := c.server, &c.receiving
	if !c.parser.InCommand() && c.parser.UnparsedBytes() == 0 {
		q.burstBytes = 0
	}
	q.burstBytes = min(q.burstBytes+bytes, q.limit)
	hasWaited := q.resumedAt != 0 && s.uptime()-q.resumedAt < relaxTime
	isSlowed := q.burstBytes >= q.limit/2 && !c.unauthenticated
	switch {
	case q.isUsual && (hasWaited || !c.mayGrowReceiveQueue()):
		return
	case s.memory.crowded.Load() && (!isSlowed || s.memory.isScarce()):
		return
	case !q.isUsual && !s.takeUsualQueue():
		return
	}
	q.limit, q.isUsual = 0, true
	if !socket.ReleaseReceiving(c.socket) {
		socket.LimitReceiving(c.socket, s.memory.Sockets)
	}
}

// takeUsualQueue reports whether one more connection may have the usual receive queue. The connections that came before a crowd
// may all be idle, so the limit is half as much again as their number.
func (s *Server) takeUsualQueue() bool {
	count := &s.memory.sockets.usualQueues
	if count.Add(1) > int64(s.uncrowdedConnections()*3/2) {
		count.Add(-1)
		return false
	}
	return true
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

// awaitUncongested waits until the client has read enough. It reports false if the connection is closed first.
func (w *replyWriter) awaitUncongested() bool {
	w.noteBlocked()
	defer w.blockedAt.Store(0)
	return w.socket.SetWriteDeadline(time.Time{}) == nil && socket.AwaitUncongested(w.socket) == nil
}
