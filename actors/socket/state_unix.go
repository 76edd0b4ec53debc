//go:build !windows

package socket

import "golang.org/x/sys/unix"

func mayHaveInput(fd uintptr) bool {
	n, _, _ := unix.Recvfrom(int(fd), make([]byte, 1), unix.MSG_PEEK)
	return n > 0
}

func isReadable(fd uintptr) bool { return hasEvent(fd, unix.POLLIN) }

// hasEvent polls a descriptor without waiting.
func hasEvent(fd uintptr, event int16) bool {
	polled := []unix.PollFd{{Fd: int32(fd), Events: event}}
	for {
		if _, err := unix.Poll(polled, 0); err != unix.EINTR {
			return polled[0].Revents&event != 0
		}
	}
}
