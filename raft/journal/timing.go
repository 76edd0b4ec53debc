package journal

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// SyncTimes reports to the journal's owner how long syncs have taken since the previous report. The duration of a sync
// of more than 1 MiB is divided by its size in MiB, so that large writes do not make a disk look slow.
type SyncTimes struct{ Mean, Longest time.Duration }

// A syncTimer measures the syncs of the current generation.
type syncTimer struct {
	begunAt time.Duration // start of the running sync
	bytes   int           // size of the running sync

	count          int // syncs since the last report
	total, longest time.Duration
	nextReport     time.Duration
}

// timeSync counts the sync that has just ended, and reports at most once in Config.SyncReportInterval.
func (j *Journal) timeSync(ctx actors.Context) {
	if j.config.SyncReportInterval == 0 {
		return
	}
	t, now := &j.timer, ctx.Now()
	took := now - t.begunAt
	if took >= 2*stallTimeout && !j.stall.reported { // the process was paused; a real stall would have been reported
		return
	}
	took = time.Duration(float64(took) / max(1, float64(t.bytes)/(1<<20)))
	t.count, t.total, t.longest = t.count+1, t.total+took, max(t.longest, took)
	if now >= t.nextReport {
		ctx.Send(j.config.Owner, SyncTimes{Mean: t.total / time.Duration(t.count), Longest: t.longest})
		*t = syncTimer{nextReport: now + j.config.SyncReportInterval}
	}
}
