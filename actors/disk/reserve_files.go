package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// reserveFile is the main placeholder file of the reserve. Its content is meaningless, so it is never synced and
// bypasses the [Volume].
const reserveFile = "reserve"

// recycledPrefix begins the name of an obsolete file that has become a part of the reserve.
const recycledPrefix = reserveFile + "."

// A heldFile is a file that exists only to occupy space.
type heldFile struct {
	path   string
	length int64
	held   int64 // the allocated part of length
}

// count updates the file's length and allocated size. The two differ if the file is sparse.
func (f *heldFile) count() {
	info, err := os.Stat(f.path)
	if err == nil {
		f.length, f.held = info.Size(), min(info.Size(), allocatedBytes(info))
	} else if errors.Is(err, os.ErrNotExist) { // an operator has removed it
		f.length, f.held = 0, 0
	}
}

// shorten cuts the file to a length. If that fails, the file keeps its length.
func (f *heldFile) shorten(length int64) {
	f.count()
	if length < f.length {
		_ = os.Truncate(f.path, length)
		f.count()
	}
}

// An allocator allocates blocks for a range of a file without writing to it, or fails with [errors.ErrUnsupported].
type allocator func(f *os.File, offset, bytes int64) error

// grow adds bytes to the end of the file, or nothing if it fails. It allocates only the new range, because XFS
// wants free space for the whole range of a request, even for the parts that have blocks.
func (f *heldFile) grow(bytes int64, allocate allocator) error {
	file, err := os.OpenFile(f.path, os.O_WRONLY|os.O_CREATE, fileMode)
	if err != nil {
		return err
	}
	before := f.length
	err = allocate(file, before, bytes)
	f.count()
	sparse := err == nil && f.held < f.length // ZFS reports success, but only sets the length
	if sparse || errors.Is(err, errors.ErrUnsupported) {
		err = writeNoise(file, before, bytes)
	}
	if err := errors.Join(err, file.Close()); err != nil {
		f.shorten(before)
		return err
	}
	f.count()
	return nil
}

// writeNoise fills a range with random bytes. A file system that compresses or deduplicates would not store zeros.
func writeNoise(f *os.File, offset, bytes int64) error {
	var seed [32]byte
	copy(seed[:], fmt.Sprint(rand.Uint64()))
	noise := rand.NewChaCha8(seed)
	buffer := make([]byte, marginBytes)
	for end := offset + bytes; offset < end; offset += marginBytes {
		piece := buffer[:min(end-offset, marginBytes)]
		noise.Read(piece) // never fails
		if _, err := f.WriteAt(piece, offset); err != nil {
			return err
		}
	}
	return nil
}

// heldFiles are the files of a reserve.
type heldFiles struct {
	main heldFile
	// recycled are obsolete snapshots and segments. They are used up first, and main replaces them as soon as
	// there is free space.
	recycled []heldFile
}

// findHeldFiles returns the files that an earlier process has left in a data directory.
func findHeldFiles(dir string) heldFiles {
	h := heldFiles{main: heldFile{path: filepath.Join(dir, reserveFile)}}
	h.main.count()
	if h.main.held < h.main.length*7/8 { // a copy, or an earlier release on ZFS, has made it sparse
		h.main.shorten(0)
	}
	entries, _ := os.ReadDir(dir) // opening the data directory reports a failure
	for _, entry := range entries {
		if isRecycled(entry.Name()) {
			h.add(filepath.Join(dir, entry.Name()))
		}
	}
	return h
}

func recycledName() string { return fmt.Sprintf("%s%016x", recycledPrefix, rand.Uint64()) }

func isRecycled(name string) bool {
	number, found := strings.CutPrefix(name, recycledPrefix)
	return found && len(number) == 16 && strings.Trim(number, "0123456789abcdef") == ""
}

func (h *heldFiles) add(path string) {
	f := heldFile{path: path}
	f.count()
	h.recycled = append(h.recycled, f)
}

// held returns the space that the files occupy.
func (h *heldFiles) held() int64 {
	sum := h.main.held
	for _, f := range h.recycled {
		sum += f.held
	}
	return sum
}

// expected is held, plus the blocks of the main file that the file system has not counted yet.
func (h *heldFiles) expected() int64 { return h.held() + h.main.length - h.main.held }

// release shortens the files by the given total number of bytes, and reports whether any file became shorter.
func (h *heldFiles) release(bytes int64) bool {
	left := bytes
	for left > 0 && len(h.recycled) > 0 {
		last := &h.recycled[len(h.recycled)-1]
		before := last.length
		if before > left {
			last.shorten(before - left)
			return left < bytes || last.length < before
		}
		_ = os.Remove(last.path) // if this fails, the next process finds the file again
		h.recycled = h.recycled[:len(h.recycled)-1]
		left -= before
	}
	before := h.main.length
	if left > 0 {
		h.main.shorten(max(before-left, 0))
	}
	return left < bytes || h.main.length < before
}

// recyclable returns the files at or below path that are worth keeping for their space. A file with a second link
// is left out, because shortening it would damage somebody's copy.
func recyclable(path string) (files []string) {
	_ = filepath.WalkDir(path, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return nil
		}
		info, err := entry.Info()
		if err == nil && min(info.Size(), allocatedBytes(info)) >= blockBytes && info.Sys().(*syscall.Stat_t).Nlink == 1 {
			files = append(files, path)
		}
		return nil
	})
	return files
}
