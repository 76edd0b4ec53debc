package disk_test

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/actors/disk"
)

func TestNotes(t *testing.T) {
	dir, values := t.TempDir(), map[string]string{"path": "/a \"b\"\n\xff", "empty": ""}
	reopen := func(use func(*disk.Store) error) {
		t.Helper()
		store, err := disk.Open(dir, disk.Identity{Cluster: 1, Node: 1})
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(use(store), store.Close()); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(values map[string]string, latest bool) {
		t.Helper()
		if note, err := disk.ReadNote(dir, "note"); err != nil || !maps.Equal(note.Values, values) || note.Latest != latest {
			t.Fatalf("got %+v, %v; want %q and Latest %v", note, err, values, latest)
		}
	}
	expect(nil, false)
	reopen(func(s *disk.Store) error { return s.WriteNote("note", values) })
	expect(values, true)
	reopen(func(*disk.Store) error { return nil })
	expect(values, false)

	path := filepath.Join(dir, "note")
	intact, _ := os.ReadFile(path)
	for i := range intact {
		flipped := slices.Clone(intact)
		flipped[i] ^= 1
		for _, damaged := range [][]byte{flipped, intact[:i]} {
			if err := os.WriteFile(path, damaged, 0o600); err != nil {
				t.Fatal(err)
			}
			if note, err := disk.ReadNote(dir, "note"); err == nil {
				t.Fatalf("%q is read as %+v", damaged, note)
			}
		}
	}
}
