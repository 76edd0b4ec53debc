package frontend

import (
	"runtime/debug"
	"syscall"
)

func init() { useHugePages = adviseHugePages }

// adviseHugePages asks the kernel to back the future heap with huge pages. A run rarely collects garbage, and so would
// spend much of its time on page faults.
func adviseHugePages() {
	const heapBytes = 1 << 30
	_ = syscall.Madvise(make([]byte, heapBytes), syscall.MADV_HUGEPAGE) // without huge pages, a run is only slower
	debug.FreeOSMemory()                                                // the heap reuses the addresses
}
