package disk

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/actors"
)

// A Backing is the production storage code, running on real files. It performs every operation immediately. The [Disk]
// that it backs decides how long the operation takes in simulated time, and when the node sees the result.
type Backing interface {
	Storage
	FaultInjector

	// Moment returns a number that identifies all operations so far. Promise records that an actor has been told of the
	// operations up to that moment, so a crash must preserve them.
	Moment() int
	Promise(moment int)

	// Crash damages the files as a real crash may, and then runs recovery. It returns the logs as they will be opened
	// and the names of the sealed files, both sorted. An error means that nothing can be opened.
	Crash(dice Random) (logs []actors.LogOpened, files []string, err error)
	// Wipe removes all files.
	Wipe() error
}

// Storage holds logs and files. Unless stated otherwise, its methods behave like the methods of [actors.Disk].
type Storage interface {
	OpenLog(name string) actors.LogOpened
	AppendLog(name string, record []byte)
	SyncLog(name string) error
	// RestLog tells a log that it has no pending requests.
	RestLog(name string)
	RemoveLog(name string) error
	WriteFile(name string, piece []byte) (pieces int, err error)
	SealFile(name string) (pieces int, err error)
	ReadFile(name string, piece int) actors.FileRead
	RemoveFile(name string) error
}

// A FaultInjector makes logs and files fail, or damages them.
type FaultInjector interface {
	// FailSync makes the next sync of a log fail. FailAppend makes the next write to a log fail after keep bytes.
	// FailChange makes the nth file system change for a file fail. The error is "no space left" if full is set.
	// ClearFaults cancels a pending failure, and Failures counts the failures that have happened.
	FailSync()
	FailAppend(keep int, full bool)
	FailChange(n int, full bool)
	ClearFaults()
	Failures() int

	// FlipBit permanently flips a bit of the byte at an offset in a sealed file.
	FlipBit(name string, at, bit int) error
	// FlipRecord permanently flips a bit in a durable record of an open log, provided that recovery must detect it. It
	// reports whether it flipped a bit.
	FlipRecord(name string, record, bit int) (flipped bool, err error)
}

// Random is the part of a [Stream] that a [Backing] needs.
type Random = interface{ IntN(n int) int }

// backed is a disk's state for its backing.
type backed struct {
	backing  Backing         // nil if there is none, or after it has misbehaved
	opening  []string        // logs that are being opened, if there is a backing
	doubtful map[string]bool // files whose seal failed, so a crash may remove them
}

// A result is the outcome of an operation that the backing has performed, but that no actor has been told of yet.
type result struct {
	done   bool // false if there is no backing
	moment int
	err    error
	opened actors.LogOpened
	step   int // the step of sealing a file that failed, or 0
}

// onBacking runs an operation on the backing, if there is one.
func (d *Disk) onBacking(do func(b Backing, to *result)) (made result) {
	if b := d.backing; b != nil {
		do(b, &made)
		made.done, made.moment = true, b.Moment()
	}
	return made
}

// acknowledge tells the backing that the result is being reported to an actor. It returns false if there is no result,
// or the backing has been dropped.
func (d *Disk) acknowledge(made result) bool {
	if !made.done || d.backing == nil {
		return false
	}
	d.backing.Promise(made.moment)
	return true
}

// backingDiffers reports that the backing did something that the disk contract forbids. The disk then drops the
// backing.
func (d *Disk) backingDiffers(format string, args ...any) {
	d.backing = nil
	d.config.Differs(format, args...)
}

// compareErrors compares the backing's error with the error that the model expects.
func (d *Disk) compareErrors(what string, got, want error) {
	switch {
	case got != nil && want == nil:
		d.backingDiffers("%s failed: %v", what, got)
	case got == nil && want != nil:
		d.backingDiffers("%s succeeded, but the disk model expected an error: %v", what, want)
	}
}

// A delayedAppend is a record that the backing gets only after the running sync has ended, because the production disk
// would not process it earlier either.
type delayedAppend struct {
	record []byte
	err    error // set if writing the record must fail
}

// backOpen opens a log on the backing.
func (d *Disk) backOpen(name string) result {
	return d.onBacking(func(b Backing, to *result) {
		d.opening = append(d.opening, name)
		to.opened = b.OpenLog(name)
	})
}

// compareOpened returns the backing's answer if it is equivalent to want.
func (d *Disk) compareOpened(made result, want actors.LogOpened) actors.LogOpened {
	if at := slices.Index(d.opening, want.Log); at >= 0 {
		d.opening = slices.Delete(d.opening, at, at+1)
	}
	if !d.acknowledge(made) {
		return want
	}
	got := made.opened
	d.compareErrors("opening log "+want.Log, got.Err, want.Err)
	if d.backing == nil || want.Err != nil {
		return want
	}
	if err := startsWith(want.Records, got.Records, len(want.Records)); err != nil {
		d.backingDiffers("log %s: %v", want.Log, err)
		return want
	}
	if got.Repaired > 0 {
		d.counts.Repairs++
	}
	return got
}

// startsWith returns an error unless got is a prefix of want with at least the given number of records.
func startsWith(want, got [][]byte, least int) error {
	if len(got) < least || len(got) > len(want) {
		return fmt.Errorf("%d records were recovered, but %d were appended and %d were durable",
			len(got), len(want), least)
	}
	for i := range got {
		if !bytes.Equal(got[i], want[i]) {
			return fmt.Errorf("record %d differs from the appended record: it has %d bytes instead of %d", i, len(got[i]), len(want[i]))
		}
	}
	return nil
}

// backAppend passes a record to the backing. If the write must fail, only part of the record is written.
func (d *Disk) backAppend(l *log, h delayedAppend) {
	switch {
	case d.backing == nil:
	case l.busy:
		l.waiting = append(l.waiting, h)
	default:
		if h.err != nil {
			d.backing.FailAppend(d.config.FileStream.IntN(len(h.record)+frameBytes), errors.Is(h.err, ErrFull))
		}
		d.backing.AppendLog(l.name, h.record)
		d.backing.ClearFaults()
	}
}

// catchUp passes the delayed appends to the backing.
func (d *Disk) catchUp(l *log) {
	waiting := l.waiting
	l.waiting = nil
	for _, h := range waiting {
		d.backAppend(l, h)
	}
}

// backSync syncs a log on the backing, or makes that sync fail.
func (d *Disk) backSync(l *log) result {
	return d.onBacking(func(b Backing, to *result) {
		before := b.Failures()
		if d.failSync > 0 {
			b.FailSync()
		}
		err := b.SyncLog(l.name)
		b.ClearFaults()
		if b.Failures() > before {
			d.syncFails(l)
		}
		to.err = l.err
		d.compareErrors("a sync of log "+l.name, err, l.err)
	})
}

// backRemove removes a log on the backing.
func (d *Disk) backRemove(name string) result {
	return d.onBacking(func(b Backing, to *result) { to.err = b.RemoveLog(name) })
}

// recovered holds the logs and files that the backing recovered after a crash.
type recovered struct {
	logs  map[string]actors.LogOpened
	files []string
}

// backFlipRecord flips a bit of a record on the backing, at most once per log. It returns true if it flipped a bit, or
// if there is no backing.
func (d *Disk) backFlipRecord(l *log, record, bit int) bool {
	if d.backing == nil {
		return true
	}
	if l.damaged || !l.open || l.err != nil {
		return false
	}
	flipped, err := d.backing.FlipRecord(l.name, record, bit)
	if err != nil {
		d.backingDiffers("cannot corrupt log %s: %v", l.name, err)
	}
	return flipped
}

// crashBacking crashes the backing and returns what it recovered, provided that the model allows that outcome.
func (d *Disk) crashBacking() (left recovered, ok bool) {
	if d.backing == nil {
		return recovered{}, false
	}
	logs, files, err := d.backing.Crash(d.config.FileStream)
	left = recovered{logs: map[string]actors.LogOpened{}, files: files}
	for _, found := range logs {
		left.logs[found.Log] = found
		err = errors.Join(err, d.admissible(found))
	}
	if err = errors.Join(err, d.missingLog(left), d.wrongFile(files)); err != nil {
		d.backingDiffers("after a crash: %v", err)
		return recovered{}, false
	}
	return left, true
}

// admissible returns an error if the model does not allow a crash to leave a log in the state that was found.
func (d *Disk) admissible(found actors.LogOpened) error {
	l := d.logs[found.Log]
	switch {
	case l == nil && !slices.Contains(d.opening, found.Log):
		return fmt.Errorf("log %s exists, but it was never opened or has been removed", found.Log)
	case l != nil && l.damaged && errors.Is(found.Err, actors.ErrCorrupt):
		return nil
	case found.Err != nil:
		return fmt.Errorf("recovery failed: %w", found.Err)
	case l != nil && l.damaged:
		return fmt.Errorf("log %s is corrupt, but recovery did not detect it: it found %d of %d durable records",
			l.name, len(found.Records), l.durable)
	case l == nil:
		return startsWith(nil, found.Records, 0)
	}
	if err := startsWith(l.data(0, len(l.records)), found.Records, l.durable); err != nil {
		return fmt.Errorf("log %s: %w", l.name, err)
	}
	return nil
}

// missingLog returns an error if recovery lost a log that must survive a crash.
func (d *Disk) missingLog(left recovered) error {
	for _, name := range d.names {
		if _, found := left.logs[name]; !found && !slices.Contains(d.doomed, name) {
			return fmt.Errorf("log %s is missing", name)
		}
	}
	return nil
}

// adoptLogs replaces the model's logs with the logs that the backing recovered.
func (d *Disk) adoptLogs(left recovered) {
	for _, name := range slices.Clone(d.names) {
		found, is := left.logs[name]
		if !is {
			d.forget(d.logs[name])
			continue
		}
		if found.Repaired > 0 {
			d.counts.Torn++
		}
		l := d.logs[name]
		l.torn = 0
		kept := len(found.Records)
		if l.damaged {
			d.keep(l, l.durable) // the readable remainder of a damaged log is not compared
		} else {
			d.keep(l, kept)
		}
		l.close()
		d.counts.Recoveries++
		delete(left.logs, name)
	}
	for _, name := range d.opening { // in the order of the requests
		if _, found := left.logs[name]; found {
			d.create(name)
		}
	}
}

// backWrite writes a piece of a file on the backing, and injects the failure if there is one.
func (d *Disk) backWrite(name string, data []byte, isNew bool, failure, want error) {
	d.onBacking(func(b Backing, _ *result) {
		if failure != nil {
			steps := 1 // one change writes the piece
			if isNew {
				steps = 2 // another change creates the file
			}
			b.FailChange(1+d.config.FileStream.IntN(steps), errors.Is(failure, ErrFull))
		}
		_, err := b.WriteFile(name, data)
		b.ClearFaults()
		d.compareErrors("a write to file "+name, err, want)
	})
}

// stepsOfSeal is the number of file system changes that seal a file: write the index, sync, rename, and sync the
// directory.
const stepsOfSeal = 4

// backSeal seals a file on the backing. If the seal must fail, it fails at one of its steps. The file has its final
// name after the next to last step.
func (d *Disk) backSeal(name string) result {
	return d.onBacking(func(b Backing, to *result) {
		f := d.unsealed[name]
		before := b.Failures()
		if f != nil && f.err == nil && d.failFile > 0 {
			to.step = 1 + d.config.FileStream.IntN(stepsOfSeal)
			b.FailChange(to.step, false)
		}
		_, to.err = b.SealFile(name)
		b.ClearFaults()
		if b.Failures() == before {
			to.step = 0
		}
	})
}

// backRemoveFile removes a file on the backing.
func (d *Disk) backRemoveFile(name string) result {
	return d.onBacking(func(b Backing, to *result) { to.err = b.RemoveFile(name) })
}

// compareRead returns what the backing reads if that is equivalent to want. While a file is being sealed or removed,
// the backing is ahead of the model. A read with an injected failure does not reach the backing.
func (d *Disk) compareRead(want actors.FileRead) actors.FileRead {
	if d.backing == nil || d.ahead(want.File) || errors.Is(want.Err, ErrIO) {
		return want
	}
	got := d.backing.ReadFile(want.File, want.Piece)
	what := fmt.Sprintf("a read of piece %d of file %s", want.Piece, want.File)
	d.compareErrors(what, got.Err, want.Err)
	switch {
	case d.backing == nil:
	case errors.Is(got.Err, actors.ErrNoFile) != errors.Is(want.Err, actors.ErrNoFile),
		errors.Is(got.Err, actors.ErrCorrupt) != errors.Is(want.Err, actors.ErrCorrupt):
		d.backingDiffers("%s failed with %v instead of %v", what, got.Err, want.Err)
	case !bytes.Equal(got.Data, want.Data):
		d.backingDiffers("%s returned %d bytes that were never written", what, len(got.Data))
	case want.Err == nil:
		return got
	}
	return want
}

// ahead reports whether the backing may have already performed a change to the file that the model has not finished.
func (d *Disk) ahead(file string) bool { return len(d.tasks) > 0 && d.tasks[0].file == file }

// backFlip flips a bit of a sealed file on the backing.
func (d *Disk) backFlip(file string, at, bit int) {
	if d.backing == nil {
		return
	}
	if err := d.backing.FlipBit(file, at, bit); err != nil {
		d.backingDiffers("cannot corrupt file %s: %v", file, err)
	}
}

// start returns the offset of a piece in the real file.
func (f *file) start(piece int) (at int) {
	for _, p := range f.pieces[:piece] {
		at += len(p.data)
	}
	return at
}

// wrongFile returns an error if recovery found a file that cannot have survived a crash, or lost a file that must
// survive.
func (d *Disk) wrongFile(found []string) error {
	var busy string // the file that was being changed
	if len(d.tasks) > 0 {
		busy = d.tasks[0].file
	}
	for _, name := range found {
		if d.sealed[name] == nil && (d.unsealed[name] == nil || name != busy) {
			return fmt.Errorf("file %s exists, but it was never sealed or has been removed", name)
		}
	}
	for _, name := range d.Files() {
		if !slices.Contains(found, name) && name != busy && !d.doubtful[name] {
			return fmt.Errorf("file %s is missing", name)
		}
	}
	return nil
}

// adoptFiles replaces the model's files with the files that the backing recovered.
func (d *Disk) adoptFiles(found []string) {
	for _, name := range d.Files() {
		if !slices.Contains(found, name) {
			d.removeFile(name)
		}
	}
	for _, name := range found {
		if d.sealed[name] == nil {
			d.fix(name, d.unsealed[name])
			delete(d.unsealed, name)
		}
	}
	clear(d.doubtful)
	d.tasks = nil
	d.loseUnsealed()
}
