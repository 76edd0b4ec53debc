package node

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/ring"
)

// Leave notifies the node that it is going to be stopped. An actor of the same process sends it, once. The node
// transfers the leadership of its groups, so that no client has to wait for an election timeout, and answers with
// [Left].
type Leave struct{}

// Left reports that the node no longer leads any group, or that its time to hand over is up.
type Left struct {
	// Moved counts the partitions that it led and other nodes lead now.
	Moved int
	// Kept counts the partitions for which it found no successor.
	Kept int
	// KeptDirectory reports that it found no successor in the directory group.
	KeptDirectory bool
}

// leaveElections is how long a node tries to hand over, in election timeouts: one
// attempt may fail because its successor does not answer.
const leaveElections = 2

// retryHandOver fires every heartbeat interval while a node is leaving.
type retryHandOver struct{}

// A handover is the state of a node that is leaving.
type handover struct {
	asker actors.Ref
	until time.Duration
	led   []raft.GroupID // groups that this node leads, or led last
	// done holds the groups that this node led and is finished with: true if another node leads the group now, false if
	// this node can find no successor. It is not a counter, because the node may regain a leadership and transfer it
	// again.
	done     map[raft.GroupID]bool
	answered bool
}

func (n *Node) leave(ctx actors.Context, asker actors.Ref) {
	n.handover = &handover{asker: asker, until: ctx.Now() + leaveElections*n.config.Raft.ElectionTimeout, done: map[raft.GroupID]bool{}}
	for _, p := range n.peers {
		if n.leads(wire.Partition(p.group)) {
			n.handover.led = append(n.handover.led, p.group)
		}
	}
	n.handOver(ctx)
}

// leads reports whether this node leads partition p, or the directory group.
func (n *Node) leads(p int) bool {
	if p == ring.Directory {
		return n.directory.leads
	}
	return n.leaders[p] == ring.NodeID(n.self)
}

// handOver asks each replica that still leads to transfer its leadership. It repeats this, because a transfer may fail
// and a replica may be elected meanwhile.
func (n *Node) handOver(ctx actors.Context) {
	f := n.handover
	if len(f.led) == 0 || ctx.Now() >= f.until {
		f.answer(ctx)
	}
	if f.answered {
		return
	}
	lastResorts := n.lastResorts()
	for _, g := range f.led {
		if len(lastResorts) > 0 {
			ctx.Send(n.local(message.PeerName(g)), lastResorts)
		}
		ctx.Send(n.local(message.PeerName(g)), message.TransferRequest{ID: uint64(g)})
	}
	ctx.After(n.config.Raft.HeartbeatInterval, retryHandOver{})
}

// lastResorts returns the members that should take over only if no other member can. A node that stops or withdraws cannot wait
// for their statuses, so its heartbeats show which members are unreliable.
func (n *Node) lastResorts() (list peer.LastResorts) {
	for _, m := range n.config.Map.Members {
		isFit := survey.FitnessByMap(m) == survey.Fit && !slices.Contains(n.withdrawn, actors.NodeID(m.ID))
		if !isFit || slices.Contains(n.distant, m.ID) {
			list = append(list, raft.ID(m.ID))
		}
	}
	return list
}

// answer sends [Left] to the asker, at most once.
func (f *handover) answer(ctx actors.Context) {
	if !f.answered {
		switch {
		case len(f.led) > 0:
			ctx.Mark(markKept)
		case f.count(true) > 0:
			ctx.Mark(markHandedOver)
		}
		f.answered = true
		for _, g := range f.led {
			f.done[g] = false
		}
		moved, led := f.done[wire.DirectoryGroup]
		ctx.Send(f.asker, Left{Moved: f.count(true), Kept: f.count(false), KeptDirectory: led && !moved})
	}
}

// leaderChanged records a leader change while this node is leaving. A group without a leader does not count as handed
// over, because this node may have to vote for the next one.
func (f *handover) leaderChanged(ctx actors.Context, m peer.LeaderInfo) {
	i := slices.Index(f.led, m.Group)
	switch self := raft.ID(ctx.Self().Node); {
	case m.Leader == self && i < 0:
		ctx.Mark(markLedMeanwhile)
		f.led = append(f.led, m.Group)
		delete(f.done, m.Group)
	case m.Leader != self && m.Leader != raft.None && i >= 0:
		f.settle(ctx, i, true)
	}
}

// transferRefused handles the response of a local peer that was asked to hand over.
func (n *Node) transferRefused(ctx actors.Context, from actors.Ref, r message.Response) {
	f, g := n.handover, raft.GroupID(r.ID)
	if f == nil || from != n.local(message.PeerName(g)) || r.Outcome != message.Refused {
		return
	}
	if i := slices.Index(f.led, g); i >= 0 {
		f.settle(ctx, i, false)
	}
}

// count returns the number of partitions that were moved, or that were kept if moved is false.
func (f *handover) count(moved bool) (n int) {
	for g, m := range f.done { // any order: they are counted
		if m == moved && g != wire.DirectoryGroup {
			n++
		}
	}
	return n
}

// settle finishes with the group f.led[i], because another node leads it now or no other node can.
func (f *handover) settle(ctx actors.Context, i int, moved bool) {
	f.done[f.led[i]] = moved
	f.led = slices.Delete(f.led, i, i+1)
	if len(f.led) == 0 {
		f.answer(ctx)
	}
}
