package node

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A new cluster raises its feature level without waiting for initial members that have never started. Such a member may
// arrive later with an older binary, which would misread the logs. It cannot start a replica until other initial
// members have recorded its disk (disks.go), and they refuse to do so once their map has a feature level that its
// binary lacks.
//
// The member could still be rolled back to an old binary after its admission, but before it has stored the cluster map. A
// process that starts at the first feature level therefore applies entries only from nodes that have admitted that very process.
// Earlier releases lack this rule.

// maxRaiseWait limits how long a node reports that the first feature level is being raised. An obstacle that
// only the controller can see must not keep the node unready.
const maxRaiseWait = 30 * time.Second

// level returns the highest feature level that the sender's binary supports. Older releases do not send it.
func (b Heartbeat) level() uint64 {
	switch {
	case b.Level > 0:
		return b.Level
	case b.Epoch > 0:
		return store.TypesLevel
	}
	return store.FirstLevel
}

// ownLevel returns the feature level that this node records for itself: none if its map has no directory group.
func (h *heartbeats) ownLevel() uint64 {
	if !h.cluster.Elastic() {
		return 0
	}
	return h.maxLevel
}

// admitsRelease records the feature level of a member's binary, and reports whether that binary may take part
// in the cluster.
func (h *heartbeats) admitsRelease(ctx actors.Context, m *member, b Heartbeat) bool {
	changed := m.level != b.level()
	m.level = b.level()
	if !h.cluster.Elastic() || m.level >= h.cluster.Level {
		return true
	}
	if changed {
		ctx.Log().Error("refused a member whose release is too old for this cluster: upgrade it",
			"member", m.id, "member_level", m.level, "cluster_level", h.cluster.Level)
	}
	return false
}

// neverMet reports whether this node can attest that it has never recorded the disk of another initial member.
// A node that joined under an older release attests nothing, so its cluster can be rolled back until every
// member is upgraded.
func (h *heartbeats) neverMet(id actors.NodeID) bool {
	other, _ := h.cluster.Member(ring.NodeID(id))
	_, met := h.disks.met[id]
	canAttest := h.disks.joinedLevel > 0 && !h.disks.incomplete && h.isFounder()
	recorded := met || h.isNoting(id)
	return canAttest && other.Nonce == 0 && !recorded
}

// levelBlocked reports whether an initial member keeps the cluster at the first feature level. That is a member that
// has started before, and is now silent or runs a release below [store.TypesLevel].
func (h *heartbeats) levelBlocked() bool {
	return slices.ContainsFunc(h.members, func(m member) bool {
		other, _ := h.cluster.Member(ring.NodeID(m.id))
		return other.Nonce == 0 && !h.neverMet(m.id) && (m.hearing.Silent || m.level < store.TypesLevel)
	})
}

// reportUpgraded reports to the owner which members do not delay the start of the directory group: members whose
// release supports that group, and members that have never started.
func (h *heartbeats) reportUpgraded(ctx actors.Context) {
	if !h.cluster.Elastic() || h.cluster.Bootstrapped() {
		return
	}
	var all upgraded
	for _, m := range h.members {
		if m.upgraded || h.neverMet(m.id) {
			all = append(all, ring.NodeID(m.id))
		}
	}
	if !slices.Equal(all, h.upgraded) {
		h.upgraded = all
		ctx.Send(h.owner, all)
	}
}

// raising reports whether the cluster is about to leave the first feature level, so that this node will soon
// accept all commands and enforce memory limits.
func (n *Node) raising(now time.Duration, replicas []message.Status) bool {
	if !n.config.Map.Elastic() || now-n.joinedAt > maxRaiseWait || n.poll.heard == nil || n.poll.heard.levelBlocked {
		return false
	}
	return n.config.Map.Level == store.FirstLevel || slices.ContainsFunc(replicas, func(s message.Status) bool {
		initial := wire.Partition(s.Group) < n.config.Map.InitialPartitions()
		return initial && s.Summary.Level == 0 && s.Stopped == "" && s.Raft.Configuration.Votes(raft.ID(n.self))
	})
}
