package bench

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/raft"
)

// A phase holds the measurements of one part of a benchmark.
type phase struct {
	Name    string  `json:"phase"`
	Seconds float64 `json:"seconds"`
	// Reads and Writes are the latencies in the other partitions. SameReads and SameWrites are the latencies in the
	// partition under test.
	Reads      latency `json:"reads"`
	Writes     latency `json:"writes"`
	SameReads  latency `json:"sameReads"`
	SameWrites latency `json:"sameWrites"`
	// Elections counts the new terms in all groups.
	Elections int `json:"elections"`
	// Late counts the heartbeats between nodes that arrived late, for each threshold in [wire.Lateness].
	Late [len(wire.Lateness)]uint64 `json:"lateBeats"`
	// Resident is the peak resident memory of each process, in bytes.
	Resident []int64 `json:"residentBytes"`
	// CPU is the CPU time of all processes, in seconds.
	CPU float64 `json:"cpuSeconds"`

	begin, end time.Time
}

// views holds the status of each node that answered, by the node's index.
type views map[int]wire.NodeStatus

// terms returns the newest term of each group that any node knows of.
func (v views) terms() map[raft.GroupID]raft.Term {
	terms := map[raft.GroupID]raft.Term{}
	for _, s := range v {
		for _, r := range s.Replicas {
			terms[r.Group] = max(terms[r.Group], r.Raft.Vote.Term)
		}
	}
	return terms
}

// elections counts the terms that have begun since the earlier views.
func (v views) elections(before views) (n int) {
	old := before.terms()
	for group, term := range v.terms() {
		n += int(term - min(old[group], term))
	}
	return n
}

// late counts the heartbeats that have arrived late since the earlier views.
func (v views) late(before views) (late [len(wire.Lateness)]uint64) {
	for i, s := range v {
		for j, h := range s.Hearings {
			for k, n := range h.Late {
				if old := before[i].Hearings; j < len(old) && old[j].Late[k] <= n {
					n -= old[j].Late[k] // a restarted process counts from zero again
				}
				late[k] += n
			}
		}
	}
	return late
}

// A moment is the state of the cluster at the boundary between two phases.
type moment struct {
	at    time.Time // just before the nodes were queried
	views views
	cpu   time.Duration
}

// An observer queries the nodes of a cluster, and samples their resource use.
type observer struct {
	cluster *processes.Cluster
	client  *client.Client
	others  *openLoop // the load on the other partitions
	same    *openLoop

	mu       sync.Mutex
	resident []int64 // each process's peak since the last call of takeResident
}

// sampleEvery is the interval between two samples of memory or disk use.
const sampleEvery = 50 * time.Millisecond

// change calls do, which starts or stops a node, while no sample reads the list of processes.
func (w *observer) change(do func() error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return do()
}

// run samples until ctx ends.
func (w *observer) run(ctx context.Context) {
	for ; ctx.Err() == nil; sleep(ctx, sampleEvery) {
		w.sample()
	}
}

func (w *observer) sample() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range w.resident {
		w.resident[i] = max(w.resident[i], w.cluster.Resident(i))
	}
}

// takeResident returns the peak resident memory of each process since the previous call.
func (w *observer) takeResident() []int64 {
	w.sample()
	w.mu.Lock()
	defer w.mu.Unlock()
	most := w.resident
	w.resident = make([]int64, len(w.cluster.Commands))
	return most
}

// look returns the current state of the cluster.
func (w *observer) look(ctx context.Context) moment {
	return moment{at: time.Now(), cpu: w.cluster.CPU(), views: w.views(ctx)}
}

// phase returns the measurements between two moments, except for latencies, which measureLoads adds.
func (w *observer) phase(name string, from, to moment) phase {
	return phase{
		Name: name, Seconds: to.at.Sub(from.at).Seconds(), CPU: max(to.cpu-from.cpu, 0).Seconds(), Resident: w.takeResident(),
		Elections: to.views.elections(from.views), Late: to.views.late(from.views), begin: from.at, end: to.at,
	}
}

// measureLoads adds the latencies of the commands that were due during a phase. The loads must have stopped, because
// the slowest commands are answered after the phase has ended.
func (w *observer) measureLoads(p *phase) {
	p.Reads, p.Writes = w.others.between(p.begin, p.end, false), w.others.between(p.begin, p.end, true)
	p.SameReads, p.SameWrites = w.same.between(p.begin, p.end, false), w.same.between(p.begin, p.end, true)
}

// statusTimeout bounds the wait for the status of one node.
const statusTimeout = time.Second

// errDown is the error for the status of a stopped node.
var errDown = errors.New("the node is not running")

// views queries all running nodes. It omits those that do not answer.
func (w *observer) views(ctx context.Context) views {
	all := views{}
	for i := range w.cluster.Commands {
		if s, err := w.status(ctx, i); err == nil {
			all[i] = s
		}
	}
	return all
}

func (w *observer) status(ctx context.Context, i int) (wire.NodeStatus, error) {
	if w.cluster.Commands[i] == nil {
		return wire.NodeStatus{}, errDown
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	return w.client.Status(ctx, actors.NodeID(i+1))
}

// replica returns the status of node i's replica of a partition. It returns false if the node does not answer or has no
// running replica.
func (w *observer) replica(ctx context.Context, i, partition int) (message.Status, bool) {
	s, err := w.status(ctx, i)
	if err != nil {
		return message.Status{}, false
	}
	for _, r := range s.Replicas {
		if r.Group == wire.Group(partition) {
			return r, r.Raft.Role != 0
		}
	}
	return message.Status{}, false
}

// leader returns the index of the node that leads a partition, or -1.
func (w *observer) leader(ctx context.Context, partition int) int {
	return w.views(ctx).leader(partition)
}

func (v views) leader(partition int) int {
	leader, term := -1, raft.Term(0)
	for i, s := range v { // the order does not matter, because a term has only one leader
		for _, r := range s.Replicas {
			if r.Group == wire.Group(partition) && uint64(r.Raft.Leader) == uint64(i+1) && r.Raft.Vote.Term > term {
				leader, term = i, r.Raft.Vote.Term
			}
		}
	}
	return leader
}

// led waits until every partition is led by a running node.
func (w *observer) led(ctx context.Context, partitions int) error {
	for p := 0; p < partitions; {
		if err := ctx.Err(); err != nil {
			return context.Cause(ctx)
		}
		if w.leader(ctx, p) >= 0 {
			p++
			continue
		}
		sleep(ctx, 50*time.Millisecond)
	}
	return nil
}

// applied reports whether the first n nodes hold the given number of partitions, and have applied every entry that any
// replica knows to be committed.
func (w *observer) applied(ctx context.Context, n, partitions int) bool {
	views := w.views(ctx)
	decided := map[raft.GroupID]raft.Index{}
	for _, s := range views {
		for _, replica := range s.Replicas {
			decided[replica.Group] = max(decided[replica.Group], replica.Raft.Commit)
		}
	}
	for i := range n {
		if len(views[i].Replicas) < partitions {
			return false
		}
		for _, replica := range views[i].Replicas {
			if replica.Raft.Leader == raft.None || replica.Raft.Delivered < decided[replica.Group] {
				return false
			}
		}
	}
	return true
}
