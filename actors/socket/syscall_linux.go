//go:build !race

package socket

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

const direct = true

// maxRawBytes is the largest transfer that uses a raw system call. The runtime cannot preempt a goroutine during such a
// call, which delays the garbage collector.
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

// raw calls recvfrom or sendto without notifying the runtime. These calls skip the kernel's file-layer checks that read
// and write go through.
func raw(call, fd uintptr, b []byte) (int, error) {
	n, _, errno := syscall.RawSyscall6(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), 0, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
