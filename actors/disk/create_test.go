package disk

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// A dyingVolume performs the number of operations in left, and fails all later ones.
type dyingVolume struct {
	OS
	left int
}

func (v *dyingVolume) step(do func() error) error {
	if v.left--; v.left < 0 {
		return errDisk
	}
	return do()
}

func (v *dyingVolume) Create(path string) (f File, err error) {
	err = v.step(func() error { f, err = v.OS.Create(path); return err })
	return f, err
}

func (v *dyingVolume) Rename(from, to string) error {
	return v.step(func() error { return v.OS.Rename(from, to) })
}

func (v *dyingVolume) RemoveAll(path string) error {
	return v.step(func() error { return v.OS.RemoveAll(path) })
}

func (v *dyingVolume) SyncDirectory(path string) error {
	return v.step(func() error { return v.OS.SyncDirectory(path) })
}

var created = Identity{Cluster: 7, Node: 4}

// sealing returns a fill function for Create that seals one file and then returns err.
func sealing(name string, err error) func(*Files) (Identity, error) {
	return func(f *Files) (Identity, error) {
		_, written := f.Write(name, []byte("content"))
		_, sealed := f.Seal(name)
		return created, errors.Join(written, sealed, err)
	}
}

// The test interrupts Create at each of its steps, in a directory that holds the remains of an earlier failed Create.
func TestCreateIsAtomic(t *testing.T) {
	for steps, done := 0, false; !done; steps++ {
		dir := filepath.Join(t.TempDir(), "data")
		if err := Create(OS{}, dir, sealing("earlier", errDisk)); !errors.Is(err, errDisk) {
			t.Fatal(err)
		}
		done = Create(&dyingVolume{left: steps}, dir, sealing("first", nil)) == nil
		want := []string{"first"}
		if id, err := Peek(dir); errors.Is(err, ErrBlank) && !done {
			want = nil
		} else if err != nil || id != created {
			t.Fatalf("after %d steps: %v, %v", steps, id, err)
		}
		s, err := Open(dir, created)
		if err != nil {
			t.Fatalf("after %d steps: %v", steps, err)
		}
		if got, err := s.Files().List(); err != nil || !slices.Equal(got, want) || s.Incarnation() != 1 {
			t.Errorf("after %d steps: incarnation %d with %q, %v; want %q", steps, s.Incarnation(), got, err, want)
		}
		s.Close()
	}
}

func TestCreateKeepsData(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	if _, err := Peek(dir); !errors.Is(err, ErrBlank) {
		t.Errorf("a missing directory: %v", err)
	}
	err := Create(OS{}, dir, func(f *Files) (Identity, error) {
		if err := Create(OS{}, dir, sealing("rival", nil)); !errors.Is(err, ErrInUse) {
			t.Errorf("during a creation: %v", err)
		}
		return sealing("first", nil)(f)
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := Create(OS{}, dir, sealing("second", nil)); !errors.Is(err, ErrNotBlank) {
		t.Errorf("after a creation: %v", err)
	}
	if err := os.Remove(filepath.Join(dir, identityFile)); err != nil {
		t.Fatal(err)
	}
	if _, err := Peek(dir); err == nil || errors.Is(err, ErrBlank) || Create(OS{}, dir, sealing("third", nil)) == nil {
		t.Errorf("a directory that lost its identity is treated as blank: %v", err)
	}
	if _, err := os.Stat(filepath.Join(dir, filesDirectory, "first")); err != nil {
		t.Error(err)
	}
}
