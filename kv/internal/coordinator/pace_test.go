package coordinator

import (
	"testing"
	"time"
)

// A race models a change and writers that add keys in front of it. Each key is one unit of work.
type race struct {
	perSecond int // keys that the writers add while they are not locked out
	perGap    int // keys that they add between two rounds that lock them out
	perKey    time.Duration
}

// run returns how many keys the change has passed when it ends, and the share of its rounds that held writers back.
func (r race) run(t *testing.T, keys int) (passed int, held float64) {
	var p pace
	var rounds, heldRounds float64
	for now := time.Duration(0); keys > 0; rounds++ {
		if now > time.Hour {
			t.Fatalf("%+v: %d keys are left after an hour", r, keys)
		}
		p.noteBacklog(now, backlog{keys, keys})
		n := (moveBytes / keyBytes) << p.growth
		if n >= keys {
			return passed + keys, heldRounds / max(rounds, 1)
		}
		took := 10*time.Millisecond + time.Duration(n)*r.perKey
		cooldown := p.cooldownAfter(took, false, 100)
		added := int(float64(r.perSecond) * (took + cooldown).Seconds())
		if p.holdsWriters() {
			added, heldRounds = min(added, r.perGap+int(float64(r.perSecond)*cooldown.Seconds())), heldRounds+1
		}
		p.noteMove(n, took)
		now, keys, passed = now+took+cooldown, keys-n+added, passed+n
	}
	return passed, 0
}

func TestChangeOutrunsItsWriters(t *testing.T) {
	const keys = 5_000_000
	for _, test := range []struct {
		race
		holds bool
	}{
		{race{0, 0, 10 * time.Microsecond}, false},
		{race{40_000, 1000, 10 * time.Microsecond}, false},
		{race{400_000, 1000, 10 * time.Microsecond}, true},
		{race{400_000, 100_000, 10 * time.Microsecond}, true},
		{race{10_000, 2000, 500 * time.Microsecond}, true},
	} {
		initial := keys
		if test.perKey > 100*time.Microsecond {
			initial /= 10
		}
		passed, held := test.run(t, initial)
		if passed > 5*initial || (held > 0) != test.holds {
			t.Errorf("%+v: passed %d keys for %d, and held writers in %.0f%% of the rounds", test, passed, initial, 100*held)
		}
	}
}

func TestPaceReturnsToNormal(t *testing.T) {
	p := pace{hurry: maxHurry, growth: 4, debt: 1000, setbacks: maxHurry + 1}
	for second := range 10 {
		left := 100_000 - 1000*second
		p.noteBacklog(time.Duration(second)*time.Second, backlog{left, left})
		p.noteMove(1000, time.Millisecond)
	}
	if p.hurry != 0 || p.growth != 0 || p.holdsWriters() || p.rate != 1000 {
		t.Errorf("after the writers have stopped: %+v", p)
	}
	p.noteBacklog(10*time.Second, backlog{200_000, 200_000})
	if p.rate != 0 {
		t.Errorf("a change that loses ground reports %d keys per second", p.rate)
	}
}

// Keys that expire in bursts make every other window look good, although the backlog does not fall.
func TestPaceSeesThroughAFluctuatingBacklog(t *testing.T) {
	var p pace
	for second := range 10 {
		left := 100_000 + 5000*(second%2)
		p.noteBacklog(time.Duration(second)*time.Second, backlog{left, left})
		p.noteMove(1000, time.Millisecond)
	}
	p.interrupt()
	if !p.holdsWriters() {
		t.Errorf("writers are not held back: %+v", p)
	}
}

func TestPaceHoldsWritersThatKeepRoundsFromCommitting(t *testing.T) {
	var p pace
	for second := range 5 {
		p.noteBacklog(time.Duration(second)*time.Second, backlog{1000 * second, 1000 * second})
		p.interrupt()
	}
	if !p.holdsWriters() {
		t.Errorf("writers are not held back: %+v", p)
	}
}
