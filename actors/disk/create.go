package disk

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/understudy-kv/understudy/actors"
)

// newIdentityFile is the name of the identity file until [Create] has finished. It distinguishes an interrupted
// creation, whose files may be removed, from a directory that has lost its identity file.
const newIdentityFile = identityFile + ".new"

var (
	// ErrBlank is wrapped by the error of [Peek] for a directory that belongs to no node yet.
	ErrBlank = errors.New("contains no node data")
	// ErrNotBlank is wrapped by the error of [Create] for a directory that has an identity.
	ErrNotBlank = errors.New("already belongs to a node")
)

// Peek returns the identity of the node that owns a directory. It modifies nothing and takes no lock. The error wraps
// [ErrBlank] if the directory is missing or empty, or if [Create] did not finish.
func Peek(dir string) (Identity, error) {
	if err := checkContent(dir); err != nil && !errors.Is(err, os.ErrNotExist) {
		return Identity{}, err
	}
	l, err := readLabel(filepath.Join(dir, identityFile))
	if errors.Is(err, os.ErrNotExist) {
		return Identity{}, fmt.Errorf("data directory %s %w", dir, ErrBlank)
	}
	return l.Identity, err
}

// Sealed is the path of a data directory. Its methods read the sealed files there and, like [Peek], modify nothing.
type Sealed string

// List is like [Files.List].
func (s Sealed) List() ([]string, error) { return s.files().List() }

// Read is like [Files.Read].
func (s Sealed) Read(name string, piece int) actors.FileRead {
	f := s.files()
	defer f.close()
	return f.Read(name, piece)
}

func (s Sealed) files() *Files { return &Files{dir: filepath.Join(string(s), filesDirectory)} }

// Create initializes a blank directory as a node's data directory. With the directory locked, it calls fill, which
// seals the initial files and returns the node's identity. After an error or a crash, the directory is either blank or
// fully initialized.
func Create(v Volume, dir string, fill func(*Files) (Identity, error)) error {
	return explainNoSpace(dir, create(v, dir, fill))
}

func create(v Volume, dir string, fill func(*Files) (Identity, error)) error {
	if err := prepare(v, dir); err != nil {
		return err
	}
	lock, err := lockDirectory(dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	if id, err := Peek(dir); err == nil {
		return fmt.Errorf("data directory %s %w (node %d of cluster %016x)", dir, ErrNotBlank, id.Node, id.Cluster)
	} else if !errors.Is(err, ErrBlank) {
		return err
	}
	files, err := beginCreation(v, dir)
	if err != nil {
		return fmt.Errorf("data directory %s: %w", dir, err)
	}
	id, err := fill(files)
	if err := errors.Join(err, files.close()); err != nil {
		return err
	}
	if err := finishCreation(v, dir, id); err != nil {
		return fmt.Errorf("data directory %s: %w", dir, err)
	}
	return nil
}

func beginCreation(v Volume, dir string) (*Files, error) {
	if err := undoCreation(v, dir); err != nil {
		return nil, err
	}
	if err := writeFile(v, filepath.Join(dir, newIdentityFile), nil); err != nil {
		return nil, err
	}
	if err := v.SyncDirectory(dir); err != nil {
		return nil, err
	}
	return openFiles(v, filepath.Join(dir, filesDirectory))
}

func finishCreation(v Volume, dir string, id Identity) error {
	path := filepath.Join(dir, newIdentityFile)
	if err := writeFile(v, path, label{Identity: id, directory: rand.Uint32()}.appendTo(nil)); err != nil {
		return err
	}
	if err := v.Rename(path, filepath.Join(dir, identityFile)); err != nil {
		return err
	}
	return v.SyncDirectory(dir)
}

// undoCreation removes the files that an interrupted [Create] left in a directory without an identity.
func undoCreation(v Volume, dir string) error {
	path := filepath.Join(dir, newIdentityFile)
	if _, err := os.Lstat(path); errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if err := removeDurably(v, filepath.Join(dir, filesDirectory)); err != nil {
		return err
	}
	return removeDurably(v, path)
}
