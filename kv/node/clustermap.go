package node

import (
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/controller"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/ring"
)

// ErrRemoved is wrapped by the error with which a node halts when it is no longer a member.
var ErrRemoved = errors.New("removed from the cluster")

// RemovedError returns the error for a node that is no longer a member, with advice for the operator.
func RemovedError(id ring.NodeID) error {
	return fmt.Errorf("node %d was %w, and other nodes now hold its data. To reuse the machine, delete its data directory and start it "+
		"with --join", id, ErrRemoved)
}

// directoryState is what a node knows about its cluster's directory group.
type directoryState struct {
	// The directory group starts when every other member is upgraded or excused. Until then a node can be rolled back
	// to a release without a directory group.
	upgraded, excused []ring.NodeID
	leads             bool // the controller runs here
	waits             controller.Waits
	withheld          controller.Withheld
	backlog           wire.Backlog
	storedLevel       uint64 // the feature level of the newest map on disk
}

// adopt switches to the map m, from the directory group or from another node, if it is newer. A node that has not
// joined keeps its first map, because only the other initial members can confirm that it has not used another disk
// before.
func (n *Node) adopt(ctx actors.Context, m ring.Map) {
	old := n.config.Map
	bothElastic := old.Elastic() && m.Elastic()
	sameCluster := m.Cluster == old.Cluster && m.InitialPartitions() == old.InitialPartitions()
	if !bothElastic || !sameCluster || m.Epoch <= old.Epoch || len(m.Owners) < len(old.Owners) {
		return
	}
	if !n.mayServe(ctx, m) {
		return
	}
	if !n.joined {
		ctx.Send(n.local(heartbeatsName), mapSeen{m})
		return
	}
	n.config.Map, n.owners = m, m.Owners
	n.leaders = slices.Concat(n.leaders, make([]ring.NodeID, len(m.Owners)-len(n.leaders)))
	n.space.planner.SetPartitions(m.Span())
	if needsCoordinator(&m) {
		to := n.local(wire.CoordinatorName)
		ctx.Send(to, n.clusterMap(ctx, to))
	}
	n.informCoordinator(ctx)
	n.informGate(ctx)
	if n.config.OnMap != nil {
		n.config.OnMap(m)
	}
	if m.MasterEpoch != old.MasterEpoch || m.SentinelMaster != old.SentinelMaster {
		n.informWatcher(ctx)
	}
	logMembers(ctx, old, m)
	logResize(ctx, old, m)
	ctx.Send(n.local(mapWriterName), directory.State{Map: m, Users: n.config.Users})
	ctx.Send(n.local(heartbeatsName), m)
	if n.directory.leads {
		ctx.Send(n.local(controller.Name), m)
	}
	newMembers := n.updateMembers()
	n.updateGate(ctx)
	tell := func(g raft.GroupID) {
		movedTo, shares := n.movedTo(m, g), sharesJournal(m, g)
		if newMembers || shares != sharesJournal(old, g) || !slices.Equal(movedTo, n.movedTo(old, g)) {
			ctx.Send(n.local(message.PeerName(g)), peer.MapChanged{Members: n.members, Unmet: n.unmet, MovedTo: movedTo, SharesJournal: shares})
		}
	}
	for _, p := range n.peers {
		tell(p.group)
	}
	for _, g := range n.removed {
		tell(g)
	}
	n.hostByMap(ctx)
}

// mayServe halts the node if it must not run under the map m.
func (n *Node) mayServe(ctx actors.Context, m ring.Map) bool {
	mayHaveReplicas := len(n.peers) > 0 || !n.recovered // they might serve after a restart, unless the disk records the removal
	switch removed := m.WasRemoved(ring.NodeID(n.self)); {
	case removed && n.joined && (mayHaveReplicas || n.config.OnRemoved != nil):
		n.retire(ctx, RemovedError(ring.NodeID(n.self)))
	case removed:
		ctx.Halt(RemovedError(ring.NodeID(n.self)))
	case m.Level > n.config.MaxLevel:
		ctx.Halt(fmt.Errorf("node %v: the cluster is at feature level %d, but this binary supports only level %d: start the release that "+
			"the other nodes run", n.self, m.Level, n.config.MaxLevel))
	default:
		return true
	}
	return false
}

// logMembers logs how the members have changed between two maps.
func logMembers(ctx actors.Context, old, m ring.Map) {
	for _, member := range m.Members {
		before, known := old.Member(member.ID)
		if !known || before.State != member.State {
			ctx.Log().Info("member changed state", "member", member.ID, "state", member.State.String())
		}
		switch {
		case m.Dead(member) && !old.Dead(before):
			ctx.Log().Warn("member is dead: its grace period has expired", "member", member.ID)
		case member.Down && !before.Down:
			ctx.Log().Warn("member is down", "member", member.ID, "grace", m.Settings.Grace)
		case before.Down && !member.Down:
			ctx.Log().Info("member is up again", "member", member.ID)
		}
		switch {
		case member.LeftBehind && !before.LeftBehind:
			ctx.Log().Warn("member is left behind, because its disk stays full: the other nodes continue without it", "member", member.ID)
		case before.LeftBehind && !member.LeftBehind:
			ctx.Log().Info("member is no longer left behind", "member", member.ID)
		}
		switch {
		case member.SlowDisk && !before.SlowDisk:
			ctx.Log().Warn("member has a persistently slow disk: it leads only if no other node can", "member", member.ID)
		case before.SlowDisk && !member.SlowDisk:
			ctx.Log().Info("member no longer has a slow disk", "member", member.ID)
		}
	}
	for _, member := range old.Members {
		if m.WasRemoved(member.ID) {
			ctx.Log().Info("member was removed", "member", member.ID)
		}
	}
}

// updateMembers updates the member list from the map, and reports whether it has changed. A new member is unmet until
// it has recorded this node's current run.
func (n *Node) updateMembers() bool {
	var members, unmet []actors.NodeID
	for _, m := range n.config.Map.Members {
		id := actors.NodeID(m.ID)
		members = append(members, id)
		if id != n.self && (slices.Contains(n.unmet, id) || !slices.Contains(n.members, id)) {
			unmet = append(unmet, id)
		}
	}
	slices.Sort(members)
	changed := !slices.Equal(members, n.members)
	n.members, n.unmet = members, unmet
	n.silent = slices.DeleteFunc(n.silent, func(id actors.NodeID) bool { return !slices.Contains(members, id) })
	return changed
}

// movedTo returns the holders of a group according to the map m, unless this node is one of them.
func (n *Node) movedTo(m ring.Map, g raft.GroupID) []raft.ID {
	if !m.Bootstrapped() || !m.HasGroup(wire.Partition(g)) {
		return nil
	}
	holders := m.Holders(wire.Partition(g))
	if slices.Contains(holders, ring.NodeID(n.self)) {
		return nil
	}
	return raftIDs(holders)
}

func raftIDs(nodes []ring.NodeID) (ids []raft.ID) {
	for _, id := range nodes {
		ids = append(ids, raft.ID(id))
	}
	return ids
}

// hostByMap starts the missing replicas that the map assigns to this node. The map never stops a replica: a replica
// leaves when its group proves that it was removed.
//
// Once there is a directory group, every node starts a replica of it. On a node that is not a member of the group, that
// replica leaves a tombstone. Releases without stored maps and feature levels refuse a journal that contains the
// replica or its tombstone, which prevents an unsafe rollback. A node whose journal has lost records starts a replica
// of every group. It may have lost a tombstone, without which that group's snapshots would stay forever.
func (n *Node) hostByMap(ctx actors.Context) {
	m := n.config.Map
	if !n.recovered || !m.Elastic() {
		return
	}
	for p := range m.Groups() {
		holds := slices.Contains(m.Holders(p), ring.NodeID(n.self))
		if p == ring.Directory {
			holds = m.Bootstrapped() || (holds && n.allUpgraded())
		}
		if holds || (n.mayHaveLost(p) && m.Bootstrapped()) {
			n.host(ctx, wire.Group(p))
		}
	}
}

func (n *Node) allUpgraded() bool {
	ready := slices.Concat(n.directory.upgraded, n.directory.excused, []ring.NodeID{ring.NodeID(n.self)})
	return !slices.ContainsFunc(n.config.Map.Members, func(m ring.Member) bool { return !slices.Contains(ready, m.ID) })
}

// diskLevel returns the lowest feature level that a binary needs to start on this disk. It takes the status of the
// directory group's replica.
func (n *Node) diskLevel(replica message.Status) uint64 {
	if replica.Raft.Durable == 0 && !n.wasRemoved(wire.DirectoryGroup) {
		return store.FirstLevel
	}
	return n.directory.storedLevel
}

// receiveUpgrade handles the only command that is sent to nodes directly, because the directory group is not running
// yet.
func (n *Node) receiveUpgrade(ctx actors.Context, from actors.Ref, q message.Request) {
	c, err := directory.DecodeCommand(q.Body)
	if err != nil || c.Kind != directory.Upgrade || !n.config.Map.Elastic() {
		ctx.Send(from, message.Response{ID: q.ID, Outcome: message.Refused, Body: []byte("this node does not accept this command")})
		return
	}
	n.directory.excused = c.Nodes
	n.hostByMap(ctx)
	ctx.Send(from, message.Response{ID: q.ID, Outcome: message.Done, Body: directory.Reply{Map: n.config.Map}.AppendTo(nil)})
}

// directoryLeaderChanged runs the controller while this node leads the directory group.
func (n *Node) directoryLeaderChanged(ctx actors.Context, leader raft.ID) {
	leads := leader == raft.ID(n.self)
	switch {
	case leads && !n.directory.leads:
		ref := ctx.Spawn(controller.Name, controller.New(n.config.Controller, n.config.Map))
		for _, id := range n.silent {
			ctx.Send(ref, controller.Liveness{Node: ring.NodeID(id), Silent: true})
		}
		n.directory.waits, n.directory.withheld, n.directory.backlog = nil, nil, wire.Backlog{}
	case !leads && n.directory.leads:
		ctx.Stop(n.local(controller.Name))
	}
	n.directory.leads = leads
}

// clusterMap returns the newest map that this node knows. Only nodes start replicas, so clients are not sent the
// initial voters (Founders), which would double the size of their maps. The users go only to root actors.
func (n *Node) clusterMap(ctx actors.Context, to actors.Ref) wire.ClusterMap {
	m := wire.ClusterMap{Map: n.config.Map.WithOwners(n.owners), Leaders: n.leaders, Stamp: n.clusterTime(ctx)}
	if to.Node.IsClient() {
		m.Founders = nil
	} else if to.Name == wire.Name {
		m.Users = n.config.Users
	}
	if n.config.MapForClients != nil && (to.Node.IsClient() || to.Node == ctx.Self().Node) {
		m.Map = n.config.MapForClients(m.Map)
	}
	return m
}

// clusterTime returns the wall-clock time according to this node's groups, or zero if none of them has had a leader
// yet. Clients begin their write sessions at this time. It is therefore never below the newest applied stamp, because a
// session that began much earlier would expire at once.
func (n *Node) clusterTime(ctx actors.Context) raft.Stamp {
	if n.clock == (peer.ClockOffset{}) {
		return 0
	}
	return max(raft.Stamp(max(ctx.Now()+n.clock.Ahead, 0)), n.clock.Applied)
}

// sharesJournal returns [raft.Input.SharesJournal] for a group. It is false only for the sole partition of a cluster.
func sharesJournal(m ring.Map, g raft.GroupID) bool {
	return g == wire.DirectoryGroup || m.Partitions() > 1
}
