// Package admin serves the health, the metrics and the profiles of a node by HTTP. It shows no
// keys and changes nothing.
package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A State is the health of a node.
type State struct {
	wire.NodeStatus
	// Map is the newest map of the cluster that the node has told.
	Map ring.Map
	// LastAnswer is when the node reported its status.
	LastAnswer time.Time
	// Problems are what keeps it from being ready.
	Problems []string
	// LeaderChanges counts how often a replica of the node was seen with another leader.
	LeaderChanges uint64
}

// Ready reports whether the node can serve its partitions.
func (s *State) Ready() bool { return len(s.Problems) == 0 }

// Loading reports whether the node still reads its data from disk.
func (s *State) Loading() bool { return !s.Recovered }

// A Monitor polls the status of a node, so that a request by HTTP does not wait for it, and many
// requests do not keep it busy.
type Monitor struct {
	newest atomic.Pointer[State]
	cancel context.CancelFunc
	ended  sync.WaitGroup
}

const (
	pollInterval = time.Second
	// pollShare limits the polls of a node with so many replicas that one takes long: together they
	// take one part in so many of the time.
	pollShare = 50
	// statusTimeout is how long one node may take to report its status.
	statusTimeout = 2 * time.Second
)

// StartMonitor begins to poll the node self. It calls caughtUp when that is ready for the first
// time.
func StartMonitor(nodes Nodes, self actors.NodeID, caughtUp func()) *Monitor {
	m := &Monitor{}
	m.newest.Store(&State{Problems: []string{"the node starts"}, LastAnswer: time.Now()})
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	m.ended.Go(func() { m.run(ctx, NewReadiness(nodes, self), sync.OnceFunc(caughtUp)) })
	return m
}

func (m *Monitor) run(ctx context.Context, r *Readiness, caughtUp func()) {
	leaders := map[raft.GroupID]raft.ID{}
	for ctx.Err() == nil {
		began := time.Now()
		status, problems, err := r.Check(ctx)
		last := m.State()
		next := &State{
			NodeStatus: status, Map: r.nodes.Map().Map, LastAnswer: time.Now(), Problems: problems, LeaderChanges: last.LeaderChanges,
		}
		if err != nil { // its last status is the best that is known
			next.NodeStatus, next.LastAnswer = last.NodeStatus, last.LastAnswer
		}
		for _, s := range status.Replicas {
			if now := s.Raft.Leader; now != raft.None && now != leaders[s.Group] {
				if leaders[s.Group] != raft.None {
					next.LeaderChanges++
				}
				leaders[s.Group] = now
			}
		}
		m.newest.Store(next)
		if next.Ready() {
			caughtUp()
		}
		pause := max(pollInterval, pollShare*time.Since(began))
		if len(problems) > 0 {
			pause = pollInterval / 10 // a deployment may wait for it
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

// State returns the newest state. It must not be changed.
func (m *Monitor) State() *State { return m.newest.Load() }

// Close ends the monitor.
func (m *Monitor) Close() {
	m.cancel()
	m.ended.Wait()
}

// Nodes report their status; a *client.Client is one.
type Nodes interface {
	// Map returns the newest map of the cluster that is known.
	Map() wire.ClusterMap
	Status(ctx context.Context, id actors.NodeID) (wire.NodeStatus, error)
}

// A Readiness finds out whether a node is ready: whether each of its replicas has once caught up
// with its leader. From then on only problems of the node itself make it unready, not that others
// are down. So a rolling restart waits for the data of each node, and the loss of two nodes does not
// take the third out of service. Nor do replicas that move to or from a node that was ready. It is for
// one goroutine.
type Readiness struct {
	nodes    Nodes
	self     actors.NodeID
	targets  map[raft.GroupID]raft.Index // where leaders were when they were first asked
	caughtUp map[raft.GroupID]bool
	wasReady bool
	missing  map[raft.GroupID]uint64 // replicas that the last status lacked, with the epoch of the map then
}

// NewReadiness returns the readiness of the node self.
func NewReadiness(nodes Nodes, self actors.NodeID) *Readiness {
	return &Readiness{nodes: nodes, self: self, targets: map[raft.GroupID]raft.Index{}, caughtUp: map[raft.GroupID]bool{}}
}

// Check asks the node for its status, and the leaders with which it still has to catch up. It returns
// that status and why the node is not ready: no problems if it is.
func (r *Readiness) Check(ctx context.Context) (s wire.NodeStatus, problems []string, err error) {
	if s, err = r.status(ctx, r.self); err != nil {
		return s, []string{"the node does not answer"}, err
	}
	if !s.Recovered { // perhaps it has been started again
		clear(r.targets)
		clear(r.caughtUp)
		r.wasReady = false
	}
	switch {
	case s.Leaving:
		return s, []string{"the node is being stopped"}, nil
	case s.Waiting:
		return s, []string{"the node waits until enough others have said that they know no other disk of it"}, nil
	case !s.Recovered:
		return s, []string{"the node reads its journal"}, nil
	case s.Stuck:
		problems = append(problems, "the disk does not answer")
	}
	m, replicas := r.nodes.Map().Map, allReplicas(s)
	if r.wasReady = r.wasReady || s.CaughtUp; r.wasReady {
		for _, replica := range replicas {
			r.caughtUp[replica.Group] = true
		}
	} else if text := r.memberProblem(m, s); text != "" {
		problems = append(problems, text)
	}
	r.setTargets(ctx, replicas)
	problems = append(problems, r.replicaProblems(m, s)...)
	if s.Raising && !r.wasReady && len(problems) == 0 {
		problems = append(problems, "the new cluster is raising its feature level")
	}
	r.wasReady = r.wasReady || len(problems) == 0
	return s, problems, nil
}

// allReplicas returns the replicas of a node with that of the directory.
func allReplicas(s wire.NodeStatus) []message.Status {
	if replica, has := s.Replica(ring.Directory); has {
		return append(slices.Clip(s.Replicas), replica)
	}
	return s.Replicas
}

// memberProblem says why a node has not taken its place in the cluster yet, whatever its replicas say:
// it may have none.
func (r *Readiness) memberProblem(m ring.Map, s wire.NodeStatus) string {
	heard := func(h wire.Hearing) bool { return !h.Silent }
	switch member, _ := m.Member(ring.NodeID(r.self)); {
	case !m.Bootstrapped():
	case member.State == ring.Joining:
		return "the node is joining the cluster"
	case m.Held()[member.ID] == 0 && !slices.ContainsFunc(s.Hearings, heard):
		return "the node holds no replica, and hears no node that does"
	}
	return ""
}

func (r *Readiness) status(ctx context.Context, id actors.NodeID) (wire.NodeStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	return r.nodes.Status(ctx, id)
}

// setTargets asks the leaders how far they are, for the replicas that have no target yet.
func (r *Readiness) setTargets(ctx context.Context, replicas []message.Status) {
	leaders := map[actors.NodeID]bool{}
	for _, s := range replicas {
		switch {
		case r.targets[s.Group] > 0 || r.caughtUp[s.Group]:
		case s.Raft.Role == raft.Leader:
			r.targets[s.Group] = s.Raft.Last // to commit it takes the others
		case s.Raft.Leader != raft.None:
			leaders[actors.NodeID(s.Raft.Leader)] = true
		}
	}
	var wait sync.WaitGroup
	answers := make(chan wire.NodeStatus, len(leaders))
	for id := range leaders {
		wait.Go(func() {
			if s, err := r.status(ctx, id); err == nil {
				answers <- s
			}
		})
	}
	wait.Wait()
	close(answers)
	for answer := range answers {
		for _, s := range allReplicas(answer) {
			if s.Raft.Role == raft.Leader && r.targets[s.Group] == 0 {
				r.targets[s.Group] = s.Raft.Commit
			}
		}
	}
}

// replicaProblems lists why replicas keep the node from being ready.
func (r *Readiness) replicaProblems(m ring.Map, s wire.NodeStatus) (list []string) {
	missedBefore := r.missing
	r.missing = map[raft.GroupID]uint64{}
	faults := map[string][]int{}
	var texts []string // in the order found
	for p := range m.Groups() {
		if !countsOn(m, p, s) {
			continue
		}
		replica, answered := s.Replica(p)
		if g := wire.Group(p); !answered && r.wasReady && m.Bootstrapped() {
			if r.missing[g] = m.Epoch; missedBefore[g] != m.Epoch {
				continue // a replica may leave a moment before the map with its move arrives
			}
		}
		text := r.replicaProblem(replica, answered, len(m.OwnersOf(p)) > 1)
		if text == "" {
			continue
		}
		if p == ring.Directory {
			list = append(list, ring.GroupName(p)+": "+text)
			continue
		}
		if faults[text] == nil {
			texts = append(texts, text)
		}
		faults[text] = append(faults[text], p)
	}
	for _, text := range texts {
		list = append(list, formatPartitions(faults[text])+": "+text)
	}
	return list
}

// countsOn reports whether the group p needs a replica on the node whose status is s. Of one that comes
// or goes by a move, only the replica itself knows whether it votes at present.
func countsOn(m ring.Map, p int, s wire.NodeStatus) bool {
	self := ring.NodeID(s.ID)
	if p == ring.Directory && !m.Bootstrapped() || !slices.Contains(m.Holders(p), self) {
		return false
	}
	if move, moves := m.Move(p); !moves || m.Owns(self, p) && slices.Contains(move.To, self) {
		return true
	}
	replica, _ := s.Replica(p)
	return replica.Raft.Configuration.Votes(raft.ID(self))
}

// replicaProblem says why a replica keeps its node from being ready. The only replica of a partition
// does not: no other node could serve it.
func (r *Readiness) replicaProblem(s message.Status, answered, replaceable bool) string {
	g := s.Group
	switch {
	case !answered:
		return "no answer of the replica"
	case s.Stopped != "" && replaceable:
		return "the replica takes no part in its group: " + s.Stopped
	case s.Raft.Damaged && replaceable:
		return "the replica is damaged, and is being repaired"
	case r.caughtUp[g] || s.Stopped != "" || s.Raft.Damaged:
		return ""
	case s.Raft.Leader == raft.None || r.targets[g] == 0:
		return "no leader is known"
	case s.Raft.Delivered < r.targets[g]:
		return "the replica has not caught up with its leader"
	}
	r.caughtUp[g] = true
	return ""
}

// maxShown is how many partitions are named.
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
