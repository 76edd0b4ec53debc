package balance

import (
	"cmp"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/ring"
)

// These constants are multiples of [History.Interval].
const (
	sampleIntervals   = 2   // the least time between two samples
	fillingIntervals  = 10  // how long a node must have been filling
	fullIntervals     = 3   // the same for a node that refuses writes
	loadIntervals     = 30  // how long a load must have been uneven
	cooldownIntervals = 300 // how long a replica stays where a plan has put it
	quietIntervals    = 80  // how long without a plan for replicas ends all such cooldowns
	barIntervals      = 60  // how long a move that could not begin is not planned again
	reverseIntervals  = 10  // how long no plan returns a replica to the node from which a plan has taken it
)

// steadyShare is the share of the time in which a plan for leaders must have helped.
const steadyShare = 850

// A History holds a controller's recent observations, and limits its plans to the imbalances that have lasted.
type History struct {
	// Interval is the controller's unit of time.
	Interval time.Duration

	samples []sample // the oldest first
	// previous holds the partitions of the newest sample, for their counters.
	previous []Partition
	// leadersSince is when a leader was last seen to change, or planned to change.
	leadersSince time.Duration
	// plannedAt is when a plan last moved replicas.
	plannedAt         time.Duration
	cooldowns, barred []mark
	returns           returns
}

// A sample holds each partition's unevictable bytes at one time, and its calls per second since the sample before.
type sample struct {
	at           time.Duration
	bytes, calls []int64
	capacities   map[ring.NodeID]uint64
}

// A mark applies to a replica until a given time.
type mark struct {
	ledger.Replica
	until time.Duration
}

// IsDue reports whether it is time for another sample.
func (h *History) IsDue(now time.Duration) bool {
	return len(h.samples) == 0 || now-h.samples[len(h.samples)-1].at >= sampleIntervals*h.Interval
}

// Record adds a sample.
func (h *History) Record(now time.Duration, c Cluster) {
	if len(h.previous) != len(c.Partitions) {
		*h = History{Interval: h.Interval}
	}
	s := sample{at: now, capacities: make(map[ring.NodeID]uint64, len(c.Nodes))}
	for _, n := range c.Nodes {
		s.capacities[n.ID] = n.Capacity
	}
	for p, partition := range c.Partitions {
		calls := c.calls(p)
		if len(h.samples) == 0 || h.previous[p].Leader != partition.Leader {
			h.leadersSince = now
		} else if served := h.previous[p].Served; served <= partition.Served {
			calls = int64(partition.Served-served) * int64(time.Second) / int64(now-h.samples[len(h.samples)-1].at)
		}
		s.bytes = append(s.bytes, partition.lasting())
		s.calls = append(s.calls, calls)
	}
	h.samples, h.previous = append(h.samples, s), c.Partitions
	if needed := h.covering(loadIntervals); needed != nil {
		h.samples = needed
	}
	hasEnded := func(m mark) bool { return m.until <= now }
	h.cooldowns = slices.DeleteFunc(h.cooldowns, hasEnded)
	h.barred = slices.DeleteFunc(h.barred, hasEnded)
}

// covering returns the fewest of the newest samples that span so many intervals, or nil if the history is shorter.
func (h *History) covering(intervals time.Duration) []sample {
	for i, s := range slices.Backward(h.samples) {
		if h.samples[len(h.samples)-1].at-s.at >= intervals*h.Interval {
			return h.samples[i:]
		}
	}
	return nil
}

// Pause returns the longest time until the cluster should be observed again. It returns false if the cluster is far from
// needing a plan.
func (h *History) Pause(c Cluster) (time.Duration, bool) {
	var fullest int64
	if len(c.Partitions) < 2 {
		return 0, false
	}
	if len(c.Nodes) > c.Map.Replicas {
		for node, used := range c.sums(c.lasting) {
			fullest = max(fullest, c.Nodes[node].share(used))
		}
	}
	isBusy := 2*slices.Max(c.led(c.calls)) >= c.busyCalls() && !c.isEvenlyLoaded()
	if isBusy || fullest > int64(ledger.Crowded.Fill()) {
		return sampleIntervals * h.Interval, true
	}
	return 2 * sampleIntervals * h.Interval, fullest > whole/8
}

// Redirected records changes that cancel or redirect moves which could not begin. Plans avoid those destinations for a while.
func (h *History) Redirected(now time.Duration, changes []Change) {
	h.returns.noteUndone(now, changes)
	for _, change := range changes {
		h.barred = append(h.barred, mark{ledger.Replica{Partition: change.Partition, Node: change.From}, now + barIntervals*h.Interval})
	}
}

// HasPlanned reports whether a recent plan has chosen a replica.
func (h *History) HasPlanned(replica ledger.Replica) bool {
	return slices.ContainsFunc(h.cooldowns, func(m mark) bool { return m.Replica == replica })
}

// Plan is like [Plan], but acts only on what has lasted. Replicas that have not begun to move are redirected at once, because that
// copies nothing more.
func (h *History) Plan(now time.Duration, c Cluster) []Change {
	if len(h.previous) != len(c.Partitions) {
		h.Record(now, c)
	}
	changes := h.PlanAtOnce(now, h.restrict(now, c))
	if len(changes) == 0 && len(c.Map.Balance.Exceptions) > 0 {
		changes = h.planReturns(now, h.withBars(c))
	} else {
		h.returns.possibleSince = nil
	}
	if len(changes) > 0 || now-h.leadersSince < fillingIntervals*h.Interval {
		return changes
	}
	changes = h.planLeaders(c)
	if len(changes) > 0 {
		h.leadersSince = now
	}
	return changes
}

// PlanAtOnce is [PlanReplicas], without the destinations that recent plans have given up. It records the plan.
func (h *History) PlanAtOnce(now time.Duration, c Cluster) []Change {
	changes := PlanReplicas(h.withBars(c))
	h.returns.noteUndone(now, changes)
	for _, change := range changes {
		from, to := ledger.Replica{Partition: change.Partition, Node: change.From}, ledger.Replica{Partition: change.Partition, Node: change.To}
		h.plannedAt = now
		h.cooldowns = append(h.cooldowns, mark{to, now + cooldownIntervals*h.Interval})
		h.barred = append(h.barred, mark{from, now + reverseIntervals*h.Interval})
	}
	return changes
}

func (h *History) withBars(c Cluster) Cluster {
	c = c.clone()
	for _, m := range h.barred {
		if m.Partition < len(c.Partitions) {
			p := &c.Partitions[m.Partition]
			p.Barred = append(slices.Clip(p.Barred), m.Node)
		}
	}
	return c
}

// restrict keeps the replicas on the nodes that have only just filled, and the replicas that have moved recently. The latter may
// still leave a node that stays nearly full, or once the plans have ended and left their node filling.
func (h *History) restrict(now time.Duration, c Cluster) Cluster {
	c = c.clone()
	h.restoreCapacities(c)
	shares := h.shares(c)
	long, short := len(h.covering(fillingIntervals)), len(h.covering(fullIntervals))
	isNearlyFull := map[ring.NodeID]bool{}
	for node := range c.Nodes {
		n := &c.Nodes[node]
		if long == 0 {
			n.KeepsReplicas = true
			continue
		}
		recent, present := shares[node][:1+long], shares[node][0]
		hasLasted := long > 2 && (slices.Min(recent) > comfortableShare || hasRisenSteadily(recent[1:]))
		refusesWrites := n.Limits.Full && slices.Min(recent[:1+short]) > comfortableShare
		if present > comfortableShare && !hasLasted && !refusesWrites {
			n.KeepsReplicas = true
		}
		isNearlyFull[n.ID] = hasLasted && present > int64(ledger.Optional.Fill())
	}
	isQuiet := now-h.plannedAt >= quietIntervals*h.Interval
	for _, m := range h.cooldowns {
		if p := &c.Partitions[m.Partition]; !isQuiet && !isNearlyFull[m.Node] && slices.Contains(p.Holders, m.Node) {
			p.Pinned = append(slices.Clip(p.Pinned), m.Node)
		}
	}
	return c
}

// restoreCapacities judges a node that seems to be filling by a higher recent capacity. A disk briefly has less space while a replica
// arrives or is being deleted, so each move would otherwise cause further moves.
func (h *History) restoreCapacities(c Cluster) {
	used := c.sums(c.lasting)
	for _, s := range h.covering(fillingIntervals) {
		for i, n := range c.Nodes {
			if n.share(used[i]) > comfortableShare {
				c.Nodes[i].Capacity = max(n.Capacity, s.capacities[n.ID])
			}
		}
	}
}

// shares returns how full each node is with its present partitions, followed by how full they made it in the recent samples, the
// newest first.
func (h *History) shares(c Cluster) [][]int64 {
	shares := make([][]int64, len(c.Nodes))
	add := func(size func(p int) int64) {
		for node, used := range c.sums(size) {
			shares[node] = append(shares[node], c.Nodes[node].share(used))
		}
	}
	add(c.lasting)
	for _, s := range slices.Backward(h.covering(fillingIntervals)) {
		add(func(p int) int64 { return s.bytes[p] })
	}
	return shares
}

// hasRisenSteadily reports whether each share is above the older share that follows it.
func hasRisenSteadily(shares []int64) bool {
	for i, older := range shares[1:] {
		if shares[i] <= older {
			return false
		}
	}
	return true
}

// planLeaders plans for the typical load. It returns the plan only if it would have helped nearly all the time, so a load that
// shifts or comes in bursts is left alone.
func (h *History) planLeaders(c Cluster) []Change {
	samples := h.covering(loadIntervals)
	if len(samples) < loadIntervals/sampleIntervals*2/3 {
		return nil
	}
	samples = samples[1:] // the calls of the first sample lie before the period
	c = c.clone()
	for p := range c.Partitions {
		c.Partitions[p].Calls = typicalCalls(samples, p)
	}
	changes := planLeaders(c)
	if len(changes) == 0 {
		return nil
	}
	helped := 0
	for _, s := range samples {
		if c.isHelped(changes, s) {
			helped++
		}
	}
	if int64(helped)*whole < steadyShare*int64(len(samples)) {
		return nil
	}
	return changes
}

// typicalCalls returns the average calls of partition p without its highest and lowest fifth of the samples. A plan may be made
// while the oldest samples still show an earlier load, and the partitions of that load must not move for it.
func typicalCalls(samples []sample, p int) uint64 {
	calls := make([]int64, len(samples))
	for i, s := range samples {
		calls[i] = s.calls[p]
	}
	slices.Sort(calls)
	outliers := (len(calls) + 4) / 5
	calls = calls[outliers : len(calls)-outliers]
	var sum int64
	for _, n := range calls {
		sum += n
	}
	return uint64(sum) / uint64(len(calls))
}

// isHelped reports whether changes of leaders would have relieved a node in a sample. That node is the same for all samples: of
// the nodes that the changes concern, it is the busiest on average.
func (c Cluster) isHelped(changes []Change, s sample) bool {
	before, at := c.led(func(p int) int64 { return s.calls[p] }), c.positions()
	after := slices.Clone(before)
	var concerned []int
	for _, change := range changes {
		from, to := at[c.Partitions[change.Partition].Leader], at[change.To]
		after[from] -= s.calls[change.Partition]
		after[to] += s.calls[change.Partition]
		concerned = append(concerned, from, to)
	}
	average := c.led(c.calls)
	busiest := slices.MaxFunc(concerned, func(a, b int) int { return cmp.Compare(average[a], average[b]) })
	var peakAfter int64
	for _, node := range concerned {
		peakAfter = max(peakAfter, after[node])
	}
	return peakAfter*whole < before[busiest]*(whole-leastSpreading/2)
}
