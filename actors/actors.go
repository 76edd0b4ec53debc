// Package actors is the interface between Understudy's logic and the environment that it runs in.
//
// The logic consists of actors, which are deterministic state machines that handle one message at a time and never
// block. Two environments implement the same contract: the production runtime (actors/hollywood, actors/tcp,
// actors/disk) and the simulator (sim, sim/network, sim/disk). Package actorstest is the conformance test suite that
// both pass.
package actors

import (
	"errors"
	"fmt"
	"log/slog"
	"time"
)

// A NodeID identifies a server, or a client process that has connected to one. Zero is not a valid ID.
type NodeID uint64

// ClientBit is set in the IDs of client processes. Servers never dial a client. They reply on the connection that the
// client opened.
const ClientBit NodeID = 1 << 63

// IsClient reports whether n names a client process rather than a server.
func (n NodeID) IsClient() bool { return n&ClientBit != 0 }

// String prints a server as its number and a client as c and its number.
func (n NodeID) String() string {
	if n.IsClient() {
		return fmt.Sprintf("c%d", uint64(n&^ClientBit))
	}
	return fmt.Sprintf("%d", uint64(n))
}

// A Ref is the address of an actor: its node and its name on that node, such as "node" or "peer/3". The zero Ref is the
// sender of messages that come from the runtime itself.
type Ref struct {
	Node NodeID
	Name string
}

// String prints a Ref as node/name.
func (r Ref) String() string { return r.Node.String() + "/" + r.Name }

// A Message is a value that one actor sends to another. Once it is sent, neither side may modify it or anything that it
// points to. A message to another node passes through the wire codec, and may be lost, delayed, duplicated or
// reordered. Messages between two actors of one node arrive exactly once and in order.
type Message any

// Started is the first message an actor receives. It comes from its spawner.
type Started struct{}

// An Actor is a deterministic state machine. Receive handles one message to completion. It never blocks, and interacts
// with its environment only through ctx. A panic indicates a broken invariant and stops the node.
type Actor interface {
	Receive(ctx Context, from Ref, m Message)
}

// A Flusher is an [Actor] that batches work across messages. The runtime delivers all messages in its mailbox, up to a
// limit, and then calls Flush once. This is called a turn. Batches therefore grow with the load.
type Flusher interface {
	Flush(ctx Context)
}

// An Answerer is an [Actor] that can answer some questions synchronously, without a message. The runtime calls Answer
// for a caller in the same process, after [Started] and between two turns. It never calls it between a Receive and its
// Flush, or concurrently. Answer writes its result into the question, or returns false to decline. It must be quick,
// and it must not send messages, set timers or use the disk, because no Flush follows.
type Answerer interface {
	Answer(ctx Context, question Message) (answered bool)
}

// A Releaser is an [Actor] that holds something that the garbage collector cannot free, such as a coroutine. A runtime
// calls Release once, after the actor has stopped for any reason and its last Receive or Flush has returned. Release
// must not block, and nothing may depend on when it is called.
type Releaser interface {
	Release()
}

// A Context is an actor's interface to its environment. It is valid only during the call that it was passed to.
type Context interface {
	// Self is the address of the actor itself.
	Self() Ref
	// Now reads this node's monotonic clock. The clock has an arbitrary origin, never goes backward within a process,
	// and may run faster or slower than the clocks of other nodes.
	Now() time.Duration
	// Wall reads this node's wall clock, which may jump.
	Wall() time.Time
	// Rand returns 64 random bits.
	Rand() uint64
	// Send sends m without blocking. A message to an actor that does not exist is dropped.
	Send(to Ref, m Message)
	// After delivers m to this actor once d has passed on the node's clock. Calling cancel prevents the delivery if m
	// has not been received yet. Only this actor may call cancel, and it may do so more than once.
	After(d time.Duration, m Message) (cancel func())
	// Spawn starts the actor a under a name that must be unused on this node.
	Spawn(name string, a Actor) Ref
	// Stop stops an actor of this node, which may be the caller. The actor receives no more messages, and its name can
	// be reused.
	Stop(Ref)
	// Disk returns this node's storage. The completions of its operations are sent to this actor.
	Disk() Disk
	// Halt stops this node because of a fatal error, such as a failed write. A panic, in contrast, means a bug.
	Halt(err error)
	// Log returns the logger for operators. An actor's behavior must not depend on it.
	Log() *slog.Logger
	// Mark increments this node's counter for the named [Mark], and has no other effect. A stopped node counts nothing.
	Mark(name string)
}

// A Disk is the storage of one node. It has append-only logs and write-once files. Each call returns immediately, and
// its completion is a message to the calling actor, with the zero [Ref] as its sender. Neither side may modify the data
// that is passed to a disk or returned by it, except as [PieceReleaser] and [FileRead.Recycler] allow.
//
// A name has 1 to 100 characters, which may be a-z, 0-9 and dash. Logs and files have separate namespaces.
type Disk interface {
	Logs
	Files
}

// Logs are append-only sequences of records.
//
// Each log belongs to one actor at a time, which must open it before use. After a log's first failure, every later call
// on it also fails, so a failed write or sync is never retried on the same log. A log that reported [ErrCorrupt] may
// still be opened and removed.
type Logs interface {
	// ListLogs replies with [LogsListed].
	ListLogs()
	// OpenLog reads the named log, creating it if necessary, and replies with [LogOpened].
	OpenLog(log string)
	// AppendLog adds one record to the log. A crash may lose records that were not synced, but what remains is always a
	// prefix of what was appended.
	AppendLog(log string, record []byte)
	// SyncLog makes all records appended so far durable, and then replies with a [LogSynced] that carries mark.
	// Requests that arrive during a sync share the next sync. Each gets its own reply, in order.
	SyncLog(log string, mark uint64)
	// RemoveLog removes a log that is no longer in use, and replies with [LogRemoved]. Removing a log that does not
	// exist succeeds.
	RemoveLog(log string)
}

// MaxPieceBytes is the size of the largest piece of a file.
const MaxPieceBytes = 1 << 20

// Files are sequences of pieces that are written once, sealed, and then read in any order.
//
// The WriteFile, SealFile and RemoveFile calls for one file complete in order. Reads and listings may overtake these
// calls and each other. They are guaranteed to see only the operations that had completed before they were requested.
//
// A failure affects only one file. After a failed write, the file rejects further writes until it is removed, which
// frees its name.
type Files interface {
	// ListFiles replies with [FilesListed].
	ListFiles()
	// WriteFile appends a piece of 1 to [MaxPieceBytes] bytes to the named unsealed file, creating it if necessary, and
	// replies with [FileWritten]. A crash discards all unsealed files.
	WriteFile(file string, piece []byte)
	// SealFile completes a file and replies with [FileSealed]. From then on, the file is durable and immutable. A crash
	// before the reply leaves either the whole file or no file.
	SealFile(file string)
	// ReadFile reads one piece of a sealed file and replies with [FileRead]. Pieces are numbered from 0.
	ReadFile(file string, piece int)
	// RemoveFile removes a file, sealed or not, and replies with [FileRemoved]. Removing a file that does not exist
	// succeeds.
	RemoveFile(file string)
}

// LogsListed answers [Logs.ListLogs].
type LogsListed struct {
	// Logs are the sorted names of all logs that were created and not removed. They include damaged logs, even those
	// whose data is completely lost.
	Logs []string
	Err  error
}

// LogOpened answers [Logs.OpenLog].
type LogOpened struct {
	Log string
	// Records are the log's records, in the order in which they were appended. Records with a bad checksum are omitted.
	Records [][]byte
	// Scanned is the number of records that [Rereader.ScanLog] has passed on instead.
	Scanned int
	// Repaired is the number of damaged, unsynced bytes that were truncated from the end of the log.
	Repaired int64
	// Holes are the positions at which synced records may be missing, in ascending order. The value k means that any
	// number of records may be missing before Records[k], and len(Records) means at the end. Holes is non-empty if and
	// only if Err wraps [ErrCorrupt].
	Holes []int
	// Err is not nil if the log cannot be used. It wraps [ErrCorrupt] if synced records are damaged or missing. Records
	// then holds the readable records, and the log accepts no appends.
	Err error
}

// LogSynced answers [Logs.SyncLog]. If Err is not nil, the records appended since the last successful sync may or may
// not be durable, and the log accepts no more appends.
type LogSynced struct {
	Log  string
	Mark uint64
	Err  error
}

// LogRemoved answers [Logs.RemoveLog]. If Err is nil, the removal is durable, and opening the name creates a new log.
// Otherwise the log may or may not have been removed.
type LogRemoved struct {
	Log string
	Err error
}

// FilesListed answers [Files.ListFiles].
type FilesListed struct {
	Files []string // sorted names of the sealed files, including damaged ones
	Err   error
}

// FileWritten answers [Files.WriteFile].
type FileWritten struct {
	File   string
	Pieces int // the number of pieces written so far
	Err    error
}

// FileSealed answers [Files.SealFile]. If Err is not nil, the complete file may or may not exist until it is removed.
type FileSealed struct {
	File   string
	Pieces int // the number of pieces in the file
	Err    error
}

// FileRead answers [Files.ReadFile].
type FileRead struct {
	File   string
	Piece  int
	Pieces int // the number of pieces in the file; 0 if unknown
	Data   []byte
	// Err is not nil if there is no Data. It wraps [ErrNoFile] if no sealed file has that name, and [ErrCorrupt] if the
	// piece is damaged. Other pieces of the file may still be intact.
	Err error
	// Recycler, unless nil, takes Data back if the reader wants to return it.
	Recycler Recycler
}

// A PieceReleaser is a [Disk] that no longer refers to a piece once it has replied with [FileWritten]. The writer may then reuse
// that memory.
type PieceReleaser interface{ ReleasesPieces() }

// A Recycler reuses memory to which nothing refers any more. It is safe for concurrent use.
type Recycler interface{ Recycle([]byte) }

// A Disposable is a message that is sent only once, and whose memory may be reused. A transport may call Dispose when it has
// made a copy.
type Disposable interface{ Dispose() }

// FileRemoved answers [Files.RemoveFile]. If Err is nil, the removal is durable.
type FileRemoved struct {
	File string
	Err  error
}

// CheckName returns an error if name is not a valid name for a log or a file.
func CheckName(name string) error {
	for _, c := range []byte(name) {
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' {
			return fmt.Errorf("invalid log or file name %q: use only letters a-z, digits and dashes", name)
		}
	}
	if len(name) == 0 || len(name) > 100 {
		return fmt.Errorf("invalid log or file name %q: use 1 to 100 characters", name)
	}
	return nil
}

// ErrCorrupt is wrapped by [LogOpened.Err] when a log has lost synced data, and by [FileRead.Err] when a piece is
// damaged.
var ErrCorrupt = errors.New("corrupt data")

// ErrNoFile is wrapped by the error of [FileRead] when there is no such file.
var ErrNoFile = errors.New("no such file")

// ErrTooManyFiles is wrapped by the error of [FileWritten] or [FileSealed] when no file descriptor was available.
var ErrTooManyFiles = errors.New("too many open files")

// ErrNoSpace is wrapped by the error of [FileWritten] or [FileSealed] when the volume or its quota was full.
var ErrNoSpace = errors.New("no space left on device")

// A Mark names a rarely executed branch. Counting marks shows whether a simulation ever reaches the branch. Each
// package with such branches lists its marks.
type Mark struct {
	// Name consists of the package name and a few lower-case words, as in "journal/tail-repaired".
	Name string
	// Meaning describes the branch in one sentence.
	Meaning string
}
