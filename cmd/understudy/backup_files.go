package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/backup"
)

// datedBackup is the layout of the names of backups in a directory. They sort by time.
const datedBackup = "understudy-20060102T150405Z.rdb"

// A backupTarget is where a backup goes. The backup is first written to a temporary file, so that a failure leaves the
// target as it was.
type backupTarget struct {
	file   *os.File
	dir    string    // of that file
	path   string    // as it was given; empty for a dated name in dir
	stream io.Writer // gets a copy of the file, or is nil if the file is renamed
}

func newBackupTarget(name string, stdout io.Writer, f *backupFlags) (t *backupTarget, err error) {
	t = &backupTarget{dir: f.spool, path: name}
	info, statErr := os.Stat(name)
	isDir := name != "-" && statErr == nil && info.IsDir()
	switch {
	case name == "":
		return nil, errors.New("the file name is empty")
	case f.keep > 0 && !isDir:
		return nil, fmt.Errorf("--keep needs a directory, and %s is none", name)
	case name == "-" && terminal.File(stdout) != nil:
		return nil, errors.New("standard output is a terminal; redirect it, or give a file name")
	case name == "-":
		t.stream = stdout
	case isDir:
		t.dir, t.path = name, ""
	case statErr == nil && !info.Mode().IsRegular(): // a pipe or a device must not be replaced
		if t.stream, err = os.OpenFile(name, os.O_WRONLY, 0); err != nil {
			return nil, err
		}
	default:
		t.dir = filepath.Dir(resolved(name))
	}
	if t.stream != nil {
		var scratch backup.Scratch
		scratch, err = backup.NewScratch(t.dir)
		t.file = scratch.File
	} else {
		t.file, err = os.CreateTemp(t.dir, ".understudy-backup-*")
	}
	if pathErr, is := errors.AsType[*fs.PathError](err); is {
		err = fmt.Errorf("cannot create a file in %s: %w", cmp.Or(t.dir, os.TempDir()), pathErr.Err)
	}
	return t, err
}

// resolved follows symbolic links, so that the file behind a link is replaced, and not the link.
func resolved(path string) string {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		return real
	}
	return path
}

// name returns the name of a backup that began at some time.
func (t *backupTarget) name(began time.Time) string {
	if t.path == "" {
		return filepath.Join(t.dir, began.UTC().Format(datedBackup))
	}
	return t.path
}

// metadata returns the default of --metadata.
func (t *backupTarget) metadata(name string) string {
	if t.stream != nil {
		return ""
	}
	return name
}

// commit delivers the complete file.
func (t *backupTarget) commit(ctx context.Context, name string) error {
	if t.stream == nil {
		return backup.Retire(name, func() error { return replaceWith(t.file, resolved(name)) })
	}
	defer context.AfterFunc(ctx, func() { t.file.Close() })()
	_, err := io.Copy(t.stream, io.NewSectionReader(t.file, 0, 1<<62))
	return err
}

// discard removes the temporary file, unless it has been renamed.
func (t *backupTarget) discard() {
	if t.stream != nil {
		backup.Scratch{File: t.file}.Close()
		return
	}
	t.file.Close()
	os.Remove(t.file.Name())
}

// replaceWith makes a temporary file durable, and gives it a name in the same directory.
func replaceWith(temporary *os.File, path string) error {
	if err := errors.Join(temporary.Sync(), temporary.Close()); err != nil {
		return err
	}
	if err := os.Rename(temporary.Name(), path); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer dir.Close()
	return dir.Sync()
}

// saveMetadata writes the settings and the users. If the users are not known, those of an earlier backup stay.
func saveMetadata(prefix string, report *backupReport, users []byte, known bool) error {
	settings, err := json.MarshalIndent(report, "", "  ")
	if err == nil {
		err = replaceFile(prefix+".json", append(settings, '\n'))
	}
	switch {
	case err != nil || !known:
		return err
	case len(users) > 0:
		return replaceFile(prefix+".acl", users)
	}
	return removeIfPresent(prefix + ".acl")
}

// replaceFile atomically writes a file that only its owner can read.
func replaceFile(path string, content []byte) error {
	temporary, err := os.CreateTemp(filepath.Dir(path), ".understudy-backup-*")
	if err != nil {
		return err
	}
	defer os.Remove(temporary.Name())
	defer temporary.Close()
	if _, err := temporary.Write(content); err != nil {
		return err
	}
	return replaceWith(temporary, path)
}

func removeIfPresent(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// removeOldBackups removes the dated backups in a directory, except for the new one and the newest others.
func removeOldBackups(dir, fresh string, keep int) (removed []string, err error) {
	entries, err := os.ReadDir(dir) // sorted by name, and so by time
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool {
		_, err := time.Parse(datedBackup, e.Name())
		return err != nil || !e.Type().IsRegular() || e.Name() == filepath.Base(fresh) || strings.Count(e.Name(), ".") > 1
	})
	for _, e := range entries[:max(len(entries)-(keep-1), 0)] {
		path := filepath.Join(dir, e.Name())
		err := backup.Retire(path, func() error { return os.Remove(path) })
		if err := errors.Join(err, removeIfPresent(path+".acl"), removeIfPresent(path+".json")); err != nil {
			return removed, err
		}
		removed = append(removed, path)
	}
	return removed, err
}
