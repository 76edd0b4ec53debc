package status

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

const (
	// catchUpTime is how long a replica may take to reach the position that its leader has reported. A number of entries
	// would not do as a limit: a busy cluster commits thousands between two answers, and a few large ones can take minutes.
	catchUpTime = 1500 * time.Millisecond
	// verdictTime is how long to wait until an overdue heartbeat has arrived, or its sender counts as silent.
	verdictTime = time.Second
	// The pause before a node is asked again doubles from firstPause to lastPause.
	firstPause = 20 * time.Millisecond
	lastPause  = 320 * time.Millisecond
)

// Examine is [Observe], followed by further requests wherever one answer does not show whether a node is healthy. That
// takes milliseconds in a healthy cluster, and up to a few seconds otherwise.
func Examine(ctx context.Context, nodes Nodes) View {
	v := Observe(ctx, nodes)
	if len(v.unreachable()) > 0 { // such a node may be busy, or may have stopped a moment ago
		Ask(ctx, nodes, MemberIDs(v.Map), v.Answers)
	}
	askUntilSettled(ctx, nodes, verdictTime, v.Answers, v.awaitingHeartbeats)
	v.lagging = v.findLagging(ctx, nodes)
	v.measureCandidates(ctx, nodes)
	return v
}

// askUntilSettled keeps asking the nodes that pending returns, until there are none or the time is over.
func askUntilSettled(ctx context.Context, nodes Nodes, limit time.Duration, answers map[ring.NodeID]wire.NodeStatus, pending func() []ring.NodeID) {
	end := time.Now().Add(limit)
	for pause := firstPause; ; pause = min(2*pause, lastPause) {
		ids := pending()
		if len(ids) == 0 || !time.Now().Before(end) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(min(pause, time.Until(end))):
		}
		Ask(ctx, nodes, ids, answers)
	}
}

// awaitingHeartbeats returns the nodes at which a heartbeat of another node that answers is overdue.
func (v View) awaitingHeartbeats() []ring.NodeID {
	overdue := func(h wire.Hearing) bool { return h.Overdue && !h.Silent && v.Answers[ring.NodeID(h.Node)].Recovered }
	return slices.DeleteFunc(MemberIDs(v.Map), func(id ring.NodeID) bool { return !slices.ContainsFunc(v.Answers[id].Hearings, overdue) })
}

// findLagging returns, for each node, the groups in which it is a voter and does not reach its leader's position in time.
func (v View) findLagging(ctx context.Context, nodes Nodes) map[ring.NodeID][]int {
	lagging, targets := map[ring.NodeID][]int{}, map[int]raft.Index{}
	for _, p := range slices.Sorted(slices.Values(v.GroupsWhere(func(p int) bool { return !v.Spare(p) }))) {
		leader, led := v.Answers[v.Leader(p)].Replica(p)
		if !led {
			continue
		}
		targets[p] = leader.Raft.Delivered
		for _, id := range v.Holders(p) {
			c := leader.Raft.Configuration
			if v.Answers[id].Recovered && (c.Votes(raft.ID(id)) || (v.Owns(id, p) && !v.isLeaving(id, p))) {
				lagging[id] = append(lagging[id], p)
			}
		}
	}
	later := maps.Clone(v.Answers)
	askUntilSettled(ctx, nodes, catchUpTime, later, func() []ring.NodeID {
		for id, groups := range lagging { // any order: the result is sorted
			lagging[id] = slices.DeleteFunc(groups, func(p int) bool {
				s, running := later[id].Replica(p)
				saved := s.Raft.Durable >= min(s.Raft.Last, targets[p])
				return (running && saved && s.Raft.Delivered >= targets[p]) || (!running && v.isLeaving(id, p))
			})
		}
		maps.DeleteFunc(lagging, func(_ ring.NodeID, groups []int) bool { return len(groups) == 0 })
		return slices.Sorted(maps.Keys(lagging))
	})
	return lagging
}

// isLeaving reports whether a move is taking the group p away from a node.
func (v View) isLeaving(id ring.NodeID, p int) bool {
	move, moves := v.Move(p)
	return moves && !slices.Contains(move.To, id)
}

// lags reports whether [Examine] has found that the replica of the group p on a node does not keep up.
func (v View) lags(id ring.NodeID, p int) bool {
	_, found := slices.BinarySearch(v.lagging[id], p)
	return found
}

// Lag returns how many of the entries that the leader of the group p has committed are not applied on a node.
func (v View) Lag(id ring.NodeID, p int) raft.Index {
	leader, _ := v.Answers[v.Leader(p)].Replica(p)
	s, _ := v.Answers[id].Replica(p)
	return leader.Raft.Commit - min(s.Raft.Delivered, leader.Raft.Commit)
}

// lagFinding describes the lagging replicas of a node. Replicas with a finding of their own are left out.
func (v View) lagFinding(id ring.NodeID) []finding {
	var groups []int
	var lag raft.Index
	for _, p := range v.lagging[id] {
		if s, _ := v.Answers[id].Replica(p); s.Stopped == "" && !s.Raft.Damaged {
			groups, lag = append(groups, p), max(lag, v.Lag(id, p))
		}
	}
	if len(groups) == 0 {
		return nil
	}
	distance := fmt.Sprintf("up to %d log entries behind", lag)
	switch lag {
	case 0:
		distance = "with log entries that its disk has not saved"
	case 1:
		distance = "1 log entry behind"
	}
	return []finding{{
		cause: fmt.Sprintf("node %d is lagging in %s, %s", id, GroupNames(groups), distance), remedy: "stop no other node until it has caught up",
		outlook: "it catches up by itself, unless its disk, CPU or link is too slow",
		action:  awaitCheck,
		nodes:   []ring.NodeID{id}, impairs: true, explainedBy: []ring.NodeID{id}, kind: "lagging",
	}}
}

// isUnreachable reports whether a member gives no answer, although a node that answers is receiving its heartbeats.
func (v View) isUnreachable(id ring.NodeID) bool {
	if _, answered := v.Answers[id]; answered {
		return false
	}
	for _, answer := range v.Answers { // any order: one node that hears it is enough
		if h, known := hearingOf(answer, id); known && !h.Silent && !h.Overdue {
			return true
		}
	}
	return false
}

// unreachable returns the members that are running, and cannot be reached from here.
func (v View) unreachable() []ring.NodeID {
	return slices.DeleteFunc(MemberIDs(v.Map), func(id ring.NodeID) bool { return !v.isUnreachable(id) })
}

// maxAddresses is how many unreachable addresses a warning lists.
const maxAddresses = 4

// reachFinding describes the members that are running but cannot be reached from this machine.
func (v View) reachFinding() (f finding, found bool) {
	ids := v.unreachable()
	if len(v.Answers) == 0 {
		ids = MemberIDs(v.Map)
	}
	if len(ids) == 0 {
		return f, false
	}
	var addresses []string
	for _, id := range ids[:min(len(ids), maxAddresses)] {
		m, _ := v.Member(id)
		addresses = append(addresses, m.Address)
	}
	if len(ids) > maxAddresses {
		addresses = append(addresses, "...")
	}
	subject := "no node answers, so either all nodes have stopped or their advertised addresses are"
	switch {
	case len(v.Answers) == 0:
	case len(ids) == 1:
		subject = Numbered("node", ids) + " is running, but its advertised address is"
	default:
		subject = Numbered("node", ids) + " are running, but their advertised addresses are"
	}
	return finding{
		cause:  fmt.Sprintf("%s unreachable from here (%s)", subject, strings.Join(addresses, ", ")),
		remedy: "check from a host that can reach all nodes, or correct --advertise",
		effect: "applications on this machine may not reach these addresses either", nodes: ids, explainedBy: ids,
	}, true
}

// reportedLeader is [View.Leader], or else the unreachable node that the replicas of the group p follow.
func (v View) reportedLeader(p int) ring.NodeID {
	leader := v.Leader(p)
	for _, id := range v.Holders(p) {
		if s, _ := v.Answers[id].Replica(p); leader == 0 && s.Raft.Leader != raft.None && v.isUnreachable(ring.NodeID(s.Raft.Leader)) {
			leader = ring.NodeID(s.Raft.Leader)
		}
	}
	return leader
}

// lacksLeader reports whether the group p is known to have no leader. That is unknown if no replica can be reached.
func (v View) lacksLeader(p int) bool {
	if v.reportedLeader(p) != 0 || len(v.Answers) == 0 {
		return false
	}
	answers := func(id ring.NodeID) bool { return v.Answers[id].Recovered }
	return slices.ContainsFunc(v.Holders(p), answers) || !slices.ContainsFunc(v.Holders(p), v.isUnreachable)
}

// Hazards lists why a stop of one node could stop the cluster although the other nodes are up: faulty links and lagging
// replicas. Only a view from [Examine] has lagging replicas.
func (v View) Hazards() []string {
	return warningsOf(append(linkFindings(v.links()), v.lagFindings()...))
}

func (v View) lagFindings() (list []finding) {
	for _, m := range v.Members {
		list = append(list, v.lagFinding(m.ID)...)
	}
	return list
}

// HazardsOf lists the hazards that a node causes. A faulty link counts against the end that has more faulty links, or
// against both ends if they have equally many.
func (v View) HazardsOf(id ring.NodeID) []string {
	faulty := slices.DeleteFunc(v.links(), func(l Link) bool { return !l.Faulty() })
	counts := map[ring.NodeID]int{}
	for _, l := range faulty {
		counts[l.From]++
		counts[l.To]++
	}
	list := linkFindings(slices.DeleteFunc(faulty, func(l Link) bool {
		return (l.From != id && l.To != id) || max(counts[l.From], counts[l.To]) > counts[id]
	}))
	return warningsOf(append(list, v.lagFinding(id)...))
}
