//go:build simtest_strict && go1.27

package simtest

// pinsPerLock is how much a runtime lock adds to the thread's lock count. Pinning a goroutine to its processor adds
// one.
const pinsPerLock = 16
