package backup

import (
	"os"

	"golang.org/x/sys/unix"
)

// writeBack writes a part of a file to the disk, and waits for that. It does not make the part durable. The kernel
// reports a failed write only once, so the error must not be left for the file's sync.
func writeBack(f *os.File, offset, length int64) error {
	err := unix.SyncFileRange(int(f.Fd()), offset, length, unix.SYNC_FILE_RANGE_WRITE|unix.SYNC_FILE_RANGE_WAIT_AFTER)
	if err == nil || err == unix.ENOSYS || err == unix.EINVAL || err == unix.EPERM || err == unix.EOPNOTSUPP {
		return nil // the system may not offer the call
	}
	return &os.PathError{Op: "write", Path: f.Name(), Err: err}
}
