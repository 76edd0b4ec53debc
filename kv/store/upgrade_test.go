package store

import (
	"bytes"
	"compress/gzip"
	"encoding/gob"
	"os"
	"path/filepath"
	"testing"
)

// A releasedRun is a log from [TestModel] at the feature level of a release, and the snapshot that this release has written after
// applying it. Each file in testdata/released is named after its release, and holds a list of runs.
type releasedRun struct {
	Stamps   []uint64
	Commands [][]byte
	Snapshot []byte
}

func readReleasedRuns(t *testing.T, path string) (runs []releasedRun) {
	compressed, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	reader, err := gzip.NewReader(bytes.NewReader(compressed))
	if err == nil {
		err = gob.NewDecoder(reader).Decode(&runs)
	}
	if err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	return runs
}

// After an upgrade, one replica may replay its log while another loads a snapshot. A comparison must accuse neither.
func TestReplayEqualsTheSnapshotOfARelease(t *testing.T) {
	paths, _ := filepath.Glob("testdata/released/*.gob.gz")
	if len(paths) == 0 {
		t.Fatal("testdata/released has no runs")
	}
	upgraded := func(s *Store) []byte {
		s.Apply(s.stamp+1, RaiseCommand(Level))
		return all(s.ComparableSnapshot(), 1<<20)
	}
	for _, path := range paths {
		for i, run := range readReleasedRuns(t, path) {
			replayed := New()
			for j, command := range run.Commands {
				replayed.Apply(run.Stamps[j], command)
			}
			if got, want := upgraded(replayed), upgraded(restored(t, run.Snapshot)); !bytes.Equal(got, want) {
				t.Errorf("%s, run %d: the replay differs from the snapshot: %s", path, i, difference(got, want))
			}
		}
	}
}
