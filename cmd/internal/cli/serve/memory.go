package serve

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/tuning"
	"github.com/understudy-kv/understudy/kv/server/setup"
)

// memoryFlags are the flags that say how much memory the process and its data may use.
type memoryFlags struct {
	budget budgetSize
	limit  limitSize
}

func (f *memoryFlags) add(flags *pflag.FlagSet) {
	flags.Var(&f.budget, "memory-budget", "memory that the whole process may use, such as 4GiB (default: GOMEMLIMIT, the container's "+
		"limit, or most of the machine's memory)")
	flags.Var(&f.limit, "max-memory", `memory limit for this node's keys and values, such as 2GiB; writes that need more are rejected. `+
		`"auto" follows the budget, and 0 means no limit (default: "auto" for a new data directory)`)
}

// automatic is the value of both flags that lets the node choose.
const automatic = "auto"

// A budgetSize is the value of --memory-budget in bytes, or zero if the process finds its budget by itself.
type budgetSize int64

// Set accepts a number without a unit only if it is clearly bytes, as Kubernetes passes a container's limit.
func (b *budgetSize) Set(text string) error {
	const leastPlainBytes, mostBytes = 16 * cli.MiB, min(1<<50, math.MaxInt)
	if text = normalSize(text); text == automatic {
		*b = 0
		return nil
	}
	number, unit, ok := parseSize(text)
	switch bytes := number * max(unit, 1); {
	case ok && unit == 0 && bytes > 0 && bytes < leastPlainBytes:
		return fmt.Errorf("the size has no unit: write %sMiB or %[1]sGiB", text)
	case !ok || !(bytes >= cli.MiB && bytes <= mostBytes):
		return errors.New(`choose a size such as 512MiB or 4GiB, or "auto"`)
	default:
		*b = budgetSize(bytes)
		return nil
	}
}

func (b budgetSize) String() string {
	if b == 0 {
		return ""
	}
	return setup.FormatMemory(int64(b))
}

func (budgetSize) Type() string { return "size" }

// A limitSize is the value of --max-memory.
type limitSize struct {
	bytes  int64
	choice setup.LimitChoice // applies if bytes is zero
}

// Set takes a number without a unit as MiB, as the other flags do. A number that is too large for that is in bytes, as Redis prints it.
func (l *limitSize) Set(text string) error {
	text = normalSize(text)
	number, unit, ok := parseSize(text)
	if unit == 0 && number > cli.MaxSizeMiB {
		unit = 1
	} else if unit == 0 {
		unit = cli.MiB
	}
	switch bytes := number * unit; {
	case text == automatic:
		*l = limitSize{choice: setup.LimitFromBudget}
	case text == "off" || (ok && number == 0):
		*l = limitSize{choice: setup.NoLimit}
	case ok && bytes >= cli.MiB && bytes <= cli.MaxSizeMiB*cli.MiB:
		*l = limitSize{bytes: int64(bytes)}
	default:
		return fmt.Errorf(`choose a size from 1MiB to %dMiB, such as 512MiB or 1GiB, "auto", or 0 for no limit; the default unit is MiB`,
			cli.MaxSizeMiB)
	}
	return nil
}

func (l limitSize) String() string { return strconv.FormatInt(l.bytes/cli.MiB, 10) }

func (limitSize) Type() string { return "size" }

func normalSize(text string) string { return strings.ToLower(strings.TrimSpace(text)) }

var memoryUnits = map[string]float64{"": 0, "b": 1, "k": 1 << 10, "m": 1 << 20, "g": 1 << 30, "t": 1 << 40}

// parseSize splits a size in lower case, written as for Redis, Docker or Kubernetes. It returns the unit in bytes, or zero
// if there is none. All units are powers of 1024.
func parseSize(text string) (number, unit float64, ok bool) {
	digits := strings.TrimRight(text, "kmgtib")
	name := text[len(digits):]
	if len(name) > 1 {
		name = strings.TrimSuffix(strings.TrimSuffix(name, "b"), "i")
	}
	unit, known := memoryUnits[name]
	number, err := strconv.ParseFloat(strings.TrimSpace(digits), 64)
	return number, unit, err == nil && known && (unit > 0 || digits == text)
}

// limitProcess finds the budget of this process, keeps the process within it, and sets the hooks of p that concern memory.
// It returns the budget in bytes. Each node that starts passes a description of its memory to report. The available memory
// is watched until ctx ends.
func (f memoryFlags) limitProcess(ctx context.Context, p *setup.Process, log *slog.Logger, report func(description string)) int64 {
	budget := tuning.FindBudget(int64(f.budget))
	if budget.Bytes == 0 {
		log.Warn("cannot determine the available memory: set --memory-budget")
	}
	watch := &memoryWatch{budget: budget, log: log}
	watch.check(budget.Available)
	go watch.run(ctx, func() int64 { return tuning.FindBudget(0).Available })
	limit := tuning.LimitMemory(budget)
	p.MemoryLimit, p.ReducedMemory = f.limit.choice, watch.reduced.Load
	p.OnMemory = func(node setup.NodeMemory) {
		limit.AddNode(node)
		report(describeMemory(budget, node))
	}
	return budget.Bytes
}

// describeMemory returns one line about the budget of a process and the memory limit of its nodes.
func describeMemory(budget tuning.Budget, node setup.NodeMemory) string {
	text := "no memory budget"
	if budget.Bytes > 0 {
		text = fmt.Sprintf("memory budget %s (from %s)", setup.FormatMemory(budget.Bytes), budget.Source)
	}
	limit := setup.FormatMemory(node.Limit)
	switch {
	case node.Limit == 0:
		return text + "; no limit for keys and values (--max-memory auto sets one)"
	case node.Automatic:
		return fmt.Sprintf("%s; limit for keys and values %s per node (from the budget)", text, limit)
	}
	return fmt.Sprintf("%s; limit for keys and values %s per node (from --max-memory)", text, limit)
}
