package disk

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// MaxRecordBytes is the maximum size of a record. Appending a larger record fails the log.
const MaxRecordBytes = 64 << 20

// segmentBytes is the size at which a segment is full. Each new segment costs three extra syncs, but
// recovery rewrites the last segment.
const segmentBytes = 8 << 20

// formerSegmentBytes is the segment size of earlier releases, whose logs must still open.
const formerSegmentBytes = 16 << 20

var errClosed = errors.New("the data directory is closed")

// An Identity identifies the node whose data a directory holds. It never changes.
type Identity struct {
	Cluster uint64
	Node    actors.NodeID
}

// A Store is the disk of one node, backed by an open data directory. It is safe for concurrent use.
type Store struct {
	directory *Directory
	changes   *worker // writes, seals and removes files
	reads     *worker // reads files; separate workers keep file I/O from delaying logs
	visit     func(post func())
	watch     watch

	mu     sync.Mutex
	logs   map[string]*logWorker
	closed bool
}

// Open opens the data directory of the node id, and creates it if it does not exist or is empty. It fails if the
// directory belongs to another node or is in use by another process. The error then explains how to fix the problem.
func Open(dir string, id Identity) (*Store, error) {
	d, err := OpenDirectory(OS{}, dir, id, segmentBytes)
	if err != nil {
		return nil, err
	}
	return NewStore(d), nil
}

// NewStore returns a Store that is backed by d, and takes ownership of d.
func NewStore(d *Directory) *Store {
	return &Store{
		directory: d, changes: newWorker(), reads: newWorker(), logs: map[string]*logWorker{},
		visit: func(post func()) { post() }, watch: watch{stopped: make(chan struct{})},
	}
}

// Incarnation returns how many times the directory has been opened, including this time.
func (s *Store) Incarnation() uint64 { return s.directory.registry.incarnation() }

// Directory returns a random ID that was chosen when the directory was created.
func (s *Store) Directory() uint32 { return s.directory.registry.directory() }

// Files returns the files of the directory, for use before the first actor runs.
func (s *Store) Files() *Files { return s.directory.Files }

// Observe registers f to be called with the duration of each log sync, possibly concurrently. It must be called before
// the first log is opened.
func (s *Store) Observe(f func(time.Duration)) { s.directory.synced = f }

// SetVisit registers a function that wraps the posting of sync completions. It must call post, and may briefly run the
// receiving actors on the log's goroutine. SetVisit must be called before the first log is opened.
func (s *Store) SetVisit(visit func(post func())) { s.visit = visit }

// For returns the [actors.Disk] for the actor owner. Completions are passed to post, which must not block. The
// completions of each log arrive in order.
func (s *Store) For(owner actors.Ref, post func(actors.Message)) actors.Disk {
	return &view{store: s, owner: owner, post: post, opened: map[string]*logWorker{}}
}

// Close finishes all requests, syncs the logs and unlocks the directory. Unsealed files are discarded. It returns the
// errors of failed logs, except for corruption, which was reported when the log was opened.
func (s *Store) Close() error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return errClosed
	}
	s.closed = true
	logs := slices.Collect(maps.Values(s.logs))
	s.mu.Unlock()
	close(s.watch.stopped)
	s.watch.running.Wait()
	s.directory.reserve.close() // fails any log that is waiting for space
	var errs []error
	for _, l := range logs {
		errs = append(errs, l.close())
	}
	s.changes.close()
	s.reads.close()
	return errors.Join(append(errs, s.directory.Close())...)
}

// ask queues r at the worker of the named log, starting the worker if necessary, and returns the worker.
func (s *Store) ask(name string, r request) (*logWorker, error) {
	if err := actors.CheckName(name); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, errClosed
	}
	l := s.logs[name]
	if l == nil {
		l = newLogWorker(s, name)
		s.logs[name] = l
	}
	l.ask(r) // cannot fail, because workers are stopped only through the store
	return l, nil
}

// retire stops the worker of a removed log unless it has new requests, and reports whether it did.
func (s *Store) retire(l *logWorker) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !l.end() {
		return false
	}
	delete(s.logs, l.log.name)
	return true
}

// A view is one actor's handle on a [Store]. It implements [actors.Disk] and sends completions to that actor. Like the
// actor, it is used by one goroutine at a time.
type view struct {
	store  *Store
	owner  actors.Ref
	post   func(actors.Message)
	opened map[string]*logWorker
}

// Space implements [actors.SpaceMeter].
func (v *view) Space() actors.Space { return v.store.directory.reserve.space() }

// Reserve implements [actors.SpaceMeter].
func (v *view) Reserve(r actors.Reserve) { v.store.directory.reserve.want(r) }

// ListLogs implements [actors.Logs], using the list in the identity file.
func (v *view) ListLogs() { v.post(actors.LogsListed{Logs: v.store.directory.Logs()}) }

// OpenLog implements [actors.Logs].
func (v *view) OpenLog(name string) { v.ScanLog(name, nil) }

// ScanLog implements [actors.Rereader].
func (v *view) ScanLog(name string, visit func(record []byte)) {
	l, err := v.store.ask(name, request{kind: toOpen, visit: visit, post: v.post})
	if err != nil {
		v.post(actors.LogOpened{Log: name, Err: err})
		return
	}
	v.opened[name] = l
}

// RemoveLog implements [actors.Logs].
func (v *view) RemoveLog(name string) {
	delete(v.opened, name)
	if _, err := v.store.ask(name, request{kind: toRemove, post: v.post}); err != nil {
		v.post(actors.LogRemoved{Log: name, Err: err})
	}
}

// AppendLog implements [actors.Logs]. A failure is reported by the next sync.
func (v *view) AppendLog(name string, record []byte) {
	v.log(name).ask(request{kind: toAppend, record: record})
}

// CopiesRecords declares that a record's memory is no longer used once the next sync of its log has been answered.
func (v *view) CopiesRecords() {}

// SyncLog implements [actors.Logs].
func (v *view) SyncLog(name string, mark uint64) {
	if !v.log(name).ask(request{kind: toSync, mark: mark, post: v.post}) {
		v.post(actors.LogSynced{Log: name, Mark: mark, Err: errClosed})
	}
}

func (v *view) log(name string) *logWorker {
	l := v.opened[name]
	if l == nil {
		panic(fmt.Sprintf("disk: %v uses the log %q, which it has not opened", v.owner, name))
	}
	return l
}

// ListFiles implements [actors.Files].
func (v *view) ListFiles() {
	list := func() {
		names, err := v.store.directory.Files.List()
		v.post(actors.FilesListed{Files: names, Err: err})
	}
	if !v.store.reads.do(list) {
		v.post(actors.FilesListed{Err: errClosed})
	}
}

// WriteFile implements [actors.Files].
func (v *view) WriteFile(name string, piece []byte) {
	if len(piece) == 0 || len(piece) > actors.MaxPieceBytes {
		panic(fmt.Sprintf("disk: %v writes a piece of %d bytes to the file %q", v.owner, len(piece), name))
	}
	write := func() {
		pieces, err := v.store.directory.Files.Write(name, piece)
		v.post(actors.FileWritten{File: name, Pieces: pieces, Err: markExhausted(err)})
	}
	if !v.store.changes.do(write) {
		v.post(actors.FileWritten{File: name, Err: errClosed})
	}
}

// ReleasesPieces implements [actors.PieceReleaser].
func (*view) ReleasesPieces() {}

// SealFile implements [actors.Files].
func (v *view) SealFile(name string) {
	seal := func() {
		pieces, err := v.store.directory.Files.Seal(name)
		v.post(actors.FileSealed{File: name, Pieces: pieces, Err: markExhausted(err)})
	}
	if !v.store.changes.do(seal) {
		v.post(actors.FileSealed{File: name, Err: errClosed})
	}
}

// ReadFile implements [actors.Files].
func (v *view) ReadFile(name string, piece int) {
	read := func() {
		answer := v.store.directory.Files.Read(name, piece)
		answer.Recycler = pieceRecycler{}
		v.post(answer)
	}
	if !v.store.reads.do(read) {
		v.post(actors.FileRead{File: name, Piece: piece, Err: errClosed})
	}
}

// RemoveFile implements [actors.Files].
func (v *view) RemoveFile(name string) {
	if !v.store.changes.do(func() { v.post(actors.FileRemoved{File: name, Err: v.store.directory.Files.Remove(name)}) }) {
		v.post(actors.FileRemoved{File: name, Err: errClosed})
	}
}
