package router

import "github.com/understudy-kv/understudy/kv/store"

// A worker that runs several jobs at a time pipelines one blocking pop for each of them. While the queue has elements,
// those pops share the log entry of the first. Only a new waiter's first pop takes them along, because the leader runs
// that pop only if all earlier waiters have their elements.

// repeats returns how many copies of its command the first pop of w takes along.
func (w *waiter) repeats() int {
	// With more keys, a copy could take an element that has just arrived for an earlier waiter. A leader of an earlier
	// release would not recognize that the waiter was served.
	if len(w.tickets[0].line.keys) > 1 || w.call.actor.maps.current.Level < store.StandaloneLevel {
		return 0
	}
	return max(w.call.Repeats, 0)
}

// servedResults drops the results of the last copies if they have taken nothing. The caller submits those again.
func servedResults(results []store.Result) []store.Result {
	for len(results) > 1 && results[len(results)-1].Code != store.OK {
		results = results[:len(results)-1]
	}
	return results
}

// noteFailedPop extends an unknown outcome to the copies that a pop has taken along.
func (w *waiter) noteFailedPop(pop *Call, code Code) {
	if code == Unknown {
		w.call.Repeated = len(pop.Ops) - 1
	}
}
