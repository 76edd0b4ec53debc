package blackbox

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/sim/check"
)

// A workload is the context in which one kind of clients runs. Its keys and channels begin with its name, so that
// workloads do not disturb each other.
type workload struct {
	*run
	name    string
	rand    *rand.Rand
	clients int // how many were created
	running sync.WaitGroup
}

func (r *run) newWorkload(name string) *workload {
	return &workload{run: r, name: name, rand: r.generator(name)}
}

// spawn runs f in a new goroutine with a new client, whose connection is closed when f returns.
func (w *workload) spawn(o options, f func(*client)) {
	c := w.newClient(o)
	w.goIn(&w.running, func() {
		defer c.disconnect()
		f(c)
	})
}

// join waits until all goroutines that spawn has started have returned.
func (w *workload) join() { w.wait(w.running.Wait) }

// keys returns n key names. In a third of the runs they share a hash tag, and so a partition.
func (w *workload) keys(n int) []string {
	format := "%s:%d"
	if w.rand.IntN(3) == 0 {
		format = "%s:{tag}%d"
	}
	keys := make([]string, n)
	for i := range keys {
		keys[i] = fmt.Sprintf(format, w.name, i)
	}
	return keys
}

// fail reports violations. After a cancellation, histories are incomplete and nothing is reported.
func (w *workload) fail(violations ...check.Violation) {
	for _, v := range violations {
		if len(w.report.Violations) < maxViolations && !w.canceled() {
			w.report.Violations = append(w.report.Violations, v)
		}
	}
}

// failf reports a violation that is seen now.
func (w *workload) failf(rule, format string, args ...any) {
	w.fail(violation(rule, w.now(), format, args...))
}

// require marks the workload as vacuous unless it did enough to be checked. The text describes what is missing.
func (w *workload) require(enough bool, missing string) {
	if !enough {
		w.report.Vacuous = append(w.report.Vacuous, w.name+": "+missing)
	}
}

func violation(rule string, at time.Duration, format string, args ...any) check.Violation {
	return check.Violation{Check: rule, At: at, Text: fmt.Sprintf(format, args...)}
}

// pick returns a random element.
func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

// A deck deals all its elements in a random order before it repeats one.
type deck[T any] struct {
	all  []T
	left []int
}

func (d *deck[T]) deal(r *rand.Rand) T {
	if len(d.left) == 0 {
		d.left = r.Perm(len(d.all))
	}
	next := d.all[d.left[0]]
	d.left = d.left[1:]
	return next
}
