// Package status asks all nodes of a cluster for their state, and finds what needs attention. The status subcommand,
// the status page and the metrics all use it, so they report the same warnings. The JSON form of [Cluster] is the
// output of "understudy status --json".
package status

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/planner"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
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

// Unavailable reports whether the group p cannot serve requests, because it has no leader, no majority, or a leader that cannot commit.
func (v View) Unavailable(p int) bool {
	return v.lacksLeader(p) || v.LacksMajority(p) || v.cannotCommit(p)
}

// maxCommitWait is how long an entry may wait for its commit before its group counts as unavailable. Commands time out after that.
const maxCommitWait = 5 * time.Second

func (v View) cannotCommit(p int) bool {
	id, leader := v.survey().Leader(p)
	voters := leader.Raft.Configuration.Voters
	// Over links that keep failing, a leader commits a few entries now and then, too briefly for clients to find it.
	leadsBriefly := leader.Outage >= maxCommitWait && v.needsUnreliableLink(id, voters)
	return leader.CommitWait >= maxCommitWait || leadsBriefly || v.needsFarVoter(p, id, voters)
}

// needsUnreliableLink reports whether a leader has no majority without a link that is broken or keeps failing.
func (v View) needsUnreliableLink(leader ring.NodeID, voters []raft.ID) bool {
	unreliable := 0
	for _, id := range voters {
		if h, _ := hearingOf(v.Answers[leader], ring.NodeID(id)); h.Broken() || h.Flapping {
			unreliable++
		}
	}
	return 2*unreliable >= len(voters)
}

// needsFarVoter reports whether a leader has no majority without a voter that is so far away that commands time out. A client
// that has waited for long needs two round trips, because it confirms the leader again.
func (v View) needsFarVoter(p int, leader ring.NodeID, voters []raft.ID) bool {
	near, far := 0, 0
	for _, id := range voters {
		h, _ := hearingOf(v.Answers[leader], ring.NodeID(id))
		answer := v.Answers[ring.NodeID(id)]
		switch replica, _ := answer.Replica(p); {
		case h.Silent || h.Deaf || answer.Stuck || replica.Stopped != "":
		case 2*h.RoundTrip >= maxCommitWait:
			far++
		default:
			near++
		}
	}
	return far > 0 && 2*near <= len(voters)
}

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

// IsRemote reports whether a node is so far from the other replicas of one of several partitions that it should not lead it.
func (v View) IsRemote(id ring.NodeID, p int) bool {
	return slices.Contains(v.survey().Remote(p, v.Leader(p)), id)
}
