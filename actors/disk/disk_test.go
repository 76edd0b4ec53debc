package disk

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// This file holds the shared test helpers: a synchronous client, and functions that inspect, copy and damage the files
// of a log.

var us = Identity{Cluster: 0xaa, Node: 3}

const logName = "journal-1"

// A client uses one log of a store, and waits for the answer to each request.
type client struct {
	t       testing.TB
	store   *Store
	disk    actors.Disk
	answers chan actors.Message
}

// start opens the store in dir with the given segment size.
func start(t testing.TB, dir string, segmentBytes int) *client {
	t.Helper()
	s, err := Open(dir, us)
	if err != nil {
		t.Fatal(err)
	}
	s.directory.segmentBytes = segmentBytes
	t.Cleanup(func() { s.Close() }) // tests check the errors of failed logs themselves
	return newClient(t, s)
}

func newClient(t testing.TB, s *Store) *client {
	c := &client{t: t, store: s, answers: make(chan actors.Message, 1000)}
	c.disk = s.For(actors.Ref{Node: us.Node, Name: "journal"}, func(m actors.Message) { c.answers <- m })
	return c
}

func (c *client) answer() actors.Message {
	c.t.Helper()
	select {
	case m := <-c.answers:
		return m
	case <-time.After(30 * time.Second):
		c.t.Fatal("the disk does not answer")
		return nil
	}
}

func (c *client) open() actors.LogOpened {
	c.t.Helper()
	c.disk.OpenLog(logName)
	return c.answer().(actors.LogOpened)
}

// mustOpen opens the log and returns its records.
func (c *client) mustOpen() [][]byte {
	c.t.Helper()
	opened := c.open()
	if opened.Err != nil {
		c.t.Fatal(opened.Err)
	}
	return opened.Records
}

func (c *client) append(records ...string) {
	for _, r := range records {
		c.disk.AppendLog(logName, []byte(r))
	}
}

func (c *client) sync(mark uint64) error {
	c.t.Helper()
	c.disk.SyncLog(logName, mark)
	synced := c.answer().(actors.LogSynced)
	if synced.Mark != mark || synced.Log != logName {
		c.t.Fatalf("got %+v, want mark %d of %s", synced, mark, logName)
	}
	return synced.Err
}

func (c *client) mustSync() {
	c.t.Helper()
	if err := c.sync(1); err != nil {
		c.t.Fatal(err)
	}
}

func (c *client) mustClose() {
	c.t.Helper()
	if err := c.store.Close(); err != nil {
		c.t.Fatal(err)
	}
}

// fastDirectory returns a new directory, on a memory file system if there is one. Most tests damage files directly, and
// do not need real syncs.
func fastDirectory(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "understudy")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

func logDirectory(dir string) string { return filepath.Join(dir, logsDirectory, logName) }

func segmentPath(dir string, first uint64) string {
	return filepath.Join(logDirectory(dir), fmt.Sprintf("%020d", first))
}

// awaitFrames waits until the log's files hold n frames, because the log's goroutine writes records and seals
// asynchronously.
func awaitFrames(t testing.TB, dir string, n uint64) {
	t.Helper()
	var last uint64
	for range 10_000 {
		if last = countFrames(t, dir); last >= n {
			return
		}
		time.Sleep(time.Millisecond)
	}
	t.Fatalf("the log has %d frames, want %d", last, n)
}

func countFrames(t testing.TB, dir string) uint64 {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(logDirectory(dir), floorFile))
	if err != nil {
		t.Fatal(err)
	}
	f, ok := decodeFloor(b)
	if !ok {
		t.Fatalf("the floor %x is damaged", b)
	}
	segments, err := listSegments(logDirectory(dir))
	if err != nil {
		t.Fatal(err)
	}
	last := uint64(0)
	for _, s := range segments {
		last = scanSegment(read(t, s.path), f.salt, s.first).next - 1
	}
	return last
}

// crash returns a copy of a data directory in its current state, which is what a killed process would leave. It repeats
// the copy if the identity file changes meanwhile.
func crash(t testing.TB, dir string) string {
	t.Helper()
	to := fastDirectory(t)
	identity := func() []byte { return read(t, filepath.Join(dir, identityFile)) }
	for before := identity(); ; {
		remove(t, filepath.Join(to, logsDirectory))
		remove(t, filepath.Join(to, filesDirectory))
		copyLogs(t, filepath.Join(dir, logsDirectory), filepath.Join(to, logsDirectory))
		copyDirectory(t, filepath.Join(dir, filesDirectory), filepath.Join(to, filesDirectory))
		overwrite(t, filepath.Join(to, identityFile), before)
		after := identity()
		if bytes.Equal(before, after) {
			return to
		}
		before = after
	}
}

// copyLogs copies each log's floor file before its segments. Segments only grow, so the copied floor never exceeds
// them.
func copyLogs(t testing.TB, from, to string) {
	t.Helper()
	logs, err := os.ReadDir(from)
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range logs {
		from, to := filepath.Join(from, l.Name()), filepath.Join(to, l.Name())
		if err := os.MkdirAll(to, directoryMode); err != nil {
			t.Fatal(err)
		}
		copyFile(t, filepath.Join(from, floorFile), filepath.Join(to, floorFile))
		copyDirectory(t, from, to, floorFile)
	}
}

// copyDirectory copies the files of a directory, except for those in but.
func copyDirectory(t testing.TB, from, to string, but ...string) {
	t.Helper()
	if err := os.MkdirAll(to, directoryMode); err != nil {
		t.Fatal(err)
	}
	files, err := os.ReadDir(from)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
	for _, file := range files {
		if !slices.Contains(but, file.Name()) {
			copyFile(t, filepath.Join(from, file.Name()), filepath.Join(to, file.Name()))
		}
	}
}

// copyFile copies a file, unless it vanished.
func copyFile(t testing.TB, from, to string) {
	t.Helper()
	b, err := os.ReadFile(from)
	switch {
	case err == nil:
		overwrite(t, to, b)
	case !errors.Is(err, os.ErrNotExist):
		t.Fatal(err)
	}
}

func read(t testing.TB, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func overwrite(t testing.TB, path string, content []byte) {
	t.Helper()
	if err := os.WriteFile(path, content, fileMode); err != nil {
		t.Fatal(err)
	}
}

func remove(t testing.TB, path string) {
	t.Helper()
	if err := os.RemoveAll(path); err != nil {
		t.Fatal(err)
	}
}

// texts converts records to strings, for comparison.
func texts(records [][]byte) []string {
	var all []string
	for _, r := range records {
		all = append(all, string(r))
	}
	return all
}

// flipped returns a copy of b with one bit flipped in the byte at the given offset.
func flipped(b []byte, at int) []byte {
	b = bytes.Clone(b)
	b[at] ^= 1 << (at % 8)
	return b
}

func TestOpenCountsIncarnations(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new", "data") // Open also creates the parents
	var directory uint32
	for want := uint64(1); want <= 3; want++ {
		s, err := Open(dir, us)
		if err != nil {
			t.Fatal(err)
		}
		if want > 1 && s.Directory() != directory {
			t.Errorf("directory %08x became %08x", directory, s.Directory())
		}
		directory = s.Directory()
		if s.Incarnation() != want {
			t.Errorf("incarnation is %d, want %d", s.Incarnation(), want)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// A directory that replaces another restarts its incarnations at one. Its different ID keeps it from being mistaken for
// an old copy.
func TestDirectoryNumbersDiffer(t *testing.T) {
	numbers := map[uint32]bool{}
	for range 3 {
		s, err := Open(t.TempDir(), us)
		if err != nil {
			t.Fatal(err)
		}
		numbers[s.Directory()] = true
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if len(numbers) != 3 {
		t.Errorf("three directories have the numbers %v", numbers)
	}
}

// TestOpenRefuses checks that each error names the problem, the directory and the remedy.
func TestOpenRefuses(t *testing.T) {
	identity := func(dir string) string { return filepath.Join(dir, identityFile) }
	tests := []struct {
		name   string
		id     Identity
		damage func(t *testing.T, dir string)
		want   []string
	}{
		{"another cluster", Identity{Cluster: 0xbb, Node: 3}, func(*testing.T, string) {},
			[]string{"belongs to cluster 00000000000000aa, not to cluster 00000000000000bb", "Choose another directory"}},
		{"another node", Identity{Cluster: 0xaa, Node: 4}, func(*testing.T, string) {},
			[]string{"belongs to node 3 of this cluster, not to node 4", "Choose another directory"}},
		{"no cluster", Identity{Node: 3}, func(*testing.T, string) {},
			[]string{"must both be nonzero"}},
		{"a damaged identity", us, func(t *testing.T, dir string) { overwrite(t, identity(dir), []byte("?")) },
			[]string{"identity file", "is damaged", "Restore the file"}},
		{"another format", us, func(t *testing.T, dir string) {
			overwrite(t, identity(dir), bytes.Replace(read(t, identity(dir)), []byte("format 2"), []byte("format 1"), 1))
		}, []string{`begins with "understudy data directory, format 1"`, "Start the release that wrote it"}},
		{"a huge identity", us, func(t *testing.T, dir string) {
			if err := os.Truncate(identity(dir), 1<<40); err != nil {
				t.Fatal(err)
			}
		}, []string{"identity file", "is damaged"}},
		{"a lost identity", us, func(t *testing.T, dir string) { remove(t, identity(dir)) },
			[]string{"is not empty but has no file \"identity\"", `it contains "files"`, "Choose an empty directory"}},
		{"files of others", us, func(t *testing.T, dir string) {
			remove(t, dir)
			overwriteIn(t, dir, "photo.jpg")
		}, []string{"is not empty", "photo.jpg"}},
		{"an unreadable identity", us, func(t *testing.T, dir string) {
			remove(t, identity(dir))
			overwriteIn(t, identity(dir), "a file where a file should not be")
		}, []string{"identity", "is a directory"}},
		{"a file for a directory", us, func(t *testing.T, dir string) {
			remove(t, dir)
			overwrite(t, dir, nil)
		}, []string{"is a file, not a directory"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "data")
			s, err := Open(dir, us)
			if err != nil {
				t.Fatal(err)
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			test.damage(t, dir)
			s, err = Open(dir, test.id)
			if err == nil {
				s.Close()
				t.Fatal("Open succeeded")
			}
			for _, want := range append(test.want, dir) {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("the error is %q, want %q in it", err, want)
				}
			}
		})
	}
}

// A volume that holds only files of the operating system or of tools counts as empty, and those files are left
// untouched.
func TestOpenOnEmptyVolume(t *testing.T) {
	dir := t.TempDir()
	names := []string{".snapshot", "lost+found", ".Trash-0", "@eaDir", "System Volume Information"}
	for _, name := range names {
		if err := os.Mkdir(filepath.Join(dir, name), directoryMode); err != nil {
			t.Fatal(err)
		}
	}
	overwrite(t, filepath.Join(dir, ".gitkeep"), nil)
	for range 2 {
		s, err := Open(dir, us)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range append(names, ".gitkeep") {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			t.Error(err)
		}
	}
}

// overwriteIn creates dir and an empty file in it.
func overwriteIn(t *testing.T, dir, name string) {
	t.Helper()
	if err := os.MkdirAll(dir, directoryMode); err != nil {
		t.Fatal(err)
	}
	overwrite(t, filepath.Join(dir, name), nil)
}

func TestDamagedIdentity(t *testing.T) {
	b := label{Identity: us, incarnation: 12, logs: []listing{{"journal-1", 5}, {"journal-2", 6}}}.appendTo(nil)
	if l, ok := decodeLabel(b); !ok || l.Identity != us || l.incarnation != 12 || len(l.logs) != 2 {
		t.Fatalf("decoded %+v, %v", l, ok)
	}
	for at := range b {
		if l, ok := decodeLabel(flipped(b, at)); ok {
			t.Errorf("byte %d flipped decodes as %+v", at, l)
		}
		if l, ok := decodeLabel(b[:at]); ok {
			t.Errorf("the first %d bytes decode as %+v", at, l)
		}
	}
}

func TestDirectoryInUseIsRefused(t *testing.T) {
	dir := t.TempDir()
	first, err := Open(dir, us)
	if err != nil {
		t.Fatal(err)
	}
	_, err = Open(dir, us)
	if err == nil || !strings.Contains(err.Error(), "in use by another process (pid ") {
		t.Errorf("the second Open said %v", err)
	}
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	again, err := Open(dir, us)
	if err != nil {
		t.Fatalf("the lock outlived its holder: %v", err)
	}
	if again.Incarnation() != 2 {
		t.Errorf("incarnation is %d: the refused Open counted too", again.Incarnation())
	}
	if err := again.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestInterruptedFirstOpen(t *testing.T) {
	dir := t.TempDir()
	overwrite(t, filepath.Join(dir, lockFile), []byte("pid 1\n"))
	overwrite(t, filepath.Join(dir, identityFile+temporary), []byte("unders"))
	s, err := Open(dir, us)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestInvalidLogNames(t *testing.T) {
	c := start(t, t.TempDir(), segmentBytes)
	for _, name := range []string{"", "../x", "a/b", "UP", ".", strings.Repeat("a", 101)} {
		c.disk.OpenLog(name)
		opened := c.answer().(actors.LogOpened)
		if opened.Err == nil || opened.Log != name || !strings.Contains(opened.Err.Error(), "invalid log or file name") {
			t.Errorf("OpenLog(%q) answered %+v", name, opened)
		}
	}
}

func TestLogMustBeOpenedBeforeUse(t *testing.T) {
	c := start(t, t.TempDir(), segmentBytes)
	defer func() {
		if recover() == nil {
			t.Error("SyncLog of a log that was never opened did not panic")
		}
	}()
	c.disk.SyncLog(logName, 1)
}

func TestLogAfterClose(t *testing.T) {
	c := start(t, t.TempDir(), segmentBytes)
	c.mustOpen()
	c.mustClose()
	c.append("late")
	if err := c.sync(1); err == nil || !strings.Contains(err.Error(), "closed") {
		t.Errorf("SyncLog after Close answered %v", err)
	}
	if opened := c.open(); opened.Err == nil || !strings.Contains(opened.Err.Error(), "closed") {
		t.Errorf("OpenLog after Close answered %v", opened.Err)
	}
	if err := c.store.Close(); err == nil {
		t.Error("Close twice succeeded")
	}
}

// stride is the step of the tests that sweep over many cases, such as every byte of a file. With -short they take a sample.
// The sample is enough for the race detector, because all cases use the same goroutines.
func stride() int {
	if testing.Short() {
		return 7
	}
	return 1
}
