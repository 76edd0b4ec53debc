package chaos

import (
	"testing"

	"github.com/understudy-kv/understudy/ring"
)

func TestAProbeKeyIsFoundAfterThePartitionCountHasFallen(t *testing.T) {
	m := ring.Map{Owners: [][]ring.NodeID{{1}, {1}, {1}, {1}}, Layout: ring.Layout{Number: 1, Epoch: 1, Count: 2}}
	for partition, want := range []int{0, 1, 0, 1} {
		if got := m.Locate(keyIn(m, partition)); got != want {
			t.Errorf("the key for partition %d lies in partition %d, want %d", partition, got, want)
		}
	}
}
