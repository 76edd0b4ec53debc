package admin

import (
	"context"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A bug usually stops the replicas of a group on several nodes, and leaves the remaining replicas without a leader. All these
// nodes are unready, but they must pass /servez, or a load balancer would take the healthy partitions away too.
//
// A node that alone has stopped replicas does fail /servez. The other nodes can serve its clients, and Kubernetes must not
// evict one of them.

// probeWait is how long a probe waits for a new observation before it uses the previous one. Probes time out after a second.
const probeWait = 300 * time.Millisecond

// sharesFailure reports whether a node is unready only because of stopped replicas that affect other nodes too.
func (m *Monitor) sharesFailure(ctx context.Context, s *State) bool {
	if len(s.unreadyGroups) == 0 {
		return false
	}
	var leaderless []int
	for _, p := range s.unreadyGroups {
		switch r, _ := s.Replica(p); {
		case r.Stopped == message.Restoring:
			return false
		case r.Stopped != "":
		case r.Raft.Leader == raft.None:
			leaderless = append(leaderless, p)
		default:
			return false
		}
	}
	v := m.Cluster(ctx).View
	halted := haltedGroups(v)
	if slices.ContainsFunc(leaderless, func(p int) bool { return !slices.Contains(halted, p) }) {
		return false
	}
	return len(halted) > 0 || !hasStoppedAlone(v, ring.NodeID(s.ID))
}

// hasStoppedAlone reports whether self is the only node with stopped replicas. A view from before the stop does not show that.
func hasStoppedAlone(v status.View, self ring.NodeID) bool {
	var nodes []ring.NodeID
	for p := range v.Groups() {
		nodes = append(nodes, v.StoppedOn(p)...)
	}
	return slices.Equal(slices.Compact(nodes), []ring.NodeID{self})
}
