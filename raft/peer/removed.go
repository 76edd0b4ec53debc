package peer

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
)

// Removed reports to a peer's owner, once, that the replica was removed from its group and that the tombstone is
// durable. The owner removes the snapshots, stops the peer, and starts a [RemovedReplica] under its name.
type Removed struct {
	Group     raft.GroupID
	Tombstone raft.Tombstone
}

// ReAdded reports to the owner of a [RemovedReplica], once, that the replica is a member of its group again. The owner
// stops the RemovedReplica and starts a peer with State under its name.
type ReAdded struct {
	Group raft.GroupID
	State raft.State
}

// removeReplica shuts down a replica that was removed from its group. Its log is deleted once its tombstone is durable.
// If the node crashes before that, the replica learns of its removal again.
func (p *Peer) removeReplica(ctx actors.Context, t raft.Tombstone) {
	if p.status.Last > 0 { // an empty replica has only learned that it is not a member
		ctx.Log().Info("replica has moved off this node; deleting the local copy", p.config.Label, "members", t.Configuration)
	}
	ctx.Mark(markRemoved)
	p.shutDown(ctx, "it was removed from its group")
	p.endDispute(ctx)
	p.tombstone = &t
	ctx.Send(p.config.Journal, journal.Remove{Group: p.config.Group, Tombstone: t})
}

// A RemovedReplicaConfig describes a [RemovedReplica].
type RemovedReplicaConfig struct {
	Group raft.GroupID
	// ID is the replica's ID, as in [raft.Config].
	ID        raft.ID
	Tombstone raft.Tombstone
	// Owner receives [ReAdded].
	Owner actors.Ref
	// Members and Unmet are as in [Config].
	Members, Unmet []actors.NodeID
}

// A RemovedReplica is the actor that replaces a peer whose replica was removed. It sends its tombstone to replicas that
// do not know yet that they were removed too. It also notices when its own replica is added to the group again. Create
// one with [NewRemovedReplica].
type RemovedReplica struct {
	config  RemovedReplicaConfig
	readded bool
}

// NewRemovedReplica returns the actor.
func NewRemovedReplica(c RemovedReplicaConfig) *RemovedReplica { return &RemovedReplica{config: c} }

// Receive handles one message.
func (r *RemovedReplica) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	switch m := m.(type) {
	case raft.Message:
		member := actors.Ref{Node: actors.NodeID(m.From), Name: ctx.Self().Name}
		met := isMet(from.Node, r.config.Members, r.config.Unmet)
		if from == member && m.To == r.config.ID && !r.readded && met {
			r.receiveRaft(ctx, from, m)
		}
	case MapChanged:
		r.config.Members, r.config.Unmet = m.Members, m.Unmet
	case NodeLiveness:
		r.config.Unmet = m.Unmet
	case message.Request:
		message.ReturnAddressOf(from, &m).Send(ctx, notLeader)
	case message.ChangeRequest:
		ctx.Send(from, message.Response{ID: m.ID, Outcome: message.NotLeader})
	case message.TransferRequest:
		ctx.Send(from, message.Response{ID: m.ID, Outcome: message.NotLeader})
	}
}

func (r *RemovedReplica) receiveRaft(ctx actors.Context, from actors.Ref, m raft.Message) {
	t := r.config.Tombstone
	if s, again := t.Rejoin(r.config.ID, m); again {
		ctx.Mark(markReAdded)
		r.readded = true
		ctx.Send(r.config.Owner, ReAdded{Group: r.config.Group, State: s})
		return
	}
	if answer, ok := t.Answer(r.config.ID, m); ok {
		ctx.Send(from, answer)
	}
}
