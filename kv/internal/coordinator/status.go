package coordinator

import (
	"errors"
	"time"

	"github.com/understudy-kv/understudy/kv/wire"
)

// A StatusRequest asks the actor for its [wire.CoordinatorStatus]. It does not leave the node.
type StatusRequest struct{}

func (a *Actor) status() wire.CoordinatorStatus {
	s := a.counts
	s.Waiting = uint64(len(a.calls.waiting))
	s.Waits = a.calls.waits.Read(a.ctx.Now())
	if a.layout.Number > 0 {
		s.Layout = a.layout
	}
	if a.router != nil && a.mover.goal == a.router.Map().Resize {
		s.KeysPerSecond = a.mover.pace.rate
		if a.mover.paused != nil {
			s.Paused = a.mover.paused.Error()
		}
		if errors.As(a.mover.paused, new(capacityError)) {
			s.LacksRoomFor = a.mover.goal.Epoch
		}
	}
	if a.program != nil {
		s.Report = a.program.ReportPrefixes(a.ctx.Now())
	}
	s.BusyPercent = a.load.percent(a.ctx.Now())
	if a.round != nil {
		s.RoundAge = a.ctx.Now() - a.round.began
	}
	return s
}

// A load measures the time that rounds with calls take, in consecutive windows.
type load struct {
	window         time.Duration // when the current window began
	busy, lastBusy time.Duration // in the current window, and in the window before it
}

const loadWindow = 10 * time.Second

func (l *load) add(began, now time.Duration) {
	l.advance(now)
	l.busy += now - began
}

// percent returns the load in the last complete window.
func (l *load) percent(now time.Duration) uint64 {
	l.advance(now)
	return uint64(min(100*l.lastBusy/loadWindow, 100))
}

func (l *load) advance(now time.Duration) {
	switch window := now.Truncate(loadWindow); window - l.window {
	case 0:
	case loadWindow:
		*l = load{window: window, lastBusy: l.busy}
	default:
		*l = load{window: window}
	}
}
