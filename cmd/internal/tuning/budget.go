package tuning

import (
	"math"
	"os"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// A Budget is the memory that this process may use.
type Budget struct {
	// Bytes is zero if the system does not report its memory.
	Bytes int64
	// Source names where the size came from, for people.
	Source string
	// Available is the container's limit or the machine's memory, whichever is lower. It is zero if neither is known.
	Available int64

	contained bool // Available is a limit at which the process is killed or stalled
}

// memorySizes are the possible sources of a budget, in bytes. Each is zero if it is unknown or unlimited.
type memorySizes struct{ flag, variable, container, machine int64 }

// variableLimit is the value of GOMEMLIMIT, as the runtime has parsed it.
var variableLimit = debug.SetMemoryLimit(-1)

// FindBudget returns the budget of this process. The argument is the value of --memory-budget, or zero.
func FindBudget(flag int64) Budget {
	sizes := memorySizes{flag: flag, machine: sizeFrom(memlimit.FromSystem)}
	sizes.container = lowerLimit(sizeFrom(memlimit.FromCgroup), highLimit(os.DirFS("/")))
	if variableLimit < math.MaxInt64 {
		sizes.variable = min(max(variableLimit, mib), math.MaxInt)
	}
	return sizes.budget()
}

// sizeFrom returns zero if the source fails. The source for control groups reads versions 1 and 2, and returns the lowest
// limit of the group and its parents.
func sizeFrom(source memlimit.Provider) int64 {
	bytes, err := source()
	if err != nil {
		return 0
	}
	return int64(min(bytes, math.MaxInt))
}

func (s memorySizes) budget() Budget {
	b := Budget{Available: s.machine}
	if s.container > 0 && (s.container < s.machine || s.machine == 0) {
		b.Available, b.contained = s.container, true
	}
	switch {
	case s.flag > 0:
		b.Bytes, b.Source = s.flag, "--memory-budget"
	case s.variable > 0:
		b.Bytes, b.Source = s.variable, "GOMEMLIMIT"
	case b.contained:
		b.Bytes, b.Source = s.container, "the limit of the container or service"
	default:
		b.Bytes, b.Source = (s.machine-systemBytes(s.machine))/mib*mib, "the machine's memory, less a margin for the system"
	}
	return b
}

// systemBytes returns how much of a machine's memory is left to the kernel, its file cache and other programs.
func systemBytes(machine int64) int64 { return max(machine/10, min(machine/4, 512*mib)) }
