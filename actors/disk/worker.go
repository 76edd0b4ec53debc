package disk

import (
	"sync"

	"github.com/understudy-kv/understudy/actors"
)

// A worker runs jobs sequentially on its own goroutine.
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

// do queues a job. It returns false if the worker is closing and will not run it.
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

// close waits for the queued jobs to finish, and stops the worker.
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

// take waits for jobs and returns all that are queued. It returns none once the worker is closed and drained.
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
	toReread
	toRemove
	toClose
)

// A request is one operation on a log.
type request struct {
	kind    kind
	record  []byte
	mark    uint64
	visit   func(record []byte)
	extents []actors.Extent
	post    func(actors.Message)
}

// A logWorker is the goroutine that performs a log's I/O. It handles requests in order. All requests that are queued
// when it becomes free form one round and share one sync.
type logWorker struct {
	store *Store

	mu      sync.Mutex
	wake    sync.Cond
	waiting []request
	ending  bool
	ended   chan struct{}

	// Only the worker's goroutine uses these fields.

	log     *Log
	removed bool // the log was removed and has not been reopened
}

func newLogWorker(s *Store, name string) *logWorker {
	l := &logWorker{store: s, log: s.directory.Log(name), ended: make(chan struct{})}
	l.wake.L = &l.mu
	go l.run()
	return l
}

// ask queues r. It returns false if the worker is stopping and will not handle it.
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

// end makes the worker reject new requests, unless some are queued, and reports whether it did.
func (l *logWorker) end() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.waiting) > 0 || l.ending {
		return false
	}
	l.ending = true
	return true
}

// close closes the log after all queued requests, and returns the log's failure, if any.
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

// take waits for requests and returns them. It reuses spent as the new queue. Before it waits, it calls [Log.Seal].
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

// carryOut handles a round of requests, and reports whether the round closed the log.
func (l *logWorker) carryOut(round []request) (ending bool) {
	var syncs []request
	for _, r := range round {
		switch r.kind {
		case toAppend:
			l.log.Append(r.record)
		case toSync:
			syncs = append(syncs, r)
		case toReread:
			l.reread(r)
		case toOpen:
			l.commit(syncs)
			syncs = syncs[:0]
			l.removed = false
			r.post(l.log.open(r.visit))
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

// commit writes the appended records, performs one sync for all the sync requests, and answers them in order.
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
