package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/router"
)

const (
	// fillTime is when the data of [plan.Cluster.Fill] is written, unless the cluster has not reached its feature level yet.
	fillTime = 2 * time.Second
	// maxFillValues is the most values that a partition gets. Each gets at least one.
	maxFillValues = 6
)

// startFill schedules the writes of the data that stays in the cluster throughout the faults.
func (r *run) startFill() {
	if r.plan.Cluster.Fill > 0 && r.plan.Limits.Memory+r.plan.Volume() > 0 {
		r.world.At(fillTime, r.fillPartitions)
	}
}

// fillPartitions gives each partition a random number of equal values, whose size takes the fullest server to the plan's fill.
func (r *run) fillPartitions() {
	if r.monitor.healed {
		return
	}
	if !r.allPartitionsHave(kv.Level) {
		r.world.After(probeAgain, r.fillPartitions)
		return
	}
	chance, held, most := r.world.Stream("fill"), map[actors.NodeID]int{}, 1
	counts := make([]int, r.partitions())
	for p := range counts {
		counts[p] = 1 + chance.IntN(maxFillValues)
		for _, n := range r.holdersOf(p) {
			held[n] += counts[p]
			most = max(most, held[n])
		}
	}
	capacity := r.plan.Limits.Memory
	if capacity == 0 { // a node keeps an eighth of its volume free, and the space to replace its largest snapshot
		capacity, most = r.plan.Volume()/8*7, most+slices.Max(counts)
	}
	value := make([]byte, max(capacity*r.plan.Cluster.Fill/100/most-recordBytes, 0))
	var calls []*router.Call
	for p, count := range counts {
		for i := range count {
			op := kv.Op{Kind: kv.Put, DB: ballastDB, Key: fmt.Appendf(nil, "{%s}fill-%d", r.keyIn(p), i), Value: value}
			calls = append(calls, &router.Call{Ops: []kv.Op{op}, Timeout: usualTimeout, Done: func(*router.Call) {}})
		}
	}
	r.world.Send(r.ownClient(), router.Submit{Calls: calls})
}

// ownClient returns a router for calls that the harness makes while the workload runs. The clients of a live cluster
// belong to its program, so such a cluster gets one more.
func (r *run) ownClient() actors.Ref {
	if len(r.lanes) > 0 {
		return r.clients[0]
	}
	id := (&Live{r}).AddClient(func(spawn func(string, actors.Actor) actors.Ref) {
		spawn(clientName, router.NewActor(r.clientConfig()))
	})
	return actors.Ref{Node: id, Name: clientName}
}
