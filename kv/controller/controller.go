// Package controller is the actor that brings a cluster to where its map says it belongs. It runs on
// the node that leads the directory, and works in rounds: it asks all members for their status,
// compares that with the map, proposes steps to the directory and sends requests to leaders.
//
// All that must outlast a controller is in the map or in the logs of the groups, and two controllers
// at a time do no harm:
//
//  1. Steps name the epoch on which they were decided, and the directory refuses them under another.
//  2. A group is asked for other voters only by a move that is in the map, under the epoch of that
//     move. The group refuses lower epochs.
//  3. A move ends when its voters are committed under its epoch. No earlier request can act after that,
//     so the group has no members but the holders that the map names.
package controller

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// Name is what the controller is called.
const Name = "controller"

// A Config holds the times of a controller.
type Config struct {
	// Interval is how long a round waits for answers, and the pause between rounds while something
	// is amiss. The pause is shorter while replicas or leaders move, and longer while all is well.
	Interval time.Duration
	// StartInterval, unless zero, is the first pause of a controller that finds its cluster at the first feature
	// level. Clients wait for that level to be raised, so the pause grows to Interval only with the controller's age.
	StartInterval time.Duration
	// Debounce is how long the goal must have been the same before moves begin: nodes that join
	// together cost fewer moves than one by one.
	Debounce time.Duration
	// Stable is how long a node must have served before it is made a leader, or gets replicas after
	// it was down.
	Stable time.Duration
	// MoveTimeout is how long a new replica may take to catch up. It doubles with each failure.
	MoveTimeout time.Duration
	// Backoff is how long a node to which moves have failed gets only replicas that no other can take.
	Backoff time.Duration
	// MaxMoves limits the moves that are under way in the cluster. Zero selects [ring.MaxMoves], which is the most.
	MaxMoves int
}

// Default returns the times of production.
func Default() Config {
	return Config{
		Interval: time.Second, StartInterval: 10 * time.Millisecond, Debounce: 3 * time.Second, Stable: 10 * time.Second,
		MoveTimeout: 5 * time.Minute, Backoff: 15 * time.Minute,
	}
}

// Times in proportion to Config.Interval.
const (
	busyRounds     = 5  // in one interval, while replicas or leaders move
	idleIntervals  = 10 // between two rounds while all is well
	freshIntervals = 3  // for which a status counts
	downIntervals  = 2  // for which a node is absent before it is down
)

// Liveness tells a controller that its node has stopped hearing another one, hears it again, or
// hears a new process of it.
type Liveness struct {
	Node   ring.NodeID
	Silent bool
}

// Waits tells the node of a controller why groups are not where they belong, whenever that changes.
type Waits []wire.Wait

// timerFired ends a round, or the pause after it.
type timerFired struct{}

// A Controller is the actor. Create one with [New]. Its node sends it each newer [ring.Map].
type Controller struct {
	config Config
	m      ring.Map
	// goal is where the groups belong since goalSince, unless noGoal says why there is none.
	goal      ring.Map
	noGoal    error
	goalSince time.Duration

	nodes     map[ring.NodeID]*node // one for each member
	copying   map[int]time.Duration // by group: how long its new replica has been catching up
	transfers map[int]transfer      // by group
	waits     Waits
	outgrew   time.Duration // for how long the cluster has had too many nodes for its partition count

	// The ID of a status request is the time at which it was sent, plus this random number.
	idOffset  uint64
	askedAt   time.Duration // when the newest round began
	asking    bool          // that round waits for answers
	decidedAt time.Duration // when the last round ended
	stopTimer func()

	startedAt  time.Duration
	newCluster bool // it was at the first feature level then
}

// New returns a controller that begins with the map m when it is started.
func New(c Config, m ring.Map) *Controller {
	if c.MaxMoves <= 0 || c.MaxMoves > ring.MaxMoves {
		c.MaxMoves = ring.MaxMoves
	}
	return &Controller{config: c, m: m, transfers: map[int]transfer{}, stopTimer: func() {}}
}

// Receive handles one message. Nothing depends on the answers to proposals and requests: the next
// round sees what came of them.
func (c *Controller) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	switch m := m.(type) {
	case actors.Started:
		c.idOffset, c.decidedAt = ctx.Rand(), ctx.Now()
		c.startedAt, c.newCluster = ctx.Now(), c.m.Level == kv.FirstLevel
		c.adopt(ctx, c.m)
		c.ask(ctx)
	case ring.Map:
		c.adopt(ctx, m)
		c.ask(ctx)
	case Liveness:
		if n := c.nodes[m.Node]; n != nil {
			n.silent, n.uptime, n.noLeadersUntil, n.status = m.Silent, 0, 0, wire.NodeStatus{}
			n.silentAt = ctx.Now()
			c.ask(ctx)
		}
	case wire.NodeStatus:
		c.receiveStatus(ctx, ring.NodeID(from.Node), m)
	case message.Response:
		reply, _ := directory.DecodeReply(m.Body)
		if m.ID == proposalID && m.Outcome == message.Done && reply.Refusal != nil && reply.Refusal.Code != directory.TryAgain {
			ctx.Log().Error("the directory group rejected the controller's changes: this is a bug, please report it", "reason", reply.Refusal.Reason)
		}
	case timerFired:
		if c.asking {
			c.decide(ctx)
		} else {
			c.ask(ctx)
		}
	}
}

// adopt goes on with another map, and keeps what is known of the members and moves that stay.
func (c *Controller) adopt(ctx actors.Context, m ring.Map) {
	nodes := make(map[ring.NodeID]*node, len(m.Members))
	for _, member := range m.Members {
		n := c.nodes[member.ID]
		if n == nil {
			n = &node{}
		}
		if n.Downtime != member.Downtime {
			n.counted = member.Downtime
		}
		if n.SlowDisk != member.SlowDisk {
			n.diskDoubted = false
		}
		n.Member, nodes[member.ID] = member, n
	}
	copying := map[int]time.Duration{}
	for _, move := range m.Moves {
		if move.Epoch <= c.m.Epoch {
			copying[move.Partition] = c.copying[move.Partition]
		} else {
			ctx.Log().Info(ring.GroupName(move.Partition)+" is moving", "from", m.OwnersOf(move.Partition), "to", move.To)
		}
	}
	goal, err := directory.Goal(m)
	if !slices.EqualFunc(goal.Owners, c.goal.Owners, slices.Equal[[]ring.NodeID]) {
		c.goalSince = ctx.Now()
	}
	c.m, c.nodes, c.copying, c.goal, c.noGoal = m, nodes, copying, goal, err
}

// ask begins a round unless one is under way.
func (c *Controller) ask(ctx actors.Context) {
	if c.asking {
		return
	}
	c.asking, c.askedAt = true, ctx.Now()
	for _, member := range c.m.Members {
		ctx.Send(actors.Ref{Node: actors.NodeID(member.ID), Name: wire.Name}, wire.StatusRequest{ID: c.idOffset + uint64(c.askedAt)})
	}
	c.setTimer(ctx, c.config.Interval)
}

// receiveStatus keeps the newest answer of a member, and ends the round when all have answered that
// are not silent.
func (c *Controller) receiveStatus(ctx actors.Context, from ring.NodeID, s wire.NodeStatus) {
	n, askedAt := c.nodes[from], time.Duration(s.Request-c.idOffset)
	if s.Request == 0 {
		askedAt = c.askedAt // older releases do not say what they answer
	}
	if n == nil || askedAt > c.askedAt || askedAt < n.askedAt {
		return
	}
	n.status, n.askedAt = s, askedAt
	if n.serves() && ctx.Now()-askedAt <= freshIntervals*c.config.Interval {
		n.absent, n.absence = false, 0 // even if no round sees this answer
	}
	awaited := func(m ring.Member) bool { return c.nodes[m.ID].askedAt != c.askedAt && !c.nodes[m.ID].silent }
	if c.asking && !slices.ContainsFunc(c.m.Members, awaited) {
		c.decide(ctx)
	}
}

// A round holds what is decided on one set of answers.
type round struct {
	*Controller
	ctx actors.Context
	now time.Duration
	// elapsed is the time since the round before, as far as the controller was there to watch.
	elapsed time.Duration
	held    map[ring.NodeID]int
	ledger  ledger

	transferBudget int // how many more leaders may be asked to hand over

	steps        directory.Steps
	statesChange bool // of members, by these steps: the goal is out of date
	reasons      Waits
	pause        time.Duration // until the next round
}

// decide ends a round.
func (c *Controller) decide(ctx actors.Context) {
	r := round{
		Controller: c, ctx: ctx, now: ctx.Now(), held: c.m.Held(),
		steps: directory.Steps{Epoch: c.m.Epoch}, pause: idleIntervals * c.config.Interval,
	}
	r.elapsed = min(r.now-c.decidedAt, freshIntervals*c.config.Interval)
	if c.m.Bootstrapped() {
		r.observeNodes()
		r.checkDisks()
		r.updateMembers()
		r.moveReplicas()
		r.placeLeaders()
		r.raiseLevel()
		r.resize()
	} else {
		r.propose(directory.Command{Kind: directory.Bootstrap, Map: c.m})
	}
	if !r.steps.Empty() {
		r.propose(directory.Command{Kind: directory.Reconcile, Steps: r.steps})
	}
	if !slices.Equal(c.waits, r.reasons) {
		c.waits = r.reasons
		ctx.Send(actors.Ref{Node: ctx.Self().Node, Name: wire.Name}, c.waits)
	}
	if c.newCluster && c.config.StartInterval > 0 && r.pause <= c.config.Interval {
		r.pause = min(r.pause, max(c.config.StartInterval, (r.now-c.startedAt)/4))
	}
	c.asking, c.decidedAt = false, r.now
	c.setTimer(ctx, r.pause)
}

func (c *Controller) setTimer(ctx actors.Context, d time.Duration) {
	c.stopTimer()
	c.stopTimer = ctx.After(d, timerFired{})
}

// proposalID tells the answers of the directory from those to other requests.
const proposalID = 1

func (r *round) propose(c directory.Command) {
	r.send(ring.NodeID(r.ctx.Self().Node), ring.Directory, message.Request{ID: proposalID, Body: c.AppendTo(nil)})
	r.watch()
}

// send sends m to the replica of the group p on a node.
func (r *round) send(to ring.NodeID, p int, m actors.Message) {
	r.ctx.Send(actors.Ref{Node: actors.NodeID(to), Name: message.PeerName(wire.Group(p))}, m)
}

// wait says why the group p is not where it belongs.
func (r *round) wait(p int, reason string) {
	if len(r.reasons) < wire.MaxWaits {
		r.reasons = append(r.reasons, wire.Wait{Partition: p, Reason: reason})
	}
	r.watch()
}

// watch says that something is amiss.
func (r *round) watch() { r.pause = min(r.pause, r.config.Interval) }

// hurry says that something was begun that usually ends at once.
func (r *round) hurry() { r.pause = r.config.Interval / busyRounds }
