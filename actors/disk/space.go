package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// Measure returns the size in bytes of the volume that holds dir, and the bytes that any process may still use.
// Both are zero if the system does not report them.
func Measure(dir string) (capacity, free int64) {
	u := usageOf(dir)
	return u.capacity, u.free
}

// usage is what the system reports about a volume. The zero value means that nothing is known.
type usage struct {
	capacity, free int64
	noInodes       bool // no file can be created
}

func usageOf(dir string) usage {
	var s syscall.Statfs_t
	if syscall.Statfs(dir, &s) != nil {
		return usage{}
	}
	return usageFrom(&s)
}

func usageFrom(s *syscall.Statfs_t) usage {
	return usage{
		capacity: int64(s.Blocks) * blockSize(s),
		free:     max(int64(s.Bavail), 0) * blockSize(s),
		noInodes: s.Files > 0 && s.Ffree <= 0,
	}
}

// lacksOnlyInodes reports whether the volume has free space but no free inodes, so that releasing space would not help.
// XFS allocates inodes from free blocks, so it also reports no free inodes when it is out of blocks.
func (u usage) lacksOnlyInodes() bool { return u.noInodes && u.free >= leftBytes }

// noSpace reports whether err says that the volume, or the quota on it, is full.
func noSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// leastAdvisedBytes is the amount of space that an operator is asked to free. It is twice the part of the reserve that
// a node keeps for its logs on a large volume.
const leastAdvisedBytes = 32 << 20

// remedy explains the out-of-space error err for dir, and what an operator should do about it.
func remedy(dir string, err error) string {
	for !exists(dir) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	u := usageOf(dir)
	advised := int64(leastAdvisedBytes)
	if u.capacity > 0 {
		advised = min(advised, u.capacity/8)
	}
	mib := max(advised>>20, 1)
	switch {
	case errors.Is(err, syscall.EDQUOT):
		return fmt.Sprintf("The disk quota for %s is used up. Raise it by at least %d MiB, and check its limit on files", dir, mib)
	case u.lacksOnlyInodes():
		return fmt.Sprintf("The volume of %s has no free inodes. Delete other programs' files on it or add inodes (see 'df -i')", dir)
	}
	return fmt.Sprintf("The volume of %s is full. Free at least %d MiB outside the data directory or enlarge the volume", dir, mib)
}

// explainNoSpace adds the remedy to an out-of-space error for dir. It returns other errors unchanged.
func explainNoSpace(dir string, err error) error {
	if !noSpace(err) {
		return err
	}
	return fmt.Errorf("%w. %s, then try again", err, remedy(dir, err))
}

func allocatedBytes(info os.FileInfo) int64 { return int64(info.Sys().(*syscall.Stat_t).Blocks) * 512 }
