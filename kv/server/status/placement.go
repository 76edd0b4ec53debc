package status

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/planner"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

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
	if f, found := v.reachFinding(); found {
		list = append(list, Obstacle{Reason: f.warning()})
	}
	return append(list, v.clusterObstacles()...)
}

// clusterObstacles leaves out the obstacle that concerns only this observer.
func (v View) clusterObstacles() (list []Obstacle) {
	if len(v.Answers) == 0 {
		return nil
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
	return append([]string{}, warningsOf(v.placementFindings())...)
}

// watchMoves is the action for a finding that ends with the cluster's own moves.
const watchMoves = "follow the moves with 'understudy node list --wait'"

func (v View) placementFindings() []finding {
	list := slices.Concat(v.obstacleFindings(), v.commitFindings(), v.withheldFindings(), v.copyFindings())
	if !v.Bootstrapped() {
		return list
	}
	if have := len(v.DirectoryOwners); have < survey.SafeVoters && min(len(v.Goal.DirectoryOwners), v.Replicas) >= survey.SafeVoters {
		list = append(list, finding{
			cause:   fmt.Sprintf("the directory group has only %d of %d replicas so far", have, len(v.Goal.DirectoryOwners)),
			outlook: "it gets the others by itself", action: watchMoves, explainedBy: MemberIDs(v.Map),
		})
	}
	if v.lacksLeader(ring.Directory) {
		list = append(list, finding{
			cause:   "the directory group has no leader: membership and settings cannot change, and lost replicas are not rebuilt",
			outlook: electionOutlook, action: electionAction, explainedBy: v.Holders(ring.Directory),
		})
	}
	if len(v.withheld()) > 0 {
		return list // the advice to remove a dead node would fill the other nodes
	}
	held := v.Held()
	for _, m := range v.Members {
		if v.Dead(m) && m.State != ring.Removing && held[m.ID] == 0 && !v.Answers[m.ID].Recovered {
			list = append(list, finding{
				cause:  fmt.Sprintf("node %d is dead and no longer holds any replicas", m.ID),
				remedy: fmt.Sprintf("start it, or run 'understudy node remove %d'", m.ID), explainedBy: []ring.NodeID{m.ID},
			})
		}
	}
	return list
}

func (v View) obstacleFindings() (list []finding) {
	if f, found := v.reachFinding(); found {
		list = append(list, f)
	}
	for _, o := range v.clusterObstacles() {
		f := finding{cause: o.String(), outlook: "the change continues by itself once the obstacle is gone", action: watchMoves}
		f.explainedBy = v.holdersOf(o.groups)
		if len(o.groups) == 0 || slices.ContainsFunc(o.groups, v.lacksOwner) {
			f.explainedBy = MemberIDs(v.Map)
		}
		list = append(list, f)
	}
	return list
}

// lacksOwner reports whether the group p has fewer owners than its goal. It may have dropped any node that has failed.
func (v View) lacksOwner(p int) bool { return len(v.OwnersOf(p)) < len(v.goalOwners(p)) }

// commitFindings names the groups that are unavailable although they have a leader and a majority of running nodes.
func (v View) commitFindings() []finding {
	groups := v.GroupsWhere(func(p int) bool { return v.cannotCommit(p) && !v.LacksMajority(p) })
	if len(groups) == 0 {
		return nil
	}
	return []finding{{
		cause:  GroupNames(groups) + ": unavailable, because the leader cannot commit, as too few replicas store its entries",
		remedy: "start the nodes that are down, and check the other replicas' disks and links",
		effect: "commands for these partitions fail", action: "find the replicas that are behind with 'understudy status --replicas'",
		explainedBy: v.holdersOf(groups),
	}}
}

// copyFindings lists the partitions that work with fewer copies than the configured replication factor.
func (v View) copyFindings() (list []finding) {
	factor := v.Settings.Replicas
	for up := factor - 1; up > 0; up-- {
		short := v.GroupsWhere(func(p int) bool {
			return p != ring.Directory && !v.Spare(p) && !v.LacksMajority(p) && len(v.Owners[p])-len(v.absent(v.Owners[p])) == up
		})
		if len(short) == 0 {
			continue
		}
		f := finding{cause: fmt.Sprintf("%s: only %d of %d replicas up", GroupNames(short), up, factor), explainedBy: MemberIDs(v.Map)}
		if v.Replicas < factor {
			f.remedy = fmt.Sprintf("add nodes, or accept fewer replicas with 'understudy settings --replication-factor %d'", v.Replicas)
		} else {
			f.outlook, f.action = "the cluster adds the missing replicas by itself", watchMoves
		}
		list = append(list, f)
	}
	return list
}
