package chaos

import (
	"slices"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
)

// A timeline sums up the clients' calls by the interval in which they ended. Its method add is safe for concurrent use.
type timeline struct {
	step time.Duration

	mu        sync.Mutex
	calls     map[driver.Outcome]int
	intervals []interval
	errors    map[failedCall]int
}

type interval struct {
	latencies                  []time.Duration // of the answered commands that do not block
	answered, refused, unknown int
}

// A failedCall is an error together with what it means.
type failedCall struct {
	Error   string
	Unknown bool
}

// newTimeline returns a timeline that divides a plan's duration into about 120 intervals.
func newTimeline(duration time.Duration) *timeline {
	const unit = 50 * time.Millisecond
	return &timeline{step: max((duration / 120).Round(unit), unit), calls: map[driver.Outcome]int{}, errors: map[failedCall]int{}}
}

// blocking are the commands whose latency is mostly the wait for data.
var blocking = []string{"BLPOP", "BRPOP", "BLMOVE", "BRPOPLPUSH", "BLMPOP", "BZPOPMIN", "BZPOPMAX", "BZMPOP", "XREAD", "XREADGROUP"}

func (t *timeline) add(c driver.Call) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.calls[c.Outcome]++
	i := int(c.Ended / t.step)
	for len(t.intervals) <= i {
		t.intervals = append(t.intervals, interval{})
	}
	in := &t.intervals[i]
	switch c.Outcome {
	case driver.Refused:
		in.refused++
		t.errors[failedCall{Error: c.Error}]++
	case driver.Unknown:
		in.unknown++
		t.errors[failedCall{Error: c.Error, Unknown: true}]++
	default:
		in.answered++
		if !slices.Contains(blocking, c.Command) {
			in.latencies = append(in.latencies, c.Ended-c.Began)
		}
	}
}
