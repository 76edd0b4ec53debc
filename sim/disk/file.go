package disk

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// A file is one file, sealed or not.
type file struct {
	pieces []piece
	err    error // its first failure
}

// A piece is one piece of a file. Its checksum is computed when it is written, so any later change counts as damage.
type piece struct {
	data []byte
	sum  uint32
}

func (p piece) size() int64 { return int64(len(p.data)) + frameBytes }

func (p piece) sound() bool { return checksum(p.data) == p.sum }

// A task is a change to a file. Tasks run one at a time, in the order of their requests.
type task struct {
	file  string
	bytes int
	begin func() // performs the task on the backing; may be nil
	do    func()
	// interrupted may be called instead of do if a crash interrupts the task. It is nil if an interrupted task has no
	// effect.
	interrupted func()
}

// queue adds a task and begins it if no other is in progress.
func (d *Disk) queue(t task) {
	d.tasks = append(d.tasks, t)
	if len(d.tasks) == 1 {
		d.work(func() {})
	}
}

// work begins the first task. The backing gets the task only after the previous task has ended, because a seal may
// immediately follow a write.
func (d *Disk) work(endPrevious func()) {
	begin := d.tasks[0].begin
	d.later(d.pace(d.tasks[0].bytes), func() {
		do := d.tasks[0].do
		d.tasks = slices.Delete(d.tasks, 0, 1)
		if len(d.tasks) > 0 {
			d.work(do)
		} else {
			do()
		}
	})
	endPrevious()
	if begin != nil {
		begin()
	}
}

// pace returns the latency of a file operation on the given number of bytes.
func (d *Disk) pace(bytes int) Latency {
	lat := d.config.File
	if rate := d.config.BytesPerSecond; rate > 0 {
		lat.Floor += time.Duration(int64(bytes) * int64(time.Second) / rate)
	}
	return lat
}

// write adds a piece to an unsealed file, and returns the file's number of pieces.
func (d *Disk) write(name string, data []byte) (pieces int, err error) {
	f := d.unsealed[name]
	isNew := f == nil
	if isNew {
		if err := d.free(name); err != nil {
			d.backWrite(name, data, true, nil, err)
			return 0, err
		}
		f = &file{}
		d.unsealed[name] = f
	}
	var failure error // a failure that is injected into this write
	if f.err == nil {
		if isNew && d.exhausted > 0 {
			d.counts.Files.Failures++
			f.err = failedFile(name, ErrExhausted)
		} else {
			f.err = d.add(f, name, data)
		}
		failure = f.err
	}
	d.backWrite(name, data, isNew, failure, f.err)
	return len(f.pieces), f.err
}

// free returns an error if no file can be created with that name.
func (d *Disk) free(name string) error {
	if d.sealed[name] != nil {
		return failedFile(name, ErrSealed)
	}
	return actors.CheckName(name)
}

func (d *Disk) add(f *file, name string, data []byte) error {
	err := d.allocate(len(data), &d.failFile)
	if err == nil && !d.fits(f, len(data)) {
		err = ErrFull
	}
	if err != nil {
		d.counts.Files.Failures++
		return failedFile(name, err)
	}
	p := piece{data: data, sum: checksum(data)}
	f.pieces = append(f.pieces, p)
	d.used += p.size()
	return nil
}

// seal makes a file durable, and returns its number of pieces. The backing has already sealed the file, or has failed
// to.
func (d *Disk) seal(name string, made result) (pieces int, err error) {
	backed := d.acknowledge(made)
	f := d.unsealed[name]
	switch {
	case f == nil:
		err = failedFile(name, actors.ErrNoFile)
	case f.err == nil && ((backed && made.step > 0) || (!backed && d.failFile > 0)):
		d.failFile = max(d.failFile-1, 0) // the fault may have been cleared in the meantime
		d.failSeal(name, f, (backed && made.step == stepsOfSeal) || (!backed && d.config.CrashStream.Chance(0.5)))
		err = f.err
	default:
		err = f.err
	}
	if backed {
		d.compareErrors("sealing file "+name, made.err, err)
	}
	if f == nil {
		return 0, err
	}
	if err == nil {
		delete(d.unsealed, name)
		d.fix(name, f)
	}
	return len(f.pieces), err
}

// fix makes a file durable.
func (d *Disk) fix(name string, f *file) {
	d.sealed[name] = f
	if o := d.config.Observer; o != nil {
		o.Sealed(name)
	}
}

// failSeal makes a seal fail. The file may exist nevertheless.
func (d *Disk) failSeal(name string, f *file, there bool) {
	d.counts.Files.Failures++
	if there {
		d.fix(name, &file{pieces: f.pieces})
		d.doubtful[name] = true
		f.pieces = nil
	}
	f.err = failedFile(name, ErrIO)
}

// size returns the length of a piece of a sealed file, or 0 if there is no such piece.
func (d *Disk) size(name string, number int) int {
	if f := d.sealed[name]; f != nil && number >= 0 && number < len(f.pieces) {
		return len(f.pieces[number].data)
	}
	return 0
}

// read returns a piece of a sealed file.
func (d *Disk) read(name string, number int) actors.FileRead {
	answer := actors.FileRead{File: name, Piece: number}
	f := d.sealed[name]
	if f == nil {
		answer.Err = failedFile(name, actors.ErrNoFile)
		return answer
	}
	answer.Pieces = len(f.pieces)
	switch {
	case number < 0 || number >= len(f.pieces):
		answer.Err = failedFile(name, ErrPiece)
	case d.failRead > 0:
		d.failRead--
		d.counts.Files.Failures++
		answer.Err = failedFile(name, ErrIO)
	case !f.pieces[number].sound():
		d.counts.Files.CorruptReads++
		answer.Err = failedFile(name, actors.ErrCorrupt)
	default:
		answer.Data = f.pieces[number].data
	}
	return answer
}

func (d *Disk) removeFile(name string) {
	delete(d.doubtful, name)
	d.drop(d.unsealed, name)
	if o := d.config.Observer; o != nil && d.sealed[name] != nil {
		o.Discarded(name, d.reading[name])
	}
	d.drop(d.sealed, name)
}

// drop removes a file from the given map.
func (d *Disk) drop(files map[string]*file, name string) {
	if f := files[name]; f != nil {
		for _, p := range f.pieces {
			d.used -= p.size()
		}
		delete(files, name)
	}
}

// crashFiles applies a crash to the files. The interrupted task takes effect completely or not at all, and all unsealed
// files are lost.
func (d *Disk) crashFiles() {
	if len(d.tasks) > 0 {
		if f := d.tasks[0].interrupted; f != nil && d.config.CrashStream.Chance(0.5) {
			f()
		}
	}
	d.tasks = nil
	d.loseUnsealed()
}

// loseUnsealed deletes the files that are not sealed.
func (d *Disk) loseUnsealed() {
	for _, name := range d.Unsealed() {
		d.drop(d.unsealed, name)
		d.counts.Files.LostUnsealed++
	}
}
