package driver

import (
	"slices"
	"testing"
	"time"
)

func TestCalmReturnsAfterAFault(t *testing.T) {
	const s = time.Second
	faults := Faults{List: []Fault{
		{Period: Period{40 * s, 60 * s}, Silent: true}, {Period: Period{5 * s, 6 * s}}, {Period: Period{7 * s, 8 * s}}, {Period: Period{90 * s, Endless}},
	}}
	calm := faults.calm()
	if want := (Calm{{-Endless, 5 * s}, {18 * s, 40 * s}, {80 * s, 90 * s}}); !slices.Equal(calm, want) {
		t.Errorf("got %v, want %v", calm, want)
	}
	if !calm.Covers(20*s, 30*s) || calm.Covers(4*s, 20*s) {
		t.Error("Covers must accept exactly the times within one period")
	}
}
