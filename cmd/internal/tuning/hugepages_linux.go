package tuning

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const hugePageBytes = 2 * mib

// A node looks up keys all over its heap. With small pages, most lookups also miss the processor's cache of address
// translations, which is expensive in a virtual machine. Many systems use huge pages only on request, and the Go runtime
// requests none. So the node has the kernel merge the parts of its memory that are resident anyway.

// mergePages merges small pages into huge pages whenever collected signals a garbage collection. It returns at once
// if the system uses huge pages always or never, or if GODEBUG turns them off.
func mergePages(collected <-chan struct{}) {
	mode, _ := os.ReadFile("/sys/kernel/mm/transparent_hugepage/enabled")
	if !bytes.Contains(mode, []byte("[madvise]")) || strings.Contains(os.Getenv("GODEBUG"), "disablethp=1") {
		return
	}
	merged := mergeTimes{}
	for range collected {
		maps, _ := os.ReadFile("/proc/self/maps")
		for line := range strings.Lines(string(maps)) {
			var from, to uintptr
			if _, err := fmt.Sscanf(line, "%x-%x rw-p 00000000 00:00 0", &from, &to); err == nil {
				merged.mergeResident(from, to)
			}
		}
		time.Sleep(time.Second)
	}
}

// mergeTimes holds when the huge page at each address was last merged.
type mergeTimes map[uintptr]time.Time

// mergeInterval is the shortest time between two merges of one page. The runtime keeps returning parts of the pages that
// hold logs and buffers to the system, which splits those pages again.
const mergeInterval = time.Minute

// A merge occupies a core, and stalls the threads that touch its page. So each is followed by a pause that is pauseFactor times
// as long, up to longestPause.
const pauseFactor, longestPause = 20, 100 * time.Millisecond

// mergeResident merges each huge page in an address range whose small pages are nearly all resident. Linux before 6.1 declines,
// as does a kernel without a free huge page.
func (m mergeTimes) mergeResident(from, to uintptr) {
	resident := make([]byte, hugePageBytes/os.Getpagesize())
	mayLack := len(resident) / 16
	if nearLimit.Load() { // a merge makes the missing pages resident, which the runtime does not count
		mayLack = 0
	}
	for at := (from + hugePageBytes - 1) &^ (hugePageBytes - 1); at+hugePageBytes <= to; at += hugePageBytes {
		if time.Since(m[at]) < mergeInterval {
			continue
		}
		_, _, errno := unix.Syscall(unix.SYS_MINCORE, at, hugePageBytes, uintptr(unsafe.Pointer(&resident[0])))
		if errno == 0 && bytes.Count(resident, []byte{0}) <= mayLack {
			began := time.Now()
			unix.Syscall(unix.SYS_MADVISE, at, hugePageBytes, unix.MADV_COLLAPSE)
			m[at] = time.Now()
			if pause := pauseFactor * time.Since(began); pause >= timerSlack { // otherwise the page was merged already
				time.Sleep(min(pause, longestPause))
			}
		}
	}
}
