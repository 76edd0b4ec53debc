package realfiles

import (
	"fmt"
	"maps"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	production "github.com/understudy-kv/understudy/actors/disk"
)

// A client sends requests to a store, one at a time.
type client struct {
	actors.Disk
	answers chan actors.Message
}

func newClient(s *production.Store) *client {
	c := &client{answers: make(chan actors.Message, 1)}
	c.Disk = s.For(actors.Ref{Node: us.Node, Name: "client"}, func(m actors.Message) { c.answers <- m })
	return c
}

// promises tracks the acknowledged operations on logs and files, and the requests that are not acknowledged yet.
type promises struct {
	logs  map[string]logPromise
	files map[string]filePromise
}

type logPromise struct {
	appended []string
	asked    int  // how many records a sync was requested for
	synced   int  // how many records are synced
	given    bool // the log was opened
	doomed   bool // its removal was requested
	removed  bool
}

type filePromise struct {
	pieces  []string
	sealing bool // its seal was requested
	sealed  bool
	doomed  bool // its removal was requested
}

func newPromises() *promises {
	return &promises{logs: map[string]logPromise{}, files: map[string]filePromise{}}
}

func (p *promises) clone() *promises {
	return &promises{logs: maps.Clone(p.logs), files: maps.Clone(p.files)}
}

// hear records a request or an answer.
func (p *promises) hear(talk any) {
	switch m := talk.(type) {
	case askedAppend:
		l := p.logs[m.log]
		l.appended = append(slices.Clone(l.appended), string(m.record))
		p.logs[m.log] = l
	case askedOpen:
		l := p.logs[m.log]
		l.removed = false // the log may exist again
		p.logs[m.log] = l
	case askedSync:
		l := p.logs[m.log]
		l.asked = len(l.appended)
		p.logs[m.log] = l
	case askedRemoveLog:
		l := p.logs[m.log]
		l.doomed = true
		p.logs[m.log] = l
	case actors.LogOpened: // the recovered records must stay, and the lost records must not return
		p.logs[m.Log] = logPromise{appended: texts(m.Records), synced: len(m.Records), given: true}
	case actors.LogSynced:
		l := p.logs[m.Log]
		l.synced = l.asked
		p.logs[m.Log] = l
	case actors.LogRemoved:
		p.logs[m.Log] = logPromise{removed: true}
	default:
		p.hearOfFile(talk)
	}
}

func (p *promises) hearOfFile(talk any) {
	switch m := talk.(type) {
	case askedWrite:
		f := p.files[m.file]
		f.pieces = append(slices.Clone(f.pieces), string(m.piece))
		p.files[m.file] = f
	case askedSeal:
		f := p.files[m.file]
		f.sealing = true
		p.files[m.file] = f
	case actors.FileSealed:
		f := p.files[m.File]
		f.sealed = true
		p.files[m.File] = f
	case askedRemoveFile:
		f := p.files[m.file]
		f.doomed = true
		p.files[m.file] = f
	case actors.FileRemoved:
		p.files[m.File] = filePromise{}
	}
}

// checkLogs returns an error if the logs that c finds break a guarantee.
func (p *promises) checkLogs(c *client) error {
	c.ListLogs()
	listed := (<-c.answers).(actors.LogsListed).Logs
	for _, name := range []string{"journal-1", "journal-2"} {
		l := p.logs[name]
		switch is := slices.Contains(listed, name); {
		case !is && l.given && !l.doomed:
			return fmt.Errorf("log %s is gone", name)
		case is && l.removed:
			return fmt.Errorf("log %s is back", name)
		case !is:
			l = logPromise{}
		}
		if err := l.check(c, name); err != nil {
			return err
		}
	}
	return nil
}

func (l logPromise) check(c *client, name string) error {
	c.OpenLog(name)
	opened := (<-c.answers).(actors.LogOpened)
	if opened.Err != nil {
		return opened.Err
	}
	got := texts(opened.Records)
	if len(got) < l.synced || len(got) > len(l.appended) || !slices.Equal(got, l.appended[:len(got)]) {
		return fmt.Errorf("log %s holds %q, want a beginning of %q, the first %d at least", name, got, l.appended, l.synced)
	}
	return nil
}

// checkFiles returns an error if the files that c finds break a guarantee.
func (p *promises) checkFiles(c *client) error {
	c.ListFiles()
	listed := (<-c.answers).(actors.FilesListed).Files
	for _, name := range []string{"snapshot-a", "snapshot-b"} {
		f := p.files[name]
		is := slices.Contains(listed, name)
		switch {
		case !is && f.sealed && !f.doomed:
			return fmt.Errorf("file %s is gone", name)
		case is && !f.sealing:
			return fmt.Errorf("file %s is there", name)
		}
		for i, want := range f.pieces {
			c.ReadFile(name, i)
			got := (<-c.answers).(actors.FileRead)
			if is && (got.Err != nil || string(got.Data) != want || got.Pieces != len(f.pieces)) {
				return fmt.Errorf("piece %d of file %s is %q of %d, %v; want %q", i, name, got.Data, got.Pieces, got.Err, want)
			}
		}
	}
	return nil
}

// A moment is one recorded event: a change to a data directory, a request to its store, or an answer.
type moment struct {
	change
	talk any // a request or an answer; nil for a change
}

// String prints the moment in a line.
func (m moment) String() string {
	if m.talk != nil {
		return fmt.Sprintf("%T %+v", m.talk, m.talk)
	}
	return m.change.String()
}

// A diary is a recorder that stores the changes to the file system, interleaved with the requests and answers.
type diary struct {
	recorder
	moments []moment // guarded by the recorder's lock
}

func newDiary(root string) *diary {
	d := &diary{recorder: recorder{root: root}}
	d.seen = func(c change) { d.moments = append(d.moments, moment{change: c}) }
	return d
}

// talk records a request or an answer.
func (d *diary) talk(m any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.moments = append(d.moments, moment{talk: m})
}

// start opens a store on the diary, with segments of that size.
func (d *diary) start(segmentBytes int) (*production.Store, error) {
	directory, err := production.OpenDirectory(d, d.root, us, segmentBytes)
	if err != nil {
		return nil, err
	}
	return production.NewStore(directory), nil
}

// A recordedDisk records the requests to a disk, and its answers.
type recordedDisk struct {
	actors.Disk
	diary   *diary
	answers chan actors.Message
}

func (d *diary) disk(s *production.Store) *recordedDisk {
	r := &recordedDisk{diary: d, answers: make(chan actors.Message, 1000)}
	r.Disk = s.For(actors.Ref{Node: us.Node, Name: "recorded"}, func(m actors.Message) {
		d.talk(m)
		r.answers <- m
	})
	return r
}

// These types are the recorded forms of requests.
type (
	askedOpen   struct{ log string }
	askedSync   struct{ log string }
	askedAppend struct {
		log    string
		record []byte
	}
	askedRemoveLog struct{ log string }
	askedWrite     struct {
		file  string
		piece []byte
	}
	askedSeal       struct{ file string }
	askedRemoveFile struct{ file string }
)

func (d *recordedDisk) AppendLog(log string, record []byte) {
	d.diary.talk(askedAppend{log, record})
	d.Disk.AppendLog(log, record)
}

func (d *recordedDisk) OpenLog(log string) {
	d.diary.talk(askedOpen{log})
	d.Disk.OpenLog(log)
}

func (d *recordedDisk) SyncLog(log string, mark uint64) {
	d.diary.talk(askedSync{log})
	d.Disk.SyncLog(log, mark)
}

func (d *recordedDisk) RemoveLog(log string) {
	d.diary.talk(askedRemoveLog{log})
	d.Disk.RemoveLog(log)
}

func (d *recordedDisk) WriteFile(file string, piece []byte) {
	d.diary.talk(askedWrite{file, piece})
	d.Disk.WriteFile(file, piece)
}

func (d *recordedDisk) SealFile(file string) {
	d.diary.talk(askedSeal{file})
	d.Disk.SealFile(file)
}

func (d *recordedDisk) RemoveFile(file string) {
	d.diary.talk(askedRemoveFile{file})
	d.Disk.RemoveFile(file)
}
