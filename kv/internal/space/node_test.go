package space

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// The timing of a node, as in production.
const (
	heartbeatInterval = 100 * time.Millisecond
	electionTimeout   = time.Second
)

// A node is the root actor of a model's node. Like kv/node, it passes reports to its planner and carries out the plans.
type node struct {
	model  *model
	id     actors.NodeID
	volume *volume
	groups []raft.GroupID

	planner *Planner                 // nil while the node is down
	sent    Plan                     // the plan that the other actors know
	heard   [nodes + 1]Capacity      // the last report of each other node
	heardAt [nodes + 1]time.Duration // when that report arrived

	// These fields are for the checks, and survive a crash.
	applied   []raft.Index   // the highest index that the node has applied, by group
	requested []peer.Purpose // of the last request, by group
	warned    bool
	// excused says that the node may lack the space to compact, for one of the reasons that the manual lists as limits.
	excused bool
}

// The timers of a node.
type (
	tickDue      struct{}
	heartbeatDue struct{}
)

func (n *node) ref(name string) actors.Ref { return actors.Ref{Node: n.id, Name: name} }

func (n *node) start() {
	m := n.model
	n.planner = New(Config{Self: n.id, Partitions: len(m.partitions), PieceBytes: m.pieceBytes})
	n.planner.SetMembers([]actors.NodeID{1, 2, 3})
	n.sent = Plan{}
	for _, other := range m.nodes { // a node meets the others before it starts its replicas
		if other != n && other.planner != nil {
			n.heard[other.id], n.heardAt[other.id] = other.sent.Capacity, m.now
			n.planner.ReportMember(other.id, other.sent.Capacity)
		}
	}
	owner := m.spawn(n.ref(wire.Name), n)
	m.spawn(n.ref(journal.Name), &sizedJournal{volume: n.volume, owner: owner.self})
	manager := m.spawn(n.ref(snapshot.Name), snapshot.New(snapshot.Config{Owner: owner.self}))
	manager.disk = &disk{volume: n.volume, manager: manager}
	n.carryOut(owner, n.planner.Tick(m.now, n.volume.Space()))
	for _, g := range n.groups {
		replica := m.spawn(n.ref(message.PeerName(g)), peer.New(n.peerConfig(g)))
		owner.Send(replica.self, n.sent.Limits)
		n.planner.AddReplica(g)
	}
	n.planner.Recovered()
}

func (n *node) crash() {
	n.model.stop(n.id)
	n.volume.crash()
	n.planner = nil
}

func (n *node) peerConfig(g raft.GroupID) peer.Config {
	m, p := n.model, n.model.partition(g)
	state := n.volume.states[g]
	state.Entries = slices.Clone(state.Entries)
	onApply := func(i raft.Index, bytes int) {
		n.applied[g] = max(n.applied[g], i)
		if int(i) == len(p.sizes) {
			p.sizes = append(p.sizes, bytes)
		}
	}
	return peer.Config{
		Group: g,
		Raft: raft.Config{
			ID: raft.ID(n.id), Voters: p.voters, Preferred: p.preferred == n.id, FastFailover: true,
			ElectionTimeout: electionTimeout, HeartbeatInterval: heartbeatInterval,
			BatchBytes: 1 << 20, InflightMessages: 64, InflightBytes: 16 << 20, UncommittedBytes: 64 << 20,
			TrailingBytes: 4 << 20 / len(m.partitions),
		},
		State: state, Machine: &machine{commands: &m.commands, onApply: onApply},
		Journal: n.ref(journal.Name), Snapshots: n.ref(snapshot.Name), Owner: n.ref(wire.Name),
		MaxPending: 1 << 14, SnapshotBytes: m.snapshotBytes, PieceBytes: m.pieceBytes,
	}
}

func (n *node) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	now, volume := ctx.Now(), n.volume.Space()
	switch m := m.(type) {
	case actors.Started:
		ctx.After(n.model.upTo(TickInterval), tickDue{})
		ctx.After(n.model.upTo(heartbeatInterval), heartbeatDue{})
		return
	case tickDue:
		n.carryOut(ctx, n.planner.Tick(now, volume))
		ctx.After(TickInterval, m)
		return
	case heartbeatDue:
		n.sendCapacity(ctx)
		n.forgetSilentNodes(now)
		ctx.After(heartbeatInterval, m)
		return
	case peer.LeaderInfo:
		if m.Leader == raft.ID(n.id) {
			n.model.partition(m.Group).leader = n.id
		}
		return
	case peer.DiskUse:
		if due := n.planner.ReportReplica(now, volume, m); !due {
			return
		}
	case Capacity:
		n.heardAt[from.Node] = now
		if m == n.heard[from.Node] {
			return
		}
		n.heard[from.Node] = m
		n.planner.ReportMember(from.Node, m)
	case journal.Size:
		n.planner.ReportJournal(now, m)
	case snapshot.Transfers:
		n.planner.ReportTransfers(m)
	case peer.SpaceRequest:
		n.requested[m.Group] = m.For
		n.planner.Request(now, m)
	default:
		return
	}
	n.carryOut(ctx, n.planner.Plan(now, volume))
}

func (n *node) carryOut(ctx actors.Context, plan *Plan) {
	old := n.sent
	n.sent = *plan
	// Good news waits for the next heartbeat.
	c, before := plan.Capacity, old.Capacity
	stateChanged := c.State != before.State || c.DeletionsOnly != before.DeletionsOnly
	if stateChanged || c.Credit < before.Credit || (c.Reclaiming && !before.Reclaiming) {
		n.sendCapacity(ctx)
	}
	n.volume.Reserve(plan.Reserve)
	if plan.KeepFree != old.KeepFree {
		ctx.Send(n.ref(snapshot.Name), plan.KeepFree)
	}
	for _, g := range plan.Snapshots {
		ctx.Send(n.ref(message.PeerName(g)), journal.Compact{Group: g})
	}
	if plan.Renew {
		ctx.Send(n.ref(journal.Name), journal.Renew{})
	}
	if l := plan.Limits; !l.Equal(old.Limits) {
		for _, g := range n.groups {
			ctx.Send(n.ref(message.PeerName(g)), l)
		}
	}
	for _, a := range plan.Answers {
		// A follower must store what its group cannot do without. The entries may take their length in the journal, in a
		// snapshot, and in that snapshot's successor.
		if a.Granted && n.requested[a.Group] == peer.Essential && 3*int(n.planner.ledger.pending) > n.leftAfterCompaction() {
			n.excused = true
		}
		ctx.Send(n.ref(message.PeerName(a.Group)), a.SpaceAnswer)
	}
}

func (n *node) sendCapacity(ctx actors.Context) {
	for _, other := range n.model.nodes {
		if other != n {
			ctx.Send(other.ref(wire.Name), n.sent.Capacity)
		}
	}
}

// forgetSilentNodes makes a node that is down count as having plenty of space.
func (n *node) forgetSilentNodes(now time.Duration) {
	for _, other := range n.model.nodes {
		if other != n && now-n.heardAt[other.id] > electionTimeout {
			n.heard[other.id] = Capacity{}
			n.planner.ReportMember(other.id, Capacity{})
		}
	}
}
