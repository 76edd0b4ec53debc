package simtest

import (
	"fmt"
	"regexp"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// blame explains why simulated time did not advance while the given sights were taken.
func blame(sights []sight) string {
	last := sights[len(sights)-1]
	switch last.obstacle() {
	case locked:
		return last.blameLock()
	case called, outside:
		return last.blameOutside()
	}
	return blameLoop(sights)
}

// blameLock describes a mutex that is held by a goroutine which is sleeping or waiting.
func (s sight) blameLock() string {
	waiters, holders := s.findLock()
	text := "a mutex is blocking simulated time: its holder is sleeping or waiting while another goroutine tries to lock it.\n\nWaiting for the mutex:\n" + describe(waiters)
	var owner frame // the function that tries to lock the mutex, which probably owns it
	if i := slices.IndexFunc(waiters[0].frames, frame.users); i >= 0 {
		owner = waiters[0].frames[i]
	}
	if len(holders) > 0 {
		text += "\nThe mutex is most likely held here:\n" + describe(holders)
	} else {
		others := slices.DeleteFunc(s.users(owner.pack()), func(g *goroutine) bool { return slices.Contains(waiters, g) })
		if len(others) == 0 {
			return text + "\nThe mutex was locked earlier, perhaps by the same goroutine, and never unlocked.\n\n"
		}
		text += "\nThe mutex is held by one of these goroutines, or was never unlocked:\n" + describe(others)
	}
	if len(holders) > 0 && holders[0].waits() == locked {
		return text + "\nThat goroutine is also waiting for a mutex. Lock mutexes in the same order everywhere.\n\n"
	}
	if strings.Contains(owner.function, "/go-redis/") {
		text += "\n" +
			"The mutex belongs to go-redis. This option makes redis.Client avoid it:\n    MaintNotificationsConfig: " +
			"&maintnotifications.Config{Mode: maintnotifications.ModeDisabled}\n" +
			"Other go-redis clients need the strict build"
	} else {
		text += "\nUnlock the mutex before you sleep or call the cluster. Or use the strict build"
	}
	return text + ", in which time advances while goroutines wait for a mutex:\n    go test " + strictFlags + "\n\n"
}

// findLock returns the goroutines that wait for the same mutex, and the goroutines that seem to hold it. A goroutine
// seems to hold it if one of its frames has a pointer to the mutex, or to the struct that contains it.
func (s sight) findLock() (waiters, holders []*goroutine) {
	for _, w := range s.which(locked) {
		mutex := w.mutex()
		var all, found []*goroutine
		nearest := uint64(maxOffset)
		for _, g := range s.inside {
			if g == w || (g.waits() == locked && g.wantsSame(w)) {
				all = append(all, g)
				continue
			}
			if !g.users() || mutex == 0 {
				continue
			}
			switch offset := g.offset(mutex); {
			case offset < nearest:
				nearest, found = offset, []*goroutine{g}
			case offset == nearest && len(found) > 0:
				found = append(found, g)
			}
		}
		if waiters == nil || (holders == nil && found != nil) {
			waiters, holders = all, found
		}
	}
	return waiters, holders
}

// maxOffset is the largest offset within a struct at which a mutex is looked for.
const maxOffset = 512

var pointer = regexp.MustCompile(`0x([0-9a-f]{6,16})\b`)

// pointers returns the arguments of a frame that look like pointers.
func (f frame) pointers() (list []uint64) {
	for _, found := range pointer.FindAllStringSubmatch(f.arguments, -1) {
		p, _ := strconv.ParseUint(found[1], 16, 64)
		list = append(list, p)
	}
	return list
}

// mutex returns the address of the mutex that a goroutine waits for, or of the struct that contains it, or 0.
func (g *goroutine) mutex() uint64 {
	for _, f := range g.frames {
		if strings.Contains(f.function, "sync.(*") {
			if p := f.pointers(); len(p) > 0 {
				return p[0]
			}
		}
	}
	return g.receiver()
}

var method = regexp.MustCompile(`\.\(\*\w+\)\.\w+$`)

// receiver returns the receiver of the program's innermost frame, or 0.
func (g *goroutine) receiver() uint64 {
	if i := slices.IndexFunc(g.frames, frame.users); i >= 0 && method.MatchString(g.frames[i].function) {
		if p := g.frames[i].pointers(); len(p) > 0 {
			return p[0]
		}
	}
	return 0
}

// wantsSame reports whether two goroutines seem to wait for the same mutex. The stack of a goroutine that waits for a
// read lock does not show the mutex's address.
func (g *goroutine) wantsSame(o *goroutine) bool {
	return g.mutex() == o.mutex() || (g.receiver() != 0 && g.receiver() == o.receiver())
}

// offset returns the smallest distance by which a pointer on the stack precedes the mutex's address.
func (g *goroutine) offset(mutex uint64) uint64 {
	least := uint64(maxOffset)
	for _, f := range g.frames {
		for _, p := range f.pointers() {
			if p <= mutex {
				least = min(least, mutex-p)
			}
		}
	}
	return least
}

// An outsider is a real resource that goroutines can wait for, but that simulated time does not control.
type outsider struct{ calls, name, advice string }

// outsiders lists the known outsiders, each identified by a function on the waiting stack. The first match counts.
var outsiders = []outsider{
	{"net.(*Resolver)", "a DNS lookup", "Use addresses instead of host names, such as Cluster.Address."},
	{"os.(*Process)", "another process", "Run the process before simtest.Run, or remove it from the test."},
	{"net.(*", "a real connection", "Connect to the cluster with Cluster.Dial or Cluster.Client. Replace other servers with fakes that use net.Pipe."},
	{"os.(*File)", "a file or pipe", "Read it before simtest.Run, or replace it with an io.Pipe."},
	{"sync.(*WaitGroup)", "a sync.WaitGroup created outside the run", "Create it inside the function that you pass to simtest.Run, not earlier or in a package variable."},
	{"", "a channel created outside the run", "Create channels, timers and contexts inside the function that you pass to simtest.Run, not earlier or in package variables."},
}

// blameOutside describes the goroutines that wait for something that is not simulated.
func (s sight) blameOutside() string {
	culprits := slices.Concat(s.which(called), s.which(outside))
	if len(culprits) == 0 {
		return s.blameLock() // a goroutine outside of the bubble may hold it
	}
	what := outsiders[slices.IndexFunc(outsiders, func(o outsider) bool { return culprits[0].calls(o.calls) })]
	text := "simulated time cannot advance while a goroutine waits for " + what.name + ":\n\n" + describe(culprits)
	if !slices.ContainsFunc(culprits, (*goroutine).isCalledByUsers) {
		others := s.users("net")
		if others = slices.DeleteFunc(others, func(g *goroutine) bool { return !g.isCalledByUsers() }); len(others) == 0 {
			others = slices.DeleteFunc(s.users(""), func(g *goroutine) bool { return !g.isCalledByUsers() })
		}
		text += describe(others)
	}
	return text + "\n" + what.advice + "\n\n"
}

// users returns the goroutines of the program under test that are in a function whose name has the given prefix.
func (s sight) users(prefix string) (list []*goroutine) {
	for _, g := range s.inside {
		if g.users() && slices.ContainsFunc(g.frames, func(f frame) bool { return strings.HasPrefix(f.function, prefix) }) {
			list = append(list, g)
		}
	}
	return list
}

// blameLoop describes the goroutines that are in an endless loop.
func blameLoop(sights []sight) string {
	var culprits []*goroutine
	for _, s := range slices.Backward(sights) { // the stack of a running goroutine is sometimes unavailable
		if culprits = slices.DeleteFunc(s.which(busy), func(g *goroutine) bool { return !g.isCalledByUsers() }); len(culprits) > 0 {
			break
		}
	}
	if len(culprits) == 0 {
		return fmt.Sprintf("simulated time has barely advanced for %v. One of these goroutines may be sleeping for nanoseconds in a loop:\n\n%v\n",
			maxBusy, describe(sights[len(sights)-1].users("")))
	}
	for _, g := range culprits {
		for _, s := range sights {
			for _, before := range s.inside {
				if before.number == g.number && len(before.frames) > 0 {
					g.frames = common(g.frames, before.frames)
				}
			}
		}
	}
	return fmt.Sprintf("a goroutine has run for %v without blocking, so simulated time cannot advance:\n\n"+
		"%v\n"+
		"A loop that waits for something must sleep or wait on a channel. This loop cannot be stopped, so the remaining tests will not "+
		"run.\n\n",
		maxBusy, describe(culprits))
}

// common returns the outermost frames that two stacks share.
func common(a, b []frame) []frame {
	n := 0
	for n < min(len(a), len(b)) && a[len(a)-1-n].function == b[len(b)-1-n].function {
		n++
	}
	return a[len(a)-n:]
}

// blameLeftOver describes the goroutines that are still running when the test is over.
func (s sight) blameLeftOver() string {
	left := s.users("")
	if len(left) == 0 {
		left = s.inside
	}
	return "the test finished, but goroutines that it started are still running:\n\n" + describe(left) +
		"\nStop them before the test returns: close the client or channel that they use, or cancel their context.\n\n"
}

// blameOverdue describes what the goroutines are doing when a run has exceeded its limit.
func (s sight) blameOverdue(limit time.Duration) string {
	return fmt.Sprintf("the test did not finish within %v of simulated time. Its goroutines:\n\n"+
		"%v\n"+
		"If none of them is waiting for something that will never happen, increase Config.Limit.\n\n", limit, describe(s.users("")))
}

// panicLabel precedes the panic value in the failure message.
const panicLabel = "the test panicked: "

// failOnPanic turns a panic into a test failure. It must be deferred.
func (w *watchdog) failOnPanic(t *testing.T) {
	reason := recover()
	w.pulse.stopIfEnded() // package testing panics if a finished test fails
	if reason == nil {
		return
	}
	text := fmt.Sprintf(panicLabel+"%v\n", reason)
	for _, f := range forbidden {
		if fmt.Sprint(reason) == f.panic {
			text += f.advice + "\n"
		}
	}
	g := parseGoroutine(string(debug.Stack()))
	panicked := slices.IndexFunc(g.frames, func(f frame) bool { return f.function == "panic" })
	fmt.Fprintf(t.Output(), "%s%s\n", text, listFrames(g.frames[panicked+1:]))
	t.Fail()
}

// forbidden lists the panics with which package testing rejects a call inside a bubble, each with advice.
var forbidden = []struct{ panic, advice string }{
	{"testing: t.Run called inside synctest bubble", "The function that you pass to simtest.Run cannot have subtests. Call simtest.Run in each subtest instead."},
	{"testing: t.Parallel called inside synctest bubble", "simtest runs cannot be parallel, because each run needs the whole process."},
	{"testing: t.Deadline called inside synctest bubble", "t.Deadline is not available, because the deadline is in real time and the test runs in simulated time."},
}

// refuseParallel prepares a run, and fails the test if it is a parallel test.
func refuseParallel(t *testing.T, prepare func()) {
	defer func() {
		if reason := recover(); reason != nil {
			fmt.Fprintln(t.Output(), "simtest.Run does not work in a parallel test, because each run needs the whole process. Remove t.Parallel from this test and its parent tests.")
			t.FailNow()
		}
	}()
	prepare()
}
