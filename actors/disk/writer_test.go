package disk

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tidwall/wal"

	"github.com/understudy-kv/understudy/actors"
)

func TestLargestRecordReturns(t *testing.T) {
	if testing.Short() {
		t.Skip("writes 64 MiB a few times over")
	}
	dir := fastDirectory(t)
	c := start(t, dir, segmentBytes)
	c.mustOpen()
	large := bytes.Repeat([]byte("understudy"), MaxRecordBytes/10+1)[:MaxRecordBytes]
	c.append("before")
	c.disk.AppendLog(logName, large)
	c.append("behind")
	c.mustSync()
	c.mustClose()
	got := start(t, dir, segmentBytes).mustOpen()
	if len(got) != 3 || string(got[0]) != "before" || !bytes.Equal(got[1], large) || string(got[2]) != "behind" {
		t.Errorf("the log holds %d records, want a large one between two small ones", len(got))
	}
}

// TestLargeRoundIsWrittenInParts queues more records in one round than fit in a batch.
func TestLargeRoundIsWrittenInParts(t *testing.T) {
	dir := fastDirectory(t)
	c := start(t, dir, segmentBytes)
	f := faulty(c)
	f.gate, f.syncing = make(chan struct{}), make(chan struct{}, 10)
	c.mustOpen()
	c.append("one")
	c.disk.SyncLog(logName, 1)
	<-f.syncing
	for range 10 {
		c.disk.AppendLog(logName, make([]byte, batchBytes/3))
	}
	c.disk.SyncLog(logName, 2)
	close(f.gate)
	for range 2 {
		if synced := c.answer().(actors.LogSynced); synced.Err != nil {
			t.Fatal(synced.Err)
		}
	}
	if writes, syncs := f.writes.Load(), f.syncs.Load(); writes < 4 || syncs != 2 {
		t.Errorf("%d writes and %d syncs, want 4 or more and 2", writes, syncs)
	}
	c.mustClose()
	if got := start(t, dir, segmentBytes).mustOpen(); len(got) != 11 {
		t.Errorf("the log holds %d records, want 11", len(got))
	}
}

func TestAnswersGoToNextOwner(t *testing.T) {
	dir := fastDirectory(t)
	first := start(t, dir, segmentBytes)
	first.mustOpen()
	first.append("one") // not synced, but the next owner's OpenLog syncs it
	second := newClient(t, first.store)
	if got := texts(second.mustOpen()); !slices.Equal(got, []string{"one"}) {
		t.Errorf("the next owner reads %q", got)
	}
	second.append("two")
	second.mustSync()
	if len(first.answers) > 0 {
		t.Error("the last owner got an answer that was not for it")
	}
	second.mustClose()
	if got := texts(start(t, dir, segmentBytes).mustOpen()); !slices.Equal(got, []string{"one", "two"}) {
		t.Errorf("the log holds %q", got)
	}
}

// TestSealIsWrittenOnce checks that an idle log has exactly one seal after its synced records, however many empty syncs
// follow.
func TestSealIsWrittenOnce(t *testing.T) {
	dir := fastDirectory(t)
	c := start(t, dir, segmentBytes)
	f := faulty(c)
	c.mustOpen()
	c.append("one")
	c.mustSync()
	awaitFrames(t, dir, 2)
	for range 5 {
		c.mustSync()
	}
	if n := f.syncs.Load(); n != 1 {
		t.Errorf("the segment was synced %d times, want once", n)
	}
	c.mustClose()
	if n := countFrames(t, dir); n != 2 {
		t.Errorf("the log has %d frames, want a record and a seal", n)
	}
}

// padded starts a log whose segment has just been given a margin.
func padded(t *testing.T, segmentBytes int) (*client, *faultyLog, []string) {
	t.Helper()
	c := start(t, fastDirectory(t), segmentBytes)
	f := faulty(c)
	c.mustOpen()
	records := []string{strings.Repeat("first", marginFrom/5)}
	c.append(records...)
	c.mustSync()
	return c, f, records
}

// write appends n short records and syncs each one.
func write(c *client, n int, records []string) []string {
	for range n {
		record := fmt.Sprintf("record %d%s", len(records), strings.Repeat("\x00", len(records)%5))
		c.append(record)
		c.mustSync()
		records = append(records, record)
	}
	return records
}

func TestSyncWithinMargin(t *testing.T) {
	c, f, records := padded(t, segmentBytes)
	size := len(read(t, segmentPath(c.store.directory.path, 1)))
	syncs := f.syncs.Load()
	records = write(c, 100, records)
	if after := len(read(t, segmentPath(c.store.directory.path, 1))); after != size {
		t.Errorf("the segment had %d bytes and has %d", size, after)
	}
	if n := f.syncs.Load() - syncs; n != 0 {
		t.Errorf("the whole file was synced %d times", n)
	}
	opened := start(t, crash(t, c.store.directory.path), segmentBytes).open()
	if opened.Err != nil || opened.Repaired != 0 || !slices.Equal(texts(opened.Records), records) {
		t.Errorf("after a crash: %v, %d records of %d, repaired %d bytes",
			opened.Err, len(opened.Records), len(records), opened.Repaired)
	}
}

func TestMarginOfLastSegmentOnly(t *testing.T) {
	const small = 3 * marginFrom
	c, _, records := padded(t, small)
	for range 12 {
		record := strings.Repeat("x", marginFrom/2-len(records))
		c.append(record)
		c.mustSync()
		records = write(c, 3, append(records, record))
		opened := start(t, crash(t, c.store.directory.path), small).open()
		if opened.Err != nil || !slices.Equal(texts(opened.Records), records) {
			t.Fatalf("after %d records: %v, %d records", len(records), opened.Err, len(opened.Records))
		}
	}
	segments, err := listSegments(logDirectory(c.store.directory.path))
	if err != nil || len(segments) < 3 {
		t.Fatalf("%d segments, %v; the test needs at least 3", len(segments), err)
	}
}

func TestLongSyncsGetNoMargin(t *testing.T) {
	c, _, _ := padded(t, segmentBytes)
	for range 8 {
		c.append(strings.Repeat("x", marginBytes+1))
		c.mustSync()
	}
	if bytes.HasSuffix(read(t, segmentPath(c.store.directory.path, 1)), zeros[:100]) {
		t.Error("a margin was written although the syncs are larger than a margin")
	}
}

func TestCloseRemovesMargin(t *testing.T) {
	c, _, records := padded(t, segmentBytes)
	write(c, 3, records)
	before := len(read(t, segmentPath(c.store.directory.path, 1)))
	c.mustClose()
	if after := len(read(t, segmentPath(c.store.directory.path, 1))); before-after < marginBytes/2 {
		t.Errorf("the segment had %d bytes, and has %d", before, after)
	}
}

// TestCrashWithinMargin truncates the last frame's header at each byte, with and without zeros after it.
func TestCrashWithinMargin(t *testing.T) {
	c, _, records := padded(t, segmentBytes)
	records = write(c, 2, records)
	whole := crash(t, c.store.directory.path)
	content := read(t, segmentPath(whole, 1))
	end := bytes.LastIndex(content, []byte(magic)) // the start of the last frame, which is a seal or a record
	for n := end; n < end+frameHeader; n += stride() {
		for _, margin := range []int{0, 1, 511, len(content) - n} {
			dir := crash(t, whole)
			overwrite(t, segmentPath(dir, 1), append(slices.Clone(content[:n]), make([]byte, margin)...))
			opened := start(t, dir, segmentBytes).open()
			if got := texts(opened.Records); opened.Err != nil || len(got) < 2 || !slices.Equal(got, records[:len(got)]) {
				t.Fatalf("cut at %d with %d zeros: %v, %d records", n, margin, opened.Err, len(got))
			}
		}
	}
}

func TestDamageBeforeMargin(t *testing.T) {
	c, _, records := padded(t, segmentBytes)
	write(c, 2, records)
	dir := crash(t, c.store.directory.path)
	content := read(t, segmentPath(dir, 1))
	content[marginFrom/2] ^= 1
	overwrite(t, segmentPath(dir, 1), content)
	if opened := start(t, dir, segmentBytes).open(); !errors.Is(opened.Err, actors.ErrCorrupt) {
		t.Errorf("opened with %v", opened.Err)
	}
}

func TestFailedSyncWithinMarginIsFinal(t *testing.T) {
	c, f, records := padded(t, segmentBytes)
	write(c, 1, records)
	f.failSync.Store(true)
	c.append("lost")
	if err := c.sync(2); !errors.Is(err, errDisk) {
		t.Fatalf("a failed sync was answered with %v", err)
	}
	writes := f.writes.Load()
	c.append("later")
	if err := c.sync(3); !errors.Is(err, errDisk) || f.writes.Load() != writes {
		t.Errorf("the log kept writing after a failed sync: %v", err)
	}
}

func TestLogEncoding(t *testing.T) {
	got := frame{kind: recordKind, number: 0x0102, claim: 3, body: []byte("body")}.appendTo(nil, 0x1122334455667788)
	want := []byte{
		'u', 'S', '1', 'r',
		0x02, 0x01, 0, 0, 0, 0, 0, 0,
		3, 0, 0, 0, 0, 0, 0, 0,
		0x37, 0x33, 0x87, 0x6b,
		0x90, 0x7a, 0xb6, 0xb3,
		'b', 'o', 'd', 'y',
	}
	if !bytes.Equal(got, want) {
		t.Errorf("frame is\n%#v, want\n%#v", got, want)
	}
	got = floor{salt: 0x1122334455667788, number: 9}.appendTo(nil)
	want = []byte{
		'u', 's', 'f', 'l', 'o', 'o', 'r', '1',
		0x88, 0x77, 0x66, 0x55, 0x44, 0x33, 0x22, 0x11,
		9, 0, 0, 0, 0, 0, 0, 0,
		0x5a, 0x7b, 0x7f, 0x71,
	}
	if !bytes.Equal(got, want) {
		t.Errorf("floor is\n%#v, want\n%#v", got, want)
	}
	text := string(label{Identity: us, directory: 0xa1b2c3d4, incarnation: 7, logs: []listing{{"journal-1", 0x1122334455667788}}}.appendTo(nil))
	if want := "understudy data directory, format 2\ncluster 00000000000000aa\nnode 3\ndirectory a1b2c3d4\nincarnation 7\nlog journal-1 1122334455667788\ncrc32c fc23d709\n"; text != want {
		t.Errorf("identity is\n%s, want\n%s", text, want)
	}
}

func TestFlippedBitsOfFrame(t *testing.T) {
	const salt = 77
	b := frame{kind: sealKind, number: 5, claim: 4, body: []byte("x")}.appendTo(nil, salt)
	if f, ok := decodeFrame(b, salt); !ok || f.number != 5 || f.claim != 4 || f.kind != sealKind || string(f.body) != "x" {
		t.Fatalf("decoded %+v, %v", f, ok)
	}
	for bit := range len(b) * 8 {
		damaged := bytes.Clone(b)
		damaged[bit/8] ^= 1 << (bit % 8)
		if f, ok := decodeFrame(damaged, salt); ok {
			t.Errorf("bit %d flipped decodes as %+v", bit, f)
		}
	}
	for size := range b {
		if _, ok := decodeFrame(b[:size], salt); ok {
			t.Errorf("the first %d bytes decode", size)
		}
	}
	if _, ok := decodeFrame(b, salt+1); ok {
		t.Error("a frame of another log decodes")
	}
}

func TestFlippedBitsOfFloor(t *testing.T) {
	b := floor{salt: 1, number: 2}.appendTo(nil)
	for bit := range len(b) * 8 {
		damaged := bytes.Clone(b)
		damaged[bit/8] ^= 1 << (bit % 8)
		if f, ok := decodeFloor(damaged); ok {
			t.Errorf("bit %d flipped decodes as %+v", bit, f)
		}
	}
}

// The wal library learns of a frame only by writing it or by being reopened, so this test fails if the writer appends
// to the segments directly.
func TestLibraryWritesEveryFrame(t *testing.T) {
	s, err := Open(fastDirectory(t), us)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	l := s.directory.Log(logName)
	if opened := l.Open(); opened.Err != nil {
		t.Fatal(opened.Err)
	}
	defer l.release()
	library := l.writer.wal.(recyclingWAL).Log
	for i, size := range []int{0, 10, marginFrom, 10, batchBytes + 1, segmentBytes, 10} {
		record := bytes.Repeat([]byte{byte(i)}, size)
		l.Append(record)
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
		if last, err := library.LastIndex(); err != nil || last != uint64(i+1) {
			t.Errorf("the library has not written the record of %d bytes: %v", size, err)
		}
	}
}

func TestSegmentBufferIsRecycled(t *testing.T) {
	const size, recordBytes, records = 1 << 20, 100_000, 50
	dir := fastDirectory(t)
	library, err := openWAL(OS{}, dir, size)
	if err != nil {
		t.Fatal(err)
	}
	defer library.Close()
	w := library.(recyclingWAL)
	if lastSegmentBuffer(w.Log) == nil || segmentLimit(w.Log) == nil {
		t.Fatal("this version of tidwall/wal has no segments[].ebuf or no opts: adapt recyclingWAL")
	}
	record := func(i uint64) []byte { return bytes.Repeat([]byte{byte(i)}, recordBytes) }
	buffers := map[*byte]bool{}
	for i := uint64(1); i <= records; i++ {
		var b wal.Batch
		b.Write(i, record(i))
		if err := w.WriteBatch(&b); err != nil {
			t.Fatal(err)
		}
		buffer := *lastSegmentBuffer(w.Log)
		buffers[&buffer[:1][0]] = true
		if cap(buffer) > 2*recordBytes {
			t.Fatalf("after record %d, the buffer has %d bytes", i, cap(buffer))
		}
	}
	if segments, err := listSegments(dir); err != nil || len(segments) != 5 {
		t.Errorf("the log has %d segments, want 5: %v", len(segments), err)
	}
	if len(buffers) != 1 {
		t.Errorf("five segments used %d buffers, want 1", len(buffers))
	}
}

func TestFormerSegmentsOpen(t *testing.T) {
	dir := fastDirectory(t)
	c := start(t, dir, formerSegmentBytes)
	c.mustOpen()
	records := slices.Repeat([]string{strings.Repeat("x", segmentBytes)}, 2)
	c.append(records...)
	c.mustSync()
	c.mustClose()
	for range 2 {
		c = start(t, dir, segmentBytes)
		if got := texts(c.mustOpen()); !slices.Equal(got, records) {
			t.Fatalf("the log holds %d records, want %d", len(got), len(records))
		}
		records = write(c, 3, records)
		c.mustClose()
	}
	if largest := int64(formerSegmentBytes + MaxRecordBytes); maxSegmentBytes(segmentBytes) < largest {
		t.Errorf("a former segment of %d bytes would count as damaged", largest)
	}
}

// TestSegmentsAreThoseOfTheWAL checks that the segments are identical to those that the wal library writes by itself,
// despite margins and restarts.
func TestSegmentsAreThoseOfTheWAL(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	random := rand.New(rand.NewPCG(1, 2))
	for _, segmentBytes := range []int{300, 4 * batchBytes} {
		ours, theirs := fastDirectory(t), fastDirectory(t)
		l, err := wal.Open(theirs, &wal.Options{NoSync: true, SegmentSize: segmentBytes})
		must(err)
		r, err := createLog(OS{}, ours)
		must(err)
		for range 20 {
			w, err := newWriter(OS{}, ours, r, segmentBytes)
			must(err)
			for range 5 {
				f := frame{kind: recordKind, number: w.last + 1, claim: w.synced}
				f.body = bytes.Repeat([]byte{byte(f.number)}, random.IntN(segmentBytes/2))
				must(errors.Join(w.append(f.body), l.Write(f.number, f.appendTo(nil, w.salt))))
				if random.IntN(2) == 0 {
					must(errors.Join(w.write(), w.sync()))
				}
			}
			must(w.close())
			dropEmptyTail(t, ours)
			r, err = recoverLog(OS{}, ours, r.floor.salt, segmentBytes, nil)
			must(err)
		}
		must(l.Close())
		dropEmptyTail(t, theirs)
		got, err := listSegments(ours)
		must(err)
		want, err := listSegments(theirs)
		must(err)
		same := func(a, b segment) bool { return a.first == b.first && bytes.Equal(read(t, a.path), read(t, b.path)) }
		if len(got) < 10 || !slices.EqualFunc(got, want, same) {
			t.Errorf("%d segments of %d bytes are not the %d of the wal", len(got), segmentBytes, len(want))
		}
	}
}

// dropEmptyTail removes an empty last segment, as a crash may if its directory entry was not durable yet.
func dropEmptyTail(t *testing.T, dir string) {
	segments, err := listSegments(dir)
	if err != nil {
		t.Fatal(err)
	}
	if tail := segments[len(segments)-1]; len(segments) > 1 && len(read(t, tail.path)) == 0 {
		remove(t, tail.path)
	}
}

func FuzzScanSegment(f *testing.F) {
	const salt, first = 9, 4
	intact := func(numbers ...uint64) []byte {
		var b []byte
		for _, n := range numbers {
			entry := frame{kind: recordKind, number: n, claim: n - 1, body: make([]byte, n)}.appendTo(nil, salt)
			b = append(append(b, byte(len(entry))), entry...)
		}
		return b
	}
	f.Add(intact(4, 5, 6))
	f.Add(intact(4, 6))
	f.Add(append(intact(4), make([]byte, 50)...))
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01})
	f.Fuzz(func(t *testing.T, content []byte) {
		found := scanSegment(content, salt, first)
		again := scanSegment(content[:found.end], salt, first)
		if again.end != found.end || again.next != found.next || len(again.records) != len(found.records) {
			t.Errorf("scanned again, %+v became %+v", found, again)
		}
		claimed(content[found.end:], salt, found.next)
		checkWALAgrees(t, content[:found.end], found)
	})
}

// checkWALAgrees checks that the wal library finds the same last frame in content as the scan did.
func checkWALAgrees(t *testing.T, content []byte, found scan) {
	dir := fastDirectory(t)
	overwrite(t, dir+"/00000000000000000004", content)
	l, err := wal.Open(dir, &wal.Options{AllowEmpty: true})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if last, err := l.LastIndex(); err != nil || last != found.next-1 {
		t.Errorf("the wal ends at %d, %v; the scan at %d", last, err, found.next-1)
	}
}

func FuzzDecodeLabel(f *testing.F) {
	f.Add(label{Identity: us, incarnation: 1}.appendTo(nil))
	f.Add(label{Identity: us, incarnation: 2, logs: []listing{{"a", 1}, {"journal-1", 1 << 63}}}.appendTo(nil))
	f.Add([]byte("\n\n\n\n\n\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if l, ok := decodeLabel(b); ok && !bytes.Equal(l.appendTo(nil), b) {
			t.Errorf("%q decodes as %+v", b, l)
		}
	})
}

func FuzzDecodeFloor(f *testing.F) {
	f.Add(floor{salt: 1, number: 2}.appendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		if l, ok := decodeFloor(b); ok && !bytes.Equal(l.appendTo(nil), b) {
			t.Errorf("%x decodes as %+v", b, l)
		}
	})
}

// starve prevents this process from opening files until the returned function is called.
func starve(t *testing.T) (relieve func()) {
	t.Helper()
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	set := func(limit syscall.Rlimit) {
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
			t.Error(err)
		}
	}
	set(syscall.Rlimit{Cur: 3, Max: before.Max}) // existing descriptors stay open
	return func() { set(before) }
}

// A snapshot that has begun must end without another file descriptor, because writes may be waiting for it.
func TestChangesOfFilesNeedNoFileDescriptor(t *testing.T) {
	c := start(t, t.TempDir(), 1000)
	c.storeFile("old", "piece")
	c.write("draft", "first")
	defer starve(t)()
	for _, err := range []error{c.write("new", "piece").Err, c.seal("new").Err} {
		if !errors.Is(err, actors.ErrTooManyFiles) {
			t.Errorf("creating a file without a file descriptor returned %v", err)
		}
	}
	if err := errors.Join(c.removeFile("new"), c.write("draft", "second").Err, c.seal("draft").Err, c.removeFile("old")); err != nil {
		t.Error(err)
	}
}

// The process runs out of file descriptors, as if clients had used them all, while a log starts new segments and a
// file is read.
func TestWithoutFileDescriptors(t *testing.T) {
	dir := t.TempDir()
	c := start(t, dir, 1000)
	c.mustOpen()
	c.storeFile("before", "piece")
	var want []string
	write := func(records int) {
		for range records {
			want = append(want, fmt.Sprintf("%d %s", len(want), strings.Repeat("x", 100)))
			c.append(want[len(want)-1])
		}
	}
	write(5)
	for mark, do := range []func(){
		func() { write(50) },
		func() { c.read("before", 0) },
		func() { write(1) },
	} {
		relieve := starve(t)
		time.AfterFunc(20*time.Millisecond, relieve)
		do()
		if err := c.sync(uint64(mark) + 1); err != nil {
			t.Fatal(err)
		}
	}
	if files := c.listFiles(); !slices.Equal(files, []string{"before"}) {
		t.Errorf("there are the files %q", files)
	}
	c.mustClose()
	c = start(t, dir, 1000)
	if got := c.mustOpen(); !slices.EqualFunc(got, want, func(a []byte, b string) bool { return string(a) == b }) {
		t.Errorf("%d records of %d are there", len(got), len(want))
	}
}
