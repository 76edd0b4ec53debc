package directory

import (
	"testing"

	"github.com/understudy-kv/understudy/ring"
)

func TestMovesAreLimited(t *testing.T) {
	members := []ring.Member{{ID: 1}, {ID: 2}}
	m, err := FirstMap(7, "test", members, ring.MaxMoves+1, ring.Settings{})
	if err != nil {
		t.Fatal(err)
	}
	steps := Steps{Epoch: m.Epoch}
	for p := range m.Owners {
		steps.Moves = append(steps.Moves, ring.Move{Partition: p, To: ids{1}})
		_, refusal := Apply(m, Command{Kind: Reconcile, Steps: steps})
		if refused := refusal != nil; refused != (len(steps.Moves) > ring.MaxMoves) {
			t.Fatalf("%d moves: %v", len(steps.Moves), refusal)
		}
	}
}
