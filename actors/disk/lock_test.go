package disk

import (
	"syscall"
	"testing"
)

// A child process has copies of all descriptors between its fork and its exec.
func TestLockEndsAlthoughItsDescriptorWasCopied(t *testing.T) {
	dir := t.TempDir()
	lock, err := lockDirectory(dir)
	if err != nil {
		t.Fatal(err)
	}
	inherited, err := syscall.Dup(int(lock.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(inherited)
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	if err := CheckUnused(dir); err != nil {
		t.Error(err)
	}
}
