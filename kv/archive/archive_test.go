package archive

import (
	"bytes"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/backup"
	"github.com/understudy-kv/understudy/raft"
)

var rewrite = flag.Bool("rewrite", false, "write the archive in testdata, which is allowed only for a new format version")

const storedSample Directory = "testdata/version-1"

// The sample is also stored, so that later releases must still read it.
func TestMoments(t *testing.T) {
	written := writeSample(t)
	if *rewrite {
		if err := os.CopyFS(string(storedSample), os.DirFS(string(written))); err != nil {
			t.Fatal(err)
		}
	}
	for _, dir := range []Directory{written, storedSample} {
		a := mustOpen(t, dir)
		for _, c := range []struct {
			at             raft.Stamp
			keys, metadata string
			err            error
		}{
			{at: 9, err: ErrTooEarly},
			{10, "k10", "users at 10", nil},
			{29, "k10 k20", "users at 10", nil},
			{34, "k10 k20 k30", "users at 10", nil},
			{35, "k10 k20 k30", "users at 35", nil},
			{42, "k10 k20 k30 k40", "users at 35", nil},
			{at: 43, err: backup.ErrMissed},
			{at: 59, err: ErrGap},
			{60, "k10 k20 k30 k40 k50 k60", "users at 60", nil},
			{82, "k10 k20 k30 k40 k50 k60 k70 k80", "users at 60", nil},
			{at: 83, err: ErrTooLate},
		} {
			if keys, metadata, err := keysAt(a, c.at); keys != c.keys || metadata != c.metadata || !errors.Is(err, c.err) {
				t.Errorf("%s at %d: got %q, %q and %v, want %q, %q and %v", dir, c.at, keys, metadata, err, c.keys, c.metadata, c.err)
			}
		}
		if verified, problems := verify(t, a); verified.Hashes != 5 || problems != "" {
			t.Errorf("%s: verified %d hashes, with the problems %q", dir, verified.Hashes, problems)
		}
	}
}

func verify(t testing.TB, a *Archive) (verified Verified, problems string) {
	t.Helper()
	verified, err := a.Verify(VerifyOptions{Empty: emptyStore})
	if err = errors.Join(append(a.Problems(), err)...); err != nil {
		problems = err.Error()
	}
	return verified, problems
}

func TestMissingAndMisplacedFiles(t *testing.T) {
	remove := func(names ...string) func(Directory) error {
		return func(dir Directory) error { return removeBackward(dir, names) }
	}
	copyAs := func(from, to string) func(Directory) error {
		return func(dir Directory) error {
			content, err := os.ReadFile(dir.path(from))
			return errors.Join(err, os.WriteFile(dir.path(to), content, 0o600))
		}
	}
	for _, c := range []struct {
		name            string
		change          func(Directory) error
		ranges, problem string
	}{
		{"the first base", remove(firstBase), "60-82", firstBase + " is missing"},
		{"a log", remove(firstLog), "10-10 60-82", firstLog + " is missing"},
		{"the end of a generation", remove(firstEnd), "10-32 60-82", firstEnd + " is missing"},
		{"the newest base", remove(secondBase), "10-42", secondBase + " is missing"},
		{"a copy of the complete files", remove(secondLog), "10-42 60-60", ""},
		{"the oldest generation", remove(firstBase, firstLog, firstEnd), "60-82", ""},
		{"a file under another name", copyAs(firstLog, firstEnd), "10-32 60-82", firstEnd + " is damaged at byte 16"},
		{"an earlier copy of an open file", copyAs(secondLog, strings.Replace(firstLog, ".seg", ".open", 1)), "10-42 60-82", ""},
		{"a foreign file", copyAs(firstLog, "notes.txt"), "10-42 60-82", ""},
	} {
		dir := writeSample(t)
		if err := c.change(dir); err != nil {
			t.Fatal(err)
		}
		a := mustOpen(t, dir)
		_, problems := verify(t, a)
		if ranges := describeRanges(a); ranges != c.ranges || !strings.Contains(problems, c.problem) || (c.problem == "") != (problems == "") {
			t.Errorf("%s: got the ranges %q and the problems %q, want %q and %q", c.name, ranges, problems, c.ranges, c.problem)
		}
	}
}

func TestEveryDamagedByteIsFound(t *testing.T) {
	dir := writeSample(t)
	for _, name := range []string{firstBase, firstLog, firstEnd, secondBase, secondLog} {
		original := edit(t, dir, name, slices.Clone)
		checked := len(original)
		if name == secondLog { // its last checkpoint looks like a torn write
			checked -= frameBytes + checkpointBytes
		}
		for i := range checked {
			edit(t, dir, name, func([]byte) []byte { return slices.Concat(original[:i], []byte{original[i] ^ 0x10}, original[i+1:]) })
			a := mustOpen(t, dir)
			if _, problems := verify(t, a); !strings.Contains(problems, name) {
				t.Fatalf("byte %d of %s: the problems are %q", i, name, problems)
			}
			for _, r := range a.Ranges() {
				if keys, _, err := keysAt(a, r.To); err != nil || !strings.HasSuffix(keys, fmt.Sprint("k", uint64(r.To/10*10))) {
					t.Fatalf("byte %d of %s: the listed moment %d gives %q and %v", i, name, r.To, keys, err)
				}
			}
		}
		edit(t, dir, name, func([]byte) []byte { return original })
	}
}

func TestATruncatedFileIsDamagedUnlessItIsOpen(t *testing.T) {
	dir := writeSample(t)
	for _, name := range []string{firstLog, secondLog} {
		original := edit(t, dir, name, slices.Clone)
		for size := range len(original) {
			edit(t, dir, name, func([]byte) []byte { return original[:size] })
			if problems := mustOpen(t, dir).Problems(); (len(problems) == 0) != (name == secondLog) {
				t.Fatalf("%d bytes of %s: the problems are %v", size, name, problems)
			}
		}
		edit(t, dir, name, func([]byte) []byte { return original })
	}
}

func TestLatestDoesNotHideDamage(t *testing.T) {
	dir := writeSample(t)
	edit(t, dir, secondLog, func(b []byte) []byte { return bytes.Replace(b, []byte("k80"), []byte("k81"), 1) })
	a := mustOpen(t, dir)
	if _, err := a.Latest(); !errors.Is(err, ErrDamaged) || describeRanges(a) != "10-42 60-72" {
		t.Errorf("got %v, and the ranges %s", err, describeRanges(a))
	}
}

func TestANewerFormatIsNamed(t *testing.T) {
	dir := writeSample(t)
	edit(t, dir, secondBase, func(b []byte) []byte { return slices.Replace(b, len(magic), prefixBytes, version+1) })
	if _, _, err := keysAt(mustOpen(t, dir), 70); !errors.Is(err, ErrNewer) {
		t.Error(err)
	}
}

func TestVerifyComparesHashes(t *testing.T) {
	dir, s := Directory(t.TempDir()), newSource(t)
	w := s.base(dir, 1, 10)
	page := s.put(20)
	page.Hash++
	s.check(w.Page(0, page, page.AppendTo(nil)))
	s.follow(w, 30)
	w.close()
	a := mustOpen(t, dir)
	if _, problems := verify(t, a); !strings.Contains(problems, "at timestamp 20, the replayed state differs") || describeRanges(a) != "" {
		t.Errorf("got the problems %q, and the ranges %q", problems, describeRanges(a))
	}
}

func TestAClockThatIsAheadHidesNoGap(t *testing.T) {
	dir, s := Directory(t.TempDir()), newSource(t)
	w := s.base(dir, 1, 10)
	s.check(w.addCheckpoint(checkpoint{cut: 10, confirmed: 1000}))
	s.check(w.end(missed))
	s.put(20)
	s.base(dir, 2, 30)
	if got := describeRanges(mustOpen(t, dir)); got != "10-10 30-30" {
		t.Error(got)
	}
}

func TestANewBaseThatIsBehindHidesNoWrite(t *testing.T) {
	dir, s := Directory(t.TempDir()), newSource(t)
	old := s.base(dir, 1, 10)
	s.follow(old, 20, 30)
	s.check(old.end(replaced))
	behind := newSource(t)
	behind.put(10)
	w := behind.base(dir, 2, 20)
	s.check(w.addCheckpoint(checkpoint{cut: 20, confirmed: 50})) // the follower's clock is ahead
	w.close()
	for _, at := range []raft.Stamp{30, 50} {
		if keys, _, err := keysAt(mustOpen(t, dir), at); keys != "k10 k20 k30" {
			t.Errorf("at %d: got %q and %v", at, keys, err)
		}
	}
}

// A loggedWriter records the kinds of the records that are written, and the syncs.
type loggedWriter struct {
	Writer
	log *[]string
}

func (w loggedWriter) Write(b []byte) (int, error) {
	*w.log = append(*w.log, map[recordKind]string{pageRecord: "page", checkpointRecord: "checkpoint"}[recordKind(b[4])])
	return w.Writer.Write(b)
}

func (w loggedWriter) Sync() error {
	*w.log = append(*w.log, "sync")
	return w.Writer.Sync()
}

// A torn page before an intact checkpoint would look like damage.
func TestACheckpointFollowsASync(t *testing.T) {
	s := newSource(t)
	w := s.base(Directory(t.TempDir()), 1, 10)
	defer w.close()
	var log []string
	w.openSegment()
	w.file = loggedWriter{w.file, &log}
	s.follow(w, 20)
	if got := strings.Join(log, " "); got != "page sync checkpoint sync" {
		t.Error(got)
	}
}

func TestRetentionKeepsTheLastBaseBeforeItsPeriod(t *testing.T) {
	for _, c := range []struct {
		from   raft.Stamp
		before uint32
		want   []uint32
	}{
		{from: 19, before: 4},
		{20, 4, []uint32{1}},
		{39, 4, []uint32{1}}, // the third base is damaged
		{40, 4, []uint32{1, 2, 3}},
		{40, 2, []uint32{1}}, // the second is still being written
	} {
		var h history
		for i, start := range []raft.Stamp{10, 20, 0, 40} {
			h.add(generationID{number: uint32(i + 1)}, start, 1)
		}
		if got := h.expire(c.from, c.before); !slices.Equal(got, c.want) {
			t.Errorf("from %d and before generation %d: got %v, want %v", c.from, c.before, got, c.want)
		}
	}
}

// FuzzArchive replaces one file of the sample. If resealed is set, it first corrects the checksums, so that the decoders
// behind them are reached. Every listed moment must then be indexed, or be refused for a reason.
func FuzzArchive(f *testing.F) {
	names := []string{firstBase, firstLog, firstEnd, secondBase, secondLog}
	dir := writeSample(f)
	for i, name := range names {
		f.Add(uint8(i), true, edit(f, dir, name, slices.Clone))
	}
	f.Fuzz(func(t *testing.T, file uint8, resealed bool, content []byte) {
		name := names[int(file)%len(names)]
		id, _, _ := parseName(name)
		if resealed {
			content = reseal(id, content)
		}
		original := edit(t, dir, name, func([]byte) []byte { return content })
		defer edit(t, dir, name, func([]byte) []byte { return original })
		a, err := Open(dir)
		if err != nil {
			return
		}
		a.Flushes()
		for _, r := range a.Ranges() {
			if r.From > r.To {
				t.Fatalf("a range goes from %d to %d", r.From, r.To)
			}
			m, err := a.At(r.To, nil)
			if err != nil {
				continue
			}
			for _, part := range m.Cut.Partitions {
				for _, e := range slices.Concat(part.Snapshot, part.Log) {
					if _, err := m.ReadAt(make([]byte, e.Length), e.Offset); err != nil {
						t.Fatal(err)
					}
				}
			}
			m.Close()
		}
	})
}

func reseal(id segmentID, content []byte) []byte {
	content = slices.Clone(content)
	for offset := int64(prefixBytes); offset+frameBytes <= int64(len(content)); {
		frame := content[offset:]
		end := offset + frameBytes + bodyLength(frame)
		if end > int64(len(content)) {
			break
		}
		binary.BigEndian.PutUint32(frame[checkedBytes:], checksum(id, offset, frame, content[offset+frameBytes:end]))
		offset = end
	}
	return content
}
