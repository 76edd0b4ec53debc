package cluster

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/plan"
)

// Operator is the client that sends all commands to the directory group: both the operator's commands, and the commands
// that a server's process sends as a client. No fault cuts it off.
const Operator = actors.ClientBit

// A fleet is what the harness knows about an elastic cluster's servers, in the role of their processes and their
// operator.
type fleet struct {
	addresses map[actors.NodeID]string
	static    map[actors.NodeID]bool // servers that run with a map without a directory group
	upgraded  map[actors.NodeID]bool // servers that have had a map with a directory group, after a static start
	// retired are the servers that never run again. lost are the servers whose disk is gone while the cluster may still
	// rely on it.
	retired, lost []actors.NodeID
	added         int    // servers that faults have started
	machines      int    // addresses assigned so far
	nonces        uint64 // nonces used so far
	commands      int    // commands sent so far
	unanswered    int    // commands that are not answered yet
	hadOneServer  bool   // a fault was injected while the cluster had only one server
	// replaceFlags holds the --replace with which each server was first started.
	replaceFlags map[actors.NodeID]ring.NodeID
	// unwanted are the members that the operator has asked to drain, remove or replace. The displaced members have only
	// lost their address to a new server.
	unwanted, displaced map[ring.NodeID]bool
	probes              *probes
	minFactor           int // the lowest replication factor that was ever asked for
}

// Timing of server processes and the operator.
const (
	commandTimeout = 5 * time.Second
	commandPause   = 500 * time.Millisecond // before a command is repeated
	// joinPause is the time between the first servers' joins, in plans that copy the initial member's disk.
	joinPause = 2 * time.Second
	// announceAfter is how long the others must be silent before a process announces itself again.
	announceAfter = 5 * time.Second
)

func (r *run) elastic() bool { return r.plan.Elastic.Enabled() }

// newestMap returns the last map that the directory group has committed, or else the first map.
func (r *run) newestMap() ring.Map { return r.monitor.directory.Map() }

// found creates the first map of an elastic cluster.
func (r *run) found(members []ring.Member) (ring.Map, error) {
	p := &r.plan
	if p.Elastic.Start == plan.FromInit {
		members = members[:1]
	}
	r.fleet = fleet{
		addresses: map[actors.NodeID]string{}, static: map[actors.NodeID]bool{}, upgraded: map[actors.NodeID]bool{},
		replaceFlags: map[actors.NodeID]ring.NodeID{}, unwanted: map[ring.NodeID]bool{}, displaced: map[ring.NodeID]bool{},
		minFactor: p.Cluster.Replication, probes: newProbes(r),
	}
	for i := range members {
		n := actors.NodeID(members[i].ID)
		members[i].Address = r.newAddress()
		r.fleet.addresses[n], r.fleet.static[n] = members[i].Address, p.Elastic.Start == plan.FromStatic
	}
	first, err := directory.FirstMap(1, "simulated", members, p.Cluster.Partitions, ring.Settings{
		Replicas: p.Cluster.Replication, Grace: p.Elastic.Grace, ElectionTimeout: electionTimeout,
	})
	first.AutoGrow, first.AutoRules = p.Cluster.Auto, p.Cluster.Auto
	if r.level >= directory.BalanceLevel { // otherwise the controller turns balancing on when it raises the level
		first.Balance.Mode = ring.BalanceOn
	}
	return first, err
}

func (r *run) newAddress() string {
	r.fleet.machines++
	return fmt.Sprintf("machine-%d:7100", r.fleet.machines)
}

// addOperator adds the operator's client, and joins the plan's first servers that are not initial members.
func (r *run) addOperator() {
	r.world.AddNode(Operator, func(func(string, actors.Actor) actors.Ref) {})
	r.world.Observe(sim.KindsOf(sim.Halted), func(e *sim.Event) {
		n := e.Node
		switch {
		case errors.Is(e.Err, node.ErrRemoved):
			r.world.After(0, func() { r.retire(n) })
		case errors.Is(e.Err, node.ErrNoWitnesses):
			r.world.After(0, func() { r.rejoin(n) })
		}
	})
	r.monitor.tooLate = r.tooLate
	r.monitor.forgotten = func(n actors.NodeID) { r.world.After(announceAfter, func() { r.announce(n) }) }
	r.world.Observe(sim.KindsOf(sim.Shown), func(e *sim.Event) {
		if c, is := e.Message.(MapChange); is {
			r.checkReturnedStay(c)
			r.checkDirectorySetting(c)
		}
	})
	joins := r.plan.Cluster.Nodes - len(r.servers)
	for i := range joins {
		join := func() { r.joinAs(ring.Member{Address: r.newAddress()}, 0) }
		if !r.plansOldCopies() {
			join()
			continue
		}
		r.world.At(time.Duration(i+1)*min(joinPause, r.plan.Duration/time.Duration(joins+1)), func() {
			// The clients' checks must know about the crash that a copy needs.
			r.struck = append(r.struck, &plan.Strike{At: r.world.Now(), Kind: plan.Crash, Target: plan.On(1), Struck: 1})
			r.keepCopy(1) // copies are taken before and between the joins
			join()
		})
	}
}

// checkReturnedStay checks that the map does not remove a member which is up again, if the only reason for its removal
// was a new server at its address.
func (r *run) checkReturnedStay(c MapChange) {
	f := &r.fleet
	for _, member := range c.After.Members {
		old, _ := c.Before.Member(member.Replaces)
		if member.ID >= c.Before.NextID && old.ID != 0 && old.State != ring.Removing && c.Before.Level >= store.LargeLevel {
			f.displaced[old.ID] = true
		}
	}
	for _, member := range c.Before.Members {
		after, stays := c.After.Member(member.ID)
		onlyDisplaced := f.displaced[member.ID] && !f.unwanted[member.ID] && !slices.Contains(f.lost, actors.NodeID(member.ID))
		switch {
		case member.State == ring.Removing && stays && after.State != ring.Removing:
			delete(f.displaced, member.ID)
		case !stays && !member.Down && onlyDisplaced:
			r.fail(check.ReturnedStay, fmt.Sprintf("node %d was removed although it returned with its data; a new server had only taken over its address", member.ID))
		}
	}
}

// prepare does what a process does before it starts its node: it saves its first map, or loads the map on its disk, and
// announces itself. Only an initial member can recompute its first map.
func (r *run) prepare(n actors.NodeID, c node.Config) node.Config {
	if r.fleet.static[n] {
		c.Map = ring.Map{Cluster: c.Map.Cluster, Epoch: 1, Members: c.Map.Members, Owners: c.Map.Owners, Level: r.level}
		r.fleet.probes.started(n, c.Map)
		return c
	}
	files := r.disks[n].Offline()
	m, err := node.LoadMap(files)
	if r.world.Incarnation(n) == 1 {
		m, err = c.Map, node.SaveMap(files, c.Map)
	}
	switch {
	case err == nil:
		c.Map = m
	case !errors.Is(err, node.ErrNoMap) || !r.isFounder(n):
		r.monitor.fail(check.Recovery, check.Node(n), fmt.Sprintf("node %v cannot start: %v", n, err))
	}
	c.Users, c.UsersDamaged = node.LoadUsers(files)
	process, judged := r.fleet.probes.started(n, c.Map), !r.hasOutdatedDisk(n)
	if judged {
		r.monitor.directory.Started(check.Node(n), c.Map)
	}
	c.OnMap = func(m ring.Map) {
		before, _ := process.m.Member(ring.NodeID(n))
		if now, isMember := m.Member(ring.NodeID(n)); isMember && now.Address != before.Address && now.Address != r.fleet.addresses[n] {
			// A delayed command has changed this node's address. It came from another node, or from an earlier process.
			r.world.After(0, func() { r.announce(n) })
		}
		process.m = m
		if judged {
			r.monitor.directory.MapAdopted(check.Node(n), m)
		}
	}
	r.world.After(0, func() { r.announce(n) })
	return c
}

// announce reports a server's addresses to the directory group for as long as its process lives. It retires the server
// if that is no longer a member.
func (r *run) announce(n actors.NodeID) {
	if !slices.Contains(r.servers, n) || !r.world.Up(n) {
		return
	}
	self, life := ring.Member{ID: ring.NodeID(n), Address: r.fleet.addresses[n]}, r.world.Incarnation(n)
	member, _ := r.newestMap().Member(self.ID)
	self.Zone = member.Zone
	r.addRedisAddresses(&self)
	lives := func() bool { return r.world.Up(n) && r.world.Incarnation(n) == life }
	r.command(directory.Command{Kind: directory.Announce, Member: self}, lives, func(_ ring.Map, no *directory.Refusal) {
		if no != nil && no.Code == directory.NodeRemoved {
			r.retire(n)
		}
	})
}

// joinAs starts the process of a new server. The process crashes the given number of times before it has recorded its
// ID.
func (r *run) joinAs(self ring.Member, crashes int) {
	if replaced, is := r.newestMap().Member(self.Replaces); is {
		self.Zone = replaced.Zone
	} else if self.Zone == "" {
		self.Zone = r.zoneOf(r.fleet.machines - 1)
	}
	r.fleet.nonces++
	self.Nonce = r.fleet.nonces
	forever := func() bool { return true }
	join := r.parts.join(r.newestMap(), self)
	r.fleet.unwanted[join.Member.Replaces] = true
	r.command(join, forever, func(m ring.Map, no *directory.Refusal) {
		member, joined := directory.Joined(m, self)
		switch n := actors.NodeID(member.ID); {
		case no != nil && r.parts.join(r.newestMap(), self).Member != join.Member:
			r.joinAs(self, crashes)
		case no != nil:
			r.fail(check.JoinsSucceed, fmt.Sprintf("the server at %s was not allowed to join: %v", self.Address, no))
		case !joined || r.disks[n] != nil:
			r.fail(check.IDsOnce, fmt.Sprintf("the reply to a joining server (epoch %d) contains no new node ID", m.Epoch))
		case crashes > 0:
			r.joinAs(self, crashes-1)
		default:
			r.fleet.addresses[n], r.fleet.replaceFlags[n] = self.Address, self.Replaces
			r.servers = append(slices.Clip(r.servers), n)
			if !introducesMembers(m) {
				r.shieldFromOldCopy(n)
			}
			r.addServer(n, m)
		}
	})
}

// rediscover sends a client the current servers, as resolving its configured addresses would.
func (r *run) rediscover(c actors.Ref) {
	r.world.After(0, func() {
		for _, n := range r.servers {
			r.world.Send(c, router.Contact{Node: n})
		}
	})
}

// retire stops a server permanently.
func (r *run) retire(n actors.NodeID) {
	if slices.Contains(r.servers, n) {
		r.servers, r.fleet.retired = r.others(n), append(r.fleet.retired, n)
		r.world.Crash(n)
	}
}

// command sends c to the directory group, each time through a new client. It retries as long as again returns true,
// until the answer is final.
func (r *run) command(c directory.Command, again func() bool, done func(ring.Map, *directory.Refusal)) {
	r.fleet.commands++
	r.fleet.unanswered++
	config := r.clientConfig()
	config.Contacts = r.servers
	r.world.Restart(Operator) // the operator's client has panicked, which is reported separately
	sender := r.world.Spawn(Operator, fmt.Sprint("client/", r.fleet.commands), router.NewActor(config))
	r.world.Send(sender, &router.AdminCall{Command: c, Timeout: commandTimeout, Done: func(call *router.AdminCall) {
		var no *directory.Refusal
		if call.Err == nil || (errors.As(call.Err, &no) && no.Code != directory.TryAgain) {
			r.world.After(0, func() {
				r.fleet.unanswered--
				done(call.Map, no)
			})
			return
		}
		r.world.After(commandPause, func() {
			r.fleet.unanswered--
			if again() {
				r.command(c, again, done)
			}
		})
	}})
}

// request sends a command as the operator. The operator stops retrying when the faults end, and accepts a refusal.
func (r *run) request(c directory.Command) (lift func()) {
	for _, id := range c.Nodes {
		r.fleet.unwanted[id] = r.fleet.unwanted[id] || c.Kind != directory.Keep
	}
	r.command(c, func() bool { return r.world.Now() < r.plan.Duration }, func(ring.Map, *directory.Refusal) {})
	return func() {}
}

func (r *run) drain(_ *plan.Strike, n actors.NodeID) func() {
	return r.request(directory.Command{Kind: directory.Drain, Nodes: ringIDs(n)})
}

func (r *run) remove(_ *plan.Strike, n actors.NodeID) func() {
	return r.request(directory.Command{Kind: directory.Remove, Nodes: ringIDs(n), Lost: slices.Contains(r.fleet.lost, n)})
}

// keep cancels the draining or removal of a server. It does nothing to any other server.
func (r *run) keep(_ *plan.Strike, n actors.NodeID) func() {
	if m, _ := r.newestMap().Member(ring.NodeID(n)); m.State != ring.Draining && m.State != ring.Removing {
		return nil
	}
	return r.request(directory.Command{Kind: directory.Keep, Nodes: ringIDs(n)})
}

// safeFactor is the lowest replication factor with which a group survives the loss of a disk.
const safeFactor = 3

// changeFactor does not request an unsafe factor until the controller can know of every loss, because the controller
// might keep only the replicas that are gone.
func (r *run) changeFactor(s *plan.Strike, _ actors.NodeID) func() {
	if r.excuses(exempt.LastCopy, s.Factor < safeFactor && !r.whole()) {
		return nil
	}
	r.fleet.minFactor = min(r.fleet.minFactor, s.Factor)
	return r.request(directory.Command{Kind: directory.Configure, Settings: ring.Settings{Replicas: s.Factor}})
}

func (r *run) join(s *plan.Strike, _ actors.NodeID) func() { return r.replace(s, 0) }

// replace starts a server that replaces n, or an additional server if n is zero, provided that an unused server is
// available.
func (r *run) replace(s *plan.Strike, n actors.NodeID) func() {
	if r.fleet.added >= r.plan.Elastic.Spare {
		return nil
	}
	r.fleet.added++
	r.joinAs(ring.Member{Address: r.newAddress(), Replaces: ring.NodeID(n)}, s.After)
	return func() {}
}

func (r *run) loseNode(s *plan.Strike, n actors.NodeID) func() {
	if !r.lose(n) {
		return nil
	}
	return func() {
		switch s.Then {
		case plan.Remove:
			r.remove(s, n)
		case plan.Replace:
			r.replace(s, n)
		}
	}
}

func (r *run) loseVolume(s *plan.Strike, n actors.NodeID) func() {
	if r.fleet.added >= r.plan.Elastic.Spare || !r.lose(n) {
		return nil
	}
	r.fleet.added++
	return func() {
		r.joinAs(ring.Member{Address: r.fleet.addresses[n], Replaces: r.fleet.replaceFlags[n]}, s.After)
		switch {
		case s.Reverts && s.Pick%2 == 1:
			r.mountElsewhere(n, time.Duration(s.Pick/2%uint64(maxMountDelay)))
		case s.Reverts:
			r.remount(n, max(s.For, lookAgain))
		}
	}
}

// maxMountDelay is about as long as the replacement of a server takes.
const maxMountDelay = 2 * time.Second

// mountElsewhere starts n with its volume on another machine, some time after a new server has taken its
// address. That server stays.
func (r *run) mountElsewhere(n actors.NodeID, delay time.Duration) {
	f := &r.fleet
	if member, _ := r.newestMap().Member(ring.NodeID(n)); member.Address != "" {
		r.world.After(lookAgain, func() { r.mountElsewhere(n, delay) })
		return
	}
	r.world.After(delay, func() {
		if r.world.Now() < r.plan.Duration {
			f.lost, f.addresses[n] = slices.DeleteFunc(f.lost, func(o actors.NodeID) bool { return o == n }), r.newAddress()
			r.world.Note(fmt.Sprintf("the volume of node %v is back, at another address", n))
			r.revive(n)
		}
	})
}

// revive restarts a server whose volume was lost.
func (r *run) revive(n actors.NodeID) {
	r.fleet.retired = slices.DeleteFunc(r.fleet.retired, func(o actors.NodeID) bool { return o == n })
	r.servers = append(slices.Clip(r.servers), n)
	r.shieldFromOldCopy(n)
	r.setStatic(n, false) // the server runs the same binary as its successor
	r.restart(n)
}

// remount gives n its volume back while the faults last. The server that has started at n's address is lost instead, as
// soon as the cluster can tolerate that. It polls at the given interval.
func (r *run) remount(n actors.NodeID, every time.Duration) {
	f, d := &r.fleet, r.monitor.directory
	i := slices.IndexFunc(r.servers, func(o actors.NodeID) bool { return f.addresses[o] == f.addresses[n] })
	switch {
	case r.world.Now() >= r.plan.Duration || len(f.lost) == 0 || f.lost[len(f.lost)-1] != n || f.minFactor < safeFactor:
	case i < 0 || !d.Healthy() || !d.Expendable(check.Node(r.servers[i])) || r.sharesGroup(r.servers[i], f.lost[:len(f.lost)-1]):
		r.world.After(every, func() { r.remount(n, every) })
	default:
		successor := r.servers[i]
		r.retire(successor)
		f.lost[len(f.lost)-1] = successor
		r.world.Note(fmt.Sprintf("node %v is lost, and the volume of node %v is back", successor, n))
		r.revive(n)
	}
}

// lose removes a server and its disk, if the cluster can tolerate the loss.
func (r *run) lose(n actors.NodeID) bool {
	if (!r.canLose(n) && !r.canLoseAnother(n)) || r.joining() {
		return false
	}
	r.retire(n)
	r.noteLoss(n)
	return true
}

// canLoseAnother reports whether n can be lost before the cluster has recovered from earlier losses. No group may lose
// two holders, because a move can make both of them voters.
func (r *run) canLoseAnother(n actors.NodeID) bool {
	d := r.monitor.directory
	repairsLosses := r.fleet.minFactor >= safeFactor && r.newestMap().Bootstrapped()
	return repairsLosses && !r.sharesGroup(n, r.fleet.lost) && d.Healthy() && d.Expendable(check.Node(n))
}

// sharesGroup reports whether n holds a replica of a group that one of the others holds, too.
func (r *run) sharesGroup(n actors.NodeID, others []actors.NodeID) bool {
	m := r.newestMap()
	isOther := func(id ring.NodeID) bool { return slices.Contains(others, actors.NodeID(id)) }
	for p := range m.Groups() {
		if holders := m.Holders(p); slices.Contains(holders, ring.NodeID(n)) && slices.ContainsFunc(holders, isOther) {
			return true
		}
	}
	return false
}

// noteLoss records that the disk of n is gone. A directory group that has not started waits for n, unless the operator
// excuses n. The operator sees only what the remaining servers know.
func (r *run) noteLoss(n actors.NodeID) {
	r.fleet.lost = append(r.fleet.lost, n)
	knowsStart := func(other actors.NodeID) bool {
		process := r.fleet.probes.processes[other]
		return other != n && process != nil && process.m.Bootstrapped()
	}
	if waits := func() bool { return !slices.ContainsFunc(r.servers, knowsStart) }; waits() {
		r.command(directory.Command{Kind: directory.Upgrade, Nodes: ringIDs(n)}, waits, func(ring.Map, *directory.Refusal) {})
	}
}

// whole reports whether the cluster has recovered from all losses and damage.
func (r *run) whole() bool {
	m := r.newestMap()
	for _, n := range r.fleet.lost {
		if member, is := m.Member(ring.NodeID(n)); is && (!member.Down || m.Held()[member.ID] > 0) {
			return false
		}
	}
	return r.monitor.directory.Healthy()
}

// upgrade restarts a server of a static cluster with a map that has a directory group.
func (r *run) upgrade(s *plan.Strike, n actors.NodeID) func() {
	if !r.fleet.static[n] {
		return nil
	}
	r.setStatic(n, false)
	return func() {
		waitedFor := func(o actors.NodeID) bool { return r.fleet.static[o] && !r.fleet.upgraded[o] }
		if s.Reverts && len(r.fleet.lost) == 0 && slices.ContainsFunc(r.servers, waitedFor) {
			r.setStatic(n, true)
		}
	}
}

// setStatic changes the kind of map with which a server starts, and restarts it unless it is down.
func (r *run) setStatic(n actors.NodeID, static bool) {
	r.fleet.static[n], r.fleet.upgraded[n] = static, true
	if r.world.Up(n) {
		r.world.Crash(n)
		r.boot(n)
	}
}

func ringIDs(n actors.NodeID) []ring.NodeID { return []ring.NodeID{ring.NodeID(n)} }
