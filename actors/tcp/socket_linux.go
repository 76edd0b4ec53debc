package tcp

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// setUserTimeout makes the kernel close a connection when sent data stays unacknowledged. Without it, Linux retransmits
// at growing intervals for a quarter of an hour, so the connection stays silent for minutes after a network failure is
// repaired.
func setUserTimeout(c *net.TCPConn) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) {
		failed = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT,
			int(userTimeout.Milliseconds()))
	})
	if err != nil {
		return err
	}
	return failed
}

// unacknowledged returns how many bytes the kernel holds for a connection because the other side has not acknowledged them.
func unacknowledged(c syscall.Conn) (bytes int) {
	if raw, err := c.SyscallConn(); err == nil {
		// Errors are ignored, because a failed connection has nothing in transit.
		_ = raw.Control(func(fd uintptr) { bytes, _ = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ) })
	}
	return bytes
}
