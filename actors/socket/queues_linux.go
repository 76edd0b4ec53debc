package socket

import (
	"math"

	"golang.org/x/sys/unix"
)

// A socket works without these options, so errors are ignored.

func limitUnsent(fd uintptr, bytes int) {
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes)
}

func isCongested(fd uintptr) bool { return !hasEvent(fd, unix.POLLOUT|unix.POLLERR|unix.POLLHUP) }

func receiveLimit(fd uintptr) int {
	bytes, _ := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF)
	return max(bytes, 0)
}

func receivedBytes(fd uintptr) int {
	bytes, _ := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_MEMINFO) // its first field
	return max(bytes, 0)
}

func limitReceiving(fd uintptr, bytes int) {
	_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF, min(bytes, math.MaxInt32)/2) // the kernel doubles it
}

func limitAccepted(fd uintptr, bytes int) {
	unlock := func() bool { return unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_BUF_LOCK, 0) == nil }
	switch {
	case !unlock():
	case bytes > 0:
		limitReceiving(fd, bytes)
	default:
		limitReceiving(fd, MinReceiveBytes) // the kernel's usual first size
		unlock()
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_WINDOW_CLAMP, 1<<30)
	}
}
