package disk

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestLargeFilesAreFreedUnlessOthersUseThem(t *testing.T) {
	const size = 3 * freeStepBytes
	dir, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	for _, name := range []string{"linked", "open", "unused"} {
		if err := os.WriteFile(filepath.Join(dir, name), make([]byte, size), fileMode); err != nil {
			t.Fatal(err)
		}
	}
	open, err := os.Open(filepath.Join(dir, "open"))
	if err := errors.Join(err, os.Link(filepath.Join(dir, "linked"), link)); err != nil {
		t.Fatal(err)
	}
	defer open.Close()
	var q freeQueue
	q.remove(dir, dir)
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("%v are left", left)
	}
	waiting := func() int64 {
		q.mu.Lock()
		defer q.mu.Unlock()
		return q.bytes
	}
	for end := time.Now().Add(time.Minute); waiting() > 0; time.Sleep(freePause) {
		if time.Now().After(end) {
			t.Fatalf("%d bytes were not freed", waiting())
		}
	}
	linked, _ := os.Stat(link)
	if opened, _ := open.Stat(); linked.Size() != size || opened.Size() != size {
		t.Errorf("the linked file has %d bytes, and the open file %d, want %d", linked.Size(), opened.Size(), size)
	}
}
