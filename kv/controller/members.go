package controller

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A node is a member, and what this controller has seen of it.
type node struct {
	ring.Member
	// status is its answer to the request of the time askedAt; zero if there is no recent one.
	status   wire.NodeStatus
	askedAt  time.Duration
	silent   bool // the node of the controller does not hear it, since silentAt
	silentAt time.Duration

	absent  bool          // in the last round
	absence time.Duration // for how long, since it last served
	uptime  time.Duration // for how long it has served without a break
	counted time.Duration // its Downtime, with what is not in the map yet
	// stopped holds since when each of its replicas that take no part in their groups has done so.
	stopped map[int]time.Duration

	failures        int           // rounds in which moves to it failed, since one succeeded
	failedAt        time.Duration // the last of them
	noReplicasUntil time.Duration
	noLeadersUntil  time.Duration
	failedTransfers int // of leadership to it, since one succeeded

	// diskDoubted says that its sync times have contradicted its SlowDisk mark in every round since diskDoubtedAt.
	diskDoubted   bool
	diskDoubtedAt time.Duration
}

func (n *node) answers() bool { return n.status.ID != 0 }

func (n *node) serves() bool { return n.status.Recovered && !n.status.Stuck }

// available reports whether n serves, and is not about to stop.
func (n *node) available() bool { return n.serves() && !n.status.Leaving }

// reaches reports whether n exchanges heartbeats with another node in both directions, and whether it
// knows of that node at all.
func (n *node) reaches(other ring.NodeID) (reaches, knows bool) {
	for _, h := range n.status.Hearings {
		if ring.NodeID(h.Node) == other {
			return !h.Silent && !h.Deaf, true
		}
	}
	return false, false
}

// observeNodes drops old answers, and counts for how long each node has served or been absent. A node
// that only the controller cannot reach is neither.
func (r *round) observeNodes() {
	for _, member := range r.m.Members {
		if n := r.nodes[member.ID]; n.silent || r.now-n.askedAt > freshIntervals*r.config.Interval {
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
			if n.uptime > 0 { // a break during the pause between idle rounds would have come as a Liveness
				served = min(r.now-r.decidedAt, idleIntervals*r.config.Interval)
			}
			n.absence, n.uptime, n.counted = 0, n.uptime+served, max(n.counted-r.elapsed, 0)
			n.noteStopped(r.now)
		case n.absent && wasAbsent:
			n.absence, n.counted = n.absence+r.elapsed, min(n.counted+r.elapsed, r.m.Settings.Grace)
		case n.absent:
			n.uptime, n.stopped = 0, nil // its next process starts those replicas again
		}
		if well, gone := n.serves() && n.counted == 0, n.absent && r.m.Dead(member); !well && !gone {
			r.watch()
		}
	}
}

// missed reports whether most of the nodes that answer do not reach a node. One witness is enough only if there can be
// no second one, or if the directory group has only one member: a cluster that has just begun to grow may lose all others.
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

// updateMembers records which members are down, and takes each through its states.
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
		if state, changes := states[n.ID]; changes {
			next.State = state
		}
		if slices.Contains(restored, n.ID) {
			r.ctx.Log().Info("member returned with its data; canceling its replacement", "member", n.ID)
			next.Displaced, next.Prior = false, 0
		}
		awaited := next.Displaced && !next.Down // its replacement is about to be cancelled
		switch {
		case next.State == ring.Joining && r.m.Dead(next), next.State == ring.Removing && r.held[n.ID] == 0 && !n.leads() && !awaited:
			r.steps.Forget = append(r.steps.Forget, n.ID)
		case next != member:
			r.steps.Members = append(r.steps.Members, next)
		case next.State == ring.Removing:
			r.watch()
		}
	}
}

// returned reports whether a displaced member is back with its data, and its successor can stay as an
// additional member. If the member has taken its address back instead, [round.replacementFailed] removes the
// successor first. So the decision waits for the member's announcement, but not for ever.
func (r *round) returned(n *node) bool {
	if !n.serves() || r.missed(n.ID) {
		return false
	}
	lostAddress := func(m ring.Member) bool { return m.Replaces == n.ID && m.Address == "" }
	return (n.Address != "" && !slices.ContainsFunc(r.m.Members, lostAddress)) || n.uptime >= r.config.Stable
}

// replacementFailed reports whether a node that was to be replaced is there, and its successor is gone
// for good: a volume that was not mounted once has come back.
func (r *round) replacementFailed(successor, replaced *node) bool {
	displaced := successor.Down && successor.Address == "" && replaced.Address != ""
	return replaced.State == ring.Removing && replaced.serves() && (displaced || r.m.Dead(successor.Member))
}

// downtimeSteps is how often the map notes the downtime of a node during its grace. The next controller
// counts on from there.
const downtimeSteps = 30

// withDowntime returns the member n as the map should have it.
func (r *round) withDowntime(n *node) ring.Member {
	next, grace := n.Member, r.m.Settings.Grace
	next.Down = !n.serves() && (n.Down || n.absence >= downIntervals*r.config.Interval)
	step := max(grace/downtimeSteps, r.config.Interval)
	if next.Down != n.Down || n.counted == 0 || n.counted == grace || (n.counted-n.Downtime).Abs() >= step {
		next.Downtime = n.counted
	}
	return next
}

// leads reports whether n has a group to hand over yet.
func (n *node) leads() bool {
	leads := func(s message.Status) bool { return s.Raft.Role == raft.Leader }
	return leads(n.status.Directory) || slices.ContainsFunc(n.status.Replicas, leads)
}

// safeVoters is the smallest group that tolerates the failure of one node.
const safeVoters = 3

// dropsFirst reports whether dead voters leave a group in a step of their own, before others come. That
// lets a large group tolerate another failure sooner. A group of three gains nothing, and with two voters
// it could not survive a failure even after the dead node has returned. But the damaged replicas of
// releases below feature level 4 wait for every member, so the dead must go first while one of those runs.
func (r *round) dropsFirst(voters, dead []ring.NodeID) bool {
	older := func(m ring.Member) bool { return r.nodes[m.ID].answers() && r.nodes[m.ID].status.Level < kv.LargeLevel }
	return len(dead) > 0 && (len(voters)-len(dead) >= safeVoters || slices.ContainsFunc(r.m.Members, older))
}
