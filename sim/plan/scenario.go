package plan

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/raft/scale"
)

// A Scenario is a family of runs: what they share, and the ranges from which each
// seed draws the rest. The folder scenarios holds them as files.
type Scenario struct {
	Name string `yaml:"name"`
	// Claim is what the scenario shows, in one sentence.
	Claim string `yaml:"claim"`
	// Duration is how long clients work and faults strike. Healing and the demand
	// for progress come after it.
	Duration time.Duration `yaml:"duration"`
	// Swarm lets each seed leave out each of the faults, the network's and the disks'
	// among them, with even odds: a run with everything turned on hides the bugs that
	// need something turned off.
	Swarm bool `yaml:"swarm"`
	// Init gives two of every five seeds the cluster that `understudy init` creates with three nodes, instead of the
	// cluster that Cluster and Elastic describe.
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
	// Lasting is when those faults are in force, instead of all other faults. Zero: after healing.
	Lasting Period  `yaml:"lasting"`
	Faults  []Fault `yaml:"faults"`
	// Drills take turns: each seed ends with one of them.
	Drills []Drill `yaml:"drills"`
	// Without lists families that are taken out of every plan. All else is drawn as if
	// they were there, so a plan differs in nothing but what is missing.
	Without []Family `yaml:"without"`
	// Join is how many of Others each seed joins to one scenario, if it is not zero.
	Join Range `yaml:"join"`
	// Joinable are the scenarios that come with the program, do not join and are not elastic.
	Joinable []Scenario `yaml:"-"`
	// NodesOverride is how many nodes every plan has, whatever Cluster.Nodes says. Zero: as it
	// says.
	NodesOverride int `yaml:"-"`
}

// A ClusterSize says how large the cluster is.
type ClusterSize struct {
	Nodes       Range `yaml:"nodes"`
	Partitions  Range `yaml:"partitions"`
	Replication Range `yaml:"replication"` // at most as many as there are nodes
	// Auto lets the cluster choose its partition count from then on.
	Auto bool `yaml:"auto"`
}

// A Workload says what the clients do.
type Workload struct {
	Clients Range `yaml:"clients"`
	Keys    Range `yaml:"keys"`
	// Pause is the mean time a client thinks between two operations.
	Pause time.Duration `yaml:"pause"`
	// Reads is the share of operations that only read.
	Reads float64 `yaml:"reads"`
	// Together is the share of commands that concern several keys, and of scans.
	Together float64 `yaml:"together"`
	// Ahead is how many commands a lane hands over at once, at most. Zero: one.
	Ahead int `yaml:"ahead"`
	// Cancel is the share of commands that their client gives up before their time is over.
	Cancel float64 `yaml:"cancel"`
	// Long is the share of writes to values that are longer than a store keeps in one piece.
	Long float64 `yaml:"long"`
	// Types is the share of commands on keys of all types, and of transactions.
	Types float64 `yaml:"types"`
	// Expiring is the share of commands on such keys that also expire.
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
	// Tracking is how often keys are written that connections on all servers cache, as a share of the other commands.
	Tracking float64 `yaml:"tracking"`
	// Notifications is how often keys are written whose events connections on all servers watch, as a share of the other commands.
	Notifications float64 `yaml:"notifications"`
	// Rising is how fast new keys are written in rising order, as a share of 2,000 keys per second. It needs an elastic cluster.
	Rising float64 `yaml:"rising"`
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
}

// work returns what all plans of w have in common.
func (w Workload) work() Work {
	return Work{
		Pause: w.Pause, Reads: w.Reads, Together: w.Together, Ahead: w.Ahead, Cancel: w.Cancel, Long: w.Long, Extended: w.Extended,
		Streams: w.Streams, Dumps: w.Dumps,
		Types: w.Types, Expiring: w.Expiring, Blocking: w.Blocking, Scripts: w.Scripts, Sessions: w.Sessions, Databases: w.Databases,
		Publishing: w.Publishing, Tracking: w.Tracking, Notifications: w.Notifications, Rising: w.Rising,
		Spanning: w.Spanning, Transfers: w.Transfers, Queues: w.Queues, Ordered: w.Ordered, Backups: w.Backups,
	}
}

// A Network says how packets between nodes fare at all times.
type Network struct {
	Latency   time.Duration `yaml:"latency"` // the mean; half of it is the floor
	Loss      float64       `yaml:"loss"`    // chances per packet
	Duplicate float64       `yaml:"duplicate"`
	Reorder   float64       `yaml:"reorder"`
	Tail      float64       `yaml:"tail"` // the chance of a delay a hundred times the usual
	// Late is how much later the other copy of a packet arrives, on average. Zero: 200
	// latencies.
	Late time.Duration `yaml:"late,omitempty"`
	// Lanes is the share of plans whose links have the two ordered lanes of the real transport. Such plans neither
	// reorder nor duplicate packets. In a plan, it is 0 or 1.
	Lanes float64 `yaml:"lanes,omitempty"`
}

// Disks say how the disks fare at all times.
type Disks struct {
	Sync time.Duration `yaml:"sync"` // the mean time of a sync
	// Open is the mean time until a log is open, which is the longer the more there is to
	// read. Zero: 10 ms.
	Open time.Duration `yaml:"open"`
	// Torn is the chance that the record in flight at a crash is left half written.
	Torn float64 `yaml:"torn"`
	// Real is the share of seeds in which the servers keep what they keep in real files.
	Real float64 `yaml:"real"`
}

// A Clock says how far the clocks of nodes may be from the truth.
type Clock struct {
	Drift  float64       `yaml:"drift"`  // of the rate, as a fraction, either way
	Offset time.Duration `yaml:"offset"` // of the time of day, either way
	// Beyond takes the place of Drift in half of the plans without leases, which are all
	// that rests on clocks that run alike.
	Beyond float64 `yaml:"beyond"`
	// Wrong is the share of plans in which the time of day of one server is off by up to
	// ten years from the start.
	Wrong float64 `yaml:"wrong"`
}

// Hardware says how slow and how far from each other servers are, at all times.
type Hardware struct {
	Far  time.Duration `yaml:"far"`  // how much longer packets between one pair of servers take
	Cost time.Duration `yaml:"cost"` // how long a call of an actor takes, on average, at most
	Slow int           `yaml:"slow"` // how many times longer it takes on one of the servers
}

// SizesOf are the limits of servers and links, in bytes where not said otherwise.
type SizesOf[T any] struct {
	Snapshot    T `yaml:"snapshot,omitempty"`    // applied between two snapshots
	Trailing    T `yaml:"trailing,omitempty"`    // kept of the log before a snapshot
	Generation  T `yaml:"generation,omitempty"`  // of the journal
	Batch       T `yaml:"batch,omitempty"`       // in one message
	Inflight    T `yaml:"inflight,omitempty"`    // messages to one follower, by number
	Bandwidth   T `yaml:"bandwidth,omitempty"`   // of each link, in bytes per second
	Queue       T `yaml:"queue,omitempty"`       // that wait for a link that has a bandwidth
	Run         T `yaml:"run,omitempty"`         // messages that an actor gets before it is flushed, by number
	Mailbox     T `yaml:"mailbox,omitempty"`     // messages that wait for an actor, by number
	Uncommitted T `yaml:"uncommitted,omitempty"` // what a leader takes beyond what is committed
	// Piece is what is written of a snapshot, or of the past of a journal, at a time.
	Piece T `yaml:"piece,omitempty"`
	// Session is how long the stores keep a session after its last command, in milliseconds.
	Session T `yaml:"session,omitempty"`
	// Segment is that of a log, where disks are real files.
	Segment T `yaml:"segment,omitempty"`
	// Flight is what is sent to one follower and not answered.
	Flight T `yaml:"flight,omitempty"`
	// FetchTimeout is how long a fetch of a snapshot goes on while nothing comes, in
	// milliseconds. The other times of a snapshot manager are to it as in production.
	FetchTimeout T `yaml:"patience,omitempty"`
	// Pace is what a server sends of snapshots in a second, to all others together.
	Pace T `yaml:"pace,omitempty"`
	// Turn is what a replica applies before it sees to its other duties.
	Turn T `yaml:"turn,omitempty"`
	// Apply is how long a state machine takes for an entry, in microseconds.
	Apply T `yaml:"apply,omitempty"`
	// Memory is what the keys and values of a server may take.
	Memory T `yaml:"memory,omitempty"`
	// Volume is the size of the volume of each server.
	Volume T `yaml:"volume,omitempty"`
	// Effort is how many times the work of Redis commands counts towards the end of a turn.
	Effort T `yaml:"effort,omitempty"`
	// Slice is how long one slice of a long command takes, in microseconds.
	Slice T `yaml:"slice,omitempty"`
	// Message is the size of the pieces in which clients send long commands and fetch long replies.
	Message T `yaml:"message,omitempty"`
	// Moves is the number of moves that an elastic cluster has under way at most.
	Moves T `yaml:"moves,omitempty"`
	// Feed is what a server keeps of recent messages and changed keys.
	Feed T `yaml:"feed,omitempty"`
	// Tracked is what a server keeps of the keys that its connections cache.
	Tracked T `yaml:"tracked,omitempty"`
	// Scale reduces all built-in batch sizes and thresholds. It is the percentage that their logarithms lose.
	Scale T `yaml:"scale,omitempty"`
	// Headroom is how much the entries in a log may add to the state before the leader has to ask for disk space.
	Headroom T `yaml:"headroom,omitempty"`
	// Load is the memory that a client or a Redis front end has for commands in flight, and for their replies.
	Load T `yaml:"load,omitempty"`
}

// Sizes are what a scenario says of the limits. What is left out is as in production,
// which is too large for anything to happen in a short run. A seed draws each one so that
// small values are as likely as large ones.
type Sizes = SizesOf[Range]

// Limits are what a plan says of them. Zero is what production has.
type Limits = SizesOf[int]

// A limit is one of the limits: how it is named in files and in streams, and the bounds
// of what scenarios may ask for. A plan may have anything up to the upper one.
type limit struct {
	name     string
	min, max int
}

// The bounds of limits.
const (
	maxSize         = 1 << 30
	maxPiece        = 256 << 10 // as in production; a disk takes no much longer ones
	maxSegment      = 16 << 20  // the largest that a release has written
	minSession      = 100       // in less no answer comes, and nothing but sessions is begun
	maxSession      = 600_000   // as in production
	minFetchTimeout = 100       // milliseconds
	maxFetchTimeout = 600_000
	maxMoves        = 64      // as in production
	maxApply        = 10_000  // microseconds
	maxEffort       = 100_000 // at which each command ends its turn
	minVolume       = 100_000 // for the keys of the workload
	maxVolume       = 4 << 20 // which a check fills
	minLoad         = 1000    // for a few commands
	minMemory       = 1000    // for the keys of checks
	maxMemory       = 1 << 20 // which a check fills with one write
)

// each hands out every limit with its value, which may be changed.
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

// A Range is a whole number drawn by the seed, both ends included. In a file it is
// written 3 or 1..7.
type Range struct{ Min, Max int }

// String prints r as it stands in a file.
func (r Range) String() string {
	if r.Min == r.Max {
		return strconv.Itoa(r.Min)
	}
	return fmt.Sprintf("%d..%d", r.Min, r.Max)
}

// ParseRange reads either form.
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
