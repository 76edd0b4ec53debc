// Package controller is the actor that reconciles a cluster with its map. It runs on the directory group's leader, and
// works in rounds. In each round it asks all members for their status, records which of them are down, and has the planner decide
// where replicas go. It then proposes steps to the directory group, and sends requests to group leaders.
//
// All state that must outlive a controller is in the map or in the groups' logs. Two concurrent controllers do no harm:
//
//  1. Steps carry the map epoch on which they are based, and the directory group rejects them at any other epoch.
//  2. A group is asked to change its voters only for a move that is in the map, and the request carries that move's
//     epoch. The group rejects lower epochs.
//  3. A move ends when its voters are committed with its epoch. No earlier request can take effect after that, so a
//     group's members are always among the holders that the map lists.
package controller

import (
	"maps"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/planner"
	"github.com/understudy-kv/understudy/kv/internal/placement/related"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// Name is the controller's actor name.
const Name = "controller"

// A Config holds a controller's intervals and limits.
type Config struct {
	// Interval is how long a round waits for answers, and the pause between rounds while something needs attention. The
	// pause is shorter while replicas or leaders are moving, and longer while the cluster is healthy.
	Interval time.Duration
	// StartInterval, if not zero, is the initial pause of a controller that starts in a cluster at the first feature
	// level. Clients are waiting for the feature level to be raised, so the pause grows to Interval only gradually.
	StartInterval time.Duration
	// Debounce is how long the target placement must stay unchanged before moves start. Nodes that join together then
	// cause fewer moves than if they were handled one by one.
	Debounce time.Duration
	// Stable is how long a node must have been serving before it is made a leader, or receives replicas after it was
	// down.
	Stable time.Duration
	// MoveTimeout is how long a new replica may take to catch up. It doubles with each failure of its node, and with
	// each late copy of its group, which may simply be large.
	MoveTimeout time.Duration
	// Backoff is how long a node to which moves have failed receives only replicas that no other node can take.
	Backoff time.Duration
	// MaxMoves limits the concurrent moves in the cluster. Zero selects the maximum, [ring.MaxMoves].
	MaxMoves int
	// BusyCalls is the number of calls per second below which a node keeps its leaders. Zero selects the default of 100.
	BusyCalls uint64
}

// Default returns the production configuration.
func Default() Config {
	return Config{
		Interval: time.Second, StartInterval: 10 * time.Millisecond, Debounce: 3 * time.Second, Stable: 10 * time.Second,
		MoveTimeout: 5 * time.Minute, Backoff: 15 * time.Minute,
	}
}

// These constants are relative to Config.Interval.
const (
	busyRounds     = 5  // rounds per interval while replicas or leaders are moving
	idleIntervals  = 10 // intervals between two rounds while the cluster is healthy
	freshIntervals = 3  // intervals for which a status remains valid
	downIntervals  = 2  // intervals for which a node must be absent to be marked down
)

// Liveness tells a controller that another node has become unreachable from its node, is reachable again, or has
// restarted.
type Liveness struct {
	Node   ring.NodeID
	Silent bool
}

// Waits tells the controller's node why groups have not reached their target placement. It is sent whenever the reasons
// change.
type Waits []wire.Wait

// timerFired ends a round, or the pause after it.
type timerFired struct{}

// A Controller is the controller actor. Create one with [New]. Its node sends it each new [ring.Map].
type Controller struct {
	config Config
	m      ring.Map
	// goal is the target placement, which last changed at goalSince. If none can be computed, noGoal holds the reason.
	goal      ring.Map
	noGoal    error
	goalSince time.Duration

	nodes       map[ring.NodeID]*node // one for each member
	copying     map[int]time.Duration // by group: how long its new replica has been catching up
	lateCopies  map[int]int           // by group: how many copies have timed out since it was last at its goal
	transfers   map[int]transfer      // by group
	comparisons map[int]comparison    // by partition
	waits       Waits
	rules       ruleHistory
	planner     *planner.Planner
	outgrew     time.Duration // how long the cluster has had too many nodes for its partition count
	// examinedEpoch is the epoch of the map whose exceptions were last examined.
	examinedEpoch uint64
	// handoverSince is when this controller first saw the map's outgoing master.
	handoverSince time.Duration
	// reportedWithheld and reportedBacklog are what the node was last sent.
	reportedWithheld Withheld
	reportedBacklog  wire.Backlog
	// reservations are sent with the next status requests.
	reservations map[ring.NodeID]wire.Reservation

	// The ID of a status request is the time at which it was sent, plus this random number.
	idOffset  uint64
	askedAt   time.Duration // when the newest round began
	asking    bool          // the newest round is still waiting for answers
	hasNews   bool          // a node's status may have changed since it answered that round
	decidedAt time.Duration // when the last round ended
	stopTimer func()

	startedAt  time.Duration
	newCluster bool // the cluster was at the first feature level at startedAt
}

// New returns a controller whose initial map is m.
func New(c Config, m ring.Map) *Controller {
	if c.MaxMoves <= 0 || c.MaxMoves > ring.MaxMoves {
		c.MaxMoves = ring.MaxMoves
	}
	return &Controller{
		config: c, m: m, transfers: map[int]transfer{}, comparisons: map[int]comparison{}, lateCopies: map[int]int{}, stopTimer: func() {},
		planner: planner.New(planner.Config{Interval: c.Interval, Patience: c.Stable / 2, BusyCalls: c.BusyCalls}),
		rules:   ruleHistory{bars: map[string]bar{}},
	}
}

// Receive handles one message. The controller does not rely on the responses to its proposals and requests, because the
// next round observes their effects.
func (c *Controller) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	switch m := m.(type) {
	case actors.Started:
		c.idOffset, c.decidedAt, c.handoverSince = ctx.Rand(), ctx.Now(), ctx.Now()
		c.startedAt, c.newCluster = ctx.Now(), c.m.Level == store.FirstLevel
		c.adopt(ctx, c.m)
		c.ask(ctx)
	case ring.Map:
		if m.OnlyArchiveDiffers(c.m) {
			if backlog := c.reportedBacklog; backlog.Epoch == c.m.Epoch {
				backlog.Epoch = m.Epoch
				c.reportBacklog(ctx, backlog)
			}
			c.m = m // for the epoch of the next steps
			return
		}
		c.adopt(ctx, m)
		c.ask(ctx)
	case Liveness:
		if n := c.nodes[m.Node]; n != nil {
			n.silent, n.uptime, n.noLeadersUntil, n.status = m.Silent, 0, 0, wire.NodeStatus{}
			n.silentAt = ctx.Now()
			c.ask(ctx)
		}
	case wire.StatusRequest: // a node has urgent news
		c.hasNews = c.asking
		c.ask(ctx)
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

// adopt switches to a new map, and keeps its observations of the members and moves that remain.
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
		if n.Down && !member.Down { // it has served, although perhaps only another controller could see that
			n.absent, n.absence = false, 0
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
	maps.DeleteFunc(c.lateCopies, func(p, _ int) bool { return !m.HasGroup(p) || ring.SameNodes(m.OwnersOf(p), goal.OwnersOf(p)) })
	isPlanned := m.Span() == c.m.Span() && !slices.Equal(m.Balance.Exceptions, c.m.Balance.Exceptions) &&
		slices.Equal(m.Members, c.m.Members)
	if !isPlanned && !slices.EqualFunc(goal.Owners, c.goal.Owners, slices.Equal[[]ring.NodeID]) {
		c.goalSince = ctx.Now()
	}
	if m.OutgoingMaster != c.m.OutgoingMaster {
		c.handoverSince = ctx.Now()
	}
	c.m, c.nodes, c.copying, c.goal, c.noGoal = m, nodes, copying, goal, err
}

// ask starts a round by requesting every member's status, unless a round is in progress.
func (c *Controller) ask(ctx actors.Context) {
	if c.asking {
		return
	}
	c.asking, c.askedAt = true, ctx.Now()
	request := wire.StatusRequest{ID: c.idOffset + uint64(c.askedAt), Query: related.Query(c.rules.candidates)}
	for _, member := range c.m.Members {
		request.Reservation = c.reservations[member.ID]
		ctx.Send(actors.Ref{Node: actors.NodeID(member.ID), Name: wire.Name}, request)
	}
	c.setTimer(ctx, c.config.Interval)
}

// receiveStatus stores a member's newest status, and ends the round once all reachable members have answered.
func (c *Controller) receiveStatus(ctx actors.Context, from ring.NodeID, s wire.NodeStatus) {
	n, askedAt := c.nodes[from], time.Duration(s.Request-c.idOffset)
	if s.Request == 0 {
		askedAt = c.askedAt // older releases do not echo the request's ID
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

// A round holds the decisions that are based on one set of status answers.
type round struct {
	*Controller
	ctx actors.Context
	now time.Duration
	// elapsed is the time since the previous round. It is capped, so that time in which the controller was not
	// observing does not count.
	elapsed time.Duration
	held    map[ring.NodeID]int
	state   planner.State
	plan    planner.Plan

	transferBudget int // how many more leadership transfers this round may request
	comparing      int // how many moves wait for a comparison

	steps        directory.Steps
	statesChange bool // these steps change a member's state or record its death, so the goal is outdated
	reasons      Waits
	withheld     Withheld
	pause        time.Duration // until the next round
}

// decide ends a round by acting on the collected answers.
func (c *Controller) decide(ctx actors.Context) {
	r := round{
		Controller: c, ctx: ctx, now: ctx.Now(), held: c.m.Held(),
		steps: directory.Steps{Epoch: c.m.Epoch}, pause: idleIntervals * c.config.Interval,
	}
	r.elapsed = min(r.now-c.decidedAt, freshIntervals*c.config.Interval)
	if c.m.Bootstrapped() {
		r.observeNodes()
		r.state = r.survey()
		r.checkDisks()
		r.observeSpace()
		r.updateMembers()
		r.plan = r.planner.Plan(r.state)
		r.changeGoal()
		r.moveReplicas()
		r.placeLeaders()
		r.raiseLevel()
		if r.steps.Balance == nil { // otherwise they would judge the free capacity in an outdated goal
			r.resize()
			r.followRules()
			r.balanceGrowth()
		}
		r.reportBacklog(ctx, r.backlog())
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
	r.reportWithheld()
	if c.newCluster && c.config.StartInterval > 0 && r.pause <= c.config.Interval {
		r.pause = min(r.pause, max(c.config.StartInterval, (r.now-c.startedAt)/4))
	}
	if c.hasNews {
		r.watch()
	}
	c.asking, c.hasNews, c.decidedAt = false, false, r.now
	c.setTimer(ctx, r.pause)
}

func (c *Controller) setTimer(ctx actors.Context, d time.Duration) {
	c.stopTimer()
	c.stopTimer = ctx.After(d, timerFired{})
}

// proposalID distinguishes the directory group's responses from the responses to other requests.
const proposalID = 1

func (r *round) propose(c directory.Command) {
	r.send(ring.NodeID(r.ctx.Self().Node), ring.Directory, message.Request{ID: proposalID, Body: c.AppendTo(nil)})
	r.watch()
}

// send sends m to the replica of the group p on a node.
func (r *round) send(to ring.NodeID, p int, m actors.Message) {
	r.ctx.Send(actors.Ref{Node: actors.NodeID(to), Name: message.PeerName(wire.Group(p))}, m)
}

// wait records why the group p has not reached its target placement.
func (r *round) wait(p int, reason string) {
	if len(r.reasons) < wire.MaxWaits {
		r.reasons = append(r.reasons, wire.Wait{Partition: p, Reason: reason})
	}
	r.watch()
}

// watch shortens the pause before the next round to one interval, because something needs attention.
func (r *round) watch() { r.pause = min(r.pause, r.config.Interval) }

// hurry shortens the pause further, because the round started something that usually finishes quickly.
func (r *round) hurry() { r.pause = r.config.Interval / busyRounds }
