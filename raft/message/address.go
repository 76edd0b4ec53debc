package message

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// A ReturnAddress says where the responses to a [Request] go.
type ReturnAddress struct {
	// Ref is the sender of the request: the client, or the actor that relayed the request.
	Ref actors.Ref
	// ID is the request's ID.
	ID uint64
	// RelayedFor is the client of a relayed request, and otherwise nil.
	RelayedFor *actors.Ref
	// PieceBytes is [Request.PieceBytes].
	PieceBytes int
}

// ReturnAddressOf returns the return address of a request that was received from an actor.
func ReturnAddressOf(from actors.Ref, q *Request) ReturnAddress {
	return ReturnAddress{Ref: from, ID: q.ID, RelayedFor: q.Client, PieceBytes: q.PieceBytes}
}

// Origin returns the client, whether or not its request was relayed.
func (a ReturnAddress) Origin() actors.Ref {
	if a.RelayedFor != nil {
		return *a.RelayedFor
	}
	return a.Ref
}

// Send sets the ID and the Client of a response, and sends it.
func (a ReturnAddress) Send(ctx actors.Context, r Response) {
	r.ID, r.Client = a.ID, a.RelayedFor
	ctx.Send(a.Ref, r)
}

// SendWorking sends a [Working] notice, unless the client is so old that it would treat the notice as a failure.
func (a ReturnAddress) SendWorking(ctx actors.Context, leader raft.ID) {
	if a.PieceBytes > 0 {
		a.Send(ctx, Response{Outcome: Working, Leader: leader})
	}
}

// Relay passes a request to the actor with the caller's name on the leader's node, and reports whether it did. It does
// so only if the request has [Request.Relay] set and another node leads. A request is relayed at most once, because two
// nodes that each believe that the other is the leader would pass it back and forth forever.
//
// The relaying actor remembers neither the request nor its responses, so to the client it is only a slower network.
func Relay(ctx actors.Context, from actors.Ref, q *Request, leader raft.ID) bool {
	if !q.Relay || q.Client != nil || leader == raft.None {
		return false
	}
	self := ctx.Self()
	if actors.NodeID(leader) == self.Node {
		return false
	}
	relayed := *q
	relayed.Relay, relayed.Client = false, new(from)
	ctx.Send(actors.Ref{Node: actors.NodeID(leader), Name: self.Name}, relayed)
	return true
}

// RelayResponse passes the leader's response to a relayed request back to its client. It reports false if the sender is
// not the caller's counterpart on a node. A response that names no client, as from an earlier release, is dropped.
func RelayResponse(ctx actors.Context, from actors.Ref, r Response) bool {
	if from.Node.IsClient() || from.Name != ctx.Self().Name {
		return false
	}
	if to := r.Client; to != nil {
		r.Client = nil
		ctx.Send(*to, r)
	}
	return true
}
