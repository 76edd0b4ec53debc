//go:build !linux

package disk

import (
	"errors"
	"os"
	"syscall"
)

// datasync syncs the content of a file whose size has not changed.
func datasync(f *os.File) error { return f.Sync() }

// uncache does nothing on this platform.
func uncache(*os.File, int64) {}

// allocate is the [allocator] for platforms without fallocate.
func allocate(*os.File, int64, int64) error { return errors.ErrUnsupported }

// blockSize returns the unit of the block counts.
func blockSize(s *syscall.Statfs_t) int64 { return int64(s.Bsize) }

// IsAbandoned reports false, because only Linux can tell that a file is not open anywhere else.
func IsAbandoned(*os.File) bool { return false }
