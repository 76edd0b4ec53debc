// Package status asks all nodes of a cluster for their state, and finds what needs attention. The status subcommand,
// the status page and the metrics all use it, so they report the same warnings. The JSON form of [Cluster] is the
// output of "understudy status --json".
package status

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/planner"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// statusTimeout is how long one node may take to answer.
const statusTimeout = time.Second

// Nodes report their status. A Go client and a node's router both implement it.
type Nodes interface {
	// Map returns the newest map of the cluster that is known.
	Map() wire.ClusterMap
	Status(ctx context.Context, id actors.NodeID) (wire.NodeStatus, error)
}

// A View holds the newest cluster map that any node has, and the status reports of the members. Building it needs no
// majority of any group.
type View struct {
	ring.Map
	Answers map[ring.NodeID]wire.NodeStatus // the reports of the members that answered
	// Goal is the target placement of the groups. If there is none, NoGoal gives the reason, and Goal is the current
	// placement.
	Goal   ring.Map
	NoGoal error

	// lagging holds the sorted groups in which each node does not keep up. It is nil unless the view is from [Examine].
	lagging map[ring.NodeID][]int
	// observedAt is when the nodes were asked. It is zero unless the view is from [Observe] or Examine.
	observedAt time.Time
	// hasActualMap says that the map is the cluster's own, and not a map that a caller has assumed.
	hasActualMap bool
}

// Observe asks all members for their status, including the members that it discovers through their answers.
func Observe(ctx context.Context, nodes Nodes) View {
	first, answers := nodes.Map().Map, map[ring.NodeID]wire.NodeStatus{}
	Ask(ctx, nodes, MemberIDs(first), answers)
	for _, id := range MemberIDs(first) {
		// The client has requested the newer map, which arrives before this node's next answer.
		if answers[id].Epoch > nodes.Map().Epoch {
			Ask(ctx, nodes, []ring.NodeID{id}, answers)
		}
	}
	m := nodes.Map().Map
	Ask(ctx, nodes, ring.Without(MemberIDs(m), MemberIDs(first)), answers)
	v := View{Answers: answers, observedAt: time.Now()}.WithMap(m)
	v.hasActualMap = true
	return v
}

// Ask queries the nodes concurrently, so that a node that is down does not use up the others' timeout.
func Ask(ctx context.Context, nodes Nodes, ids []ring.NodeID, answers map[ring.NodeID]wire.NodeStatus) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var mu sync.Mutex
	var wait sync.WaitGroup
	for _, id := range ids {
		wait.Go(func() {
			if s, err := nodes.Status(ctx, actors.NodeID(id)); err == nil {
				mu.Lock()
				defer mu.Unlock()
				answers[id] = s
			}
		})
	}
	wait.Wait()
}

// MemberIDs lists the members of a map.
func MemberIDs(m ring.Map) (ids []ring.NodeID) {
	for _, member := range m.Members {
		ids = append(ids, member.ID)
	}
	return ids
}

// WithMap returns a view with the same answers and another map.
func (v View) WithMap(m ring.Map) View {
	v.Map, v.Goal, v.NoGoal, v.hasActualMap = m, m, nil, false
	if m.Bootstrapped() {
		v.Goal, v.NoGoal = directory.Goal(m)
	}
	return v
}

func (v View) survey() survey.Survey { return survey.Of(v.Map, v.Answers) }

// state returns the planner's input.
func (v View) state() planner.State { return planner.NewState(v.survey(), v.Goal) }

// absent returns the nodes that are not known to be running, or have not started their replicas yet.
func (v View) absent(nodes []ring.NodeID) []ring.NodeID {
	return slices.DeleteFunc(slices.Clone(nodes), func(id ring.NodeID) bool { return v.Answers[id].Recovered || v.isUnreachable(id) })
}

// Leader returns the node that leads the group p in the newest term, or zero.
func (v View) Leader(p int) (leader ring.NodeID) {
	leader, _ = v.survey().Leader(p)
	return leader
}

// LacksMajority reports whether absent nodes leave the group p without a majority. It ignores whether the group has a
// leader, because a quiescent leader may not have noticed the loss. During a move it trusts a leader, which knows the
// current voters better than the map does.
func (v View) LacksMajority(p int) bool {
	lacks := func(voters []ring.NodeID) bool { return 2*len(v.absent(voters)) >= len(voters) }
	if move, moves := v.Move(p); moves {
		return v.reportedLeader(p) == 0 && (lacks(v.OwnersOf(p)) || lacks(move.To))
	}
	return lacks(v.OwnersOf(p))
}

// Unavailable reports whether the group p has no leader or no majority, so that it cannot serve requests.
func (v View) Unavailable(p int) bool { return v.lacksLeader(p) || v.LacksMajority(p) }

// Works reports whether the replica of the group p on a node is intact and close behind its leader.
func (v View) Works(id ring.NodeID, p int) bool {
	health := v.survey().Health(p, id)
	if v.lagging != nil && health >= survey.Behind && v.Leader(p) != 0 { // two observations show more than one
		health = survey.Healthy
	}
	member, _ := v.Member(id)
	return health > survey.Behind && !v.lags(id, p) && !member.LeftBehind
}

// GroupsWhere returns the running groups that satisfy a predicate.
func (v View) GroupsWhere(is func(p int) bool) (groups []int) {
	for p := range v.Groups() {
		if (p != ring.Directory || v.Bootstrapped()) && is(p) {
			groups = append(groups, p)
		}
	}
	return groups
}

// waits returns what the controller reports that it is waiting for.
func (v View) waits() []wire.Wait { return v.Answers[v.Leader(ring.Directory)].Waits }

// Backlog returns what remains until the replicas have settled. The controller knows best, because its release may place replicas
// differently. The planner runs locally only for an assumed map, an older release, or a directory group without a leader.
func (v View) Backlog() wire.Backlog {
	backlog := v.Answers[v.Leader(ring.Directory)].Backlog
	if backlog.Epoch != 0 && v.hasActualMap {
		backlog.Undecided = backlog.Undecided || backlog.Epoch != v.Epoch
		return backlog
	}
	backlog = planner.State{Survey: v.survey(), Goal: v.Goal}.Backlog()
	backlog.Undecided = v.NoGoal != nil
	return backlog
}

// An Obstacle keeps groups from working, or from moving to where they belong.
type Obstacle struct {
	groups []int // empty if the obstacle concerns the whole cluster
	Reason string
}

// String names the groups and the reason.
func (o Obstacle) String() string {
	if len(o.groups) == 0 {
		return o.Reason
	}
	return GroupNames(o.groups) + ": " + o.Reason
}

// Obstacles lists the groups without a majority, and why moves cannot begin or the partition count cannot change.
func (v View) Obstacles() (list []Obstacle) {
	if reason := v.reachWarning(); reason != "" {
		list = append(list, Obstacle{Reason: reason})
	}
	if len(v.Answers) == 0 {
		return list
	}
	stopped := v.GroupsWhere(v.LacksMajority)
	for _, spare := range []bool{false, true} {
		groups := slices.DeleteFunc(slices.Clone(stopped), func(p int) bool { return v.Spare(p) != spare })
		var needed []ring.NodeID
		for _, p := range groups {
			needed = append(needed, ring.Without(v.absent(v.Holders(p)), needed)...)
		}
		reason := "no majority without " + directory.NodeNames(needed) +
			": start the missing nodes; if they are permanently lost, see 'understudy recover --help'"
		if spare {
			reason = "spare and without keys, but " + reason
		}
		if len(groups) > 0 {
			list = append(list, Obstacle{groups, reason})
		}
	}
	if reason := v.resizeObstacle(); reason != "" {
		list = append(list, Obstacle{Reason: reason})
	}
	for _, w := range v.waits() {
		if w.Resize {
			continue
		}
		if w.Partition == wire.WholeCluster {
			list = append(list, Obstacle{Reason: w.Reason})
			continue
		}
		if _, moves := v.Move(w.Partition); moves || slices.Contains(stopped, w.Partition) {
			continue
		}
		i := slices.IndexFunc(list, func(o Obstacle) bool { return o.Reason == w.Reason })
		if i < 0 {
			i, list = len(list), append(list, Obstacle{Reason: w.Reason})
		}
		list[i].groups = append(list[i].groups, w.Partition)
	}
	return list
}

// PlacementWarnings lists what needs attention about members and the placement of replicas.
func (v View) PlacementWarnings() []string {
	list := []string{}
	for _, o := range v.Obstacles() {
		list = append(list, o.String())
	}
	list = append(list, v.withheldWarnings()...)
	list = append(list, v.copyWarnings()...)
	if !v.Bootstrapped() {
		return list
	}
	if have := len(v.DirectoryOwners); have < survey.SafeVoters && min(len(v.Goal.DirectoryOwners), v.Replicas) >= survey.SafeVoters {
		list = append(list, fmt.Sprintf("the directory group has only %d of %d replicas so far", have, len(v.Goal.DirectoryOwners)))
	}
	if v.lacksLeader(ring.Directory) {
		list = append(list, "the directory group has no leader: membership and settings cannot change, and lost replicas are not rebuilt")
	}
	if len(v.withheld()) > 0 {
		return list // the advice to remove a dead node would fill the other nodes
	}
	held := v.Held()
	for _, m := range v.Members {
		if v.Dead(m) && m.State != ring.Removing && held[m.ID] == 0 && !v.Answers[m.ID].Recovered {
			list = append(list, fmt.Sprintf("node %d is dead and no longer holds any replicas: start it, or run 'understudy node remove %[1]d'", m.ID))
		}
	}
	return list
}

// copyWarnings lists the partitions that work with fewer copies than the configured replication factor.
func (v View) copyWarnings() (list []string) {
	factor, advice := v.Settings.Replicas, ""
	if v.Replicas < factor {
		advice = fmt.Sprintf(": add nodes, or accept fewer replicas with 'understudy settings --replication-factor %d'", v.Replicas)
	}
	for up := factor - 1; up > 0; up-- {
		short := v.GroupsWhere(func(p int) bool {
			return p != ring.Directory && !v.Spare(p) && !v.LacksMajority(p) && len(v.Owners[p])-len(v.absent(v.Owners[p])) == up
		})
		if len(short) > 0 {
			list = append(list, fmt.Sprintf("%s: only %d of %d replicas up%s", GroupNames(short), up, factor, advice))
		}
	}
	return list
}

// A Move describes a replica move that is in progress.
type Move struct {
	Partition int      `json:"partition"` // 16384 stands for the directory group
	From      []uint64 `json:"from"`
	To        []uint64 `json:"to"`
	// Waits is what the controller is waiting for, if it has reported anything.
	Waits string `json:"waits,omitempty"`
}

// ActiveMoves lists the moves that are in progress.
func (v View) ActiveMoves() []Move {
	list, waits := []Move{}, v.waits()
	for _, move := range v.Moves {
		s := Move{Partition: move.Partition, From: v.OwnersOf(move.Partition), To: move.To}
		if i := slices.IndexFunc(waits, func(w wire.Wait) bool { return w.Partition == move.Partition }); i >= 0 {
			s.Waits = waits[i].Reason
		}
		list = append(list, s)
	}
	return list
}

// String describes in one line which replicas are added and removed.
func (m Move) String() string {
	from, to := ring.Without(m.From, m.To), ring.Without(m.To, m.From)
	text := ring.GroupName(m.Partition)
	switch {
	case len(from) > 0 && len(to) > 0:
		text += " is moving from " + directory.NodeNames(from) + " to " + directory.NodeNames(to)
	case len(to) > 0:
		text += " is adding a replica on " + directory.NodeNames(to)
	case len(from) > 0:
		text += " is removing a replica from " + directory.NodeNames(from)
	default:
		text += " is canceling its move"
	}
	if m.Waits != "" {
		text += ": " + m.Waits
	}
	return text
}

// GroupNames names groups for people: "the directory and partitions 0-3,5".
func GroupNames(groups []int) string {
	groups = slices.Sorted(slices.Values(groups))
	switch last := len(groups) - 1; {
	case groups[last] != ring.Directory:
		return Numbered("partition", groups)
	case last > 0:
		return ring.GroupName(ring.Directory) + " and " + Numbered("partition", groups[:last])
	}
	return ring.GroupName(ring.Directory)
}

// IsRemote reports whether a node is so far from the other replicas of one of several partitions that it should not lead it.
func (v View) IsRemote(id ring.NodeID, p int) bool {
	return slices.Contains(v.survey().Remote(p, v.Leader(p)), id)
}
