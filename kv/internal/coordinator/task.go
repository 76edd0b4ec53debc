package coordinator

import (
	"iter"
	"slices"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// A task is a coroutine, which is only ever active within the actor's Flush. It lets a round, and a script within it,
// wait for the answers of partitions.
type task struct {
	resume    func() (struct{}, bool)
	stop      func()
	yield     func(struct{}) bool
	until     func() bool // what it waits for, or nil
	requests  []*request  // the requests that may still be open
	steps     int         // the work since the task last yielded to other actors
	resumed   bool
	cancelled bool
}

// cancelled unwinds a task.
type cancelled struct{}

// sliceSteps is the work after which a task lets other actors run: about a millisecond.
const sliceSteps = 1 << 15

func (a *Actor) startTask(work func()) {
	t := new(task)
	t.resume, t.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if v := recover(); v != nil && v != (cancelled{}) {
				panic(v)
			}
		}()
		t.yield = yield
		work()
	})
	a.task = t
}

// resumeTask continues the task if what it waits for has happened, and reports whether it has.
func (a *Actor) resumeTask() bool {
	t := a.task
	if t.until != nil && !t.until() {
		return false
	}
	if _, suspended := t.resume(); !suspended {
		a.task = nil
	}
	return true
}

// cancelTask ends the task, with its requests and its round.
func (a *Actor) cancelTask() {
	t := a.task
	if t == nil {
		return
	}
	t.stop()
	for _, q := range t.requests {
		a.cancel(q)
	}
	if a.round != nil {
		a.round.abandon()
	}
	a.task, a.program = nil, nil
}

// await suspends the task until a condition holds.
func (a *Actor) await(condition func() bool) {
	t := a.task
	t.until = condition
	if !t.yield(struct{}{}) {
		t.cancelled = true
		panic(cancelled{})
	}
}

// pace counts the work of the program, and yields to other actors after each slice. It panics again after a
// cancellation, because the program recovers the first panic as if it were a bug.
func (a *Actor) pace(steps int) {
	t := a.task
	if t.cancelled {
		panic(cancelled{})
	}
	a.round.work += steps
	if t.steps += steps; t.steps < a.scale.Count(sliceSteps) {
		return
	}
	t.steps, t.resumed, a.round.long = 0, false, true
	a.ctx.After(0, nextTurn{})
	a.await(func() bool { return t.resumed })
}

// A request is a call of the coordinator's own.
type request struct {
	router.Call
	done bool
}

func (q *request) isDone() bool { return q.done }

// submit sends operations to the leader of a partition, for the task.
func (a *Actor) submit(partition int, ops ...store.Op) *request {
	q := &request{Call: router.Call{Ops: ops, Partition: partition}}
	a.send(q)
	return q
}

// send submits a request that is new or done.
func (a *Actor) send(q *request) {
	if q.Done == nil {
		q.Done = func(*router.Call) { q.done = true }
	}
	t := a.task
	t.requests = append(slices.DeleteFunc(t.requests, (*request).isDone), q)
	q.done = false
	a.toRouter(a.ctx.Self(), router.Submit{Calls: []*router.Call{&q.Call}})
}

// cancel gives up a request. It is done afterwards.
func (a *Actor) cancel(q *request) {
	if !q.done {
		a.toRouter(a.ctx.Self(), router.Cancel{Call: &q.Call})
	}
}

// awaitOrGiveUp waits for each request until it is done, or until its partition turns out to be unreachable.
func (a *Actor) awaitOrGiveUp(requests ...*request) {
	waits := func(q *request) bool { return !q.done && !a.router.Unreachable(q.Partition) }
	a.await(func() bool { return !slices.ContainsFunc(requests, waits) })
	for _, q := range requests {
		a.cancel(q)
	}
}
