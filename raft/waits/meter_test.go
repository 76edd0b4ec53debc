package waits

import (
	"strings"
	"testing"
	"time"
)

func TestMeterTimesOverlappingAndUnfinishedWaits(t *testing.T) {
	var m Meter
	m.Begin(Lock, 1*time.Second)
	m.Begin(Lock, 2*time.Second)
	m.End(Lock, 3*time.Second)
	m.End(Lock, 4*time.Second)
	m.Begin(Lock, 9*time.Second)
	var want Tallies
	want[Lock] = Tally{Waiting: 1, Waits: 3, Time: 5 * time.Second, Busy: 4 * time.Second}
	if got := m.Read(10 * time.Second); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestEveryReasonIsDescribed(t *testing.T) {
	for r := range Reasons {
		if parsed, known := Parse(r.String()); r.String() == "" || !known || parsed != r {
			t.Errorf("reason %d has the name %q, which is empty or not unique", r, r)
		}
		if r.Awaits() == "" || !strings.HasSuffix(r.Remedy(), ".") {
			t.Errorf("reason %s lacks its description or its remedy", r)
		}
	}
}
