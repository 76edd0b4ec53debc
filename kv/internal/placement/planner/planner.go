// Package planner decides where replicas go. The controller carries out its plans, and [Predict] applies the same plans until none
// remains, for status and for dry runs. It is pure: what it remembers is in a [Planner], and time is an argument.
//
// Its priorities are, in this order: every partition has all its copies; the copies are in distinct zones; no node fills while
// another has room; replicas are where the ring puts them; and leaders share the calls. docs/internals/placement.md explains them.
//
// Some related decisions are made elsewhere:
//
//   - The rules in kv/directory are replicated, so they read only the map, and change only with a feature level.
//   - The detectors of slow disks, full disks, flapping and poor links produce the facts that the survey reads. The last two must
//     work without the directory group.
//   - A node that stops or withdraws cannot wait for statuses. It chooses its successors from the map and from its heartbeats.
//   - Readiness follows one node's replicas over time, which no single survey shows. It asks the controller which replicas have
//     no room.
//   - The coordinator asks the ledger whether moving keys fit, but chooses the size of its rounds itself.
//   - A node refuses writes by its own memory and disk space. Its status reports the result to the ledger.
package planner

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/placement/balance"
	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A State is a cluster at one moment.
type State struct {
	survey.Survey
	Ledger ledger.Ledger
	// Goal is the target placement of the map.
	Goal ring.Map
	// Observed is what a controller has learned by watching each node. It may be nil.
	Observed map[ring.NodeID]Observation
	// Shrinking lists the partitions whose keys are about to be spread, so that relief need not move them.
	Shrinking []int
}

// NewState returns the state of a surveyed cluster with the target placement goal.
func NewState(s survey.Survey, goal ring.Map) State {
	return State{Survey: s, Ledger: ledger.New(s), Goal: goal}
}

// An Observation holds the facts about a node that one status cannot show.
type Observation struct {
	// Reachable reports that other nodes hear it, even if it has not answered.
	Reachable bool
	// Unstable reports that it has returned only a moment ago.
	Unstable bool
	// Barred reports that moves to it have failed. It receives only the replicas that no other node can take.
	Barred bool
	// KeepsLeaders reports that no leader should move to or from it now.
	KeepsLeaders bool
	// Lost lists the groups whose replica on it has been stopped for the grace period.
	Lost []int
}

// A Plan says what should happen next on the way to the goal. A cluster whose plan is empty has settled.
type Plan struct {
	// Steps are the moves that can begin, the most urgent first. Any of them may begin, in any order, because each has its room.
	Steps []Step
	// Reordered lists the groups whose owners differ from the goal only in their order.
	Reordered []int
	// Waits says why other groups cannot move.
	Waits []Wait
	// Withheld lists the lost copies for which no node has room.
	Withheld []wire.Withheld
	// Reservations has the replica for which each node should evict keys in advance.
	Reservations map[ring.NodeID]wire.Reservation

	decision     *decision
	redirections []redirection
	// staying has, by partition, the holders that cannot leave although the goal does without them.
	staying map[int][]ring.NodeID
}

// Changes reports whether the owners of the group p, or their order, are about to change.
func (plan Plan) Changes(p int) bool {
	return len(plan.staying[p]) == 0 && !slices.Equal(plan.decision.Map.OwnersOf(p), plan.decision.Goal.OwnersOf(p))
}

// A Step adds one replica to a group, removes one, or both.
type Step struct {
	Group survey.Group
	// To are the owners after the step, and Newcomer is the one that is new, or zero.
	To       []ring.NodeID
	Newcomer ring.NodeID
	// AwaitsEviction says that the step must wait until the newcomer has evicted keys for its reservation.
	AwaitsEviction bool
}

// A redirection changes the goal, because a replica cannot go where the goal has it.
type redirection struct {
	balance.Change
	// mayPass says that the obstacle is likely to end by itself.
	mayPass bool
}

// A Planner holds what is remembered between plans. Create one with [New].
type Planner struct {
	config  Config
	history balance.History
	// stalledSince is when each replica was first found unable to go where the goal has it.
	stalledSince map[ledger.Replica]time.Duration
	// epoch is the epoch of the map that was last balanced, and pause is how soon the cluster was to be observed again, or zero.
	epoch uint64
	pause time.Duration
}

// A Config holds a planner's units.
type Config struct {
	// Interval is the unit of the times for which an imbalance must last.
	Interval time.Duration
	// Patience is how long a replica waits for its destination before it is redirected.
	Patience time.Duration
	// BusyCalls is [balance.Cluster.BusyCalls].
	BusyCalls uint64
}

// passingPatience multiplies [Config.Patience] if the obstacle is likely to end by itself.
const passingPatience = 12

// maxRedirections limits one change of the goal.
const maxRedirections = 64

// New returns a planner that remembers nothing.
func New(c Config) *Planner {
	return &Planner{config: c, history: balance.History{Interval: c.Interval}}
}

// Changes returns how the goal should change, given the state's plan. Usually it should not. While there are changes, no step of that
// plan may begin, because it might set out for a node that it would fill.
func (p *Planner) Changes(now time.Duration, s State, plan Plan) []balance.Change {
	if changes := p.balance(now, s, plan); len(changes) > 0 {
		return changes
	}
	before := p.stalledSince
	p.stalledSince = map[ledger.Replica]time.Duration{}
	return p.redirect(now, plan, func(r redirection) bool {
		replica, patience := ledger.Replica{Partition: r.Partition, Node: r.From}, p.config.Patience
		since, known := before[replica]
		if !known {
			since = now
		}
		p.stalledSince[replica] = since
		if r.mayPass {
			patience *= passingPatience
		}
		return now-since >= patience
	})
}

// redirect returns the redirections of a plan that are due. It takes one for each partition, because each assumes the present goal.
func (p *Planner) redirect(now time.Duration, plan Plan, isDue func(redirection) bool) (changes []balance.Change) {
	for _, r := range plan.redirections {
		isRepeated := slices.ContainsFunc(changes, func(c balance.Change) bool { return c.Partition == r.Partition })
		if isDue(r) && !isRepeated && len(changes) < maxRedirections {
			changes = append(changes, r.Change)
		}
	}
	p.history.Redirected(now, changes)
	return changes
}

// balance returns the changes that relieve filling nodes and busy leaders, or that return replicas.
func (p *Planner) balance(now time.Duration, s State, plan Plan) []balance.Change {
	isNewMap := p.epoch != s.Map.Epoch
	p.epoch = s.Map.Epoch
	if s.Map.Balance.Mode != ring.BalanceOn {
		p.history, p.pause = balance.History{Interval: p.config.Interval}, 0
		return nil
	}
	if !isNewMap && !p.history.IsDue(now) {
		return nil
	}
	c := s.Cluster(plan)
	c.BusyCalls = p.config.BusyCalls
	if p.history.IsDue(now) {
		p.history.Record(now, c)
	}
	p.pause = 0
	if pause, isNeeded := p.history.Pause(c); isNeeded {
		p.pause = pause
	}
	return p.history.Plan(now, c)
}

// Pause returns the longest time until the planner should see the cluster again, or zero if there is no hurry.
func (p *Planner) Pause() time.Duration { return p.pause }

// Cluster returns the input of the search for exceptions, given the state's plan.
func (s State) Cluster(plan Plan) balance.Cluster {
	c := balance.NewCluster(s.Survey, s.Ledger, s.Goal)
	for i := range c.Nodes {
		n, o := &c.Nodes[i], s.Observed[c.Nodes[i].ID]
		n.Ready = n.Ready && !o.Unstable && !o.Barred
		n.KeepsLeaders = n.KeepsLeaders || o.KeepsLeaders
	}
	for _, p := range s.Shrinking {
		c.Partitions[p].Pinned = slices.Concat(c.Partitions[p].Pinned, c.Partitions[p].Holders)
	}
	for p := range c.Partitions {
		c.Partitions[p].Staying = plan.staying[p]
	}
	return c
}

func (s State) member(id ring.NodeID) ring.Member {
	member, _ := s.Map.Member(id)
	return member
}

// weight returns the weight of one replica of the group p. The directory group and spare groups hold no keys.
func (s State) weight(p int) (w ledger.Weight, holdsKeys bool) {
	if p == ring.Directory || s.Map.Spare(p) {
		return w, false
	}
	return s.Ledger.Partitions[p], true
}

// prefer is a comparison function that sorts true before false.
func prefer(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

func filter(nodes []ring.NodeID, keep func(ring.NodeID) bool) []ring.NodeID {
	return slices.DeleteFunc(slices.Clone(nodes), func(id ring.NodeID) bool { return !keep(id) })
}

func without(nodes []ring.NodeID, id ring.NodeID) []ring.NodeID {
	return ring.Without(nodes, []ring.NodeID{id})
}

func with(nodes []ring.NodeID, id ring.NodeID) []ring.NodeID { return append(slices.Clip(nodes), id) }
