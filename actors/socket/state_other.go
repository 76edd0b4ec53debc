//go:build !linux

package socket

func peerClosed(fd uintptr) bool { return isReadable(fd) && !mayHaveInput(fd) }

func cork(uintptr, bool) {}

func unacknowledged(uintptr) (bytes int64, isOpen bool) { return 0, true }
