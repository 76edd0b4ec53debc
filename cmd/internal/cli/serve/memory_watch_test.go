package serve

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/tuning"
)

func TestALimitThatFallsBelowTheBudgetIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		var available atomic.Int64
		w := &memoryWatch{budget: tuning.Budget{Bytes: 512 * cli.MiB}, log: slog.New(slog.NewTextHandler(&log, nil))}
		go w.run(t.Context(), available.Load)
		time.Sleep(memoryCheckInterval / 2)
		for _, step := range []struct{ availableMiB, reducedMiB, warnings int }{
			{0, 0, 0}, {512, 0, 0}, {400, 400, 1}, {300, 300, 1}, {1024, 0, 1}, {500, 500, 2},
		} {
			available.Store(int64(step.availableMiB) * cli.MiB)
			time.Sleep(2 * memoryCheckInterval)
			synctest.Wait()
			if got := w.reduced.Load(); got != int64(step.reducedMiB)*cli.MiB || strings.Count(log.String(), "level=WARN") != step.warnings {
				t.Fatalf("%+v: the watch reports %d bytes, and has logged\n%s", step, got, &log)
			}
		}
	})
}
