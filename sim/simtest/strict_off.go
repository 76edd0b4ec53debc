//go:build !simtest_strict

package simtest

// Strict reports whether this is the strict build, which uses Go runtime internals to remove two
// limitations:
//
//	go test -tags simtest_strict -ldflags=-checklinkname=0
//
// In that build, simulated time also advances while goroutines wait for a mutex, and the seed
// determines map iteration order, the choices of select statements and math/rand/v2.
//
// With SIMTEST_EXACT=1, the strict build also turns off preemption. While the process uses less than
// 2 GiB, it then collects garbage only at moments that the seed determines.
//
// The runtime orders timers with equal deadlines, and the ready cases of a select, with a generator
// that it also uses for its own purposes. The strict build keeps stack traces and the memory profiler
// from using that generator, unless you pass -memprofile. If a repeated run still differs, look for
// one of these causes:
//
//   - A map with more than eight entries is iterated in a different order in each process. This
//     includes the children of a context that is canceled.
//   - A goroutine blocks while it holds a sync.Mutex. The order of the waiters then depends on real
//     time, so replay the seed on a busy machine.
//   - Code with type assertions runs both before and during the run. The runtime caches assertions
//     at random, and draws a number for each miss.
const Strict = false
