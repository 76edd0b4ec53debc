package planner

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/balance"
	"github.com/understudy-kv/understudy/ring"
)

// A growth is refused exactly if it would fill a node, although the planner moves the groups while the keys spread.
func TestPredictedGrowth(t *testing.T) {
	refusals := 0
	for seed := range historyCount() / 4 {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := drawCluster(t, seed)
			if w.diskRatio != 0 || slices.Max(w.cached) > 0 {
				return // the model has no old snapshots, and does not evict while keys move
			}
			w.join("", pick[uint64](w.random, capacity/8, capacity/3, capacity), 0)
			w.rest(time.Minute)
			count := len(w.lasting) + pick(w.random, 1, 3, 15)
			shortages, before := w.state().ResizeShortages(count), map[ring.NodeID]float64{}
			for _, member := range w.m.Members {
				before[member.ID] = w.used(w.m.Owners, member.ID)
			}
			w.grow(count)
			fills := func(percent float64) bool {
				return slices.ContainsFunc(w.m.Members, func(m ring.Member) bool { return w.used(w.m.Owners, m.ID) > max(percent, before[m.ID]) })
			}
			if len(shortages) > 0 {
				refusals++
			}
			if (len(shortages) == 0 && fills(100)) || (len(shortages) > 0 && !fills(89) && w.fullest(w.m.Owners, w.used) < 89) {
				w.failf("the shortages for %d partitions were %v", count, shortages)
			}
		})
	}
	if refusals == 0 && !testing.Short() {
		t.Error("no growth was refused")
	}
}

// grow takes the controller's steps toward a higher partition count, whether or not the nodes have room. It spreads the keys gradually, and
// returns before the change is recorded as finished.
func (w *model) grow(count int) {
	w.note("the cluster grows to %d partitions", count)
	w.order(directory.Command{Kind: directory.Resize, Partitions: count})
	groups, _ := directory.NewGroups(w.m, count, w.m.Members)
	w.reconcile(directory.Steps{Resize: directory.ResizeStep{Kind: directory.AddGroups, Groups: groups}})
	w.lasting, w.cached = append(w.lasting, make([]uint64, len(groups))...), make([]uint64, count)
	w.reconcile(directory.Steps{Resize: directory.ResizeStep{Kind: directory.GroupsStarted}})
	s, steps := w.state(), directory.Steps{Resize: directory.ResizeStep{Kind: directory.MoveKeys}}
	if grown, _, err := balance.Grown(s.Survey, s.Ledger, count, nil); err == nil && w.m.Balance.Mode == ring.BalanceOn {
		steps.Balance = &grown.Balance
	}
	w.reconcile(steps)
	even := s.Ledger.Total().Memory / uint64(count)
	for left := uint64(10); left > 0; left-- {
		for p, size := range w.lasting {
			w.lasting[p] = (size*(left-1) + even) / left
		}
		w.run(4 * time.Second)
	}
	w.rest(10 * time.Second)
}
