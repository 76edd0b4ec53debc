//go:build simtest_strict && go1.27

package simtest

// pinsPerLock is what a lock of the runtime adds to the thread's count of locks. A pin adds one.
const pinsPerLock = 16
