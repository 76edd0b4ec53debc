package disk

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/understudy-kv/understudy/actors"
)

// A specimen is a log with one segment, as a crash left it:
//
//	frame   1   2   3     4      5    6     7      8   9
//	      one two three (seal) four five (seal)  six seven
//
// The frames up to 6 were synced, and the floor is 3.
type specimen struct {
	dir     string
	content []byte
	ends    []int // ends[n] is where frame n ends; ends[0] is 0
	records []string
}

// syncedFrames is how many frames of a specimen had been synced.
const syncedFrames = 6

func newSpecimen(t *testing.T) *specimen {
	t.Helper()
	dir := fastDirectory(t)
	c := start(t, dir, segmentBytes)
	c.mustOpen()
	c.append("one", "two", "three")
	c.mustSync()
	awaitFrames(t, dir, 4)
	c.append("four", "five")
	c.mustSync()
	awaitFrames(t, dir, 7)
	c.append("six", "seven")
	awaitFrames(t, dir, 9)
	s := &specimen{dir: crash(t, dir), ends: []int{0}, records: []string{"one", "two", "three", "four", "five", "six", "seven"}}
	s.content = read(t, segmentPath(s.dir, 1))
	for end := 0; end < len(s.content); {
		_, size := cutEntry(s.content[end:])
		end += size
		s.ends = append(s.ends, end)
	}
	if len(s.ends) != 10 {
		t.Fatalf("the specimen has %d frames, want 9", len(s.ends)-1)
	}
	return s
}

// frames returns how many whole frames the first size bytes hold.
func (s *specimen) frames(size int) int {
	at, exact := slices.BinarySearch(s.ends, size)
	if exact {
		return at
	}
	return at - 1
}

// recordsIn returns the records among the first n frames.
func (s *specimen) recordsIn(n int) []string {
	frames := []string{"one", "two", "three", "", "four", "five", "", "six", "seven"}
	return slices.DeleteFunc(slices.Clone(frames[:n]), func(r string) bool { return r == "" })
}

// reopen opens a copy of the specimen whose segment has the given content.
func (s *specimen) reopen(t *testing.T, content []byte) (actors.LogOpened, *client) {
	t.Helper()
	dir := crash(t, s.dir)
	overwrite(t, segmentPath(dir, 1), content)
	c := start(t, dir, segmentBytes)
	return c.open(), c
}

// wantCut checks that the log opens with the first n frames, and accepts further records.
func (s *specimen) wantCut(t *testing.T, content []byte, n int) {
	t.Helper()
	opened, c := s.reopen(t, content)
	if opened.Err != nil {
		t.Fatal(opened.Err)
	}
	want := s.recordsIn(n)
	if got := texts(opened.Records); !slices.Equal(got, want) {
		t.Fatalf("the log holds %q, want %q", got, want)
	}
	rest := content[s.ends[n]:]
	repaired := int64(len(rest))
	if len(bytes.TrimLeft(rest, "\x00")) == 0 {
		repaired = 0 // trailing zeros count as a margin, not as damage
	}
	if opened.Repaired != repaired {
		t.Errorf("repaired %d bytes, want %d", opened.Repaired, repaired)
	}
	c.append("new")
	c.mustSync()
	next := start(t, crash(t, c.store.directory.path), segmentBytes)
	if got := texts(next.mustOpen()); !slices.Equal(got, append(want, "new")) {
		t.Errorf("after one more record the log holds %q", got)
	}
	c.mustClose()
	next.mustClose()
}

// wantCorrupt checks that the log is reported as corrupt, with an error that contains words.
func (s *specimen) wantCorrupt(t *testing.T, content []byte, words ...string) {
	t.Helper()
	opened, c := s.reopen(t, content)
	wantCorrupt(t, opened, words...)
	if !isPartOf(texts(opened.Records), s.records) {
		t.Errorf("a corrupt log gave %q, want a part of %q", texts(opened.Records), s.records)
	}
	if err := c.sync(1); !errors.Is(err, actors.ErrCorrupt) {
		t.Errorf("a sync of a corrupt log answered %v", err)
	}
}

// isPartOf reports whether part is a subsequence of whole.
func isPartOf(part, whole []string) bool {
	for _, w := range whole {
		if len(part) > 0 && part[0] == w {
			part = part[1:]
		}
	}
	return len(part) == 0
}

func wantCorrupt(t *testing.T, opened actors.LogOpened, words ...string) {
	t.Helper()
	if !errors.Is(opened.Err, actors.ErrCorrupt) || len(opened.Holes) == 0 {
		t.Fatalf("opened with holes at %v and %v, want ErrCorrupt", opened.Holes, opened.Err)
	}
	for _, word := range words {
		if !strings.Contains(opened.Err.Error(), word) {
			t.Errorf("the error is %q, want %q in it", opened.Err, word)
		}
	}
}

func TestTornTailIsCutAtEveryByte(t *testing.T) {
	s := newSpecimen(t)
	for size := s.ends[syncedFrames]; size <= len(s.content); size += stride() {
		s.wantCut(t, s.content[:size], s.frames(size))
	}
}

func TestMissingBytesBelowTheFloorAreCorruption(t *testing.T) {
	s := newSpecimen(t)
	for size := range s.ends[3] {
		want := "the floor file records it as synced"
		if n := s.frames(size); size == s.ends[n] {
			want = "are missing" // cut at a frame boundary, so no frame is damaged
		}
		s.wantCorrupt(t, s.content[:size], want)
	}
}

// TestRecoveryRaisesTheFloor removes records that were never synced, but that an earlier recovery returned. That is
// corruption, because the log's owner relies on recovered records.
func TestRecoveryRaisesTheFloor(t *testing.T) {
	s := newSpecimen(t)
	_, c := s.reopen(t, s.content)
	for _, size := range s.ends[:9] {
		dir := crash(t, c.store.directory.path)
		overwrite(t, segmentPath(dir, 1), s.content[:size])
		wantCorrupt(t, start(t, dir, segmentBytes).open(), "are missing")
	}
}

func TestZeroFilledTailIsCutAtEveryByte(t *testing.T) {
	s := newSpecimen(t)
	for size := s.ends[syncedFrames]; size <= len(s.content); size += stride() {
		zeros := make([]byte, len(s.content)-size+size%3*4000)
		content := slices.Concat(s.content[:size], zeros)
		n := s.frames(size)
		if n < 9 && bytes.Equal(content[:s.ends[n+1]], s.content[:s.ends[n+1]]) {
			n++ // the overwritten bytes were already zero
		}
		s.wantCut(t, content, n)
	}
}

func TestEveryFlippedByteIsNoticed(t *testing.T) {
	s := newSpecimen(t)
	for at := 0; at < len(s.content); at += stride() {
		content := flipped(s.content, at)
		if n := s.frames(at); n < syncedFrames {
			s.wantCorrupt(t, content, fmt.Sprintf("frame %d at byte %d", n+1, s.ends[n]), segmentPath("", 1)[len(logsDirectory):])
		} else {
			s.wantCut(t, content, n)
		}
	}
}

func TestHoleIsCutWhereNoSyncCovered(t *testing.T) {
	s := newSpecimen(t)
	hole := func(frame int) []byte {
		content := bytes.Clone(s.content)
		clear(content[s.ends[frame-1]:s.ends[frame]])
		return content
	}
	s.wantCut(t, hole(8), 7) // although frame 9 after it is intact
	s.wantCut(t, hole(7), 6)
	for frame := 1; frame <= syncedFrames; frame++ {
		s.wantCorrupt(t, hole(frame), "had been synced")
	}
}

// TestUnsyncedTailIsCut replaces random sectors of the unsynced tail with zeros or garbage. A sector has only a few
// bytes here.
func TestUnsyncedTailIsCut(t *testing.T) {
	const sector = 8
	s := newSpecimen(t)
	random := rand.New(rand.NewPCG(1, 2))
	for range 60 {
		content := bytes.Clone(s.content)
		for at := s.ends[syncedFrames]; at < len(content); at += sector {
			lost := content[at:min(at+sector, len(content))]
			switch random.IntN(4) {
			case 0:
				clear(lost)
			case 1:
				for i := range lost {
					lost[i] = byte(random.Uint32())
				}
			}
		}
		n := syncedFrames
		for n < 9 && bytes.Equal(content[:s.ends[n+1]], s.content[:s.ends[n+1]]) {
			n++
		}
		s.wantCut(t, content, n)
	}
}

// TestForeignFramesProveNothing tears a record whose body contains a frame of another log. Recovery searches the torn
// record for frames, and must ignore that frame's claim.
func TestForeignFramesProveNothing(t *testing.T) {
	foreign := frame{kind: sealKind, number: 1000, claim: 999}.appendTo(nil, 1)
	dir := fastDirectory(t)
	c := start(t, dir, segmentBytes)
	c.mustOpen()
	c.append("one")
	c.mustSync()
	awaitFrames(t, dir, 2) // wait for the seal, which an earlier append would suppress
	c.append("torn" + string(foreign) + "torn")
	awaitFrames(t, dir, 3)
	dir = crash(t, dir)
	path := segmentPath(dir, 1)
	content := read(t, path)
	overwrite(t, path, content[:len(content)-1])
	if got := texts(start(t, dir, segmentBytes).mustOpen()); !slices.Equal(got, []string{"one"}) {
		t.Errorf("the log holds %q, want one", got)
	}
}

const smallSegment = 150

// manySegments returns a directory with a fully synced log of many segments, and the log's records and segments.
func manySegments(t *testing.T, perSync int) (dir string, records []string, all []segment) {
	t.Helper()
	dir = fastDirectory(t)
	c := start(t, dir, smallSegment)
	c.mustOpen()
	for i := range 40 {
		records = append(records, fmt.Sprintf("record %d", i))
		c.append(records[i])
		if (i+1)%perSync == 0 {
			c.mustSync()
		}
	}
	dir = crash(t, dir)
	all, err := listSegments(logDirectory(dir))
	if err != nil || len(all) < 10 {
		t.Fatalf("%d segments, %v", len(all), err)
	}
	return dir, records, all
}

func TestEveryMissingSegmentIsNoticed(t *testing.T) {
	for _, perSync := range []int{1, 5, 40} {
		dir, records, all := manySegments(t, perSync)
		if got := texts(start(t, crash(t, dir), smallSegment).mustOpen()); !slices.Equal(got, records) {
			t.Fatalf("the undamaged log holds %q", got)
		}
		for i, s := range all {
			damaged := crash(t, dir)
			missing := filepath.Join(logDirectory(damaged), filepath.Base(s.path))
			lost := read(t, missing)
			remove(t, missing)
			opened := start(t, damaged, smallSegment).open()
			synced := len(lost) > frameHeader+1 // the segment holds more than a seal
			if synced || i < len(all)-1 {
				wantCorrupt(t, opened)
			} else if opened.Err != nil || len(opened.Records) != len(records) {
				t.Errorf("without its last segment, which was empty: %d records, %v", len(opened.Records), opened.Err)
			}
		}
	}
}

func TestEveryMissingEndIsNoticed(t *testing.T) {
	dir, _, all := manySegments(t, 3)
	for from := range len(all) - 1 {
		damaged := crash(t, dir)
		for _, s := range all[from:] {
			remove(t, filepath.Join(logDirectory(damaged), filepath.Base(s.path)))
		}
		wantCorrupt(t, start(t, damaged, smallSegment).open(), "are missing")
	}
}

func TestDamageBeforeTheLastSegmentIsCorruption(t *testing.T) {
	dir, _, all := manySegments(t, 1)
	random := rand.New(rand.NewPCG(1, 2))
	for _, s := range all[:len(all)-1] {
		content := read(t, s.path)
		for _, bad := range [][]byte{
			flipped(content, random.IntN(len(content))),
			content[:random.IntN(len(content))],
			append(content, 0),
			nil,
		} {
			damaged := crash(t, dir)
			overwrite(t, filepath.Join(logDirectory(damaged), filepath.Base(s.path)), bad)
			wantCorrupt(t, start(t, damaged, smallSegment).open())
		}
	}
}

func TestSwappedSegmentsAreCorruption(t *testing.T) {
	dir, _, all := manySegments(t, 1)
	one, other := read(t, all[2].path), read(t, all[5].path)
	overwrite(t, filepath.Join(logDirectory(dir), filepath.Base(all[2].path)), other)
	overwrite(t, filepath.Join(logDirectory(dir), filepath.Base(all[5].path)), one)
	wantCorrupt(t, start(t, dir, smallSegment).open())
}

// TestUnsyncedSegmentsMayBeMissing removes segments that were created after the last sync, as a crash may.
func TestUnsyncedSegmentsMayBeMissing(t *testing.T) {
	dir := fastDirectory(t)
	c := start(t, dir, smallSegment)
	c.mustOpen()
	c.append("one")
	c.mustSync()
	awaitFrames(t, dir, 2)
	for i := range 20 {
		c.append(fmt.Sprint(i))
	}
	awaitFrames(t, dir, 22)
	all, err := listSegments(logDirectory(dir))
	if err != nil || len(all) < 4 {
		t.Fatalf("%d segments, %v", len(all), err)
	}
	for from := 1; from < len(all); from++ {
		left := crash(t, dir)
		for _, s := range all[from:] {
			remove(t, filepath.Join(logDirectory(left), filepath.Base(s.path)))
		}
		got := texts(start(t, left, smallSegment).mustOpen())
		if want := int(all[from].first) - 2; len(got) != want || got[0] != "one" { // one of the frames is a seal
			t.Errorf("without the segments from %d on the log holds %q, want %d records", all[from].first, got, want)
		}
	}
}

func TestLostAndForeignFilesAreCorruption(t *testing.T) {
	inLog := func(name string) func(string) string {
		return func(dir string) string { return filepath.Join(logDirectory(dir), name) }
	}
	gone := func(t *testing.T, path string) { remove(t, path) }
	tests := []struct {
		name   string
		path   func(dir string) string
		damage func(t *testing.T, path string)
		want   string
	}{
		{"floor lost", inLog(floorFile), gone, "floor is missing"},
		{"floor damaged", inLog(floorFile), func(t *testing.T, path string) { overwrite(t, path, flipped(read(t, path), 17)) }, "floor is damaged"},
		{"floor emptied", inLog(floorFile), func(t *testing.T, path string) { overwrite(t, path, nil) }, "floor is damaged"},
		{"log lost", logDirectory, gone, "the log directory is missing"},
		{"log emptied", logDirectory, func(t *testing.T, path string) { remove(t, path); overwriteIn(t, path, "x") }, "floor is missing"},
		{"all logs lost", func(dir string) string { return filepath.Join(dir, logsDirectory) }, gone, "the log directory is missing"},
		{"truncation begun", inLog("00000000000000000001.START"), func(t *testing.T, path string) { overwrite(t, path, nil) }, "never truncated"},
		{"truncation ended", inLog("00000000000000000001.END"), func(t *testing.T, path string) { overwrite(t, path, nil) }, "never truncated"},
		{"huge segment", inLog("00000000000000000001"), func(t *testing.T, path string) {
			if err := os.Truncate(path, 1<<40); err != nil {
				t.Fatal(err)
			}
		}, "exceeds the segment limit"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			dir := newSpecimen(t).dir
			test.damage(t, test.path(dir))
			wantCorrupt(t, start(t, dir, segmentBytes).open(), test.want)
		})
	}
}

func TestFailedReadIsNotCorruption(t *testing.T) {
	dir := newSpecimen(t).dir
	remove(t, segmentPath(dir, 1))
	if err := os.Symlink(segmentPath(dir, 1), segmentPath(dir, 1)); err != nil { // a symlink loop makes the read fail
		t.Fatal(err)
	}
	opened := start(t, dir, segmentBytes).open()
	if opened.Err == nil || errors.Is(opened.Err, actors.ErrCorrupt) {
		t.Errorf("opened with %v, want an error that is not ErrCorrupt", opened.Err)
	}
}

// TestInterruptedRepairIsRepeated opens a log with the temporary files that a crash during recovery leaves.
func TestInterruptedRepairIsRepeated(t *testing.T) {
	s := newSpecimen(t)
	overwrite(t, segmentPath(s.dir, 1)+temporary, s.content[:10])
	overwrite(t, filepath.Join(logDirectory(s.dir), floorFile+temporary), []byte("us"))
	c := start(t, s.dir, segmentBytes)
	if got := texts(c.mustOpen()); !slices.Equal(got, s.records) {
		t.Errorf("the log holds %q, want %q", got, s.records)
	}
	if left, err := filepath.Glob(filepath.Join(logDirectory(s.dir), "*"+temporary)); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

// TestInterruptedCreationIsRepeated stops the creation of a log after each step.
func TestInterruptedCreationIsRepeated(t *testing.T) {
	f := floor{salt: 1}.appendTo(nil)
	for name, files := range map[string]map[string][]byte{
		"directory":       {},
		"temporary floor": {floorFile + temporary: f[:5]},
		"floor":           {floorFile: f},
		"segment":         {floorFile: f, "00000000000000000001": {3, 'a', 'b', 'c'}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := fastDirectory(t)
			start(t, dir, segmentBytes).mustClose()
			if err := os.Mkdir(logDirectory(dir), directoryMode); err != nil {
				t.Fatal(err)
			}
			for name, content := range files {
				overwrite(t, filepath.Join(logDirectory(dir), name), content)
			}
			c := start(t, dir, segmentBytes)
			if got := c.mustOpen(); len(got) != 0 {
				t.Errorf("a new log holds %q", got)
			}
			c.append("one")
			c.mustSync()
			if got := texts(start(t, crash(t, dir), segmentBytes).mustOpen()); !slices.Equal(got, []string{"one"}) {
				t.Errorf("the log holds %q, want one", got)
			}
		})
	}
}

func TestCleanCloseProtectsTheLastByte(t *testing.T) {
	dir := fastDirectory(t)
	c := start(t, dir, segmentBytes)
	c.mustOpen()
	c.append("one")
	c.mustSync()
	c.append("two") // Close syncs it
	c.mustClose()
	path := segmentPath(dir, 1)
	content := read(t, path)
	intact := start(t, crash(t, dir), segmentBytes)
	if got := texts(intact.mustOpen()); !slices.Equal(got, []string{"one", "two"}) {
		t.Errorf("the log holds %q, want one and two", got)
	}
	for size := range content {
		damaged := crash(t, dir)
		overwrite(t, segmentPath(damaged, 1), content[:size])
		wantCorrupt(t, start(t, damaged, segmentBytes).open())
	}
}

// specimenFrames are the records of a [specimen], by frame. Seals are empty strings.
var specimenFrames = []string{"one", "two", "three", "", "four", "five", "", "six", "seven"}

// wantLeft checks that a corrupt log returned exactly the records in the given frames, with a hole wherever a frame
// from 1 to last is missing.
func wantLeft(t *testing.T, opened actors.LogOpened, last int, frames ...int) {
	t.Helper()
	var records []string
	var holes []int
	hole := func() {
		if n := len(holes); n == 0 || holes[n-1] != len(records) {
			holes = append(holes, len(records))
		}
	}
	before := 0
	for _, f := range append(frames, last+1) {
		if f > before+1 {
			hole()
		}
		if f <= last && specimenFrames[f-1] != "" {
			records = append(records, specimenFrames[f-1])
		}
		before = f
	}
	if !errors.Is(opened.Err, actors.ErrCorrupt) || !slices.Equal(texts(opened.Records), records) {
		t.Fatalf("opened with %q and %v, want %q", texts(opened.Records), opened.Err, records)
	}
	if !slices.Equal(opened.Holes, holes) {
		t.Errorf("holes at %v, want %v", opened.Holes, holes)
	}
}

// without returns the numbers 1 to 9 without those given.
func without(missing ...int) (frames []int) {
	for f := 1; f <= len(specimenFrames); f++ {
		if !slices.Contains(missing, f) {
			frames = append(frames, f)
		}
	}
	return frames
}

func TestSalvageLosesDamagedFrameOnly(t *testing.T) {
	s := newSpecimen(t)
	for at := range s.ends[syncedFrames] {
		opened, _ := s.reopen(t, flipped(s.content, at))
		wantLeft(t, opened, 9, without(s.frames(at)+1)...)
	}
}

func TestSalvageTornMiddle(t *testing.T) {
	s := newSpecimen(t)
	for from := 0; from < s.ends[5]; from += 7 {
		for to := from + 1; to < s.ends[6]; to += 11 {
			content := bytes.Clone(s.content)
			clear(content[from:to])
			if bytes.Equal(content[:s.ends[syncedFrames]], s.content[:s.ends[syncedFrames]]) {
				continue // these bytes were already zero
			}
			opened, _ := s.reopen(t, content)
			var lost []int
			for f := 1; f <= 9; f++ {
				if a, b := s.ends[f-1], s.ends[f]; !bytes.Equal(content[a:b], s.content[a:b]) {
					lost = append(lost, f)
				}
			}
			wantLeft(t, opened, 9, without(lost...)...)
		}
	}
}

// TestSalvageShiftedBytes inserts or deletes bytes, which shifts all later frames.
func TestSalvageShiftedBytes(t *testing.T) {
	s := newSpecimen(t)
	for at := 1; at < s.ends[syncedFrames]-1; at += stride() {
		for _, content := range [][]byte{
			slices.Concat(s.content[:at], s.content[at+1:]),
			slices.Concat(s.content[:at], []byte{s.content[at] + 1}, s.content[at:]),
			slices.Concat(s.content[:at], []byte(magic), s.content[at:]),
		} {
			opened, _ := s.reopen(t, content)
			if opened.Err == nil || len(opened.Records) < len(s.records)-1 || !isPartOf(texts(opened.Records), s.records) {
				t.Errorf("damaged at byte %d the log gave %q, %v", at, texts(opened.Records), opened.Err)
			}
		}
	}
}

func TestSalvageWithoutFloor(t *testing.T) {
	for name, damage := range map[string]func(path string){
		"lost":    func(path string) { remove(t, path) },
		"damaged": func(path string) { overwrite(t, path, flipped(read(t, path), 12)) },
		"of another log": func(path string) {
			overwrite(t, path, floor{salt: 1, number: 2}.appendTo(nil))
		},
	} {
		s := newSpecimen(t)
		damage(filepath.Join(logDirectory(s.dir), floorFile))
		opened := start(t, s.dir, segmentBytes).open()
		if !slices.Equal(texts(opened.Records), s.records) || !slices.Equal(opened.Holes, []int{len(s.records)}) {
			t.Errorf("floor %s: opened with %q, holes at %v", name, texts(opened.Records), opened.Holes)
		}
	}
}

func TestSalvageWithoutDirectory(t *testing.T) {
	s := newSpecimen(t)
	remove(t, logDirectory(s.dir))
	c := start(t, s.dir, segmentBytes)
	wantLeft(t, c.open(), 9)
	if got := c.listLogs(); !slices.Equal(got, []string{logName}) {
		t.Errorf("the logs are %q", got)
	}
	if err := c.removeLog(); err != nil || len(c.listLogs()) != 0 {
		t.Errorf("removed with %v; the logs are %q", err, c.listLogs())
	}
}

// TestSalvageUnsyncedEnd damages both a synced frame and the unsynced tail.
func TestSalvageUnsyncedEnd(t *testing.T) {
	s := newSpecimen(t)
	content := flipped(s.content[:s.ends[8]+3], s.ends[1]+10)
	opened, _ := s.reopen(t, content)
	wantLeft(t, opened, 8, 1, 3, 4, 5, 6, 7, 8)
}

func TestSalvageWithoutSegment(t *testing.T) {
	dir, records, all := manySegments(t, 1)
	for i, s := range all[:len(all)-1] {
		damaged := crash(t, dir)
		path := filepath.Join(logDirectory(damaged), filepath.Base(s.path))
		salt := mustFloor(t, damaged).salt
		lost := texts(scanSegment(read(t, path), salt, s.first).records)
		remove(t, path)
		opened := start(t, damaged, smallSegment).open()
		wantCorrupt(t, opened)
		before := slices.Index(records, lost[0])
		want := slices.Concat(records[:before], records[before+len(lost):])
		if !slices.Equal(texts(opened.Records), want) || !slices.Equal(opened.Holes, []int{before}) {
			t.Errorf("without segment %d: %q, holes at %v", i, texts(opened.Records), opened.Holes)
		}
	}
}

func mustFloor(t *testing.T, dir string) floor {
	t.Helper()
	f, ok := decodeFloor(read(t, filepath.Join(logDirectory(dir), floorFile)))
	if !ok {
		t.Fatal("the floor is damaged")
	}
	return f
}

// TestSalvageSwappedSegments swaps segments and repeats one.
func TestSalvageSwappedSegments(t *testing.T) {
	dir, records, all := manySegments(t, 1)
	in := func(i int) string { return filepath.Join(logDirectory(dir), filepath.Base(all[i].path)) }
	one, other := read(t, in(2)), read(t, in(5))
	overwrite(t, in(2), other)
	overwrite(t, in(5), slices.Concat(one, other, one))
	opened := start(t, dir, smallSegment).open()
	wantCorrupt(t, opened)
	if !slices.Equal(texts(opened.Records), records) || !slices.Equal(opened.Holes, []int{len(records)}) {
		t.Errorf("gave %q, holes at %v", texts(opened.Records), opened.Holes)
	}
}

// TestSalvageIgnoresFramesOfOtherLogs stores frames of another log in a record.
func TestSalvageIgnoresFramesOfOtherLogs(t *testing.T) {
	entry := frame{kind: recordKind, number: 2, body: []byte("foreign")}.appendTo(nil, 1)
	foreign := string(append([]byte{byte(len(entry))}, entry...))
	dir := fastDirectory(t)
	c := start(t, dir, segmentBytes)
	c.mustOpen()
	c.append("one", foreign, "three")
	c.mustSync()
	awaitFrames(t, dir, 4)
	dir = crash(t, dir)
	content := read(t, segmentPath(dir, 1))
	at := bytes.Index(content, []byte(foreign))
	overwrite(t, segmentPath(dir, 1), flipped(content, at-5)) // damages the header of the enclosing frame
	opened := start(t, dir, segmentBytes).open()
	if got := texts(opened.Records); !slices.Equal(got, []string{"one", "three"}) || !slices.Equal(opened.Holes, []int{1}) {
		t.Errorf("gave %q, holes at %v", got, opened.Holes)
	}
}

// TestSalvageReturnsCorrectRecordsOnly damages a log in many ways at once.
func TestSalvageReturnsCorrectRecordsOnly(t *testing.T) {
	dir, records, all := manySegments(t, 4)
	random := rand.New(rand.NewPCG(3, 4))
	for range 200 / stride() {
		damaged := crash(t, dir)
		var done []string
		for range 1 + random.IntN(4) {
			path := filepath.Join(logDirectory(damaged), filepath.Base(all[random.IntN(len(all)-1)].path))
			content := read(t, path)
			at := random.IntN(len(content))
			switch random.IntN(3) {
			case 0:
				content = flipped(content, at)
			case 1:
				content = content[:at]
			case 2:
				clear(content[at:min(at+64, len(content))])
			}
			if len(content) > 0 {
				overwrite(t, path, content)
			}
			done = append(done, fmt.Sprint(filepath.Base(path), " at ", at))
		}
		opened := start(t, damaged, smallSegment).open()
		if opened.Err != nil {
			wantHolesAt(t, opened, records, done)
		}
	}
}

// wantHolesAt checks that opened holds a subsequence of records, with a hole wherever a record is missing.
func wantHolesAt(t *testing.T, opened actors.LogOpened, records, damage []string) {
	t.Helper()
	next := 0
	for i, r := range texts(opened.Records) {
		at := slices.Index(records[next:], r)
		if at < 0 || (at > 0 && !slices.Contains(opened.Holes, i)) {
			t.Fatalf("damaged %q: record %d is %q, holes at %v", damage, i, r, opened.Holes)
		}
		next += at + 1
	}
	if n := len(opened.Records); next < len(records) && !slices.Contains(opened.Holes, n) {
		t.Errorf("damaged %q: %d records, holes at %v", damage, n, opened.Holes)
	}
	if !slices.IsSorted(opened.Holes) || len(opened.Holes) == 0 {
		t.Errorf("damaged %q: holes at %v", damage, opened.Holes)
	}
}

// A badDisk returns read errors for some of its blocks.
type badDisk struct {
	content []byte
	bad     map[int64]error
}

func (d badDisk) ReadAt(b []byte, at int64) (int, error) {
	if err := d.bad[at/blockBytes]; err != nil {
		return 0, err
	}
	return copy(b, d.content[at:]), nil
}

func TestSalvageUnreadableBlocks(t *testing.T) {
	content := bytes.Repeat([]byte("understudy"), blockBytes)[:3*blockBytes+100]
	d := badDisk{content, map[int64]error{1: &os.PathError{Err: syscall.EIO}, 3: syscall.EBADMSG}}
	want := bytes.Clone(content)
	clear(want[blockBytes : 2*blockBytes])
	clear(want[3*blockBytes:])
	if got, err := readAround(d, int64(len(content))); err != nil || !bytes.Equal(got, want) {
		t.Errorf("read %d bytes, %v", len(got), err)
	}
	d.bad[2] = syscall.EACCES
	if _, err := readAround(d, int64(len(content))); !errors.Is(err, syscall.EACCES) {
		t.Errorf("an unrelated error was treated as an unreadable block: %v", err)
	}
}

func FuzzSift(f *testing.F) {
	const salt = 9
	entry := frame{kind: recordKind, number: 4, claim: 2, body: []byte("body")}.appendTo(nil, salt)
	whole := append([]byte{byte(len(entry))}, entry...)
	f.Add(whole)
	f.Add(append([]byte("uS1ruS"), whole...))
	f.Add(append(whole[:20:20], whole...))
	f.Fuzz(func(t *testing.T, content []byte) {
		var d debris
		d.sift(content, salt)
		size := 0
		for _, f := range d.frames {
			size += frameHeader + len(f.body)
		}
		left := d.sort()
		if size > len(content) || len(left.records) > len(d.frames) {
			t.Errorf("%d bytes hold %d frames of %d bytes", len(content), len(d.frames), size)
		}
	})
}
