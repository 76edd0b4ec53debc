// Package admin serves a node's status page, health checks, metrics and profiles by HTTP. It shows no
// keys and changes nothing.
package admin

import (
	"context"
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
	// Map is the newest map of the cluster that the node has told.
	Map ring.Map
	// LastAnswer is when the node reported its status.
	LastAnswer time.Time
	// Problems are what keeps it from being ready.
	Problems []string
	// LeaderChanges counts how often a replica of the node was seen with another leader.
	LeaderChanges uint64
	// SessionReads is the sum over all replicas that the node has held since it started.
	SessionReads message.SessionReads
	// LockWaits and LockTimeouts are the sums of the counts in [message.Locks] over the same replicas.
	LockWaits, LockTimeouts uint64
}

// OldLockAge is the age from which a lock needs attention.
const OldLockAge = status.OldLockAge

// Ready reports whether the node can serve its partitions.
func (s *State) Ready() bool { return len(s.Problems) == 0 }

// Loading reports whether the node still reads its data from disk.
func (s *State) Loading() bool { return !s.Recovered }

// A Monitor polls the status of a node, so that a request by HTTP does not wait for it, and many
// requests do not keep it busy.
type Monitor struct {
	newest      atomic.Pointer[State]
	observation atomic.Pointer[Observation]
	wanted      chan struct{} // asks for a new observation
	cancel      context.CancelFunc
	ended       sync.WaitGroup
}

const (
	pollInterval = time.Second
	// pollShare limits the polls of a node with so many replicas that one takes long: together they
	// take one part in so many of the time.
	pollShare = 50
	// maxPollInterval keeps probes current after a poll that was slow for another reason, such as a
	// pause of the process.
	maxPollInterval = 3 * time.Second
	// minPollInterval is for a node that has just started.
	minPollInterval = 5 * time.Millisecond
	// statusTimeout is how long one node may take to report its status.
	statusTimeout = 2 * time.Second
)

// StartMonitor begins to poll the node self. It calls caughtUp when that is ready for the first
// time.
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
	locks := map[raft.GroupID]message.Locks{}
	for ctx.Err() == nil {
		began := time.Now()
		status, problems, err := r.Check(ctx)
		last := m.State()
		next := &State{
			NodeStatus: status, Map: r.nodes.Map().Map, LastAnswer: time.Now(), Problems: problems, LeaderChanges: last.LeaderChanges,
			SessionReads: last.SessionReads, LockWaits: last.LockWaits, LockTimeouts: last.LockTimeouts,
		}
		if err != nil { // its last status is the best that is known
			next.NodeStatus, next.LastAnswer = last.NodeStatus, last.LastAnswer
		}
		for _, s := range status.Replicas {
			addSessionReads(&next.SessionReads, counted[s.Group], s.SessionReads)
			next.addLocks(locks[s.Group], s.Locks)
			counted[s.Group], locks[s.Group] = s.SessionReads, s.Locks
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
		pause := min(max(pollInterval, pollShare*time.Since(began)), maxPollInterval)
		if len(problems) > 0 {
			pause = min(pause/10, max(time.Since(started)/20, minPollInterval)) // a deployment or a test may wait for it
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

// addLocks does the same for the waits for locks.
func (s *State) addLocks(last, now message.Locks) {
	if now.Waits < last.Waits || now.Timeouts < last.Timeouts {
		last = message.Locks{}
	}
	s.LockWaits += now.Waits - last.Waits
	s.LockTimeouts += now.Timeouts - last.Timeouts
}

// State returns the newest state. It must not be changed.
func (m *Monitor) State() *State { return m.newest.Load() }

// Close ends the monitor.
func (m *Monitor) Close() {
	m.cancel()
	m.ended.Wait()
}

// Nodes report their status; a *router.Client is one.
type Nodes = status.Nodes

// A Readiness asks a node and the leaders of its replicas for their status, and applies the rules of
// package [readiness]. It is for one goroutine.
type Readiness struct {
	nodes   Nodes
	self    actors.NodeID
	tracker readiness.Tracker
}

// NewReadiness returns the readiness of the node self.
func NewReadiness(nodes Nodes, self actors.NodeID) *Readiness {
	return &Readiness{nodes: nodes, self: self}
}

// Check asks the node for its status, and the leaders with which it still has to catch up. It returns
// that status and why the node is not ready: no problems if it is.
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
