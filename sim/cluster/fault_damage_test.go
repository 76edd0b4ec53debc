package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim/check"
)

// A run of the drill damages only one kind, so a campaign may miss a kind whose damage no longer works.
func TestComparisonsFindEveryKindOfDamage(t *testing.T) {
	for _, kind := range stateKinds {
		t.Run(kind.name, func(t *testing.T) {
			r := drillRun(time.Millisecond, func(*parts) {})
			defer r.world.Close()
			r.play([]step{{"damage", func(d *drill) {
				victim := d.followers()[0]
				d.plantDamage(victim, slices.Insert(d.followers(), 0, d.leader()), kind)
				d.require(d.compareUntil(func() bool { return d.stopped(victim) }), check.DamageContained, "the damage was not found")
			}}})
			if len(r.violations) > 0 || r.monitor.storeFaults.damage == nil {
				t.Errorf("the violations are %v", r.violations)
			}
		})
	}
}
