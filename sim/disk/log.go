package disk

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/understudy-kv/understudy/actors"
)

// frameBytes is the space that a record takes on the disk in addition to its data.
const frameBytes = 8

// A record is one appended record. Its checksum is computed when it is appended, so any later change counts as damage.
type record struct {
	number uint64 // its position, from 1; a mismatch reveals a lost or misdirected record
	data   []byte
	sum    uint32
}

func (r record) size() int64 { return int64(len(r.data)) + frameBytes }

func (r record) sound() bool { return checksum(r.data) == r.sum }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

// A log is one append-only log. Its records are the visible image, and the field durable is the length of the durable
// image.
type log struct {
	name    string
	records []record
	durable int
	torn    int64 // the size of a partial record after the last complete record
	damaged bool  // durable data was damaged, which every open must detect

	// The remaining fields are reset when the node restarts.
	open    bool
	err     error    // its first failure
	busy    bool     // a sync is running
	syncing []waiter // waiters for the running sync
	next    []waiter // waiters that will share the next sync
	waiting []delayedAppend
}

// A waiter is an actor's request to be notified when a sync completes.
type waiter struct {
	post func(actors.Message)
	mark uint64
}

func (l *log) close() {
	l.open, l.err, l.busy, l.syncing, l.next, l.waiting = false, nil, false, nil, nil, nil
}

// data returns the bytes of records first to end.
func (l *log) data(first, end int) [][]byte {
	out := make([][]byte, 0, end-first)
	for _, r := range l.records[first:end] {
		out = append(out, r.data)
	}
	return out
}

// intact returns the undamaged records, and the positions among them at which other records are damaged or missing. A
// partial record at the end does not count as damage, because no sync covered it.
func (l *log) intact() (records [][]byte, holes []int) {
	last := uint64(0) // the number of the last record found
	for i, r := range l.records {
		if r.number != uint64(i)+1 || !r.sound() {
			continue // lost, damaged, or not where it was written
		}
		if r.number != last+1 {
			holes = append(holes, len(records))
		}
		records = append(records, r.data)
		last = r.number
	}
	if last < uint64(len(l.records)) {
		holes = append(holes, len(records))
	}
	return records, holes
}

// open opens a log, and returns the answer for the actor.
func (d *Disk) open(name string) actors.LogOpened {
	if err := actors.CheckName(name); err != nil {
		return actors.LogOpened{Log: name, Err: err}
	}
	l := d.logs[name]
	if l == nil {
		l = d.create(name)
	}
	if l.err != nil && !errors.Is(l.err, actors.ErrCorrupt) {
		return actors.LogOpened{Log: name, Err: l.err}
	}
	l.open = true
	if records, holes := l.intact(); len(holes) > 0 {
		d.counts.CorruptOpens++
		l.err = failed(name, actors.ErrCorrupt)
		return actors.LogOpened{Log: name, Records: records, Holes: holes, Err: l.err}
	}
	repaired := l.torn
	l.torn = 0
	if repaired > 0 {
		d.counts.Repairs++
	}
	return actors.LogOpened{Log: name, Records: l.data(0, len(l.records)), Repaired: repaired}
}

// create makes an empty log.
func (d *Disk) create(name string) *log {
	l := &log{name: name}
	d.logs[name] = l
	d.names = append(d.names, name)
	return l
}

// remove removes a log. A log that has failed is not removed, because a real disk's behavior is then undefined. A log
// that is merely damaged is removed.
func (d *Disk) remove(name string) error {
	if at := slices.Index(d.doomed, name); at >= 0 {
		d.doomed = slices.Delete(d.doomed, at, at+1)
	}
	l := d.logs[name]
	switch {
	case l == nil:
		return nil
	case l.busy:
		panic(fmt.Sprintf("log %s is removed during a sync", name))
	case l.err != nil && !errors.Is(l.err, actors.ErrCorrupt):
		return l.err
	}
	d.forget(l)
	return nil
}

// forget deletes a log from the disk's state.
func (d *Disk) forget(l *log) {
	for _, r := range l.records {
		d.used -= r.size()
	}
	delete(d.logs, l.name)
	d.names = slices.DeleteFunc(d.names, func(n string) bool { return n == l.name })
	d.counts.Removals++
	if o := d.config.Observer; o != nil {
		o.Removed(l.name)
	}
}

// crashRemovals applies a crash to the pending removals of logs. Each takes effect completely or not at all.
func (d *Disk) crashRemovals() {
	for _, name := range slices.Clone(d.doomed) {
		if l := d.logs[name]; l != nil && !l.busy && d.config.CrashStream.Chance(0.5) {
			d.remove(name)
		}
	}
}

// startSync begins a sync of all visible records for the waiting actors, unless a sync is already running.
func (d *Disk) startSync(l *log) {
	if l.busy || len(l.next) == 0 {
		return
	}
	l.busy = true
	l.syncing, l.next = l.next, l.syncing[:0]
	end := len(l.records)
	made := d.backSync(l)
	d.later(d.config.Sync, func() { d.withSpace(func() { d.finishSync(l, end, made) }) })
}

// finishSync answers the actors that waited, and starts the next sync if others wait by now.
func (d *Disk) finishSync(l *log, end int, made result) {
	err := made.err
	if !d.acknowledge(made) {
		if l.err == nil && d.failSync > 0 {
			d.syncFails(l)
		}
		err = l.err
	}
	if err == nil {
		l.verify(end)
		d.settle(l, end)
	}
	l.busy = false
	for _, w := range l.syncing {
		w.post(actors.LogSynced{Log: l.name, Mark: w.mark, Err: err})
	}
	d.catchUp(l)
	d.startSync(l)
	if d.backing != nil && !l.busy {
		d.backing.RestLog(l.name)
	}
}

// syncFails makes the sync fail if a failure was requested.
func (d *Disk) syncFails(l *log) {
	d.failSync--
	d.counts.SyncFailures++
	l.err = failed(l.name, ErrIO)
}

// verify panics if an actor has modified a record after passing it to the disk. A real disk might or might not have
// written the modification.
func (l *log) verify(end int) {
	for i := l.durable; i < end; i++ {
		if !l.records[i].sound() {
			panic(fmt.Sprintf("record %d of log %s was changed after it was appended", i, l.name))
		}
	}
}

// allocate reserves space for a record or a piece of the given size. It returns an error if the write must fail.
func (d *Disk) allocate(bytes int, failing *int) error {
	if *failing > 0 {
		*failing--
		return ErrIO
	}
	if d.capacity > 0 && d.used+int64(bytes)+frameBytes > d.capacity {
		return ErrFull
	}
	return nil
}
