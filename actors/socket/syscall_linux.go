//go:build !race

package socket

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

const direct = true

// maxRawBytes is the longest transfer of which the runtime is not told. It cannot stop the goroutine
// meanwhile, as the garbage collector needs.
const maxRawBytes = 256 << 10

func read(fd uintptr, b []byte) (int, error) {
	if len(b) > maxRawBytes {
		return syscall.Read(int(fd), b)
	}
	return raw(unix.SYS_RECVFROM, fd, b)
}

func write(fd uintptr, b []byte) (int, error) {
	if len(b) > maxRawBytes {
		return syscall.Write(int(fd), b)
	}
	return raw(unix.SYS_SENDTO, fd, b)
}

// raw makes a socket call. Those skip the checks of the file layer that read and write pass through.
func raw(call, fd uintptr, b []byte) (int, error) {
	n, _, errno := syscall.RawSyscall6(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), 0, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
