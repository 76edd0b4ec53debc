package node

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/space"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/ring"
)

// While the map records an archive, the replicas keep the entries that it lacks. They get only memory that nothing else
// uses, and return it when the logs or the stores grow.

// archiveMemory returns how far kept entries may raise the memory of all logs. That is the part of the share for logs that
// applied entries may use, and the half of the free share for data that snapshots may not use.
func (n *Node) archiveMemory() int {
	const unbudgetedBytes = 256 << 20 // for an embedded node, whose shares stand for no real memory
	m := &n.logMemory
	data := m.shares.data
	if n.config.MaxMemory > 0 {
		data = min(data, n.config.MaxMemory)
	}
	bytes := m.shares.Cached + m.shares.Replaceable + m.shares.Trailing + m.shares.Capture + max(data-n.stateBytes(), 0)/2
	if n.config.MemoryBudget == 0 {
		return min(bytes, unbudgetedBytes)
	}
	return bytes
}

// stateBytes returns the memory of all stores, by the higher of their two reports.
func (n *Node) stateBytes() (bytes int) {
	for i := range n.peers {
		bytes += max(n.peers[i].memoryBytes, n.peers[i].logMemory.State)
	}
	return bytes
}

// archiveLimits lets a replica use what the others leave, and at least an equal part.
func (n *Node) archiveLimits(p *hostedPeer) peer.ArchiveLimits {
	const clockToleranceSeconds = 60 // the map has the time of the archive's clock
	m, last := &n.logMemory, n.config.Map.LastArchive
	if last == 0 || wire.Partition(p.group) == ring.Directory {
		return peer.ArchiveLimits{}
	}
	applied := func(r peer.LogMemory) int { return r.Total - r.Pending - r.Waiting }
	bytes := max(m.archiveBytes-applied(m.sum)+applied(p.logMemory), m.archiveBytes/len(n.peers))
	limits := p.logLimits.Archive
	if limits.Bytes > bytes || limits.Bytes < bytes-bytes/8 {
		limits.Bytes = bytes - bytes/16 // the margin saves a message for each small change
	}
	limits.Reached = raft.Stamp(last-min(last, clockToleranceSeconds)) * raft.Stamp(time.Second)
	return limits
}

// tickArchive adapts the limits to the map and to the free memory.
func (n *Node) tickArchive(ctx actors.Context) {
	m := &n.logMemory
	switch {
	case n.config.Map.LastArchive != 0:
		m.archiveBytes = n.archiveMemory()
		m.growth.tick()
	case m.archiveBytes != 0:
		m.archiveBytes, m.growth = 0, growthMeter{}
	default:
		return
	}
	for i := range n.peers {
		n.sendLogLimits(ctx, &n.peers[i])
	}
}

// archiveCover returns the [wire.NodeStatus.ArchiveCover]. The journal can grow by at least one generation before it drops
// entries that the archive lacks. The planner compacts it earlier if that would double the usable space.
func (n *Node) archiveCover(disk wire.DiskStatus) time.Duration {
	const longest = time.Hour // lower rates are not measured well
	m := &n.logMemory
	grown, period := m.growth.recent()
	if period == 0 {
		return 0
	}
	memory := m.archiveBytes - min(m.shares.Cached+m.shares.Trailing+m.shares.Capture, m.archiveBytes*2/3)
	journal := int64(n.config.GenerationBytes)
	if disk.Capacity > 0 {
		journal = min(journal, int64(disk.Room)/2)
	}
	periods := min(float64(memory)/float64(grown.Memory+1), float64(journal)/float64(grown.Disk+1))
	return max(time.Duration(min(periods*float64(period), float64(longest))), 1)
}

// A growthMeter adds up the growth of the logs in the current window and the window before it.
type growthMeter struct {
	current, previous    peer.LogGrowth
	ticks, previousTicks int
}

func (g *growthMeter) add(report peer.LogGrowth) {
	g.current.Memory += report.Memory
	g.current.Disk += report.Disk
}

func (g *growthMeter) tick() {
	const window = 15 * time.Second
	g.ticks++
	if time.Duration(g.ticks)*space.TickInterval >= window {
		*g = growthMeter{previous: g.current, previousTicks: g.ticks}
	}
}

func (g *growthMeter) recent() (peer.LogGrowth, time.Duration) {
	sum := peer.LogGrowth{Memory: g.current.Memory + g.previous.Memory, Disk: g.current.Disk + g.previous.Disk}
	return sum, time.Duration(g.ticks+g.previousTicks) * space.TickInterval
}
