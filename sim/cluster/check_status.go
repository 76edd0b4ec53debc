package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

const (
	// maxLiveGenerations is how many generations a journal may fill with entries that no snapshot covers. The journal
	// asks for snapshots after each generation's worth of entries, and groups take time to write them.
	maxLiveGenerations = 4
	// backupPatience is a little longer than a journal postpones its compaction for a backup that has stopped reading.
	backupPatience = 6 * time.Second
)

// checkJournals checks that no server keeps more old data than its settings allow. Data that is never dropped shows in
// no reply until the disk is full.
func (r *run) checkJournals() {
	for _, n := range r.servers {
		if r.world.Up(n) {
			r.checkJournal(n)
		}
	}
}

// checkJournal checks how much the journal of a server has grown, and what it cannot drop.
func (r *run) checkJournal(n actors.NodeID) {
	generation := r.settings().GenerationBytes
	if live := r.liveBytes(check.Node(n)); live > maxLiveGenerations*generation {
		r.failf(check.JournalsCompacted, "node %v has %d bytes of entries that no snapshot covers; the journal generation size is %d",
			n, live, generation)
	}
	isCompacted := func() bool { return r.overgrownJournal(n) == "" }
	if !isCompacted() && !r.excuses(exempt.PostponedCompaction, r.eventually(backupPatience, isCompacted)) {
		r.failf(check.JournalsCompacted, "node %v has not compacted %s", n, r.overgrownJournal(n))
	}
}

// overgrownJournal describes a generation of a server's journal that is due for compaction, or returns "".
func (r *run) overgrownJournal(n actors.NodeID) string {
	for _, log := range r.disks[n].Logs() {
		if !strings.HasPrefix(log, journal.Name+"-") {
			continue
		}
		past, grown := growth(r.disks[n].Durable(log))
		limit := max(r.settings().GenerationBytes, 2*past)
		if grown > limit && r.excuses(exempt.ArchiveBehind, r.keepsEntriesForArchive(n)) {
			limit *= 2
		}
		if grown > limit {
			return fmt.Sprintf("%s, which has grown by %d bytes; the limit is %d", log, grown, limit)
		}
	}
	return ""
}

// keepsEntriesForArchive reports whether a server's journal postpones its compaction, because the archive lacks some of its entries.
func (r *run) keepsEntriesForArchive(n actors.NodeID) bool {
	for p := range r.groups() {
		if r.monitor.keptForArchive[replicaName{n, raft.GroupID(groupAt(p))}] {
			return r.groupMap().LastArchive != 0
		}
	}
	return false
}

// liveBytes returns the size of the entries in a server's journal that no snapshot covers. A group may keep as many
// bytes as its snapshot has.
func (r *run) liveBytes(n check.Node) (bytes int) {
	for p := range r.groups() {
		f := r.monitor.consensus.Replica(groupAt(p), n)
		logBytes := r.monitor.consensus.LogBytes(groupAt(p), f.Snapshot+1, f.Last)
		excess := logBytes - r.snapshotBytes(actors.NodeID(n), groupAt(p), raft.Index(f.Snapshot))
		bytes += max(excess, 0)
	}
	return bytes
}

// growth returns how many bytes of a generation were copied from the previous generation, and how many were appended
// since.
func growth(records [][]byte) (past, grown int) {
	var replay journal.Replay
	for _, record := range records {
		if replay.Complete() {
			grown += len(record)
			continue
		}
		if replay.Add(record) != nil {
			break // the harness has damaged this record
		}
		past += len(record)
	}
	return past, grown
}

// checkStatus asks every node for its status and its map. In an idle cluster both must match what the harness has
// observed. The status is requested twice at once, so that the second request arrives while the node is asking its
// replicas.
func (r *run) checkStatus() {
	if n := r.plan.Network; r.excuses(exempt.StallingLinks, n.Tail > 0 && n.Lanes > 0) {
		r.endOutliers()
		r.waitFor(func() bool { return false }, min(1000*n.Latency, healLimit))
	}
	// A leader may have repeated a comparison since the groups became idle. Its followers learn of the commit a heartbeat later.
	if len(r.violations) == 0 { // otherwise the groups may never have become idle
		r.eventually(healLimit, func() bool { return r.findActivity() == nil })
	}
	asked, answers, over := 0, 0, false
	defer func() { over = true }()
	r.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if !over && e.To == (actors.Ref{}) && r.checkAnswer(e.Node, e.Message) {
			answers++
		}
	})
	for _, n := range r.servers {
		if !r.world.Up(n) {
			continue // the server is down because its disk was wiped
		}
		for _, question := range []actors.Message{wire.StatusRequest{}, wire.StatusRequest{}, wire.MapRequest{}} {
			r.world.Send(actors.Ref{Node: n, Name: wire.Name}, question)
			asked++
		}
	}
	if !r.waitFor(func() bool { return answers == asked }, healLimit) {
		r.failf(check.StatusTrue, "only %d of %d status requests were answered within %v", answers, asked, healLimit)
	}
	r.checkInquiries()
}

// checkInquiries asks for the status of every server through a client, as the status command does. Each inquiry must
// end with the status of its own server, or with an error if that server is down.
func (r *run) checkInquiries() {
	const downTimeout = time.Second
	open := len(r.servers)
	for _, n := range r.servers {
		up := r.world.Up(n)
		q := &router.Inquiry{Node: n, Timeout: downTimeout, Done: func(q *router.Inquiry) {
			open--
			if answered := q.Err == nil; answered != up || (answered && q.Status.ID != n) {
				r.failf(check.StatusTrue, "a client asked node %v (running: %v) and got the status of node %v, with error %v", n, up, q.Status.ID, q.Err)
			}
		}}
		if up {
			q.Timeout = healLimit
		}
		r.world.Send(r.clients[0], q)
	}
	if !r.waitFor(func() bool { return open == 0 }, 2*healLimit) {
		r.failf(check.StatusTrue, "%d of a client's status requests did not end", open)
	}
}

// checkAnswer compares a node's answer with what the harness has observed. It reports whether the message is a status
// or a map.
func (r *run) checkAnswer(n actors.NodeID, answer actors.Message) bool {
	var lies []string
	switch m := answer.(type) {
	case wire.NodeStatus:
		lies = append(r.wrongAboutItself(m), r.wrongAboutOthers(m)...)
		r.compareReplicas(n, m)
	case wire.ClusterMap:
		lies = r.wrongAboutMap(n, m)
	default:
		return false
	}
	for _, lie := range lies {
		r.failf(check.StatusTrue, "idle node %v wrongly reports that %s", n, lie)
	}
	return true
}

// wrongAboutItself returns the problems that a healthy, running node wrongly reports about itself.
func (r *run) wrongAboutItself(s wire.NodeStatus) (lies []string) {
	for _, claim := range []struct {
		made bool
		text string
	}{
		{!s.Recovered, "it has not read its journal"},
		{s.Waiting, "it is waiting to be admitted"},
		{s.Leaving, "it is shutting down"},
		{s.Stuck, "its disk is not responding"},
	} {
		if claim.made {
			lies = append(lies, claim.text)
		}
	}
	return lies
}

// wrongAboutOthers returns the nodes that a node wrongly reports as up or down.
func (r *run) wrongAboutOthers(s wire.NodeStatus) (lies []string) {
	for _, h := range s.Hearings {
		switch up := slices.Contains(r.servers, h.Node) && r.world.Up(h.Node); {
		case h.Silent && up:
			lies = append(lies, fmt.Sprintf("node %v is unreachable", h.Node))
		case !h.Silent && !up:
			lies = append(lies, fmt.Sprintf("node %v is alive", h.Node))
		}
	}
	return lies
}

// wrongAboutMap returns what a node wrongly reports about the groups of which it is a member.
func (r *run) wrongAboutMap(n actors.NodeID, m wire.ClusterMap) (lies []string) {
	for p := range r.groupMap().Owners {
		c := r.monitor.consensus.Configuration(groupAt(p))
		if !c.Has(check.Node(n)) {
			continue // a node learns of such a group only when other nodes send it a message for the group
		}
		if owners := slices.Sorted(slices.Values(m.Owners[p])); !slices.EqualFunc(owners, c.Voters, owns) {
			lies = append(lies, fmt.Sprintf("%v is on nodes %v (it is on nodes %v)", groupAt(p), owners, c.Voters))
		}
		if leader := r.leaderOf(p); check.Node(m.Leaders[p]) != leader {
			lies = append(lies, fmt.Sprintf("node %v leads %v (the leader is node %v)", m.Leaders[p], groupAt(p), leader))
		}
	}
	return lies
}

// owns reports whether an owner in a map is the node of the given voter.
func owns(n ring.NodeID, voter raft.ID) bool { return raft.ID(n) == voter }

// leaderOf returns the leader of an idle partition: the last node that was seen to lead, or the only member.
func (r *run) leaderOf(partition int) check.Node {
	g := groupAt(partition)
	switch c := r.monitor.consensus.Configuration(g); {
	case len(c.Members()) == 1:
		return c.Voters[0]
	case r.monitor.consensus.Terms(g) == 0:
		return raft.None
	}
	return r.monitor.leaders[g]
}

// compareReplicas passes the status of a node's replicas to the checks, and reports a violation for replicas without a
// status.
func (r *run) compareReplicas(n actors.NodeID, status wire.NodeStatus) {
	for p := range r.groups() {
		g := groupAt(p)
		s, told := status.Replica(p)
		switch {
		case !told && r.monitor.consensus.Configuration(g).Has(check.Node(n)):
			r.failf(check.StatusTrue, "idle node %v reports no status for its replica of %v", n, g)
		case s.Raft.Snapshot > r.monitor.consensus.Replica(g, check.Node(n)).Snapshot && r.disks[n].Waiting() > 0:
			r.exemptions.Note(exempt.UnrecordedSnapshot)
		case told && r.monitor.consensus.DiskUntouched(g, check.Node(n)):
			r.monitor.consensus.StatusReported(g, s.Raft)
			r.checkLog(n, g, s.Raft)
		case told && r.monitor.consensus.Configuration(g).Has(check.Node(n)):
			r.exemptions.Note(exempt.DamagedFile)
		}
	}
}

// checkLog checks how much log a replica keeps before and after its snapshot.
func (r *run) checkLog(n actors.NodeID, g check.Group, s raft.Status) {
	c := r.settings()
	if before := r.monitor.consensus.LogBytes(g, s.First, s.Snapshot); before > c.Raft.TrailingBytes {
		r.failf(check.LogsCompacted, "%v: node %v keeps %d bytes of log that its snapshot covers; the limit is %d",
			g, n, before, c.Raft.TrailingBytes)
	}
	due := max(c.SnapshotBytes, r.snapshotBytes(n, g, s.Snapshot))
	// After a failed snapshot, the next is due when the log has grown by the same amount again. The entries that have crossed
	// the threshold may take as much once more.
	behind, afterFailures := r.monitor.consensus.LogBytes(g, s.Snapshot+1, s.Last), due
	if failures := int(r.disks[n].Counts().Files.Failures); failures > 0 {
		afterFailures *= 2 + failures
	}
	if behind > due && !r.excuses(exempt.FailedSnapshot, behind <= afterFailures) {
		r.failf(check.LogsCompacted, "%v: node %v has %d bytes of log after its snapshot, but a new snapshot is due after %d",
			g, n, behind, afterFailures)
	}
}

// snapshotBytes returns the length of the snapshot at index i.
func (r *run) snapshotBytes(n actors.NodeID, g check.Group, i raft.Index) (bytes int) {
	for _, file := range r.disks[n].Files() {
		if strings.HasPrefix(file, fmt.Sprintf("snapshot-%d-%d-", g, i)) {
			for _, piece := range r.disks[n].Pieces(file) {
				bytes += len(piece)
			}
		}
	}
	return bytes
}
