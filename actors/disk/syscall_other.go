//go:build !linux

package disk

import (
	"errors"
	"os"
	"syscall"
)

// datasync makes the content of a file durable whose size has not changed.
func datasync(f *os.File) error { return f.Sync() }

// uncache leaves it to the system what it keeps in memory.
func uncache(*os.File, int64) {}

// allocate is the [allocator] of the system, which has none.
func allocate(*os.File, int64, int64) error { return errors.ErrUnsupported }

// blockSize returns the unit of the block counts.
func blockSize(s *syscall.Statfs_t) int64 { return int64(s.Bsize) }
