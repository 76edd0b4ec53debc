package socket

import (
	"math"
	"time"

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

func roundTrip(fd uintptr) time.Duration {
	info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil || info.Min_rtt == math.MaxUint32 { // there is no sample yet
		return 0
	}
	return time.Duration(info.Min_rtt) * time.Microsecond
}

func receivedBytes(fd uintptr) int {
	bytes, _ := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_MEMINFO) // its first field
	return max(bytes, 0)
}

// offersWindow reports whether the peer is known to be allowed to send more. Kernels before Linux 6.2 do not report that.
func offersWindow(fd uintptr) bool { return tcpInfo(fd).Rcv_wnd > 0 }

func limitReceiving(fd uintptr, bytes int) {
	_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF, min(bytes, math.MaxInt32)/2) // the kernel doubles it
}

func lockBuffers(fd uintptr, locks int) bool {
	return unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_BUF_LOCK, locks) == nil
}

func holdReceiving(fd uintptr) { lockBuffers(fd, unix.SOCK_RCVBUF_LOCK) }

// resizeReceiving sets a size without locking it. The handshake derives the window scale from a listener's locked size or its
// clamp, and that scale limits the window for the whole life of the connection.
func resizeReceiving(fd uintptr, bytes int) bool {
	if !lockBuffers(fd, 0) {
		return false
	}
	clamp := 1 << 30
	if bytes < MinReceiveBytes {
		clamp = 4 << 20 // a larger scale would be too coarse for a small window
	}
	if bytes != receiveLimit(fd) { // the kernel may have chosen a larger size than a process can set
		limitReceiving(fd, bytes)
		lockBuffers(fd, 0)
	}
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_WINDOW_CLAMP, clamp)
	return true
}
