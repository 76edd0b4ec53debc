package disk

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/understudy-kv/understudy/actors"
)

const fileName = "snapshot-1-2-3"

// write writes a piece of a file.
func (c *client) write(file, piece string) actors.FileWritten {
	c.t.Helper()
	c.disk.WriteFile(file, []byte(piece))
	return c.answer().(actors.FileWritten)
}

func (c *client) seal(file string) actors.FileSealed {
	c.t.Helper()
	c.disk.SealFile(file)
	return c.answer().(actors.FileSealed)
}

func (c *client) read(file string, piece int) actors.FileRead {
	c.t.Helper()
	c.disk.ReadFile(file, piece)
	return c.answer().(actors.FileRead)
}

func (c *client) removeFile(file string) error {
	c.t.Helper()
	c.disk.RemoveFile(file)
	return c.answer().(actors.FileRemoved).Err
}

func (c *client) listFiles() []string {
	c.t.Helper()
	c.disk.ListFiles()
	listed := c.answer().(actors.FilesListed)
	if listed.Err != nil {
		c.t.Fatal(listed.Err)
	}
	return listed.Files
}

// storeFile writes and seals a file.
func (c *client) storeFile(file string, pieces ...string) {
	c.t.Helper()
	for _, piece := range pieces {
		if written := c.write(file, piece); written.Err != nil {
			c.t.Fatal(written.Err)
		}
	}
	if sealed := c.seal(file); sealed.Err != nil || sealed.Pieces != len(pieces) {
		c.t.Fatalf("sealed %+v", sealed)
	}
}

func filePath(dir, name string) string { return filepath.Join(dir, filesDirectory, name) }

// withSealedFile returns a client whose store has one sealed file, and that file's bytes on disk.
func withSealedFile(t *testing.T, pieces ...string) (*client, []byte) {
	t.Helper()
	c := start(t, fastDirectory(t), segmentBytes)
	c.storeFile(fileName, pieces...)
	return c, read(t, filePath(c.store.directory.path, fileName))
}

var threePieces = []string{"one", "a second piece", "3"}

func TestFileEncoding(t *testing.T) {
	x := index{salt: 0x1122334455667788}
	x.add([]byte("one"))
	x.add([]byte("two!"))
	got := x.appendTo([]byte("onetwo!"), "snapshot-1")
	want := []byte{
		'o', 'n', 'e', 't', 'w', 'o', '!',
		3, 0, 0, 0, 0x12, 0xd5, 0xaa, 0xd2,
		4, 0, 0, 0, 0x74, 0xee, 0x8c, 0x6a,
		'u', 's', 'f', 'i', 'l', 'e', '0', '1',
		0x88, 0x77, 0x66, 0x55, 0x44, 0x33, 0x22, 0x11,
		2, 0, 0, 0,
		0x7e, 0xdb, 0x67, 0xfd,
	}
	if !bytes.Equal(got, want) {
		t.Errorf("file is\n%#v, want\n%#v", got, want)
	}
}

// TestFlippedBytesOfFile flips each byte in turn. Each piece must either read correctly or be reported as corrupt, and
// damage to one piece must not affect the others.
func TestFlippedBytesOfFile(t *testing.T) {
	c, content := withSealedFile(t, threePieces...)
	ends := []int{3, 17, 18}
	for at := range content {
		overwrite(t, filePath(c.store.directory.path, fileName), flipped(content, at))
		c.store.directory.Files.forget(fileName)
		hit := slices.IndexFunc(ends, func(end int) bool { return at < end })
		for i, want := range threePieces {
			got := c.read(fileName, i)
			damaged := hit == i || hit < 0
			if damaged && (!errors.Is(got.Err, actors.ErrCorrupt) || got.Data != nil) {
				t.Errorf("byte %d flipped: piece %d reads as %q, %v", at, i, got.Data, got.Err)
			}
			if !damaged && (got.Err != nil || string(got.Data) != want || got.Pieces != 3) {
				t.Errorf("byte %d flipped: piece %d reads as %q of %d, %v", at, i, got.Data, got.Pieces, got.Err)
			}
		}
	}
}

// forget closes the cached handle of a file, as if it had been evicted.
func (f *Files) forget(name string) {
	f.reading.Lock()
	defer f.reading.Unlock()
	f.open.drop(name)
}

func TestTruncatedFile(t *testing.T) {
	c, content := withSealedFile(t, threePieces...)
	for size := range content {
		overwrite(t, filePath(c.store.directory.path, fileName), content[:size])
		c.store.directory.Files.forget(fileName)
		if got := c.read(fileName, 0); !errors.Is(got.Err, actors.ErrCorrupt) {
			t.Errorf("the first %d bytes read as %q, %v", size, got.Data, got.Err)
		}
	}
	overwrite(t, filePath(c.store.directory.path, fileName), append([]byte{0}, content...))
	c.store.directory.Files.forget(fileName)
	if got := c.read(fileName, 0); !errors.Is(got.Err, actors.ErrCorrupt) {
		t.Errorf("with a byte before it the file reads as %q, %v", got.Data, got.Err)
	}
}

// TestMisplacedPieces checks that intact data is rejected at the wrong position or in the wrong file.
func TestMisplacedPieces(t *testing.T) {
	c, content := withSealedFile(t, "aaaa", "bbbb")
	dir := c.store.directory.path
	c.storeFile("other", "aaaa", "bbbb")
	overwrite(t, filePath(dir, "swapped"), slices.Concat(content[4:8], content[:4], content[8:]))
	overwrite(t, filePath(dir, "renamed"), content)
	overwrite(t, filePath(dir, fileName), slices.Concat([]byte("bbbb"), content[4:]))
	other := read(t, filePath(dir, "other"))
	overwrite(t, filePath(dir, "other"), slices.Concat(other[:8], content[8:16], other[16:]))
	for _, name := range []string{"swapped", "renamed", fileName, "other"} {
		c.store.directory.Files.forget(name)
		if got := c.read(name, 0); !errors.Is(got.Err, actors.ErrCorrupt) {
			t.Errorf("%s reads as %q, %v", name, got.Data, got.Err)
		}
	}
}

func TestInvalidIndex(t *testing.T) {
	c := start(t, fastDirectory(t), segmentBytes)
	long := index{entries: []entry{{length: actors.MaxPieceBytes + 1}}, size: actors.MaxPieceBytes + 1}
	empty := index{entries: []entry{{}}}
	many := (&index{}).appendTo(nil, fileName)
	copy(many[16:], []byte{0xff, 0xff, 0xff, 0xff})
	for name, content := range map[string][]byte{
		"long piece":  long.appendTo(make([]byte, long.size), fileName),
		"empty piece": empty.appendTo(nil, fileName),
		"too many":    many,
		"no piece":    append([]byte("x"), (&index{}).appendTo(nil, fileName)...),
	} {
		overwrite(t, filePath(c.store.directory.path, fileName), content)
		c.store.directory.Files.forget(fileName)
		if got := c.read(fileName, 0); !errors.Is(got.Err, actors.ErrCorrupt) {
			t.Errorf("%s: read %d bytes, %v", name, len(got.Data), got.Err)
		}
	}
}

func FuzzDecodeIndex(f *testing.F) {
	x := index{salt: 7}
	f.Add(x.appendTo(nil, fileName))
	x.add([]byte("one"))
	x.add([]byte("two"))
	f.Add(x.appendTo(nil, fileName))
	f.Fuzz(func(t *testing.T, b []byte) {
		if x, ok := decodeIndex(b, fileName); ok && !bytes.Equal(x.appendTo(nil, fileName), b) {
			t.Errorf("%x decodes as %+v", b, x)
		}
	})
}

func TestUnsealedFilesAreRemovedAfterCrash(t *testing.T) {
	c, _ := withSealedFile(t, "one")
	c.write("draft", "piece")
	dir := crash(t, c.store.directory.path)
	if _, err := os.Stat(filePath(dir, "draft"+temporary)); err != nil {
		t.Fatal(err)
	}
	next := start(t, dir, segmentBytes)
	left, err := os.ReadDir(filepath.Join(dir, filesDirectory))
	if err != nil || len(left) != 1 || !slices.Equal(next.listFiles(), []string{fileName}) {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

func TestForeignFilesAreNotListed(t *testing.T) {
	c, content := withSealedFile(t, "one")
	overwriteIn(t, filePath(c.store.directory.path, "directory"), "x")
	overwrite(t, filePath(c.store.directory.path, "UPPER"), content)
	if got := c.listFiles(); !slices.Equal(got, []string{fileName}) {
		t.Errorf("the files are %q", got)
	}
}

func TestOpenHandlesAreBounded(t *testing.T) {
	c := start(t, fastDirectory(t), segmentBytes)
	name := func(i int) string { return fmt.Sprintf("file-%d", i) }
	for i := range 3 * openHandles {
		c.storeFile(name(i), name(i))
	}
	for i := range 3 * openHandles {
		if got := c.read(name(i), 0); string(got.Data) != name(i) {
			t.Errorf("%s reads as %q, %v", name(i), got.Data, got.Err)
		}
	}
	if got := c.openFiles(); len(got) != openHandles || got[0] != name(2*openHandles) {
		t.Errorf("the open files are %q, want the last %d", got, openHandles)
	}
	c.read(name(2*openHandles), 0) // makes it the most recently used file
	c.read(name(0), 0)
	if got := c.openFiles(); slices.Contains(got, name(2*openHandles+1)) || !slices.Contains(got, name(2*openHandles)) {
		t.Errorf("the open files are %q, want the least recently used one evicted", got)
	}
}

// openFiles returns the names of the files that are open for reading.
func (c *client) openFiles() (names []string) {
	f := c.store.directory.Files
	f.reading.Lock()
	defer f.reading.Unlock()
	for _, h := range f.open {
		names = append(names, h.name)
	}
	return names
}

func TestRemovedFileIsClosed(t *testing.T) {
	c, _ := withSealedFile(t, "one")
	c.read(fileName, 0)
	if err := c.removeFile(fileName); err != nil || len(c.openFiles()) != 0 {
		t.Errorf("removed with %v; the open files are %q", err, c.openFiles())
	}
}

func TestLostFileIsNotRead(t *testing.T) {
	c, content := withSealedFile(t, "one")
	c.read(fileName, 0)
	remove(t, filePath(c.store.directory.path, fileName))
	if got := c.read(fileName, 0); !errors.Is(got.Err, actors.ErrNoFile) {
		t.Errorf("a lost file reads as %q, %v", got.Data, got.Err)
	}
	overwrite(t, filePath(c.store.directory.path, fileName), content)
	if got := c.read(fileName, 0); string(got.Data) != "one" {
		t.Errorf("a file that came back reads as %q, %v", got.Data, got.Err)
	}
}

func TestShortenedFileIsCorrupt(t *testing.T) {
	c, content := withSealedFile(t, threePieces...)
	c.read(fileName, 0)
	if err := os.Truncate(filePath(c.store.directory.path, fileName), 10); err != nil {
		t.Fatal(err)
	}
	if got := c.read(fileName, 1); !errors.Is(got.Err, actors.ErrCorrupt) {
		t.Errorf("a piece that was cut reads as %q, %v", got.Data, got.Err)
	}
	if got := c.read(fileName, 0); string(got.Data) != "one" {
		t.Errorf("a piece that is there, of a file of %d bytes, reads as %q, %v", len(content), got.Data, got.Err)
	}
}

func TestInvalidFileNames(t *testing.T) {
	c := start(t, fastDirectory(t), segmentBytes)
	for _, name := range []string{"", "../identity", "a/b", ".", "x.tmp"} {
		written, sealed, got := c.write(name, "x"), c.seal(name), c.read(name, 0)
		if err := c.removeFile(name); written.Err == nil || sealed.Err == nil || got.Err == nil || err == nil {
			t.Errorf("%q: %v, %v, %v, %v", name, written.Err, sealed.Err, got.Err, err)
		}
	}
}

func TestPieceSizes(t *testing.T) {
	c := start(t, fastDirectory(t), segmentBytes)
	for _, size := range []int{0, actors.MaxPieceBytes + 1} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("a piece of %d bytes was accepted", size)
				}
			}()
			c.disk.WriteFile(fileName, make([]byte, size))
		}()
	}
}

func TestFilesAfterClose(t *testing.T) {
	c, _ := withSealedFile(t, "one")
	c.write("draft", "piece")
	c.mustClose()
	written, sealed, got := c.write("x", "x"), c.seal("draft"), c.read(fileName, 0)
	c.disk.ListFiles()
	listed := c.answer().(actors.FilesListed)
	for _, err := range []error{written.Err, sealed.Err, got.Err, c.removeFile(fileName), listed.Err} {
		if !errors.Is(err, errClosed) {
			t.Errorf("after Close: %v", err)
		}
	}
	if _, err := os.Stat(filePath(c.store.directory.path, "draft"+temporary)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("Close left a draft: %v", err)
	}
}

// A faultyVolume is an [OS] volume that can fail one operation, or block syncs, on the paths that contain word.
type faultyVolume struct {
	OS
	mu    sync.Mutex
	word  string
	after int           // how many matching operations succeed before one fails; -1 if none fails
	gate  chan struct{} // if not nil, each matching file sync blocks until it receives from gate
}

func (v *faultyVolume) fails(path string) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.after < 0 || !strings.Contains(path, v.word) {
		return nil
	}
	v.after--
	if v.after < 0 {
		return errDisk
	}
	return nil
}

// fail lets n operations on paths that contain word succeed, and makes the next one fail.
func (v *faultyVolume) fail(word string, n int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.word, v.after = word, n
}

// spent reports whether the failure has happened.
func (v *faultyVolume) spent() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.after < 0
}

func (v *faultyVolume) Create(path string) (File, error) {
	if err := v.fails(path); err != nil {
		return nil, err
	}
	out, err := v.OS.Create(path)
	return &faultyOutput{out, v, path}, err
}

func (v *faultyVolume) Mkdir(path string) error {
	return errors.Join(v.fails(path), v.OS.Mkdir(path))
}

func (v *faultyVolume) Rename(from, to string) error {
	if err := v.fails(to); err != nil {
		return err
	}
	return v.OS.Rename(from, to)
}

func (v *faultyVolume) RemoveAll(path string) error {
	if err := v.fails(path); err != nil {
		return err
	}
	return v.OS.RemoveAll(path)
}

func (v *faultyVolume) SyncDirectory(path string) error {
	return errors.Join(v.fails(path), v.OS.SyncDirectory(path))
}

type faultyOutput struct {
	File
	volume *faultyVolume
	path   string
}

func (o *faultyOutput) Write(b []byte) (int, error) {
	if err := o.volume.fails(o.path); err != nil {
		n, _ := o.File.Write(b[:len(b)/2])
		return n, err
	}
	return o.File.Write(b)
}

func (o *faultyOutput) Sync() error {
	if gate := o.volume.gate; gate != nil && strings.Contains(o.path, o.volume.word) {
		<-gate
	}
	return errors.Join(o.volume.fails(o.path), o.File.Sync())
}

func (o *faultyOutput) Close() error {
	return errors.Join(o.volume.fails(o.path), o.File.Close())
}

// onFaultyVolume opens a store on a volume that can be made to fail.
func onFaultyVolume(t *testing.T) (*client, *faultyVolume) {
	t.Helper()
	v := &faultyVolume{after: -1}
	d, err := OpenDirectory(v, fastDirectory(t), us, segmentBytes)
	if err != nil {
		t.Fatal(err)
	}
	s := NewStore(d)
	t.Cleanup(func() { s.Close() }) // tests check the errors of failed logs themselves
	return newClient(t, s), v
}

// TestFailedFileLeavesOthersAlone fails each operation of writing and sealing a file, one at a time.
func TestFailedFileLeavesOthersAlone(t *testing.T) {
	for n := 0; ; n++ {
		c, v := onFaultyVolume(t)
		c.mustOpen()
		c.storeFile("other", threePieces...)
		v.fail(filesDirectory, n)
		var failed []error
		for _, piece := range threePieces {
			failed = append(failed, c.write(fileName, piece).Err)
		}
		failed = append(failed, c.seal(fileName).Err)
		if !v.spent() {
			if n < 8 {
				t.Errorf("only %d operations make a file", n)
			}
			return
		}
		first := slices.IndexFunc(failed, func(err error) bool { return err != nil })
		if first < 0 || slices.ContainsFunc(failed[first:], func(err error) bool { return !errors.Is(err, errDisk) }) {
			t.Errorf("operation %d failed, and the answers were %v", n, failed)
		}
		wantFileOrNothing(t, c)
		if err := c.removeFile(fileName); err != nil {
			t.Errorf("operation %d: removed with %v", n, err)
		}
		c.storeFile(fileName, "again")
		c.append("the log goes on")
		c.mustSync()
		if got := c.read("other", 1); string(got.Data) != threePieces[1] {
			t.Errorf("operation %d: another file reads as %q, %v", n, got.Data, got.Err)
		}
	}
}

// wantFileOrNothing checks that the file is either complete or absent, both now and after a crash.
func wantFileOrNothing(t *testing.T, c *client) {
	t.Helper()
	for _, c := range []*client{c, start(t, crash(t, c.store.directory.path), segmentBytes)} {
		for i, want := range threePieces {
			got := c.read(fileName, i)
			if there := got.Err == nil && string(got.Data) == want; !there && !errors.Is(got.Err, actors.ErrNoFile) {
				t.Errorf("piece %d reads as %q, %v", i, got.Data, got.Err)
			}
		}
	}
}

func TestRepeatFailedRemovalOfFile(t *testing.T) {
	for n := range 2 {
		c, v := onFaultyVolume(t)
		c.storeFile(fileName, "one")
		v.fail(filesDirectory, n)
		if err := c.removeFile(fileName); !errors.Is(err, errDisk) {
			t.Errorf("the removal answered %v", err)
		}
		if err := c.removeFile(fileName); err != nil {
			t.Errorf("the second removal answered %v", err)
		}
		if got := c.read(fileName, 0); !errors.Is(got.Err, actors.ErrNoFile) {
			t.Errorf("a removed file reads as %q, %v", got.Data, got.Err)
		}
	}
}

// TestSlowFileDelaysNoLog uses a log while the sync of a file is blocked.
func TestSlowFileDelaysNoLog(t *testing.T) {
	c, v := onFaultyVolume(t)
	c.storeFile("other", "one")
	c.mustOpen()
	v.fail(fileName, -1)
	v.gate = make(chan struct{})
	c.write(fileName, "piece")
	c.disk.SealFile(fileName)
	for range 10 {
		c.append("record")
		c.mustSync()
		if got := c.read("other", 0); string(got.Data) != "one" {
			t.Errorf("read %q, %v", got.Data, got.Err)
		}
	}
	close(v.gate)
	if sealed := c.answer().(actors.FileSealed); sealed.Err != nil {
		t.Error(sealed.Err)
	}
}

// TestLargeFileIsSyncedInParts counts the syncs with a gate that has one token for each expected sync.
func TestLargeFileIsSyncedInParts(t *testing.T) {
	c, v := onFaultyVolume(t)
	v.fail(fileName, -1)
	const syncs = 3
	v.gate = make(chan struct{}, syncs)
	for range syncs {
		v.gate <- struct{}{}
	}
	piece := string(make([]byte, actors.MaxPieceBytes))
	for range syncs * behindBytes / actors.MaxPieceBytes {
		if written := c.write(fileName, piece); written.Err != nil {
			t.Fatal(written.Err)
		}
	}
	if len(v.gate) != 0 {
		t.Errorf("%d syncs of %d were left over", len(v.gate), syncs)
	}
	close(v.gate) // lets the seal's sync pass
	c.seal(fileName)
}

// TestFailedRemovalOfLogIsFinal fails each operation of removing a log, one at a time. After the directory is reopened,
// the log must be either intact or gone.
func TestFailedRemovalOfLogIsFinal(t *testing.T) {
	for n := 0; ; n++ {
		c, v := onFaultyVolume(t)
		c.mustOpen()
		c.append("one")
		c.mustSync()
		awaitFrames(t, c.store.directory.path, 2)
		v.fail("", n)
		err := c.removeLog()
		if !v.spent() {
			if err != nil || n < 6 {
				t.Errorf("%d operations removed a log, with %v", n, err)
			}
			return
		}
		if !errors.Is(err, errDisk) {
			t.Errorf("operation %d failed, and the removal answered %v", n, err)
		}
		if opened := c.open(); !errors.Is(opened.Err, errDisk) {
			t.Errorf("operation %d failed, and then the log opened with %v", n, opened.Err)
		}
		next := start(t, crash(t, c.store.directory.path), segmentBytes)
		listed := len(next.listLogs()) > 0
		if got := texts(next.mustOpen()); listed != slices.Equal(got, []string{"one"}) || (!listed && len(got) != 0) {
			t.Errorf("operation %d failed; then the log, listed: %v, held %q", n, listed, got)
		}
	}
}

func (c *client) removeLog() error {
	c.t.Helper()
	c.disk.RemoveLog(logName)
	return c.answer().(actors.LogRemoved).Err
}

func (c *client) listLogs() []string {
	c.t.Helper()
	c.disk.ListLogs()
	return c.answer().(actors.LogsListed).Logs
}

func TestRemoveLog(t *testing.T) {
	c := start(t, fastDirectory(t), segmentBytes)
	for range 3 {
		c.mustOpen()
		c.append("one")
		c.mustSync()
		if err := c.removeLog(); err != nil {
			t.Fatal(err)
		}
	}
	if left, err := filepath.Glob(filepath.Join(c.store.directory.path, logsDirectory, "*")); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	if got := texts(c.mustOpen()); len(got) != 0 {
		t.Errorf("the log holds %q", got)
	}
}

// TestRequestsAfterRemoveLog repeatedly appends, syncs, removes and reopens a log without waiting for the answers.
func TestRequestsAfterRemoveLog(t *testing.T) {
	c := start(t, fastDirectory(t), segmentBytes)
	c.mustOpen()
	const rounds = 20
	for range rounds {
		c.append("one")
		c.disk.SyncLog(logName, 1)
		c.disk.RemoveLog(logName)
		c.disk.OpenLog(logName)
	}
	for range rounds {
		synced, removed, opened := c.answer().(actors.LogSynced), c.answer().(actors.LogRemoved), c.answer().(actors.LogOpened)
		if err := errors.Join(synced.Err, removed.Err, opened.Err); err != nil || len(opened.Records) != 0 {
			t.Errorf("opened with %d records, %v", len(opened.Records), err)
		}
	}
	c.mustClose()
	if next := start(t, c.store.directory.path, segmentBytes); !slices.Equal(next.listLogs(), []string{logName}) {
		t.Errorf("the logs are %q", next.listLogs())
	}
}

func TestUnlistedLogsAreRemoved(t *testing.T) {
	dir := newSpecimen(t).dir
	overwrite(t, filepath.Join(dir, identityFile), label{Identity: us, incarnation: 1}.appendTo(nil))
	c := start(t, dir, segmentBytes)
	if left, err := filepath.Glob(filepath.Join(dir, logsDirectory, "*")); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	if got := c.mustOpen(); len(got) != 0 {
		t.Errorf("a new log holds %q", got)
	}
}
