package bench

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/bench/benchtest"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

func TestSoakVerdict(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(i int, w *SoakWindow)
		error  string // the kind of an error that a client has seen
		want   string // the beginning of the only failure
	}{
		{name: "steady"},
		{name: "warm-up", change: func(i int, w *SoakWindow) { w.Resident[0] = int64(min(i, 10)) * mib }},
		{name: "within tolerance", change: func(i int, w *SoakWindow) { w.Resident[0] += int64(i) * mib / 2 }},
		{name: "sawtooth", change: func(i int, w *SoakWindow) { w.Disk[0] = int64(i%9) * 10 * mib }},
		{name: "late compaction", change: func(i int, w *SoakWindow) { w.Disk[1] += int64(i/39*25) * mib }},
		{name: "one disturbance", change: func(i int, w *SoakWindow) { w.P99 += float64(i / 39 * 500) }},
		{name: "restart", error: "CLUSTERDOWN"},
		{name: "leak", change: func(i int, w *SoakWindow) { w.Resident[0] += int64(i) * 2 * mib }, want: "node 1 RSS"},
		{name: "rising sawtooth", change: func(i int, w *SoakWindow) { w.Disk[2] = int64(i%9*10+2*i) * mib }, want: "node 3 disk"},
		{name: "slower", change: func(i int, w *SoakWindow) { w.P50 += float64(i / 30 * 2) }, want: "p50"},
		{name: "longer pauses", change: func(i int, w *SoakWindow) { w.P99 += float64(i / 30 * 6) }, want: "p99"},
		{name: "more work", change: func(i int, w *SoakWindow) { w.CPU += float64(i / 30 * 60) }, want: "CPU"},
		{name: "outage", change: func(i int, w *SoakWindow) { w.Commands = 39 - i }, want: "no command succeeded"},
		{name: "silence", change: func(i int, w *SoakWindow) { w.Messages = max(30-i, 0) }, want: "subscribers"},
		{name: "wrong reply", error: "WRONGTYPE", want: "1 commands failed"},
	} {
		windows := make([]SoakWindow, 40)
		for i := range windows {
			sizes := [soakNodes]int64{100 * mib, 100 * mib, 100 * mib}
			windows[i] = SoakWindow{Commands: 1000, Messages: 10, P50: 1, P99: 5, CPU: 100, Resident: sizes, Disk: sizes}
			if c.change != nil {
				c.change(i, &windows[i])
			}
		}
		var load soakLoad
		if c.error != "" {
			load.fail(c.error, c.error)
		}
		f := Soak{Generation: 8, Tolerances: Tolerances{SpacePercent: 20, LatencyPercent: 100, CPUPercent: 50}}
		got := f.summarize(windows, &load).Failures
		if len(got) != min(len(c.want), 1) || !strings.HasPrefix(strings.Join(got, ""), c.want) {
			t.Errorf("%s: the failures are %q, want %q", c.name, got, c.want)
		}
	}
}

func TestSoakChecksCounters(t *testing.T) {
	for _, c := range []struct {
		replies string // to each INCR, and at last to GET
		want    string
	}{
		{":1 :2 :2", ""},
		{":1 -UNKNOWN :2 :3", ""},
		{":1 -UNKNOWN :3 :3", ""},
		{":1 :1 :1", "lost"},
		{":1 -UNKNOWN :3 :2", "lost"},
		{":1 :3 :3", "repeated"},
		{":1 $-1", "reading counter"},
	} {
		replies := strings.Fields(c.replies)
		increments := len(replies) - 1
		address := benchtest.MockRedis(t, func([]string) string {
			next := replies[0]
			replies = replies[1:]
			return next + "\r\n"
		})
		conn, err := processes.DialAs(t.Context(), address, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		load := soakLoad{target: &target{addresses: []string{address}}}
		load.counters[0].key = "counter"
		for range increments {
			load.send(conn, &soakStep{commands: []string{"INCR COUNTER"}, increments: true}, &load.counters[0], time.Now())
		}
		err = load.checkCounters(t.Context())
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: the error is %v, want %q", c.replies, err, c.want)
		}
	}
}
