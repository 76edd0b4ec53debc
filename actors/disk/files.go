package disk

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/understudy-kv/understudy/actors"
)

// filesDirectory is the subdirectory of a data directory that holds the files.
const filesDirectory = "files"

// Files are the files of a [Directory]. One goroutine may read them while another modifies them.
type Files struct {
	volume    Volume
	dir       string
	unsealed  map[string]*unsealed
	inventory *inventory

	reading sync.Mutex // guards open, and is held during reads
	open    handles
}

// openFiles opens the files in dir, and removes unsealed files that a crash left behind.
func openFiles(v Volume, dir string) (*Files, error) {
	if err := makeDirectory(v, dir); err != nil {
		return nil, err
	}
	if err := removeLeftovers(v, dir); err != nil {
		return nil, err
	}
	// A file's directory entry may not be durable if the process that sealed the file died before syncing the
	// directory. It must be durable before an actor sees the file.
	if err := v.SyncDirectory(dir); err != nil {
		return nil, err
	}
	f := &Files{volume: v, dir: dir, unsealed: map[string]*unsealed{}, inventory: newInventory()}
	names, err := f.List()
	for _, name := range names {
		f.inventory.add(f.path(name))
	}
	return f, err
}

// close abandons the files that are not sealed.
func (f *Files) close() error {
	var errs []error
	for _, d := range f.unsealed { // any order: the files are independent
		errs = append(errs, d.abandon())
	}
	f.reading.Lock()
	defer f.reading.Unlock()
	f.open.keep(0)
	return errors.Join(errs...)
}

func (f *Files) path(name string) string { return filepath.Join(f.dir, name) }

// List returns the names of the sealed files.
func (f *Files) List() (names []string, err error) {
	files, err := os.ReadDir(f.dir) // sorted
	for _, file := range files {
		if file.Type().IsRegular() && actors.CheckName(file.Name()) == nil {
			names = append(names, file.Name())
		}
	}
	return names, err
}

// Write appends a piece to an unsealed file, creating it if necessary, and returns the number of pieces so far.
func (f *Files) Write(name string, piece []byte) (pieces int, err error) {
	d := f.unsealed[name]
	if d == nil {
		if err := f.checkUnused(name); err != nil {
			return 0, err
		}
		d = newUnsealed(f.volume, f.path(name))
		f.unsealed[name] = d
	}
	err = d.write(piece)
	return len(d.index.entries), err
}

// checkUnused returns an error if name is invalid or belongs to a sealed file.
func (f *Files) checkUnused(name string) error {
	if err := actors.CheckName(name); err != nil {
		return err
	}
	_, err := os.Lstat(f.path(name))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = fmt.Errorf("%s is sealed", f.path(name))
	}
	return err
}

// Seal completes a file, makes it durable and returns its number of pieces.
func (f *Files) Seal(name string) (pieces int, err error) {
	d := f.unsealed[name]
	if d == nil {
		return 0, fmt.Errorf("%s: %w is being written", f.path(name), actors.ErrNoFile)
	}
	if err = d.seal(name); err == nil {
		delete(f.unsealed, name)
		f.inventory.add(f.path(name))
	}
	return len(d.index.entries), err
}

// Remove durably removes a file, sealed or not.
func (f *Files) Remove(name string) error {
	if err := actors.CheckName(name); err != nil {
		return err
	}
	f.inventory.forget(f.path(name))
	f.reading.Lock()
	f.open.drop(name) // an open handle would keep the space allocated
	f.reading.Unlock()
	if d := f.unsealed[name]; d != nil {
		delete(f.unsealed, name)
		if err := d.abandon(); err != nil {
			return err
		}
	}
	return removeDurably(f.volume, f.path(name))
}

// Read returns a piece of a sealed file.
func (f *Files) Read(name string, piece int) actors.FileRead {
	answer := actors.FileRead{File: name, Piece: piece}
	f.reading.Lock()
	defer f.reading.Unlock()
	h, err := f.open.get(f.dir, name)
	if err == nil {
		answer.Pieces = len(h.index.entries)
		answer.Data, err = h.read(piece)
	}
	if errors.Is(err, actors.ErrCorrupt) && !exists(f.path(name)) { // the file was removed during the read, and the reserve truncated it
		err = fmt.Errorf("%s: %w", f.path(name), actors.ErrNoFile)
	}
	answer.Err = err
	return answer
}

// behindBytes is how much of a file is written between two syncs. This keeps the file's final sync short, as well as
// any concurrent log sync.
const behindBytes = 1 << 20

// An unsealed file is being written. After its first failure it can only be
// abandoned.
type unsealed struct {
	volume Volume
	path   string // the path that it gets when it is sealed
	file   File
	index  index
	dirty  int // bytes written and not synced
	err    error
}

// newUnsealed creates a file. If that fails, all later operations on the file also fail, so that later pieces cannot
// form a file without the first ones.
func newUnsealed(v Volume, path string) *unsealed {
	var salt [8]byte
	rand.Read(salt[:]) // never returns an error
	d := &unsealed{volume: v, path: path, index: index{salt: binary.LittleEndian.Uint64(salt[:])}}
	d.file, d.err = v.Create(path + temporary)
	return d
}

// write adds a piece.
func (d *unsealed) write(piece []byte) error {
	if d.err == nil {
		d.err = d.append(piece)
	}
	return d.err
}

func (d *unsealed) append(piece []byte) error {
	if len(d.index.entries) == maxPieces {
		return fmt.Errorf("%s already has the maximum of %d pieces", d.path, maxPieces)
	}
	if _, err := d.file.Write(piece); err != nil {
		return err
	}
	d.index.add(piece)
	d.dirty += len(piece)
	if d.dirty < behindBytes {
		return nil
	}
	d.dirty = 0
	return d.file.Sync()
}

// seal writes the index, syncs the file and renames it to its final name.
func (d *unsealed) seal(name string) error {
	if d.err == nil {
		d.err = d.finish(name)
	}
	return d.err
}

func (d *unsealed) finish(name string) error {
	if _, err := d.file.Write(d.index.appendTo(nil, name)); err != nil {
		return err
	}
	if err := d.file.Sync(); err != nil {
		return err
	}
	if err := d.file.Close(); err != nil {
		return err
	}
	if err := d.volume.Rename(d.path+temporary, d.path); err != nil {
		return err
	}
	return d.volume.SyncDirectory(filepath.Dir(d.path))
}

// abandon removes the file.
func (d *unsealed) abandon() error {
	if d.file != nil {
		d.file.Close() // may already be closed
	}
	return d.volume.RemoveAll(d.path + temporary)
}

// openHandles is how many sealed files are kept open for the next read.
const openHandles = 8

// A handle is a sealed file, open for reading.
type handle struct {
	name  string
	path  string
	file  *os.File
	info  os.FileInfo
	index index
}

// openHandle opens a sealed file and reads its index.
func openHandle(dir, name string) (*handle, error) {
	if err := actors.CheckName(name); err != nil {
		return nil, err
	}
	h := &handle{name: name, path: filepath.Join(dir, name)}
	var err error
	h.file, err = openFile(h.path, os.O_RDONLY)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w", h.path, actors.ErrNoFile)
	}
	if err != nil {
		return nil, err
	}
	if err := h.load(); err != nil {
		return nil, errors.Join(err, h.file.Close())
	}
	return h, nil
}

// load reads the index from the end of the file.
func (h *handle) load() error {
	var err error
	if h.info, err = h.file.Stat(); err != nil {
		return err
	}
	end := h.info.Size()
	footer := make([]byte, footerBytes)
	if end < footerBytes {
		return corrupt("%s has only %d bytes, too few for its footer", h.path, end)
	}
	if err := h.readAt(footer, end-footerBytes); err != nil {
		return err
	}
	size, ok := indexBytes(footer)
	if !ok || int64(size) > end {
		return corrupt("%s: its footer is damaged", h.path)
	}
	content := make([]byte, size)
	if err := h.readAt(content, end-int64(size)); err != nil {
		return err
	}
	h.index, ok = decodeIndex(content, h.name)
	if !ok || h.index.size+int64(size) != end {
		return corrupt("%s: its index is damaged", h.path)
	}
	return nil
}

// sparePieces holds the memory of pieces that were read and returned. Sending a large snapshot would otherwise cause several
// garbage collections.
var sparePieces sync.Pool

type pieceRecycler struct{}

// Recycle implements [actors.Recycler].
func (pieceRecycler) Recycle(piece []byte) { sparePieces.Put(&piece) }

func newPiece(length int) []byte {
	if spare, _ := sparePieces.Get().(*[]byte); spare != nil && len(*spare) == length {
		return *spare
	}
	return make([]byte, length)
}

// read returns a piece.
func (h *handle) read(number int) ([]byte, error) {
	if number < 0 || number >= len(h.index.entries) {
		return nil, fmt.Errorf("%s has no piece %d, only %d pieces", h.path, number, len(h.index.entries))
	}
	e := h.index.entries[number]
	data := newPiece(int(e.length))
	if err := h.readAt(data, e.start); err != nil {
		return nil, err
	}
	if pieceSum(h.index.salt, number, data) != e.sum {
		return nil, corrupt("%s: piece %d at byte %d is damaged", h.path, number, e.start)
	}
	return data, nil
}

// readAt fills b from the given offset. A truncated file or a media error counts as corruption.
func (h *handle) readAt(b []byte, at int64) error {
	_, err := h.file.ReadAt(b, at)
	if unreadable(err) || errors.Is(err, io.EOF) {
		return corrupt("%s: %d bytes at %d: %w", h.path, len(b), at, err)
	}
	return err
}

// current reports whether the handle's path still refers to the open file.
func (h *handle) current() bool {
	info, err := os.Lstat(h.path)
	return err == nil && os.SameFile(info, h.info)
}

// handles is an LRU cache of open files, with the most recently used file last.
type handles []*handle

// get returns the handle of a file, and evicts the least recently used handle if the cache is full.
func (all *handles) get(dir, name string) (*handle, error) {
	at := slices.IndexFunc(*all, func(h *handle) bool { return h.name == name })
	if at >= 0 && (*all)[at].current() {
		h := (*all)[at]
		*all = append(slices.Delete(*all, at, at+1), h)
		return h, nil
	}
	all.drop(name)
	h, err := openHandle(dir, name)
	if err != nil {
		return nil, err
	}
	all.keep(openHandles - 1)
	*all = append(*all, h)
	return h, nil
}

// drop closes the handle of a file, if there is one.
func (all *handles) drop(name string) {
	*all = slices.DeleteFunc(*all, func(h *handle) bool {
		if h.name == name {
			h.file.Close() // read-only, so the error does not matter
		}
		return h.name == name
	})
}

// keep closes all but the n handles that were used last.
func (all *handles) keep(n int) {
	for len(*all) > n {
		all.drop((*all)[0].name)
	}
}
