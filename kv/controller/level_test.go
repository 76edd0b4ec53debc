package controller

import (
	"bytes"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
)

// heldModel returns a cluster at a feature level, whose members all support the newest level. Member 2 holds the level.
func heldModel(t *testing.T, level uint64) *model {
	w := newModelOf(t, 1, "", "", "")
	w.m.Level, w.raises = level, nil
	w.alter = func(s *wire.NodeStatus) { s.HoldsLevel, s.Replicas[0].Summary.Level = s.ID == 2, level }
	w.controller.stopTimer()
	w.controller = New(Default(), w.m)
	w.deliver(actors.Started{})
	w.run(time.Hour)
	return w
}

func TestOneMemberHoldsTheLevelUntilTheOperatorRaisesIt(t *testing.T) {
	w := heldModel(t, store.Level-1)
	if w.m.Level != store.Level-1 || len(w.raises) > 0 {
		t.Fatalf("the map is at level %d, and the partition got %d commands", w.m.Level, len(w.raises))
	}
	w.command(directory.Command{Kind: directory.Reconcile, Steps: directory.Steps{Epoch: w.m.Epoch, Level: store.Level}})
	w.run(time.Minute)
	if want := store.RaisePartition(store.Level, 0, 1); len(w.raises) == 0 || !bytes.Equal(w.raises[0], want) {
		t.Errorf("the partition got the commands %x, want %x", w.raises, want)
	}
}

func TestNewClusterIsNotHeld(t *testing.T) {
	if w := heldModel(t, store.FirstLevel); w.m.Level != store.Level {
		t.Errorf("the map is at level %d", w.m.Level)
	}
}
