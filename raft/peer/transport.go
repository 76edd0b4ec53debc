package peer

import (
	"math/bits"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// An outbox holds back the messages to replicas on unmet nodes: see [Config.Unmet].
type outbox struct {
	members, unmet []actors.NodeID // as in [Config]
	held           []heldMessage
}

// isMet reports whether messages may be sent to the replica on a node.
func isMet(node actors.NodeID, members, unmet []actors.NodeID) bool {
	_, member := slices.BinarySearch(members, node)
	return (member || members == nil) && !slices.Contains(unmet, node)
}

// A Gate says whose requests the only voter of a group serves. Such a replica leads without meeting anybody, even on an
// older copy of its disk. Another node must therefore meet this process before its clients may rely on it. The fields are
// as in [Config], and the zero value admits all nodes.
type Gate struct{ Members, Unmet []actors.NodeID }

// Admits reports whether the node self may serve a request from a node or client.
func (g Gate) Admits(self, from actors.NodeID) bool {
	return from.IsClient() || from == 0 || from == self || isMet(from, g.Members, g.Unmet)
}

// admits reports whether a request may be served, as far as its sender is concerned.
func (p *Peer) admits(ctx actors.Context, from actors.Ref) bool {
	isOnlyVoter := len(p.status.Configuration.Voters) == 1
	return !isOnlyVoter || !p.config.Gated || Gate{p.outbox.members, p.outbox.unmet}.Admits(ctx.Self().Node, from.Node)
}

// A heldMessage waits until its receiver is met. It is dropped when the replica sends or receives another message or
// changes its role, because it may then be outdated. Only refusals are kept longer.
type heldMessage struct {
	message raft.Message
	since   time.Duration
}

// receiveRaft adds another replica's message to the input, unless no replica can have sent it.
func (p *Peer) receiveRaft(ctx actors.Context, from actors.Ref, m raft.Message) {
	if from != p.address(ctx, m.From) || m.To != p.config.Raft.ID || tooLarge(m) {
		p.ignore(ctx, from, m)
		return
	}
	commits := m.Commit > 0 || m.Kind == raft.OfferSnapshot
	if p.config.LevelUnknown && commits && !isMet(from.Node, p.outbox.members, p.outbox.unmet) {
		return // the leader repeats it
	}
	if len(m.Entries) > 0 && !p.hasState() {
		return // the log must not overtake the snapshot that is being loaded
	}
	p.dropOutdated()
	p.notices.noteAccepted(&m)
	m.Entries = detachShort(m.Entries, p.config.Raft.LongEntryBytes)
	p.input.Messages = append(p.input.Messages, m)
}

// address returns the address of a replica of this group.
func (p *Peer) address(ctx actors.Context, id raft.ID) actors.Ref {
	return actors.Ref{Node: actors.NodeID(id), Name: ctx.Self().Name}
}

// tooLarge reports whether m holds an entry that no peer would have proposed and that the journal would not accept.
func tooLarge(m raft.Message) bool {
	for _, e := range m.Entries {
		if len(e.Data) > MaxBodyBytes {
			return true
		}
	}
	return false
}

// ignore counts a message that no replica of this group can have sent. Such messages tend to come in bursts, so only
// the 1st, 2nd, 4th, 8th and so on are logged.
func (p *Peer) ignore(ctx actors.Context, from actors.Ref, m actors.Message) {
	p.ignored++
	if bits.OnesCount64(p.ignored) == 1 {
		ctx.Log().Warn("ignored a message that did not come from a replica of this group",
			"from", from, "message", m, "ignored", p.ignored)
	}
}

// send sends messages to other replicas of the group, and holds back the messages to unmet nodes.
func (p *Peer) send(ctx actors.Context, messages []raft.Message) {
	if len(messages) > 0 {
		p.dropOutdated()
	}
	for i := range messages {
		if !p.loadBeforeSending(ctx, &messages[i]) {
			p.transmit(ctx, &messages[i])
		}
	}
}

// transmit sends a message whose entries have their data.
func (p *Peer) transmit(ctx actors.Context, m *raft.Message) {
	if m.Kind == raft.OfferSnapshot {
		m.SnapshotKiB = uint32(p.snapshots.newestBytes >> 10)
	}
	if m.Kind == raft.OfferSnapshot || len(m.Entries) > 0 {
		m.Needed = p.hasStoppedCommitting() && slices.Contains(p.status.Configuration.Voters, m.To)
	}
	if p.holdBack(ctx, m) {
		return
	}
	ctx.Send(p.address(ctx, m.To), *m)
	p.trackEntries(ctx, m)
}

// holdBack reports whether m must not be sent yet, and keeps it for later. Entries are not
// kept: the leader sends them again once their receiver answers.
func (p *Peer) holdBack(ctx actors.Context, m *raft.Message) bool {
	if isMet(actors.NodeID(m.To), p.outbox.members, p.outbox.unmet) {
		return false
	}
	if len(m.Entries) == 0 {
		p.outbox.held = slices.DeleteFunc(p.outbox.held, func(h heldMessage) bool {
			return h.message.To == m.To && h.message.Kind == m.Kind
		})
		p.outbox.held = append(p.outbox.held, heldMessage{*m, ctx.Now()})
	}
	return true
}

// dropOutdated drops the held messages that may be outdated, now that the replica has sent or received another message
// or changed its role. The role matters because a leader that loses its majority steps down without a message. A
// refusal stays valid.
func (p *Peer) dropOutdated() {
	if len(p.outbox.held) == 0 {
		return
	}
	p.outbox.held = slices.DeleteFunc(p.outbox.held, func(h heldMessage) bool {
		switch h.message.Kind {
		case raft.RefusePreVote, raft.RefuseVote, raft.Outdated:
			return false
		}
		return true
	})
}

// sendToMetNodes sends the held messages for nodes that are now met, unless they are older than an election timeout.
// A node that starts thus need not wait for the next round of messages.
func (p *Peer) sendToMetNodes(ctx actors.Context, unmet []actors.NodeID) {
	p.outbox.unmet = unmet
	p.outbox.held = slices.DeleteFunc(p.outbox.held, func(h heldMessage) bool {
		if !isMet(actors.NodeID(h.message.To), p.outbox.members, unmet) {
			return false
		}
		if p.running() && ctx.Now()-h.since < p.config.Raft.ElectionTimeout {
			ctx.Send(p.address(ctx, h.message.To), h.message)
		}
		return true
	})
}
