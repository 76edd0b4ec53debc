package bench

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// A footprint is a node's disk usage in bytes.
type footprint struct {
	Journal   int64 `json:"journalBytes"`
	Snapshots int64 `json:"snapshotBytes"`
	// Generation is the number of the newest journal generation.
	Generation int `json:"generation"`
}

// footprintOf measures a data directory. Files may vanish meanwhile.
func footprintOf(dir string) (footprint, error) {
	journal, err := SizeOfTree(filepath.Join(dir, "logs"))
	snapshots, err2 := SizeOfTree(filepath.Join(dir, "files"))
	f := footprint{Journal: journal, Snapshots: snapshots}
	logs, _ := filepath.Glob(filepath.Join(dir, "logs", "journal-*")) // the pattern is valid
	for _, log := range logs {
		_, digits, _ := strings.Cut(filepath.Base(log), "-")
		number, _ := strconv.Atoi(digits) // zero if the name has no number
		f.Generation = max(f.Generation, number)
	}
	return f, errors.Join(err, err2)
}

// SizeOfTree returns the total size of the files below a directory.
func SizeOfTree(dir string) (bytes int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			var info fs.FileInfo
			if info, err = d.Info(); err == nil {
				bytes += info.Size()
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	return bytes, err
}

// writesSnapshot reports whether any node has a snapshot that is not complete.
func writesSnapshot(p *processes.Cluster) bool {
	names, _ := fs.Glob(os.DirFS(p.Data), "*/files/snapshot-*.tmp") // the pattern is valid
	return len(names) > 0
}

// A snapshotFile is a snapshot of a group on the disk of a node.
type snapshotFile struct {
	index    uint64 // the index of the last entry that it covers
	bytes    int64
	complete bool // false while it is being written
}

// snapshotsOf lists the snapshots of a group in a data directory.
func snapshotsOf(dir string, group uint64) (list []snapshotFile) {
	entries, err := os.ReadDir(filepath.Join(dir, "files"))
	if err != nil {
		return nil
	}
	prefix := fmt.Sprintf("snapshot-%d-", group)
	for _, e := range entries {
		info, err := e.Info()
		if err != nil || !strings.HasPrefix(e.Name(), prefix) {
			continue
		}
		name, writing := strings.CutSuffix(e.Name(), ".tmp")
		index, _, _ := strings.Cut(strings.TrimPrefix(name, prefix), "-")
		f := snapshotFile{bytes: info.Size(), complete: !writing}
		f.index, _ = strconv.ParseUint(index, 10, 64) // the name always has a number here
		list = append(list, f)
	}
	return list
}
