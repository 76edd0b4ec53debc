package journal_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/actorstest"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
)

// stallTimeout is how long a journal waits for a sync before it reports a stall.
const stallTimeout = time.Second

var owner = actors.Ref{Node: 1, Name: "node"}

// A world is a fake environment for a journal. It has a mailbox, and a disk whose syncs complete only when the test
// says so. Other disk operations complete immediately.
type world struct {
	actorstest.Context
	actors.Files // nil, because a journal uses no files
	journal      *journal.Journal
	inbox        []actors.Message // undelivered disk completions
	stuck        []bool           // the DiskStall messages that the owner has received
	halted       error
	space        actors.Space

	logs     map[string]*diskLog
	newest   string       // the log that was opened last
	syncs    []sync       // pending syncs
	told     bytes.Buffer // the journal's log output
	removals []string     // pending removals, if slow is set
	slow     bool         // removals stay pending until the test completes them
	tape     *tape        // records the events, unless it is nil
}

// A diskLog is a log on the fake disk.
type diskLog struct {
	records [][]byte
	durable int   // the number of synced records
	holes   []int // where records are missing
	err     error // returned when the log is opened
}

// A sync is a pending sync. records is the length of the log when it was requested.
type sync struct {
	log     string
	mark    uint64
	records int
}

// create returns a world whose journal has not been started.
func create(c journal.Config) *world {
	c.Owner = owner
	return &world{journal: journal.New(c), logs: map[string]*diskLog{}}
}

// start returns a world whose journal was started on a first generation with the given records.
func start(records ...[]byte) *world {
	w := create(journal.Config{})
	if len(records) > 0 {
		w.put("journal-1", records...)
	}
	w.turn(actors.Started{})
	return w
}

// put stores a log on the disk.
func (w *world) put(log string, records ...[]byte) *diskLog {
	w.logs[log] = &diskLog{records: slices.Clone(records), durable: len(records)}
	return w.logs[log]
}

// started is like start for an empty disk, but also consumes the Recovered message.
func started(t *testing.T) *world {
	t.Helper()
	w := start()
	if states := w.recovered(t); len(states) > 0 {
		t.Fatalf("an empty log gave the states %v", states)
	}
	return w
}

// recovered consumes the Recovered message and returns its states.
func (w *world) recovered(t *testing.T) []journal.GroupState {
	t.Helper()
	r, err := w.recovery()
	if err != nil {
		t.Fatal(err)
	}
	return r.States
}

func (w *world) recovery() (journal.Recovered, error) {
	if len(w.Sent) > 0 && w.Sent[0].To == owner {
		if r, is := w.Sent[0].Message.(journal.Recovered); is {
			w.Sent = w.Sent[1:]
			return r, nil
		}
	}
	return journal.Recovered{}, fmt.Errorf(
		"want Recovered as the first message to the owner; sent %v, halted with %v", w.Sent, w.halted)
}

// turn delivers messages to the journal in one turn, and then delivers the resulting disk completions until there are
// none. The sender of an append is its group's peer.
func (w *world) turn(messages ...actors.Message) {
	for {
		for _, m := range messages {
			w.journal.Receive(w, sender(m), m)
		}
		w.journal.Flush(w)
		if len(w.inbox) == 0 {
			return
		}
		messages, w.inbox = w.inbox, nil
	}
}

func sender(m actors.Message) actors.Ref {
	switch m := m.(type) {
	case journal.Append:
		return peer(m.Group)
	case journal.Remove:
		return peer(m.Group)
	}
	return actors.Ref{}
}

// synced completes the oldest pending sync.
func (w *world) synced(err error) { w.end(0, err) }

// end completes the pending sync with index n.
func (w *world) end(n int, err error) {
	s := w.syncs[n]
	w.syncs = slices.Delete(w.syncs, n, n+1)
	l := w.logs[s.log]
	if err == nil {
		l.durable = max(l.durable, s.records)
		w.tape.write(event{kind: synced, log: s.log, count: s.records})
	}
	w.turn(actors.LogSynced{Log: s.log, Mark: s.mark, Err: err})
}

// pass advances time and fires the timers that are due.
func (w *world) pass(d time.Duration) { w.Pass(d, func(m actors.Message) { w.turn(m) }) }

// settle completes all pending disk operations, including any that this causes.
func (w *world) settle() {
	for len(w.syncs)+len(w.removals) > 0 {
		if len(w.syncs) > 0 {
			w.synced(nil)
		} else {
			w.removed()
		}
	}
}

// removed completes the oldest pending removal.
func (w *world) removed() {
	log := w.removals[0]
	w.removals = w.removals[1:]
	w.tape.write(event{kind: removed, log: log})
	w.turn(actors.LogRemoved{Log: log})
}

// answers consumes the messages that the journal has sent, and returns them as text.
func (w *world) answers() []string {
	var list []string
	for _, e := range w.Sent {
		switch m := e.Message.(type) {
		case journal.Saved:
			list = append(list, fmt.Sprintf("%s:%d/%d", e.To.Name, m.Group, m.Number))
		default:
			list = append(list, fmt.Sprintf("%s:%T%v", e.To.Name, m, m))
		}
	}
	w.Sent = nil
	return list
}

// records returns the records of the log that was opened last.
func (w *world) records() [][]byte { return w.logs[w.newest].records }

// names returns the sorted names of all logs.
func (w *world) names() []string { return slices.Sorted(maps.Keys(w.logs)) }

func (w *world) Disk() actors.Disk       { return w }
func (w *world) Halt(err error)          { w.halted = err }
func (w *world) Log() *slog.Logger       { return slog.New(slog.NewTextHandler(&w.told, nil)) }
func (w *world) answer(m actors.Message) { w.inbox = append(w.inbox, m) }

func (w *world) Send(to actors.Ref, m actors.Message) {
	w.Context.Send(to, m)
	w.tape.told(m)
}

func (w *world) ListLogs() { w.answer(actors.LogsListed{Logs: w.names()}) }

func (w *world) OpenLog(log string) {
	if w.logs[log] == nil {
		w.put(log)
		w.tape.write(event{kind: created, log: log})
	}
	w.newest = log
	l := w.logs[log]
	w.answer(actors.LogOpened{Log: log, Records: slices.Clone(l.records), Holes: l.holes, Err: l.err})
}

func (w *world) AppendLog(log string, record []byte) {
	l := w.logs[log]
	if l == nil || l.err != nil {
		panic("appended to " + log + ", which is not open")
	}
	l.records = append(l.records, record)
	w.tape.write(event{kind: appended, log: log, record: record})
}

func (w *world) SyncLog(log string, mark uint64) {
	w.syncs = append(w.syncs, sync{log, mark, len(w.logs[log].records)})
}

func (w *world) RemoveLog(log string) {
	for _, s := range w.syncs {
		if s.log == log {
			panic("removed " + log + ", which is being synced")
		}
	}
	delete(w.logs, log)
	w.tape.write(event{kind: removing, log: log})
	w.removals = append(w.removals, log)
	if !w.slow {
		w.removals = nil
		w.tape.write(event{kind: removed, log: log})
		w.answer(actors.LogRemoved{Log: log})
	}
}

func peer(g raft.GroupID) actors.Ref {
	return actors.Ref{Node: 1, Name: fmt.Sprintf("peer/%d", g)}
}

// save returns an Append with entries at the given indexes, all of one term.
func save(g raft.GroupID, number uint64, term raft.Term, indexes ...raft.Index) journal.Append {
	s := raft.Save{Number: number, Vote: raft.Vote{Term: term}}
	for _, i := range indexes {
		s.Entries = append(s.Entries, entry(i, term))
	}
	return journal.Append{Group: g, Save: s}
}

func entry(i raft.Index, term raft.Term) raft.Entry {
	data := fmt.Appendf(nil, "%d@%d", i, term)
	return raft.Entry{Index: i, Term: term, Stamp: raft.Stamp(i), Kind: raft.Command, Data: data}
}

// mark returns a snapshot at the given index and term.
func mark(i raft.Index, term raft.Term) raft.Snapshot {
	return raft.Snapshot{Index: i, Term: term, Stamp: raft.Stamp(i),
		Configuration: raft.Configuration{Voters: []raft.ID{1, 2, 3}}}
}

// batch encodes appends as the journal does, into one record.
func batch(t *testing.T, appends ...journal.Append) []byte {
	t.Helper()
	w := started(t)
	messages := make([]actors.Message, len(appends))
	for i, a := range appends {
		messages[i] = a
	}
	w.turn(messages...)
	return slices.Clone(w.records()[1])
}
