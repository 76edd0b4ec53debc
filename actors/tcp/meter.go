package tcp

import (
	"net"
	"sync/atomic"
	"syscall"

	"github.com/understudy-kv/understudy/actors"
)

// A meter counts the bytes of the messages that pass through a queue.
type meter struct {
	queued  atomic.Int64
	written atomic.Int64 // accepted by the kernel
	lost    atomic.Int64 // dropped before they were written
	settled atomic.Int64 // known to have arrived or been lost, as of the last call of progress
}

// progress returns the byte counts of q. It queries the kernel only if some messages may still be in transit.
func (q *queue) progress() actors.Lane {
	lost, arrived := q.lost.Load(), q.written.Load()
	queued := q.queued.Load() // last, so that it includes the other two
	if l := q.link.Load(); l != nil && q.settled.Load() < queued {
		arrived -= int64(inKernel(l.conn))
	}
	arrived = max(arrived, 0)
	q.settled.Store(arrived + lost)
	return actors.Lane{Queued: uint64(queued), Pending: uint64(max(queued-arrived-lost, 0)), Carried: uint64(arrived)}
}

// backlogExceeds reports whether more than the given number of bytes are queued or in transit.
func (q *queue) backlogExceeds(bytes int) bool {
	return q.queued.Load()-q.settled.Load() > int64(bytes) && q.progress().Pending > uint64(bytes)
}

// inKernel returns how many bytes were written to a connection and have not arrived, or zero if that is not known.
func inKernel(c net.Conn) int {
	if c, ok := socketOf(c).(syscall.Conn); ok {
		return unacknowledged(c)
	}
	return 0
}

// socketOf returns the connection below TLS and the other wrappers of c.
func socketOf(c net.Conn) net.Conn {
	switch c := c.(type) {
	case *limited:
		return socketOf(c.Conn)
	case interface{ NetConn() net.Conn }:
		return socketOf(c.NetConn())
	}
	return c
}
