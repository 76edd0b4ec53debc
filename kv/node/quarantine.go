package node

import (
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// suspectReplicas holds what earlier processes have recorded about replicas whose data may be wrong.
type suspectReplicas struct {
	reasons   map[raft.GroupID]peer.Quarantine
	opponents map[raft.GroupID][]raft.ID // until the group's peer has started
}

func readQuarantined(files FileReader) suspectReplicas {
	if files == nil {
		return suspectReplicas{}
	}
	names, _ := files.List() // the snapshot manager halts a node whose disk cannot be listed
	return suspectReplicas{peer.QuarantinedIn(names), peer.OpponentsIn(names)}
}

// withholdSnapshots must directly follow the start of the snapshot manager, which answers other nodes before any peer runs.
func (n *Node) withholdSnapshots(ctx actors.Context) {
	var groups []raft.GroupID
	for g := range n.quarantined.reasons { // any order: sorted below
		groups = append(groups, g)
	}
	slices.Sort(groups)
	for _, g := range groups {
		ctx.Send(n.local(snapshot.Name), snapshot.Withhold{Group: g})
	}
}

// peerErased replaces a stopped replica that has deleted its data by a damaged replica, which the others repair.
func (n *Node) peerErased(ctx actors.Context, from actors.Ref, m peer.Erased) {
	if !n.stopPeer(ctx, from, m.Group) {
		return
	}
	delete(n.quarantined.reasons, m.Group)
	n.spawn(ctx, m.Group, m.State)
	n.checkMemory(ctx)
	ctx.Send(from, message.StatusRequest{}) // a running status poll may have asked the old peer
}
