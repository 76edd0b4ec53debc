package serve

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/ring"
)

// settings are the flags that tune a node. Sizes are in MiB.
type settings struct {
	leases     bool
	drift      float64
	election   time.Duration
	heartbeat  time.Duration
	snapshots  int
	rate       int // MiB per second
	generation int
	maxMemory  memorySize
	budget     memorySize
	password   cli.PasswordPath
	order      string

	electionFlag, snapshotsFlag *pflag.Flag
}

const electionUsage = "time without a leader before a partition starts an election, randomized up to twice this value; must be the same on " +
	"all nodes"

// defaults returns the settings of a node that is started without flags.
func defaults() settings {
	c := node.Default(ring.Map{})
	return settings{
		leases:     c.Raft.Leases,
		drift:      c.Raft.ClockDrift,
		election:   c.Raft.ElectionTimeout,
		heartbeat:  c.Raft.HeartbeatInterval,
		snapshots:  c.SnapshotBytes / cli.MiB,
		rate:       c.Snapshots.BytesPerSecond / cli.MiB,
		generation: c.GenerationBytes / cli.MiB,
	}
}

func (s *settings) add(flags *pflag.FlagSet) {
	*s = defaults()
	flags.BoolVar(&s.leases, "leases", s.leases,
		"serve reads under a leader lease, which relies on clock rates; if false, each batch of reads needs a round trip to a majority")
	flags.Float64Var(&s.drift, "clock-drift", s.drift,
		"maximum difference between clock rates, as a fraction; lease reads depend on this bound")
	flags.DurationVar(&s.election, "election-timeout", s.election, electionUsage+", and is taken from the cluster if not set")
	s.electionFlag = flags.Lookup("election-timeout")
	flags.DurationVar(&s.heartbeat, "heartbeat", s.heartbeat, "interval between leader heartbeats")
	flags.IntVar(&s.snapshots, "snapshot-every", s.snapshots,
		"log growth, in MiB, that triggers a snapshot of a partition; a larger partition waits until its log is as long as its data. If not "+
			"set, a large total of all logs also triggers snapshots")
	s.snapshotsFlag = flags.Lookup("snapshot-every")
	flags.IntVar(&s.rate, "snapshot-rate", s.rate, "rate limit, in MiB per second, for sending snapshots to other nodes; 0 means no limit")
	flags.IntVar(&s.generation, "journal-generation", s.generation,
		"journal growth, in MiB, that triggers compaction; a larger journal waits until it has tripled. Lower values shorten startup")
	flags.Var(&s.maxMemory, "max-memory", "memory limit for this node's keys and values, such as 4GiB; writes that need more are rejected. "+
		"Use at most half of the available RAM; 0 means no limit")
	flags.Var(&s.budget, "memory-budget", "memory that the whole process may use, such as 4GiB")
	flags.StringVar(&s.order, "pipeline-order", "connection", "which commands of a Redis pipeline keep their order: connection (all) or "+
		"key (only those that share a key or hash tag, which is faster)")
	flags.Var(&s.password, "password-file", "file containing the password that Redis clients use instead of the secret; protects only the "+
		"Redis, standalone and replica ports")
}

// A memorySize is a flag in bytes, written as for Redis, Docker or Kubernetes. Units are powers of 1024, and a
// number without one is MiB, as in the other flags.
type memorySize int

var memoryUnits = map[string]float64{"": cli.MiB, "k": 1 << 10, "m": cli.MiB, "g": 1 << 30, "t": 1 << 40}

func (m *memorySize) Set(text string) error {
	text = strings.ToLower(strings.TrimSpace(text))
	if text == "off" {
		text = "0"
	}
	number := strings.TrimRight(text, "kmgtib")
	unit := text[len(number):]
	if len(unit) > 1 {
		unit = strings.TrimSuffix(strings.TrimSuffix(unit, "b"), "i")
	}
	n, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	bytes := n * memoryUnits[unit]
	if err != nil || (n != 0 && !(bytes >= cli.MiB && bytes <= cli.MaxSizeMiB*cli.MiB)) {
		return fmt.Errorf("choose a size from 1MiB to %dMiB, such as 512MiB or 1GiB, or 0 for no limit; the default unit is MiB", cli.MaxSizeMiB)
	}
	*m = memorySize(bytes)
	return nil
}

func (m memorySize) String() string { return strconv.Itoa(int(m) / cli.MiB) }

func (memorySize) Type() string { return "size" }
