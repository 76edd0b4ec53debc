package apps_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// An application uses one library, and repeats each request that fails. A write that fails although it has run is
// therefore doubled, as it is when the library repeats it.
type application struct {
	t        *testing.T
	name     string
	library  library
	stopping atomic.Bool
	workers  sync.WaitGroup

	mu sync.Mutex
	*experience
}

// An experience is what the applications of one library have seen.
type experience struct {
	requests int
	errors   map[string]int // by text
	pause    time.Duration  // the longest request, including its repetitions
	doubled  int            // writes
	lost     int            // jobs and acknowledged writes
}

// addresses matches what makes the texts of equal errors differ.
var addresses = regexp.MustCompile(`[\d.]+:\d+`)

// do repeats a request until it succeeds, and returns the reply.
func (a *application) do(r request) any {
	const retryPause = 20 * time.Millisecond
	began := time.Now()
	reply, err := a.library(r)
	for ; err != nil; reply, err = a.library(r) {
		if a.t.Context().Err() != nil || time.Since(began) > maxFaultTime {
			a.t.Errorf("%s gave up on %v: %v", a.name, r.Commands[0], err)
			break
		}
		a.note(func() { a.errors[addresses.ReplaceAllString(err.Error(), "ADDRESS")]++ })
		time.Sleep(retryPause)
	}
	pause := time.Since(began)
	if r.Commands[0][0] == "BRPOP" && reply == nil {
		pause -= blockSeconds * time.Second
	}
	a.note(func() {
		a.requests++
		a.pause = max(a.pause, pause)
	})
	return reply
}

// note changes the experience.
func (a *application) note(change func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change()
}

// noteSurplus records that something has happened n times too often, or too seldom if n is negative.
func (a *application) noteSurplus(what string, n int) {
	if n == 0 {
		return
	}
	a.t.Errorf("%s: %s is off by %+d", a.name, what, n)
	a.note(func() {
		a.doubled += max(n, 0)
		a.lost += max(-n, 0)
	})
}

// startLoad starts counters and job queues.
func (a *application) startLoad() {
	a.workers.Go(func() { a.count("counter", 1, false) })
	a.workers.Go(func() { a.count("pipeline", 20, false) })
	a.workers.Go(func() { a.count("transaction", 3, true) })
	a.workers.Go(func() { a.runQueue("RPOP") })
	a.workers.Go(func() { a.runQueue("BRPOP", blockSeconds) })
}

// continues waits before a worker's next request, and reports whether the worker should send it.
func (a *application) continues() bool {
	time.Sleep(*requestPause)
	return !a.stopping.Load()
}

// count sends requests with a number of increments, and at the end compares the counter with their total.
func (a *application) count(name string, increments int, inTransaction bool) {
	key, total := a.name+":"+name, 0
	for a.continues() {
		a.do(request{Commands: slices.Repeat([][]any{{"INCR", key}}, increments), Atomic: inTransaction})
		total += increments
	}
	stored, _ := strconv.Atoi(fmt.Sprint(a.do(command("GET", key)))) // a missing key counts as zero
	a.noteSurplus("the key "+key, stored-total)
}

const blockSeconds = 1

// runQueue runs a producer and a consumer, which must receive each job once.
func (a *application) runQueue(pop string, arguments ...any) {
	key, pushed := a.name+":"+pop, 0
	var producer sync.WaitGroup
	producer.Go(func() {
		for ; a.continues(); pushed++ {
			a.do(command("LPUSH", key, pushed))
			time.Sleep(*requestPause) // so that the consumer often finds the queue empty
		}
	})
	received := map[any]int{}
	for a.continues() {
		job := a.do(command(append([]any{pop, key}, arguments...)...))
		if pair, hasKey := job.([]any); hasKey {
			job = pair[1]
		}
		received[job]++
	}
	producer.Wait()
	left, _ := a.do(command("LRANGE", key, 0, -1)).([]any)
	for _, job := range left {
		received[job]++
	}
	for job := range pushed {
		a.noteSurplus(fmt.Sprintf("the number of deliveries of job %d in %s", job, key), received[strconv.Itoa(job)]-1)
	}
}

// experiences has an entry for each library.
type experiences map[string]*experience

// openApplications returns an application for each library.
func (all experiences) openApplications(t *testing.T, s librarySettings) (apps []*application) {
	for name, l := range openLibraries(t, s) {
		if all[name] == nil {
			all[name] = &experience{errors: map[string]int{}}
		}
		apps = append(apps, &application{t: t, name: name, library: l, experience: all[name]})
	}
	return apps
}

const experienceHeader = `| Work | Times | Partitions | Library | Requests | Errors | Doubled | Lost | Longest pause |
| --- | ---: | ---: | --- | ---: | ---: | ---: | ---: | ---: |
`

// experienceRow finds the rows in the output of an isolated process.
var experienceRow = regexp.MustCompile(`\| .* s \|\n`)

// log logs the errors, and a row of the table for each library.
func (all experiences) log(t *testing.T, work string, times int, partitions string) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		e, failures := all[name], 0
		for _, text := range slices.Sorted(maps.Keys(e.errors)) {
			t.Logf("%s, %d times: %s", name, e.errors[text], text)
			failures += e.errors[text]
		}
		t.Logf("| %s | %d | %s | %s | %d | %d | %d | %d | %.2f s |",
			work, times, partitions, name, e.requests, failures, e.doubled, e.lost, e.pause.Seconds())
	}
}
