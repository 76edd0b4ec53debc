package tuning

import (
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	defaultTimerSlack = 50 * time.Microsecond // Linux's default
	timerSlack        = time.Millisecond
)

// RaiseTimerSlack lets the kernel wake this process up to timerSlack late, unless its slack already differs from the
// default. The runtime's monitor thread sleeps 20 µs at a time while a node syncs, and no timer of a node needs to be
// that exact. That thread starts before main and keeps its initial slack, so the process re-executes itself. If that
// fails, it continues unchanged.
func RaiseTimerSlack() {
	runtime.LockOSThread() // each thread has its own slack
	defer runtime.UnlockOSThread()
	slack := func() time.Duration {
		n, _ := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
		return time.Duration(n)
	}
	self, err := os.Executable()
	if err != nil || slack() != defaultTimerSlack {
		return
	}
	if unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0, 0, 0) == nil && slack() == timerSlack {
		_ = syscall.Exec(self, os.Args, os.Environ())
	}
}
