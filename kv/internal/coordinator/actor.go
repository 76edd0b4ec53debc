// Package coordinator runs the calls whose keys lie in several partitions.
//
// Every node has the actor, and the one on the leader of partition 0 does the work. It takes the waiting calls as a
// round, runs them as a [store.Program], and commits their operations by two-phase commit. There is one round at a time,
// so there are no deadlocks. The actor keeps nothing that must survive: partition 0 holds the decisions and the
// sessions, and each partition holds its locks. docs/internals/transactions.md describes the protocol.
package coordinator

import (
	"cmp"
	"fmt"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/published"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/scale"
	"github.com/understudy-kv/understudy/ring"
)

// Leadership tells the actor who leads partition 0. Leader is zero if that is not known, or if the cluster is below
// [store.KeyspaceLevel].
type Leadership struct {
	Leader actors.NodeID
	Term   raft.Term
}

func (l Leadership) String() string {
	return fmt.Sprintf("Leadership leader=%v term=%d", l.Leader, l.Term)
}

// An Actor is the coordinator of one node. Create one with [New] and spawn it under [wire.CoordinatorName].
type Actor struct {
	routerConfig router.ActorConfig
	scale        scale.Percent
	ctx          actors.Context // the context of the current Receive or Flush
	leadership   Leadership
	gate         peer.Gate

	router     *router.Actor // nil until this node first leads
	program    *store.Program
	initial    int         // the partition count of a cluster in which no key has moved
	layout     ring.Layout // the committed layout; valid only while an epoch is open
	mover      mover
	partitions []*partition // all groups that a round may have used
	epoch      uint64       // zero until it has been opened
	rounds     uint64       // the number of rounds in this epoch
	openAfter  time.Duration
	// masterEpoch is the highest master epoch of any call or step. Steps pass it on, so it also follows moved keys.
	masterEpoch uint64
	// published holds the positions of the messages of committed rounds, which the messages of later rounds follow. The marks in
	// the shared partitions are not enough, because a subscriber of shard channels does not follow the partitions of the rounds' keys.
	published published.List

	task        *task  // opens an epoch or runs a round; or nil
	round       *round // or nil
	calls       callQueue
	slowShapes  slowShapes
	turns       turns
	gathering   gathering
	uploads     uploads
	downloads   peer.Downloads
	slowReplies peer.SlowReplies
	ticking     bool
	progressed  bool // a partition has answered a round since the last tick
	releasesDue bool // some releases have failed, and are sent again at the next tick
	counts      wire.CoordinatorStatus
	load        load
	allowance   int // the memory that one call may use, or zero
}

// The actor sends itself a tick periodically while it has calls. It sends itself nextTurn to resume a task that has
// yielded to other actors.
type (
	tick     struct{}
	nextTurn struct{}
)

// tickInterval is half of the time after which a client looks for another coordinator.
const tickInterval = 100 * time.Millisecond

// New returns the coordinator of a cluster with the given initial partition count. It reaches the partitions through a
// router with the settings c, in which it fills in the nodes. The scale in c also applies to its rounds.
func New(partitions int, c router.ActorConfig, work peer.WorkLimits) *Actor {
	return &Actor{routerConfig: c, scale: c.Scale, initial: partitions, allowance: work.FullBytes}
}

// limit returns a built-in limit of memory, reduced to the allowance.
func (a *Actor) limit(builtIn int) int { return min(builtIn, cmp.Or(a.allowance, builtIn)) }

// hasMemoryForReplies reports whether clients have fetched enough long replies for another round to begin.
func (a *Actor) hasMemoryForReplies() bool { return a.downloads.Bytes() < a.limit(maxReplyBytes)/2 }

// Receive handles one message.
func (a *Actor) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	a.ctx = ctx
	switch m := m.(type) {
	case actors.Started:
	case Leadership:
		a.setLeadership(m)
	case peer.Gate:
		a.gate = m
	case message.Request:
		a.receiveRequest(from, m)
	case message.Response:
		a.receiveResponse(from, m)
	case wire.NodeStatus:
		a.mover.capacities.receive(ring.NodeID(from.Node), m, ctx.Now())
	case wire.Census:
		if a.round != nil {
			a.round.audiences.receive(m)
		}
	case StatusRequest:
		ctx.Send(from, a.status())
	case tick:
		a.ticking = false
		a.calls.noteDelayed(ctx.Now()-tickInterval, ctx.Now())
		a.sendNotices()
		a.slowReplies.Notify(ctx, a.leader(), a.downloads)
		a.repeatReleases()
		a.expire()
	case nextTurn:
		if a.task != nil {
			a.task.resumed = true
		}
	case nextMove, gatheringEnds: // Flush begins the move or the round
	case wire.ClusterMap:
		a.toRouter(from, m)
	default:
		if from == ctx.Self() { // a timer of the router
			a.toRouter(from, m)
		}
	}
}

func (a *Actor) toRouter(from actors.Ref, m actors.Message) {
	if a.router != nil {
		a.router.Receive(a.ctx, from, m)
	}
}

// receiveResponse handles a response to a request that this actor has relayed, or that its router has sent.
func (a *Actor) receiveResponse(from actors.Ref, r message.Response) {
	if from.Name == wire.CoordinatorName {
		message.RelayResponse(a.ctx, from, r)
		return
	}
	if r.Outcome == message.Working && a.round != nil {
		a.round.long = true
	}
	a.toRouter(from, r)
}

func (a *Actor) leader() raft.ID { return raft.ID(a.leadership.Leader) }

func (a *Actor) leads() bool { return a.leadership.Leader == a.ctx.Self().Node }

func (a *Actor) setLeadership(l Leadership) {
	if l == a.leadership {
		return
	}
	a.leadership = l
	a.cancelTask()
	a.epoch, a.openAfter, a.mover = 0, 0, mover{}
	if !a.leads() {
		a.refuseQueue(message.Response{Outcome: message.NotLeader}, a.ctx.Now())
		a.uploads = uploads{}
	} else if a.router == nil {
		c, self := a.routerConfig, a.ctx.Self()
		c.Contacts, c.Home, c.Survey = []actors.NodeID{self.Node}, self.Node, time.Hour
		a.router = router.NewActor(c)
		a.toRouter(self, actors.Started{})
	}
}

// Flush continues the work as far as it can go without another message.
func (a *Actor) Flush(ctx actors.Context) {
	a.ctx = ctx
	if a.router == nil {
		return
	}
	for a.router.Flush(ctx); a.advance(); {
		a.router.Flush(ctx)
	}
	waits := a.task != nil || a.releasesDue || (a.leads() && a.epoch == 0) || len(a.uploads.bySession)+len(a.downloads) > 0
	if (waits || !a.slowReplies.Idle()) && !a.ticking {
		a.ticking = true
		ctx.After(tickInterval, tick{})
	}
}

// advance begins or continues a task. It reports whether it has done anything.
func (a *Actor) advance() bool {
	switch {
	case a.task != nil:
		return a.resumeTask()
	case !a.leads():
		return false
	case a.epoch == 0 && a.ctx.Now() >= a.openAfter:
		a.startTask(a.openEpoch)
	case a.epoch != 0 && len(a.partitions) < len(a.router.Map().Owners):
		a.addPartitions(len(a.router.Map().Owners))
	case a.epoch != 0 && a.isMoveDue():
		a.startTask(a.runMove)
	case a.epoch != 0 && len(a.calls.waiting) > 0 && !a.gathering.waits(a.ctx.Now()) && a.hasMemoryForReplies():
		a.startTask(a.runRound)
	default:
		return false
	}
	return true
}

// openEpoch fences off all earlier coordinators, learns what they have committed, and releases every partition.
func (a *Actor) openEpoch() {
	open := a.submit(0, store.OpenEpochOp(uint64(a.leadership.Term)))
	a.await(open.isDone)
	if open.Err != nil || open.Results[0].Code != store.OK {
		a.openAfter = a.ctx.Now() + tickInterval
		return
	}
	a.ctx.Mark(markOpened)
	a.epoch, a.rounds = open.Results[0].Epoch(), 0
	a.layout = open.Results[0].Layout()
	a.layout.Count = cmp.Or(a.layout.Count, a.initial)
	a.published.Note(open.Results[0].Published(), a.ctx.Now())
	committed := open.Results[0].CommittedSteps()
	for len(a.partitions) < max(len(committed), a.layout.Span()) {
		a.partitions = append(a.partitions, new(partition))
	}
	for i, p := range a.partitions {
		p.committed = store.StepID{}
		if i < len(committed) {
			p.committed = committed[i]
		}
		a.release(i, nil)
	}
}

// addPartitions takes note of further groups. No round has committed there, but an earlier coordinator may have left locks.
func (a *Actor) addPartitions(groups int) {
	for len(a.partitions) < groups {
		a.partitions = append(a.partitions, new(partition))
		a.release(len(a.partitions)-1, nil)
	}
}

// expire drops what has waited for too long.
func (a *Actor) expire() {
	now := a.ctx.Now()
	a.uploads.expire(now)
	a.downloads.Expire(now)
	a.calls.dropAbandoned(now)
	if a.round == nil || !a.round.long {
		a.refuseQueue(blocked, now-maxQueueTime)
	}
}

// Release implements [actors.Releaser]. It ends the coroutine of the task.
func (a *Actor) Release() {
	if a.task != nil {
		a.task.stop()
	}
}
