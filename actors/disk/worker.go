package disk

import (
	"sync"

	"github.com/understudy-kv/understudy/actors"
)

// A worker carries out jobs one after the other, in a goroutine of its own.
type worker struct {
	mu     sync.Mutex
	wake   sync.Cond
	jobs   []func()
	ending bool
	ended  chan struct{}
}

func newWorker() *worker {
	w := &worker{ended: make(chan struct{})}
	w.wake.L = &w.mu
	go w.run()
	return w
}

// do queues a job and reports whether it will be done.
func (w *worker) do(job func()) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ending {
		return false
	}
	w.jobs = append(w.jobs, job)
	w.wake.Signal()
	return true
}

// close ends the worker after the jobs that it has.
func (w *worker) close() {
	w.mu.Lock()
	w.ending = true
	w.wake.Signal()
	w.mu.Unlock()
	<-w.ended
}

func (w *worker) run() {
	defer close(w.ended)
	for {
		jobs := w.take()
		if len(jobs) == 0 {
			return
		}
		for i, job := range jobs {
			jobs[i] = nil // lets the garbage collector free its data
			job()
		}
	}
}

// take waits for jobs and returns all there are; none after the last.
func (w *worker) take() []func() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.jobs) == 0 && !w.ending {
		w.wake.Wait()
	}
	jobs := w.jobs
	w.jobs = nil
	return jobs
}

type kind byte

const (
	toOpen kind = iota
	toAppend
	toSync
	toRemove
	toClose
)

// A request is one thing asked of a log.
type request struct {
	kind   kind
	record []byte
	mark   uint64
	post   func(actors.Message)
}

// A logWorker is the goroutine that works on a log. Requests are carried out in order;
// everything that waits when the goroutine becomes free is one round and shares one sync.
type logWorker struct {
	store *Store

	mu      sync.Mutex
	wake    sync.Cond
	waiting []request
	ending  bool
	ended   chan struct{}

	// What follows belongs to the goroutine.

	log     *Log
	removed bool // and not opened since
}

func newLogWorker(s *Store, name string) *logWorker {
	l := &logWorker{store: s, log: s.directory.Log(name), ended: make(chan struct{})}
	l.wake.L = &l.mu
	go l.run()
	return l
}

// ask queues r and reports whether the log will still look at it.
func (l *logWorker) ask(r request) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ending {
		return false
	}
	l.ending = r.kind == toClose
	l.waiting = append(l.waiting, r)
	l.wake.Signal()
	return true
}

// end keeps the log from being asked for more, unless something waits, and reports
// whether it did.
func (l *logWorker) end() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.waiting) > 0 || l.ending {
		return false
	}
	l.ending = true
	return true
}

// close ends the log after everything asked before and returns its failure.
func (l *logWorker) close() error {
	l.ask(request{kind: toClose})
	<-l.ended
	l.log.clearCorrupt()
	return l.log.err
}

func (l *logWorker) run() {
	defer close(l.ended)
	var round []request
	for ending := false; !ending; {
		round = l.take(round)
		ending = l.carryOut(round)
		clear(round) // lets the garbage collector free the records
		ending = ending || (l.removed && l.store.retire(l))
	}
}

// take waits for requests and returns them, and leaves spent to be filled again.
// Before it waits it seals what has been synced.
func (l *logWorker) take(spent []request) []request {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.waiting) == 0 {
		l.mu.Unlock()
		l.log.Seal()
		l.mu.Lock()
	}
	for len(l.waiting) == 0 {
		l.wake.Wait()
	}
	round := l.waiting
	l.waiting = spent[:0]
	return round
}

// carryOut carries out a round of requests and reports whether it was the last.
func (l *logWorker) carryOut(round []request) (ending bool) {
	var syncs []request
	for _, r := range round {
		switch r.kind {
		case toAppend:
			l.log.Append(r.record)
		case toSync:
			syncs = append(syncs, r)
		case toOpen:
			l.commit(syncs)
			syncs = syncs[:0]
			l.removed = false
			r.post(l.log.Open())
		case toRemove:
			l.commit(syncs)
			syncs = syncs[:0]
			err := l.log.Remove()
			l.removed = err == nil
			r.post(actors.LogRemoved{Log: l.log.name, Err: err})
		case toClose:
			l.commit(syncs)
			l.log.release()
			return true
		}
	}
	l.commit(syncs)
	return false
}

// commit writes out the batch of the round, syncs once for all syncs and answers
// them in order.
func (l *logWorker) commit(syncs []request) {
	l.log.Write()
	if len(syncs) == 0 {
		return
	}
	err := l.log.Sync()
	l.store.visit(func() {
		for _, r := range syncs {
			r.post(actors.LogSynced{Log: l.log.name, Mark: r.mark, Err: err})
		}
	})
}
