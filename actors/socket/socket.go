// Package socket makes reads and writes of TCP connections cheaper, and adds a write that never waits.
//
// The sockets of package net never block, yet each of its calls tells the runtime that it might. That wakes
// the runtime's monitor thread, which then polls every 20 µs and takes the processor from calls that last as
// long, as a write that wakes its receiver does. Short transfers here do not tell the runtime.
package socket

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
)

// A Conn is a TCP connection. Like any, it may be used by several goroutines at a time.
type Conn struct {
	*net.TCPConn
	raw              syscall.RawConn
	reading, writing transfer
	// The functions are made once, so that a call allocates nothing.
	read  func(fd uintptr) bool
	write func(fd uintptr)
}

// A transfer holds the argument and the results of a system call.
type transfer struct {
	mu  sync.Mutex
	b   []byte
	n   int
	err error
}

// Wrap returns c as a [*Conn] if it is a plain TCP connection on a Unix system, and otherwise c itself.
func Wrap(c net.Conn) net.Conn {
	plain, ok := c.(*net.TCPConn)
	if !ok || !direct {
		return c
	}
	raw, err := plain.SyscallConn()
	if err != nil {
		return c
	}
	s := &Conn{TCPConn: plain, raw: raw}
	s.read = func(fd uintptr) bool {
		r := &s.reading
		for r.err = syscall.EINTR; r.err == syscall.EINTR; {
			r.n, r.err = read(fd, r.b)
		}
		return r.err != syscall.EAGAIN
	}
	s.write = func(fd uintptr) { s.writing.n, s.writing.err = write(fd, s.writing.b) }
	return s
}

// Read is that of [net.Conn].
func (c *Conn) Read(b []byte) (int, error) {
	r := &c.reading
	r.mu.Lock()
	defer r.mu.Unlock()
	r.b = b
	err := c.raw.Read(c.read)
	r.b = nil
	switch {
	case err != nil:
		return 0, err
	case r.err != nil:
		return 0, os.NewSyscallError("read", r.err)
	case r.n == 0 && len(b) > 0:
		return 0, io.EOF
	}
	return r.n, nil
}

// TryWrite writes as much of b as c takes at once, whatever its deadline, and returns the rest. That is all of
// b unless c is a [*Conn], or a simulated connection with a TryWrite method. If the connection has failed, a Write
// of the rest says so. It does not wait for a Write that is under way.
func TryWrite(c net.Conn, b []byte) (rest []byte) {
	s, isSocket := c.(*Conn)
	if !isSocket {
		if simulated, ok := c.(interface{ TryWrite([]byte) []byte }); ok {
			return simulated.TryWrite(b)
		}
	}
	if !isSocket || len(b) == 0 {
		return b
	}
	s.writing.mu.Lock()
	defer s.writing.mu.Unlock()
	s.writing.b = b
	if s.raw.Control(s.write) == nil && s.writing.err == nil {
		b = b[s.writing.n:]
	}
	s.writing.b = nil
	return b
}
