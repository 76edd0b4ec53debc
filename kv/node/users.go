package node

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/kv/internal/detour"
	"github.com/understudy-kv/understudy/kv/internal/feed"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// Every node has a copy of the cluster's users. The copy travels and is saved together with the cluster map, but only
// nodes receive it.
//
// Users may have changed while a node was down, even if it has never seen any. So a starting node reads their current
// version from the directory group, and serves clients only once its copy is that new.
//
// A restart must not depend on the directory group alone. If the group has not answered after two election timeouts, the
// node therefore accepts the version of any member that is serving, and then enforces nothing older than that member
// does. It also accepts that there are no users if most of the group's owners report that the group has never started.

// usersState is what a node knows about its copy of the users.
type usersState struct {
	readID    uint64 // the ID of the requests to the directory group and to the members
	confirmed bool
	needed    uint64 // the newest version in any answer

	asked     int           // the number of requests to members
	vouched   bool          // a member that is serving has answered
	unstarted []ring.NodeID // the owners of the directory group that have no trace of it

	late     bool // two election timeouts have passed
	ticking  bool
	stored   uint64 // the version in the newest map on disk
	reported reportedUsers
	warned   bool // the warning about the open peer port has been logged
}

type reportedUsers struct {
	version   uint64
	admission directory.Admission
}

// usersTick repeats the requests for a confirmation and for missing users.
type usersTick struct{}

// startUsers is called when the node starts. A node without Redis clients needs no confirmation.
func (n *Node) startUsers(ctx actors.Context) {
	n.users.stored = n.config.Map.UsersVersion
	hasUsers := n.config.OnUsers != nil || n.config.Gate != nil
	if n.users.confirmed = !hasUsers || !n.config.Map.Elastic(); !n.users.confirmed {
		n.users.readID = randomID(ctx)
	}
	n.tickUsers(ctx)
}

func (n *Node) tickUsers(ctx actors.Context) {
	u, m := &n.users, n.config.Map
	waited := ctx.Now() - n.startedAt
	if waited >= 2*n.config.Raft.ElectionTimeout {
		u.confirmed = u.confirmed || n.membersConfirmUsers()
		if !u.confirmed && !u.late {
			ctx.Log().Warn("refusing Redis clients until the directory group or another member confirms that this node's users are current")
		}
		u.late = true
	}
	if !u.confirmed && waited >= n.config.Raft.ElectionTimeout {
		ctx.Send(actors.Ref{Node: n.members[u.asked%len(n.members)], Name: wire.Name}, wire.StatusRequest{ID: u.readID})
		u.asked++
	}
	if !u.confirmed {
		for _, id := range m.Holders(ring.Directory) {
			holder := actors.Ref{Node: actors.NodeID(id), Name: message.PeerName(wire.DirectoryGroup)}
			ctx.Send(holder, message.Request{ID: u.readID, Read: true, Relay: true})
		}
		if u.late {
			detour.AskHolders(ctx, &m, ring.Directory, message.Request{ID: u.readID, Read: true})
		}
	}
	if n.lacksUsers() {
		other := m.Members[ctx.Rand()%uint64(len(m.Members))]
		ctx.Send(actors.Ref{Node: actors.NodeID(other.ID), Name: wire.Name}, wire.MapRequest{})
	}
	u.ticking = false
	n.reportUsers(ctx)
}

// receiveMemberUsers handles a member's answer to [Node.tickUsers].
func (n *Node) receiveMemberUsers(from actors.NodeID, s wire.NodeStatus) {
	u, member := &n.users, ring.NodeID(from)
	if u.confirmed || from.IsClient() || (s.Request != u.readID && s.Request != 0) { // releases without a directory group echo no ID
		return
	}
	if s.Request == u.readID && s.VouchesForUsers {
		u.vouched, u.needed = true, max(u.needed, s.UsersVersion)
	}
	u.unstarted = ring.Without(u.unstarted, []ring.NodeID{member})
	unstarted := s.Recovered && !s.Damaged && s.Epoch <= 1 && s.Directory.Raft.Durable == 0
	if unstarted && n.config.Map.Owns(member, ring.Directory) {
		u.unstarted = append(u.unstarted, member)
	}
}

// membersConfirmUsers reports whether the members' answers can replace the directory group's. They cannot if this node may
// have lost newer users than theirs.
func (n *Node) membersConfirmUsers() bool {
	m := n.config.Map
	neverStarted := !m.Bootstrapped() && 2*len(n.users.unstarted) > len(m.DirectoryOwners)
	return !n.config.UsersDamaged && (n.users.vouched || neverStarted)
}

// vouchesForUsers reports whether the node serves with the version that [Node.usersVersion] returns.
func (n *Node) vouchesForUsers() bool {
	return n.users.reported == reportedUsers{n.usersVersion(), directory.Admitted}
}

// lacksUsers reports whether the node knows of newer users than it has.
func (n *Node) lacksUsers() bool {
	return n.config.Users.Version < max(n.users.needed, n.config.Map.UsersVersion)
}

// confirmUsers handles an answer to the read of the directory group. It reports false for other responses.
func (n *Node) confirmUsers(ctx actors.Context, from actors.Ref, r message.Response) bool {
	u := &n.users
	if u.readID == 0 || r.ID != u.readID {
		return false
	}
	reply, err := directory.DecodeReply(r.Body)
	if u.confirmed || r.Outcome != message.Done || err != nil || reply.Refusal != nil {
		return true
	}
	u.confirmed, u.needed = true, max(u.needed, reply.Map.UsersVersion)
	if n.lacksUsers() {
		ctx.Send(actors.Ref{Node: from.Node, Name: wire.Name}, wire.MapRequest{})
	}
	n.reportUsers(ctx)
	return true
}

// adoptState adopts a map and its users, each only if it is newer. Unlike the map, the users are also adopted by a node
// that has not joined, because it forwards commands.
func (n *Node) adoptState(ctx actors.Context, s directory.State) {
	newer := s.Map.Cluster == n.config.Map.Cluster && s.Users.Version > n.config.Users.Version
	old := n.config.Users
	if newer {
		n.config.Users = s.Users
	}
	n.adopt(ctx, s.Map)
	n.reportUsers(ctx)
	if newer && n.directory.leads {
		n.announceUsers(ctx, old)
	}
}

// announceUsers sends changed users to the other members, so that they need not wait for a heartbeat and then ask.
func (n *Node) announceUsers(ctx actors.Context, old directory.Users) {
	delta := n.config.Users.Since(old)
	for _, id := range n.members {
		if id == n.self {
			continue
		}
		to := actors.Ref{Node: id, Name: wire.Name}
		m := n.clusterMap(ctx, to)
		if m.Level >= directory.UsersDeltaLevel {
			m.Users, m.UsersDelta = directory.Users{}, &delta
		}
		ctx.Send(to, m)
	}
}

// receiveMap handles a map from another node. If it comes with a delta whose base this node lacks, the node asks for
// all users instead, so that it does not save the map without them.
func (n *Node) receiveMap(ctx actors.Context, from actors.Ref, m wire.ClusterMap) {
	if d := m.UsersDelta; d != nil && d.Changed.Version > n.config.Users.Version {
		var applies bool
		if m.Users, applies = d.ApplyTo(n.config.Users); !applies {
			ctx.Send(from, wire.MapRequest{})
			return
		}
	}
	n.adoptState(ctx, directory.State{Map: m.Map, Users: m.Users})
}

// reportUsers calls [Config.OnUsers] if the users or the admission of clients have changed. It also schedules the next
// usersTick while the node's copy is unconfirmed or outdated.
func (n *Node) reportUsers(ctx actors.Context) {
	u, users := &n.users, n.config.Users
	now := reportedUsers{users.Version, directory.Pending}
	switch waits := !u.confirmed || n.lacksUsers(); {
	case !waits:
		now.admission = directory.Admitted
	case u.late:
		now.admission = directory.Refused
	}
	if now.admission != directory.Admitted && !u.ticking {
		u.ticking = true
		ctx.After(n.config.Raft.HeartbeatInterval, usersTick{})
	}
	if now != u.reported && n.config.OnUsers != nil {
		n.config.OnUsers(users, now.admission)
	}
	if now != u.reported && n.config.Gate != nil {
		ctx.Send(n.local(wire.FeedName), feed.Users{Users: users, Confirmed: now.admission == directory.Admitted})
		n.config.Gate.SetUsers(users, now.admission)
	}
	u.reported = now
	if len(users.List) > 0 && n.config.PeerPortOpen && !u.warned {
		u.warned = true
		ctx.Log().Warn("the cluster has users, but anyone who can reach the peer port bypasses them; give all nodes --secret-file or certificates")
	}
}

// usersVersion returns the version of the users that the node enforces and would still enforce after a restart. A node
// saves no maps before it has joined. A node that is left behind may be unable to, and restarts like a node that was down.
func (n *Node) usersVersion() uint64 {
	self, _ := n.config.Map.Member(ring.NodeID(n.self))
	if !n.joined || self.LeftBehind {
		return n.config.Users.Version
	}
	return min(n.config.Users.Version, n.users.stored)
}

// DefaultUserIsOpen reports whether the users let Redis clients work without logging in.
func DefaultUserIsOpen(users directory.Users) bool {
	stored, changed := users.Find(acl.DefaultName)
	if !changed {
		return true
	}
	u, err := acl.Decode(stored.Rules)
	return err == nil && u.Enabled && u.NoPassword
}
