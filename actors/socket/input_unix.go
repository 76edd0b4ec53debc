//go:build !windows

package socket

import (
	"net"
	"syscall"
)

// MayHaveInput reports whether the peer has sent bytes that have not been read from the kernel yet. It reports true if it
// cannot tell. It does not wait for a concurrent Read.
func MayHaveInput(c net.Conn) bool {
	if encrypted, ok := c.(interface{ NetConn() net.Conn }); ok {
		c = encrypted.NetConn()
	}
	plain, ok := c.(syscall.Conn)
	if !ok {
		return true
	}
	raw, err := plain.SyscallConn()
	if err != nil {
		return true
	}
	n := 1
	_ = raw.Control(func(fd uintptr) { n, _, _ = syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK) }) // n stays 1 if it fails
	return n > 0
}
