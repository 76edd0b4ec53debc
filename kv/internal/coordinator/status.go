package coordinator

import "github.com/understudy-kv/understudy/kv/wire"

// A StatusRequest asks the actor for its [wire.CoordinatorStatus]. It does not leave the node.
type StatusRequest struct{}

func (a *Actor) status() wire.CoordinatorStatus {
	s := a.counts
	s.Waiting = uint64(len(a.calls.waiting))
	if a.layout.Number > 0 {
		s.Layout = a.layout
	}
	s.KeysPerSecond, s.Paused = a.mover.rate, a.mover.paused
	if a.round != nil {
		s.RoundAge = a.ctx.Now() - a.round.began
	}
	return s
}
