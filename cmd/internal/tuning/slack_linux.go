package tuning

import (
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	defaultTimerSlack = 50 * time.Microsecond // of Linux
	timerSlack        = time.Millisecond
)

// RaiseTimerSlack lets the kernel end sleeps of this process up to timerSlack late, unless another slack was
// chosen for it. The runtime's monitor thread sleeps 20 µs at a time while a node syncs, and no timer of a node
// needs to be as exact. That thread runs before main does and keeps the slack it was born with, so the program
// is executed once more. If that fails it goes on as it is.
func RaiseTimerSlack() {
	runtime.LockOSThread() // the slack is that of a thread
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
