package planner

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/placement/balance"
	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/kv/internal/placement/zones"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A decision is a state, with what one plan derives from it.
type decision struct {
	State
	history *balance.History
	// held are the loads once the present moves have copied their replicas, and atGoal are the loads of the goal.
	held, atGoal ledger.Loads
	// dead lists the active members that are dead, and recovering the others whose downtime has not yet returned to zero.
	dead, recovering []ring.NodeID
	exceptions       map[int][]ring.Exception
	hasOldRelease    bool // some node is below feature level 4
	hasBarredNode    bool

	// These fields are computed when they are first needed.
	emptiestPeer map[ring.NodeID]ledger.Fill
	zones        *zones.Spread
	ready        []ring.NodeID
}

func (p *Planner) newDecision(s State) *decision {
	d := &decision{
		State: s, history: &p.history, exceptions: map[int][]ring.Exception{},
		held: s.Ledger.Loads(s.Map.Holders), atGoal: s.Ledger.Loads(s.Goal.OwnersOf),
	}
	for _, member := range s.Map.Members {
		status := s.Status(member.ID)
		d.hasBarredNode = d.hasBarredNode || s.Observed[member.ID].Barred
		d.hasOldRelease = d.hasOldRelease || (status.ID != 0 && status.Level < store.LargeLevel)
		switch {
		case member.State != ring.Active:
		case s.Map.Dead(member):
			d.dead = append(d.dead, member.ID)
		case member.Downtime > 0:
			d.recovering = append(d.recovering, member.ID)
		}
	}
	for _, e := range s.Map.Balance.Exceptions {
		d.exceptions[e.Partition] = append(d.exceptions[e.Partition], e)
	}
	return d
}

func (d *decision) spread() zones.Spread {
	if d.zones == nil {
		d.zones = new(zones.NewSpread(d.Map.Members, d.Goal.Owners[:d.Map.Span()]))
	}
	return *d.zones
}

// receivers returns the nodes that may take the replicas of other nodes.
func (d *decision) receivers() []ring.NodeID {
	if d.ready == nil {
		d.ready = []ring.NodeID{}
		for _, member := range d.Map.Members {
			if o := d.Observed[member.ID]; d.Receives(member.ID) && !o.Unstable && !o.Barred {
				d.ready = append(d.ready, member.ID)
			}
		}
	}
	return d.ready
}

// Plan returns the next steps toward the goal.
//
// Nodes that are nearly full cannot exchange replicas, although each has room in the end. If only such moves remain, they are treated
// like moves without room.
func (p *Planner) Plan(s State) Plan {
	d := p.newDecision(s)
	tasks, settled := d.findTasks()
	isMoving := slices.ContainsFunc(tasks, func(t task) bool { return t.moving && t.Leader != 0 })
	stuck := map[ledger.Replica]ledger.Lack{}
	for {
		known := len(stuck)
		plan := d.assign(tasks, stuck).plan(settled, stuck)
		if isMoving || len(plan.Steps) > 0 || len(stuck) == known {
			return plan
		}
	}
}

// needsSteps reports whether the group p is moving, or has yet to gain or lose a replica.
func (s State) needsSteps(p int) bool {
	owners := s.Map.OwnersOf(p)
	_, moving := s.Map.Move(p)
	return moving || len(s.going(p, owners)) > 0 || len(owners) != len(s.Goal.OwnersOf(p))
}

// Backlog returns the groups that plans have yet to change. It does not need the ledger.
func (s State) Backlog() wire.Backlog {
	backlog := wire.Backlog{Epoch: s.Map.Epoch}
	for p := range s.Map.Groups() {
		if owners, goal := s.Map.OwnersOf(p), s.Goal.OwnersOf(p); s.needsSteps(p) || !slices.Equal(owners, goal) {
			g := wire.UnsettledGroup{Partition: p, Incoming: len(ring.Without(goal, owners)), Outgoing: len(ring.Without(owners, goal))}
			backlog.Groups = append(backlog.Groups, g)
		}
	}
	return backlog
}

// findTasks returns the groups that differ from the goal, and a plan for the other groups.
func (d *decision) findTasks() (tasks []task, settled Plan) {
	for p := range d.Map.Groups() {
		owners := d.Map.OwnersOf(p)
		move, moving := d.Map.Move(p)
		if moving {
			owners = move.To
		}
		if d.needsSteps(p) {
			tasks = append(tasks, task{Group: d.Group(p), start: owners, moving: moving})
		} else if !slices.Equal(owners, d.Goal.OwnersOf(p)) {
			settled.Reordered = append(settled.Reordered, p)
		} else if dead := filter(owners, d.isGone); len(dead) > 0 {
			settled.Waits = append(settled.Waits, Wait{Partition: p, Cause: NoReplacement, Nodes: dead})
		}
	}
	return tasks, settled
}

// plan adds the steps of an assignment to a plan. It records in stuck the replicas that have room only in the end.
func (a *assignment) plan(plan Plan, stuck map[ledger.Replica]ledger.Lack) Plan {
	plan.Waits, plan.Reservations = slices.Clone(plan.Waits), map[ring.NodeID]wire.Reservation{}
	plan.staying = map[int][]ring.NodeID{}
	a.reserveForArriving(&plan)
	now := a.held.Clone()
	for id, surplus := range a.Ledger.Surplus { // any order: the nodes are independent
		now.Add(id, surplus)
	}
	firstUrgency := func(t *task) Urgency {
		if len(t.arrivals) == 0 {
			return Optional
		}
		return t.arrivals[0].urgency
	}
	for _, t := range slices.SortedStableFunc(slices.Values(a.tasks), func(x, y *task) int { return cmp.Compare(firstUrgency(x), firstUrgency(y)) }) {
		if !t.isRedirected {
			plan.staying[t.Partition] = filter(a.going(t.Partition, t.start), func(id ring.NodeID) bool { return slices.Contains(t.result, id) })
		}
		if t.moving {
			continue
		}
		if step, wait := a.nextStep(t, now, stuck); wait.Cause != 0 {
			plan.Waits = append(plan.Waits, wait)
		} else {
			a.addStep(&plan, t, step)
		}
	}
	slices.SortStableFunc(plan.Steps, func(x, y Step) int {
		g, h := x.Group, y.Group
		return cmp.Or(prefer(g.Partition == ring.Directory, h.Partition == ring.Directory), cmp.Compare(len(g.Healthy), len(h.Healthy)))
	})
	plan.Withheld, plan.decision, plan.redirections = a.withheld(), a.decision, a.redirections
	return plan
}

// nextStep moves a group one step toward its result. The new replica catches up before the old one is removed, so the number of
// healthy replicas never drops. The loads in now gain the replica.
func (a *assignment) nextStep(t *task, now ledger.Loads, stuck map[ledger.Replica]ledger.Lack) (Step, Wait) {
	p, step := t.Partition, Step{Group: t.Group}
	newcomer, wait := a.firstArrival(t, now, stuck)
	dead, surplus := a.droppedFirst(p, t.start), a.leaver(t.Group, t.start, 0)
	switch {
	case t.Leader == 0:
		return step, a.noLeader(p)
	case len(dead) > 0 && (newcomer.node != 0 || len(t.start)-len(dead) >= survey.SafeVoters):
		step.To = ring.Without(t.start, dead)
	case newcomer.node != 0:
		step.To, step.Newcomer = with(without(t.start, a.leaver(t.Group, t.start, newcomer.node)), newcomer.node), newcomer.node
		step.AwaitsEviction = newcomer.awaitsEviction
	case surplus != 0 && (wait.Cause == 0 || wait.ConcernsRoom()): // dropping it frees room
		step.To = without(t.start, surplus)
	case wait.Cause == 0: // the goal has no other node, so only a stopped replica should go
		return step, Wait{Partition: p, Cause: NoStandIn, Nodes: a.going(p, t.start)}
	default:
		return step, a.withZones(t, wait)
	}
	if weak := weakenedBy(t.Group, t.start, step.To); len(weak) > 0 {
		return step, Wait{Partition: p, Cause: WouldWeaken, Nodes: weak}
	}
	if goal := a.Goal.OwnersOf(p); ring.SameNodes(step.To, goal) {
		step.To = goal
	}
	return step, Wait{}
}

// A start is an arrival that can begin.
type start struct {
	node           ring.NodeID
	awaitsEviction bool
}

// firstArrival returns the first of a group's arrivals that can begin now. If there is none, it returns the most urgent reason.
// Needed replicas take their room in now even while they wait, so that optional replicas cannot take it.
func (a *assignment) firstArrival(t *task, now ledger.Loads, stuck map[ledger.Replica]ledger.Lack) (first start, wait Wait) {
	p := t.Partition
	w, holdsKeys := a.weight(p)
	waits := slices.Clone(t.refusals)
	for _, next := range t.arrivals {
		id, limits := next.node, a.Ledger.Limits[next.node]
		lack := limits.LackFor(now[id], w, next.allowance)
		switch {
		case !a.Receives(id):
			waits = append(waits, Wait{Partition: p, Node: id, Cause: DestinationDown, Urgency: next.urgency})
		case a.Observed[id].Unstable:
			waits = append(waits, Wait{Partition: p, Node: id, Cause: DestinationUnstable, Urgency: next.urgency})
		case holdsKeys && lack != ledger.Nothing:
			waits = append(waits, a.lackOfRoom(p, id, lack, next.allowance, now[id].With(w)))
			waits[len(waits)-1].Urgency = next.urgency
			if a.Ledger.Surplus[id].Memory == 0 {
				stuck[ledger.Replica{Partition: p, Node: id}] = lack
			}
		case first.node == 0:
			first = start{id, holdsKeys && limits.Lack(now[id].With(w), next.allowance) != ledger.Nothing}
		}
		if first.node == id || (next.urgency != Optional && lack == ledger.Nothing) {
			now.Add(id, w)
		}
	}
	if len(waits) > 0 {
		wait = slices.MinFunc(waits, func(x, y Wait) int { return cmp.Compare(x.Urgency, y.Urgency) })
	}
	return first, wait
}

// noLeader returns the wait of a group without a leader.
func (s State) noLeader(p int) Wait {
	away := filter(s.Map.Holders(p), func(id ring.NodeID) bool { return !survey.Serves(s.Status(id)) })
	return Wait{Partition: p, Cause: NoLeader, Nodes: away}
}

// NoLeader returns why the group p has no leader.
func (s State) NoLeader(p int) string { return s.noLeader(p).String() }

// A cache keeps every node at its memory limit, so only a small replica fits beside it. For a large replica, such as a queue with a
// backlog, the destination is asked to evict keys in advance.

// reserveForArriving keeps the reservations of the replicas that are being copied.
func (a *assignment) reserveForArriving(plan *Plan) {
	for _, move := range a.Map.Moves {
		for _, id := range ring.Without(move.To, a.Map.OwnersOf(move.Partition)) {
			a.reserve(plan, move.Partition, id)
		}
	}
}

// reserve asks a node to evict keys for a large replica of the group p, unless it does so for another replica.
func (a *assignment) reserve(plan *Plan, p int, id ring.NodeID) {
	if w, _ := a.weight(p); a.Ledger.Limits[id].IsLarge(w) && plan.Reservations[id].Bytes == 0 && a.Receives(id) {
		plan.Reservations[id] = wire.Reservation{Partition: p, Bytes: w.Memory}
	}
}

// addStep adds a step with its reservation. A plan's move is canceled if the eviction takes too long.
func (a *assignment) addStep(plan *Plan, t *task, step Step) {
	p, id := t.Partition, step.Newcomer
	plan.Steps = append(plan.Steps, step)
	a.reserve(plan, p, id)
	if !step.AwaitsEviction {
		return
	}
	wait := Wait{Partition: p, Node: id, Cause: Evicting}
	plan.Waits = append(plan.Waits, wait)
	unmoved := &task{Group: t.Group, start: t.start, result: t.start}
	if keeper := a.keeper(unmoved, id); keeper != 0 && a.isPlanned(p, id) && !a.isManual(p, id) {
		a.addRedirection(wait, keeper, true)
	}
}

// withheld lists the lost copies that no node has room for, by the goal's node.
func (a *assignment) withheld() (list []wire.Withheld) {
	partitions := map[ring.NodeID][]int{}
	for _, t := range a.tasks {
		p := t.Partition
		failed := filter(a.going(p, t.result), func(id ring.NodeID) bool { return a.fails(p, id) })
		missing := len(a.Goal.OwnersOf(p)) - len(t.result) + len(failed)
		for _, refusal := range t.refusals {
			if missing > 0 && refusal.ConcernsRoom() && len(a.healedNodes(p, refusal.Node)) > 0 {
				partitions[refusal.Node], missing = append(partitions[refusal.Node], p), missing-1
			}
		}
	}
	for _, member := range a.Map.Members {
		if len(partitions[member.ID]) == 0 {
			continue
		}
		var total ledger.Weight
		for _, p := range partitions[member.ID] {
			total = total.Plus(a.Ledger.Partitions[p])
		}
		list = append(list, wire.Withheld{
			Node: member.ID, Partitions: partitions[member.ID], Memory: total.Memory, Disk: total.Disk,
			NeededLimit: a.Ledger.Limits[member.ID].NeededMemory(a.final[member.ID].With(total), ledger.Healing),
		})
	}
	return list
}
