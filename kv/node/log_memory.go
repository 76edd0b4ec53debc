package node

import (
	"cmp"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/budget"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// logShares are the parts of the budget that limit the logs and their replication.
type logShares struct {
	budget.Logs
	// data is [budget.Shares.Data]. Snapshots may use what the stores leave of it.
	data int
	// inflight is [budget.Peers.Entries], and replies is [budget.Peers.Replies].
	inflight, replies int
	// mirrors is [budget.Peers.Mirrors].
	mirrors int
	// backlog is [budget.Work.Backlog].
	backlog int
}

func (c *Config) logShares() logShares {
	shares, peers := budget.Divide(c.MemoryBudget), budget.DividePeers(c.MemoryBudget)
	backlog := budget.DivideWork(c.MemoryBudget).Backlog
	if c.LogBytes > 0 {
		shares.Logs, shares.Data, backlog = int64(c.LogBytes), 0, c.LogBytes
	}
	return logShares{
		Logs: budget.DivideLogs(shares.Logs), data: int(shares.Data), backlog: backlog,
		inflight: peers.Entries, replies: c.Scale.Bytes(peers.Replies), mirrors: peers.Mirrors,
	}
}

// feedBytes returns the memory for the feeds.
func (c *Config) feedBytes() int {
	return cmp.Or(c.FeedBytes, budget.DividePeers(c.MemoryBudget).Feeds)
}

// trackingBytes returns the memory for the keys that clients track.
func (c *Config) trackingBytes() int {
	return cmp.Or(c.TrackingBytes, budget.DivideClients(c.MemoryBudget).Tracking)
}

// logMemory is what a node knows about the memory of its logs.
type logMemory struct {
	shares         logShares
	longEntryBytes int            // see [raft.Config.LongEntryBytes]
	sum            peer.LogMemory // of the replicas' reports
	full           peer.LogLimits // only the flags are set
	archiveBytes   int            // the last result of [Node.archiveMemory], or zero without an archive
	growth         growthMeter
	mirrored       int // the number of replicas that report [peer.LogMemory.Mirrored]
}

func (n *Node) startLogMemory(ctx actors.Context) {
	n.logMemory.shares = n.config.logShares()
	if _, rereads := ctx.Disk().(actors.Rereader); rereads {
		n.logMemory.longEntryBytes = n.config.Scale.Bytes(actors.MinRereadBytes)
		if n.config.LogBytes > 0 {
			n.logMemory.longEntryBytes = min(n.logMemory.longEntryBytes, max(n.logMemory.shares.Buffer/16, 1))
		}
	}
}

// logMemoryBytes returns the use of [budget.Shares.Logs], without the buffers of the journal.
func (n *Node) logMemoryBytes() int { return n.logMemory.sum.Total }

// snapshotPieceBytes returns a length at which the pieces fit into memory if all replicas write a snapshot at once.
func (n *Node) snapshotPieceBytes() int {
	const leastBytes, piecesPerSnapshot = 64 << 10, 2
	return min(max(n.logMemory.shares.Capture/piecesPerSnapshot/n.config.Map.Span(), leastBytes), snapshot.PieceBytes)
}

// logLimits returns the limits of a replica whose state takes the given memory.
func (n *Node) logLimits(stateBytes int) peer.LogLimits {
	m, replicas := &n.logMemory, max(len(n.peers)-1, n.config.Map.Span()) // the directory group needs little
	limits := m.full
	limits.Cached, limits.Trailing = m.shares.Cached/replicas, m.shares.Trailing/replicas
	limits.Pending, limits.Waiting = m.shares.Pending, m.shares.Waiting
	limits.Replies, limits.Mirrors = m.shares.replies, m.shares.mirrors/replicas
	const mostStepBytes = 1 << 20 // keeps the metrics accurate
	limits.Step = min(max(m.shares.Pending/4/replicas, 1), mostStepBytes)
	// All replicas may take snapshots at once, so each gets a part in proportion to its state.
	capture := m.stretch(m.shares.Capture) + max(m.shares.data-m.sum.State, 0)/2
	proportion := float64(stateBytes+limits.Step) / float64(max(m.sum.State, stateBytes)+replicas*limits.Step)
	limits.Capture = max(int(float64(capture)*proportion), 1)
	return limits
}

// logMemoryChanged takes a replica's report, and keeps the sums within their limits.
func (n *Node) logMemoryChanged(ctx actors.Context, report peer.LogMemory) {
	i, hosted := n.find(report.Group)
	if !hosted {
		return
	}
	m, p := &n.logMemory, &n.peers[i]
	mirrored := m.mirrored
	m.count(p.logMemory, -1)
	m.count(report, 1)
	p.logMemory = report
	// One replica keeps to these limits by itself. Each report may be wrong by a step, so the flags end below the limit.
	isFull := func(was bool, bytes, limit int) bool { return bytes > limit+limit/2 || (was && bytes > limit) }
	before := m.full
	m.full.PendingFull = isFull(before.PendingFull, m.sum.Pending, m.shares.Pending)
	m.full.WaitingFull = isFull(before.WaitingFull, m.sum.Waiting, m.shares.Waiting)
	m.full.ReceivedFull = isFull(before.ReceivedFull, m.sum.Received, 2*m.shares.Pending)
	if m.full == before && m.mirrored == mirrored {
		n.sendLogLimits(ctx, p)
	} else {
		for i := range n.peers {
			n.sendLogLimits(ctx, &n.peers[i])
		}
	}
	if m.sum.Replaceable > m.stretch(m.shares.Replaceable) {
		n.compactForMemory(ctx)
	}
	n.limitBacklogs(ctx)
}

// stretch raises a limit that determines how often snapshots are written, if the stores are far larger than the budget allows.
// Such a node cannot keep its budget anyway, and would otherwise spend nearly all its time on snapshots.
func (m *logMemory) stretch(limit int) int {
	const mostStatePerReplaceable = 40 // twice the ratio of the shares at the smallest budget
	return int(float64(limit) * max(float64(m.sum.State)/float64(mostStatePerReplaceable*m.shares.Replaceable), 1))
}

// count adds a report to the sums, or subtracts it if sign is -1.
func (m *logMemory) count(r peer.LogMemory, sign int) {
	m.sum.Total += sign * r.Total
	m.sum.Pending += sign * r.Pending
	m.sum.Waiting += sign * r.Waiting
	m.sum.Received += sign * r.Received
	m.sum.Replaceable += sign * r.Replaceable
	m.sum.Backlog += sign * r.Backlog
	m.sum.State += sign * r.State
	if r.Mirrored {
		m.mirrored += sign
	}
}

// sendLogLimits sends a replica its limits, unless they differ little from the last ones.
func (n *Node) sendLogLimits(ctx actors.Context, p *hostedPeer) {
	limits, old := n.logLimits(p.logMemory.State), p.logLimits.Capture
	if max(limits.Capture-old, old-limits.Capture) < old/8 {
		limits.Capture = old
	}
	limits.Archive = n.archiveLimits(p)
	if p.logMemory.Mirrored {
		limits.Mirrors = n.logMemory.shares.mirrors / n.logMemory.mirrored
	}
	if limits != p.logLimits {
		p.logLimits = limits
		ctx.Send(p.ref, limits)
	}
}

// compactForMemory asks for the snapshot that frees the most memory in relation to its cost.
func (n *Node) compactForMemory(ctx actors.Context) {
	m := &n.logMemory
	gain := func(r peer.LogMemory) float64 { return float64(r.Replaceable) / float64(r.State+m.shares.Buffer) }
	best := &n.peers[0]
	for i := range n.peers {
		if gain(n.peers[i].logMemory) > gain(best.logMemory) {
			best = &n.peers[i]
		}
	}
	if !n.space.planner.AdmitSnapshot(ctx.Now(), best.group) {
		return
	}
	m.sum.Replaceable -= best.logMemory.Replaceable
	best.logMemory.Replaceable = 0 // until it reports again
	ctx.Mark(markLogMemoryFull)
	ctx.Send(best.ref, journal.Compact{Group: best.group})
}

// shareMemory returns c with one replica's share of the entries in flight, and a limit for the entries that it delivers at once.
func (m *logMemory) shareMemory(c raft.Config, partitions int) raft.Config {
	const busyPartitions = 4 // a node leads a part of the partitions, and not all of these fill their windows at once
	c.LongEntryBytes = m.longEntryBytes
	c.InflightBytes = min(c.InflightBytes, m.shares.inflight*busyPartitions/max(partitions, busyPartitions))
	c.BatchBytes = min(c.BatchBytes, cmp.Or(c.InflightBytes/2, 1))
	c.ApplyBytes = min(c.ApplyBytes, m.shares.Replaceable) // no snapshot can begin until a whole delivery is applied
	return c
}
