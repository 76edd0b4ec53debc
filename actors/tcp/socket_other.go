//go:build !linux

package tcp

import (
	"net"
	"syscall"
)

// setUserTimeout does nothing where the kernel offers nothing of the kind: there
// the write timeout and the keep-alive probes have to do.
func setUserTimeout(*net.TCPConn) error { return nil }

// unacknowledged is not known here, so bytes count as arrived once the kernel has taken them.
func unacknowledged(syscall.Conn) int { return 0 }
