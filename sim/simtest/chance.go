package simtest

import (
	"errors"
	"flag"
	"fmt"
	"math/rand"
	"net"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"testing/cryptotest"
	"time"
)

// tame makes math/rand and crypto/rand depend on the seed, and makes goroutines run one at a time. Without the strict
// build, map order, select and math/rand/v2 stay random.
func tame(t *testing.T, seed uint64) {
	t.Cleanup(emptyPools)
	cryptotest.SetGlobalRandom(t, seed)
	addGoSetting(t, "randseednop=0")
	addGoSetting(t, "tracebacklabels=1") // so that a panic's stack trace names the run
	rand.Seed(int64(seed))               //lint:ignore SA1019 what other packages draw cannot be seeded otherwise
	threads := runtime.GOMAXPROCS(1)
	t.Cleanup(func() {
		runtime.GOMAXPROCS(threads)
		rand.Seed(time.Now().UnixNano()) //lint:ignore SA1019 other tests expect chance
	})
	if Strict {
		suspendMemoryProfile(t)
	}
	if exact() {
		avoidInterruptions(t)
	}
}

// emptyPools drops the content of every [sync.Pool], which takes two garbage collections. Libraries such as go-redis
// pool timers, and using a timer from one run anywhere else crashes the process.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}

// suspendMemoryProfile stops the sampling of allocations while a test lasts, unless a profile was requested. Each sample
// draws from the generator that also orders the cases of a select and timers with equal deadlines. Which allocations are
// sampled differs between runs.
func suspendMemoryProfile(t *testing.T) {
	if f := flag.Lookup("test.memprofile"); f != nil && f.Value.String() != "" {
		return
	}
	rate := runtime.MemProfileRate
	runtime.MemProfileRate = 0
	t.Cleanup(func() { runtime.MemProfileRate = rate })
}

// exact reports whether nothing that depends on real time may interrupt a run.
func exact() bool { return Strict && os.Getenv(exactVariable) != "" }

// avoidInterruptions turns off preemption, and automatic garbage collection below a memory limit, while a test lasts.
// Either would change the order in which goroutines run, at a moment that depends on the machine's load.
func avoidInterruptions(t *testing.T) {
	const memoryLimit = 1<<31 - 1
	fillErrorCaches()
	percent, limit := debug.SetGCPercent(-1), debug.SetMemoryLimit(memoryLimit)
	runtime.GC() // this also finishes the work of the runtime's background goroutines
	enlargeStacks()
	resume := suspendPreemption()
	t.Cleanup(func() {
		resume()
		debug.SetMemoryLimit(limit)
		debug.SetGCPercent(percent)
	})
}

// fillErrorCaches wraps errors until the type assertions of package fmt are cached for them. The runtime draws a random
// number for each uncached assertion, and caches about one in a thousand. Packages wrap errors while they are initialized,
// so some processes would begin with filled caches and draw fewer numbers than others.
var fillErrorCaches = sync.OnceFunc(func() {
	for range 1 << 15 {
		_ = fmt.Errorf("%w", net.ErrClosed)
		_ = fmt.Errorf("%w", errors.ErrUnsupported)
	}
})

// suspendPreemption exists only in the strict build.
var suspendPreemption func() (resume func())

// enlargeStacks saves new goroutines from growing their stacks. The runtime would adapt their size when it collects
// garbage. This function exists only in the strict build.
var enlargeStacks func()

// addGoSetting adds a setting to GODEBUG while a test lasts. The runtime reads it again when it
// changes.
func addGoSetting(t *testing.T, setting string) {
	settings := os.Getenv("GODEBUG")
	if name, _, _ := strings.Cut(setting, "="); !strings.Contains(settings, name+"=") {
		t.Setenv("GODEBUG", strings.TrimPrefix(settings+","+setting, ","))
	}
}

// seedRuntime seeds the runtime's own random generator. It does nothing without the strict build.
var seedRuntime = func(uint64) {}
