package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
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
	if !r.allPartitionsHave(store.Level) {
		r.world.After(probeAgain, r.fillPartitions)
		return
	}
	if r.elastic() && r.newestMap().Balance.Mode == 0 { // the operator of an upgraded cluster follows the advice of status
		r.requestBalanceMode(ring.BalanceOn, true)
	}
	chance, held, most := r.world.Stream("fill"), map[actors.NodeID]int{}, 1
	counts := make([]int, r.partitions())
	for p := range counts {
		counts[p] = 1 + chance.IntN(maxFillValues)
		for _, n := range r.holdersOf(p) {
			held[n] += counts[p]
			if r.isLarge(n) {
				most = max(most, (held[n]+1)/2)
			} else {
				most = max(most, held[n])
			}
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
			op := store.Op{Kind: store.Put, DB: ballastDB, Key: fmt.Appendf(nil, "{%s}fill-%d", r.keyIn(p), i), Value: value}
			calls = append(calls, &router.Call{Ops: []store.Op{op}, Timeout: usualTimeout, Done: func(*router.Call) {}})
		}
	}
	r.world.Send(r.ownClient(), router.Submit{Calls: calls})
}

// deleteFillForMoves acts as the operator, and deletes that data if the controller asks for disk space and a server's share
// really comes close to its volume ([exempt.OperatorDeletesData]).
func (r *run) deleteFillForMoves() {
	asks := func(w wire.Wait) bool { return strings.HasPrefix(w.Reason, "waiting for disk space") }
	if r.plan.Cluster.Fill == 0 || !slices.ContainsFunc(r.monitor.waits, asks) {
		return
	}
	m := r.newestMap()
	goal, _ := directory.Goal(m) // on error, Goal returns the current owners
	isTight := func(n actors.NodeID) bool {
		id, sum, largest, receives := ring.NodeID(n), 0, 0, false
		for p := range m.Owners {
			if m.Owns(id, p) || goal.Owns(id, p) {
				bytes := r.privateReplicas[groupAt(p)].snapshotBytes()
				sum, largest, receives = sum+bytes, max(largest, bytes), receives || !m.Owns(id, p)
			}
		}
		return receives && int64(sum+largest) > r.volumeOf(n)*7/10
	}
	if slices.ContainsFunc(r.servers, isTight) {
		r.runEverywhere(store.Op{Kind: store.Clear, DB: ballastDB, OnlyDB: true})
	}
}

// ownClient returns a router for calls that the harness makes while the workload runs. The clients of a live cluster
// belong to its program, so such a cluster gets one more.
func (r *run) ownClient() actors.Ref {
	if len(r.threads) > 0 {
		return r.clients[0]
	}
	id := (&Live{r}).AddClient(func(spawn func(string, actors.Actor) actors.Ref) {
		spawn(clientName, router.NewActor(r.clientConfig()))
	})
	return actors.Ref{Node: id, Name: clientName}
}
