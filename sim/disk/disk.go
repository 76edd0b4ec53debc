// Package disk simulates the storage of one node. It implements the contract of [actors.Disk] in virtual time, may lose
// unsynced data in a crash, and injects failures on request.
//
// Each log has two images. The visible image is everything that was appended. The durable image is the prefix that
// survives any crash. A file is durable once it is sealed, and no part of it is durable before.
package disk

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// Errors that faults and misuse cause. Actors see them wrapped, with the name of the
// log or file.
var (
	ErrFull = actors.ErrNoSpace
	// ErrExhausted: the process has too many open files to create another one.
	ErrExhausted = actors.ErrTooManyFiles
	ErrIO        = errors.New("input/output error")
	ErrNotOpen   = errors.New("log is not open")
	ErrSealed    = errors.New("file is sealed")
	ErrPiece     = errors.New("no such piece")
)

// A Stream is a disk's source of randomness.
type Stream interface {
	// Chance returns true with probability p.
	Chance(p float64) bool
	// IntN returns a number in [0, n).
	IntN(n int) int
	// Exp returns an exponentially distributed duration.
	Exp(mean time.Duration) time.Duration
}

// A Latency describes how long an operation takes: Floor, plus an exponentially distributed time with the given Mean.
// With probability TailChance, another such time with the mean Tail is added.
type Latency struct {
	Floor, Mean time.Duration
	TailChance  float64
	Tail        time.Duration
}

// A Config configures a [Disk]. After and the streams are required.
type Config struct {
	// After calls f once d has passed in simulated time.
	After func(d time.Duration, f func())
	// LatencyStream draws latencies, and CrashStream draws what a crash leaves. They are separate, so that one kind of
	// fault does not change the other.
	LatencyStream, CrashStream Stream
	// Sync and Open are the latencies of syncing and opening a log.
	Sync, Open Latency
	// File is the latency of all other operations: file operations, listings and removals. Reading or writing a piece
	// takes additional time according to BytesPerSecond, unless that is zero.
	File           Latency
	BytesPerSecond int64
	// TornChance is the probability that a crash which loses records leaves part of the first lost record.
	TornChance float64
	// Observer, unless nil, is notified of changes to the disk's true content.
	Observer Observer
	// Backing, unless nil, repeats every operation on real files. After a crash, the disk holds what the backing has
	// recovered. Rolls draws the damage to the real files. Differs is called if the backing violates the disk contract,
	// after which the disk drops the backing.
	Backing    Backing
	FileStream Stream
	Differs    func(format string, args ...any)
}

// An Observer is notified of every change to the images of logs and to files. Records are numbered from 0 in each log,
// and must not be modified.
type Observer interface {
	// Appended: the record with the given index became visible.
	Appended(log string, index int, record []byte)
	// Durable: the records from index first on became durable, by a sync or because they happened to survive a crash.
	Durable(log string, first int, records [][]byte)
	// Cut: a crash left only the first kept records.
	Cut(log string, kept int)
	// Damaged: durable records were damaged, which the next open will report, or the whole disk was wiped.
	Damaged(log string)
	// Removed: the owner removed the log, including its durable records.
	Removed(log string)
	// Sealed: the file survives any crash from now on.
	Sealed(file string)
	// Discarded: the owner removed the file while the given number of reads of it were pending.
	Discarded(file string, reads int)
}

// Counts holds the statistics of a disk.
type Counts struct {
	Appends, Syncs, Opens       uint64
	SyncFailures, WriteFailures uint64
	WrittenBytes                uint64 // bytes written to logs and files
	Crashes                     uint64
	LostRecords                 uint64 // unsynced records that a crash lost
	SparedRecords               uint64 // unsynced records that survived a crash
	Torn                        uint64 // records that a crash or a failed append left partly written
	Repairs                     uint64 // opens that truncated such a partial record
	Flips, Losses, Wipes        uint64 // injected damage
	Misdirections, LostLogs     uint64 // more injected damage
	CorruptOpens                uint64 // opens that detected damage
	Removals                    uint64 // logs removed
	Files                       FileCounts
	Slowed, Held                uint64 // operations that a slow or stuck disk delayed
	Recoveries                  uint64 // logs that the backing recovered after a crash
}

// FileCounts holds the statistics of a disk's files.
type FileCounts struct {
	Writes, Seals, Reads, Removals uint64
	Failures                       uint64 // writes and seals that failed
	LostUnsealed                   uint64 // unsealed files that a crash lost
	Flips, Losses                  uint64 // injected damage
	CorruptReads                   uint64 // reads that detected damage
}

// A Disk is the storage of one node. It implements the simulated world's Disk interface, and has further methods that
// inject faults.
type Disk struct {
	config   Config
	logs     map[string]*log
	names    []string         // the names of the logs, in the order of their creation
	doomed   []string         // logs whose removal is in progress
	unsealed map[string]*file // files that are still being written
	sealed   map[string]*file
	tasks    []task         // queued changes to files, in order; the first is in progress
	epoch    uint64         // counts crashes; an operation from an earlier epoch never completes
	used     int64          // bytes of all logs and files
	asked    int            // operations that have begun and not ended
	reading  map[string]int // how many reads of each file are in progress
	counts   Counts
	volume   volume
	faults
	backed
}

// faults holds the faults that are in force or pending.
type faults struct {
	capacity int64    // 0: no limit
	slow     int      // the factor by which the slow faults in force multiply latencies
	steady   int      // the number of callers for which the latencies have no tail
	stuck    int      // how many stuck faults are in force
	held     []func() // completions that wait until the disk is no longer stuck
	// exhausted counts the faults in force that prevent files from being opened. unopened holds the operations that
	// wait for those faults to end.
	exhausted int
	unopened  []func()
	failSync  int // how many syncs are to fail
	failAdd   int // how many appends are to fail
	failFile  int // how many writes or seals of files are to fail
	failRead  int // how many reads of files are to fail
}

// New returns an empty disk.
func New(c Config) *Disk {
	return &Disk{
		config: c, logs: map[string]*log{}, unsealed: map[string]*file{}, sealed: map[string]*file{},
		reading: map[string]int{}, faults: faults{slow: 1},
		backed: backed{backing: c.Backing, doubtful: map[string]bool{}},
	}
}

// For returns the disk's interface for one actor. Completions are passed to post.
func (d *Disk) For(_ actors.Ref, post func(actors.Message)) actors.Disk {
	return &handle{disk: d, post: post}
}

// Counts returns the statistics so far.
func (d *Disk) Counts() Counts { return d.counts }

// Waiting returns the number of operations since the node's last start that have not completed, including queued
// operations.
func (d *Disk) Waiting() int {
	waiting := d.asked + len(d.unopened) + len(d.volume.blocked) + max(len(d.tasks)-1, 0) // the first task has begun, so asked already counts it
	for _, name := range d.names {
		waiting += len(d.logs[name].next)
	}
	return waiting
}

// Logs returns the names of the logs in the order they were created.
func (d *Disk) Logs() []string { return slices.Clone(d.names) }

// Durable returns the records of a log that survive any crash. They must not be
// changed.
func (d *Disk) Durable(name string) [][]byte {
	l := d.logs[name]
	if l == nil {
		return nil
	}
	return l.data(0, l.durable)
}

// Files returns the names of the sealed files, sorted.
func (d *Disk) Files() []string {
	return slices.Sorted(maps.Keys(d.sealed)) // any order: the result is sorted
}

// Unsealed returns the names of the files that are being written, sorted.
func (d *Disk) Unsealed() []string {
	return slices.Sorted(maps.Keys(d.unsealed)) // any order: the result is sorted
}

// Pieces returns the pieces of a sealed file; none if there is no such file. They must
// not be changed.
func (d *Disk) Pieces(file string) [][]byte {
	f := d.sealed[file]
	if f == nil {
		return nil
	}
	var out [][]byte
	for _, p := range f.pieces {
		out = append(out, p.data)
	}
	return out
}

// Crash discards the unsynced records of each log, except for a random prefix of them.
func (d *Disk) Crash() {
	d.epoch++
	d.counts.Crashes++
	d.held, d.asked, d.volume.blocked = nil, 0, nil
	d.exhausted, d.unopened = 0, nil
	clear(d.reading)
	if left, ok := d.crashBacking(); ok {
		d.adoptLogs(left)
		d.adoptFiles(left.files)
	} else {
		d.crashRemovals()
		for _, name := range d.names {
			d.crash(d.logs[name])
		}
		d.crashFiles()
	}
	d.doomed, d.opening = nil, nil
}

func (d *Disk) crash(l *log) {
	kept := l.durable + d.survivors(len(l.records)-l.durable)
	if kept < len(l.records) {
		l.torn = 0 // the partial record of a failed append comes after the lost records, so it is lost too
		d.tear(l, l.records[kept])
	}
	d.keep(l, kept)
	l.close()
}

// keep truncates a log to its first kept records, which become durable.
func (d *Disk) keep(l *log, kept int) {
	d.counts.LostRecords += uint64(len(l.records) - kept)
	d.counts.SparedRecords += uint64(kept - l.durable)
	if kept < len(l.records) {
		d.cut(l, kept)
	}
	if kept > l.durable {
		d.settle(l, kept)
	}
}

// survivors draws how many of the unsynced records survive a crash. All and none are made common, because code tends to
// overlook those extremes.
func (d *Disk) survivors(unsynced int) int {
	if unsynced == 0 {
		return 0
	}
	switch d.config.CrashStream.IntN(4) {
	case 0:
		return 0
	case 1:
		return unsynced
	}
	return d.config.CrashStream.IntN(unsynced + 1)
}

// tear may leave a part of the first lost record on the disk.
func (d *Disk) tear(l *log, r record) {
	if d.config.CrashStream.Chance(d.config.TornChance) {
		d.leavePart(l, len(r.data))
	}
}

// leavePart leaves a random part of a record with the given size after the last complete record.
func (d *Disk) leavePart(l *log, bytes int) {
	d.counts.Torn++
	l.torn = 1 + int64(d.config.CrashStream.IntN(bytes+frameBytes-1))
}

func (d *Disk) cut(l *log, kept int) {
	for _, r := range l.records[kept:] {
		d.used -= r.size()
	}
	l.records = slices.Delete(l.records, kept, len(l.records))
	if o := d.config.Observer; o != nil {
		o.Cut(l.name, kept)
	}
}

// settle makes the records of l up to end durable.
func (d *Disk) settle(l *log, end int) {
	first := l.durable
	l.durable = end
	if o := d.config.Observer; o != nil && end > first {
		o.Durable(l.name, first, l.data(first, end))
	}
}

// later calls f when an operation that begins now completes, unless the node crashes first.
func (d *Disk) later(lat Latency, f func()) {
	wait := lat.Floor + d.config.LatencyStream.Exp(lat.Mean)
	if d.config.LatencyStream.Chance(lat.TailChance) && d.steady == 0 {
		wait += d.config.LatencyStream.Exp(lat.Tail)
	}
	if d.slow > 1 {
		d.counts.Slowed++
	}
	d.asked++
	d.elapse(wait, 1, d.epoch, func() {
		d.asked--
		f()
	})
}

// laterOpened is like later, for an operation that has to open a file.
func (d *Disk) laterOpened(lat Latency, f func()) {
	d.later(lat, func() {
		if d.exhausted > 0 {
			d.unopened = append(d.unopened, f)
			return
		}
		f()
	})
}

// elapse lets the time of an operation pass in laps of the duration wait. A disk that is n times slower needs n laps.
// If the fault is lifted, a running operation ends with its current lap, so a healed disk is immediately fast again.
func (d *Disk) elapse(wait time.Duration, lap int, epoch uint64, f func()) {
	d.config.After(wait, func() {
		switch {
		case epoch != d.epoch:
		case d.stuck > 0:
			d.counts.Held++
			d.held = append(d.held, f)
		case wait > 0 && lap < d.slow:
			d.elapse(wait, lap+1, epoch, f)
		default:
			f()
		}
	})
}

func failed(log string, err error) error { return fmt.Errorf("log %s: %w", log, err) }

func failedFile(file string, err error) error { return fmt.Errorf("file %s: %w", file, err) }

// A Copy is an immutable copy of the whole content of a disk that is not in use.
type Copy struct {
	logs  []log
	files map[string]*file
}

// Copy returns a copy of what the disk holds. The node must be down.
func (d *Disk) Copy() Copy {
	c := Copy{files: map[string]*file{}}
	for _, name := range d.names {
		l := *d.logs[name]
		l.records = slices.Clone(l.records)
		c.logs = append(c.logs, l)
	}
	for name, f := range d.sealed { // any order: the result is a map
		c.files[name] = &file{pieces: slices.Clone(f.pieces)}
	}
	return c
}

// Replace replaces the disk's content with a copy, without notifying the observer. The node must be down, and the disk
// must not have a backing.
func (d *Disk) Replace(c Copy) {
	if d.backing != nil {
		panic("disk: cannot restore a copy onto real files")
	}
	clear(d.logs)
	clear(d.sealed)
	clear(d.unsealed)
	d.names, d.used = nil, 0
	for _, l := range c.logs {
		l.records = slices.Clone(l.records)
		d.logs[l.name] = &l
		d.names = append(d.names, l.name)
		for _, r := range l.records {
			d.used += r.size()
		}
	}
	for name, f := range c.files { // any order: the results are a map and a sum
		d.sealed[name] = &file{pieces: slices.Clone(f.pieces)}
		for _, p := range f.pieces {
			d.used += p.size()
		}
	}
}
