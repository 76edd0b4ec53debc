//go:build !linux

package disk

import "os"

// datasync makes the content of a file durable whose size has not changed.
func datasync(f *os.File) error { return f.Sync() }

// uncache leaves it to the system what it keeps in memory.
func uncache(*os.File, int64) {}

// allocate lengthens a file to that size, with space of its own.
func allocate(f *os.File, size int64) error { return writeZeros(f, size) }
