package field

import (
	"slices"
	"testing"
)

func TestLongListsAreCopiedInSteps(t *testing.T) {
	var list, want []int
	for i := range 10 * longItems {
		full, steps := len(list) == cap(list), 0
		list, want = Push(list, i, func(int) { steps++ }), append(want, i)
		if (full && steps < i/longItems) || (!full && steps > 0) {
			t.Fatalf("pushing item %d took %d steps; the list was full: %v", i, steps, full)
		}
	}
	for _, n := range []int{0, 1, longItems, longItems + 1, len(list)} {
		clone := CloneLong(list[:n])
		if !slices.Equal(clone, want[:n]) || (n > 0 && &clone[0] == &list[0]) {
			t.Errorf("the clone of %d items is wrong, or shares their memory", n)
		}
	}
}
