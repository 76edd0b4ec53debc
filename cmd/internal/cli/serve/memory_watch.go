package serve

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/tuning"
	"github.com/understudy-kv/understudy/kv/server/setup"
)

// memoryCheckInterval is how often a process reads its memory limit again. An operator can lower the limit of a running
// container or service, but the budget is fixed at startup.
const memoryCheckInterval = 5 * time.Second

// A memoryWatch notices when the system grants the process less memory than its budget.
type memoryWatch struct {
	budget tuning.Budget
	log    *slog.Logger
	// reduced is the available memory while that is below the budget, and otherwise zero.
	reduced atomic.Int64
}

// run checks the available memory until ctx ends.
func (w *memoryWatch) run(ctx context.Context, available func() int64) {
	for cli.Sleep(ctx, memoryCheckInterval); ctx.Err() == nil; cli.Sleep(ctx, memoryCheckInterval) {
		w.check(available())
	}
}

// check logs the beginning and the end of a shortage. Zero means that the available memory is unknown.
func (w *memoryWatch) check(available int64) {
	if available >= w.budget.Bytes {
		available = 0
	}
	switch before := w.reduced.Swap(available); {
	case before == 0 && available != 0:
		w.log.Warn("the memory budget exceeds the memory of the machine or container, so the system may kill the process: "+
			"raise the limit, or restart with a lower budget",
			"budget", setup.FormatMemory(w.budget.Bytes), "source", w.budget.Source, "available", setup.FormatMemory(available))
	case before != 0 && available == 0:
		w.log.Info("the machine or container has enough memory for the budget again")
	}
}
