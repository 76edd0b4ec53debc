package simtest

import (
	"context"
	"flag"
	"fmt"
	"net"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// A watchdog runs a test in a synctest bubble, and watches it from outside. It ends the run if simulated time stops
// advancing, if the run exceeds its limit of simulated time, or if goroutines are left over. It then reports which
// goroutines are responsible.
type watchdog struct {
	limit  time.Duration // in simulated time
	bubble atomic.Value  // the bubble's ID
	pulse  pulse
}

// A pulse is the state that a run's watchdog and driver share.
type pulse struct {
	turns   atomic.Uint64 // how many turns the driver has taken
	overdue atomic.Bool   // the run has taken longer than its limit
	ended   atomic.Bool   // the watchdog has ended the run
}

// beat is called in each turn of the driver. It blocks forever if the run has ended.
func (p *pulse) beat() {
	p.turns.Add(1)
	p.stopIfEnded()
}

// stopIfEnded blocks forever if the run has ended.
func (p *pulse) stopIfEnded() {
	if p.ended.Load() {
		<-forever
	}
}

// expire is called in the bubble when the run reaches its limit. It blocks forever.
func (p *pulse) expire() {
	p.overdue.Store(true)
	<-forever
}

// forever is a channel that is created outside any bubble, so simulated time does not advance while a goroutine waits
// for it.
var forever = make(chan struct{})

// guard runs a test in a bubble, and returns when the test is over or is stuck. The goroutines of a stuck test are left
// behind. They have profiler labels, which Go prints if one of them crashes the process.
func (w *watchdog) guard(t *testing.T, test func(t *testing.T)) {
	prepareLookups()
	over := make(chan any, 1)
	go func() {
		defer func() { over <- recover() }()
		pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels(
			"go test -run", testFilter(t.Name()),
			"bubble", "a simtest run. Create channels, timers, contexts and clients inside each run")))
		synctest.Test(t, func(t *testing.T) {
			w.bubble.Store(thisBubble())
			test(t)
		})
	}()
	verdict, failure := w.watch(over)
	if verdict != "" {
		w.pulse.ended.Store(true)
		// Print the verdict directly. If a later test touches the remains of this run, the process crashes and the
		// test's log is lost.
		fmt.Printf("%s: %s", t.Name(), verdict)
		t.Fail()
		return
	}
	if failure == nil {
		return
	}
	if err, ok := failure.(error); !ok || !strings.HasPrefix(err.Error(), "deadlock: ") {
		panic(failure)
	}
	if !t.Failed() { // a failed test may have ended before it could stop its goroutines
		fmt.Fprint(t.Output(), w.look().blameLeftOver())
		t.Fail()
	}
}

// prepareLookups makes package net create its channels outside any bubble. Otherwise they would belong to the first
// bubble that looks up a name, and crash the process in the next bubble.
var prepareLookups = sync.OnceFunc(func() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel() // so that the lookup sends nothing
	net.DefaultResolver.LookupHost(ctx, "localhost")
})

// The watchdog inspects the goroutines twice a second. These constants are how long simulated time may stand
// still, as [sight.length] counts it.
const (
	pause = time.Second / 2
	// maxLocked applies while goroutines wait only for a mutex that none of them can unlock.
	maxLocked = time.Second
	// maxOutside applies while they wait for something outside the bubble, such as a real server.
	maxOutside = 4 * time.Second
	// maxBusy applies while they compute.
	maxBusy = 10 * time.Second
)

// undisturbed is how long the watchdog refrains from inspecting a run that must be exactly reproducible.
const undisturbed = time.Minute

// watch waits until the run is over and returns its panic value, if any. If the run must be aborted, watch returns the
// reason instead.
func (w *watchdog) watch(over <-chan any) (verdict string, failure any) {
	if exact() { // even an inspection changes the order in which the run's goroutines are scheduled
		select {
		case failure := <-over:
			return "", failure
		case <-time.After(undisturbed):
		}
	}
	ticker := time.NewTicker(pause)
	defer ticker.Stop()
	var last uint64
	var sights []sight // the inspections since simulated time stopped advancing
	for {
		before := cpuTime()
		select {
		case failure := <-over:
			return "", failure
		case <-ticker.C:
		}
		if w.pulse.overdue.Load() {
			return w.look().blameOverdue(w.limit), nil
		}
		if turns := w.pulse.turns.Load(); turns != last {
			last, sights = turns, nil
			continue
		}
		used := cpuTime() - before // without the cost of the inspections
		s := w.look()
		s.cpuTime = used
		if s.judges() {
			sights = nil
			continue
		}
		sights = append(sights, s)
		if !hopeless(sights) {
			continue
		}
		if s.obstacle() == busy {
			flag.Set("test.failfast", "true") // other tests would have to share the processor with the endless loop
		}
		return blame(sights), nil
	}
}

// A sight is a snapshot of what a run's goroutines are doing.
type sight struct {
	inside   []*goroutine  // the goroutines in the bubble
	helped   bool          // goroutines outside the bubble are running, and may hold a mutex
	computes bool          // some goroutine of the process needs only a processor to continue
	cpuTime  time.Duration // what the process has used since the previous inspection
}

// length returns how much of the pause before a sight counts against the run. Waiting for a processor does not count,
// because a busy machine may withhold it for any length of time.
func (s sight) length() time.Duration {
	if s.computes {
		return min(s.cpuTime, pause)
	}
	return pause
}

// cpuTime returns how much processor time the process has used.
func cpuTime() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // it fails only for invalid arguments
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// look takes a snapshot of the run's goroutines.
func (w *watchdog) look() (s sight) {
	bubble, _ := w.bubble.Load().(string)
	for _, g := range goroutines()[1:] {
		s.computes = s.computes || g.computes()
		switch {
		case g.bubble != "" && g.bubble == bubble:
			s.inside = append(s.inside, g)
		case g.bubble == "" && !g.isMachinery() && (g.waits() <= called || g.state == "IO wait" || g.state == "sleep"):
			s.helped = true
		}
	}
	return s
}

// which returns the bubble's goroutines that are in the given kind of wait.
func (s sight) which(kind wait) (list []*goroutine) {
	for _, g := range s.inside {
		if g.waits() == kind {
			list = append(list, g)
		}
	}
	return list
}

// obstacle returns the kind of wait that keeps simulated time from advancing.
func (s sight) obstacle() wait {
	least := inside
	for _, g := range s.inside {
		least = min(least, g.waits())
	}
	if least == locked && s.helped {
		return outside
	}
	return least
}

// judges reports whether [History.Judge] is running, which may take long.
func (s sight) judges() bool {
	return slices.ContainsFunc(s.which(busy), func(g *goroutine) bool { return g.calls(").Judge") })
}

// hopeless reports whether simulated time has stood still for long enough to end the run.
func hopeless(sights []sight) bool {
	kind := sights[len(sights)-1].obstacle()
	var total, unbroken time.Duration // unbroken is the time since a goroutine was more active than now
	for _, s := range sights {
		total += s.length()
		unbroken += s.length()
		if s.obstacle() < kind {
			unbroken = 0
		}
	}
	return total >= maxBusy || (kind == locked && unbroken >= maxLocked) || (kind == outside && unbroken >= maxOutside)
}
