package store

import (
	"fmt"
	"iter"
	"runtime/debug"

	"github.com/understudy-kv/understudy/raft/field"
)

// A Job runs a [Command.Large] in time slices, so that the store's goroutine can do other work in between. The result
// is the same however the work is divided.
//
// The command runs as a coroutine, which is only ever active within a call of Run. A job must therefore be run to
// its end or cancelled.
type Job struct {
	resume func() (struct{}, bool)
	stop   func()
	left   int // steps left in the current slice
	store  *Store
	worked int // steps so far, up to heavySteps

	reply []byte
	ok    bool
}

// cancelled unwinds the coroutine of a job.
type cancelled struct{}

// bytesPerStep converts bytes that are copied or hashed into steps.
const bytesPerStep = 32

// StartApply returns the job that does what [Store.Apply] does, or nil if the command is not large. Until the job has
// ended, the store holds a part of the command's effect: it must not be read or changed, and no snapshot may begin. A
// snapshot that is in progress may continue. Cancelling the job leaves the store unusable.
func (s *Store) StartApply(stamp uint64, command []byte) *Job {
	if !isLarge(command) {
		return nil
	}
	return s.start(func() ([]byte, bool) { return s.Apply(stamp, command), true })
}

// StartRead returns the job that does what [Store.ReadAt] does, or nil if the query is not large. Until the job
// has ended, the store must not be changed. It may answer other queries.
func (s *Store) StartRead(query []byte, now uint64) *Job {
	if !isLarge(query) || isFollow(query) { // a page is short, and a view cannot keep its list
		return nil
	}
	s.reads++
	s.mustBeWhole()
	// The view has the same keys, and scratch space of its own.
	view := &Store{keyspace: s.keyspace, reads: s.reads, scripts: s.scripts, scans: s.scans}
	view.throttle.credit, view.readAllowance = s.throttle.credit, s.readAllowance
	return view.start(func() ([]byte, bool) {
		reply, ok := view.ReadAt(query, now)
		s.observed = view.observed
		s.steps += view.steps
		if t := view.throttle; t.renewed { // the read was a MeasureRange
			s.throttle.grant(t.keys, t.granted)
		}
		if view.bug != nil {
			s.bug = view.bug
		}
		return reply, ok
	})
}

// isLarge looks at the first field of an encoded command, which is where [Command.Large] is written.
func isLarge(command []byte) bool {
	r := field.NewReader(command)
	return r.Next() && r.Number == largeField
}

func (s *Store) start(work func() ([]byte, bool)) *Job {
	j := &Job{store: s}
	j.resume, j.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			s.pacer = nil
			if v := recover(); v != nil && v != (cancelled{}) {
				panic(fmt.Sprintf("%v\n%s", v, debug.Stack())) // the caller of Run cannot see this stack
			}
		}()
		s.pacer = func(steps int) {
			if j.left -= steps; j.left >= 0 {
				return
			}
			s.halfApplied = true
			if !yield(struct{}{}) {
				panic(cancelled{})
			}
			s.halfApplied = false
		}
		growStack(0)
		j.reply, j.ok = work()
	})
	return j
}

// growStack gives a new coroutine the stack that a command needs. That is cheap while there are few frames to move.
//
//go:noinline
func growStack(i int) byte {
	var frame [8 << 10]byte
	frame[i] = 1
	return frame[0]
}

// Run continues the job for about the given number of steps, and reports whether it has ended. A step takes some tens
// of nanoseconds.
func (j *Job) Run(steps int) (done bool) {
	j.left = steps
	_, suspended := j.resume()
	j.worked = min(j.worked+steps-j.left, heavySteps)
	return !suspended
}

// heavySteps is the work that copies 1 MiB.
const heavySteps = (1 << 20) / bytesPerStep

// IsHeavy reports whether the job may go on to fill its full allowance, and has done enough work to hold much memory. A node
// lets only one such job continue at a time.
func (j *Job) IsHeavy() bool {
	return j.store.allowance.heavy && j.worked >= j.store.scale.Count(heavySteps)
}

// Result returns the results of [Store.Apply] or [Store.ReadAt], once Run has reported the end.
func (j *Job) Result() (reply []byte, ok bool) { return j.reply, j.ok }

// Cancel ends a job early. It does nothing to a job that has ended.
func (j *Job) Cancel() { j.stop() }

// mustBeWhole panics if a job has left the store in the middle of a command.
func (s *Store) mustBeWhole() {
	if s.halfApplied {
		panic("kv: a store is used in the middle of a job")
	}
}

// A pacer is called with the amount of work done, and suspends the job when its slice is used up. It is nil outside of
// jobs.
type pacer func(steps int)

func (p pacer) pace(steps int) {
	if p != nil {
		p(steps)
	}
}

func (p pacer) copied(bytes int) { p.pace(bytes / bytesPerStep) }
