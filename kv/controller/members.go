package controller

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/reach"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A node is a member together with this controller's observations of it.
type node struct {
	ring.Member
	// status is the node's answer to the request that was sent at askedAt. It is zero if there is no recent answer.
	status   wire.NodeStatus
	askedAt  time.Duration
	silent   bool // the controller's node has not heard from it since silentAt
	silentAt time.Duration

	absent  bool          // it was absent in the last round
	absence time.Duration // how long it has been absent since it last served
	uptime  time.Duration // how long it has been serving continuously
	counted time.Duration // its Downtime, including the part that is not in the map yet
	// stopped maps each group whose replica on this node is stopped to the time when that was first seen.
	stopped map[int]time.Duration

	failures        int           // failed moves to it since the last success; see moveFailed
	failedAt        time.Duration // the time of the last such failure
	noReplicasUntil time.Duration
	noLeadersUntil  time.Duration
	failedTransfers int // failed leadership transfers to it since the last success

	// diskDoubted is true if the node's sync times have contradicted its SlowDisk mark in every round since
	// diskDoubtedAt.
	diskDoubted   bool
	diskDoubtedAt time.Duration
	space         diskHistory
}

func (n *node) answers() bool { return n.status.ID != 0 }

func (n *node) serves() bool { return survey.Serves(n.status) }

// available reports whether n is serving and is not shutting down.
func (n *node) available() bool { return survey.Available(n.status) }

// reaches reports whether n exchanges heartbeats with another node in both directions, and whether it
// knows of that node at all.
func (n *node) reaches(other ring.NodeID) (reaches, knows bool) {
	h := reach.HearingOf(n.status.Hearings, other)
	return h.Node != 0 && !h.Broken(), h.Node != 0
}

// observeNodes drops outdated answers, and updates how long each node has been serving or absent. A node that only the
// controller cannot reach counts as neither.
func (r *round) observeNodes() {
	// An answer that has just missed its round is freshIntervals old at the end of the next one, and a timer may be late.
	maxAge := freshIntervals*r.config.Interval + r.config.Interval/2
	for _, member := range r.m.Members {
		if n := r.nodes[member.ID]; n.silent || r.now-n.askedAt > maxAge {
			n.status = wire.NodeStatus{}
		}
	}
	for _, member := range r.m.Members {
		n := r.nodes[member.ID]
		wasAbsent := n.absent
		n.absent = !n.serves() && (n.answers() || r.missed(n.ID))
		switch {
		case n.serves():
			served := max(r.elapsed, time.Nanosecond)
			if n.uptime > 0 { // an outage during the pause between idle rounds would have caused a Liveness message
				served = min(r.now-r.decidedAt, idleIntervals*r.config.Interval)
			}
			n.absence, n.uptime, n.counted = 0, n.uptime+served, r.downtimeAfter(n, served)
			n.noteStopped(r.now)
		case n.absent && wasAbsent:
			n.absence, n.counted = n.absence+r.elapsed, min(n.counted+r.elapsed, r.m.Settings.Grace)
		case n.absent:
			n.uptime, n.stopped = 0, nil // its next process starts those replicas again
		}
		// Downtime that the map does not show can run out during idle rounds.
		if well, gone := n.serves() && min(n.counted, n.Downtime) == 0, n.absent && r.m.Dead(member); !well && !gone {
			r.watch()
		}
	}
}

// missed reports whether most of the answering nodes cannot reach a node. It normally takes two such reports. One is
// enough if there is only one other active node, or if the directory group has only one member, because a cluster that
// has just started to grow may lose all its other nodes.
func (r *round) missed(id ring.NodeID) bool {
	possible, witnesses, missing := 0, 0, 0
	for _, member := range r.m.Members {
		if member.ID != id && member.State == ring.Active {
			possible++
		}
		if reaches, knows := r.nodes[member.ID].reaches(id); knows {
			witnesses++
			if !reaches {
				missing++
			}
		}
	}
	return 2*missing > witnesses && missing >= min(2, possible, len(r.m.DirectoryOwners))
}

func (n *node) noteStopped(now time.Duration) {
	before := n.stopped
	n.stopped = map[int]time.Duration{}
	note := func(s message.Status) {
		p := wire.Partition(s.Group)
		if s.Stopped != "" {
			n.stopped[p] = now
			if since, known := before[p]; known {
				n.stopped[p] = since
			}
		}
	}
	note(n.status.Directory)
	for _, s := range n.status.Replicas {
		note(s)
	}
}

// updateMembers records which members are down, and advances their states.
func (r *round) updateMembers() {
	states := map[ring.NodeID]ring.State{}
	var restored []ring.NodeID
	for _, member := range r.m.Members {
		n, replaced := r.nodes[member.ID], r.nodes[member.Replaces]
		switch {
		case n.State == ring.Joining && n.serves():
			states[n.ID] = ring.Active
			if replaced != nil {
				states[replaced.ID] = ring.Removing
			}
		case n.State == ring.Active && replaced != nil && r.replacementFailed(n, replaced):
			states[n.ID], states[replaced.ID] = ring.Removing, ring.Active
		}
	}
	for _, member := range r.m.Members {
		state, changes := states[member.ID]
		if successorFailed := changes && state == ring.Active; member.Displaced && (successorFailed || r.returned(r.nodes[member.ID])) {
			states[member.ID], restored = member.Prior, append(restored, member.ID)
		}
	}
	r.statesChange = len(states) > 0
	for _, member := range r.m.Members {
		n := r.nodes[member.ID]
		next := r.withDowntime(n)
		next.SlowDisk = r.hasSlowDisk(n)
		next.ForceHeal = n.ForceHeal && (n.LeftBehind || !Works(n.status))
		next.LeftBehind = r.isLeftBehind(n)
		r.statesChange = r.statesChange || (r.m.Dead(next) && !r.m.Dead(member))
		if state, changes := states[n.ID]; changes {
			next.State = state
		}
		if slices.Contains(restored, n.ID) {
			r.ctx.Log().Info("member returned with its data; canceling its replacement", "member", n.ID)
			next.Displaced, next.Prior = false, 0
		}
		awaited := next.Displaced && !next.Down // its replacement is about to be canceled
		hasRole := n.leads() || (n.serves() && directory.AwaitsHandover(r.m, n.ID))
		switch {
		case next.State == ring.Joining && r.m.Dead(next), next.State == ring.Removing && r.held[n.ID] == 0 && !hasRole && !awaited:
			r.steps.Forget = append(r.steps.Forget, n.ID)
		case next != member:
			r.steps.Members = append(r.steps.Members, next)
		case next.State == ring.Removing:
			r.watch()
		}
	}
}

// returned reports whether a displaced member is back with its data, and its successor can stay as an additional
// member. If the member has taken its address back instead, [round.replacementFailed] removes the successor first. So
// the decision waits for the member to announce its address, but for at most Config.Stable.
func (r *round) returned(n *node) bool {
	if !n.serves() || r.missed(n.ID) {
		return false
	}
	lostAddress := func(m ring.Member) bool { return m.Replaces == n.ID && m.Address == "" }
	return (n.Address != "" && !slices.ContainsFunc(r.m.Members, lostAddress)) || n.uptime >= r.config.Stable
}

// replacementFailed reports whether a node that was being replaced is serving again while its successor is permanently
// gone. This happens when a node starts once without its volume mounted, and the volume then returns.
func (r *round) replacementFailed(successor, replaced *node) bool {
	displaced := successor.Address == "" && replaced.Address != ""
	return replaced.State == ring.Removing && replaced.serves() && successor.Down && (displaced || r.m.Dead(successor.Member))
}

// downtimeSteps is how many times a node's downtime is saved in the map during the grace period. The next controller
// continues from the saved value.
const downtimeSteps = 30

// withDowntime returns the member n with the Down and Downtime values that the map should have.
func (r *round) withDowntime(n *node) ring.Member {
	next, grace := n.Member, r.m.Settings.Grace
	next.Down = !n.serves() && (n.Down || n.absence >= downIntervals*r.config.Interval)
	if !n.serves() && n.counted < n.Downtime {
		return next // the credit for its last uptime stays in counted, so that the map never shows an absent node recovering
	}
	step := max(grace/downtimeSteps, r.config.Interval)
	if next.Down != n.Down || r.m.Dead(n.Member) || n.counted == 0 || n.counted == grace || (n.counted-n.Downtime).Abs() >= step {
		next.Downtime = n.counted
	}
	return next
}

// leads reports whether n still leads any group.
func (n *node) leads() bool {
	leads := func(s message.Status) bool { return s.Raft.Role == raft.Leader }
	return leads(n.status.Directory) || slices.ContainsFunc(n.status.Replicas, leads)
}
