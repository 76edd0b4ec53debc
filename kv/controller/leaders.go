package controller

import (
	"cmp"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/reach"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

const (
	// transferShare limits a round to one leadership transfer for this many partitions, because each transfer briefly
	// delays the writes to its partition.
	transferShare = 64
	// failedTransferPause is how long a node is not chosen again after a transfer to it has failed, as a multiple of
	// Config.Stable.
	failedTransferPause = 6
	// handoverTimeout is how long an outgoing master has to drain its clients and finish its handover.
	handoverTimeout = 4 * time.Second
)

// A transfer is a requested leadership transfer whose result the controller has not seen yet.
type transfer struct {
	to      ring.NodeID
	askedAt time.Duration
}

// placeLeaders moves leadership and the Sentinel master to their assigned nodes. The directory group comes last,
// because its next leader starts a new controller, which must observe the nodes for a while before it can move
// anything.
func (r *round) placeLeaders() {
	r.transferBudget = 1 + (len(r.m.Owners)-1)/transferShare
	for p := range r.m.Owners {
		r.placeLeader(r.state.Group(p))
	}
	if !r.placeMaster() && len(r.transfers) == 0 {
		r.placeLeader(r.state.Group(ring.Directory))
	} else if _, asked := r.transfers[ring.Directory]; asked {
		r.awaitTransfer(r.state.Group(ring.Directory))
	}
}

func (r *round) placeLeader(g survey.Group) {
	if r.awaitTransfer(g) {
		return
	}
	wanted := r.betterLeaders(g)
	if len(wanted) == 0 {
		return
	}
	r.watch()
	i := slices.IndexFunc(wanted, func(id ring.NodeID) bool { return r.canLead(g, r.nodes[id]) })
	if i >= 0 && r.transferBudget > 0 {
		r.transferBudget--
		r.transfers[g.Partition] = transfer{wanted[i], r.now}
		r.send(g.Leader, g.Partition, message.TransferRequest{To: raft.ID(wanted[i])})
		r.hurry()
	}
}

// awaitTransfer reports whether a transfer of a group may still succeed. It forgets a transfer that has ended.
func (r *round) awaitTransfer(g survey.Group) bool {
	t, asked := r.transfers[g.Partition]
	n := r.nodes[t.to]
	switch {
	case !asked:
	case n == nil || n.Down || !r.m.Owns(n.ID, g.Partition):
	case g.Leader == n.ID:
		n.failedTransfers = 0
	case r.now-t.askedAt <= freshIntervals*r.config.Interval:
		r.watch()
		return true
	default:
		pause := failedTransferPause * r.config.Stable
		if directory.FollowsMaster(r.m, g.Partition) { // every second affects clients, so the first retries come sooner
			pause = min(pause, r.config.Stable/2<<min(n.failedTransfers, failedTransferPause))
		}
		n.failedTransfers, n.noLeadersUntil = n.failedTransfers+1, max(n.noLeadersUntil, r.now+pause)
		r.ctx.Log().Warn("a node did not take over leadership; pausing transfers to it", "member", n.ID, "group", ring.GroupName(g.Partition), "for", pause)
	}
	delete(r.transfers, g.Partition)
	return false
}

// betterLeaders returns the nodes that should lead a group instead of its current leader, best first.
func (r *round) betterLeaders(g survey.Group) []ring.NodeID {
	assigned, candidates := directory.AssignedLeader(r.m, g.Partition), directory.Candidates(r.m, g.Partition)
	move, moves := r.m.Move(g.Partition)
	wanted, isUnsuitable := r.state.BetterLeaders(g.Partition, g.Leader)
	switch {
	case g.Differs && g.Leader != 0 && !r.nodes[g.Leader].space.isExhausted():
		// An operator may have given the lead to the right replica, so that the others are copied from it.
		return nil
	case isUnsuitable && r.nodes[g.Leader].LeadsLast():
		distant := r.distantFrom(g.Leader, candidates)
		slices.SortStableFunc(wanted, func(a, b ring.NodeID) int {
			return cmp.Or(prefer(a == assigned, b == assigned), prefer(r.nodes[a].Standalone != "", r.nodes[b].Standalone != ""),
				prefer(!slices.Contains(distant, a), !slices.Contains(distant, b)))
		})
	case g.Partition != ring.Directory && g.Leader != 0 && r.nodes[g.Leader].space.isExhausted():
		// Even if it is not left behind, it would soon refuse pops, and the entries that release locks.
		wanted = filter(candidates, func(id ring.NodeID) bool { return !r.nodes[id].space.isFull() })
	case g.Partition == ring.Directory:
		wanted = filter(candidates, r.followsUnheardLeader)
	case !isUnsuitable && !directory.FollowsMaster(r.m, g.Partition) && (moves || r.plan.Changes(g.Partition)):
		return nil // the first owner is about to change
	}
	return filter(wanted, func(id ring.NodeID) bool { return !r.nodes[id].Down && (!moves || slices.Contains(move.To, id)) })
}

// distantFrom returns the candidates that are clearly farther from the present holder of a role than the nearest candidate.
func (r *round) distantFrom(holder ring.NodeID, candidates []ring.NodeID) []ring.NodeID {
	return reach.Distant(candidates, func(id ring.NodeID) time.Duration {
		return reach.HearingOf(r.nodes[id].status.Hearings, holder).RoundTrip
	})
}

// followsUnheardLeader reports whether a node should take over the only partition from a leader that this controller
// cannot reach. If so, the directory group's leadership moves to that node, whose controller can then request the
// transfer.
func (r *round) followsUnheardLeader(id ring.NodeID) bool {
	replica, _ := r.nodes[id].status.Replica(0)
	leader := r.nodes[ring.NodeID(replica.Raft.Leader)]
	if !directory.FollowsMaster(r.m, 0) || leader == nil || !leader.silent || r.now-leader.silentAt < downIntervals*r.config.Interval {
		return false
	}
	reaches, _ := r.nodes[id].reaches(leader.ID)
	isBetter := id == directory.AssignedLeader(r.m, 0) || (leader.LeadsLast() && !r.nodes[id].LeadsLast())
	return reaches && isBetter
}

// canLead reports whether n is stable and healthy, and can take a group over.
func (r *round) canLead(g survey.Group, n *node) bool {
	return r.isSteady(n) && slices.Contains(g.Healthy, n.ID) && r.state.CheckSuccessor(g, n.ID) == nil
}

// isSteady reports whether n has served for long enough to lead, and has not failed to take over recently.
func (r *round) isSteady(n *node) bool {
	return n.uptime >= r.config.Stable && r.now >= n.noLeadersUntil
}

// placeMaster replaces a Sentinel master that should not lead (see [directory.MasterCandidates]), and reports whether a
// replacement is under way. With one partition, leadership moves first, so that clients switch only once, and to a node
// that has proved that it can lead.
func (r *round) placeMaster() bool {
	if r.m.OutgoingMaster != 0 {
		r.superviseHandover()
		return true
	}
	candidates := directory.MasterCandidates(r.m)
	if len(candidates) == 0 {
		return false
	}
	r.watch()
	g := r.state.Group(0)
	if g.Leader == 0 || (directory.FollowsMaster(r.m, 0) && r.nodes[g.Leader].LeadsLast()) {
		return false
	}
	fit := filter(candidates, func(id ring.NodeID) bool {
		n := r.nodes[id]
		reaches, _ := n.reaches(g.Leader)
		keepsUp := slices.Contains(g.Healthy, id) || !r.m.Owns(id, 0)
		return r.state.Fitness(id).CanServe() && keepsUp && (id == g.Leader || (reaches && n.uptime >= r.config.Stable))
	})
	distant := r.distantFrom(r.m.SentinelMaster, fit)
	fit = filter(fit, func(id ring.NodeID) bool { return !slices.Contains(distant, id) })
	if len(fit) == 0 {
		return false
	}
	next := fit[max(slices.Index(fit, g.Leader), 0)]
	r.ctx.Log().Info("moving the Sentinel master off a node that should not lead", "from", r.m.SentinelMaster, "to", next)
	r.propose(directory.PlannedSwitch(r.m, next))
	return true
}

// superviseHandover ends a handover that the outgoing master has not finished in time.
func (r *round) superviseHandover() {
	r.watch()
	if r.now-r.handoverSince < handoverTimeout {
		return
	}
	isAvailable := func(id ring.NodeID) bool { return r.nodes[id] != nil && r.nodes[id].available() }
	r.ctx.Log().Warn("the Sentinel master has not finished its handover in time", "from", r.m.OutgoingMaster, "to", r.m.SentinelMaster)
	r.propose(directory.EndHandover(r.m, isAvailable(r.m.SentinelMaster) || !isAvailable(r.m.OutgoingMaster)))
}
