package cluster

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
)

const (
	// busyCalls replaces the 100 calls per second from which a leader counts as busy, so that a skewed load is cheap to simulate.
	busyCalls = 10
	// maxSkewedCalls is the number of reads per second if the workload's share is 1.
	maxSkewedCalls = 100
	// A shifting load stays at one leader for a time between these two. Like the controller's interval, they are half of real times.
	shortestShift, longestShift = time.Second, 2500 * time.Millisecond
)

// A readLoad reads from some partitions in turn, at a constant rate.
type readLoad struct {
	run        *run
	client     actors.Ref
	perSecond  float64
	until      time.Duration
	partitions []int
	sent       int
}

// startSkewedLoad schedules the reads of [plan.Work.Skewed].
func (r *run) startSkewedLoad() {
	if r.plan.Work.Skewed == 0 {
		return
	}
	r.world.At(fillTime, func() {
		chance, leaders := r.world.Stream("skewed load"), r.partitionsByLeader()
		load := r.startReads(leaders[0], max(r.plan.Work.Skewed*maxSkewedCalls, 1), r.plan.Duration-fillTime)
		if chance.IntN(3) == 0 {
			load.shift(chance, leaders)
		}
	})
}

// partitionsByLeader returns the partitions that each server should lead, with the longest list first.
func (r *run) partitionsByLeader() (lists [][]int) {
	m, led := r.places, map[ring.NodeID][]int{}
	if r.elastic() {
		m = r.targetPlacement()
	}
	for p, owners := range m.Owners[:m.Partitions()] {
		led[owners[0]] = append(led[owners[0]], p)
	}
	for _, member := range m.Members {
		if len(led[member.ID]) > 0 {
			lists = append(lists, led[member.ID])
		}
	}
	slices.SortStableFunc(lists, func(a, b []int) int { return len(b) - len(a) })
	return lists
}

func (r *run) startReads(partitions []int, perSecond float64, duration time.Duration) *readLoad {
	l := &readLoad{run: r, client: r.ownClient(), perSecond: perSecond, until: r.world.Now() + duration, partitions: partitions}
	l.read()
	return l
}

func (l *readLoad) read() {
	r := l.run
	if r.world.Now() >= l.until {
		return
	}
	op := store.Op{Kind: store.Exists, Key: r.keyIn(l.partitions[l.sent%len(l.partitions)])}
	l.sent++
	call := &router.Call{Ops: []store.Op{op}, Linearizable: true, Timeout: time.Second, Done: func(*router.Call) {}} // only leaders answer it
	r.world.Send(l.client, router.Submit{Calls: []*router.Call{call}})
	r.world.After(time.Duration(float64(time.Second)/l.perSecond), l.read)
}

// shift takes the load through lists of partitions, again and again.
func (l *readLoad) shift(chance *sim.Stream, lists [][]int) {
	if l.run.world.Now() >= l.until {
		return
	}
	l.partitions = lists[0]
	l.run.world.After(chance.Between(shortestShift, longestShift), func() { l.shift(chance, slices.Concat(lists[1:], lists[:1])) })
}
