package driver

import (
	"context"
	"net"
	"time"

	goclient "github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// A Cluster is the system under test, as its clients see it. Its methods are called concurrently.
type Cluster interface {
	// Nodes returns the nodes that belong to the cluster now, whether or not they are running.
	Nodes() []Node
	// Dial connects to an address of a node.
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// A proxiedCluster is a [Cluster] whose Dial leads through a proxy that injects faults.
type proxiedCluster interface {
	DialDirectly(ctx context.Context, address string) (net.Conn, error)
}

// A Node has the addresses of one node's ports.
type Node struct {
	// Address is the Redis port, which also names the node.
	Address, ReplicaAddress, StandaloneAddress string
	// SentinelAddress is the Sentinel port. If it is empty, Sentinel clients ask the standalone port.
	SentinelAddress string
	// HealthAddress is the HTTP port. If it is empty, load balancers send PING to the standalone port instead.
	HealthAddress string
}

// Config describes one run of the clients.
type Config struct {
	Cluster Cluster
	// GoClient, unless nil, returns a new Go client when it has reached the cluster. The caller of [Run] closes it.
	GoClient func() *goclient.Client
	// Operator, unless nil, returns a Go client for changing the settings of the cluster. The caller of [Run] closes it.
	Operator func() *goclient.Client
	Seed     uint64
	// Workloads names the workloads that run concurrently.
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
	// Refusals, unless nil, returns the periods in which a running node may have appeared to refuse connections from
	// other nodes. The key is the [Node.Address]. It is called after Healed is closed.
	Refusals func() map[string][]Period
	// WaiterMoves, unless nil, returns the times at which a blocked command may have followed a key to another partition.
	WaiterMoves func(key string) []time.Time
	// KeyMoves, unless nil, returns the approximate times at which a key or a shard channel has moved to another partition.
	KeyMoves func(key string) []time.Time
	// KnowsSuccessor, unless nil, reports whether the master that a Sentinel has named has since learned of its successor.
	KnowsSuccessor func(standaloneAddress string, configEpoch uint64) bool
	// OnLargeNodes, unless nil, reports whether only nodes with twice the memory limit held a key's partition at some time in
	// a period.
	OnLargeNodes func(key string, from, to time.Duration) bool
	// Tally, unless nil, records the exemptions that apply. The caller of [Run] must not use it during the run.
	*exempt.Tally
	// Observe, unless nil, receives every call when it ends. It is not called concurrently, and must not block.
	Observe func(Call)
}

// Conditions are the properties of a cluster that decide which replies are correct, and which sizes are interesting.
type Conditions struct {
	// MemoryBytes is the memory limit of a node, or zero. Without a limit, OOM is a violation.
	MemoryBytes int
	// ExtraMemoryBytes is how much more a partition can hold, because all its replicas may be on larger nodes.
	ExtraMemoryBytes int
	// Filled is set if other data already takes most of the memory or the volumes.
	Filled bool
	// VolumeBytes is the size of a node's volume, or zero. Without a size, MISCONF is a violation.
	VolumeBytes int
	// WrongClocks is set if the wall clock of a node may differ from the clients' clock.
	WrongClocks bool
	// FailingFiles is set if a fault may keep a node from creating or extending the temporary files of a backup.
	FailingFiles bool
	// OldLevel is set if the cluster may be below the newest feature level. A simulated cluster never is.
	OldLevel bool
	// Static is set if the cluster has no directory group, and so cannot have users.
	Static bool
	// Sharded is set if the cluster certainly has several partitions throughout the run.
	Sharded bool
	// KeyOrder is set if pipelined commands keep their order only if they share a key.
	KeyOrder bool
	// StrictCluster is set if the Redis and replica ports serve only cluster clients.
	StrictCluster bool
	// LongKeys is the share of keys whose names should exceed 16 KiB.
	LongKeys float64
	// Mirrors is set if Go clients should also read through mirrors.
	Mirrors bool
	// Simulated is set if no time passes while a client computes.
	Simulated bool
	// Calm is set if the run has no faults and no stalls. Only a simulation can guarantee that.
	Calm bool
	// CalmBetweenFaults is set if only the injected faults can delay a message for long.
	CalmBetweenFaults bool
	// Planned is set if the only faults are an operator's planned work, such as graceful restarts.
	Planned bool
	// ShortTimeout, unless zero, is the time after which nodes give up on a command. One slow step can then cause an error.
	ShortTimeout time.Duration
	// Busy is set if commands may take seconds without any fault, for example because the clients saturate the machine.
	Busy bool
	// Throttled is set if the nodes have such small limits that the clients can saturate them.
	Throttled bool
	// SlowAtDistance is set if a distant node completes far fewer writes in the simulation than it would in production.
	SlowAtDistance bool
	// TinyBatches is set if a feed sends at most eight events in each round trip.
	TinyBatches bool
	// LastingFrom is when the lasting faults begin, or zero if there are none.
	LastingFrom time.Duration
	// LargeBytes is the size from which a command is sent to its partition in pieces.
	LargeBytes int
	// PartBytes is the length above which GET reads a string in parts, or zero if that is not known.
	PartBytes int
	// FarRoundTrip is the longest round trip on a slow link between two nodes, or zero.
	FarRoundTrip time.Duration
	// SnapshotPieceBytes is the size of the pieces in which snapshots travel, or zero for the default.
	SnapshotPieceBytes int
	// SnapshotRate is how many bytes of snapshots a node sends in a second, or zero for the default.
	SnapshotRate int
	// UnreadBytes is a node's limit for the unread replies of all clients, or zero for the default.
	UnreadBytes int
}

// AtNewestLevel reports whether the cluster certainly has the feature level that the manual describes.
func (c Conditions) AtNewestLevel() bool { return !c.OldLevel }

// LimitsSpace reports whether writes may be refused because memory or a disk is full.
func (c Conditions) LimitsSpace() bool { return c.MemoryBytes > 0 || c.VolumeBytes > 0 }

// HasSmallThresholds reports whether the run has reduced the sizes and the memory of production.
func (c Conditions) HasSmallThresholds() bool {
	const productionLargeBytes = 4 << 20
	return c.LargeBytes < productionLargeBytes
}

// SnapshotTime returns the extra time that the transfer of all data may take if snapshots travel in small pieces or at a low
// rate. The given number of transfers share that rate.
func (c Conditions) SnapshotTime(transfers int) (extra time.Duration) {
	// The workloads store a few hundred KiB. See [Workload.AvoidsLargeValues] for the largest values.
	const dataBytes, allBytes, timePerPiece = 512 << 10, 2 << 20, 50 * time.Millisecond
	if c.SnapshotPieceBytes > 0 {
		extra += time.Duration(dataBytes/c.SnapshotPieceBytes) * timePerPiece
	}
	if c.SnapshotRate > 0 {
		extra += time.Duration(transfers*allBytes/c.SnapshotRate) * time.Second
	}
	return extra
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
	// Rejected counts the commands with the outcome [Rejected] by name, including those in transactions and scripts.
	Rejected map[string]int
	// Table lists all commands that the cluster supports, if a workload has asked for them.
	Table []string
	// Met counts the writes by way and condition. It shows which combinations of features a run has exercised.
	Met map[Meeting]int
	// Pauses are zero unless the applications workload has run.
	Pauses Pauses
}

// A Meeting is a combination of a [Way] to write, such as "script", and a condition. The condition is the workload's
// name for a successful write, and the error code otherwise.
type Meeting struct{ Way, Condition string }

// Pauses are the longest times for which a connection of an application was not served.
type Pauses struct {
	Longest time.Duration
	// WithMajority counts only the time in which the guarantee applied: a healthy majority existed, and no further fault began.
	WithMajority time.Duration
}

// Max returns the longer pause of each kind.
func (p Pauses) Max(other Pauses) Pauses {
	return Pauses{max(p.Longest, other.Longest), max(p.WithMajority, other.WithMajority)}
}

// String describes the pauses for a summary.
func (p Pauses) String() string {
	const unit = 100 * time.Millisecond
	text := p.Longest.Round(unit).String()
	if p.WithMajority > 0 {
		text += " (" + p.WithMajority.Round(unit).String() + " after one fault with a healthy majority)"
	}
	return text
}
