package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// A countingStore holds values of eight bytes.
type countingStore struct{ puts, gets atomic.Int64 }

func (s *countingStore) Put(context.Context, string, []byte) error {
	s.puts.Add(1)
	return nil
}

func (s *countingStore) Get(context.Context, string) ([]byte, error) {
	s.gets.Add(1)
	return make([]byte, 8), nil
}

func TestLibraryLoad(t *testing.T) {
	for _, c := range []struct {
		mix, routing, instances string
		valueBytes              int
		want                    string
	}{
		{"put", LeaderKnown, OneInstance, 8, "[3 false] puts=3 gets=0 <nil>"},
		{"get", ReplicaPort, ManyInstances, 8, "[1 true 1 true 1 true] puts=0 gets=3 <nil>"},
		{"get", LeaderKnown, OneInstance, 9, "[3 false] puts=0 gets=3 a read of key:0 returned 8 bytes instead of 9"},
	} {
		var store countingStore
		var instances []any
		library := &Library{Connect: func(_ context.Context, config InstanceConfig) ([]Store, error) {
			instances = append(instances, config.Callers, config.Sequential)
			return slices.Repeat([]Store{&store}, config.Callers), nil
		}}
		w := workload{Mix: c.mix, Connections: 3, Keys: 1, ValueBytes: c.valueBytes}
		_, err := side{&target{}, c.routing, library, c.instances}.prepare(t.Context(), w, 0) // each caller warms up once
		if got := fmt.Sprintf("%v puts=%d gets=%d %v", instances, store.puts.Load(), store.gets.Load(), err); got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}

func TestBaselinesOfLibraries(t *testing.T) {
	first, second, other := &target{}, &target{}, &Library{}
	sidesOf := func(t *target, l *Library) []side {
		if l == nil {
			return []side{{target: t, routing: LeaderKnown}, {target: t, routing: ReplicaPort}}
		}
		return []side{{t, LeaderKnown, l, OneInstance}, {t, LeaderKnown, l, ManyInstances}, {t, ReplicaPort, l, OneInstance}}
	}
	for want, sides := range map[string][]side{
		"000":      sidesOf(first, GoClient),
		"01001":    slices.Concat(sidesOf(first, nil), sidesOf(first, GoClient)),
		"01201202": slices.Concat(sidesOf(first, other), sidesOf(second, GoClient), sidesOf(second, nil)),
		"01234234": slices.Concat(sidesOf(first, nil), sidesOf(first, GoClient), sidesOf(second, GoClient)),
	} {
		b := benchRun{sides: sides, targets: slices.Compact([]*target{first, sides[len(sides)-1].target})}
		var got strings.Builder
		for _, s := range sides {
			fmt.Fprint(&got, b.baseline(s))
		}
		if got.String() != want {
			t.Errorf("the baselines are %s, want %s", &got, want)
		}
	}
}

func TestFirstErrorEndsClosedLoop(t *testing.T) {
	first, aborted := errors.New("first"), make(chan struct{})
	loop := closedLoop{callers: 3, abort: func() { close(aborted) }, exchange: func(caller int) error {
		if caller == 2 {
			return first
		}
		<-aborted
		return []error{errors.New("closed"), nil}[caller]
	}}
	if got, err := loop.runFor(time.Second); err != first || got.operations != 1 {
		t.Errorf("the loop ended after %d operations with %v", got.operations, err)
	}
}
