package actorstest

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/actors"
)

var diskChecks = []Check{
	{"a log that does not exist opens empty", opensEmpty},
	{"what was synced is there after a crash", syncedSurvives},
	{"what was not synced is lost from the end only", unsyncedIsLostFromTheEnd},
	{"each sync is answered, in order", syncsAnswerInOrder},
	{"syncs asked for during a sync are answered too", syncsShareTheNext},
	{"a log goes on where it was reopened", appendsContinue},
	{"the next owner of a log reads what the last one wrote", nextOwnerReads},
	{"logs and nodes do not mix", logsAreSeparate},
}

const logName = "journal-1"

// A logUser is an actor that opens a log when it starts, and carries out jobs.
type logUser struct {
	probe
	log string
	// opened and synced, if not nil, are called on LogOpened and LogSynced.
	opened func(d actors.Disk)
	synced func(d actors.Disk, mark uint64)
}

// A job is a message that makes a logUser or diskClient use its disk.
type job func(d actors.Disk)

// String keeps reports readable.
func (job) String() string { return "job" }

func newLogUser(log string) *logUser {
	k := &logUser{log: log}
	k.script = func(ctx actors.Context, from actors.Ref, m actors.Message) {
		switch m := m.(type) {
		case actors.Started:
			ctx.Disk().OpenLog(k.log)
		case actors.LogOpened:
			k.answered(from, m.Log, m.Err)
			if k.opened != nil {
				k.opened(ctx.Disk())
			}
		case actors.LogSynced:
			k.answered(from, m.Log, m.Err)
			if k.synced != nil {
				k.synced(ctx.Disk(), m.Mark)
			}
		case job:
			m(ctx.Disk())
		}
	}
	return k
}

func (k *logUser) answered(from actors.Ref, log string, err error) {
	if from != (actors.Ref{}) {
		k.fail("the disk answered from %v, want no sender", from)
	}
	if log != k.log {
		k.fail("the disk answered about log %q, want %q", log, k.log)
	}
	if err != nil {
		k.fail("the disk failed: %w", err)
	}
}

// open starts k on a node and waits until its log is open.
func (k *logUser) open(w World, node actors.NodeID) error {
	w.Spawn(node, "log-user", k)
	return settle(w, "LogOpened", func() bool { return len(received[actors.LogOpened](&k.probe)) > 0 })
}

// await waits until the sync with the given mark has been answered.
func (k *logUser) await(w World, mark uint64) error {
	return settle(w, fmt.Sprintf("LogSynced with mark %d", mark), func() bool {
		return slices.Contains(k.marks(), mark)
	})
}

// records returns what the log held when it was opened.
func (k *logUser) records() [][]byte {
	if opened := received[actors.LogOpened](&k.probe); len(opened) > 0 {
		return opened[0].Records
	}
	return nil
}

// marks returns the marks of the syncs answered so far.
func (k *logUser) marks() []uint64 {
	var marks []uint64
	for _, synced := range received[actors.LogSynced](&k.probe) {
		marks = append(marks, synced.Mark)
	}
	return marks
}

// record returns the test record with the given number. Sizes range from zero to several pages.
func record(number int) []byte {
	sizes := []int{5, 0, 1, 100, 3, 5000, 512, 27, 4096, 30000}
	return bytes.Repeat([]byte{byte(number), byte(number >> 8), 'r'}, sizes[number%len(sizes)])
}

// appendRecords appends the records first to last.
func appendRecords(d actors.Disk, log string, first, last int) {
	for number := first; number <= last; number++ {
		d.AppendLog(log, record(number))
	}
}

// holds returns an error unless got consists of the records 1 to n, for some n from least to most.
func holds(got [][]byte, least, most int) error {
	for i, r := range got {
		if !bytes.Equal(r, record(i+1)) {
			return fmt.Errorf("record %d of %d is not as it was appended", i+1, len(got))
		}
	}
	if len(got) < least || len(got) > most {
		return fmt.Errorf("the log holds %d records, want %d to %d", len(got), least, most)
	}
	return nil
}

func opensEmpty(w World) error {
	k := newLogUser(logName)
	if err := k.open(w, 1); err != nil {
		return errors.Join(err, k.err())
	}
	opened := received[actors.LogOpened](&k.probe)[0]
	if opened.Repaired != 0 {
		k.fail("a new log was repaired by %d bytes", opened.Repaired)
	}
	return errors.Join(k.err(), holds(k.records(), 0, 0))
}

// reopenLog crashes and restarts the node, and opens the log again.
func reopenLog(w World, node actors.NodeID) (*logUser, error) {
	w.Crash(node)
	w.Restart(node)
	k := newLogUser(logName)
	err := k.open(w, node)
	return k, err
}

func syncedSurvives(w World) error {
	const n = 25
	k := newLogUser(logName)
	k.opened = func(d actors.Disk) {
		appendRecords(d, logName, 1, n)
		d.SyncLog(logName, 1)
	}
	err := k.open(w, 1)
	err = errors.Join(err, k.await(w, 1), k.err())
	if err != nil {
		return err
	}
	for range 2 {
		again, failed := reopenLog(w, 1)
		err = errors.Join(err, failed, again.err(), holds(again.records(), n, n))
	}
	return err
}

func unsyncedIsLostFromTheEnd(w World) error {
	const synced, written, asked = 10, 20, 30
	k := newLogUser(logName)
	k.opened = func(d actors.Disk) {
		appendRecords(d, logName, 1, synced)
		d.SyncLog(logName, 1)
	}
	k.synced = func(d actors.Disk, mark uint64) {
		if mark == 1 {
			appendRecords(d, logName, synced+1, written)
		}
	}
	err := errors.Join(k.open(w, 1), k.await(w, 1), k.err())
	if err != nil {
		return err
	}
	// The node crashes while these last appends may still be in progress.
	w.Post(actors.Ref{Node: 1, Name: "log-user"}, job(func(d actors.Disk) {
		appendRecords(d, logName, written+1, asked)
		d.SyncLog(logName, 2)
	}))
	err = settle(w, "the last appends", func() bool { return len(received[job](&k.probe)) > 0 })
	again, failed := reopenLog(w, 1)
	least := synced
	if slices.Contains(k.marks(), 2) {
		least = asked
	}
	return errors.Join(err, failed, k.err(), again.err(), holds(again.records(), least, asked))
}

func syncsAnswerInOrder(w World) error {
	const n = 40
	k := newLogUser(logName)
	k.opened = func(d actors.Disk) {
		for _, mark := range upTo(n) {
			if mark%3 != 0 { // a sync without new records must also be answered
				appendRecords(d, logName, int(mark), int(mark))
			}
			d.SyncLog(logName, mark)
		}
	}
	err := errors.Join(k.open(w, 1), k.await(w, n))
	return errors.Join(err, k.err(), sameNumbers("marks", k.marks(), n))
}

// syncsShareTheNext requests more syncs with each answer, so that many requests arrive during a sync.
func syncsShareTheNext(w World) error {
	const n, burst = 60, 6
	asked := 0
	ask := func(d actors.Disk) {
		for range burst {
			if asked < n {
				asked++
				appendRecords(d, logName, asked, asked)
				d.SyncLog(logName, uint64(asked))
			}
		}
	}
	k := newLogUser(logName)
	k.opened = ask
	k.synced = func(d actors.Disk, _ uint64) { ask(d) }
	err := errors.Join(k.open(w, 1), k.await(w, n), k.err(), sameNumbers("marks", k.marks(), n))
	if err != nil {
		return err
	}
	again, failed := reopenLog(w, 1)
	return errors.Join(failed, again.err(), holds(again.records(), n, n))
}

func appendsContinue(w World) error {
	const rounds, each = 4, 12
	k := newLogUser(logName)
	err := k.open(w, 1)
	for round := range rounds {
		first, last, mark := round*each+1, (round+1)*each, uint64(round+100)
		w.Post(actors.Ref{Node: 1, Name: "log-user"}, job(func(d actors.Disk) {
			appendRecords(d, logName, first, last)
			d.SyncLog(logName, mark)
		}))
		err = errors.Join(err, k.await(w, mark), k.err())
		if err != nil {
			return err
		}
		k, err = reopenLog(w, 1)
		err = errors.Join(err, k.err(), holds(k.records(), last, last))
	}
	return err
}

// nextOwnerReads stops the owner of a log, without a crash, and starts another.
func nextOwnerReads(w World) error {
	const n = 10
	k := newLogUser(logName)
	k.opened = func(d actors.Disk) {
		appendRecords(d, logName, 1, n)
		d.SyncLog(logName, 1)
	}
	err := errors.Join(k.open(w, 1), k.await(w, 1), k.err())
	if err != nil {
		return err
	}
	next := newLogUser(logName)
	next.opened = func(d actors.Disk) {
		appendRecords(d, logName, n+1, 2*n)
		d.SyncLog(logName, 2)
	}
	w.Spawn(1, "stopper", &probe{script: func(ctx actors.Context, _ actors.Ref, _ actors.Message) {
		ctx.Stop(actors.Ref{Node: 1, Name: "log-user"})
		ctx.Spawn("log-user", next)
	}})
	err = errors.Join(next.await(w, 2), next.err(), holds(next.records(), n, n))
	if err != nil {
		return err
	}
	again, failed := reopenLog(w, 1)
	return errors.Join(failed, again.err(), holds(again.records(), 2*n, 2*n))
}

// logsAreSeparate writes two logs on one node, and a log with the same name as the first on another node.
func logsAreSeparate(w World) error {
	const n = 7
	write := func(k *logUser, records int) {
		k.opened = func(d actors.Disk) {
			appendRecords(d, k.log, 1, records)
			d.SyncLog(k.log, 1)
		}
	}
	one, other, far := newLogUser(logName), newLogUser("journal-2"), newLogUser(logName)
	write(one, n)
	write(other, 2*n)
	write(far, 3*n)
	w.Spawn(1, "other", other)
	err := errors.Join(one.open(w, 1), far.open(w, 2), one.await(w, 1), other.await(w, 1), far.await(w, 1),
		one.err(), other.err(), far.err(), holds(one.records(), 0, 0), holds(far.records(), 0, 0))
	if err != nil {
		return err
	}
	again, failed := reopenLog(w, 1)
	farAgain, farFailed := reopenLog(w, 2)
	return errors.Join(failed, farFailed, again.err(), farAgain.err(),
		holds(again.records(), n, n), holds(farAgain.records(), 3*n, 3*n))
}
