//go:build (!linux || race) && !windows

package socket

import "syscall"

const direct = true

// This variant uses ordinary system calls. Systems other than Linux must be called through their C libraries, and the
// race detector must see each transfer.

func read(fd uintptr, b []byte) (int, error) { return syscall.Read(int(fd), b) }

func write(fd uintptr, b []byte) (int, error) { return syscall.Write(int(fd), b) }
