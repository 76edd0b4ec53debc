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
	"testing"
	"testing/synctest"
	"time"
)

// A watchdog runs a test in a bubble, and is itself outside of it. It ends the run when simulated
// time stands still for good, when the run takes too long by that time, and when goroutines are
// left over. Then it says which are to blame.
type watchdog struct {
	limit  time.Duration // of simulated time
	bubble atomic.Value  // its number
	pulse  pulse
}

// A pulse is what the watchdog and the driver of a run tell each other.
type pulse struct {
	turns   atomic.Uint64 // of the driver, so far
	overdue atomic.Bool   // the run has taken longer than its limit
	ended   atomic.Bool   // the watchdog has ended the run
}

// beat is called in each turn of the driver. It does not return if the run has ended.
func (p *pulse) beat() {
	p.turns.Add(1)
	p.stopIfEnded()
}

// stopIfEnded does not return if the run has ended.
func (p *pulse) stopIfEnded() {
	if p.ended.Load() {
		<-forever
	}
}

// expire is called in the bubble when the run reaches its limit. It does not return.
func (p *pulse) expire() {
	p.overdue.Store(true)
	<-forever
}

// forever is made outside of any bubble: simulated time does not pass while a goroutine waits for it.
var forever = make(chan struct{})

// guard runs a test in a bubble and returns when it is over, or stands still for good. Then its
// goroutines are left behind. They have labels, which Go shows when one of them ends the process.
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
		// The log of the test would be lost if what comes after this run touches what is left of it:
		// that ends the process.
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
	if !t.Failed() { // else it may have ended too early to tell its goroutines
		fmt.Fprint(t.Output(), w.look().blameLeftOver())
		t.Fail()
	}
}

// prepareLookups lets package net make its channels outside of any bubble. Else they belong to the
// first bubble in which a name is looked up, and end the process in the second one.
var prepareLookups = sync.OnceFunc(func() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel() // nothing is sent
	net.DefaultResolver.LookupHost(ctx, "localhost")
})

// The watchdog looks twice a second. For so many looks in a row simulated time may stand still,
const (
	pause = time.Second / 2
	// while goroutines only wait for a mutex, which none of them can unlock;
	maxLocked = 2
	// while they wait for something outside of the bubble, such as a real server;
	maxOutside = 8
	// while they compute.
	maxBusy = 20
)

// undisturbed is how long the watchdog leaves an exact run alone.
const undisturbed = time.Minute

// watch returns when the run is over, with what it panicked with, or when it has to end, with the
// reason.
func (w *watchdog) watch(over <-chan any) (verdict string, failure any) {
	if exact() { // even a look changes the order in which the goroutines of the run are scheduled
		select {
		case failure := <-over:
			return "", failure
		case <-time.After(undisturbed):
		}
	}
	ticker := time.NewTicker(pause)
	defer ticker.Stop()
	var last uint64
	var sights []sight // since simulated time stands still
	for {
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
		s := w.look()
		if s.judges() {
			sights = nil
			continue
		}
		sights = append(sights, s)
		if !hopeless(sights) {
			continue
		}
		if s.obstacle() == busy {
			flag.Set("test.failfast", "true") // other tests would have to share the processor with it
		}
		return blame(sights), nil
	}
}

// A sight is what the goroutines of a run do at one moment.
type sight struct {
	inside []*goroutine // of the bubble
	helped bool         // goroutines outside of it are at work, which may hold a mutex
}

// look takes a sight of the run.
func (w *watchdog) look() (s sight) {
	bubble, _ := w.bubble.Load().(string)
	for _, g := range goroutines()[1:] {
		switch {
		case g.bubble != "" && g.bubble == bubble:
			s.inside = append(s.inside, g)
		case g.bubble == "" && !g.isMachinery() && (g.waits() <= called || g.state == "IO wait" || g.state == "sleep"):
			s.helped = true
		}
	}
	return s
}

// which returns the goroutines of the bubble that wait for something of that kind.
func (s sight) which(kind wait) (list []*goroutine) {
	for _, g := range s.inside {
		if g.waits() == kind {
			list = append(list, g)
		}
	}
	return list
}

// obstacle returns what keeps simulated time from passing.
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

// judges reports whether [History.Judge] is at work, which may take long.
func (s sight) judges() bool {
	return slices.ContainsFunc(s.which(busy), func(g *goroutine) bool { return g.calls(").Judge") })
}

// hopeless reports whether simulated time has stood still for long enough to end the run.
func hopeless(sights []sight) bool {
	if len(sights) >= maxBusy {
		return true
	}
	kind := sights[len(sights)-1].obstacle()
	looks := map[wait]int{locked: maxLocked, outside: maxOutside}[kind]
	return looks > 0 && len(sights) >= looks &&
		!slices.ContainsFunc(sights[len(sights)-looks:], func(s sight) bool { return s.obstacle() < kind })
}
