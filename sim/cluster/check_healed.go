package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/plan"
)

// checkQuiescedWithoutAbsent checks that the other servers quiesce without the absent servers, if those are merely
// down. A node that is cut off keeps asking for votes.
func (r *run) checkQuiescedWithoutAbsent() {
	away := func(a plan.Absence) bool { return r.absent[actors.NodeID(a.Node)] != nil && a.Kind != plan.Down }
	if len(r.absent) > 0 && !r.excuses(exempt.RunningAbsentee, slices.ContainsFunc(r.plan.Absent, away)) {
		r.waitQuiet("while nodes are down")
	}
}

func (r *run) checkProgress() {
	if err := r.writeEverywhere(r.clients[0]); err != nil {
		r.failf(check.Progress, "%v", err)
	}
}

// writeEverywhere writes to every partition. While servers are absent, a write may have to wait for a lagging replica
// that the majority needs.
func (r *run) writeEverywhere(client actors.Ref) error {
	limit := healLimit
	if len(r.absent) > 0 {
		limit += r.extraTime()
	}
	writable, partitions := map[int]bool{}, r.partitions()
	attempt := func() bool {
		for p := range partitions {
			if !writable[p] {
				r.probe(client, p, r.world.Now()+limit, writable)
			}
		}
		return r.waitFor(func() bool { return len(writable) == partitions }, limit)
	}
	if !r.whileCopying(attempt) {
		return fmt.Errorf("not every partition accepted a write within %v of healing: only %d of %d did", limit, len(writable), partitions)
	}
	return nil
}

// holdersOf returns the servers that are members of a partition's group.
func (r *run) holdersOf(partition int) []actors.NodeID {
	members := r.monitor.consensus.Configuration(groupAt(partition))
	return slices.DeleteFunc(slices.Clone(r.servers), func(n actors.NodeID) bool { return !members.Has(check.Node(n)) })
}

// probeAgain is the delay before a failed probe is repeated.
const probeAgain = 100 * time.Millisecond

// probe writes to a partition until it succeeds, or until the deadline. A write's outcome may be unknown even before
// the deadline, if the client has been out of contact for so long that its new session counts as expired.
func (r *run) probe(client actors.Ref, partition int, until time.Duration, writable map[int]bool) {
	left := until - r.world.Now()
	if left <= 0 {
		return
	}
	op := store.Op{Kind: store.Put, Key: r.keyIn(partition), Value: []byte("alive")}
	if r.excuses(exempt.FullVolume, slices.ContainsFunc(r.holdersOf(partition), r.mayBeFull)) { // it never refuses a deletion
		op = store.Op{Kind: store.Delete, Key: op.Key}
	}
	r.world.Send(client, router.Submit{Calls: []*router.Call{{
		Ops:     []store.Op{op},
		Timeout: left,
		Done: func(c *router.Call) {
			var failure *router.Error
			switch {
			case c.Err == nil && c.Results[0].Code != store.DiskFull:
				writable[partition] = true
			case c.Err == nil, wasDenied(c): // a user who was created again has to log in again
				r.world.After(probeAgain, func() { r.probe(client, partition, until, writable) })
			case !errors.As(c.Err, &failure) || failure.Code == router.Invalid:
				r.fail(check.Progress, fmt.Sprintf("a write to partition %d was rejected: %v", partition, c.Err))
			default:
				r.world.After(probeAgain, func() { r.probe(client, partition, until, writable) })
			}
		},
	}}})
}

// keyIn returns a key of a partition that no client of the workload uses. While keys move, or after a failed
// [check.ResizesEnd], the partition may have no such key, and any key is returned.
func (r *run) keyIn(partition int) []byte {
	const triesPerPartition = 100
	for i := 0; ; i++ {
		key := fmt.Appendf(nil, "probe-%d", i)
		if r.locate(key) == partition || partition >= r.layout().Count || i > triesPerPartition*r.layout().Count {
			return key
		}
	}
}

// checkConvergence waits until all replicas have the same state.
func (r *run) checkConvergence() { r.requireOfAllGroups(r.monitor.consensus.Converged) }

// requireOfAllGroups waits until no group has a lagging replica, and otherwise fails the run.
func (r *run) requireOfAllGroups(laggard func(check.Group) error) {
	var lagging error
	converged := func() bool {
		for p := range r.groups() {
			if lagging = laggard(groupAt(p)); lagging != nil {
				return false
			}
		}
		return true
	}
	limit := healLimit + r.extraTime()
	if !r.waitHealed(converged, limit) {
		r.failf(check.Convergence, "%v, %v after healing", lagging, limit)
	}
}

// extraTime is the additional time that replicas may need to catch up if the plan limits the messages in flight. It
// allows one round trip for each window of entries that a replica still lacks.
func (r *run) extraTime() time.Duration {
	if r.plan.Limits.Inflight == 0 {
		return 0
	}
	lag := 0
	for p := range r.groups() {
		lag = max(lag, r.monitor.consensus.Lag(groupAt(p)))
	}
	return r.roundTrip() * time.Duration(lag/r.plan.Limits.Inflight)
}

// checkRemovedMembers waits until no node holds any data of a group of which it is not a member.
func (r *run) checkRemovedMembers() {
	var lingering error
	if !r.waitHealed(func() bool { lingering = r.findLeftover(); return lingering == nil }, healLimit) {
		r.failf(check.NothingLeft, "%v, %v after healing", lingering, healLimit)
	}
}

// findLeftover returns an error if a server holds data of a group of which it is not a member.
func (r *run) findLeftover() error {
	for p := range r.groups() {
		g := groupAt(p)
		members := r.monitor.consensus.Configuration(g)
		for _, n := range r.servers {
			if members.Has(check.Node(n)) || !r.world.Up(n) {
				continue
			}
			if r.monitor.consensus.HoldsLog(g, check.Node(n)) {
				return fmt.Errorf("node %v still has a log for %v, whose members are %v", n, g, members)
			}
			for _, file := range r.disks[n].Files() {
				if isSnapshotOf(g, file) {
					return fmt.Errorf("node %v still has %s for %v, whose members are %v", n, file, g, members)
				}
			}
		}
	}
	return nil
}

func isSnapshotOf(g check.Group, file string) bool {
	return strings.HasPrefix(file, fmt.Sprintf("snapshot-%d-", g))
}

const (
	// idleWindow is the window that an idle client must have with each leader. An overload cuts the window to half of
	// the calls in flight, which usually leaves less than this.
	idleWindow = 8
	// auditPause is the delay before a client that is not idle is audited again.
	auditPause = 100 * time.Millisecond
)

// checkClientsIdle waits until no client holds state from its earlier calls, and each client's window of calls in
// flight has recovered from overloads.
func (r *run) checkClientsIdle() {
	routers := slices.Clone(r.clients)
	for _, u := range r.servedUsers() {
		routers = append(routers, u.router)
	}
	held := make([]router.Holdings, len(routers))
	for i, c := range routers {
		r.audit(c, &held[i], r.world.Now()+healLimit)
	}
	if !r.waitFor(func() bool { return !slices.ContainsFunc(held, busyClient) }, healLimit) {
		i := slices.IndexFunc(held, busyClient)
		r.failf(check.ClientsRest, "client %d has been idle for %v, but still holds %+v", clientOf(routers[i].Node), healLimit, held[i])
	}
}

// busyClient reports whether a client without calls still holds state, or has a small window.
func busyClient(h router.Holdings) bool {
	return h.Room < idleWindow || h != router.Holdings{Room: h.Room}
}

// audit asks a client what it holds until it is idle, or until the deadline.
func (r *run) audit(c actors.Ref, held *router.Holdings, until time.Duration) {
	r.world.Send(c, router.Audit{Done: func(h router.Holdings) {
		*held = h
		if !busyClient(h) || r.world.Now() > until {
			return
		}
		if h.Calls == 0 && h.Room < idleWindow {
			for range min(h.Room, idleWindow-h.Room) { // a full window doubles with each round trip
				r.growWindow(c)
			}
		}
		r.world.After(auditPause, func() { r.audit(c, held, until) })
	}})
}

// growWindow makes a client use every partition and the coordinator, because each answer widens its window.
func (r *run) growWindow(c actors.Ref) {
	for p := range r.partitions() {
		r.world.Send(c, router.Submit{Calls: []*router.Call{{
			Ops: []store.Op{{Kind: store.Get, Key: r.keyIn(p)}}, Done: func(*router.Call) {},
		}}})
	}
	for p := r.partitions(); p < len(r.groupMap().Owners); p++ { // a group beyond the partition count has no key
		r.world.Send(c, router.Submit{Calls: []*router.Call{{Ops: []store.Op{{Kind: store.Size}}, Partition: p, Done: func(*router.Call) {}}}})
	}
	// Only a write across partitions is sure to go to the coordinator. A dead member may hold the feature level too low
	// for that, which checkSettled handles.
	if r.partitions() > 1 && r.allPartitionsHave(store.KeyspaceLevel) {
		r.world.Send(c, router.Submit{Calls: []*router.Call{{
			Ops:  []store.Op{{Kind: store.Delete, Key: r.keyIn(0)}, {Kind: store.Delete, Key: r.keyIn(1)}},
			Done: func(*router.Call) {},
		}}})
	}
}

const (
	// idleTime is how long no node may campaign in an idle cluster: longer than any election
	// timeout.
	idleTime = 3 * time.Second
	// idleTries is how many attempts the cluster gets to stay idle for that long.
	idleTries = 5
	// deliveryLimit is how long clients' messages may stay in flight. It is longer than any network delays them.
	deliveryLimit = time.Hour
	// keptFiles is how many generations of its journal, maps, or snapshots of one group, an idle server may hold: the
	// current one and its replacement.
	keptFiles = 2
)

// checkIdle waits until only heartbeats remain. There must be no client messages in flight, no new terms, no queued
// messages, no pending disk operations and no unneeded files.
func (r *run) checkIdle() {
	if !r.waitFor(r.clientMessagesArrived, deliveryLimit) {
		r.failf(check.NothingPilesUp, "a client's messages are still in flight after %v", deliveryLimit)
	}
	var terms []check.Group
	for range idleTries {
		if terms = r.groupsWithNewTerms(); len(terms) == 0 || r.over() {
			break
		}
	}
	r.monitor.protocol.CheckAllAnswered()
	if len(terms) > 0 {
		r.failf(check.TermsAtRest, "%v is still starting new terms %v after it converged", terms[0], idleTries*idleTime)
	}
	var piled error
	if !r.waitHealed(func() bool { piled = r.findPileUp(); return piled == nil }, healLimit) {
		r.failf(check.NothingPilesUp, "%v", piled)
	}
}

// clientMessagesArrived reports whether all client messages have arrived. A late command would give the cluster new
// work.
func (r *run) clientMessagesArrived() bool {
	return !slices.ContainsFunc(r.clients, func(c actors.Ref) bool { return r.world.InFlight(c.Node) > 0 })
}

// groupsWithNewTerms lets some time pass and returns the groups that began a term in it.
func (r *run) groupsWithNewTerms() (groups []check.Group) {
	before := r.newestTerms()
	r.waitFor(func() bool { return false }, idleTime)
	for i, term := range r.newestTerms() {
		if term != before[i] {
			groups = append(groups, r.monitor.consensus.Groups()[i])
		}
	}
	return groups
}

// newestTerms returns the newest term of each group.
func (r *run) newestTerms() (terms []uint64) {
	for _, g := range r.monitor.consensus.Groups() {
		terms = append(terms, uint64(r.monitor.consensus.NewestTerm(g)))
	}
	return terms
}

// findPileUp returns an error if messages, disk operations or files have piled up on a server.
func (r *run) findPileUp() error {
	for _, n := range r.servers {
		if !r.world.Up(n) {
			continue // the server is down because its disk was wiped
		}
		if waiting := r.world.MailboxLen(n); waiting > 0 {
			return fmt.Errorf("the mailboxes of node %v still have a total length of %d", n, waiting)
		}
		if err := r.piledOn(n); err != nil {
			return err
		}
	}
	return nil
}

// piledOn returns an error if operations or files have piled up on a node's disk.
func (r *run) piledOn(n actors.NodeID) error {
	d, generations := r.disks[n], 0
	if waiting := d.Waiting(); waiting > 0 {
		return fmt.Errorf("the disk of node %v still has a queue of length %d", n, waiting)
	}
	for _, l := range d.Logs() {
		if strings.HasPrefix(l, journal.Name+"-") {
			generations++
		}
	}
	if generations > keptFiles {
		return fmt.Errorf("node %v still has %d journal generations", n, generations)
	}
	if files := d.Unsealed(); len(files) > 0 {
		return fmt.Errorf("node %v never finished or removed %s", n, files[0])
	}
	if maps := slices.DeleteFunc(d.Files(), func(f string) bool { return epochOfFile(f) == 0 }); len(maps) > keptFiles {
		return fmt.Errorf("node %v still has %d cluster map files", n, len(maps))
	}
	snapshots := map[string]int{}
	for _, f := range d.Files() {
		if parts := strings.SplitN(f, "-", 3); len(parts) == 3 && parts[0] == "snapshot" {
			if snapshots[parts[1]]++; snapshots[parts[1]] > keptFiles {
				return fmt.Errorf("node %v still has %d snapshots of the same partition as %s", n, snapshots[parts[1]], f)
			}
		}
	}
	return nil
}

// checkLeadersStay checks that no group changes its leader in a run without disturbances, because each change costs
// clients an election.
func (r *run) checkLeadersStay() {
	if len(r.plan.Strikes)+len(r.plan.Conditions()) > 0 {
		return
	}
	grows := (r.elastic() && r.plan.Elastic.Start != plan.FromMembers) || r.hasResizedByItself()
	for p := range r.partitions() {
		if terms := r.monitor.consensus.Terms(groupAt(p)); terms > 1 && !r.excuses(exempt.AutomaticGrowth, grows) {
			r.failf(check.LeadersStay, "%v had leaders in %d terms although no fault disturbed the first leader", groupAt(p), terms)
		}
	}
}

// quietTime is how long idle groups must go without sending or writing anything. It is shorter than an election
// timeout.
const quietTime = time.Second

// checkQuiesced checks that idle groups quiesce. In a large cluster, their heartbeats alone would take the time that
// other groups need for work.
func (r *run) checkQuiesced() {
	// A snapshot that has just been written reaches the journal a moment later.
	r.waitFor(func() bool { return r.world.Now() >= r.copiedAt+quietTime }, quietTime)
	r.waitQuiet("after everything converged")
}

// waitQuiet waits until all groups have been inactive for quietTime.
func (r *run) waitQuiet(when string) {
	r.closeMirrors()
	limit := healLimit + r.extraTime()
	var busy error
	quiet := func() bool { busy = r.findActivity(); return busy == nil }
	if !r.whileCopying(func() bool { return r.eventually(limit, quiet) }) {
		r.failf(check.GroupsRest, "%v, %v %s", busy, limit, when)
	}
}

// findActivity returns an error if a replica has recently sent a message to another replica, or a server has recently
// written to its journal.
func (r *run) findActivity() error {
	since := r.world.Now() - quietTime
	for _, n := range r.servers {
		for p := range r.groups() {
			if said := r.last.sent[replicaID{groupAt(p), n}]; said.at > since {
				return fmt.Errorf("%v is idle, but node %v still sends %v to node %d", groupAt(p), n, said.kind, said.partner)
			}
		}
		if r.last.wrote[n] > since {
			return fmt.Errorf("all groups are idle, but node %v still writes to its journal", n)
		}
	}
	return nil
}
