package snapshot

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/field"
)

// A file is what the disk holds, or is to hold, under the name of one snapshot. The disk is asked
// for one change at a time, and for none while the file is read. So its answers are always about
// the file as it is known here.
type file struct {
	key
	sealed   bool // complete and durable; it never changes
	stale    bool // what is on the disk must be removed before anything else
	busy     bool // the disk is changing it
	reads    int  // under way
	damaged  bool // sealed, but not all of it can be read
	removing bool // sealed, to be removed when no upload uses it
	unused   bool // found at the start, and not read or relied on since
	use      fileUse
	pieces   int           // on the disk; 0 if unknown
	bytes    int           // of its pieces; until all have been read, a file of an earlier process seems shorter
	measured int           // pieces that bytes has counted
	header   header        // of a sealed file; zero until it was read
	pending  *pendingWrite // what is being written, or will be once the stale content is removed
}

// writer returns who is writing f, or nil.
func (f *file) writer() fileWriter {
	if f.pending == nil {
		return nil
	}
	return f.pending.writer
}

// measure counts a piece that was written or read, if it is the next one.
func (f *file) measure(number int, piece []byte) {
	if number == f.measured {
		f.bytes, f.measured = f.bytes+len(piece), f.measured+1
	}
}

// readable reports whether f exists and is complete.
func (f *file) readable() bool { return f != nil && f.sealed && !f.stale }

// intact reports whether f is readable and not known to be damaged.
func (f *file) intact() bool { return f.readable() && !f.damaged }

// A pendingWrite is what is to be written into a file.
type pendingWrite struct {
	writer fileWriter
	pieces [][]byte // not written yet, in order
	last   bool     // seal the file after these pieces
}

// A fileWriter is told what becomes of its pendingWrite.
type fileWriter interface {
	// pieceWritten: the first of the pieces is written, and not pending any more.
	pieceWritten(ctx actors.Context)
	// sealed: the file is complete and durable.
	sealed(ctx actors.Context)
	// failed: the file is being removed.
	failed(ctx actors.Context, err error)
}

// newFile begins to write the file of a snapshot. It replaces what there was under that name. An
// earlier writer is not told.
func (mgr *Manager) newFile(key key, w fileWriter) *file {
	f := mgr.files[key]
	if f == nil {
		f = &file{key: key}
		mgr.files[key] = f
	}
	f.stale = f.stale || f.busy || f.pieces > 0 || f.sealed
	f.pending, f.unused = &pendingWrite{writer: w}, false
	return f
}

// discardFile removes a file that is being written. Its writer is not told.
func (mgr *Manager) discardFile(ctx actors.Context, f *file) {
	if f.busy {
		ctx.Mark(markDiscarded)
	}
	f.pending = nil
	f.stale = f.stale || f.busy || f.pieces > 0
	mgr.advanceFile(ctx, f)
}

// advanceFile asks the disk for the next change of f, if one is due and none is under way.
func (mgr *Manager) advanceFile(ctx actors.Context, f *file) {
	switch w := f.pending; {
	case f.busy || (f.stale && f.reads > 0):
	case f.stale:
		f.busy = true
		ctx.Disk().RemoveFile(f.name())
	case w != nil && len(w.pieces) > 0:
		f.busy = true
		ctx.Disk().WriteFile(f.name(), w.pieces[0])
	case w != nil && w.last:
		f.busy = true
		ctx.Disk().SealFile(f.name())
	case w == nil && !f.sealed:
		delete(mgr.files, f.key)
	}
}

// endChange returns the file that the disk has changed.
func (mgr *Manager) endChange(name string) *file {
	key, ok := parseName(name)
	f := mgr.files[key]
	assert(ok && f != nil && f.busy, "the disk answers what it was not asked about file %s", name)
	f.busy = false
	return f
}

func (mgr *Manager) fileWritten(ctx actors.Context, m actors.FileWritten) {
	f := mgr.endChange(m.File)
	switch {
	case f.stale: // discarded meanwhile
	case m.Err != nil:
		mgr.failWrite(ctx, f, m.Err)
	default:
		f.pieces++
		assert(m.Pieces == f.pieces, "file %s has %d pieces after %d were written", m.File, m.Pieces, f.pieces)
		f.measure(f.pieces-1, f.pending.pieces[0])
		f.pending.pieces = f.pending.pieces[1:]
		f.pending.writer.pieceWritten(ctx)
	}
	mgr.advanceFile(ctx, f)
}

func (mgr *Manager) fileSealed(ctx actors.Context, m actors.FileSealed) {
	f := mgr.endChange(m.File)
	switch {
	case f.stale: // discarded meanwhile
	case m.Err != nil:
		mgr.failWrite(ctx, f, m.Err)
	default:
		assert(m.Pieces == f.pieces, "file %s has %d pieces after %d were written", m.File, m.Pieces, f.pieces)
		w := f.pending.writer
		f.sealed, f.pending = true, nil
		w.sealed(ctx)
	}
	mgr.advanceFile(ctx, f)
}

// failWrite removes a file that could not be written. Until then the disk takes nothing more under
// its name.
func (mgr *Manager) failWrite(ctx actors.Context, f *file, err error) {
	w := f.pending.writer
	f.pending, f.stale = nil, true
	w.failed(ctx, err)
}

func (mgr *Manager) fileRemoved(ctx actors.Context, m actors.FileRemoved) {
	f := mgr.endChange(m.File)
	if m.Err != nil { // the next write under this name fails, too, and removes it again
		ctx.Log().Warn("cannot remove a snapshot", "file", m.File, "err", m.Err)
	}
	*f = file{key: f.key, pending: f.pending}
	if _, fetching := f.writer().(*fetch); fetching {
		f.use = fetchedFile
	}
	mgr.advanceFile(ctx, f)
}

// formatVersion is the version of the files that this package reads and writes.
const formatVersion = 1

// errVersion: another version of this program has written the file, which is not damaged.
var errVersion = errors.New("format version")

// A header is the first piece of a file.
type header struct {
	group raft.GroupID
	// copy is a random number, not zero, that is drawn when the snapshot is captured. Files
	// with the same number are equal to the last byte, because one was fetched from the other.
	copy     uint64
	snapshot raft.Snapshot
}

func (h header) key() key { return keyOf(h.group, h.snapshot) }

// appendTo appends the encoding of h to b.
func (h header) appendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, formatVersion)
	b = field.AppendNumber(b, 2, uint64(h.group))
	b = field.AppendNumber(b, 3, h.copy)
	return field.AppendBytes(b, 4, h.snapshot.AppendTo(nil))
}

// decodeHeader is the inverse of [header.appendTo].
func decodeHeader(b []byte) (header, error) {
	var h header
	var version uint64
	var err error
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			version = d.Uint()
		case 2:
			h.group = raft.GroupID(d.Uint())
		case 3:
			h.copy = d.Uint()
		case 4:
			h.snapshot, err = raft.DecodeSnapshot(d.Bytes())
			d.Check(err == nil)
		}
	}
	if !d.Failed() && version != formatVersion {
		return header{}, fmt.Errorf("snapshot: %w: %w %d, but this release supports version %d",
			ErrMalformed, errVersion, version, formatVersion)
	}
	if d.Failed() || h.group == 0 || h.copy == 0 || h.snapshot.Index == 0 {
		return header{}, fmt.Errorf("snapshot: %w: invalid file header", ErrMalformed)
	}
	return h, nil
}

// checkHeader returns the header in the first piece of the file of k.
func checkHeader(k key, piece []byte) (header, error) {
	h, err := decodeHeader(piece)
	if err == nil && h.key() != k {
		err = fmt.Errorf("snapshot: %w: file %s has the header of %s", ErrMalformed, k.name(), h.key().name())
	}
	return h, err
}

const namePrefix = "snapshot-"

// name is the name of the file of a snapshot.
func (k key) name() string {
	return fmt.Sprintf("%s%d-%d-%d", namePrefix, k.group, k.index, k.term)
}

// parseName is the inverse of [key.name]. It reports whether the name is one.
func parseName(name string) (key, bool) {
	rest, _ := strings.CutPrefix(name, namePrefix)
	var numbers [3]uint64
	parts := strings.Split(rest, "-")
	if len(parts) != len(numbers) {
		return key{}, false
	}
	for i, part := range parts {
		numbers[i], _ = strconv.ParseUint(part, 10, 64)
	}
	k := key{raft.GroupID(numbers[0]), raft.Index(numbers[1]), raft.Term(numbers[2])}
	return k, k.name() == name && k.group != 0 && k.index != 0
}

// A read is a piece that the disk was asked for.
type read struct {
	file  *file
	piece int
	done  func(actors.Context, actors.FileRead)
}

// read asks the disk for a piece of f.
func (mgr *Manager) read(ctx actors.Context, f *file, piece int, done func(actors.Context, actors.FileRead)) {
	f.reads, f.unused = f.reads+1, false
	mgr.reads = append(mgr.reads, read{f, piece, done})
	ctx.Disk().ReadFile(f.name(), piece)
}

// fileRead ends the oldest read of that piece. If there are several, they all get the same,
// because the file does not change meanwhile.
func (mgr *Manager) fileRead(ctx actors.Context, m actors.FileRead) {
	i := slices.IndexFunc(mgr.reads, func(r read) bool { return r.file.name() == m.File && r.piece == m.Piece })
	assert(i >= 0, "the disk read piece %d of file %s, which it was not asked for", m.Piece, m.File)
	r := mgr.reads[i]
	mgr.reads = slices.Delete(mgr.reads, i, i+1)
	r.file.reads--
	if m.Err == nil {
		r.file.pieces = m.Pieces
		r.file.measure(m.Piece, m.Data)
	}
	if errors.Is(m.Err, actors.ErrCorrupt) || errors.Is(m.Err, actors.ErrNoFile) {
		mgr.fileDamaged(ctx, r.file, m.Err)
	}
	r.done(ctx, m)
	mgr.advanceFile(ctx, r.file)
}

// fileDamaged records that a file cannot be read. It stays on the disk for inspection until an
// intact one replaces it or the group keeps another snapshot.
func (mgr *Manager) fileDamaged(ctx actors.Context, f *file, err error) {
	ctx.Mark(markDamaged)
	f.damaged = true
	ctx.Log().Error("a snapshot is damaged", "file", f.name(), "err", err)
	mgr.reportDamage(ctx, f)
}

// withHeader calls then once the header of f is read, at once if it was read before.
func (mgr *Manager) withHeader(ctx actors.Context, f *file, then func(actors.Context, error)) {
	if f.header.copy != 0 {
		then(ctx, nil)
		return
	}
	mgr.read(ctx, f, 0, func(ctx actors.Context, m actors.FileRead) {
		then(ctx, mgr.readHeader(ctx, f, m))
	})
}

// readHeader decodes the header of f. A malformed one counts as damage, though its checksum is
// right. One of another version does not: another program can read it.
func (mgr *Manager) readHeader(ctx actors.Context, f *file, m actors.FileRead) error {
	if m.Err != nil {
		return m.Err
	}
	h, err := checkHeader(f.key, m.Data)
	switch {
	case errors.Is(err, errVersion):
		return err
	case err != nil:
		mgr.fileDamaged(ctx, f, err)
		return fmt.Errorf("%w: %w", actors.ErrCorrupt, err)
	}
	f.header = h
	return nil
}
