package disk

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Only the node's user may access its data.
const (
	directoryMode = 0o700
	fileMode      = 0o600
)

// Releases up to 0.8.0 created data with these modes, which let the group read it.
const (
	formerDirectoryMode = 0o750
	formerFileMode      = 0o640
)

// restrictModes removes the group's access to the files that an earlier release created in a data directory. It leaves files
// that belong to another user or have another mode, since the operator chose those. Failures are ignored, because some
// volumes do not support modes.
func restrictModes(dir string) {
	_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return nil
		}
		if name != "." && OfVolume(name) {
			if entry.IsDir() {
				return fs.SkipDir
			}
			return nil
		}
		if info, err := entry.Info(); err == nil && hasFormerMode(info) {
			_ = os.Chmod(filepath.Join(dir, name), info.Mode()&^0o077)
		}
		return nil
	})
}

// hasFormerMode reports whether a file belongs to this process's user, and has the mode that earlier releases gave it.
func hasFormerMode(info fs.FileInfo) bool {
	if stat, ok := info.Sys().(*syscall.Stat_t); !ok || int(stat.Uid) != os.Geteuid() {
		return false
	}
	if info.IsDir() {
		return info.Mode().Perm() == formerDirectoryMode
	}
	return info.Mode().IsRegular() && info.Mode().Perm() == formerFileMode
}
