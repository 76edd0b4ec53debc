package disk

import (
	"bytes"
	"compress/flate"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/understudy-kv/understudy/actors"
)

func TestReserveOnOtherFileSystems(t *testing.T) {
	const step = 1 << 20
	for name, c := range map[string]struct {
		allocate allocator
		written  bool
	}{
		"XFS needs free space for the whole range": {allocate: func(f *os.File, offset, bytes int64) error {
			if bytes > step {
				return syscall.ENOSPC
			}
			return allocate(f, offset, bytes)
		}},
		"ZFS only sets the length": {written: true, allocate: func(f *os.File, offset, bytes int64) error {
			return f.Truncate(offset + bytes)
		}},
		"NFS 3 cannot allocate": {written: true, allocate: func(*os.File, int64, int64) error {
			return os.NewSyscallError("fallocate", syscall.EOPNOTSUPP)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			path := filepath.Join(dir, reserveFile)
			if err := errors.Join(os.WriteFile(path, nil, fileMode), os.Truncate(path, step)); err != nil { // creates a sparse file
				t.Fatal(err)
			}
			r := openReserve(dir)
			r.allocate = c.allocate
			for size := int64(step); size <= 2*step; size += step {
				r.wanted.Store(&actors.Reserve{Bytes: size})
				r.resize()
				info, err := os.Stat(path)
				if s := r.space(); err != nil || s.Reserved != size || s.Free == 0 || allocatedBytes(info) < size {
					t.Fatalf("a reserve of %d bytes has %d allocated, and reports %+v: %v", size, allocatedBytes(info), s, err)
				}
			}
			if c.written && compressedSize(t, path) < 2*step {
				t.Error("a file system that compresses would not store the reserve")
			}
		})
	}
}

func compressedSize(t *testing.T, path string) int {
	content, err := os.ReadFile(path)
	var out bytes.Buffer
	w, _ := flate.NewWriter(&out, flate.BestSpeed)
	w.Write(content)
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return out.Len()
}

func TestBlocksHaveTheFragmentSize(t *testing.T) {
	got := usageFrom(&syscall.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 1000, Bavail: 10})
	if want := (usage{capacity: 1000 * 4096, free: 10 * 4096}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// The test simulates another process that takes all free space after each step.
func TestFreedSpaceReturnsToTheReserve(t *testing.T) {
	root := smallVolume(t)
	if root == "" {
		return
	}
	const whole = 1 << 20
	dir, content := filepath.Join(root, "data"), strings.Repeat("x", 300_000)
	c := startWithReserve(t, root, segmentBytes)
	c.storeFile("snapshot-0", content)
	c.storeFile("linked", content)
	if err := os.Link(filepath.Join(dir, filesDirectory, "linked"), filepath.Join(root, "copy")); err != nil {
		t.Fatal(err)
	}
	removeFile := func(name string) {
		if err := c.store.Files().Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	others := []string{fillVolume(t, root)}
	for i := range 3 {
		c.storeFile(fmt.Sprint("snapshot-", i+1), content)
		removeFile("linked")
		removeFile(fmt.Sprint("snapshot-", i))
		others = append(others, fillVolume(t, root))
	}
	if info, err := os.Stat(filepath.Join(root, "copy")); err != nil || info.Size() < int64(len(content)) {
		t.Errorf("the reserve has shortened a file with another link: %v", err)
	}
	held := actors.SpaceOf(c.disk).Reserved
	if held < whole-4*drawBytes {
		t.Errorf("the reserve holds %d of %d bytes after replacing a file", held, whole)
	}

	// Opening the directory removes a file that a crash left unsealed.
	c.storeFile("unsealed", content)
	c.mustClose()
	unsealed := filepath.Join(dir, filesDirectory, "unsealed")
	if err := os.Rename(unsealed, unsealed+temporary); err != nil {
		t.Fatal(err)
	}
	others = append(others, fillVolume(t, root))
	c = start(t, dir, segmentBytes)
	if again := actors.SpaceOf(c.disk).Reserved; again < held-3*drawBytes {
		t.Errorf("the reserve holds %d bytes after a restart, and held %d", again, held)
	}

	c.disk.(actors.SpaceMeter).Reserve(actors.Reserve{Bytes: whole})
	for _, other := range others {
		remove(t, other)
	}
	awaitSpace(t, c, "one file holds the reserve again", func(s actors.Space) bool {
		recycled, _ := filepath.Glob(filepath.Join(dir, recycledPrefix+"*"))
		return s.Reserved == whole && len(recycled) == 0
	})
}

func TestFullVolumeNamesTheRemedy(t *testing.T) {
	root := smallVolume(t)
	if root == "" {
		return
	}
	id := Identity{Cluster: 1, Node: 1}
	expect := func(dir, text string) {
		t.Helper()
		_, opening := Open(filepath.Join(root, dir, "opened"), id)
		creating := Create(OS{}, filepath.Join(root, dir, "created"), func(*Files) (Identity, error) { return id, nil })
		for _, err := range []error{opening, creating} {
			if !noSpace(err) || !strings.Contains(err.Error(), text) {
				t.Errorf("got %v, want %q", err, text)
			}
		}
	}
	c := startWithReserve(t, root, segmentBytes)
	other := fillVolume(t, root)
	expect("first", "is full. Free at least 1 MiB outside the data directory")
	remove(t, other)

	if err := syscall.Mount("", root, "", syscall.MS_REMOUNT, "nr_inodes=50"); err != nil {
		t.Fatal(err)
	}
	for err := error(nil); err == nil; {
		_, err = os.MkdirTemp(root, "other")
	}
	expect("second", "has no free inodes")
	_, err := c.store.Files().Write("new", []byte("x"))
	if s := actors.SpaceOf(c.disk); !noSpace(err) || s.Reserved != 1<<20 || s.Free != 0 {
		t.Errorf("without inodes a new file returned %v, and the space is %+v", err, s)
	}
	if err := syscall.Mount("", root, "", syscall.MS_REMOUNT, "nr_inodes=100"); err != nil { // closing the store needs a free inode
		t.Fatal(err)
	}
}
