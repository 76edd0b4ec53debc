// Package blackbox has Redis clients and checks that see only the protocol. The same clients run against the simulated
// cluster of package simtest, in the test TestCampaign, and against real processes, in 'understudy chaos'.
//
// A workload is a function that starts clients, records what they see, and checks that history after the faults have
// ended. The checks are pure functions, so that tests can give them bad histories.
//
// Every client has its own goroutine, but only one goroutine of a run executes at a time. It gives up its turn only
// while it sleeps or waits for the network. Workloads therefore need no locks. They take all randomness from their
// seeded generators and do not depend on the order of maps, so that a seed repeats its trace in the simulator.
package blackbox

import (
	"context"
	"hash/fnv"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	goclient "github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/sim/check"
)

// A Cluster is the system under test, as its clients see it. Its methods are called concurrently.
type Cluster interface {
	// Nodes returns the nodes that belong to the cluster now, whether or not they are running.
	Nodes() []Node
	// Dial connects to an address of a node.
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// A Node has the addresses of one node's ports.
type Node struct {
	// Address is the Redis port, which also names the node.
	Address, ReplicaAddress, StandaloneAddress string
	// HealthAddress is the HTTP port. If it is empty, load balancers send PING to the standalone port instead.
	HealthAddress string
}

// Config describes one run of the clients.
type Config struct {
	Cluster Cluster
	// GoClient, unless nil, returns a new Go client when it has reached the cluster. The caller of [Run] closes it.
	GoClient func() *goclient.Client
	Seed     uint64
	// Workloads names the workloads that run side by side. See [Choose].
	Workloads []string
	// Duration is how long the faults are expected to last.
	Duration time.Duration
	// Healed is closed when all faults have ended. The clients work a little longer, and then check the final state.
	Healed <-chan struct{}
	// Pause is the mean time that a client waits between two operations, except in a burst.
	Pause time.Duration
	// Bursts are the times, in ascending order, around which all clients work with almost no pause.
	Bursts     []time.Duration
	Conditions Conditions
	// Faults, unless nil, returns what was done to the cluster. It is called after Healed is closed. Without it, the
	// pauses of applications are measured but not checked.
	Faults func() Faults
	// Refusals, unless nil, returns the periods in which other nodes may have found their connections to a running node
	// refused, by its [Node.Address]. It is called after Healed is closed.
	Refusals func() map[string][]Period
	// WaiterMoves, unless nil, returns the times at which a blocked command may have followed a key to another partition.
	WaiterMoves func(key string) []time.Time
	// Observe, unless nil, receives every call when it ends. It is not called concurrently, and must not block.
	Observe func(Call)
}

// Conditions are the properties of a cluster that decide which replies are correct, and which sizes are interesting.
type Conditions struct {
	// MemoryBytes is the memory limit of a node, or zero. Without a limit, OOM is a violation.
	MemoryBytes int
	// VolumeBytes is the size of a node's volume, or zero. Without a size, MISCONF is a violation.
	VolumeBytes int
	// WrongClocks is set if the wall clock of a node may differ from the clients' clock.
	WrongClocks bool
	// FailingFiles is set if a fault may keep a node from creating or extending the temporary files of a backup.
	FailingFiles bool
	// OldLevel is set if the cluster may be below the newest feature level.
	OldLevel bool
	// Static is set if the cluster has no directory group, and so cannot have users.
	Static bool
	// KeyOrder is set if pipelined commands keep their order only if they share a key.
	KeyOrder bool
	// Calm is set if nothing fails or stalls. Only a simulation can guarantee that.
	Calm bool
	// SlowStart is set if the cluster may take seconds to serve its first commands, even if it is calm.
	SlowStart bool
	// ShortTimeout is set if nodes give up on a command so soon that a lost packet can cause an error.
	ShortTimeout bool
	// Busy is set if commands may take seconds without any fault, for example because the clients saturate the machine.
	Busy bool
	// LargeBytes is the size from which a command is sent to its partition in pieces.
	LargeBytes int
	// PartBytes is the length above which GET reads a string in parts, or zero if that is not known.
	PartBytes int
	// SnapshotPieceBytes is the size of the pieces in which snapshots travel, or zero for the default.
	SnapshotPieceBytes int
	// SnapshotRate is how many bytes of snapshots a node sends in a second, or zero for the default.
	SnapshotRate int
	// UnreadBytes is a node's limit for the unread replies of all clients, or zero for the default.
	UnreadBytes int
}

// A Period is a span of time, relative to the start of the run.
type Period struct{ From, To time.Duration }

// A Call is one command as its client saw it. Times are relative to the start of the run.
type Call struct {
	Workload     string
	Client       string
	Command      string // the name, in upper case
	Began, Ended time.Duration
	Outcome      Outcome
	// Error is the code of an error reply, such as CLUSTERDOWN, or describes a failure of the connection.
	Error string
}

// A Report is the result of a run.
type Report struct {
	Violations []check.Violation
	// Vacuous explains, for each workload that did too little to be checked, what was missing.
	Vacuous []string
	// Calls counts the commands by outcome.
	Calls map[Outcome]int
	// Succeeded counts the successful commands by name, including those in transactions and scripts.
	Succeeded map[string]int
	// Rejected counts, in the same way, the commands that caused an error themselves.
	Rejected map[string]int
	// Table names the commands that the cluster has, if a workload has asked for them.
	Table []string
	// Met counts how often a way to write met a workload or an error code.
	Met map[Meeting]int
	// Pauses are zero unless the workload [ApplicationsWorkload] has run.
	Pauses Pauses
}

// A Meeting is a way to write, such as "script", together with the name of a workload or with an error code.
type Meeting struct{ Way, Condition string }

const (
	// settleTime is how long the clients continue to work after the faults.
	settleTime = time.Second
	// recoveryTime is how long a healed cluster may take to serve a command. It allows for TCP's retransmission timer,
	// which has grown during the faults.
	recoveryTime = time.Minute
	// maxViolations limits a report. The first violation is the most informative.
	maxViolations = 16
)

// A run is the state that all workloads share.
type run struct {
	Config
	ctx   context.Context
	start time.Time

	// turn is held by the goroutine that is executing. It protects the other fields, and all state of the workloads.
	turn     sync.Mutex
	last     time.Duration // the newest result of now
	healedAt time.Duration // zero during the faults
	stopped  chan struct{} // closed when the clients must stop working
	report   Report
}

// Run runs the workloads until the cluster is healed, and checks what they saw. If ctx ends first, Run returns soon,
// and the report has only the violations that were found until then.
func Run(ctx context.Context, config Config) Report {
	r := newRun(ctx, config)
	var running sync.WaitGroup
	r.turn.Lock()
	for _, kind := range workloads {
		if slices.Contains(config.Workloads, kind.name) {
			w := r.newWorkload(kind.name)
			r.goIn(&running, func() { kind.run(w) })
		}
	}
	r.wait(func() {
		select {
		case <-config.Healed:
		case <-ctx.Done():
		}
	})
	r.healedAt = r.now()
	r.sleep(settleTime)
	close(r.stopped)
	r.turn.Unlock()
	running.Wait()
	for _, kind := range workloads {
		if kind.last != nil && slices.Contains(config.Workloads, kind.name) {
			r.goIn(&running, func() { kind.last(&workload{run: r, name: kind.name, rand: r.generator(kind.name)}) })
			running.Wait()
		}
	}
	return r.report
}

func newRun(ctx context.Context, config Config) *run {
	return &run{
		Config: config, ctx: ctx, start: time.Now(), stopped: make(chan struct{}),
		report: Report{Calls: map[Outcome]int{}, Succeeded: map[string]int{}, Rejected: map[string]int{}, Met: map[Meeting]int{}},
	}
}

// generator returns the random numbers for one purpose, which do not depend on what is drawn for other purposes.
func (r *run) generator(purpose string) *rand.Rand {
	return rand.New(rand.NewPCG(r.Seed, hashOf(purpose)))
}

func hashOf(text string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(text))
	return h.Sum64()
}

// now returns the time since the start of the run. No two calls return the same time, so times also order the events
// of one simulated instant.
func (r *run) now() time.Duration {
	r.last = max(r.last+1, time.Since(r.start))
	return r.last
}

// goIn starts a goroutine that takes turns with the others.
func (r *run) goIn(group *sync.WaitGroup, f func()) {
	group.Go(func() {
		r.turn.Lock()
		defer r.turn.Unlock()
		f()
	})
}

// wait lets other goroutines execute while f blocks. The function f must not touch shared state.
func (r *run) wait(f func()) {
	r.turn.Unlock()
	defer r.turn.Lock()
	f()
}

// sleep waits for d, or until the run is canceled.
func (r *run) sleep(d time.Duration) { r.sleepUnless(d, nil) }

func (r *run) sleepUnless(d time.Duration, interrupt <-chan struct{}) {
	r.wait(func() {
		timer := time.NewTimer(d)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-interrupt:
		case <-r.ctx.Done():
		}
	})
}

// working reports whether clients should begin further operations.
func (r *run) working() bool {
	select {
	case <-r.stopped:
		return false
	default:
		return !r.canceled()
	}
}

func (r *run) healed() bool   { return r.healedAt > 0 }
func (r *run) canceled() bool { return r.ctx.Err() != nil }
