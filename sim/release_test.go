package sim_test

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/sim"
)

// A holder counts how often it is released.
type holder struct {
	stops    bool
	released *int
}

func (h holder) Receive(ctx actors.Context, _ actors.Ref, _ actors.Message) {
	if h.stops {
		ctx.Stop(ctx.Self())
	}
}

func (h holder) Release() { *h.released++ }

func TestActorsAreReleasedOnce(t *testing.T) {
	w, released := sim.New(sim.Config{Seed: 1}), make([]int, 3)
	w.AddNode(1, func(spawn func(string, actors.Actor) actors.Ref) {
		spawn("stays", holder{false, &released[0]})
		spawn("stops", holder{true, &released[1]})
	})
	w.AddNode(2, func(spawn func(string, actors.Actor) actors.Ref) { spawn("stays", holder{false, &released[2]}) })
	w.Run(time.Second)
	w.Crash(1)
	if !slices.Equal(released, []int{1, 1, 0}) {
		t.Errorf("after node 1 crashed, the actors were released %v times", released)
	}
	w.Close()
	if !slices.Equal(released, []int{1, 1, 1}) {
		t.Errorf("after Close, the actors were released %v times", released)
	}
}
