// Package readiness decides whether a node is ready. It does no I/O, so that /readyz, understudy ready and the
// simulator share one set of rules.
//
// A node becomes ready when the cluster can rely on it: each of its replicas follows its leader's log, and it has
// received the replicas that other nodes can no longer provide. The next node may then be stopped. From then on only
// the node's own problems make it unready. It stays ready when other nodes fail or replicas move.
package readiness

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A Tracker tracks the readiness of one node. The zero value is ready to use. To check readiness, call
// [Tracker.Observe] with the node's status, and then [Tracker.Problems].
type Tracker struct {
	// wasReady says that the node has caught up. It has been ready unless it still lacks the copies of a member that is down.
	wasReady, hasCopies bool
	lacksOnlyCopies     bool // see [Tracker.LacksOnlyCopies]
	targets             map[raft.GroupID]target
	epoch               uint64 // the newest map epoch that the node or its leaders had when they were first asked
	caughtUp            map[raft.GroupID]bool
	missing             map[raft.GroupID]bool // replicas that were missing from the last status
	checked             ring.Map              // the map at that time
	goal                ring.Map              // the target placement, cached per epoch
	unready             []int                 // see [Tracker.UnreadyGroups]
}

// A target is the index that a replica must reach to count as caught up: the leader's last index when it was first
// asked. The commit index would not work, because a new leader does not know it yet. A later leader may truncate the
// log, so a target is valid for only one term.
type target struct {
	term    raft.Term
	last    raft.Index
	learner bool // the leader did not count the node's replica as a voter
}

// Observe records the node's status, and returns the sorted IDs of the leaders whose status Problems needs.
func (t *Tracker) Observe(s wire.NodeStatus) (leaders []actors.NodeID) {
	if !s.Recovered || t.targets == nil { // the node may have restarted
		*t = Tracker{targets: map[raft.GroupID]target{}, caughtUp: map[raft.GroupID]bool{}}
	}
	if s.CaughtUp && s.Recovered {
		t.wasReady, t.hasCopies = true, true
	}
	t.epoch = cmp.Or(t.epoch, s.Epoch)
	for _, r := range replicas(s) {
		if t.targets[r.Group].term != r.Raft.Vote.Term {
			delete(t.targets, r.Group)
		}
		switch {
		case t.wasReady:
			t.caughtUp[r.Group] = true
		case t.caughtUp[r.Group] || t.targets[r.Group].last > 0:
		case r.Raft.Role == raft.Leader:
			t.targets[r.Group] = target{term: r.Raft.Vote.Term, last: r.Raft.Last}
		case r.Raft.Leader != raft.None:
			leaders = append(leaders, actors.NodeID(r.Raft.Leader))
		}
	}
	if !t.hasCopies {
		leaders = append(leaders, possibleControllers(t.checked)...)
	}
	slices.Sort(leaders)
	return slices.Compact(leaders)
}

// Problems returns why the node is not ready, or nothing if it is. It takes the newest known map, the
// status that Observe was given, and the statuses of those leaders that have answered.
func (t *Tracker) Problems(m ring.Map, s wire.NodeStatus, leaders []wire.NodeStatus) (problems []string) {
	t.unready, t.lacksOnlyCopies = nil, false
	switch {
	case s.Leaving:
		return []string{"the node is shutting down"}
	case s.Disk.State == wire.DiskBlocked && (s.Waiting || !s.Recovered):
		return []string{"the node cannot finish starting because its disk is full: free space on the volume, as the node's log describes"}
	case s.Waiting:
		return []string{"the node is waiting for other nodes to confirm that it has not used a different disk before"}
	case !s.Recovered:
		return []string{"the node is reading its journal"}
	case s.Process.DirectoryDeleted:
		problems = append(problems, "the data directory was deleted or moved")
	case s.Stuck:
		problems = append(problems, "the disk is not responding")
	}
	if s.UsersUnconfirmed {
		problems = append(problems, "the directory group has not confirmed that the node's users are current")
	}
	if !t.wasReady {
		t.setTargets(s, leaders)
		if text := t.memberProblem(m, s); text != "" {
			problems = append(problems, text)
		}
	}
	withheld := withheldPartitions(leaders)
	ofGroups, groups := t.groupProblems(m, s, withheld)
	if len(problems) == 0 {
		t.unready = groups
	}
	problems = append(problems, ofGroups...)
	if s.Raising && !t.wasReady && len(problems) == 0 {
		problems = append(problems, "the new cluster is raising its feature level")
	}
	t.wasReady = t.wasReady || len(problems) == 0
	if len(problems) == 0 && !t.hasCopies {
		problems = t.copyProblems(m, s, withheld)
		t.hasCopies, t.lacksOnlyCopies = len(problems) == 0, len(problems) > 0
	}
	return problems
}

// LacksOnlyCopies reports whether the last call of [Tracker.Problems] found only that the node has no copy yet of the data of a member
// that is down. Such a node can serve clients.
func (t *Tracker) LacksOnlyCopies() bool { return t.lacksOnlyCopies }

// UnreadyGroups returns the groups that the last call of [Tracker.Problems] reported, unless it also reported a problem of the
// whole node.
func (t *Tracker) UnreadyGroups() []int { return t.unready }

// replicas returns all replicas of a node, including the directory group's.
func replicas(s wire.NodeStatus) []message.Status {
	if replica, has := s.Replica(ring.Directory); has {
		return append(slices.Clip(s.Replicas), replica)
	}
	return s.Replicas
}

// setTargets sets the targets of the node's replicas that have none yet, from their leaders' statuses.
func (t *Tracker) setTargets(s wire.NodeStatus, leaders []wire.NodeStatus) {
	for _, leader := range leaders {
		for _, r := range replicas(leader) {
			own, hosted := s.Replica(wire.Partition(r.Group))
			leads := hosted && r.Raft.Role == raft.Leader && r.Raft.Vote.Term == own.Raft.Vote.Term
			if leads && !t.caughtUp[r.Group] && t.targets[r.Group].last == 0 {
				t.targets[r.Group] = target{r.Raft.Vote.Term, r.Raft.Last, !r.Raft.Configuration.Votes(raft.ID(s.ID))}
				t.epoch = max(t.epoch, leader.Epoch)
			}
		}
	}
}

// memberProblem returns why the node has not fully joined the cluster, regardless of the state of its replicas, or ""
// if it has. The node may have no replicas.
func (t *Tracker) memberProblem(m ring.Map, s wire.NodeStatus) string {
	if m.Elastic() && m.Epoch < t.epoch { // a newer map may give the node more replicas
		return "the cluster map is out of date"
	}
	if !m.Bootstrapped() {
		return ""
	}
	self, _ := m.Member(ring.NodeID(s.ID))
	if self.State == ring.Joining {
		return "the node is joining the cluster"
	}
	held := m.Held()
	for _, old := range m.Members {
		if held[old.ID] > 0 && replaces(self, old) {
			return fmt.Sprintf("the node is replacing node %d, which still holds replicas (%d left)", old.ID, held[old.ID])
		}
	}
	if held[self.ID] == 0 && !slices.ContainsFunc(s.Hearings, func(h wire.Hearing) bool { return !h.Silent }) {
		return "the node holds no replicas and cannot reach any node that does"
	}
	return ""
}

// replaces reports whether self is taking the place of old. Draining either node does not cancel that. If the
// first successor of a lost node was lost too, only the token links the next successor to that node.
func replaces(self, old ring.Member) bool {
	if self.Replaces == old.ID {
		return old.State == ring.Removing || old.State == ring.Draining
	}
	return self.State == ring.Active && old.State == ring.Removing && old.Down && self.Token == cmp.Or(old.Token, old.ID)
}

// groupProblems lists the groups that keep the node from being ready, by reason and by number.
func (t *Tracker) groupProblems(m ring.Map, s wire.NodeStatus, withheld []int) (list []string, groups []int) {
	missedBefore := t.missing
	if m.Epoch != t.checked.Epoch && !m.OnlyArchiveDiffers(t.checked) {
		missedBefore = nil
	}
	t.missing, t.checked = map[raft.GroupID]bool{}, m
	self, _ := m.Member(ring.NodeID(s.ID))
	partitions := map[string][]int{}
	var texts []string // in the order found
	for p := range m.Groups() {
		text := ""
		replica, answered := s.Replica(p)
		switch g := wire.Group(p); {
		case m.Spare(p) && (t.wasReady || !mayHaveKeys(m, p, replica)):
		case !t.wasReady && t.awaited(m, p, ring.NodeID(s.ID)) && !slices.Contains(withheld, p):
			text = "under-replicated until this node has received its replica"
		case p == ring.Directory && !m.Bootstrapped() && answered:
			text = unstartedDirectoryProblem(m, replica)
		case !CountsOn(m, p, s) && !t.mayVote(m, p, s):
		case !answered && t.wasReady && m.Bootstrapped() && !missedBefore[g]:
			t.missing[g] = true // a replica may leave a moment before the map with its move arrives
		case !answered:
			t.missing[g], text = true, "the replica is not responding"
		case self.LeftBehind && p != ring.Directory && replica.Stopped == "":
			text = "a full disk has left the replica behind"
		default:
			text = t.replicaProblem(replica, len(m.OwnersOf(p)) > 1)
		}
		if text != "" {
			groups = append(groups, p)
		}
		switch {
		case text == "":
		case p == ring.Directory:
			list = append(list, ring.GroupName(p)+": "+text)
		default:
			if partitions[text] == nil {
				texts = append(texts, text)
			}
			partitions[text] = append(partitions[text], p)
		}
	}
	for _, text := range texts {
		list = append(list, formatPartitions(partitions[text])+": "+text)
	}
	return list, groups
}

// mayHaveKeys reports whether a spare group has started for a growth. The node's map may be outdated, so keys may have arrived
// while the node was down.
func mayHaveKeys(m ring.Map, p int, replica message.Status) bool {
	return m.Resizing() && p < m.Resize.Partitions && replica.Raft.Vote.Term > 0
}

// unstartedDirectoryProblem checks a replica of a directory group that has not started, as far as the node knows. The
// replica need not have a leader. But it must be intact, because the other nodes may have started the group and depend
// on it.
func unstartedDirectoryProblem(m ring.Map, s message.Status) string {
	switch {
	case len(m.DirectoryOwners) <= 1:
	case s.Stopped != "":
		return "the replica is not running: " + s.Stopped
	case s.Raft.Damaged:
		return "the replica is damaged; its repair needs the other members to be reachable and upgraded"
	}
	return ""
}

// CountsOn reports whether the group p relies on a replica on the node whose status is s. While a move is adding or
// removing a replica, only the replica itself knows whether it is a voter.
func CountsOn(m ring.Map, p int, s wire.NodeStatus) bool {
	self := ring.NodeID(s.ID)
	if (p == ring.Directory && !m.Bootstrapped()) || !slices.Contains(m.Holders(p), self) {
		return false
	}
	if move, moves := m.Move(p); !moves || (m.Owns(self, p) && slices.Contains(move.To, self)) {
		return true
	}
	replica, _ := s.Replica(p)
	return replica.Raft.Configuration.Votes(raft.ID(self))
}

// mayVote reports whether a replica that a move is adding or removing may be a voter without knowing it. An owner
// counts as a voter until it has seen the move's configuration. A new replica may have been promoted before its node
// restarted, and cannot know that while its log is unread or damaged. If its log shows it as a learner, only the leader
// knows. A leader never promotes a replica that lacks the entry that added it.
func (t *Tracker) mayVote(m ring.Map, p int, s wire.NodeStatus) bool {
	self := ring.NodeID(s.ID)
	replica, answered := s.Replica(p)
	move, moves := m.Move(p)
	switch {
	case !moves || !slices.Contains(m.Holders(p), self):
		return false
	case !answered:
		return !t.wasReady
	case m.Owns(self, p):
		return replica.Raft.Configuration.Epoch < move.Epoch
	case t.wasReady:
		return false
	case replica.Stopped != "" || replica.Raft.Damaged:
		return true
	}
	return replica.Raft.Configuration.Has(raft.ID(self)) && !t.targets[replica.Group].learner
}

// replicaProblem returns why a replica keeps its node from being ready. A broken replica that is the
// only one of its partition does not, because no other node could serve that partition.
func (t *Tracker) replicaProblem(s message.Status, replaceable bool) string {
	const notCaughtUp = "the replica has not caught up with its leader"
	g := s.Group
	switch {
	case s.Stopped != "" && replaceable, s.Stopped == message.Restoring && !t.wasReady:
		return "the replica is not running: " + s.Stopped
	case s.Raft.Damaged && replaceable:
		return "the replica is damaged and is being repaired"
	case s.CatchUp.Stage.NeedsSnapshot() && !t.wasReady:
		delete(t.caughtUp, g)
		return notCaughtUp
	case t.caughtUp[g] || s.Stopped != "" || s.Raft.Damaged:
		return ""
	case s.Raft.Leader == raft.None || t.targets[g].last == 0:
		return "no leader is known"
	case min(s.Raft.Delivered, s.Raft.Durable) < t.targets[g].last: // a snapshot is applied before it is saved
		return notCaughtUp
	case s.CatchUp.Stage != message.FollowingLog: // the leader may be far beyond the target by now
		return notCaughtUp
	}
	t.caughtUp[g] = true
	return ""
}

// maxShown is the maximum number of partitions that a message lists.
const maxShown = 8

func formatPartitions(numbers []int) string {
	text := strings.Trim(strings.ReplaceAll(fmt.Sprint(numbers[:min(maxShown, len(numbers))]), " ", ", "), "[]")
	switch more := len(numbers) - maxShown; {
	case len(numbers) == 1:
		return "partition " + text
	case more > 0:
		return fmt.Sprintf("partitions %s and %d more", text, more)
	}
	return "partitions " + text
}
