package journal

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors/actorstest"
)

func TestSyncTimes(t *testing.T) {
	const ms = time.Millisecond
	var ctx actorstest.Context
	j := New(Config{SyncReportInterval: time.Second})
	for _, step := range []struct {
		name    string
		took    time.Duration
		bytes   int
		stalled bool
		want    SyncTimes // zero if no report is expected
	}{
		{name: "the first sync", took: 2 * ms, want: SyncTimes{2 * ms, 2 * ms}},
		{name: "within the interval", took: 300 * ms},
		{name: "a large write", took: 800 * ms, bytes: 8 << 20, want: SyncTimes{200 * ms, 300 * ms}},
		{name: "a suspended process", took: 5 * time.Second},
		{name: "a long stall", took: 5 * time.Second, stalled: true, want: SyncTimes{5 * time.Second, 5 * time.Second}},
	} {
		j.timer.begunAt, j.timer.bytes, j.stall.reported = ctx.Time, step.bytes, step.stalled
		ctx.Time, ctx.Sent = ctx.Time+step.took, nil
		j.timeSync(&ctx)
		var got SyncTimes
		if len(ctx.Sent) > 0 {
			got = ctx.Sent[0].Message.(SyncTimes)
		}
		if got != step.want {
			t.Errorf("%s: reported %v, want %v", step.name, got, step.want)
		}
	}
}
