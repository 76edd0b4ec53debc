package socket

import "golang.org/x/sys/unix"

func peerClosed(fd uintptr) bool { return hasEvent(fd, unix.POLLRDHUP) }

func cork(fd uintptr, corked bool) {
	value := 0
	if corked {
		value = 1
	}
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK, value) // it only changes how bytes are packed
}
