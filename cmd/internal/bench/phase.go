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

// A phase is what was seen of a cluster during one part of a benchmark.
type phase struct {
	Name    string  `json:"phase"`
	Seconds float64 `json:"seconds"`
	// Reads and Writes are those of the partitions that the benchmark leaves alone, Same
	// those of the one that it is about.
	Reads      latency `json:"reads"`
	Writes     latency `json:"writes"`
	SameReads  latency `json:"sameReads"`
	SameWrites latency `json:"sameWrites"`
	// Elections counts the terms that began, in all groups.
	Elections int `json:"elections"`
	// Late counts the heartbeats between nodes that came late, as the nodes heard them; see
	// [node.Hearing].
	Late [len(wire.Lateness)]uint64 `json:"lateBeats"`
	// Resident is the most memory that each process occupied, in bytes.
	Resident []int64 `json:"residentBytes"`
	// CPU is what the processes used of it, in seconds.
	CPU float64 `json:"cpuSeconds"`

	begin, end time.Time
}

// views is what the nodes that answered said of themselves, by their index.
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

// elections counts the terms that began since the views before.
func (v views) elections(before views) (n int) {
	old := before.terms()
	for group, term := range v.terms() {
		n += int(term - min(old[group], term))
	}
	return n
}

// late counts the heartbeats that came late since the views before.
func (v views) late(before views) (late [len(wire.Lateness)]uint64) {
	for i, s := range v {
		for j, h := range s.Hearings {
			for k, n := range h.Late {
				if old := before[i].Hearings; j < len(old) && old[j].Late[k] <= n {
					n -= old[j].Late[k] // unless the process is a new one
				}
				late[k] += n
			}
		}
	}
	return late
}

// A moment is when one phase ends and another may begin, and what was seen of the cluster then.
type moment struct {
	at    time.Time // before it was looked at
	views views
	cpu   time.Duration
}

// An observer looks at a cluster from outside.
type observer struct {
	cluster *processes.Cluster
	client  *client.Client
	others  *openLoop // load on the partitions that are left alone
	same    *openLoop

	mu       sync.Mutex
	resident []int64 // the most since it was last taken
}

// sampleEvery is how often the memory of processes is looked at.
const sampleEvery = 50 * time.Millisecond

// change starts or stops a node, but not while the list of processes is read.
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

// takeResident returns the most memory that each process has occupied since the last call.
func (w *observer) takeResident() []int64 {
	w.sample()
	w.mu.Lock()
	defer w.mu.Unlock()
	most := w.resident
	w.resident = make([]int64, len(w.cluster.Commands))
	return most
}

// look returns what is seen now.
func (w *observer) look(ctx context.Context) moment {
	return moment{at: time.Now(), cpu: w.cluster.CPU(), views: w.views(ctx)}
}

// phase returns what was seen from one moment to another, but for the loads.
func (w *observer) phase(name string, from, to moment) phase {
	return phase{
		Name: name, Seconds: to.at.Sub(from.at).Seconds(), CPU: max(to.cpu-from.cpu, 0).Seconds(), Resident: w.takeResident(),
		Elections: to.views.elections(from.views), Late: to.views.late(from.views), begin: from.at, end: to.at,
	}
}

// measureLoads adds to a phase what the commands took that were due in it. The loads must have
// stopped: the slowest commands are answered after the phase.
func (w *observer) measureLoads(p *phase) {
	p.Reads, p.Writes = w.others.between(p.begin, p.end, false), w.others.between(p.begin, p.end, true)
	p.SameReads, p.SameWrites = w.same.between(p.begin, p.end, false), w.same.between(p.begin, p.end, true)
}

// statusTimeout bounds the wait for the status of one node.
const statusTimeout = time.Second

// errDown is why a node that was stopped has no status.
var errDown = errors.New("the node is not running")

// views asks the nodes that run. One that does not answer is missing.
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

// replica returns what one node says of its replica of a partition, if it answers
// and has one that runs.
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

// leader returns the node that leads a partition, or -1.
func (w *observer) leader(ctx context.Context, partition int) int {
	return w.views(ctx).leader(partition)
}

func (v views) leader(partition int) int {
	leader, term := -1, raft.Term(0)
	for i, s := range v { // any order: one leader in a term
		for _, r := range s.Replicas {
			if r.Group == wire.Group(partition) && uint64(r.Raft.Leader) == uint64(i+1) && r.Raft.Vote.Term > term {
				leader, term = i, r.Raft.Vote.Term
			}
		}
	}
	return leader
}

// led waits until all partitions have leaders among the nodes that run.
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
