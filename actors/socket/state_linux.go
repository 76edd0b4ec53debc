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

func unacknowledged(fd uintptr) (bytes int64, isOpen bool) {
	// The state comes first, because the last acknowledgement may also end the connection. The count stays valid after a reset.
	info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	isOpen = err != nil || info.State != unix.BPF_TCP_CLOSE
	queued, _ := unix.IoctlGetUint32(int(fd), unix.SIOCOUTQ) // zero in a sandbox that lacks it
	return int64(queued), isOpen
}
