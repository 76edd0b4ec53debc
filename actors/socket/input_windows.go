package socket

import "net"

// MayHaveInput reports whether the peer may have sent bytes that have not been read yet, which on Windows is always so.
func MayHaveInput(net.Conn) bool { return true }
