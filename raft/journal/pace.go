package journal

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// A sync costs much more than a short save does. When many come it is cheaper to leave the disk idle for a
// moment, and to let more of them share the next sync. Few saves, long ones and slow disks never wait.
const (
	// busySaves and busyBytes describe a sync after which there is a pause: at least so many, at most so much.
	busySaves = 6
	busyBytes = 64 << 10
	// The next sync begins paceFactor times its duration after it began, but no later than maxPace.
	paceFactor = 4
	maxPace    = 2 * time.Millisecond
)

// A pacer says when the next sync may begin.
type pacer struct {
	begun    time.Duration // the last one
	busy     bool
	next     time.Duration
	timerSet bool
}

// pauseOver is what the journal sends itself for a Flush at the end of a pause.
type pauseOver struct{}

func (p *pacer) begin(now time.Duration, saves, bytes int) {
	p.begun, p.busy = now, saves >= busySaves && bytes <= busyBytes
}

func (p *pacer) end(now time.Duration) {
	if p.busy {
		p.next = p.begun + min(paceFactor*(now-p.begun), maxPace)
	}
}

// wait reports whether it is too early for a sync.
func (p *pacer) wait(ctx actors.Context) bool {
	left := p.next - ctx.Now()
	if left > 0 && !p.timerSet {
		p.timerSet = true
		ctx.After(left, pauseOver{})
	}
	return left > 0
}
