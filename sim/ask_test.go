package sim_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/sim"
)

// A tally answers whether it has flushed every message that it received. On request, it breaks the rules and sends a
// message while answering.
type tally struct{ received, flushed int }

func (a *tally) Receive(actors.Context, actors.Ref, actors.Message) { a.received++ }

func (a *tally) Flush(actors.Context) { a.flushed = a.received }

func (a *tally) Answer(ctx actors.Context, question actors.Message) bool {
	if whole, ok := question.(*bool); ok {
		*whole = a.received > 0 && a.received == a.flushed
	} else {
		ctx.Send(ctx.Self(), question)
	}
	return true
}

func TestAsk(t *testing.T) {
	w, to := sim.New(sim.Config{Seed: 1}), actors.Ref{Node: 1, Name: "a"}
	w.AddNode(1, func(spawn func(string, actors.Actor) actors.Ref) { spawn("a", new(tally)) })
	for range 100 {
		w.Send(to, nil)
	}
	answered, declined := 0, 0
	w.RunUntil(func() bool {
		switch whole := false; {
		case !w.Ask(to, &whole):
			declined++
		case !whole:
			t.Error("answered before Started, or in the middle of a turn")
		default:
			answered++
		}
		return false
	}, time.Second)
	if answered == 0 || declined == 0 {
		t.Errorf("%d questions were answered and %d declined", answered, declined)
	}
	w.Pause(1)
	if w.Ask(to, new(bool)) {
		t.Error("a paused node answers")
	}
	w.Resume(1)
	if w.Ask(to, "send") || w.Stats().Panics != 1 || w.Ask(to, new(bool)) {
		t.Error("an answer that sends a message does not end the node")
	}
}
