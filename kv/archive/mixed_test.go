package archive

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/raft"
)

// writeGeneration writes the complete files of a follower that has lost its directory. The cluster has an entry at every
// multiple of ten.
func writeGeneration(t *testing.T, dir Directory, id generationID, from, to raft.Stamp) *writer {
	s := newSource(t)
	s.tag = id.tag
	for stamp := raft.Stamp(10); stamp < from; stamp += 10 {
		s.put(stamp)
	}
	w := s.base(dir, id.number, from)
	for stamp := from + 10; stamp <= to; stamp += 10 {
		s.follow(w, stamp)
	}
	s.check(w.addCheckpoint(checkpoint{cut: to, confirmed: to, oldest: id.number}))
	s.check(w.completeSegment())
	return w
}

// Whatever the numbers of the generations are, exactly the moments that one of them holds can be restored.
func TestMixedHistories(t *testing.T) {
	for want, periods := range map[string][3][2]raft.Stamp{
		"10-30 60-80":       {{10, 20}, {20, 30}, {60, 80}},
		"10-20 40-50 70-80": {{10, 20}, {40, 50}, {70, 80}},
		"10-80":             {{10, 80}, {20, 30}, {50, 60}},
	} {
		for _, numbers := range [][3]uint32{{1, 2, 1}, {5, 6, 1}, {1, 1, 1}, {2, 1, 2}, {3, 2, 1}} {
			dir := Directory(t.TempDir())
			for i, period := range periods {
				writeGeneration(t, dir, generationID{numbers[i], uint32(9 - i)}, period[0], period[1])
			}
			a := mustOpen(t, dir)
			verify(t, a)
			if latest, err := a.Latest(); describeRanges(a) != want || latest != 80 || len(a.conflicts) > 0 {
				t.Errorf("%v: got the ranges %s up to %d, %v and %v, want %s", numbers, describeRanges(a), latest, err, a.conflicts, want)
			}
			for at := raft.Stamp(10); at <= 80; at += 5 {
				isHeld := slices.ContainsFunc(periods[:], func(p [2]raft.Stamp) bool { return p[0] <= at && at <= p[1] })
				keys, _, err := keysAt(a, at)
				if (isHeld && len(strings.Fields(keys)) != int(at/10)) || (!isHeld && !errors.Is(err, ErrGap)) {
					t.Errorf("%v with %v at %d: got %q and %v", periods, numbers, at, keys, err)
				}
			}
		}
	}
}

func TestAnEarlierHistoryHidesNoLostBase(t *testing.T) {
	for _, earlier := range []uint32{1, 5} {
		dir := Directory(t.TempDir())
		writeGeneration(t, dir, generationID{earlier, 0xfff}, 10, 20)
		writeGeneration(t, dir, generationID{1, 0xabc}, 40, 50)
		if _, _, err := keysAt(mustOpen(t, dir), 30); !errors.Is(err, ErrRestarted) {
			t.Errorf("after generation %d: the gap has the cause %v", earlier, err)
		}
		newSource(t).check(dir.Remove(firstBase))
		a := mustOpen(t, dir)
		if _, err := a.Latest(); !errors.Is(err, ErrMissing) || a.HasLeftovers() {
			t.Errorf("after generation %d: got %v and the leftovers %v", earlier, err, a.leftovers)
		}
	}
}

func TestACopyOfTheClusterIsAConflict(t *testing.T) {
	dir, clone := Directory(t.TempDir()), newSource(t)
	writeGeneration(t, dir, generationID{1, 1}, 10, 50)
	w := clone.base(dir, 1, 10)
	clone.follow(w, 20, 31, 41)
	w.close()
	a := mustOpen(t, dir)
	for at, want := range map[raft.Stamp]error{25: nil, 30: ErrConflict, 35: ErrConflict} {
		if _, _, err := keysAt(a, at); !errors.Is(err, want) {
			t.Errorf("at %d: got %v, want %v", at, err, want)
		}
	}
	if _, problems := verify(t, a); !strings.Contains(problems, "000001-00000001-* and 000001-00000abc-* hold different writes") {
		t.Errorf("the problems are %q", problems)
	}
}

func TestTheFilesOfEachClusterAreNamed(t *testing.T) {
	dir, other := writeSample(t), newSource(t)
	other.cluster, other.tag = 8, 0xdef
	other.base(dir, 1, 100)
	_, err := Open(dir)
	if text := fmt.Sprint(err); !strings.Contains(text, ": 000001-00000abc-* 000002-00000abc-*\n") || !strings.HasSuffix(text, ": 000001-00000def-*") {
		t.Error(err)
	}
}

// Two followers continue copies of one directory. The bucket keeps the second file of one, and gets the third file of the
// other, which holds only a checkpoint.
func TestFilesOfTwoCopiesAreNotJoined(t *testing.T) {
	for _, hasChecksum := range []bool{true, false} {
		bucket := Directory(t.TempDir())
		writeGeneration(t, bucket, generationID{1, 0xabc}, 10, 20)
		w := writeGeneration(t, Directory(t.TempDir()), generationID{1, 0xabc}, 10, 40)
		w.files = bucket
		w.openSegment()
		if !hasChecksum { // as an earlier release writes it
			w.close()
			w.reopen(int64(prefixBytes))
			w.header.follows = 0
			w.writeRecord(record{kind: headerRecord, body: w.header.encode()})
		}
		newSource(t).check(errors.Join(w.addCheckpoint(checkpoint{cut: 40, confirmed: 45}), w.completeSegment()))
		a := mustOpen(t, bucket)
		if hasChecksum && len(a.Problems()) == 0 {
			t.Error("the table of contents shows no problem")
		}
		if keys, _, err := keysAt(a, 40); !errors.Is(err, ErrSpliced) || describeRanges(a) != "10-20" {
			t.Errorf("with checksum %t: got %q, %v and the ranges %s", hasChecksum, keys, err, describeRanges(a))
		}
	}
}

func TestRetentionKeepsALaterHistoryWithLowerNumbers(t *testing.T) {
	for from, want := range map[raft.Stamp][]uint32{55: nil, 65: nil, 70: {1, 5, 6}} {
		var h history
		for _, g := range [][3]raft.Stamp{{1, 50, 60}, {5, 10, 20}, {6, 20, 30}, {7, 70, 80}} {
			id := generationID{number: uint32(g[0])}
			h.add(id, g[1], 1)
			h.extend(segmentID{id, 1}, checkpoint{cut: g[2], confirmed: g[2]})
		}
		if got := h.expire(from, 7); !slices.Equal(got, want) {
			t.Errorf("from %d: got %v, want %v", from, got, want)
		}
	}
}

// interruptedFiles calls a function before it opens a file.
type interruptedFiles struct {
	Directory
	beforeOpen func()
}

func (f interruptedFiles) Open(name string) (Reader, int64, error) {
	f.beforeOpen()
	return f.Directory.Open(name)
}

func TestRetentionDuringVerifyIsNoDamage(t *testing.T) {
	for expireAt := 1; expireAt <= 6; expireAt++ {
		dir, opened := Directory(t.TempDir()), 0
		writeGeneration(t, dir, generationID{1, 0xabc}, 10, 20)
		a := mustOpen(t, interruptedFiles{dir, func() {
			if opened++; opened == expireAt {
				writeGeneration(t, dir, generationID{2, 0xabc}, 20, 30)
				newSource(t).check(removeBackward(dir, []string{firstBase, firstLog}))
			}
		}})
		if _, problems := verify(t, a); problems != "" || describeRanges(a) != "20-30" {
			t.Errorf("before file %d: got the problems %q and the ranges %q", expireAt, problems, describeRanges(a))
		}
	}
}

func TestTheParentsOfANewDirectoryAreSynced(t *testing.T) {
	root := t.TempDir()
	var synced []string
	err := Directory(root + "/a/b/").create(func(d Directory) error {
		synced = append(synced, string(d))
		return nil
	})
	if want := []string{filepath.Join(root, "a"), root}; err != nil || !slices.Equal(synced, want) {
		t.Errorf("got %v and %v, want %v", synced, err, want)
	}
}
