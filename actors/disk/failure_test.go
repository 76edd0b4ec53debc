package disk

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tidwall/wal"

	"github.com/understudy-kv/understudy/actors"
)

var errDisk = errors.New("input/output error")

// A faultyLog is a Volume and WAL whose writes and syncs can be made to fail or block.
type faultyLog struct {
	OS
	WAL
	dir string

	writes, syncs, closes atomic.Int64
	failures              atomic.Int64 // failed writes and syncs

	// failWrite makes writes fail after this many of their bytes have reached the file. -1 disables that.
	failWrite atomic.Int64
	failSync  atomic.Bool
	failOpen  bool
	gate      chan struct{} // if not nil, each sync blocks until it receives from gate
	syncing   chan struct{} // each gated sync first sends on syncing
}

// faulty installs a faultyLog in the store of c, and returns it.
func faulty(c *client) *faultyLog {
	f := &faultyLog{}
	f.failWrite.Store(-1)
	c.store.directory.volume = f
	return f
}

func (f *faultyLog) OpenSegment(path string) (Segment, error) {
	if f.failOpen {
		return nil, errDisk
	}
	s, err := f.OS.OpenSegment(path)
	return faultySegment{s, f}, err
}

type faultySegment struct {
	Segment
	log *faultyLog
}

func (s faultySegment) SyncData() error {
	if s.log.failSync.Load() {
		return errDisk
	}
	return s.Segment.SyncData()
}

func (f *faultyLog) WrapWAL(w WAL, dir string) (WAL, error) {
	f.WAL, f.dir = w, dir
	return f, nil
}

func (f *faultyLog) WriteBatch(b *wal.Batch) error {
	f.writes.Add(1)
	keep := f.failWrite.Load()
	if keep < 0 {
		return f.WAL.WriteBatch(b)
	}
	f.failures.Add(1)
	first := filepath.Join(f.dir, segmentName(1))
	before, err := os.Stat(first)
	if err != nil {
		return err
	}
	return errors.Join(errDisk, f.WAL.WriteBatch(b), os.Truncate(first, before.Size()+keep))
}

func (f *faultyLog) Sync() error {
	f.syncs.Add(1)
	if f.gate != nil {
		f.syncing <- struct{}{}
		<-f.gate
	}
	if f.failSync.Load() {
		f.failures.Add(1)
		return errDisk
	}
	return f.WAL.Sync()
}

func (f *faultyLog) Close() error {
	f.closes.Add(1)
	return f.WAL.Close()
}

// wantDead checks that each request to the log fails with cause, that the failed operation was not
// repeated, and that the log no longer changes the files.
func wantDead(t *testing.T, c *client, f *faultyLog, cause error) {
	t.Helper()
	if n := f.failures.Load(); n > 1 {
		t.Errorf("the failed operation was tried %d times", n)
	}
	f.failWrite.Store(-1)
	f.failSync.Store(false)
	writes, syncs := f.writes.Load(), f.syncs.Load()
	before := read(t, segmentPath(c.store.directory.path, 1))
	for range 3 {
		c.append("after the failure")
		if err := c.sync(2); !errors.Is(err, cause) {
			t.Errorf("a sync after the failure answered %v, want %v", err, cause)
		}
	}
	if opened := c.open(); !errors.Is(opened.Err, cause) {
		t.Errorf("opening after the failure answered %v, want %v", opened.Err, cause)
	}
	if err := c.store.Close(); !errors.Is(err, cause) {
		t.Errorf("Close returned %v, want %v", err, cause)
	}
	if w, s, n := f.writes.Load()-writes, f.syncs.Load()-syncs, f.closes.Load(); w+s+n > 0 {
		t.Errorf("after the failure the segment was written %d times, synced %d times and closed %d times", w, s, n)
	}
	if !slices.Equal(before, read(t, segmentPath(c.store.directory.path, 1))) {
		t.Error("the file changed after the failure")
	}
}

func TestFailedSyncIsFinal(t *testing.T) {
	c := start(t, fastDirectory(t), segmentBytes)
	f := faulty(c)
	c.mustOpen()
	c.append("one")
	c.mustSync()
	f.failSync.Store(true)
	c.append("two")
	err := c.sync(1)
	if !errors.Is(err, errDisk) || !strings.Contains(err.Error(), c.store.directory.path) || !strings.Contains(err.Error(), logName) {
		t.Errorf("the failed sync answered %v", err)
	}
	wantDead(t, c, f, errDisk)
	got := texts(start(t, c.store.directory.path, segmentBytes).mustOpen())
	if !slices.Equal(got, []string{"one", "two"}) && !slices.Equal(got, []string{"one"}) {
		t.Errorf("the log holds %q", got)
	}
}

// TestShortWriteIsFinal fails a write after each number of its bytes.
func TestShortWriteIsFinal(t *testing.T) {
	whole := entrySize(frameHeader+len("two")) + entrySize(frameHeader+len("three"))
	for keep := range whole {
		c := start(t, fastDirectory(t), segmentBytes)
		f := faulty(c)
		c.mustOpen()
		c.append("one")
		c.mustSync()
		awaitFrames(t, c.store.directory.path, 2)
		f.failWrite.Store(int64(keep))
		c.append("two", "three")
		if err := c.sync(1); !errors.Is(err, errDisk) {
			t.Fatalf("the short write of %d bytes answered %v", keep, err)
		}
		wantDead(t, c, f, errDisk)
		next := start(t, c.store.directory.path, segmentBytes)
		got := texts(next.mustOpen())
		if all := []string{"one", "two", "three"}; len(got) < 1 || len(got) > 2 || !slices.Equal(got, all[:len(got)]) {
			t.Errorf("after a short write of %d bytes the log holds %q", keep, got)
		}
		next.append("again")
		next.mustSync()
		next.mustClose()
	}
}

func TestFailedFloorIsFinal(t *testing.T) {
	c := start(t, fastDirectory(t), segmentBytes)
	f := faulty(c)
	c.mustOpen()
	// A directory with the name of the temporary file makes the first floor fail.
	obstacle := filepath.Join(logDirectory(c.store.directory.path), floorFile+temporary)
	if err := os.Mkdir(obstacle, directoryMode); err != nil {
		t.Fatal(err)
	}
	c.append("one")
	err := c.sync(1)
	if err == nil {
		t.Fatal("a sync was answered although the floor could not be raised")
	}
	remove(t, obstacle)
	wantDead(t, c, f, errors.Unwrap(err))
}

func TestFailedSealIsFinal(t *testing.T) {
	c := start(t, fastDirectory(t), segmentBytes)
	f := faulty(c)
	f.gate, f.syncing = make(chan struct{}), make(chan struct{}, 1)
	c.mustOpen()
	c.append("one")
	c.disk.SyncLog(logName, 1)
	<-f.syncing
	f.failWrite.Store(3)
	close(f.gate)
	if synced := c.answer().(actors.LogSynced); synced.Err != nil {
		t.Fatal(synced.Err)
	}
	for f.writes.Load() < 2 {
		time.Sleep(time.Millisecond) // the log's goroutine writes the seal when it is idle
	}
	c.append("two")
	if err := c.sync(2); !errors.Is(err, errDisk) {
		t.Errorf("a sync after the failed seal answered %v", err)
	}
	f.gate = nil
	wantDead(t, c, f, errDisk)
	if got := texts(start(t, c.store.directory.path, segmentBytes).mustOpen()); !slices.Equal(got, []string{"one"}) {
		t.Errorf("the log holds %q", got)
	}
}

func TestFailedOpenIsFinal(t *testing.T) {
	c := start(t, fastDirectory(t), segmentBytes)
	faulty(c).failOpen = true
	if opened := c.open(); !errors.Is(opened.Err, errDisk) {
		t.Errorf("opened with %v", opened.Err)
	}
	c.store.directory.volume = OS{}
	if opened := c.open(); !errors.Is(opened.Err, errDisk) {
		t.Errorf("opened again with %v", opened.Err)
	}
	c.append("one")
	if err := c.sync(1); !errors.Is(err, errDisk) {
		t.Errorf("a sync answered %v", err)
	}
}

func TestWALThatDisagreesIsRefused(t *testing.T) {
	c := start(t, fastDirectory(t), segmentBytes)
	c.mustOpen()
	c.append("one", "two")
	c.mustClose()
	dir := logDirectory(c.store.directory.path)
	if _, err := newWriter(OS{}, dir, &recovered{floor: floor{number: 1}}, segmentBytes); err == nil {
		t.Error("newWriter accepted a wal that disagrees with recovery")
	}
}

func TestTooLargeRecordFailsTheLog(t *testing.T) {
	c := start(t, fastDirectory(t), segmentBytes)
	c.mustOpen()
	c.disk.AppendLog(logName, make([]byte, MaxRecordBytes+1))
	if err := c.sync(1); err == nil || !strings.Contains(err.Error(), "bytes exceeds the limit") {
		t.Errorf("the sync answered %v", err)
	}
}

// TestSyncsDuringASyncShareTheNext checks that 20 sync requests cause only two syncs of the segment.
func TestSyncsDuringASyncShareTheNext(t *testing.T) {
	c := start(t, fastDirectory(t), segmentBytes)
	f := faulty(c)
	f.gate, f.syncing = make(chan struct{}), make(chan struct{}, 10)
	c.mustOpen()
	c.append("one")
	c.disk.SyncLog(logName, 1)
	<-f.syncing // the first sync is running
	for mark := uint64(2); mark <= 20; mark++ {
		c.append("more")
		c.disk.SyncLog(logName, mark)
	}
	close(f.gate)
	for mark := uint64(1); mark <= 20; mark++ {
		if synced := c.answer().(actors.LogSynced); synced.Mark != mark || synced.Err != nil {
			t.Errorf("got %+v, want mark %d", synced, mark)
		}
	}
	if n := f.syncs.Load(); n != 2 {
		t.Errorf("the segment was synced %d times, want 2", n)
	}
}

// TestFloorReachesIntoEverySegment checks that when a sync is answered, the floor covers every segment with synced
// frames. The segment's directory entry is then durable, and its loss would be detected.
func TestFloorReachesIntoEverySegment(t *testing.T) {
	s, err := Open(fastDirectory(t), us)
	if err != nil {
		t.Fatal(err)
	}
	s.directory.segmentBytes = 200
	defer s.Close()
	done := make(chan struct{}, 1)
	disk := s.For(actors.Ref{}, func(m actors.Message) {
		if _, synced := m.(actors.LogSynced); synced { // runs on the log's goroutine
			checkFloor(t, s.logs[logName].log)
		}
		done <- struct{}{}
	})
	disk.OpenLog(logName)
	<-done
	for i := range 60 {
		for range i % 7 {
			disk.AppendLog(logName, make([]byte, i))
		}
		disk.SyncLog(logName, 1)
		<-done
	}
}

// checkFloor checks that the floor covers at least the first frame of each segment that has a synced frame.
func checkFloor(t *testing.T, l *Log) {
	if l.err != nil {
		t.Error(l.err)
		return
	}
	all, err := listSegments(l.path)
	if err != nil {
		t.Error(err)
	}
	f, ok := decodeFloor(read(t, filepath.Join(l.path, floorFile)))
	for _, s := range all {
		if synced := l.writer.synced; s.first <= synced && (!ok || f.number < s.first) {
			t.Errorf("frame %d is synced, but the floor is %d and a segment begins with %d", synced, f.number, s.first)
		}
	}
}
