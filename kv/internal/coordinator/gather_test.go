package coordinator

import (
	"testing"
	"time"
)

func TestRoundsWaitOnlyForCallersThatReturn(t *testing.T) {
	const rounds, callers = 2000, 64
	for _, c := range []struct {
		name                    string
		duringWait, duringRound int // the number of callers that arrive in each phase
		least, most             int // the bounds on the number of rounds that wait
	}{
		{"clients wait for their replies", callers, 0, rounds, rounds},
		{"calls arrive at a steady rate", callers, callers / 2, 1, rounds / 100},
		{"clients send occasional bursts", 1, 0, 1, rounds / 100},
	} {
		var g gathering
		waited := 0
		for range rounds {
			g.begin(callers, 0, time.Millisecond)
			if g.waits(0) {
				waited++
			}
			g.arrive(0, c.duringWait)
			if g.waits(time.Millisecond) || (c.duringWait == callers && g.waits(0)) {
				t.Fatalf("%s: the wait does not end: %+v", c.name, g)
			}
			g.end()
			g.arrive(time.Millisecond, c.duringRound)
		}
		if waited < c.least || waited > c.most {
			t.Errorf("%s: %d rounds waited, want %d to %d", c.name, waited, c.least, c.most)
		}
	}
}

func TestCallersThatReturnLateDoNotCompleteAWait(t *testing.T) {
	var g gathering
	g.begin(64, 0, time.Millisecond)
	g.arrive(time.Hour, 64)
	g.end()
	if g.waited || g.skipRounds == 0 {
		t.Errorf("an idle hour counts as a successful wait: %+v", g)
	}
}
