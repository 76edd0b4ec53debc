package node

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/controller"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/related"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// maxAskers limits how many actors wait for a status. Further requests get no answer.
const maxAskers = 1024

// pollTimeout ends a status poll that some peers have not answered.
type pollTimeout struct{}

// A statusPoll asks every peer of the node once for its status. Requests that arrive while it runs
// share the next poll.
type statusPoll struct {
	askers   []asker // the actors that wait for the running poll; empty if none runs
	next     []asker // the actors that wait for the next poll
	replicas []message.Status
	heard    *hearings // nil until the heartbeats have answered
	cancel   func()    // cancels the timer of pollTimeout
}

// An asker is the sender of a status request, with the request's fields.
type asker struct {
	ref   actors.Ref
	id    uint64
	query string
}

func (a asker) answer(ctx actors.Context, s wire.NodeStatus) {
	s.Request = a.id
	ctx.Send(a.ref, s)
}

// receiveStatusRequest answers after the next poll, which begins at once if none is running.
func (n *Node) receiveStatusRequest(ctx actors.Context, a asker) {
	if !n.recovered {
		a.answer(ctx, n.status())
		return
	}
	if len(n.poll.next) < maxAskers {
		n.poll.next = append(n.poll.next, a)
	}
	if len(n.poll.askers) == 0 {
		n.beginPoll(ctx)
	}
}

func (n *Node) beginPoll(ctx actors.Context) {
	n.poll = statusPoll{askers: n.poll.next, cancel: ctx.After(n.config.StatusTimeout, pollTimeout{})}
	n.pollCoordinator(ctx)
	ctx.Send(n.local(heartbeatsName), hearingsRequest{})
	request := message.StatusRequest{Query: n.sizeQuery()}
	for _, p := range n.peers {
		ctx.Send(p.ref, request)
	}
}

// sizeQuery returns the prefixes that the running poll measures: the cluster's rules, and what its askers have named.
func (n *Node) sizeQuery() string {
	var prefixes []string
	for rule := range n.config.Map.Rules.All() {
		prefixes = append(prefixes, rule.Prefix)
	}
	for _, a := range n.poll.askers {
		prefixes = append(prefixes, related.Queried(a.query)...)
	}
	for rule := range n.config.Map.Layout.Rules.All() { // those that are leaving
		prefixes = append(prefixes, rule.Prefix)
	}
	return related.Query(prefixes)
}

// receiveHearings handles the heartbeats' answer.
func (n *Node) receiveHearings(ctx actors.Context, h hearings) {
	if n.config.TestLink != nil {
		for i := range h.list {
			n.config.TestLink(&h.list[i])
		}
	}
	if len(n.poll.askers) > 0 {
		n.poll.heard = &h
		n.reportIfComplete(ctx)
	}
}

// receiveStatus handles a local peer's status. A status that arrives too late for its poll may count for the next
// poll. It is then only as stale as the node is slow.
func (n *Node) receiveStatus(ctx actors.Context, from actors.Ref, s message.Status) {
	mine := actors.Ref{Node: ctx.Self().Node, Name: message.PeerName(s.Group)}
	if len(n.poll.askers) == 0 || from != mine {
		return
	}
	place, known := slices.BinarySearchFunc(n.poll.replicas, s, func(a, b message.Status) int {
		return cmp.Compare(a.Group, b.Group)
	})
	if !known {
		n.poll.replicas = slices.Insert(n.poll.replicas, place, s)
	}
	n.reportIfComplete(ctx)
}

// forget drops the answer of a replica that was removed.
func (s *statusPoll) forget(g raft.GroupID) {
	s.replicas = slices.DeleteFunc(s.replicas, func(r message.Status) bool { return r.Group == g })
}

func (n *Node) reportIfComplete(ctx actors.Context) {
	if n.poll.heard != nil && len(n.poll.replicas) == len(n.peers) {
		n.poll.cancel()
		n.report(ctx)
	}
}

// report answers all askers with the result of the poll, and begins the next one if an actor
// waits for it.
func (n *Node) report(ctx actors.Context) {
	status := n.status()
	status.SyncLatency, status.SyncStalls = n.syncs.latency(), len(n.syncs.recentStalls(ctx.Now()))
	status.CacheLossAge = n.watchCache(ctx, status.Replicas)
	status.Raising = n.raising(ctx.Now(), status.Replicas)
	for _, a := range n.poll.askers {
		a.answer(ctx, status)
	}
	n.poll.askers, n.poll.replicas = nil, nil // the answers refer to the list of replicas, so it cannot be reused
	if len(n.poll.next) > 0 {
		n.beginPoll(ctx)
	}
}

// status returns the node's own state together with the poll's results.
func (n *Node) status() wire.NodeStatus {
	s := wire.NodeStatus{
		ID:        n.self,
		Recovered: n.recovered,
		Replicas:  n.poll.replicas,
		Waiting:   !n.joined,
		Damaged:   n.newlyDamaged,
		Leaving:   n.handover != nil,
		Stuck:     n.stuck || (n.config.DiskStalled != nil && n.config.DiskStalled()),
		Full:      slices.Contains(n.full, n.self) && !n.capacity.Quota.Suffices,
		Disk:      n.space.planner.Current().Status,
		CaughtUp:  n.caughtUp,
		MaxMemory: uint64(n.config.MaxMemory),
		Memory:    n.memoryUse(),
	}
	s.PeerPortOpen, s.RedisPortOpen = n.config.PeerPortOpen, n.config.RedisPortOpen && DefaultUserIsOpen(n.config.Users)
	s.Users, s.UsersVersion = uint64(len(n.config.Users.List)), n.usersVersion()
	s.Coordinator = n.coordination.status
	self, _ := n.config.Map.Member(ring.NodeID(n.self))
	s.SlowDisk, s.HoldsLevel = self.SlowDisk, n.config.HoldLevel
	s.MasterEpoch = n.masterEpoch
	if n.config.OldClients != nil {
		s.OldClients, s.StaleClients = n.config.OldClients()
	}
	if n.config.HashingClients != nil {
		s.HashingClients = n.config.HashingClients()
	}
	s.Scanned = n.config.Scanned != nil && n.config.Scanned()
	if n.config.Process != nil {
		s.Process = n.config.Process()
	}
	s.UsersUnconfirmed = n.users.reported.admission == directory.Refused
	s.VouchesForUsers = n.vouchesForUsers()
	if n.poll.heard != nil {
		s.Hearings, s.Forgetful = n.withDiskStates(n.poll.heard.list), n.poll.heard.forgetful
	}
	if last := len(s.Replicas) - 1; last >= 0 && s.Replicas[last].Group == wire.DirectoryGroup {
		s.Replicas, s.Directory = s.Replicas[:last], s.Replicas[last]
	}
	if n.config.Map.Elastic() {
		s.Epoch, s.Level, s.DiskLevel = n.config.Map.Epoch, n.config.MaxLevel, n.diskLevel(s.Directory)
		if heard := n.poll.heard; heard != nil { // its Hearings may be older than the map on disk
			s.DiskLevel = min(s.DiskLevel, heard.level)
		}
	}
	s.ArchiveCover = n.archiveCover(s.Disk)
	if n.directory.leads {
		s.Waits, s.Withheld, s.Backlog = n.directory.waits, n.directory.withheld, n.directory.backlog
	}
	return s
}

func (n *Node) memoryUse() wire.MemoryUse {
	use := wire.MemoryUse{Work: n.work.usedBytes, Logs: int64(n.logMemoryBytes())}
	for _, p := range n.peers {
		use.Evictable += int64(p.evictable.Evictable)
	}
	return use
}

// reportHashingClients alerts the controller if a Go client is waiting for the suspension of automatic rules.
func (n *Node) reportHashingClients(ctx actors.Context) {
	m := &n.config.Map
	if m.Layout.Rules.Len() == 0 || m.Resizing() || n.config.HashingClients == nil || n.config.HashingClients() == 0 {
		return
	}
	isInTheWay := func(rule ring.Rule) bool {
		_, inForce := m.Layout.Rules.Find(rule.Prefix)
		return inForce && rule.Automatic
	}
	if slices.ContainsFunc(slices.Collect(m.Rules.All()), isInTheWay) {
		n.alertController(ctx)
	}
}

// alertController makes the controller ask for the status at once. It runs on one of the directory group's members.
func (n *Node) alertController(ctx actors.Context) {
	for _, id := range n.config.Map.DirectoryOwners {
		ctx.Send(actors.Ref{Node: actors.NodeID(id), Name: controller.Name}, wire.StatusRequest{})
	}
}
