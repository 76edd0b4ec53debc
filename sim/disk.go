package sim

import (
	"fmt"

	"github.com/understudy-kv/understudy/actors"
)

// A nodeDisk is the disk of a node as one actor sees it. It records requests and answers.
type nodeDisk struct {
	actor *actor
	disk  actors.Disk
}

var _ actors.Disk = (*nodeDisk)(nil)

func (a *actor) openDisk() actors.Disk {
	if a.node.disk == nil {
		panic(fmt.Sprintf("%v uses its disk in a world without disks", a.context.self))
	}
	d := &nodeDisk{actor: a, disk: a.node.disk.For(a.context.self, a.diskAnswered)}
	if rereader, is := d.disk.(actors.Rereader); is {
		return rereadingDisk{d, rereader}
	}
	return d
}

// A rereadingDisk is a nodeDisk whose disk is an [actors.Rereader].
type rereadingDisk struct {
	*nodeDisk
	rereader actors.Rereader
}

// ScanLog implements [actors.Rereader].
func (s rereadingDisk) ScanLog(log string, visit func(record []byte)) {
	if s.actor.context.effect() {
		s.record(Event{Kind: OpenAsked, Log: log}, 0)
		s.rereader.ScanLog(log, visit)
	}
}

// RereadLog implements [actors.Rereader].
func (s rereadingDisk) RereadLog(log string, extents []actors.Extent) {
	if s.ask("reread log", log) {
		s.rereader.RereadLog(log, extents)
	}
}

// OpenLog implements [actors.Logs].
func (s *nodeDisk) OpenLog(log string) {
	if s.actor.context.effect() {
		s.record(Event{Kind: OpenAsked, Log: log}, 0)
		s.disk.OpenLog(log)
	}
}

// AppendLog implements [actors.Logs].
func (s *nodeDisk) AppendLog(log string, record []byte) {
	if s.actor.context.effect() {
		s.record(Event{Kind: Appended, Log: log, Record: record}, mixBytes(0, record))
		s.disk.AppendLog(log, record)
		s.actor.node.crashAfterAppend()
	}
}

// SyncLog implements [actors.Logs].
func (s *nodeDisk) SyncLog(log string, mark uint64) {
	if s.actor.context.effect() {
		s.record(Event{Kind: SyncAsked, Log: log, Mark: mark}, mark)
		s.disk.SyncLog(log, mark)
	}
}

// RemoveLog implements [actors.Logs].
func (s *nodeDisk) RemoveLog(log string) {
	if s.ask("remove log", log) {
		s.disk.RemoveLog(log)
	}
}

// ListLogs implements [actors.Logs].
func (s *nodeDisk) ListLogs() {
	if s.ask("list logs", "") {
		s.disk.ListLogs()
	}
}

// ListFiles implements [actors.Files].
func (s *nodeDisk) ListFiles() {
	if s.ask("list files", "") {
		s.disk.ListFiles()
	}
}

// WriteFile implements [actors.Files].
func (s *nodeDisk) WriteFile(file string, piece []byte) {
	if s.actor.context.effect() {
		s.record(Event{Kind: DiskAsked, Text: "write", Log: file, Record: piece}, mixBytes(0, piece))
		s.disk.WriteFile(file, piece)
	}
}

// SealFile implements [actors.Files].
func (s *nodeDisk) SealFile(file string) {
	if s.ask("seal", file) {
		s.disk.SealFile(file)
	}
}

// ReadFile implements [actors.Files].
func (s *nodeDisk) ReadFile(file string, piece int) {
	if s.actor.context.effect() {
		s.record(Event{Kind: DiskAsked, Text: "read", Log: file, Mark: uint64(piece)}, uint64(piece))
		s.disk.ReadFile(file, piece)
	}
}

// RemoveFile implements [actors.Files].
func (s *nodeDisk) RemoveFile(file string) {
	if s.ask("remove file", file) {
		s.disk.RemoveFile(file)
	}
}

// Space implements [actors.SpaceMeter]. Like reading the clock, it is not part of the trace.
func (s *nodeDisk) Space() actors.Space { return actors.SpaceOf(s.disk) }

// Reserve implements [actors.SpaceMeter].
func (s *nodeDisk) Reserve(r actors.Reserve) {
	if meter, ok := s.disk.(actors.SpaceMeter); ok && s.actor.context.effect() {
		meter.Reserve(r)
	}
}

// ask records a disk request that consists of a verb and a name, and reports whether the request takes effect.
func (s *nodeDisk) ask(what, name string) bool {
	if !s.actor.context.effect() {
		return false
	}
	s.record(Event{Kind: DiskAsked, Text: what, Log: name}, mixString(0, what))
	return true
}

// record adds an actor's disk request to the trace.
func (s *nodeDisk) record(asked Event, x uint64) {
	a := s.actor
	w := a.node.world
	w.record(asked.Kind, a.node.id, a.hash, mixString(x, asked.Log))
	if w.observed(asked.Kind) {
		e := w.event(asked.Kind, a.node.id)
		e.From, e.Log, e.Record, e.Mark, e.Text = a.context.self, asked.Log, asked.Record, asked.Mark, asked.Text
		w.notify(e)
	}
}

// diskAnswered puts the answer of the disk into the mailbox of the actor that asked.
func (a *actor) diskAnswered(m actors.Message) {
	if a.stopped {
		return
	}
	answered, x := answerEvent(m)
	if answered.Err != nil {
		x = mixString(x, answered.Err.Error())
	}
	w := a.node.world
	w.record(answered.Kind, a.node.id, a.hash, mixString(x, answered.Log))
	if w.observed(answered.Kind) {
		e := w.event(answered.Kind, a.node.id)
		e.To, e.Message, e.Log, e.Err, e.Mark = a.context.self, m, answered.Log, answered.Err, answered.Mark
		w.notify(e)
	}
	a.post(&a.node.world.nobody, m)
}

// answerEvent returns the trace event for a disk's answer, and a hash of the answer's content apart from its name and
// error.
func answerEvent(m actors.Message) (e Event, x uint64) {
	switch m := m.(type) {
	case actors.LogOpened:
		e = Event{Kind: OpenDone, Log: m.Log, Err: m.Err}
		x = mix(uint64(len(m.Records)+m.Scanned), uint64(m.Repaired))
		for _, hole := range m.Holes {
			x = mix(x, uint64(hole))
		}
	case actors.LogSynced:
		e, x = Event{Kind: SyncDone, Log: m.Log, Err: m.Err, Mark: m.Mark}, m.Mark
	case actors.LogRemoved:
		e = Event{Kind: DiskDone, Log: m.Log, Err: m.Err}
	case actors.LogReread:
		e, x = Event{Kind: DiskDone, Log: m.Log, Err: m.Err}, uint64(len(m.Data))
	case actors.LogsListed:
		e, x = Event{Kind: DiskDone, Err: m.Err}, mixStrings(m.Logs)
	case actors.FilesListed:
		e, x = Event{Kind: DiskDone, Err: m.Err}, mixStrings(m.Files)
	case actors.FileWritten:
		e, x = Event{Kind: DiskDone, Log: m.File, Err: m.Err}, uint64(m.Pieces)
	case actors.FileSealed:
		e, x = Event{Kind: DiskDone, Log: m.File, Err: m.Err}, uint64(m.Pieces)
	case actors.FileRead:
		e = Event{Kind: DiskDone, Log: m.File, Err: m.Err}
		x = mixBytes(mix(uint64(m.Piece), uint64(m.Pieces)), m.Data)
	case actors.FileRemoved:
		e = Event{Kind: DiskDone, Log: m.File, Err: m.Err}
	default:
		panic(fmt.Sprintf("sim: a disk answers %T", m))
	}
	return e, x
}

func mixStrings(list []string) uint64 {
	h := uint64(len(list))
	for _, s := range list {
		h = mixString(h, s)
	}
	return h
}

// ReleasesPieces implements [actors.PieceReleaser].
func (*nodeDisk) ReleasesPieces() {}
