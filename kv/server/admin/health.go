// Package admin serves a node's status page, health checks, metrics and profiles by HTTP. It shows no
// keys and changes nothing.
package admin

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/readiness"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A State is the health of a node.
type State struct {
	wire.NodeStatus
	// Map is the newest cluster map that the node has reported.
	Map ring.Map
	// LastAnswer is when the node reported its status.
	LastAnswer time.Time
	// Problems are the reasons why the node is not ready.
	Problems []string
	// LeaderChanges counts the leader changes that the monitor has seen at the node's replicas.
	LeaderChanges uint64
	// SessionReads is the sum over all replicas that the node has held since it started.
	SessionReads message.SessionReads
	// LockWaits and LockTimeouts are the sums of the counts in [message.Locks] over the same replicas.
	LockWaits, LockTimeouts uint64
	// LeaderCalls is the sum of [message.Status.Calls] over the same replicas.
	LeaderCalls uint64
	// MirrorLoads is the sum of [message.Mirrors.Loads] over the same replicas.
	MirrorLoads uint64
	// Evictions counts the keys that the same replicas have evicted.
	Evictions uint64
	// Redelivered and Undeliverable are the totals of the counters in [message.Summary].
	Redelivered, Undeliverable uint64
	// CommandWaits covers the same replicas, and the [Meters]. It is nil until the first poll.
	CommandWaits *wire.CommandWaits

	unreadyGroups   []int // see [readiness.Tracker.UnreadyGroups]
	lacksOnlyCopies bool  // see [readiness.Tracker.LacksOnlyCopies]
}

// OldLockAge is the age from which a lock needs attention.
const OldLockAge = status.OldLockAge

// isOnlyLeftBehind reports whether a node that was ready is unready only because it is left behind. The cluster cannot rely
// on its replicas, but it still passes its clients' commands to the leaders.
func (s *State) isOnlyLeftBehind() bool {
	isBroken := func(p int) bool {
		replica, answered := s.Replica(p)
		return !answered || replica.Stopped != "" || replica.Raft.Damaged
	}
	self, _ := s.Map.Member(ring.NodeID(s.ID))
	return self.LeftBehind && s.CaughtUp && len(s.unreadyGroups) > 0 && !slices.ContainsFunc(s.unreadyGroups, isBroken)
}

// Ready reports whether the node can serve its partitions.
func (s *State) Ready() bool { return len(s.Problems) == 0 }

// Loading reports whether the node still reads its data from disk.
func (s *State) Loading() bool { return !s.Recovered }

// A Monitor polls the status of a node, so that HTTP requests neither wait for the node nor add to its load.
type Monitor struct {
	newest      atomic.Pointer[State]
	observation atomic.Pointer[Observation]
	meters      atomic.Pointer[Meters]
	wanted      chan struct{} // asks for a new observation
	cancel      context.CancelFunc
	ended       sync.WaitGroup
}

const (
	pollInterval = time.Second
	// pollShare limits polling to 1/pollShare of the time. This matters on a node with so many replicas that a poll is
	// slow.
	pollShare = 50
	// maxPollInterval keeps probes current after a poll that was slow for another reason, such as a
	// pause of the process.
	maxPollInterval = 3 * time.Second
	// minPollInterval is the polling interval right after a node has started.
	minPollInterval = 5 * time.Millisecond
	// statusTimeout is how long one node may take to report its status.
	statusTimeout = 2 * time.Second
)

// StartMonitor begins to poll the node self. It calls caughtUp when the node is ready for the first time.
func StartMonitor(nodes Nodes, self actors.NodeID, caughtUp func()) *Monitor {
	m := &Monitor{wanted: make(chan struct{}, 1)}
	m.observation.Store(&Observation{replaced: make(chan struct{})})
	m.newest.Store(&State{Problems: []string{"the node is starting"}, LastAnswer: time.Now()})
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	m.ended.Go(func() { m.run(ctx, NewReadiness(nodes, self), sync.OnceFunc(caughtUp)) })
	m.ended.Go(func() { m.observeOnDemand(ctx, nodes, self) })
	return m
}

func (m *Monitor) run(ctx context.Context, r *Readiness, caughtUp func()) {
	leaders, started := map[raft.GroupID]raft.ID{}, time.Now()
	counted := map[raft.GroupID]message.SessionReads{}
	locks, summaries := map[raft.GroupID]message.Locks{}, map[raft.GroupID]message.Summary{}
	calls, loads := map[raft.GroupID]uint64{}, map[raft.GroupID]uint64{}
	var history waitHistory
	for ctx.Err() == nil {
		began := time.Now()
		status, problems, err := r.Check(ctx)
		last := m.State()
		next := &State{
			NodeStatus: status, Map: r.nodes.Map().Map, LastAnswer: time.Now(), Problems: problems, LeaderChanges: last.LeaderChanges,
			SessionReads: last.SessionReads, LockWaits: last.LockWaits, LockTimeouts: last.LockTimeouts, Evictions: last.Evictions,
			Redelivered: last.Redelivered, Undeliverable: last.Undeliverable, LeaderCalls: last.LeaderCalls, MirrorLoads: last.MirrorLoads,
		}
		if err != nil { // keeps the last known status
			next.NodeStatus, next.LastAnswer = last.NodeStatus, last.LastAnswer
		} else {
			next.unreadyGroups, next.lacksOnlyCopies = r.tracker.UnreadyGroups(), r.tracker.LacksOnlyCopies()
		}
		for _, s := range status.Replicas {
			addSessionReads(&next.SessionReads, counted[s.Group], s.SessionReads)
			next.addLocks(locks[s.Group], s.Locks)
			next.addSummary(summaries[s.Group], s.Summary)
			next.LeaderCalls += increase(calls[s.Group], s.Calls)
			next.MirrorLoads += increase(loads[s.Group], s.Mirrors.Loads)
			calls[s.Group], loads[s.Group] = s.Calls, s.Mirrors.Loads
			counted[s.Group], locks[s.Group], summaries[s.Group] = s.SessionReads, s.Locks, s.Summary
			if now := s.Raft.Leader; now != raft.None && now != leaders[s.Group] {
				if leaders[s.Group] != raft.None {
					next.LeaderChanges++
				}
				leaders[s.Group] = now
			}
		}
		next.CommandWaits = history.record(time.Since(started), &next.NodeStatus, m.meters.Load())
		m.newest.Store(next)
		if next.Ready() {
			caughtUp()
		}
		pause := min(max(pollInterval, pollShare*time.Since(began)), maxPollInterval)
		if len(problems) > 0 {
			// Poll more often while a deployment or a test may be waiting for the node to become ready.
			pause = min(pause/10, max(time.Since(started)/20, minPollInterval))
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

// addSessionReads adds what a replica has counted since its last status. A replica that was recreated counts from zero.
func addSessionReads(sum *message.SessionReads, last, now message.SessionReads) {
	if now.AsFollower < last.AsFollower || now.AsLeader < last.AsLeader || now.Redirected < last.Redirected {
		last = message.SessionReads{}
	}
	sum.AsFollower += now.AsFollower - last.AsFollower
	sum.AsLeader += now.AsLeader - last.AsLeader
	sum.Redirected += now.Redirected - last.Redirected
}

// addLocks is like addSessionReads, for the counters of lock waits.
func (s *State) addLocks(last, now message.Locks) {
	if now.Waits < last.Waits || now.Timeouts < last.Timeouts {
		last = message.Locks{}
	}
	s.LockWaits += now.Waits - last.Waits
	s.LockTimeouts += now.Timeouts - last.Timeouts
}

// increase returns what a single counter of a replica has counted since its last status.
func increase(last, now uint64) uint64 {
	if now < last {
		return now
	}
	return now - last
}

// addSummary is like addSessionReads, for the counters of a store.
func (s *State) addSummary(last, now message.Summary) {
	if now.Evicted < last.Evicted || now.Redelivered < last.Redelivered || now.Undeliverable < last.Undeliverable {
		last = message.Summary{}
	}
	s.Evictions += now.Evicted - last.Evicted
	s.Redelivered += now.Redelivered - last.Redelivered
	s.Undeliverable += now.Undeliverable - last.Undeliverable
}

// State returns the newest state. It must not be changed.
func (m *Monitor) State() *State { return m.newest.Load() }

// Close stops the monitor.
func (m *Monitor) Close() {
	m.cancel()
	m.ended.Wait()
}

// Nodes provides the status of each node. A *router.Client implements it.
type Nodes = status.Nodes

// A Readiness asks a node and the leaders of its replicas for their status, and applies the rules of package
// [readiness]. It is not safe for concurrent use.
type Readiness struct {
	nodes   Nodes
	self    actors.NodeID
	tracker readiness.Tracker
}

// NewReadiness returns a readiness checker for the node self.
func NewReadiness(nodes Nodes, self actors.NodeID) *Readiness {
	return &Readiness{nodes: nodes, self: self}
}

// Check fetches the status of the node, and of the leaders with which it still has to catch up. It returns the node's
// status and the reasons why it is not ready. There are no problems if it is ready.
func (r *Readiness) Check(ctx context.Context) (s wire.NodeStatus, problems []string, err error) {
	if s, err = r.status(ctx, r.self); err != nil {
		return s, []string{"the node is not responding"}, err
	}
	ids := r.tracker.Observe(s)
	leaders := make([]wire.NodeStatus, len(ids)) // zero for those that do not answer
	var wait sync.WaitGroup
	for i, id := range ids {
		wait.Go(func() {
			if answer, err := r.status(ctx, id); err == nil {
				leaders[i] = answer
			}
		})
	}
	wait.Wait()
	return s, r.tracker.Problems(r.nodes.Map().Map, s, leaders), nil
}

func (r *Readiness) status(ctx context.Context, id actors.NodeID) (wire.NodeStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	return r.nodes.Status(ctx, id)
}
