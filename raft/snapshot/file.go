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

// A file tracks the existing or future file of one snapshot. The manager has at most one modification of a file in
// progress, and none while the file is being read. So the disk's replies always refer to the state recorded here.
type file struct {
	key
	sealed   bool // complete and durable; it never changes
	stale    bool // the data on disk must be removed before any other operation
	busy     bool // a write, seal or removal is in progress
	reads    int  // number of reads in progress
	damaged  bool // sealed, but not all of it can be read
	removing bool // sealed, and to be removed once no upload uses it
	unused   bool // found at startup, and not read or needed since
	use      fileUse
	pieces   int           // number of pieces on disk; 0 if unknown
	bytes    int           // total size of the pieces; too low for a file found at startup until it is fully read
	measured int           // number of pieces included in bytes
	header   header        // zero until it is read from the sealed file
	pending  *pendingWrite // what is being written, or will be once the stale content is removed
}

// writer returns the writer of f, or nil.
func (f *file) writer() fileWriter {
	if f.pending == nil {
		return nil
	}
	return f.pending.writer
}

// measure adds the size of a piece that was written or read to f.bytes, if it is the next piece in sequence.
func (f *file) measure(number int, piece []byte) {
	if number == f.measured {
		f.bytes, f.measured = f.bytes+len(piece), f.measured+1
	}
}

// readable reports whether f exists and is complete.
func (f *file) readable() bool { return f != nil && f.sealed && !f.stale }

// intact reports whether f is readable and not known to be damaged.
func (f *file) intact() bool { return f.readable() && !f.damaged }

// A pendingWrite holds the data that remains to be written to a file.
type pendingWrite struct {
	writer fileWriter
	pieces [][]byte // not written yet, in order
	last   bool     // seal the file after these pieces
}

// A fileWriter is notified of the progress of its pendingWrite.
type fileWriter interface {
	// pieceWritten is called when the first pending piece has been written and removed from the list.
	pieceWritten(ctx actors.Context)
	// sealed is called when the file is complete and durable.
	sealed(ctx actors.Context)
	// failed is called when a write has failed. The file is then removed.
	failed(ctx actors.Context, err error)
}

// newFile starts writing the file of a snapshot, replacing any existing file of that name. An earlier writer is not
// notified.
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

// discardFile removes a file that is being written. Its writer is not notified.
func (mgr *Manager) discardFile(ctx actors.Context, f *file) {
	if f.busy {
		ctx.Mark(markDiscarded)
	}
	f.pending = nil
	f.stale = f.stale || f.busy || f.pieces > 0
	mgr.advanceFile(ctx, f)
}

// advanceFile starts the next disk operation on f, if one is needed and none is in progress.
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

// endChange marks the disk operation on the named file as finished, and returns the file.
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
		_, isReleased := ctx.Disk().(actors.PieceReleaser)
		if c := captureOf(f); c != nil && isReleased {
			c.spare = f.pending.pieces[0][:0]
		}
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

// failWrite schedules the removal of a file that could not be written. The disk rejects further writes to that name
// until the file is removed.
func (mgr *Manager) failWrite(ctx actors.Context, f *file, err error) {
	w := f.pending.writer
	f.pending, f.stale = nil, true
	w.failed(ctx, err)
}

func (mgr *Manager) fileRemoved(ctx actors.Context, m actors.FileRemoved) {
	f := mgr.endChange(m.File)
	if m.Err != nil { // the next write to this name also fails, which retries the removal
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

// errVersion means that the file is intact, but another release wrote it in an unsupported format.
var errVersion = errors.New("format version")

// A header is the first piece of a file.
type header struct {
	group raft.GroupID
	// copy is a nonzero random number that is chosen when the snapshot is captured. Files with the same number are
	// byte-for-byte identical, because they were fetched from the same original.
	copy     uint64
	snapshot raft.Snapshot
	witness  raft.ID // see [Write.Witness]
}

func (h header) key() key { return keyOf(h.group, h.snapshot) }

// appendTo appends the encoding of h to b.
func (h header) appendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, formatVersion)
	b = field.AppendNumber(b, 2, uint64(h.group))
	b = field.AppendNumber(b, 3, h.copy)
	b = field.AppendBytes(b, 4, h.snapshot.AppendTo(nil))
	return field.AppendNumber(b, 5, uint64(h.witness))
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
		case 5:
			h.witness = raft.ID(d.Uint())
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

// checkHeader decodes the header in a file's first piece, and checks that it belongs to the snapshot k.
func checkHeader(k key, piece []byte) (header, error) {
	h, err := decodeHeader(piece)
	if err == nil && h.key() != k {
		err = fmt.Errorf("snapshot: %w: file %s has the header of %s", ErrMalformed, k.name(), h.key().name())
	}
	return h, err
}

const namePrefix = "snapshot-"

// name returns the file name of a snapshot.
func (k key) name() string {
	var buffer [maxNameBytes]byte
	return string(k.appendName(buffer[:0]))
}

// maxNameBytes is the length of a name with three numbers of 20 digits.
const maxNameBytes = len(namePrefix) + 3*20 + 2

func (k key) appendName(b []byte) []byte {
	b = strconv.AppendUint(append(b, namePrefix...), uint64(k.group), 10)
	b = strconv.AppendUint(append(b, '-'), uint64(k.index), 10)
	return strconv.AppendUint(append(b, '-'), uint64(k.term), 10)
}

// parseName is the inverse of [key.name]. It reports whether name is a valid snapshot file name.
func parseName(name string) (key, bool) {
	rest, _ := strings.CutPrefix(name, namePrefix)
	var numbers [3]uint64
	for i := range numbers {
		var digits string
		digits, rest, _ = strings.Cut(rest, "-")
		numbers[i], _ = strconv.ParseUint(digits, 10, 64)
	}
	k := key{raft.GroupID(numbers[0]), raft.Index(numbers[1]), raft.Term(numbers[2])}
	var buffer [maxNameBytes]byte
	return k, string(k.appendName(buffer[:0])) == name && k.group != 0 && k.index != 0
}

// A read is a pending disk read of one piece.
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

// fileRead completes the oldest pending read of the piece. Concurrent reads of one piece are interchangeable, because
// the file does not change while it is being read.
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

// fileDamaged records that a file cannot be read. It stays on the disk for inspection until an intact copy replaces it
// or the group sends [Keep] for another snapshot.
func (mgr *Manager) fileDamaged(ctx actors.Context, f *file, err error) {
	ctx.Mark(markDamaged)
	f.damaged = true
	ctx.Log().Error("a snapshot is damaged", "file", f.name(), "err", err)
	mgr.reportDamage(ctx, f)
}

// withHeader reads the header of f, unless it is already known, and then calls the function then.
func (mgr *Manager) withHeader(ctx actors.Context, f *file, then func(actors.Context, error)) {
	if f.header.copy != 0 {
		then(ctx, nil)
		return
	}
	mgr.read(ctx, f, 0, func(ctx actors.Context, m actors.FileRead) {
		then(ctx, mgr.readHeader(ctx, f, m))
	})
}

// readHeader decodes the header of f. A malformed header counts as damage, even though its checksum is valid. A header
// in another format version does not, because another release can read it.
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
