package node

import (
	"cmp"
	"math/bits"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/ring"
)

// A node keeps writes that are under way within its budget. Each replica has a share, and asks for what is beyond.

// A spaceRequest is that of a peer, with the time of its arrival.
type spaceRequest struct {
	peer.SpaceRequest
	at time.Duration
}

const (
	// plentyBytes is a credit that writes under way cannot use up.
	plentyBytes = 4 << 30
	// maxSpaceWait is how long a request waits for space that is being freed. It is shorter than a client's timeout.
	maxSpaceWait = 2 * time.Second
	// starvedTime is how long a node counts as starved after it had no space for what a group needs of it.
	starvedTime = time.Second
)

// roundDown returns the greatest power of two up to n, and at least one.
func roundDown(n int64) int64 { return 1 << (bits.Len64(uint64(max(n, 1))) - 1) }

// window returns how many bytes of new writes this node may have under way, or zero for any number. They go to other
// nodes too, and so do the writes of all other leaders.
func (n *Node) window() int64 {
	if len(n.space.short) == 0 {
		return 0
	}
	least := slices.MinFunc(n.space.short, func(a, b diskState) int { return cmp.Compare(a.Credit, b.Credit) })
	return max(int64(min(least.Credit, plentyBytes))/3/int64(len(n.config.Map.Members)), 1)
}

// shareSpace divides the window among the replicas. The share is a power of two, so that it rarely changes.
func (n *Node) shareSpace(ctx actors.Context) {
	s, spare := &n.space, n.window()
	if s.status.State >= wire.DiskFull {
		spare = max(min(s.budget.slack(), s.budget.Available())/32, 1)
	}
	share := 0
	if spare > 0 {
		share = int(roundDown(spare / int64(n.config.Map.Partitions())))
	}
	if hold := s.mustHold(0); share != s.limits.Share || hold != s.limits.Hold {
		s.limits.Share, s.limits.Hold = share, hold
		n.sendDiskLimits(ctx)
	}
}

// mustHold reports whether so many more bytes have to wait for a snapshot transfer, or for a compaction that is running
// or can begin. Even deletions grow the journal, and a node whose journal has taken the space for its largest snapshot
// could never recover. If compaction does not help, only deletions can, so nothing is held.
func (s *spaceKeeper) mustHold(bytes int) bool {
	b := &s.budget
	if s.status.State < wire.DiskFull || b.pending+int64(bytes) <= b.room()+b.slack()+b.base()/4 {
		return false
	}
	return s.reclaiming() || s.transferring || !s.failed && b.log > b.leastLog() && b.available() >= b.largest+b.base()/2
}

// pendingAsLeader returns the bytes that are under way in the partitions that this node leads.
func (n *Node) pendingAsLeader() (bytes int64) {
	for _, p := range n.peers {
		if partition := wire.Partition(p.group); partition != ring.Directory && n.leaders[partition] == ring.NodeID(n.self) {
			bytes += int64(p.disk.Pending)
		}
	}
	return bytes
}

// exceedsFollower reports whether this node leads a partition whose next command is too long for the slack, and for
// the credit of another replica's node. A leader cannot take an entry back, so one that its followers cannot store
// would block all commands behind it. That includes long commands that need not add data, such as scripts.
func (n *Node) exceedsFollower(q peer.SpaceRequest) bool {
	s, partition := &n.space, wire.Partition(q.Group)
	if int64(q.Bytes) <= s.budget.slack() || partition == ring.Directory || n.leaders[partition] != ring.NodeID(n.self) {
		return false
	}
	follows := func(id actors.NodeID) bool {
		return id != n.self && slices.Contains(n.config.Map.Holders(partition), ring.NodeID(id))
	}
	return slices.ContainsFunc(s.limits.Full, func(d peer.FullDisk) bool { return follows(d.Node) && !d.Blocked }) ||
		slices.ContainsFunc(s.short, func(d diskState) bool { return follows(d.Node) && 2*uint64(q.Bytes) > d.Credit })
}

// answerSpaceRequests answers the requests that need not wait any longer.
func (n *Node) answerSpaceRequests(ctx actors.Context) {
	s := &n.space
	if len(s.requests) == 0 {
		return
	}
	window, led := n.window(), n.pendingAsLeader()
	s.requests = slices.DeleteFunc(s.requests, func(q spaceRequest) bool {
		i, hosted := n.find(q.Group)
		if !hosted {
			return true
		}
		late, bytes := ctx.Now()-q.at >= maxSpaceWait, int64(q.Bytes)
		answer, waits := s.judge(q.SpaceRequest, n.peers[i].disk, late)
		if n.exceedsFollower(q.SpaceRequest) {
			answer, waits = peer.SpaceAnswer{}, false
		}
		if answer.Granted && q.For == peer.NewGrowth {
			if window > 0 && led >= bytes && led+bytes > window && !late {
				return false
			}
			led += bytes
		}
		if answer.Granted {
			n.peers[i].disk.Pending += q.Bytes
			s.budget.pending += bytes
		}
		if answer == (peer.SpaceAnswer{}) && !waits && q.For != peer.NewGrowth {
			s.starvedUntil = ctx.Now() + starvedTime
		}
		if !waits {
			ctx.Send(n.peers[i].ref, answer)
		}
		return !waits
	})
}

// judge decides about a request. Growth counts for the journal, for a snapshot, and again in the largest
// replica. It waits while a pass is about to make room. The last new write may reach into the slack, and so makes
// the node full. What a leader has accepted may use all the slack, but not the space that compaction needs. What
// is essential waits for a compaction that needs the space, and may otherwise use anything short of making the
// journal wait.
func (s *spaceKeeper) judge(q peer.SpaceRequest, u peer.DiskUse, late bool) (answer peer.SpaceAnswer, waits bool) {
	b := &s.budget
	bytes := b.pending + int64(q.Bytes)
	cost := 2*bytes + max(int64(u.Next+u.Pending+q.Bytes)-b.largest, 0)
	cost += b.copied + b.unwritten
	cost += max(b.transient-b.largest-b.debt, 0) // many snapshots at once take more than is kept for them
	curable := b.reclaimable() > b.slack()/2
	switch {
	case q.For == peer.NewGrowth && s.status.State >= wire.DiskFull:
		return answer, false
	case s.mustHold(q.Bytes):
		return peer.SpaceAnswer{Busy: true}, !late
	case b.Capacity == 0, cost <= b.credit():
		answer.Granted = true
	case q.For == peer.Essential:
		answer.Granted = bytes <= b.Available()-min(b.base(), b.Available())/2
	case curable && s.reclaiming():
		return peer.SpaceAnswer{Busy: true}, !late
	case q.For == peer.AcceptedGrowth:
		answer.Granted = cost <= b.room()+b.slack()
	case curable && !late: // the next pass is due
		return answer, true
	default:
		answer.Granted = 2*b.pending <= b.credit() && cost <= b.room()+b.slack()
	}
	return answer, !answer.Granted && !late && (b.pending > 0 || s.reclaiming())
}
