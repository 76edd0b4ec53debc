// Package socket makes reads and writes on TCP connections cheaper, and adds a non-blocking write.
//
// Package net uses non-blocking sockets, yet it tells the Go runtime that each system call might block. That wakes the
// runtime's monitor thread, which then polls every 20 µs and takes the processor away from any call that lasts that
// long, as a write that wakes its receiver does. This package uses raw system calls for short transfers, which bypass
// the runtime.
package socket

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
)

// A Conn is a TCP connection. Like any [net.Conn], it is safe for concurrent use.
type Conn struct {
	*net.TCPConn
	raw              syscall.RawConn
	reading, writing transfer
	// These closures are created once, so that a call does not allocate.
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

// Read implements [net.Conn].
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

// TryWrite writes as much of b as c accepts without blocking, regardless of c's deadline, and returns the rest. It
// writes nothing unless c is a [*Conn] or a simulated connection with a TryWrite method. It reports no errors, so the
// caller learns of a failure by passing the rest to Write. It does not wait for a concurrent Write.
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
