package controller

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

const (
	// maxIncoming is how many replicas a node receives concurrently. The snapshot managers limit the bandwidth.
	maxIncoming = 4
	// maxFailures is how often a node may go down during moves to it before its share is assigned to other nodes.
	maxFailures = 3
)

// moveReplicas continues the moves in progress and starts new ones. It starts with the directory group, followed by the
// groups with the fewest healthy replicas.
func (r *round) moveReplicas() {
	r.reservations = map[ring.NodeID]wire.Reservation{}
	if old := r.outdated(); len(old) > 0 {
		r.wait(wire.WholeCluster, "replicas cannot move while an older release is running on "+directory.NodeNames(old))
		return
	}
	r.ledger = r.newLedger()
	incoming := map[ring.NodeID]int{}
	for _, move := range r.m.Moves {
		g := r.group(move.Partition)
		r.continueMove(g, move)
		if g.leader != 0 { // a move of a group without a leader does not count against the limit
			for _, id := range ring.Without(move.To, g.owners) {
				incoming[id]++
			}
		}
	}
	if r.noGoal != nil {
		r.wait(wire.WholeCluster, r.noGoal.Error())
		return
	}
	misplaced := r.misplaced()
	if len(misplaced) > 0 {
		r.watch()
	}
	if !r.statesChange && r.steps.Balance == nil && r.now-r.goalSince >= r.config.Debounce {
		r.beginMoves(misplaced, incoming)
		r.cancelStalledMoves()
	}
	r.reserveCapacity(misplaced)
	r.withheld = r.findWithheld(func(p int, id ring.NodeID) bool { return r.lacksCapacity(p, id) != "" })
}

func (r *round) beginMoves(misplaced []group, incoming map[ring.NodeID]int) {
	slices.SortStableFunc(misplaced, func(a, b group) int {
		return cmp.Or(prefer(a.p == ring.Directory, b.p == ring.Directory), cmp.Compare(len(a.healthy), len(b.healthy)))
	})
	for _, g := range misplaced {
		if len(r.m.Moves)+len(r.steps.Moves) < r.config.MaxMoves {
			r.beginMove(g, incoming)
		}
	}
}

// outdated returns the nodes that run a release without support for moves.
func (r *round) outdated() (nodes []ring.NodeID) {
	for _, member := range r.m.Members {
		if n := r.nodes[member.ID]; n.answers() && n.status.Epoch == 0 {
			nodes = append(nodes, n.ID)
		}
	}
	return nodes
}

// misplaced returns the groups that need a move and have none. If a group's owners differ from the target only in their
// order, it reorders them without a move.
func (r *round) misplaced() (groups []group) {
	for p := range r.m.Groups() {
		if _, moves := r.m.Move(p); moves {
			continue
		}
		owners, target := r.m.OwnersOf(p), r.target(p)
		dead, passedBy := filter(owners, r.dead), ring.Without(r.goal.OwnersOf(p), target)
		switch {
		case !ring.SameNodes(owners, target):
			groups = append(groups, r.group(p))
		case !slices.Equal(owners, target):
			r.steps.Settle = append(r.steps.Settle, ring.Move{Partition: p, To: target})
		case len(dead) > 0:
			r.wait(p, fmt.Sprintf("no node is available to replace dead %s: add a node", directory.NodeNames(dead)))
		case len(passedBy) > 0:
			r.wait(p, fmt.Sprintf("replicas have failed on %s, so other nodes hold them for now: check the log there", directory.NodeNames(passedBy)))
		}
	}
	return groups
}

// target returns the owners that the group p should have. These are the goal's owners, with substitutes for nodes on
// which the group's replica has been stopped for the grace period, or to which moves have failed.
func (r *round) target(p int) []ring.NodeID {
	target, holders := r.goal.OwnersOf(p), r.m.Holders(p)
	unfit := func(n *node) bool {
		return r.stoppedForGrace(n, p) || (r.now < n.noReplicasUntil && !r.m.Owns(n.ID, p))
	}
	for i, id := range target {
		if !unfit(r.nodes[id]) {
			continue
		}
		var substitutes []*node
		for _, member := range r.m.Members {
			n := r.nodes[member.ID]
			usable := n.State == ring.Active && !r.m.Dead(member) && (!n.Failing() || r.m.Owns(n.ID, p))
			if usable && !unfit(n) && !slices.Contains(target, n.ID) {
				substitutes = append(substitutes, n)
			}
		}
		zone := r.nodes[id].Zone
		if len(substitutes) > 0 {
			target = slices.Clone(target)
			target[i] = slices.MinFunc(substitutes, func(a, b *node) int {
				return cmp.Or(prefer(slices.Contains(holders, a.ID), slices.Contains(holders, b.ID)),
					prefer(a.Zone == zone, b.Zone == zone), cmp.Compare(r.held[a.ID], r.held[b.ID]))
			}).ID
		}
	}
	return target
}

// beginMove moves a group one step toward its target by adding a node, removing a node, or both. The new replica
// catches up before the old one is removed, so the number of healthy replicas never drops.
func (r *round) beginMove(g group, incoming map[ring.NodeID]int) {
	if g.leader == 0 {
		r.wait(g.p, r.noLeader(g))
		return
	}
	target := r.target(g.p)
	coming, going := ring.Without(target, g.owners), ring.Without(g.owners, target)
	to, zone := slices.Clone(g.owners), ""
	hasCapacity := func(id ring.NodeID) bool { return r.lacksCapacity(g.p, id) == "" }
	if len(g.owners) > len(target) && !slices.ContainsFunc(coming, hasCapacity) {
		coming = nil // dropping the surplus replicas first frees capacity
	}
	dead := filter(going, r.dead)
	if len(g.owners)-len(dead) >= safeVoters && len(dead) > 0 && !slices.ContainsFunc(coming, hasCapacity) {
		coming = nil // see dropsFirst
	}
	if len(coming) > 0 {
		ready := filter(coming, func(id ring.NodeID) bool { return r.cannotReceive(g.p, id) == "" })
		if len(ready) == 0 {
			r.wait(g.p, r.cannotReceive(g.p, coming[0]))
			return
		}
		newcomer := slices.MinFunc(ready, func(a, b ring.NodeID) int { return cmp.Compare(incoming[a], incoming[b]) })
		if incoming[newcomer] >= maxIncoming {
			return
		}
		to, zone = append(to, newcomer), r.nodes[newcomer].Zone
	}
	switch {
	case r.dropsFirst(g.owners, dead):
		to = ring.Without(g.owners, dead)
	case len(to) > len(target):
		to = ring.Without(to, []ring.NodeID{slices.MinFunc(going, func(a, b ring.NodeID) int {
			return cmp.Or(prefer(slices.Contains(g.broken, a), slices.Contains(g.broken, b)),
				prefer(!slices.Contains(g.healthy, a), !slices.Contains(g.healthy, b)),
				prefer(r.nodes[a].LeftBehind, r.nodes[b].LeftBehind), // its replica of a quiet group may still be healthy
				r.byCrowding(to, zone, a, b))
		})})
	}
	if weak := g.weakenedBy(g.owners, to); len(weak) > 0 {
		r.wait(g.p, fmt.Sprintf("cannot drop a healthy replica while the replica on %s is down, damaged or behind", directory.NodeNames(weak)))
		return
	}
	if r.needsComparison(g, g.owners, to) && r.awaitComparison(g) {
		return
	}
	if ring.SameNodes(to, target) {
		to = target
	}
	for _, id := range ring.Without(to, g.owners) {
		incoming[id]++
		r.ledger.reserve(g.p, id)
	}
	r.steps.Moves = append(r.steps.Moves, ring.Move{Partition: g.p, To: to})
}

// byCrowding orders two owners that should leave. The owner in the newcomer's zone comes first, and otherwise the owner whose zone
// holds more of the replicas, so that no step of a move spreads them worse than necessary.
func (r *round) byCrowding(owners []ring.NodeID, newZone string, a, b ring.NodeID) int {
	replicasIn := func(zone string) int {
		return len(filter(owners, func(id ring.NodeID) bool { return r.nodes[id].Zone == zone }))
	}
	zoneA, zoneB := r.nodes[a].Zone, r.nodes[b].Zone
	return cmp.Or(prefer(zoneA == newZone, zoneB == newZone), cmp.Compare(replicasIn(zoneB), replicasIn(zoneA)))
}

// cannotReceive returns the reason why a node cannot receive a replica of the group p now, or "" if it can.
func (r *round) cannotReceive(p int, id ring.NodeID) string {
	n := r.nodes[id]
	switch replica, _ := n.status.Replica(p); {
	case !n.available() || n.Down:
		return fmt.Sprintf("destination node %d is not up: start or remove that node", id)
	case n.LeftBehind:
		return fmt.Sprintf("destination node %d is left behind: free space on its volume, or remove that node", id)
	case n.Downtime > 0 && n.uptime < r.config.Stable:
		return fmt.Sprintf("destination node %d has been up for less than %v", id, r.config.Stable)
	case replica.Stopped != "":
		return fmt.Sprintf("its replica on node %d is not running: %s", id, replica.Stopped)
	}
	return r.lacksCapacity(p, id)
}

// continueMove finishes a completed move, cancels a move that should not continue, or asks the leader to carry it out.
// A move is canceled by redirecting it to the group's current voters, which may differ from its owners.
func (r *round) continueMove(g group, move ring.Move) {
	c := g.status.Raft.Configuration
	voters := convert[ring.NodeID](c.Voters)
	coming := ring.Without(move.To, voters)
	switch {
	case g.committedEpoch == move.Epoch:
		for _, id := range ring.Without(move.To, g.owners) {
			r.nodes[id].failures = 0
		}
		r.steps.Settle = append(r.steps.Settle, move)
	case g.leader == 0:
		r.wait(g.p, r.noLeader(g))
	case c.Joint() || g.status.Raft.Configured > g.status.Raft.Commit:
		r.wait(g.p, "waiting for a majority to confirm the new members")
		r.hurry()
	case r.mustCancel(g, voters, move):
		r.steps.Moves = append(r.steps.Moves, ring.Move{Partition: g.p, To: voters})
	case c.Epoch < move.Epoch:
		r.send(g.leader, g.p, message.ChangeRequest{Voters: convert[raft.ID](move.To), Epoch: move.Epoch})
		if unwell := ring.Without(voters, g.healthy); 2*len(unwell) >= len(voters) {
			r.wait(g.p, "its leader needs a healthy majority to start the change, and is waiting for "+directory.NodeNames(unwell))
		} else {
			r.wait(g.p, "waiting for its leader to start the change")
		}
		r.hurry()
	default:
		if !r.awaitsTransfer(g.p, coming) {
			r.copying[g.p] += r.elapsed
		}
		r.wait(g.p, fmt.Sprintf("copying data to %s", directory.NodeNames(coming)))
		r.hurry()
	}
}

// awaitsTransfer reports whether a new replica of the group p is queued behind other transfers, which is no fault of its node.
func (r *round) awaitsTransfer(p int, coming []ring.NodeID) bool {
	return slices.ContainsFunc(coming, func(id ring.NodeID) bool {
		replica, _ := r.nodes[id].status.Replica(p)
		return replica.CatchUp.Stage == message.AwaitingTransfer
	})
}

// mustCancel reports whether a group should keep its current voters instead of continuing a move. If the new replica is
// the cause, it counts a failure against that node.
func (r *round) mustCancel(g group, voters []ring.NodeID, move ring.Move) bool {
	coming, going, target := ring.Without(move.To, voters), ring.Without(voters, move.To), r.target(g.p)
	if g.differs && r.needsComparison(g, voters, move.To) {
		return true
	}
	for _, id := range coming {
		n := r.nodes[id]
		replica, _ := n.status.Replica(g.p)
		switch late := r.copying[g.p]>>n.failures > r.config.MoveTimeout; {
		case !slices.Contains(target, id), r.outgrown(g.p, id):
			return true
		case replica.Raft.Damaged && r.dropsFirst(voters, filter(ring.Without(voters, target), r.dead)):
			return true // the dead voters must be removed first
		case late || n.Down:
			r.moveFailed(n, late)
			return true
		}
	}
	wanted := len(ring.Without(going, target)) < len(going)
	return len(coming) == 0 && (wanted || len(g.weakenedBy(voters, move.To)) > 0)
}

// moveFailed counts a failure of n, once for all moves that fail together.
func (r *round) moveFailed(n *node, late bool) {
	if n.failures == 0 || r.now-n.failedAt > r.config.Stable {
		n.failures, n.failedAt = n.failures+1, r.now
	}
	if (late || n.failures >= maxFailures) && r.now >= n.noReplicasUntil {
		r.ctx.Log().Warn("replicas cannot be copied to a node: assigning its share to other nodes temporarily", "member", n.ID, "for", r.config.Backoff)
		n.noReplicasUntil = r.now + r.config.Backoff
	}
}

// dead reports whether the map marks a node as dead, and the node has not come back since.
func (r *round) dead(id ring.NodeID) bool { return r.m.Dead(r.nodes[id].Member) && r.nodes[id].absent }

// prefer is a comparison function that sorts true before false.
func prefer(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

func filter(nodes []ring.NodeID, keep func(ring.NodeID) bool) []ring.NodeID {
	return slices.DeleteFunc(slices.Clone(nodes), func(id ring.NodeID) bool { return !keep(id) })
}

func convert[To, From ~uint64](ids []From) (list []To) {
	for _, id := range ids {
		list = append(list, To(id))
	}
	return list
}
