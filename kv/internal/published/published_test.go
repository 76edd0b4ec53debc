package published

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
)

type positions = []store.MessagePosition

func TestListKeepsTheNewestPositionsOfRecentPartitions(t *testing.T) {
	var l List
	for p := range maxPartitions {
		l.Note(positions{{Partition: p, Stamp: 10}}, 0)
	}
	l.Note(positions{{Partition: 0, Stamp: 5}, {Partition: 2, Stamp: 20}, {Partition: maxPartitions, Stamp: 1}}, time.Second)
	if got := l.Recent(lifetime); len(got) != maxPartitions || got[0].Partition != 3 {
		t.Errorf("the full list is %v, want it to lack only partition 1", got)
	}
	want := positions{{Partition: 0, Stamp: 10}, {Partition: 2, Stamp: 20}, {Partition: maxPartitions, Stamp: 1}}
	if got := l.Recent(lifetime + 1); !slices.Equal(got, want) {
		t.Errorf("after the lifetime, the list is %v, want %v", got, want)
	}
}
