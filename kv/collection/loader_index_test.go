package collection

import (
	"fmt"
	"testing"
)

// loadMembers loads members with ascending scores. It returns nil if the loader refuses them.
func loadMembers(names [][]byte, expected int) Collection {
	var l Loader
	l.Begin(SortedSetType)
	l.Expect(expected)
	for i, name := range names {
		if !l.Add(name, encodeScore(float64(i))) {
			return nil
		}
	}
	return l.End()
}

func memberNames(count int) (names [][]byte) {
	for i := range count {
		names = append(names, fmt.Appendf(nil, "member:%0*d", 5+600*(i%1000/999), i)) // a few are longer than a page
	}
	return names
}

func TestLargeSortedSetLoadsWithAnyExpectedCount(t *testing.T) {
	names := memberNames(10_000)
	want := loadMembers(names, 0).(*SortedSet)
	for _, expected := range []int{len(names) / 2, len(names), 1 << 30} {
		got := loadMembers(names, expected).(*SortedSet)
		checkShape(t, got)
		if got.Bytes() != want.Bytes() || got.byName.Len() != len(names) {
			t.Fatalf("expecting %d members: %d indexed, %d bytes, want %d bytes", expected, got.byName.Len(), got.Bytes(), want.Bytes())
		}
		for i, name := range names {
			if score, found := got.Score(name); !found || score != float64(i) {
				t.Fatalf("expecting %d members: member %d has the score %v, found: %v", expected, i, score, found)
			}
		}
	}
}

func TestLargeSortedSetWithARepeatedMemberIsRefused(t *testing.T) {
	const count = 10_000
	for _, at := range [][2]int{{0, 1}, {0, count - 1}, {count - 2, count - 1}, {count - 900, count - 500}} {
		names := memberNames(count)
		names[at[1]] = names[at[0]]
		if loadMembers(names, count) != nil {
			t.Errorf("the set was loaded although its members %v are equal", at)
		}
	}
}

func BenchmarkLoadSortedSet(b *testing.B) {
	names := memberNames(1_000_000)
	for b.Loop() {
		if loadMembers(names, len(names)) == nil {
			b.Fatal("the members were refused")
		}
	}
}
