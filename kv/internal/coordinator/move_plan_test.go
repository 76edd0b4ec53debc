package coordinator

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/ring"
)

// Goals change at random moments. No key may get another partition outside the range that a move locks, and the last goal
// must be reached.
func TestMovesReachAnyGoalAndSkipNoKey(t *testing.T) {
	keys := []string{""}
	for i := 0; len(keys[i]) < 3; i++ {
		keys = append(keys, keys[i]+"a", keys[i]+"b", keys[i]+"\xff")
	}
	for seed := range uint64(300) {
		chance := rand.New(rand.NewPCG(seed, 0))
		l, goal := ring.Layout{Count: 4}, ring.Resize{}
		for step := 0; step < 30 || l.Epoch != goal.Epoch || l.Changing(); step++ {
			if step == 0 || (step < 30 && chance.IntN(4) == 0) {
				goal = ring.Resize{Partitions: 4 + chance.IntN(4)/3, Epoch: goal.Epoch + 1, Rules: drawRules(chance, keys)}
			}
			m := planMove(l, goal)
			if end := keys[chance.IntN(len(keys))]; end != m.keys.From {
				m.endBefore([]byte(end))
			}
			next := m.after(l, goal, 0)
			for _, key := range keys {
				want := l.Locate([]byte(key))
				if m.keys.Holds([]byte(key)) {
					want = m.to.Locate([]byte(key))
				}
				if _, valid := ring.DecodeLayout(next.AppendTo(nil)); next.Locate([]byte(key)) != want || !valid || step > 200 {
					t.Fatalf("seed %d, key %q: the move of %q leads from %v to %v", seed, key, m.keys, l, next)
				}
			}
			l = next
		}
		if l.Count != goal.Partitions || l.Rules != goal.Rules {
			t.Errorf("seed %d: the goal is %+v, but the change has ended at %v", seed, goal, l)
		}
	}
}

func drawRules(chance *rand.Rand, keys []string) (rules ring.Rules) {
	for range chance.IntN(5) {
		rule := ring.Rule{Prefix: keys[chance.IntN(len(keys)/2)], Slot: uint16(chance.IntN(2) * ring.Slots / 2)}
		if more, err := ring.NewRules(append(slices.Collect(rules.All()), rule)...); err == nil {
			rules = more
		}
	}
	return rules
}

func TestRuleMovesOnlyItsPrefix(t *testing.T) {
	rules, _ := ring.NewRules(ring.Rule{Prefix: "q:"})
	l, goal := ring.Layout{Count: 4}, ring.Resize{Partitions: 4, Epoch: 1, Rules: rules}
	m := planMove(l, goal)
	if next := m.after(l, goal, 0); m.keys.From != "q:" || m.keys.Until != "q;" || next.Changing() {
		t.Errorf("the move of %q leads to %v", m.keys, next)
	}
}
