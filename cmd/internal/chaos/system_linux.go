package chaos

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// canLimit reports whether this system can change the resource limits of another process.
const canLimit = true

// nodeAttributes keep the terminal's signals away from a node, and have the kernel kill it when the thread that
// started it ends.
func nodeAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// prepareThread gives the calling thread, and so the nodes that it starts, the timer slack that serve wants. Otherwise
// serve executes itself again to get that slack, which can clear its parent-death signal.
func prepareThread() {
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(time.Millisecond), 0, 0, 0) // serve copes with any slack
}

// withhold sets a resource limit of a process to zero, until restore is called.
func withhold(pid, resource int) (restore func(), err error) {
	var usual unix.Rlimit
	if err := unix.Prlimit(pid, resource, nil, &usual); err != nil {
		return nil, err
	}
	restore = func() { _ = unix.Prlimit(pid, resource, &usual, nil) } // the process may be exiting
	return restore, unix.Prlimit(pid, resource, &unix.Rlimit{Max: usual.Max}, nil)
}
