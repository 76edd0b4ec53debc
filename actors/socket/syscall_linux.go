//go:build !race

package socket

import (
	"syscall"
	"unsafe"
)

const direct = true

// maxRawBytes is the longest transfer of which the runtime is not told. It cannot stop the goroutine
// meanwhile, as the garbage collector needs.
const maxRawBytes = 256 << 10

func read(fd uintptr, b []byte) (int, error) {
	if len(b) > maxRawBytes {
		return syscall.Read(int(fd), b)
	}
	return raw(syscall.SYS_READ, fd, b)
}

func write(fd uintptr, b []byte) (int, error) {
	if len(b) > maxRawBytes {
		return syscall.Write(int(fd), b)
	}
	return raw(syscall.SYS_WRITE, fd, b)
}

func raw(call, fd uintptr, b []byte) (int, error) {
	n, _, errno := syscall.RawSyscall(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
