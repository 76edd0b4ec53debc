package disk

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// smallVolume returns the root of an 8 MiB volume. Mounting one requires a user namespace, so smallVolume reruns the
// test in a child process that has one. In the parent process it returns "", and the test must then return.
func smallVolume(t *testing.T) string {
	t.Helper()
	if os.Getenv("UNDERSTUDY_TEST_VOLUME") == "" {
		if out, err := exec.Command("unshare", "-rm", "mount", "-t", "tmpfs", "tmpfs", t.TempDir()).CombinedOutput(); err != nil {
			t.Skipf("cannot mount a small volume in a user namespace: %v: %s", err, out)
		}
		cmd := exec.Command("unshare", "-rm", os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=2m")
		cmd.Env = append(os.Environ(), "UNDERSTUDY_TEST_VOLUME=1")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return ""
	}
	root := t.TempDir()
	if err := syscall.Mount("tmpfs", root, "tmpfs", 0, "size=8m"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { syscall.Unmount(root, syscall.MNT_DETACH) })
	return root
}

// fillVolume fills a volume completely with one file, and returns the file's path.
func fillVolume(t *testing.T, root string) string {
	t.Helper()
	f, err := os.CreateTemp(root, "other")
	for err == nil {
		_, err = f.Write(zeros[:])
	}
	f.Close()
	if !noSpace(err) {
		t.Fatal(err)
	}
	return f.Name()
}

func awaitSpace(t *testing.T, c *client, what string, is func(actors.Space) bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !is(actors.SpaceOf(c.disk)); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting until %s: %+v", what, actors.SpaceOf(c.disk))
		}
	}
}

func startWithReserve(t *testing.T, root string, segmentBytes int) *client {
	c := start(t, filepath.Join(root, "data"), segmentBytes)
	c.disk.(actors.SpaceMeter).Reserve(actors.Reserve{Bytes: 1 << 20, ForLogs: 1 << 19})
	awaitSpace(t, c, "the reserve is there", func(s actors.Space) bool { return s.Reserved == 1<<20 })
	c.mustOpen()
	return c
}

func TestFileReportsALackOfSpace(t *testing.T) {
	root := smallVolume(t)
	if root == "" {
		return
	}
	c := startWithReserve(t, root, 100_000)
	fillVolume(t, root)
	for _, err := range []error{c.write("long", strings.Repeat("x", actors.MaxPieceBytes)).Err, c.seal("long").Err} {
		if !errors.Is(err, actors.ErrNoSpace) {
			t.Errorf("writing a file to a full volume returned %v", err)
		}
	}
}

// The full volume causes short writes at many positions, including in margins and at the ends of segments.
func TestLogUsesTheReserveAndThenWaits(t *testing.T) {
	root := smallVolume(t)
	if root == "" {
		return
	}
	const segmentBytes = 100_000
	c := startWithReserve(t, root, segmentBytes)
	var records []string
	add := func(bytes int) {
		records = append(records, fmt.Sprint(len(records), strings.Repeat("x", bytes)))
		c.append(records[len(records)-1])
	}
	other := fillVolume(t, root)
	for i := range 40 {
		add(i * 700)
		c.mustSync()
	}
	add(1 << 20)
	c.disk.SyncLog(logName, 1)
	awaitSpace(t, c, "the log waits", func(s actors.Space) bool { return s.Blocked })
	if len(c.answers) > 0 {
		t.Fatal("a sync was answered without space for its record")
	}
	remove(t, other)
	if synced := c.answer().(actors.LogSynced); synced.Err != nil {
		t.Fatal(synced.Err)
	}
	awaitSpace(t, c, "the reserve is back", func(s actors.Space) bool { return !s.Blocked && s.Reserved == 1<<20 })
	fillVolume(t, root)
	add(2 << 20)
	awaitSpace(t, c, "the log waits again", func(s actors.Space) bool { return s.Blocked })
	if err := c.store.Close(); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("closing a log that waits returned %v", err)
	}
	if got := texts(start(t, filepath.Join(root, "data"), segmentBytes).mustOpen()); !slices.Equal(got, records[:len(records)-1]) {
		t.Errorf("the log holds %d records, want the %d that were synced", len(got), len(records)-1)
	}
}

func TestFilesLeaveTheReserveOfLogs(t *testing.T) {
	root := smallVolume(t)
	if root == "" {
		return
	}
	c := startWithReserve(t, root, segmentBytes)
	fillVolume(t, root)
	files, piece := c.store.Files(), bytes.Repeat([]byte("x"), 100_000)
	var err error
	pieces := 0
	for err == nil {
		pieces, err = files.Write("large", piece)
	}
	if left := actors.SpaceOf(c.disk).Reserved; !noSpace(err) || pieces != 5 || left != 1<<19 {
		t.Errorf("the file failed with %v after %d pieces, and has left %d bytes", err, pieces, left)
	}
	c.storeFile("small", "an empty partition")
	c.append(string(piece))
	c.mustSync()
}

// A directory from an earlier release has no reserve, so there is no space to copy its last segment during recovery.
func TestOpenOnFullVolumeWithoutReserve(t *testing.T) {
	root := smallVolume(t)
	if root == "" {
		return
	}
	dir, records := filepath.Join(root, "data"), []string{strings.Repeat("x", 3<<20), "last"}
	c := start(t, dir, formerSegmentBytes)
	c.mustOpen()
	c.append(records...)
	c.mustSync()
	c.mustClose()
	fillVolume(t, root)
	if got := texts(start(t, dir, segmentBytes).mustOpen()); !slices.Equal(got, records) {
		t.Errorf("the log holds %d records, want %d", len(got), len(records))
	}
}
