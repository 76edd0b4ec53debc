package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/archive"
	"github.com/understudy-kv/understudy/sim"
)

// archiveFiles is the directory of a simulated archive. It can fail in the middle of any operation.
type archiveFiles struct {
	files  []*archiveFile // sorted by name
	chance *sim.Stream

	failure   error // what changes fail with, once untilFail has run out; nil if the disk is healthy
	untilFail int
	misuse    error // the first change of a file that should be immutable
}

type archiveFile struct {
	name   string
	data   []byte
	synced int
}

var (
	// errArchiveKilled stands for the end of the process, so it fails every later change.
	errArchiveKilled = errors.New("the process was killed")
	// errArchiveFull still lets files be removed.
	errArchiveFull = errors.New("the disk is full")
)

// change returns the error of the next operation.
func (d *archiveFiles) change(needsSpace bool) error {
	if d.failure == nil || (d.failure == errArchiveFull && !needsSpace) {
		return nil
	}
	if d.untilFail--; d.untilFail >= 0 {
		return nil
	}
	return d.failure
}

func (d *archiveFiles) find(name string) (int, bool) {
	return slices.BinarySearchFunc(d.files, name, func(f *archiveFile, name string) int { return strings.Compare(f.name, name) })
}

// losePower keeps any part of the data that was not synced.
func (d *archiveFiles) losePower() {
	for _, f := range d.files {
		if unsynced := len(f.data) - f.synced; unsynced > 0 {
			if d.chance.Chance(0.5) {
				unsynced = d.chance.IntN(unsynced)
			}
			f.data = slices.Clone(f.data[:f.synced+unsynced])
			hole := f.data[f.synced+d.chance.IntN(len(f.data)-f.synced+1):]
			clear(hole[:d.chance.IntN(len(hole)+1)])
			f.synced = len(f.data)
		}
	}
}

func (d *archiveFiles) List() ([]archive.FileInfo, error) {
	var list []archive.FileInfo
	for _, f := range d.files {
		list = append(list, archive.FileInfo{Name: f.name, Bytes: int64(len(f.data))})
	}
	return list, nil
}

type archiveReader struct{ *bytes.Reader }

func (archiveReader) Close() error { return nil }

func (d *archiveFiles) Open(name string) (archive.Reader, int64, error) {
	i, found := d.find(name)
	if !found {
		return nil, 0, fs.ErrNotExist
	}
	return archiveReader{bytes.NewReader(d.files[i].data)}, int64(len(d.files[i].data)), nil
}

func (d *archiveFiles) Append(name string, size int64) (archive.Writer, error) {
	if err := d.change(true); err != nil {
		return nil, err
	}
	i, found := d.find(name)
	if !found {
		d.files = slices.Insert(d.files, i, &archiveFile{name: name})
	}
	f := d.files[i]
	f.data, f.synced = slices.Clone(f.data[:size]), int(size)
	return archiveWriter{d, f}, nil
}

func (d *archiveFiles) Rename(from, to string) error {
	if err := d.change(false); err != nil {
		return err
	}
	i, _ := d.find(from)
	f := d.files[i]
	d.files, f.name = slices.Delete(d.files, i, i+1), to
	i, exists := d.find(to)
	if d.misuse == nil && (exists || f.synced < len(f.data)) {
		d.misuse = fmt.Errorf("%s got its final name although it exists (%t), or lacks a sync", to, exists)
	}
	d.files = slices.Insert(d.files, i, f)
	return nil
}

func (d *archiveFiles) Remove(name string) error {
	if err := d.change(false); err != nil {
		return err
	}
	if i, found := d.find(name); found {
		d.files = slices.Delete(d.files, i, i+1)
	}
	return nil
}

type archiveWriter struct {
	directory *archiveFiles
	file      *archiveFile
}

func (w archiveWriter) Write(b []byte) (int, error) {
	wasWorking := w.directory.untilFail >= 0
	err := w.directory.change(true)
	switch {
	case err != nil && wasWorking:
		b = b[:w.directory.chance.IntN(len(b))]
	case err != nil:
		b = nil
	}
	w.file.data = append(w.file.data, b...)
	return len(b), err
}

func (w archiveWriter) Sync() error {
	err := w.directory.change(false)
	if err == nil {
		w.file.synced = len(w.file.data)
	}
	return err
}

func (archiveWriter) Close() error { return nil }
