package setup

import (
	"fmt"
	"os"
	"runtime/metrics"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/budget"
)

// MemoryShares are the parts into which a node divides its memory budget.
type MemoryShares = budget.Shares

// DivideMemory returns the shares of a memory budget.
func DivideMemory(bytes int64) MemoryShares { return budget.Divide(bytes) }

// A LimitChoice says whether a node that is given no size as its memory limit takes the limit from its budget. The data
// directory records the choice.
type LimitChoice int

const (
	// LimitAsBefore keeps the choice of the data directory. A new directory has LimitFromBudget.
	LimitAsBefore LimitChoice = iota
	// LimitFromBudget makes the limit the budget's share for data.
	LimitFromBudget
	// NoLimit leaves the data unlimited.
	NoLimit
)

// NodeMemory describes the memory of a node that is starting.
type NodeMemory struct {
	Shares MemoryShares
	// Limit is the memory limit for keys and values, or zero. Automatic reports that it is taken from the budget.
	Limit     int64
	Automatic bool
	// DataBytes returns the recent size of the keys and values. It is safe for concurrent use.
	DataBytes func() uint64
	// Activity, unless nil, returns a count that rises with each Redis command and each committed entry. It can also jump when a
	// replica is added or removed. It is safe for concurrent use.
	Activity func() uint64
	// SocketBytes, unless nil, estimates what clients may queue in the kernel. It is safe for concurrent use.
	SocketBytes func() int64
}

// ProcessMemory describes the memory of this process, in bytes.
type ProcessMemory struct {
	// Runtime is what the Go runtime counts against its memory limit.
	Runtime int64
	// Needed is the part of Runtime that a garbage collection cannot free, going by the last collection.
	Needed int64
	// Outside is the resident memory beyond Runtime, such as the program's code. It is known only on Linux.
	Outside int64
}

// SampleProcessMemory measures the memory of this process.
func SampleProcessMemory() ProcessMemory {
	s := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"}, {Name: "/memory/classes/heap/objects:bytes"}, {Name: "/gc/heap/live:bytes"},
	}
	metrics.Read(s)
	value := func(i int) int64 { return int64(s[i].Value.Uint64()) }
	total, released, free, objects, live := value(0), value(1), value(2), value(3), value(4)
	m := ProcessMemory{Runtime: total - released}
	m.Needed = m.Runtime - free - max(objects-live, 0)
	m.Outside = max(residentBytes()-m.Runtime, 0)
	return m
}

// residentBytes returns the resident size of this process, or zero if it is unknown.
func residentBytes() int64 {
	text, _ := os.ReadFile("/proc/self/statm")
	var size, resident int64
	if _, err := fmt.Sscan(string(text), &size, &resident); err != nil {
		return 0
	}
	return resident * int64(os.Getpagesize())
}

// FormatMemory formats a size for people, in a form that the flags accept.
func FormatMemory(bytes int64) string {
	const mib, gib = 1 << 20, 1 << 30
	switch {
	case bytes > 0 && bytes%gib == 0:
		return fmt.Sprintf("%dGiB", bytes/gib)
	case bytes >= 10*mib:
		return fmt.Sprintf("%dMiB", (bytes+mib/2)/mib)
	}
	return strings.TrimSuffix(strconv.FormatFloat(float64(bytes)/mib, 'f', 1, 64), ".0") + "MiB"
}
