package disk

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/actors"
)

// A Backing is the real implementation of a disk on real files. What it is asked it does
// at once; how long that takes and what a node hears of it is the business of the [Disk]
// that it backs.
type Backing interface {
	Storage
	FaultInjector

	// Moment numbers what has been done so far. Promise says that an actor was told of what
	// had been done by then, so a crash must leave it.
	Moment() int
	Promise(moment int)

	// Crash damages the files as a crash may, and recovers what it left: the logs as they
	// will be opened, and the names of the sealed files, both sorted. An error says that
	// nothing can be opened.
	Crash(dice Random) (logs []actors.LogOpened, files []string, err error)
	// Wipe removes all files.
	Wipe() error
}

// Storage holds logs and files. Its methods are those of [actors.Disk] where nothing else is
// said.
type Storage interface {
	OpenLog(name string) actors.LogOpened
	AppendLog(name string, record []byte)
	SyncLog(name string) error
	// RestLog tells a log that nothing waits for it.
	RestLog(name string)
	RemoveLog(name string) error
	WriteFile(name string, piece []byte) (pieces int, err error)
	SealFile(name string) (pieces int, err error)
	ReadFile(name string, piece int) actors.FileRead
	RemoveFile(name string) error
}

// A FaultInjector makes logs and files fail, or damages them.
type FaultInjector interface {
	// FailSync makes the next sync of a log fail, FailAppend the next write to one, after
	// keep bytes of it, and FailChange the nth change that files need: with "no space left"
	// if full. ClearFaults forgets such an order, and Failures counts those carried out.
	FailSync()
	FailAppend(keep int, full bool)
	FailChange(n int, full bool)
	ClearFaults()
	Failures() int

	// FlipBit flips a bit of the byte at a place in a sealed file, for good.
	FlipBit(name string, at, bit int) error
	// FlipRecord flips a bit of a durable record of a log that is open, for good, where
	// recovery must notice, and reports whether it did.
	FlipRecord(name string, record, bit int) (flipped bool, err error)
}

// Random are a [Stream] of which a [Backing] needs no more than numbers.
type Random = interface{ IntN(n int) int }

// backed is what a disk knows of its backing.
type backed struct {
	backing  Backing         // nil if there is none, or if it was found to be wrong
	opening  []string        // logs that are being opened, if there is a backing
	doubtful map[string]bool // files whose seal failed: a crash may take them away
}

// A result is what came of something that the backing has done, of which no actor was told yet.
type result struct {
	done   bool // false if there is no backing
	moment int
	err    error
	opened actors.LogOpened
	step   int // of sealing a file, at which it failed; 0 for none
}

// onBacking lets the backing do something.
func (d *Disk) onBacking(do func(b Backing, to *result)) (made result) {
	if b := d.backing; b != nil {
		do(b, &made)
		made.done, made.moment = true, b.Moment()
	}
	return made
}

// acknowledge promises what was done. It reports whether there was anything, and the backing
// still counts.
func (d *Disk) acknowledge(made result) bool {
	if !made.done || d.backing == nil {
		return false
	}
	d.backing.Promise(made.moment)
	return true
}

// backingDiffers says that the backing did something that no disk may do. From then on the disk
// does without it.
func (d *Disk) backingDiffers(format string, args ...any) {
	d.backing = nil
	d.config.Differs(format, args...)
}

// compareErrors compares what came of something with what must come of it.
func (d *Disk) compareErrors(what string, got, want error) {
	switch {
	case got != nil && want == nil:
		d.backingDiffers("%s failed: %v", what, got)
	case got == nil && want != nil:
		d.backingDiffers("%s succeeded, but the disk model expected an error: %v", what, want)
	}
}

// A delayedAppend is a record that waits for a sync to end before the backing gets it, as the
// real disk would not look at it earlier either.
type delayedAppend struct {
	record []byte
	err    error // for which it cannot be written
}

// backOpen lets the backing open a log.
func (d *Disk) backOpen(name string) result {
	return d.onBacking(func(b Backing, to *result) {
		d.opening = append(d.opening, name)
		to.opened = b.OpenLog(name)
	})
}

// compareOpened returns what the backing answers, if that is as good as want.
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

// startsWith describes why got is not a beginning of want that has so many records at
// least.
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

// backAppend hands a record to the backing, or what is left of it if it cannot be written.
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

// catchUp hands over what waited for a sync.
func (d *Disk) catchUp(l *log) {
	waiting := l.waiting
	l.waiting = nil
	for _, h := range waiting {
		d.backAppend(l, h)
	}
}

// backSync lets the backing sync a log, or fail to.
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

// backRemove lets the backing remove a log.
func (d *Disk) backRemove(name string) result {
	return d.onBacking(func(b Backing, to *result) { to.err = b.RemoveLog(name) })
}

// recovered is what a crash left of the logs and files.
type recovered struct {
	logs  map[string]actors.LogOpened
	files []string
}

// backFlipRecord lets the backing flip a bit of a record, once in a log. It reports whether
// that is so, or there is no backing.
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

// crashBacking damages the real files and returns what was recovered of them, if a disk
// may have kept that.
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

// admissible describes why a crash cannot have left that of a log.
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

// missingLog describes a log that a crash cannot have taken away.
func (d *Disk) missingLog(left recovered) error {
	for _, name := range d.names {
		if _, found := left.logs[name]; !found && !slices.Contains(d.doomed, name) {
			return fmt.Errorf("log %s is missing", name)
		}
	}
	return nil
}

// adoptLogs makes what was recovered of the logs what the disk holds.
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
			d.keep(l, l.durable) // what else can be read of a damaged log is not compared
		} else {
			d.keep(l, kept)
		}
		l.close()
		d.counts.Recoveries++
		delete(left.logs, name)
	}
	for _, name := range d.opening { // in the order asked
		if _, found := left.logs[name]; found {
			d.create(name)
		}
	}
}

// backWrite lets the backing write a piece of a file, and fail if it must.
func (d *Disk) backWrite(name string, data []byte, isNew bool, failure, want error) {
	d.onBacking(func(b Backing, _ *result) {
		if failure != nil {
			steps := 1 // to write it
			if isNew {
				steps = 2 // and to create the file
			}
			b.FailChange(1+d.config.FileStream.IntN(steps), errors.Is(failure, ErrFull))
		}
		_, err := b.WriteFile(name, data)
		b.ClearFaults()
		d.compareErrors("a write to file "+name, err, want)
	})
}

// stepsOfSeal are the changes that sealing a file takes: index, sync, name, sync of names.
const stepsOfSeal = 4

// backSeal lets the backing seal a file, and fail if it must: with fails, at one of the
// steps. After the last but one the file bears its name.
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

// backRemoveFile lets the backing remove a file.
func (d *Disk) backRemoveFile(name string) result {
	return d.onBacking(func(b Backing, to *result) { to.err = b.RemoveFile(name) })
}

// compareRead returns what the backing reads, if that is as good as want. While a file is
// being sealed or removed the backing is ahead. A read that is to fail does not get there.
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

// ahead reports whether the backing may be ahead of the disk with a file.
func (d *Disk) ahead(file string) bool { return len(d.tasks) > 0 && d.tasks[0].file == file }

// backFlip lets the backing flip a bit of a sealed file.
func (d *Disk) backFlip(file string, at, bit int) {
	if d.backing == nil {
		return
	}
	if err := d.backing.FlipBit(file, at, bit); err != nil {
		d.backingDiffers("cannot corrupt file %s: %v", file, err)
	}
}

// start returns where in a real file a piece begins.
func (f *file) start(piece int) (at int) {
	for _, p := range f.pieces[:piece] {
		at += len(p.data)
	}
	return at
}

// wrongFile describes a file that a crash cannot have left, or taken away.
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

// adoptFiles makes what was recovered of the files what the disk holds.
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
