package disk

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// startFilled opens a store with a log of several segments and a sealed file.
func startFilled(t *testing.T, dir string) *client {
	c := start(t, dir, 100)
	c.mustOpen()
	for range 3 {
		c.append(strings.Repeat("x", 200))
		c.mustSync()
	}
	c.disk.WriteFile("snapshot", []byte("data"))
	c.disk.SealFile("snapshot")
	c.answer()
	c.answer()
	return c
}

func TestWatchFindsDeletedFiles(t *testing.T) {
	remove := func(names ...string) func(string) error {
		return func(dir string) error { return os.RemoveAll(filepath.Join(dir, filepath.Join(names...))) }
	}
	for _, test := range []struct {
		name    string
		change  func(dir string) error
		fatal   bool
		missing string
	}{
		{name: "nothing", change: remove("stranger")},
		{name: "directory", change: remove(), fatal: true},
		{name: "logs", change: remove(logsDirectory), fatal: true},
		{name: "moved", change: func(dir string) error { return os.Rename(dir, dir+".old") }, fatal: true},
		{name: "replaced by a copy", fatal: true, change: func(dir string) error {
			return errors.Join(os.Rename(dir, dir+".old"), os.CopyFS(dir, os.DirFS(dir+".old")))
		}},
		{name: "identity", change: remove(identityFile), missing: identityFile},
		{name: "snapshot", change: remove(filesDirectory, "snapshot"), missing: "snapshot"},
		{name: "early segment", change: remove(logsDirectory, logName, segmentName(1)), missing: segmentName(1)},
	} {
		t.Run(test.name, func(t *testing.T) {
			dir := filepath.Join(fastDirectory(t), "data")
			s := startFilled(t, dir).store
			if err := test.change(dir); err != nil {
				t.Fatal(err)
			}
			if err := s.check(true); errors.Is(err, ErrDeleted) != test.fatal {
				t.Errorf("the check returns %v", err)
			}
			if got := s.MissingFile(); !strings.HasSuffix(got, test.missing) || (got == "") != (test.missing == "") {
				t.Errorf("the missing file is %q, want %q", got, test.missing)
			}
		})
	}
}

func TestWatchIgnoresWhatTheNodeRemoves(t *testing.T) {
	c := startFilled(t, fastDirectory(t))
	c.disk.RemoveFile("snapshot")
	c.disk.RemoveLog(logName)
	c.answer()
	c.answer()
	if err := c.store.check(true); err != nil || c.store.MissingFile() != "" {
		t.Errorf("the check returns %v, and misses %q", err, c.store.MissingFile())
	}
}

func TestWatchWritesToAnIdleDisk(t *testing.T) {
	s := startFilled(t, fastDirectory(t)).store
	s.directory.lock.Close() // makes the watch's test write fail
	if err := s.check(true); err != nil {
		t.Errorf("a busy disk was tested: %v", err)
	}
	if err := s.check(true); !errors.Is(err, os.ErrClosed) {
		t.Errorf("the check of an idle disk returns %v", err)
	}
	if s.Stalled() {
		t.Error("the disk is stalled although the check has ended")
	}
	s.watch.began.Store(new(time.Now().Add(-stallTimeout)))
	if !s.Stalled() {
		t.Error("a check that hangs is not reported as a stall")
	}
}
