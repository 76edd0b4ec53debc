package space

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
)

// A volume holds what survives the crash of a node.
type volume struct {
	capacity       int
	bytesPerSecond int
	syncTime       time.Duration
	openTime       time.Duration // how long the journal takes to create its next generation
	failing        bool          // snapshots cannot be written
	reserve        actors.Reserve

	foreignBytes int // taken by another program
	journalBytes int // of the current generation
	copiedBytes  int // of the next generation
	fileBytes    int
	files        map[string]*file
	states       []raft.State // what the journal holds, by group
}

type file struct {
	pieces [][]byte
	bytes  int
	sealed bool
	err    error
}

// available is negative while the journal waits for space.
func (v *volume) available() int {
	return v.capacity - v.foreignBytes - v.journalBytes - v.copiedBytes - v.fileBytes
}

func (v *volume) Space() actors.Space {
	available := int64(max(v.available(), 0))
	reserved := min(v.reserve.Bytes, available)
	return actors.Space{Capacity: int64(v.capacity), Free: available - reserved, Reserved: reserved, Blocked: v.available() < 0}
}

func (v *volume) Reserve(r actors.Reserve) { v.reserve = r }

func (v *volume) timeFor(bytes int) time.Duration {
	return time.Duration(bytes) * time.Second / time.Duration(v.bytesPerSecond)
}

func (v *volume) remove(name string) {
	if f := v.files[name]; f != nil {
		v.fileBytes -= f.bytes
		delete(v.files, name)
	}
}

// crash removes the incomplete files.
func (v *volume) crash() {
	v.copiedBytes = 0
	for name, f := range v.files { // any order
		if !f.sealed {
			v.remove(name)
		}
	}
}

// A disk is the snapshot manager's view of a volume. It runs one operation at a time. As on a real volume, the free space
// changes before the manager gets the answer.
type disk struct {
	actors.Logs // nil, because the manager has no logs
	*volume
	manager   *process
	busyUntil time.Duration
}

var errFailing = errors.New("input/output error")

// enqueue runs an operation on the given number of bytes, and sends the manager its result.
func (d *disk) enqueue(bytes int, operation func() actors.Message) {
	w := d.manager.world
	d.busyUntil = max(d.busyUntil, w.now) + d.timeFor(bytes)
	w.after(d.busyUntil-w.now, func() {
		if !d.manager.stopped {
			d.manager.post(d.manager.self, operation())
		}
	})
}

func (d *disk) ListFiles() {
	d.enqueue(0, func() actors.Message { return actors.FilesListed{Files: slices.Sorted(maps.Keys(d.files))} })
}

func (d *disk) WriteFile(name string, piece []byte) {
	d.enqueue(len(piece), func() actors.Message {
		if d.files[name] == nil {
			d.files[name] = &file{}
		}
		f, bytes := d.files[name], len(piece)+indexEntryBytes
		if d.failing {
			f.err = errFailing
		} else if int64(d.available()-bytes) < d.reserve.KeptFrom(int64(f.bytes+bytes)) {
			f.err = actors.ErrNoSpace
		}
		if f.err != nil {
			return actors.FileWritten{File: name, Err: f.err}
		}
		f.pieces = append(f.pieces, piece)
		f.bytes += bytes
		d.fileBytes += bytes
		return actors.FileWritten{File: name, Pieces: len(f.pieces)}
	})
}

func (d *disk) SealFile(name string) {
	d.enqueue(0, func() actors.Message {
		f := d.files[name]
		if f.err != nil {
			return actors.FileSealed{File: name, Err: f.err}
		}
		f.sealed = true
		return actors.FileSealed{File: name, Pieces: len(f.pieces)}
	})
}

func (d *disk) ReadFile(name string, piece int) {
	d.enqueue(0, func() actors.Message {
		f := d.files[name]
		if f == nil || !f.sealed {
			return actors.FileRead{File: name, Piece: piece, Err: actors.ErrNoFile}
		}
		return actors.FileRead{File: name, Piece: piece, Pieces: len(f.pieces), Data: f.pieces[piece]}
	})
}

func (d *disk) RemoveFile(name string) {
	d.enqueue(0, func() actors.Message {
		d.remove(name)
		return actors.FileRemoved{File: name}
	})
}

// A sizedJournal takes the place of the journal, which would copy every byte. It counts the bytes instead, and has the
// journal's conditions for starting and abandoning a compaction.
type sizedJournal struct {
	*volume
	owner    actors.Ref
	copying  bool
	uncopied int // how many bytes the running compaction has yet to copy
	reported journal.Size
}

// recordBytes is about what the journal adds to each save and to each entry.
const recordBytes = 32

// The timers of a sizedJournal.
type (
	syncEnded struct {
		peer  actors.Ref
		saved journal.Saved
	}
	opened      struct{}
	pieceCopied struct{}
)

func (j *sizedJournal) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	renewed := false
	switch m := m.(type) {
	case journal.Append:
		j.save(&j.states[m.Group], m.Save)
		ctx.After(j.syncTime, syncEnded{from, journal.Saved{Group: m.Group, Number: m.Save.Number}})
	case syncEnded:
		if j.available() < 0 {
			ctx.After(TickInterval, m)
		} else {
			ctx.Send(m.peer, m.saved)
		}
	case journal.Renew:
		live := j.liveBytes()
		renewed = j.journalBytes-live < live/4 || 2*live > j.available()
		if !renewed {
			ctx.After(j.openTime, opened{})
		}
	case opened:
		j.copying, j.uncopied = true, j.liveBytes()
		ctx.After(j.syncTime, pieceCopied{})
	case pieceCopied:
		renewed = !j.copyPiece(ctx)
	}
	moved := func(now, before int) bool { return abs(now-before) > before/32 }
	if renewed || moved(j.journalBytes, j.reported.Bytes) || moved(j.copiedBytes, j.reported.Extra) {
		j.reported = journal.Size{Bytes: j.journalBytes, Extra: j.copiedBytes, Renewed: renewed}
		ctx.Send(j.owner, j.reported)
	}
}

// copyPiece copies the next piece of a compaction and reports true, or ends the compaction.
func (j *sizedJournal) copyPiece(ctx actors.Context) bool {
	if j.copying && j.uncopied > 0 && j.uncopied <= j.available() {
		bytes := min(j.uncopied, j.capacity/128)
		j.uncopied -= bytes
		j.copiedBytes += bytes
		delay := j.timeFor(bytes)
		if j.uncopied == 0 {
			delay += j.syncTime
		}
		ctx.After(delay, pieceCopied{})
		return true
	}
	if j.copying && j.uncopied == 0 {
		j.journalBytes = j.copiedBytes
	}
	j.copying, j.copiedBytes = false, 0
	return false
}

func (j *sizedJournal) save(state *raft.State, s raft.Save) {
	state.Vote = s.Vote
	if s.Snapshot.Index > 0 {
		last := slices.IndexFunc(state.Entries, func(e raft.Entry) bool { return e.Index == s.Snapshot.Index && e.Term == s.Snapshot.Term })
		if last >= 0 {
			state.Entries = state.Entries[last+1:]
		} else if s.Snapshot.Index > state.Snapshot.Index {
			state.Entries = nil
		}
		state.Snapshot = s.Snapshot
	}
	if len(s.Entries) > 0 {
		state.Entries = append(state.Entries[:s.Entries[0].Index-state.Snapshot.Index-1], s.Entries...)
	}
	bytes := savedBytes(s.Entries)
	if j.copying && 3*bytes <= j.available() {
		j.copiedBytes += bytes
	} else {
		j.copying, j.copiedBytes = false, 0
	}
	j.journalBytes += bytes
}

func (j *sizedJournal) liveBytes() (bytes int) {
	for i := range j.states {
		bytes += savedBytes(j.states[i].Entries)
	}
	return bytes
}

func savedBytes(entries []raft.Entry) int {
	bytes := recordBytes
	for i := range entries {
		bytes += len(entries[i].Data) + recordBytes
	}
	return bytes
}
