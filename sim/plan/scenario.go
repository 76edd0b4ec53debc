package plan

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/raft/scale"
)

// A Scenario describes a set of runs: the settings that they share, and the ranges from which each seed draws the rest.
// The built-in scenarios are files in the folder scenarios.
type Scenario struct {
	Name string `yaml:"name"`
	// Claim is what the scenario shows, in one sentence.
	Claim string `yaml:"claim"`
	// Duration is how long clients work and faults are injected. Healing and the checks of recovery follow.
	Duration time.Duration `yaml:"duration"`
	// Swarm lets each seed omit each fault with probability one half, including the random faults of the network and
	// the disks. A run with everything enabled hides the bugs that appear only when something is disabled.
	Swarm bool `yaml:"swarm"`
	// Init gives two of every five seeds the cluster that `understudy init` creates with three nodes, instead of the
	// cluster that Cluster and Elastic describe. Set it in every built-in scenario that can run on that cluster.
	Init     bool        `yaml:"init"`
	Cluster  ClusterSize `yaml:"cluster"`
	Elastic  Elastic     `yaml:"elastic"`
	Workload Workload    `yaml:"workload"`
	Network  Network     `yaml:"network"`
	Disk     Disks       `yaml:"disk"`
	Clock    Clock       `yaml:"clock"`
	Hardware Hardware    `yaml:"hardware"`
	Sizes    Sizes       `yaml:"sizes"`
	// Absent is the share of plans in which a minority of the servers has lasting faults; see [Absence].
	Absent float64 `yaml:"absent"`
	// Lasting is the period in which those faults are in force, instead of all other faults. Zero means after healing.
	Lasting Period `yaml:"lasting"`
	// Episodes fills that period with enumerated faults, instead of the faults that Absent draws.
	Episodes Episodes `yaml:"episodes"`
	Faults   []Fault  `yaml:"faults"`
	// Planned makes the faults an operator's planned work: they follow one another, and no shutdown is cut short.
	Planned bool `yaml:"planned"`
	// Drills lists drills that the seeds use in rotation. Each run ends with one of them.
	Drills []Drill `yaml:"drills"`
	// Without lists the families that are removed from every plan. Everything else is drawn as if they were present, so
	// the plan differs only in what was removed.
	Without []Family `yaml:"without"`
	// Join, unless zero, is how many of the Joinable scenarios each seed merges into one.
	Join Range `yaml:"join"`
	// Joinable lists the built-in scenarios that are not elastic and do not merge other scenarios themselves.
	Joinable []Scenario `yaml:"-"`
	// NodesOverride, unless zero, replaces Cluster.Nodes as the number of nodes in every plan.
	NodesOverride int `yaml:"-"`
}

// A ClusterSize says how large the cluster is.
type ClusterSize struct {
	Nodes       Range `yaml:"nodes"`
	Partitions  Range `yaml:"partitions"`
	Replication Range `yaml:"replication"` // capped at the number of nodes
	// Auto lets the cluster choose its partition count and its prefix rules after the start.
	Auto bool `yaml:"auto"`
	// Leases is the share of plans whose leaders answer reads by lease. It does not apply to the plans that Init selects.
	Leases float64 `yaml:"leases"`
	// Zones, Fill and Large are the ranges of [Cluster.Zones], [Cluster.Fill] and [Cluster.Large].
	Zones Range `yaml:"zones"`
	Fill  Range `yaml:"fill"`
	Large Range `yaml:"large"`
}

// A Workload says what the clients do.
type Workload struct {
	Clients Range `yaml:"clients"`
	Keys    Range `yaml:"keys"`
	// Pause is the mean think time of a client between two operations.
	Pause time.Duration `yaml:"pause"`
	// Reads is the share of operations that only read.
	Reads float64 `yaml:"reads"`
	// Together is the share of commands that use several keys, and of scans.
	Together float64 `yaml:"together"`
	// Ahead is the maximum number of commands that a thread submits at once. Zero means one.
	Ahead int `yaml:"ahead"`
	// Cancel is the share of commands that their client cancels before they time out.
	Cancel float64 `yaml:"cancel"`
	// Long is the share of writes whose values are too long for a store to keep in one chunk.
	Long float64 `yaml:"long"`
	// Types is the share of commands on keys of all types, and of transactions.
	Types float64 `yaml:"types"`
	// Expiring is the share of commands on keys of all types that also expire.
	Expiring float64 `yaml:"expiring"`
	// Blocking is the share of commands on queues, whose consumers wait for elements.
	Blocking float64 `yaml:"blocking"`
	// Scripts is the share of Lua scripts, and of other commands on their keys.
	Scripts float64 `yaml:"scripts"`
	// Streams is the share of commands on streams, with consumer groups and blocking reads.
	Streams float64 `yaml:"streams"`
	// Sessions is the share of commands that are made in sessions, whose reads any replica may answer.
	Sessions float64 `yaml:"sessions"`
	// Extended is the share of commands on hashes whose fields expire, HyperLogLogs and geospatial indexes.
	Extended float64 `yaml:"extended"`
	// Dumps is the share of DUMP and RESTORE among the commands of Types, Expiring and Blocking.
	Dumps float64 `yaml:"dumps"`
	// Databases is the share of commands on keys that have one name in several databases.
	Databases float64 `yaml:"databases"`
	// Publishing is how often messages are published, as a share of the other commands. Subscribers then come and go on all servers.
	Publishing float64 `yaml:"publishing"`
	// Tracking is the rate of writes to keys that connections on all servers cache, as a share of the other commands.
	Tracking float64 `yaml:"tracking"`
	// Notifications is the rate of writes to keys whose events connections on all servers watch, as a share of the
	// other commands.
	Notifications float64 `yaml:"notifications"`
	// LongKeys is the share of keys whose names exceed 16 KiB.
	LongKeys float64 `yaml:"longKeys"`
	// Rising is how fast new keys are written in ascending order, as a share of 2,000 keys per second. It needs an
	// elastic cluster. The writes continue after healing while the partition count changes.
	Rising float64 `yaml:"rising"`
	// Evicting is the rate of commands on a cache that overfills the memory limit, as a share of the other commands. The
	// setting of eviction then changes about once a second.
	Evicting float64 `yaml:"evicting"`
	// Jobs is the rate of pushes and pops on queues with redelivery, as a share of the other commands.
	Jobs float64 `yaml:"jobs"`
	// Skewed is the rate of additional reads of one leader's partitions, as a share of 100 per second. In a third of the plans,
	// they turn to another leader every few seconds.
	Skewed float64 `yaml:"skewed"`
	// Spanning is the share of pipelines on families of keys in several partitions, with commands on several keys.
	Spanning float64 `yaml:"spanning"`
	// Transfers is the share of pipelines on accounts in several partitions, with transactions and scripts.
	Transfers float64 `yaml:"transfers"`
	// Queues is the share of pipelines on lists in several partitions, with moves and blocking pops.
	Queues float64 `yaml:"queues"`
	// Ordered is the share of all pipelines that keep their order across keys and partitions.
	Ordered float64 `yaml:"ordered"`
	// Backups is how many backups begin per second. Only one runs at a time.
	Backups float64 `yaml:"backups"`
	// Restores is how many moments per second are restored from an archive, which one client then writes.
	Restores float64 `yaml:"restores"`
	// Users is the share of clients that log in as users, whose rules change about once a second.
	Users float64 `yaml:"users"`
	// Mirrors is the share of clients that open and close mirrors of the other keys, and read them in sessions.
	Mirrors float64 `yaml:"mirrors"`
}

// work returns the settings that are the same in every plan drawn from w.
func (w Workload) work() Work {
	return Work{
		Pause: w.Pause, Reads: w.Reads, Together: w.Together, Ahead: w.Ahead, Cancel: w.Cancel, Long: w.Long, Extended: w.Extended,
		Streams: w.Streams, Dumps: w.Dumps, Skewed: w.Skewed, Users: w.Users, LongKeys: w.LongKeys, Mirrors: w.Mirrors,
		Types: w.Types, Expiring: w.Expiring, Blocking: w.Blocking, Scripts: w.Scripts, Sessions: w.Sessions, Databases: w.Databases,
		Publishing: w.Publishing, Tracking: w.Tracking, Notifications: w.Notifications, Rising: w.Rising, Evicting: w.Evicting, Jobs: w.Jobs,
		Spanning: w.Spanning, Transfers: w.Transfers, Queues: w.Queues, Ordered: w.Ordered, Backups: w.Backups, Restores: w.Restores,
	}
}

// A Network describes how packets between nodes behave throughout a run.
type Network struct {
	Latency   time.Duration `yaml:"latency"` // the mean latency; the minimum is half of it
	Loss      float64       `yaml:"loss"`    // probabilities per packet
	Duplicate float64       `yaml:"duplicate"`
	Reorder   float64       `yaml:"reorder"`
	Tail      float64       `yaml:"tail"` // the probability of a delay that is a hundred times the usual delay
	// Late is the average delay of a duplicate after the original packet. Zero means 200 times the latency.
	Late time.Duration `yaml:"late,omitempty"`
	// Lanes is the share of plans whose links have the two ordered lanes of the real transport. Such plans neither
	// reorder nor duplicate packets. In a plan, it is 0 or 1.
	Lanes float64 `yaml:"lanes,omitempty"`
}

// Disks describes how the disks behave throughout a run.
type Disks struct {
	Sync time.Duration `yaml:"sync"` // the mean time of a sync
	// Open is the mean time to open a log, which in reality grows with the amount of data. Zero means 10 ms.
	Open time.Duration `yaml:"open"`
	// Torn is the chance that the record in flight at a crash is left half written.
	Torn float64 `yaml:"torn"`
	// Real is the share of seeds in which the servers store their data in real files.
	Real float64 `yaml:"real"`
}

// A Clock bounds the errors of the nodes' clocks.
type Clock struct {
	Drift  float64       `yaml:"drift"`  // the maximum rate error, as a fraction, in either direction
	Offset time.Duration `yaml:"offset"` // the maximum error of the wall clock, in either direction
	// Beyond replaces Drift in half of the plans without leases. Only leases rely on clocks that run at similar rates.
	Beyond float64 `yaml:"beyond"`
	// Wrong is the share of plans in which one server's wall clock is off by up to ten years from the start.
	Wrong float64 `yaml:"wrong"`
}

// Hardware describes how slow the servers are and how far apart, throughout a run.
type Hardware struct {
	Far  time.Duration `yaml:"far"`  // how much longer packets between one pair of servers take
	Cost time.Duration `yaml:"cost"` // the upper bound for the average time of a call of an actor
	Slow int           `yaml:"slow"` // how many times longer a call takes on one of the servers
}

// SizesOf holds the limits of servers and links. They are in bytes unless stated otherwise.
type SizesOf[T any] struct {
	Snapshot    T `yaml:"snapshot,omitempty"`    // the log that is applied between two snapshots
	Trailing    T `yaml:"trailing,omitempty"`    // the log that is kept before a snapshot
	Generation  T `yaml:"generation,omitempty"`  // the size of a journal generation
	Batch       T `yaml:"batch,omitempty"`       // the entries in one message
	Inflight    T `yaml:"inflight,omitempty"`    // the number of messages in flight to one follower
	Bandwidth   T `yaml:"bandwidth,omitempty"`   // the bandwidth of each link, in bytes per second
	Queue       T `yaml:"queue,omitempty"`       // the data that may be queued for a link with limited bandwidth
	Run         T `yaml:"run,omitempty"`         // the number of messages that an actor receives before it is flushed
	Mailbox     T `yaml:"mailbox,omitempty"`     // the number of messages that may wait for an actor
	Uncommitted T `yaml:"uncommitted,omitempty"` // the uncommitted entries that a leader accepts
	// Piece is how much of a snapshot, or of a journal that is being rewritten, is written at a time.
	Piece T `yaml:"piece,omitempty"`
	// Session is how long the stores keep a session after its last command, in milliseconds.
	Session T `yaml:"session,omitempty"`
	// Segment is the size of a log's segment files, if disks are real files.
	Segment T `yaml:"segment,omitempty"`
	// Flight is how much unacknowledged data may be in flight to one follower.
	Flight T `yaml:"flight,omitempty"`
	// FetchTimeout is how long a snapshot fetch continues without a response, in milliseconds. The snapshot manager's
	// other intervals keep their production ratios to it.
	FetchTimeout T `yaml:"patience,omitempty"`
	// Pace is how much snapshot data a server sends per second, summed over all receivers.
	Pace T `yaml:"pace,omitempty"`
	// Turn is how much a replica applies in one turn, before it does its other work.
	Turn T `yaml:"turn,omitempty"`
	// Apply is how long a state machine takes for an entry, in microseconds.
	Apply T `yaml:"apply,omitempty"`
	// Memory is the memory limit for a server's keys and values.
	Memory T `yaml:"memory,omitempty"`
	// Volume is the size of the volume of each server.
	Volume T `yaml:"volume,omitempty"`
	// Effort is the factor by which the work of Redis commands is multiplied when it is counted toward the end of a
	// turn.
	Effort T `yaml:"effort,omitempty"`
	// Slice is how long one slice of a long command takes, in microseconds.
	Slice T `yaml:"slice,omitempty"`
	// Message is the size of the pieces in which clients send long commands and fetch long replies.
	Message T `yaml:"message,omitempty"`
	// Moves is the maximum number of concurrent moves in an elastic cluster.
	Moves T `yaml:"moves,omitempty"`
	// Feed is the memory that a server has for recent messages and changed keys.
	Feed T `yaml:"feed,omitempty"`
	// Tracked is the memory that a server has for the keys that its connections cache.
	Tracked T `yaml:"tracked,omitempty"`
	// Scale reduces all built-in batch sizes and thresholds. It is the percentage by which their logarithms are
	// reduced.
	Scale T `yaml:"scale,omitempty"`
	// Headroom is how much the entries in a log may add to the state before the leader has to ask for disk space.
	Headroom T `yaml:"headroom,omitempty"`
	// Load is the memory that a client or a Redis front end has for commands in flight, and for their replies.
	Load T `yaml:"load,omitempty"`
}

// Sizes are the ranges that a scenario gives for the limits. An omitted limit has its production value, which is too
// large to be reached in a short run. A seed draws each limit so that every order of magnitude is equally likely.
type Sizes = SizesOf[Range]

// Limits are the values that a plan gives to the limits. Zero selects the production value.
type Limits = SizesOf[int]

// HasSmallLogs reports whether the scale also reduces a server's memory for logs. It does in half of the plans with a scale.
func HasSmallLogs(l Limits) bool { return l.Scale%2 == 1 }

// A limit describes one of the limits: its name in files and in random streams, and the bounds within which a scenario
// may set it. A plan may have any value up to the upper bound.
type limit struct {
	name     string
	min, max int
}

// The bounds of limits.
const (
	maxSize         = 1 << 30
	maxPiece        = 256 << 10 // as in production; a disk does not accept much longer pieces
	maxSegment      = 16 << 20  // the largest that a release has written
	minSession      = 100       // a shorter session expires before any answer arrives
	maxSession      = 600_000   // as in production
	minFetchTimeout = 100       // milliseconds
	maxFetchTimeout = 600_000
	maxMoves        = 64      // as in production
	maxApply        = 10_000  // microseconds
	maxEffort       = 100_000 // at this effort, every command ends its turn
	minVolume       = 100_000 // enough for the keys of the workload
	maxVolume       = 4 << 20 // small enough for a check to fill it
	minLoad         = 1000    // enough for a few commands
	minMemory       = 1000    // enough for the keys that checks write
	maxMemory       = 1 << 20 // small enough for a check to fill it with one write
)

// each yields every limit with a pointer to its value.
func (z *SizesOf[T]) each(yield func(limit, *T) bool) {
	for _, l := range [...]struct {
		limit
		value *T
	}{
		{limit{"snapshot", 1, maxSize}, &z.Snapshot},
		{limit{"trailing", 0, maxSize}, &z.Trailing},
		{limit{"generation", 1, maxSize}, &z.Generation},
		{limit{"batch", 1, maxSize}, &z.Batch},
		{limit{"inflight", 1, maxSize}, &z.Inflight},
		{limit{"bandwidth", 1, maxSize}, &z.Bandwidth},
		{limit{"queue", 1, maxSize}, &z.Queue},
		{limit{"run", 1, maxSize}, &z.Run},
		{limit{"mailbox", 1, maxSize}, &z.Mailbox},
		{limit{"uncommitted", 1, maxSize}, &z.Uncommitted},
		{limit{"piece", 1, maxPiece}, &z.Piece},
		{limit{"session", minSession, maxSession}, &z.Session},
		{limit{"segment", 1, maxSegment}, &z.Segment},
		{limit{"flight", 1, maxSize}, &z.Flight},
		{limit{"patience", minFetchTimeout, maxFetchTimeout}, &z.FetchTimeout},
		{limit{"pace", 1, maxSize}, &z.Pace},
		{limit{"turn", 1, maxSize}, &z.Turn},
		{limit{"apply", 1, maxApply}, &z.Apply},
		{limit{"memory", minMemory, maxMemory}, &z.Memory},
		{limit{"volume", minVolume, maxVolume}, &z.Volume},
		{limit{"effort", 1, maxEffort}, &z.Effort},
		{limit{"slice", 1, maxApply}, &z.Slice},
		{limit{"message", 1, maxSize}, &z.Message},
		{limit{"moves", 1, maxMoves}, &z.Moves},
		{limit{"feed", 1, maxSize}, &z.Feed},
		{limit{"tracked", 1, maxSize}, &z.Tracked},
		{limit{"scale", 1, int(scale.Max)}, &z.Scale},
		{limit{"headroom", 1, maxSize}, &z.Headroom},
		{limit{"load", minLoad, maxSize}, &z.Load},
	} {
		if !yield(l.limit, l.value) {
			return
		}
	}
}

// A Range is an inclusive range of integers from which the seed draws one. In a file it is written as 3 or 1..7.
type Range struct{ Min, Max int }

// String formats r as it is written in a file.
func (r Range) String() string {
	if r.Min == r.Max {
		return strconv.Itoa(r.Min)
	}
	return fmt.Sprintf("%d..%d", r.Min, r.Max)
}

// ParseRange parses a single number or a range such as 1..7.
func ParseRange(text string) (Range, error) {
	low, high, isRange := strings.Cut(text, "..")
	if !isRange {
		high = low
	}
	first, errFirst := parseInt(low)
	last, errLast := parseInt(high)
	if errFirst != nil || errLast != nil || first > last {
		return Range{}, fmt.Errorf("%q is neither a whole number nor a range such as 1..7", text)
	}
	return Range{first, last}, nil
}
