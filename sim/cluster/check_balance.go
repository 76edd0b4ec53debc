package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/controller"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

// This file checks automatic balancing against the committed data. It uses neither the nodes' reports nor the planner.

const (
	// fillingPercent is the part of its capacity above which a server is relieved, if that gains reliefPoints.
	fillingPercent, reliefPoints = 85, 5
	// fillingDiskPercent is the most that [moveWatch.diskPercent] then returns, because it counts one snapshot twice.
	fillingDiskPercent = 92
	// memoryMargin is by how many points a node's own measure of its memory may differ from the harness's measure.
	memoryMargin = 2

	markReplicaBalanced = "node/replica-balanced"
	markLeaderBalanced  = "node/leader-balanced"
)

var balanceMarks = []actors.Mark{
	{Name: markReplicaBalanced, Meaning: "automatic balancing chose another node for a replica"},
	{Name: markLeaderBalanced, Meaning: "automatic balancing chose another leader for a partition"},
}

// balanceCounts counts the changes of the target placement that controllers have made with exceptions.
type balanceCounts struct{ replicas, leaders int }

// goalWith returns the target placement of a map with the given balance, or else the present placement.
func goalWith(m ring.Map, balance ring.Balance) ring.Map {
	m.Balance = balance
	goal, _ := directory.Goal(m) // on error, Goal returns the current owners
	return goal
}

func (r *run) targetPlacement() ring.Map { return goalWith(r.newestMap(), r.newestMap().Balance) }

// watchBalancing counts the exceptions of controllers when they are committed.
func (r *run) watchBalancing() {
	var proposed directory.Steps
	chosenAt := map[choice][]time.Duration{}
	r.world.Observe(sim.KindsOf(sim.Shown, sim.Sent), func(e *sim.Event) {
		switch m := e.Message.(type) {
		case MapChange:
			if proposed.Balance != nil && proposed.Epoch == m.Before.Epoch && slices.Equal(proposed.Balance.Exceptions, m.After.Balance.Exceptions) {
				r.countChanges(chosenAt, goalWith(m.Before, m.Before.Balance), goalWith(m.Before, m.After.Balance))
			} else if callsForNewPlan(m) {
				clear(chosenAt)
			}
		case message.Request:
			if e.From.Name != controller.Name || e.To != peerOf(e.Node, ring.Directory) {
				return
			}
			c, _ := directory.DecodeCommand(m.Body)                    // an invalid command has no steps
			isForNewCount := c.Steps.Resize.Kind == directory.MoveKeys // the present sizes say nothing about those partitions
			if c.Steps.Balance != nil && !isForNewCount && c.Steps.Epoch == r.newestMap().Epoch {
				proposed = c.Steps
			}
		}
	})
}

// callsForNewPlan reports whether the members, the number of groups or the balance have changed.
func callsForNewPlan(c MapChange) bool {
	isSame := func(a, b ring.Member) bool { return Condition(c.Before, a) == Condition(c.After, b) }
	before, after := c.Before.Balance, c.After.Balance
	keepsBalance := before.Mode == after.Mode && slices.Equal(before.Exceptions, after.Exceptions)
	keepsGroups := len(c.Before.Owners) == len(c.After.Owners)
	return !keepsBalance || !keepsGroups || !slices.EqualFunc(c.Before.Members, c.After.Members, isSame)
}

// A choice makes a node an owner or the leader of a partition.
type choice struct {
	partition int
	node      ring.NodeID
}

// countChanges counts a controller's choices, and checks that it does not go back and forth. A new controller may repeat a
// choice once ([exempt.RepeatedChoice]).
func (r *run) countChanges(chosenAt map[choice][]time.Duration, before, after ring.Map) {
	const maxRepeats, period = 2, 4 * time.Second
	now := r.world.Now()
	for p, owners := range after.Owners {
		chosen := ring.Without(owners, before.Owners[p])
		r.balanced.replicas += len(chosen)
		if len(chosen) == 0 && owners[0] != before.Owners[p][0] {
			chosen = owners[:1]
			r.balanced.leaders++
		}
		for _, id := range chosen {
			c := choice{p, id}
			chosenAt[c] = append(slices.DeleteFunc(chosenAt[c], func(at time.Duration) bool { return at < now-period }), now)
			if len(chosenAt[c]) > maxRepeats {
				r.failf(check.BalanceRests, "the controller has chosen node %d for %v %d times within %v", id, groupAt(p), len(chosenAt[c]), period)
			}
		}
	}
}

// usedPercent returns how full a server may consider its memory or its disk in a placement, whichever is fuller.
func (w *moveWatch) usedPercent(m ring.Map, id ring.NodeID) sizeRange {
	memory, disk := w.memoryPercent(m, id), w.diskPercent(m, id)
	return sizeRange{max(memory.least, disk.least), max(memory.most+memoryMargin, disk.most+diskMargin)}
}

// checkRelieved waits until no single move would relieve the fullest server of a settled cluster.
func (r *run) checkRelieved() {
	relief := r.findRelief()
	if relief == nil {
		return
	}
	isRelieved := func() bool {
		relief = r.findRelief()
		return relief == nil
	}
	if !r.whileCopying(func() bool { return r.eventually(settleLimit, isRelieved) }) {
		r.failf(check.BalanceRelieves, "%v, %v after the cluster had settled", relief, settleLimit)
	}
	r.checkSettled()
}

// findRelief returns an error if the fullest server is filling, and one move would clearly help it.
func (r *run) findRelief() error {
	w := r.moves
	if w == nil || w.evicts || r.newestMap().Balance.Mode != ring.BalanceOn {
		return nil
	}
	m := r.targetPlacement()
	from := slices.MaxFunc(m.Members, func(a, b ring.Member) int { return w.usedPercent(m, a.ID).least - w.usedPercent(m, b.ID).least })
	used := w.usedPercent(m, from.ID).least
	if w.memoryPercent(m, from.ID).least <= fillingPercent+memoryMargin && used <= fillingDiskPercent {
		return nil
	}
	for p := range m.Partitions() {
		for _, to := range m.Members {
			if !r.isSimpleMove(m, p, from, to) {
				continue
			}
			owners := slices.Clone(m.Owners)
			owners[p] = append(ring.Without(owners[p], []ring.NodeID{from.ID}), to.ID)
			moved := m.WithOwners(owners)
			after := max(w.usedPercent(moved, from.ID).least+memoryMargin, w.usedPercent(moved, to.ID).most)
			if after < min(used-reliefPoints, healedPercent) {
				return fmt.Errorf("node %d is %d%% full, although moving %v to node %d would leave both at %d%% or less", from.ID, used, groupAt(p), to.ID, after)
			}
		}
	}
	return nil
}

// isSimpleMove reports whether a replica can move without a doubt about zones, or about an operator's wishes.
func (r *run) isSimpleMove(m ring.Map, p int, from, to ring.Member) bool {
	isManual := func(e ring.Exception) bool { return e.Partition == p && e.Manual }
	isInZone := func(id ring.NodeID) bool {
		owner, _ := m.Member(id)
		return owner.Zone == to.Zone
	}
	isFree := to.State == ring.Active && r.runs(to.ID) && !m.Owns(to.ID, p)
	keepsSpread := from.Zone == to.Zone || (len(m.Owners[p]) >= safeFactor && !slices.ContainsFunc(m.Owners[p], isInZone))
	return m.Owns(from.ID, p) && isFree && keepsSpread && !slices.ContainsFunc(m.Balance.Exceptions, isManual)
}
