package space

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
)

// A Capacity is what a node reports to the others about its disk. A write takes space on every replica, so its leader
// must know their capacities. The zero value means that the node has plenty of space, or is not heard from.
type Capacity struct {
	// State is DiskOK unless the disk is full.
	State wire.DiskState
	// Credit is the usable space for writes, or on a full disk the allowance for small additions. It is rounded down, so that it
	// rarely changes.
	Credit uint64
	// Slack is the size of the slack, or zero if the node runs a release that does not report it.
	Slack uint64
	// Reclaiming means that the disk is not full, and that a running compaction is about to raise the credit.
	Reclaiming bool
	// DeletionsOnly means that the node has reached the space that it keeps for deletions.
	DeletionsOnly bool
}

func (c Capacity) isFull() bool { return c.State >= wire.DiskFull }

// isExhausted reports whether the node uses up its reserve, but can still write.
func (c Capacity) isExhausted() bool { return c.State == wire.DiskExhausted }

// noCredit is what a node without credit reports, because zero would mean plenty.
const noCredit = 1

// plentyBytes is the credit from which a node needs no limits, because the writes under way cannot use it up.
const plentyBytes = 4 << 30

// A cluster holds the capacities of the nodes that lack plenty of space, including this node.
type cluster struct {
	members int // the number of nodes in the cluster
	short   []member
	// leftBehind lists the nodes that do not slow this node's writes, unless needsLeftBehind says that one of its leaders
	// cannot do without them.
	leftBehind      []actors.NodeID
	needsLeftBehind bool
	// unconfirmed holds the new data that this node has granted as a leader, in this tick and in the one before. Followers
	// apply an entry only when they hear that it is committed, so their capacities may not include this data yet.
	unconfirmed [2]int
	// grown holds how much the partitions that this node leads have grown in the same ticks. Some growth needs no grant,
	// because it fits into a share or takes the place of data that was just deleted.
	grown [2]int
}

type member struct {
	id actors.NodeID
	Capacity
}

// SetMembers reports the members of the cluster. The capacities of other nodes are forgotten.
func (p *Planner) SetMembers(ids []actors.NodeID) {
	p.cluster.members = len(ids)
	p.cluster.short = slices.DeleteFunc(p.cluster.short, func(m member) bool { return !slices.Contains(ids, m.id) })
}

// SetLeftBehind reports the nodes that the cluster map marks as left behind. The list must not be modified afterwards.
func (p *Planner) SetLeftBehind(ids []actors.NodeID) { p.cluster.leftBehind = ids }

// ignores reports whether the capacity of a node is irrelevant to this node's leaders.
func (c *cluster) ignores(id actors.NodeID) bool {
	return !c.needsLeftBehind && slices.Contains(c.leftBehind, id)
}

// SetPartitions takes a new value of [Config.Partitions].
func (p *Planner) SetPartitions(count int) { p.config.Partitions = count }

// ReportMember takes the capacity of another node.
func (p *Planner) ReportMember(id actors.NodeID, c Capacity) { p.cluster.set(id, c) }

// MemberState returns the state in the last [Capacity] of a node.
func (p *Planner) MemberState(id actors.NodeID) wire.DiskState {
	for _, m := range p.cluster.short {
		if m.id == id {
			return m.State
		}
	}
	return wire.DiskOK
}

func (c *cluster) set(id actors.NodeID, capacity Capacity) {
	i := slices.IndexFunc(c.short, func(m member) bool { return m.id == id })
	switch plenty := capacity == (Capacity{}); {
	case i < 0 && !plenty:
		c.short = append(c.short, member{id, capacity})
	case i >= 0 && plenty:
		c.short = slices.Delete(c.short, i, i+1)
	case i >= 0:
		c.short[i].Capacity = capacity
	}
}

// capacity returns the capacity of this node.
func (p *Planner) capacity() Capacity {
	l := &p.ledger
	if p.lost {
		return Capacity{State: wire.DiskFull}
	}
	if p.isFull() {
		left := l.available() - l.pending - p.requested()
		return Capacity{
			State: p.plan.Status.State, Credit: uint64(roundDown(l.allowance())), Slack: uint64(l.slack()),
			DeletionsOnly: p.plan.Status.State >= wire.DiskExhausted && left < l.forDeletions(),
		}
	}
	// The journal cannot use the space of temporary files before they are gone.
	if credit := min(l.credit(), l.Available()-l.base()); l.Capacity > 0 && credit < plentyBytes {
		return Capacity{Credit: uint64(roundCredit(max(credit, noCredit))), Slack: uint64(l.slack()), Reclaiming: l.curable() && p.reclaiming()}
	}
	return Capacity{}
}

// roundDown returns the greatest power of two up to n, or zero if n is not positive.
func roundDown(n int64) int64 {
	if n <= 0 {
		return 0
	}
	return 1 << (bits.Len64(uint64(n)) - 1)
}

// window returns how many bytes of new writes this node may have under way as a leader, or zero for any number. They go
// to other nodes too, and so do the writes of all other leaders. Each byte may take space three times: in the journal,
// in a snapshot, and beside the largest snapshot. The credit of another node may not include the latest growth yet.
func (c *cluster) window(self actors.NodeID) int64 {
	least := uint64(plentyBytes)
	for _, m := range c.short {
		switch {
		case !m.isFull() && m.id == self:
			least = min(least, m.Credit)
		case c.ignores(m.id):
		case !m.isFull():
			least = min(least, m.Credit-min(3*uint64(c.grown[0]+c.grown[1]), m.Credit))
		case m.isExhausted() && m.Slack > 0: // the entries under way must not use up its space for deletions
			least = min(least, m.Slack/2, maxBase/2)
		}
	}
	if least == plentyBytes {
		return 0
	}
	return max(int64(least)/3/int64(max(c.members, 1)), 1)
}

// shareSpace sets the limits of the replicas. The shares are powers of two, so that they rarely change.
func (p *Planner) shareSpace() {
	l, partitions := &p.ledger, int64(p.config.Partitions)
	limits := peer.DiskLimits{Full: p.plan.Limits.Full, LeftBehind: p.cluster.leftBehind, Hold: l.Capacity > 0 && l.journalSpace() < 0}
	window := p.cluster.window(p.config.Self)
	if p.isFull() {
		window = max(min(l.slack(), l.Available())/32, 1)
	}
	if window > 0 {
		window -= max(l.pending+p.requested()-window, 0) // long writes take the place of the shares
		limits.Share = int(roundDown(max(window/partitions, 1)))
	}
	var full []peer.FullDisk
	for _, m := range p.cluster.short {
		if m.Reclaiming && m.id != p.config.Self {
			limits.Reclaiming = append(limits.Reclaiming, m.id)
		}
		if m.isFull() {
			allowance := min(int64(min(m.Credit, plentyBytes)), maxBase/2)
			full = append(full, peer.FullDisk{
				Node: m.id, Starved: m.State >= wire.DiskStarved, Exhausted: m.State >= wire.DiskExhausted,
				DeletionsOnly: m.DeletionsOnly, Blocked: m.State >= wire.DiskBlocked, Headroom: int(allowance / 4 / partitions),
			})
		}
	}
	if !slices.Equal(full, limits.Full) {
		limits.Full = full
	}
	p.plan.Limits = limits
}

// roundCredit rounds down by less than a fifth. Leaders refuse what exceeds a follower's credit, so a power of two would
// refuse writes that take only half of the usable space.
func roundCredit(credit int64) int64 { return credit - credit%max(roundDown(credit)/4, 1) }

// exceedsFollower reports whether a command, plus the earlier bytes that a follower's report may lack, is too long for that
// follower's node. A leader cannot take an entry back, so an entry that its followers cannot store would block all commands
// behind it. Nodes that are reclaiming space count only if reclaimingToo is set.
func (p *Planner) exceedsFollower(q *request, earlier int, reclaimingToo bool) bool {
	if q.Members == nil {
		return false
	}
	bytes, members := uint64(earlier+q.Bytes), q.Members.Members()
	return slices.ContainsFunc(p.cluster.short, func(m member) bool {
		slack := cmp.Or(m.Slack, uint64(p.ledger.slack()))
		switch {
		case m.Reclaiming && !reclaimingToo:
			return false
		case m.State >= wire.DiskBlocked || m.id == p.config.Self || !slices.Contains(members, raft.ID(m.id)):
			return false
		case m.Reclaiming && q.For == peer.NewGrowth:
			// This credit already includes half of the slack. Without credit, the journal has taken more than that half.
			return m.Credit <= noCredit || 3*bytes > m.Credit+slack/2
		case !m.isFull() && q.For == peer.NewGrowth && 3*bytes > m.Credit+slack:
			return true // the follower counts new data up to three times, and would starve
		case !m.isFull():
			// Half of the slack may be in the credit already. A write may exceed the other half only by half of the base.
			return 2*bytes > m.Credit+(slack+min(slack, maxBase))/2
		case q.For == peer.NewGrowth:
			return true
		case q.For == peer.Upload:
			return 2*bytes > m.Credit
		}
		return bytes > m.Credit+min(slack, maxBase)/4
	})
}
