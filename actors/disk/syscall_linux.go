package disk

import (
	"cmp"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// datasync syncs the content of a file whose size has not changed.
func datasync(f *os.File) error {
	for {
		err := unix.Fdatasync(int(f.Fd()))
		if err == nil {
			return nil
		}
		if err != unix.EINTR {
			return os.NewSyscallError("fdatasync", err)
		}
	}
}

// uncache advises the kernel to drop the first bytes of a file from the page cache.
func uncache(f *os.File, bytes int64) {
	_ = unix.Fadvise(int(f.Fd()), 0, bytes, unix.FADV_DONTNEED) // only a hint, so errors do not matter
}

// allocate is the [allocator] for Linux.
func allocate(f *os.File, offset, bytes int64) error {
	for {
		if err := unix.Fallocate(int(f.Fd()), 0, offset, bytes); err != unix.EINTR {
			return os.NewSyscallError("fallocate", err)
		}
	}
}

// blockSize returns the unit of the block counts. Bsize is only the preferred size of a transfer, which is far larger
// on some shared folders.
func blockSize(s *syscall.Statfs_t) int64 { return int64(cmp.Or(s.Frsize, s.Bsize)) }

// IsAbandoned reports whether a file has been unlinked and is not open anywhere else. It tests the latter with a write
// lease, which the kernel grants only to the sole user of a file.
func IsAbandoned(f *os.File) bool {
	var info unix.Stat_t
	if unix.Fstat(int(f.Fd()), &info) != nil || info.Nlink > 0 {
		return false
	}
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK)
	return err == nil
}
