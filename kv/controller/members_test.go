package controller

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

func TestRecordedDowntimeFallsOnlyWhileANodeServes(t *testing.T) {
	const recorded = 10 * time.Second
	r := round{Controller: &Controller{config: Config{Interval: 100 * time.Millisecond}}}
	r.m.Settings.Grace = time.Minute
	for _, c := range []struct {
		name          string
		serves        bool
		counted, want time.Duration
	}{
		{"it fails again after a brief uptime", false, 9 * time.Second, recorded},
		{"its absence has used up the credit", false, 11 * time.Second, 11 * time.Second},
		{"it has served for a while", true, 7 * time.Second, 7 * time.Second},
	} {
		n := &node{Member: ring.Member{Downtime: recorded}, status: wire.NodeStatus{Recovered: c.serves}, counted: c.counted}
		if !c.serves {
			n.absence = time.Second
		}
		if got := r.withDowntime(n); got.Downtime != c.want || got.Down == c.serves {
			t.Errorf("%s: Downtime is %v and Down is %v, want %v and %v", c.name, got.Downtime, got.Down, c.want, !c.serves)
		}
	}
}

// A deposed controller runs on for a moment, and may receive its successor's map.
func TestOldAbsenceDoesNotMarkNodeDownAgain(t *testing.T) {
	w := newModel(t, "", "", "", "")
	isDown := func() bool {
		member, _ := w.m.Member(4)
		return member.Down
	}
	w.alter = func(s *wire.NodeStatus) {
		s.Hearings[3].Silent, s.Recovered = true, s.ID != 4
	}
	w.deliver(Liveness{Node: 4, Silent: true})
	w.run(5 * time.Second)
	if !isDown() {
		t.Fatal("a node that nobody reaches was not marked down")
	}

	w.alter = func(s *wire.NodeStatus) {
		s.Hearings[3].Silent, s.Recovered = s.ID == 1, s.ID != 4
	}
	w.run(5 * time.Second)
	member, _ := w.m.Member(4)
	member.Down = false
	w.command(directory.Command{Kind: directory.Reconcile, Steps: directory.Steps{Epoch: w.m.Epoch, Members: []ring.Member{member}}})
	w.run(5 * time.Second)
	if isDown() {
		t.Error("a node that only the controller cannot reach was marked down again")
	}
}
