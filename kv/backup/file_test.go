package backup_test

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/understudy-kv/understudy/kv/backup"
)

// An old backup may be freed gradually only if nobody can read it any more.
func TestRetiredFileStaysWholeForItsUsers(t *testing.T) {
	const size = 3 << 20
	for _, user := range []string{"reader", "hard link", "failed removal"} {
		path := filepath.Join(t.TempDir(), "old.rdb")
		if err := os.WriteFile(path, make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
		remove, read := func() error { return os.Remove(path) }, func() ([]byte, error) { return os.ReadFile(path) }
		switch user {
		case "reader":
			f, err := os.Open(path)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			read = func() ([]byte, error) { return io.ReadAll(f) }
		case "hard link":
			if err := os.Link(path, path+".link"); err != nil {
				t.Fatal(err)
			}
			read = func() ([]byte, error) { return os.ReadFile(path + ".link") }
		default:
			remove = func() error { return os.ErrPermission }
		}
		if err := backup.Retire(path, remove); (err != nil) != (user == "failed removal") {
			t.Errorf("%s: %v", user, err)
		}
		if content, err := read(); len(content) != size {
			t.Errorf("%s: %d bytes are left: %v", user, len(content), err)
		}
	}
}
