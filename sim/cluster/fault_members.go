package cluster

import (
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// transfer asks a leader to transfer its leadership, either to a given server, which may be down or not a member, or to
// a server of its choice.
func (r *run) transfer(s *plan.Strike, n actors.NodeID) func() {
	p := r.groupOfTarget(s.Target)
	r.world.Send(peerOf(n, p), message.TransferRequest{ID: r.newAdminRequest(n, p), To: raft.ID(s.To)})
	return func() {}
}

// changeMembers asks a leader to change its group's members, and asks the new members to host a replica.
func (r *run) changeMembers(s *plan.Strike, n actors.NodeID) func() {
	p := s.Target.Group()
	for _, member := range slices.Concat(s.Voters, s.Learners) {
		r.requestHost(actors.NodeID(member), p)
	}
	r.monitor.consensus.MembershipRequested(groupAt(p))
	r.world.Send(peerOf(n, p), message.ChangeRequest{ID: r.newAdminRequest(n, p), Voters: raftIDs(s.Voters), Learners: raftIDs(s.Learners)})
	return func() {}
}

// newAdminRequest returns the ID for an admin request to a replica, and records that the request must be answered.
func (r *run) newAdminRequest(n actors.NodeID, partition int) uint64 {
	r.adminRequests++
	r.monitor.protocol.AdminRequested(groupAt(partition), check.Node(n), r.adminRequests)
	return r.adminRequests
}

// A hostRequest asks a server to host a replica of a partition.
type hostRequest struct {
	server    actors.NodeID
	partition int
	// incarnation is the process that was running when the request was last sent, or zero if none was.
	incarnation uint64
}

// requestHost asks a server to host a replica. If the server is down or restarts later, the request is repeated after
// healing.
func (r *run) requestHost(n actors.NodeID, partition int) {
	i := slices.IndexFunc(r.hostRequests, func(i hostRequest) bool { return i.server == n && i.partition == partition })
	if i < 0 {
		i = len(r.hostRequests)
		r.hostRequests = append(r.hostRequests, hostRequest{server: n, partition: partition})
	}
	if r.world.Up(n) {
		r.hostRequests[i].incarnation = r.world.Incarnation(n)
	}
	r.world.Send(actors.Ref{Node: n, Name: wire.Name}, wire.Host{Group: wire.Group(partition)})
}

// repeatHostRequests repeats the requests that have not been sent to a server's current process. The other requests are
// not repeated, so that a node which loses a request is caught.
func (r *run) repeatHostRequests() {
	for _, i := range r.hostRequests {
		if i.incarnation != r.world.Incarnation(i.server) {
			r.requestHost(i.server, i.partition)
		}
	}
}

// peerOf returns the address of a partition's replica on a server.
func peerOf(n actors.NodeID, partition int) actors.Ref {
	return actors.Ref{Node: n, Name: message.PeerName(wire.Group(partition))}
}

func raftIDs(servers []int) (ids []raft.ID) {
	for _, n := range servers {
		ids = append(ids, raft.ID(n))
	}
	return ids
}
