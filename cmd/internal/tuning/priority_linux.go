package tuning

import (
	"os"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// LowerPriority makes the process yield to a node on the same machine, as nice -n 10 would. On Linux each thread has
// its own priority, which new threads inherit. Errors are ignored, because the process works at any priority.
func LowerPriority() {
	threads, _ := os.ReadDir("/proc/self/task")
	for _, thread := range threads {
		if id, err := strconv.Atoi(thread.Name()); err == nil {
			lowerThread(id)
		}
	}
}

func lowerThread(id int) {
	const nice = 10
	if inverted, _ := syscall.Getpriority(syscall.PRIO_PROCESS, id); 20-inverted < nice {
		_ = syscall.Setpriority(syscall.PRIO_PROCESS, id, nice)
	}
	// Since Linux 6.12, a thread that wakes up may interrupt a thread with a longer time slice. Earlier kernels ignore the value.
	if attributes, err := unix.SchedGetAttr(id, 0); err == nil && attributes.Policy == unix.SCHED_NORMAL {
		attributes.Runtime = uint64(100 * time.Millisecond)
		_ = unix.SchedSetAttr(id, attributes, 0)
	}
}
