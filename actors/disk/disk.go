// Package disk implements [actors.Disk] with the files of one data directory per node.
//
// Logs are written by github.com/tidwall/wal, which has no checksums, does not survive a torn write
// and never syncs a directory. docs/internals/storage-format.md specifies what this package adds: it puts each
// record in a frame with a checksum, and scans and repairs the files before the wal opens them. A
// log that has failed once does nothing more. A full volume is no such failure: see [actors.SpaceMeter].
//
// The package needs flock and directories that can be synced, as on Unix.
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

// MaxRecordBytes is the size of the largest record a log takes. A larger one fails
// the log.
const MaxRecordBytes = 64 << 20

// segmentBytes is the size at which a segment is full. Each new segment costs three extra syncs, but
// recovery rewrites the last segment.
const segmentBytes = 8 << 20

// formerSegmentBytes is the segment size of earlier releases, whose logs must still open.
const formerSegmentBytes = 16 << 20

var errClosed = errors.New("the data directory is closed")

// An Identity says which node's data a directory holds. It never changes.
type Identity struct {
	Cluster uint64
	Node    actors.NodeID
}

// A Store is an open data directory: the disk of one node. Its methods may be called
// by any goroutine.
type Store struct {
	directory *Directory
	changes   *worker // writes, seals and removes files
	reads     *worker // reads files, so that neither holds up a log
	visit     func(post func())
	watch     watch

	mu     sync.Mutex
	logs   map[string]*logWorker
	closed bool
}

// Open opens the data directory of the node id, and creates it if it does not exist
// or is empty. It fails if the directory holds the data of another node, or is in
// use by another process; the error says what to do.
func Open(dir string, id Identity) (*Store, error) {
	d, err := OpenDirectory(OS{}, dir, id, segmentBytes)
	if err != nil {
		return nil, err
	}
	return NewStore(d), nil
}

// NewStore returns the disk of a node that keeps everything in d, which belongs to it.
func NewStore(d *Directory) *Store {
	return &Store{
		directory: d, changes: newWorker(), reads: newWorker(), logs: map[string]*logWorker{},
		visit: func(post func()) { post() }, watch: watch{stopped: make(chan struct{})},
	}
}

// Incarnation returns how often the directory has been opened, this time included.
func (s *Store) Incarnation() uint64 { return s.directory.registry.incarnation() }

// Directory returns a random number that was drawn when the directory was made.
func (s *Store) Directory() uint32 { return s.directory.registry.directory() }

// Files returns the files of the directory, for use before the first actor runs.
func (s *Store) Files() *Files { return s.directory.Files }

// Observe lets f be called with the duration of each sync of a log, by several goroutines. It must be
// called before the first log is opened.
func (s *Store) Observe(f func(time.Duration)) { s.directory.synced = f }

// SetVisit has the answers to syncs posted within visit, which may use the goroutine of the log for a moment
// to handle them. It must be called before the first log is opened.
func (s *Store) SetVisit(visit func(post func())) { s.visit = visit }

// For returns the disk as the actor owner sees it. Completions are handed to post,
// which must not block; those of one log come in order.
func (s *Store) For(owner actors.Ref, post func(actors.Message)) actors.Disk {
	return &view{store: s, owner: owner, post: post, opened: map[string]*logWorker{}}
}

// Close finishes all requests, makes the logs durable and unlocks the directory; files that are not
// sealed are lost. It returns the errors of logs that failed, except for corruption, which their
// owners know since they opened them.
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
	s.directory.reserve.close() // a log that waits for space fails
	var errs []error
	for _, l := range logs {
		errs = append(errs, l.close())
	}
	s.changes.close()
	s.reads.close()
	return errors.Join(append(errs, s.directory.Close())...)
}

// ask queues r with the log of that name, which it starts if need be, and returns it.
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
	l.ask(r) // true, because only the store ends a log
	return l, nil
}

// retire ends a log that was removed, unless it is asked for again, and reports
// whether it did.
func (s *Store) retire(l *logWorker) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !l.end() {
		return false
	}
	delete(s.logs, l.log.name)
	return true
}

// A view is a [Store] as one actor sees it: an [actors.Disk] whose answers go to that
// actor. Like the actor it is used by one goroutine at a time.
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

// ListLogs answers from the list in the identity file.
func (v *view) ListLogs() { v.post(actors.LogsListed{Logs: v.store.directory.Logs()}) }

// OpenLog asks for the log of that name.
func (v *view) OpenLog(name string) {
	l, err := v.store.ask(name, request{kind: toOpen, post: v.post})
	if err != nil {
		v.post(actors.LogOpened{Log: name, Err: err})
		return
	}
	v.opened[name] = l
}

// RemoveLog asks for the end of the log of that name.
func (v *view) RemoveLog(name string) {
	delete(v.opened, name)
	if _, err := v.store.ask(name, request{kind: toRemove, post: v.post}); err != nil {
		v.post(actors.LogRemoved{Log: name, Err: err})
	}
}

// AppendLog hands record over. If that fails, the next sync says so.
func (v *view) AppendLog(name string, record []byte) {
	v.log(name).ask(request{kind: toAppend, record: record})
}

// CopiesRecords declares that a record's memory is no longer used once the next sync of its log has been answered.
func (v *view) CopiesRecords() {}

// SyncLog asks for durability of what was appended.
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

// ListFiles asks for the names of the sealed files.
func (v *view) ListFiles() {
	list := func() {
		names, err := v.store.directory.Files.List()
		v.post(actors.FilesListed{Files: names, Err: err})
	}
	if !v.store.reads.do(list) {
		v.post(actors.FilesListed{Err: errClosed})
	}
}

// WriteFile hands piece over.
func (v *view) WriteFile(name string, piece []byte) {
	if len(piece) == 0 || len(piece) > actors.MaxPieceBytes {
		panic(fmt.Sprintf("disk: %v writes a piece of %d bytes to the file %q", v.owner, len(piece), name))
	}
	write := func() {
		pieces, err := v.store.directory.Files.Write(name, piece)
		v.post(actors.FileWritten{File: name, Pieces: pieces, Err: err})
	}
	if !v.store.changes.do(write) {
		v.post(actors.FileWritten{File: name, Err: errClosed})
	}
}

// SealFile asks for the end and the durability of a file.
func (v *view) SealFile(name string) {
	seal := func() {
		pieces, err := v.store.directory.Files.Seal(name)
		v.post(actors.FileSealed{File: name, Pieces: pieces, Err: err})
	}
	if !v.store.changes.do(seal) {
		v.post(actors.FileSealed{File: name, Err: errClosed})
	}
}

// ReadFile asks for a piece of a sealed file.
func (v *view) ReadFile(name string, piece int) {
	if !v.store.reads.do(func() { v.post(v.store.directory.Files.Read(name, piece)) }) {
		v.post(actors.FileRead{File: name, Piece: piece, Err: errClosed})
	}
}

// RemoveFile asks for the end of a file.
func (v *view) RemoveFile(name string) {
	if !v.store.changes.do(func() { v.post(actors.FileRemoved{File: name, Err: v.store.directory.Files.Remove(name)}) }) {
		v.post(actors.FileRemoved{File: name, Err: errClosed})
	}
}
