//go:build !linux

package tcp

import (
	"net"
	"syscall"
)

// setUserTimeout does nothing on platforms without TCP_USER_TIMEOUT. They rely on the write timeout and on keep-alive
// probes.
func setUserTimeout(*net.TCPConn) error { return nil }

// unacknowledged returns zero on this platform, so bytes count as delivered once the kernel has accepted them.
func unacknowledged(syscall.Conn) int { return 0 }
