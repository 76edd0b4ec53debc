// Package detour carries requests to a replica through a node that holds no replica of its group.
//
// A follower relays requests to its leader: see [message.Relay]. That does not help a sender whose links to all working
// replicas of a group are cut. Such a sender names the replica in [message.Request.Target], and sends the request to the
// [Actor] of any other node. To the replica, the request looks as if a follower had relayed it, so the replica may run any
// release. A node without the actor drops the request.
package detour

import (
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// Name is the name of each node's [Actor].
const Name = "detour"

// An Actor passes requests to their targets, and the responses back. It has no state, so it is only a slower network.
type Actor struct{}

// Receive handles one message.
func (Actor) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	switch m := m.(type) {
	case message.Request:
		if to := m.Target; to != nil && m.Client == nil && isTarget(*to) {
			m.Target, m.Client, m.Relay = nil, &from, false
			ctx.Send(*to, m)
		}
	case message.Response:
		if to := m.Client; to != nil && isTarget(from) {
			m.Target, m.Client = &from, nil
			ctx.Send(*to, m)
		}
	}
}

// isTarget reports whether an actor is a replica or a coordinator. No other actor expects a client's request from a node.
func isTarget(r actors.Ref) bool {
	_, isReplica := message.GroupOf(r.Name)
	return r.Node != 0 && !r.Node.IsClient() && (isReplica || r.Name == wire.CoordinatorName)
}

// A Route leads to a replica or a coordinator.
type Route struct {
	To  actors.Ref
	Via actors.NodeID // zero for the direct route
}

// RouteOf returns the route on which a response has come from an actor.
func RouteOf(from actors.Ref, r *message.Response) Route {
	if r.Target == nil {
		return Route{To: from}
	}
	return Route{To: *r.Target, Via: from.Node}
}

// Send sends a request along the route.
func (r Route) Send(ctx actors.Context, q message.Request) {
	if r.Via == 0 {
		ctx.Send(r.To, q)
		return
	}
	q.Target = new(r.To)
	ctx.Send(actors.Ref{Node: r.Via, Name: Name}, q)
}

// Choose returns a random other member that is not one of a group's holders, or zero if there is none. A sender chooses
// again for each attempt, because it does not know which links work.
func Choose(ctx actors.Context, members []ring.Member, holders []ring.NodeID) actors.NodeID {
	var others []actors.NodeID
	for _, m := range members {
		if id := actors.NodeID(m.ID); !slices.Contains(holders, m.ID) && !m.Down && id != ctx.Self().Node {
			others = append(others, id)
		}
	}
	if len(others) == 0 {
		return 0
	}
	return others[ctx.Rand()%uint64(len(others))]
}

// AskHolders sends a read to all replicas of a partition or of [ring.Directory], on a detour if there is one.
func AskHolders(ctx actors.Context, m *ring.Map, partition int, q message.Request) {
	holders := m.Holders(partition)
	via := Choose(ctx, m.Members, holders)
	for _, id := range holders {
		to := actors.Ref{Node: actors.NodeID(id), Name: message.PeerName(wire.Group(partition))}
		if via != 0 && to.Node != ctx.Self().Node {
			Route{To: to, Via: via}.Send(ctx, q)
		}
	}
}
