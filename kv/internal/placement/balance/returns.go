package balance

import (
	"maps"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/ring"
)

// Relief leaves the nodes uneven once its cause has gone, and the next backlog could then fill a node that the ring would have left
// half empty. So the replicas return to their places on the ring.

// These constants are multiples of [History.Interval].
const (
	comfortIntervals = 120    // how long a return must have been possible, unless earlier returns were undone
	undoIntervals    = 3600   // how long after a return another move of that replica undoes it
	forgetIntervals  = 86_400 // how long without an undone return restores the shortest wait
)

// maxDoublings limits the wait for a return to about an hour.
const maxDoublings = 5

// returns is what a [History] remembers about them.
type returns struct {
	possibleSince map[ring.NodeID]time.Duration // by destination
	returned      []mark
	doublings     int
	undoneAt      time.Duration
	// keptUntil is how long possibleSince outlasts the moves of the last returns, so that a partition's next return need not wait anew.
	keptUntil time.Duration
	// homes is the result of [homes] for the map with that epoch.
	homes      [][]ring.NodeID
	homesEpoch uint64
}

// planReturns returns the replicas whose return has been possible for long enough.
func (h *History) planReturns(now time.Duration, c Cluster) (changes []Change) {
	r := &h.returns
	if now-r.undoneAt > forgetIntervals*h.Interval {
		r.doublings = 0
	}
	if r.homesEpoch != c.Map.Epoch {
		r.homes, r.homesEpoch = homes(c.Map), c.Map.Epoch
	}
	plan := newReplicaPlan(c)
	possible, before := plan.comfortable(plan.returnable(r.homes)), maps.Clone(r.possibleSince)
	r.possibleSince = map[ring.NodeID]time.Duration{}
	if now < r.keptUntil {
		maps.Copy(r.possibleSince, before)
	}
	for _, m := range possible {
		since, known := before[c.Nodes[m.to].ID]
		if !known {
			since = now
		}
		r.possibleSince[c.Nodes[m.to].ID] = since
	}
	isEarly := func(m move) bool {
		return now-r.possibleSince[c.Nodes[m.to].ID] < comfortIntervals*h.Interval<<r.doublings
	}
	for _, m := range plan.occupancy.order(plan.comfortable(slices.DeleteFunc(possible, isEarly))) {
		change := plan.change(m)
		isCrossing := !plan.spread.Same(change.From, change.To) // the partition's other changes may have used up that zone
		if isCrossing && slices.ContainsFunc(changes, func(earlier Change) bool { return earlier.Partition == m.partition }) {
			continue
		}
		change.Reason = "its place on the ring has room again"
		changes, r.keptUntil = append(changes, change), now+loadIntervals*h.Interval
		r.returned = append(r.returned, mark{ledger.Replica{Partition: m.partition, Node: change.To}, now + undoIntervals*h.Interval})
	}
	return changes
}

// noteUndone doubles the wait for returns if some changes move a replica that has recently returned.
func (r *returns) noteUndone(now time.Duration, changes []Change) {
	r.returned = slices.DeleteFunc(r.returned, func(m mark) bool { return m.until <= now })
	isUndone := func(m mark) bool {
		return slices.ContainsFunc(changes, func(c Change) bool { return c.Partition == m.Partition && c.From == m.Node })
	}
	if slices.ContainsFunc(r.returned, isUndone) {
		r.returned, r.doublings, r.undoneAt = nil, min(r.doublings+1, maxDoublings), now
	}
}

// homes returns the owners that the partitions would have without the automatic exceptions. It returns nil if no replica may return,
// because there is no such exception, or a member is failing or about to join or leave.
func homes(m ring.Map) [][]ring.NodeID {
	isUnsettled := func(m ring.Member) bool { return m.Failing() || m.State == ring.Joining || m.State == ring.Removing }
	mayReturn := func(e ring.Exception) bool { return !e.Manual && !e.Leads() }
	if m.Resizing() || slices.ContainsFunc(m.Members, isUnsettled) || !slices.ContainsFunc(m.Balance.Exceptions, mayReturn) {
		return nil
	}
	m.Balance.Exceptions = slices.DeleteFunc(slices.Clone(m.Balance.Exceptions), mayReturn)
	goal, _ := directory.Goal(m) // on error, Goal returns the current owners
	return goal.Owners[:m.Span()]
}

// returnable returns the moves that lead to the given owners. Each is possible by itself.
func (r *replicaPlan) returnable(homes [][]ring.NodeID) (moves []move) {
	for p, home := range homes {
		partition := r.Partitions[p]
		if !partition.isSettled() {
			continue
		}
		away := ring.Without(partition.Owners, slices.Concat(home, partition.Pinned))
		for _, to := range ring.Without(home, partition.Owners) {
			mayGo := func(from ring.NodeID) bool {
				return r.allows(partition.Owners, item{p, r.at[from], r.lasting(p)}, r.at[to])
			}
			if i := slices.IndexFunc(away, mayGo); i >= 0 {
				moves = append(moves, move{item: item{p, r.at[away[i]], r.lasting(p)}, to: r.at[to]})
				away = slices.Delete(away, i, i+1)
			}
		}
	}
	return moves
}

// comfortable returns the moves that leave their destinations within [ledger.Comfortable], and make them evict nothing. A destination
// gets all its replicas back or none. It may be fuller if the moves clearly lower the fullest node of the cluster.
func (r *replicaPlan) comfortable(moves []move) []move {
	for len(moves) > 0 {
		after := occupancy{r.Cluster, slices.Clone(r.occupancy.loads)}
		for _, m := range moves {
			after.remove(m.partition, m.node)
			after.add(m.partition, m.to)
		}
		before := r.highestShare()
		r.shift(moves, 1)
		isRelief := r.highestShare() < before-leastRelief
		kept := slices.DeleteFunc(slices.Clone(moves), func(m move) bool {
			limits, load := r.Nodes[m.to].Limits, after.loads[m.to]
			fits := limits.Lack(load, r.Allowance) == ledger.Nothing && !limits.MustEvict(load)
			return !fits || (r.share(m.to) > comfortableShare && !isRelief)
		})
		r.shift(moves, -1)
		if len(kept) == len(moves) {
			break
		}
		moves = kept
	}
	return moves
}

// highestShare returns the highest share of any node.
func (k *packing) highestShare() (share int64) {
	for node := range k.used {
		share = max(share, k.share(node))
	}
	return share
}
