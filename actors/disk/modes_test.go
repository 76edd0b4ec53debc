package disk

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func openAndClose(t *testing.T, dir string) {
	t.Helper()
	d, err := OpenDirectory(OS{}, dir, Identity{Cluster: 1, Node: 1}, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// modesIn returns the permissions of a directory and of everything in it.
func modesIn(t *testing.T, dir string) map[string]fs.FileMode {
	t.Helper()
	modes := map[string]fs.FileMode{}
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			modes[path] = info.Mode().Perm()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return modes
}

func TestOnlyTheOwnerCanAccessData(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o022))
	dir := filepath.Join(t.TempDir(), "data")
	openAndClose(t, dir)
	for path, mode := range modesIn(t, dir) {
		if mode&0o077 != 0 {
			t.Errorf("%s was created with mode %o", path, mode)
		}
		former := fs.FileMode(formerFileMode)
		if mode&0o100 != 0 {
			former = formerDirectoryMode
		}
		if err := os.Chmod(path, former); err != nil {
			t.Fatal(err)
		}
	}

	kept := map[string]fs.FileMode{filepath.Join(dir, "notes"): 0o644, filepath.Join(dir, ".volume"): formerFileMode}
	for path, mode := range kept {
		if err := os.WriteFile(path, nil, mode); err != nil {
			t.Fatal(err)
		}
	}
	openAndClose(t, dir)
	for path, mode := range modesIn(t, dir) {
		if want, isKept := kept[path]; (isKept && mode != want) || (!isKept && mode&0o077 != 0) {
			t.Errorf("%s has mode %o after an upgrade", path, mode)
		}
	}
}
