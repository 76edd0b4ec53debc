package planner

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/ring"
)

// Room is assigned for the placement at the end of all moves, and not in the order in which moves happen to begin or finish. So the
// assignment seldom changes from one round to the next, and a prediction need not know that order.

// A task is a group that has not reached the goal, with its part of an assignment.
type task struct {
	survey.Group
	// start are the owners once the group's present move has ended, and result are the owners after all arrivals.
	start, result []ring.NodeID
	moving        bool
	// coming are the goal's owners that have no room assigned.
	coming   []ring.NodeID
	arrivals []arrival
	// refusals says why nodes in coming have not been assigned their replica.
	refusals []Wait
	// isRedirected says that an exception can overcome a refusal.
	isRedirected bool
}

// An arrival is a new replica that has its room.
type arrival struct {
	node      ring.NodeID
	urgency   Urgency
	allowance ledger.Allowance
}

// An assignment distributes the room that the nodes will have.
type assignment struct {
	*decision
	tasks []*task
	// final are the loads once the assigned replicas have arrived, and the replicas in leaving have left.
	final        ledger.Loads
	redirections []redirection
	// byRoom lists the receivers of each zone, with the most room first. It is nil until it is needed.
	byRoom [][]receiver
}

// assign returns an assignment in which every replica that is counted on to leave does leave. It begins by counting on all, and
// repeats without the replicas whose successors have found no room. The replicas in stuck get none.
func (d *decision) assign(tasks []task, stuck map[ledger.Replica]ledger.Lack) *assignment {
	var leaving []ledger.Replica
	for _, t := range tasks {
		for _, id := range slices.Concat(d.going(t.Partition, t.start), ring.Without(d.Map.Holders(t.Partition), t.start)) {
			leaving = append(leaving, ledger.Replica{Partition: t.Partition, Node: id})
		}
	}
	for {
		a, results := d.newAssignment(tasks, leaving), map[int][]ring.NodeID{}
		a.assignAll(stuck)
		for _, t := range a.tasks {
			results[t.Partition] = t.result
		}
		counted := len(leaving)
		leaving = slices.DeleteFunc(leaving, func(r ledger.Replica) bool { return slices.Contains(results[r.Partition], r.Node) })
		if len(leaving) == counted {
			return a
		}
	}
}

func (d *decision) newAssignment(tasks []task, leaving []ledger.Replica) *assignment {
	a := &assignment{decision: d, final: d.held.Clone()}
	for _, t := range tasks {
		t.result = ring.Without(t.start, d.droppedFirst(t.Partition, t.start))
		t.coming = ring.Without(d.Goal.OwnersOf(t.Partition), t.start)
		a.tasks = append(a.tasks, &t)
	}
	for _, r := range leaving {
		w, _ := d.weight(r.Partition)
		a.final.Remove(r.Node, w)
	}
	return a
}

// assignAll serves the most urgent replicas first. Each tries the goal's node before other nodes, and tries them all before it
// accepts a node that has to evict keys or to which moves have failed.
func (a *assignment) assignAll(stuck map[ledger.Replica]ledger.Lack) {
	tasks := slices.DeleteFunc(slices.Clone(a.tasks), func(t *task) bool { return !a.hasMajority(t) })
	for urgency := Missing; urgency <= Optional; urgency++ {
		a.assignEach(tasks, urgency, false, stuck)
		if a.Ledger.Evicts || a.hasBarredNode {
			a.assignEach(tasks, urgency, true, stuck)
		}
	}
	for _, t := range tasks {
		for surplus := a.leaver(t.Group, t.result, 0); surplus != 0; surplus = a.leaver(t.Group, t.result, 0) {
			t.result = without(t.result, surplus)
		}
	}
}

func (a *assignment) assignEach(tasks []*task, urgency Urgency, isLastResort bool, stuck map[ledger.Replica]ledger.Lack) {
	for _, t := range tasks {
		a.assignGoal(t, urgency, isLastResort, stuck)
	}
	a.byRoom = nil
	for _, t := range tasks {
		a.assignElsewhere(t, urgency, isLastResort)
	}
}

// hasMajority reports whether a group may have a leader, even if it has none just now. Other groups must not claim any room.
func (a *assignment) hasMajority(t *task) bool {
	up := filter(t.start, func(id ring.NodeID) bool { return !a.member(id).Down })
	return t.Leader != 0 || 2*len(up) > len(t.start)
}

// assignGoal gives a group the room on the goal's nodes, for its new replicas of one urgency.
func (a *assignment) assignGoal(t *task, urgency Urgency, isLastResort bool, stuck map[ledger.Replica]ledger.Lack) {
	p := t.Partition
	w, holdsKeys := a.weight(p)
	for _, id := range t.coming {
		leaver := a.leaver(t.Group, t.result, id)
		if a.urgency(p, leaver) != urgency {
			continue
		}
		allowance, refusal := ledger.Allowance{}, a.obstacle(t, id, leaver)
		if holdsKeys && refusal.Cause == 0 {
			allowance = a.allowance(p, id, leaver)
			limits := a.Ledger.Limits[id]
			if lack := cmp.Or(stuck[ledger.Replica{Partition: p, Node: id}], limits.LackFor(a.final[id], w, allowance)); lack != ledger.Nothing {
				refusal = a.lackOfRoom(p, id, lack, allowance, a.final[id].With(w))
			}
		}
		if refusal.Cause == 0 {
			refusal = a.drawback(p, id, urgency, isLastResort)
		}
		t.refusals = slices.DeleteFunc(t.refusals, func(earlier Wait) bool { return earlier.Node == id })
		if refusal.Cause == 0 {
			a.final.Add(id, w)
			t.admit(arrival{id, urgency, allowance}, leaver)
			t.coming = without(t.coming, id)
		} else {
			refusal.Urgency = urgency
			t.refusals = append(t.refusals, refusal)
		}
	}
}

// obstacle returns why a node cannot replace a leaver until something changes, or the zero value.
func (a *assignment) obstacle(t *task, id, leaver ring.NodeID) Wait {
	p, member := t.Partition, a.member(id)
	wait := Wait{Partition: p, Node: id}
	failing := filter(without(t.result, leaver), func(owner ring.NodeID) bool { return a.fails(p, owner) && !slices.Contains(t.Healthy, owner) })
	switch stopped := a.stopped(p, id); {
	case member.Down:
		wait.Cause = DestinationDown
	case member.LeftBehind:
		wait.Cause = DestinationLeftBehind
	case stopped != "":
		wait.Cause, wait.stopped = ReplicaStopped, stopped
	case a.urgency(p, leaver) == Optional && len(failing) > 0 && !slices.Contains(t.Broken, leaver):
		wait.Cause, wait.Nodes = WouldWeaken, failing
	default:
		return Wait{}
	}
	return wait
}

// drawback returns why a node that has room should not get a replica of the group p, or the zero value.
func (a *assignment) drawback(p int, id ring.NodeID, urgency Urgency, isLastResort bool) Wait {
	w, _ := a.weight(p)
	mustEvict := w.Memory > 0 && a.Ledger.Limits[id].MustEvict(a.final[id].With(w)) && !a.isException(p, id)
	switch {
	case a.Observed[id].Barred && (!isLastResort || urgency == Optional):
		return Wait{Partition: p, Node: id, Cause: MovesHaveFailed}
	case mustEvict && (!isLastResort || (urgency == Optional && len(a.dead) > 0)):
		return Wait{Partition: p, Node: id, Cause: WouldEvict}
	}
	return Wait{}
}

func (t *task) admit(next arrival, leaver ring.NodeID) {
	t.result, t.arrivals = with(without(t.result, leaver), next.node), append(t.arrivals, next)
}
