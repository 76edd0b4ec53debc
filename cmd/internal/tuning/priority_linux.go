package tuning

import (
	"os"
	"strconv"
	"syscall"
)

// LowerPriority makes the process yield to a node on the same machine, as nice -n 10 would. On Linux each thread has
// its own priority, which new threads inherit. Errors are ignored, because the process works at any priority.
func LowerPriority() {
	threads, _ := os.ReadDir("/proc/self/task")
	for _, thread := range threads {
		if id, err := strconv.Atoi(thread.Name()); err == nil {
			if inverted, _ := syscall.Getpriority(syscall.PRIO_PROCESS, id); 20-inverted < 10 {
				_ = syscall.Setpriority(syscall.PRIO_PROCESS, id, 10)
			}
		}
	}
}
