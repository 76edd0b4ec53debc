package serve

import (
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
	compare    time.Duration
	memory     memoryFlags
	password   cli.PasswordPath
	order      string

	clusterMode   string
	sentinelLogin string
	idleTimeout   time.Duration
	maxClients    int

	electionFlag, snapshotsFlag *pflag.Flag
}

const electionUsage = "time without a leader before a partition starts an election, randomized up to twice this value; must be the same on " +
	"all nodes"

const (
	defaultSentinelLogin = "required"
	defaultClusterMode   = "mixed"
)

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
		compare:    c.CompareInterval,
		generation: c.GenerationBytes / cli.MiB,
	}
}

func (s *settings) add(flags *pflag.FlagSet) {
	*s = defaults()
	flags.BoolVar(&s.leases, "leases", s.leases,
		"let leaders answer reads without asking a majority; faster, but reads can be stale if a machine is suspended or its clock drifts")
	flags.Float64Var(&s.drift, "clock-drift", s.drift,
		"maximum difference between clock rates, as a fraction, that --leases tolerates")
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
	flags.DurationVar(&s.compare, "compare-every", s.compare, "time between two comparisons of a partition's replicas, or never")
	cli.SetDurationParser(flags.Lookup("compare-every"), cli.ParseTimeout)
	s.memory.add(flags)
	flags.DurationVar(&s.idleTimeout, "idle-timeout", 0, "time after which an idle Redis connection is closed, such as 300 or 5m (default: never)")
	cli.SetDurationParser(flags.Lookup("idle-timeout"), cli.ParseTimeout)
	flags.IntVar(&s.maxClients, "max-clients", 0, "number of Redis connections that a node accepts (default 10000)")
	flags.StringVar(&s.order, "pipeline-order", "connection", "which commands of a Redis pipeline keep their order: connection (all) or "+
		"key (only those that share a key or hash tag)")
	flags.StringVar(&s.clusterMode, "cluster-mode", defaultClusterMode, "clients of the Redis and replica ports: mixed (any) or "+
		"strict (cluster clients, as in Redis Cluster)")
	flags.Var(&s.password, "password-file", "file containing the password that Redis clients use instead of the secret; protects only the "+
		"ports for Redis clients")
	flags.StringVar(&s.sentinelLogin, "sentinel-login", defaultSentinelLogin, "whether clients of the Sentinel port must log in to find the "+
		"master and receive events: required or optional")
}
