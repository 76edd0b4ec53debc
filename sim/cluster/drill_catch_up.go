package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

// In this drill, a follower fetches a snapshot while short writes make its leader compact the log several times.

const (
	catchUpValues, catchUpValueBytes = 100, 20_000
	catchUpDataBytes                 = catchUpValues * catchUpValueBytes
	// catchUpTransferTime is how long the rate limit makes one snapshot take.
	catchUpTransferTime = 6 * time.Second
	// catchUpBound is a server's memory for logs, and so also its bound for backlogs.
	catchUpBound = 256 << 10
	// With calmWritePause, the writes during one transfer take about half of the bound. With hastyWritePause, they take twice
	// the bound.
	calmWritePause, hastyWritePause = 12 * time.Millisecond, 3 * time.Millisecond
	maxCatchUpCopies                = 1.5
)

func setCatchUpLimits(c *node.Config) {
	c.LogBytes, c.Snapshots.BytesPerSecond = catchUpBound, catchUpDataBytes/int(catchUpTransferTime/time.Second)
}

// A busyCatchUp is the state of the drill.
type busyCatchUp struct {
	*drill
	follower   actors.NodeID
	writePause time.Duration // zero ends the writes
	received   int           // the bytes that other nodes have sent to the follower
}

func (d *drill) catchUpUnderWrites() {
	if !d.needs(len(d.followers()) == 2, "three replicas") {
		return
	}
	c := &busyCatchUp{drill: d, follower: d.followers()[0], writePause: calmWritePause}
	d.cleanup = append(d.cleanup, func() { c.writePause = 0 })
	c.leaveFollowerBehind()
	c.keepWriting()
	d.run.boot(c.follower)
	disturbances := []func(){func() {}, c.freezeDisk, c.crashFollower, c.outrunFollower, c.replaceLeader}
	disturbances[uint64(d.run.plan.Seed)%uint64(len(disturbances))]()
	c.awaitEnd()
}

// leaveFollowerBehind stops the follower and writes the data. It leaves a snapshot whose log has overwritten most values.
func (c *busyCatchUp) leaveFollowerBehind() {
	c.run.world.Crash(c.follower)
	c.run.checkProgress()
	write := func(values int) {
		for i := range values {
			c.do(store.Op{Kind: store.Put, Key: c.key(fmt.Sprint(i)), Value: make([]byte, catchUpValueBytes)})
		}
	}
	write(catchUpValues)
	group := wire.Group(c.partition)
	for _, n := range c.run.servers {
		c.run.world.Send(actors.Ref{Node: n, Name: message.PeerName(group)}, journal.Compact{Group: group})
	}
	c.sleep(time.Second)
	write(catchUpValues * 3 / 4)
	c.run.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if e.To.Node == c.follower && e.From.Node != c.follower {
			c.received += e.Size
		}
	})
}

func (c *busyCatchUp) keepWriting() {
	if c.writePause > 0 {
		c.submit(c.run.clients[1], c.newRequest(store.Op{Kind: store.Put, Key: c.key("short"), Value: []byte("x")}))
		c.run.world.After(c.writePause, c.keepWriting)
	}
}

func (c *busyCatchUp) statusOf(n actors.NodeID) message.Status {
	s, _ := c.run.collectStatus([]actors.NodeID{n})[ring.NodeID(n)].Replica(c.partition)
	return s
}

// requireBacklogWithin checks the memory of the entries before the leader's snapshot, without their data.
func (c *busyCatchUp) requireBacklogWithin(limit int, follower string) {
	s := c.statusOf(c.leader()).Raft
	bytes := int(s.Snapshot+1-s.First) * raft.EntryMemoryBytes
	c.require(bytes <= limit, check.CatchUpsEnd, "the leader keeps %d bytes for %s; the limit is %d", bytes, follower, limit)
}

// The disturbances begin during the transfer. The next transfer begins when they end, and must be the last.

func (c *busyCatchUp) freezeDisk() {
	const patience = 32 * time.Second
	c.sleep(catchUpTransferTime * 2 / 3)
	thaw := c.run.stickDisk(nil, c.follower)
	c.writePause = time.Second // the bound must not be what ends the backlog
	c.sleep(patience)
	c.requireBacklogWithin(catchUpBound/16, "a follower with a frozen disk")
	thaw()
	c.writePause, c.received = calmWritePause, 0
}

func (c *busyCatchUp) crashFollower() {
	const patience = 6 * time.Second
	c.sleep(catchUpTransferTime * 2 / 3)
	c.run.world.Crash(c.follower)
	c.writePause = time.Second
	c.sleep(patience)
	c.requireBacklogWithin(catchUpBound/16, "a dead follower")
	c.run.boot(c.follower)
	c.writePause, c.received = calmWritePause, 0
}

func (c *busyCatchUp) outrunFollower() {
	const polls = 30
	c.writePause = hastyWritePause
	for range polls {
		c.sleep(catchUpTransferTime / polls)
		if slices.Contains(c.statusOf(c.leader()).CatchUp.Outrun, raft.ID(c.follower)) {
			c.requireBacklogWithin(catchUpBound, "a follower that the writes have outrun")
			c.writePause, c.received = calmWritePause, 0
			return
		}
	}
	c.require(false, check.CatchUpsEnd, "the leader does not report that the backlog has exceeded its bound")
}

// replaceLeader transfers the leadership to a replica that has kept no backlog.
func (c *busyCatchUp) replaceLeader() {
	c.sleep(catchUpTransferTime / 3)
	others := slices.DeleteFunc(c.followers(), func(n actors.NodeID) bool { return n == c.follower })
	leader := actors.Ref{Node: c.leader(), Name: message.PeerName(wire.Group(c.partition))}
	c.run.world.Send(leader, message.TransferRequest{To: raft.ID(others[0])})
	c.received = 0
}

// awaitEnd waits until the follower reports that it follows the log, and checks that report and the cost.
func (c *busyCatchUp) awaitEnd() {
	const poll = 250 * time.Millisecond
	consensus, sawProgress := c.run.monitor.consensus, false
	for range 2 * catchUpTransferTime / poll {
		committed := consensus.Committed(c.group())
		c.sleep(poll)
		s := c.statusOf(c.follower)
		sawProgress = sawProgress || s.CatchUp.Percent > 0
		if !sawProgress || s.CatchUp.Stage != message.FollowingLog {
			continue
		}
		copies := float64(c.received) / catchUpDataBytes
		c.run.world.Note(fmt.Sprintf("the catch-up took %.2f copies of the data", copies))
		c.require(copies <= maxCatchUpCopies, check.CatchUpsEnd, "node %v has received %.1f copies of the data", c.follower, copies)
		c.sleep(poll)
		applied := consensus.AppliedBy(c.group(), check.Node(c.follower))
		c.require(applied >= committed, check.CatchUpsEnd, "node %v claims to follow the log at entry %d of %d", c.follower, applied, committed)
		return
	}
	c.require(false, check.CatchUpsEnd, "node %v has not reported its progress and caught up within %v", c.follower, 2*catchUpTransferTime)
}
