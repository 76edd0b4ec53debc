package rules

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/placement/related"
	"github.com/understudy-kv/understudy/ring"
)

func TestRuleStaysIfItsKeysWouldFillANodeDuringAFailure(t *testing.T) {
	wanted, _ := ring.NewRules(ring.Rule{Prefix: "q:", Automatic: true})
	for _, isDown := range []bool{false, true} {
		owners := [][]ring.NodeID{{1}, {2}}
		members := []ring.Member{{ID: 1}, {ID: 2}, {ID: 3, Down: isDown}}
		s := Inputs{
			Map:    ring.Map{Members: members, Owners: owners, Layout: ring.Layout{Count: 2, Rules: wanted}},
			Owners: owners, Bytes: 92, Sizes: map[string]related.Size{"q:": {Bytes: 92}},
			Capacity: map[ring.NodeID]uint64{1: 100, 2: 40},
		}
		if placed, _ := s.Place(wanted); (placed.Len() == 1) != isDown {
			t.Errorf("with a node down: %v; %d rules stay", isDown, placed.Len())
		}
	}
}
