// Package metrics exports the state of a node to Prometheus. Set the Metrics field of a server's configuration to
// [New], and its HTTP address serves /metrics.
//
// Each node has a registry of its own. This package is separate from package server because the Prometheus library
// imports expvar, which adds /debug/vars to [net/http.DefaultServeMux].
package metrics

import (
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/readiness"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/kv/server/internal/goclients"
	"github.com/understudy-kv/understudy/kv/server/resp"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// New returns the exporter for one node.
func New() admin.Exporter { return &exporter{syncs: NewSyncDurations()} }

type exporter struct {
	syncs    *SyncDurations
	commands *TimedStore
}

func (e *exporter) ObserveSync(d time.Duration) { e.syncs.Record(d) }

func (e *exporter) ObserveCommands(inner resp.Store) resp.Store {
	e.commands = NewTimedStore(inner)
	return e.commands
}

func (e *exporter) ObserveDirectRead(d time.Duration) { e.commands.reads.Observe(d.Seconds()) }

func (e *exporter) Handler(n admin.Node) http.Handler {
	return Handler(Metrics(Sources{
		Version: n.Version, Directory: n.Directory, Monitor: n.Monitor, Redis: n.Redis, Peers: n.Peers, DeadLetters: n.DeadLetters,
		Certificate: n.Certificate, Expiry: n.Expiry, Syncs: e.syncs, Commands: e.commands, goClients: n.GoClients,
	}))
}

// Handler serves a registry.
func Handler(r *prometheus.Registry) http.Handler {
	return promhttp.HandlerFor(r, promhttp.HandlerOpts{Registry: r})
}

// Sources are the objects from which a node's metrics are read.
type Sources struct {
	Version   string
	Directory string // the data directory
	Monitor   *admin.Monitor
	Redis     func() resp.Stats
	Peers     func() tcp.Stats
	Syncs     *SyncDurations
	Commands  *TimedStore
	// Certificate is the file of the node's certificate, and Expiry returns when it expires. Expiry is nil if there is
	// no certificate.
	Certificate string
	Expiry      func() time.Time
	// DeadLetters may be nil.
	DeadLetters func() uint64

	goClients func() goclients.Totals // may be nil
}

// SyncDurations is a histogram of the time that it took to make each journal batch durable.
type SyncDurations struct{ prometheus.Histogram }

// NewSyncDurations returns an empty histogram.
func NewSyncDurations() *SyncDurations {
	return &SyncDurations{prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "understudy_disk_sync_duration_seconds",
		Help:    "Time taken to write and sync one journal batch.",
		Buckets: prometheus.ExponentialBuckets(0.0001, 2, 15), // 0.1 ms to 1.6 s
	})}
}

// Record adds one batch.
func (s *SyncDurations) Record(d time.Duration) { s.Observe(d.Seconds()) }

// maxPartitions is the most partitions for which per-partition metrics are exported. More would create too many series.
const maxPartitions = 1024

// A collector turns the state of a node into metrics.
type collector struct{ Sources }

// allMetrics is complete once the package is initialized. 'make manual' lists them in docs/reference/metrics.md.
var allMetrics []*prometheus.Desc

func newDesc(name, help string, labels ...string) *prometheus.Desc {
	d := prometheus.NewDesc("understudy_"+name, help, labels, nil)
	allMetrics = append(allMetrics, d)
	return d
}

var (
	buildInfo       = newDesc("build_info", "Always 1, labeled with the version of the binary.", "version")
	partitionCount  = newDesc("cluster_partitions", "Number of partitions; during a change, the number before that change.")
	partitionTarget = newDesc("cluster_partitions_target", "Number of partitions when the change that is under way, if any, is complete.")
	changeKeysLeft  = newDesc("partition_change_keys_left", "Keys that a change of the partition count has yet to place. "+
		"Only the directory group's members report it.")
	changePaused = newDesc("partition_change_paused", "Whether a change of the partition count is waiting or paused. "+
		"Only the directory group's members report it.")
	readyNow        = newDesc("ready", "Whether the node is ready, as reported by /readyz.")
	outOfService    = newDesc("out_of_service", "Whether the node turns away clients because it is cut off or was paused.")
	warning         = newDesc("warning", "Whether a warning is active, by warning code.", "code")
	replicas        = newDesc("replicas", "Number of replicas on this node, by state: leader, follower, candidate, damaged or stopped.", "state")
	replicaLag      = newDesc("replica_lag_entries", "Largest number of entries that a leader has committed and its replica on this node has not applied.")
	leaderChanges   = newDesc("leader_changes_total", "Number of leader changes observed by the replicas on this node.")
	sessionReads    = newDesc("session_reads_total", "Number of session reads that this node answered as a follower or leader, or redirected.", "outcome")
	dataBytes       = newDesc("data_bytes", "Estimated memory used by the keys and values on this node.")
	partitionKeys   = newDesc("partition_keys", "Number of keys in a partition. Only the leader reports it.", "partition")
	partitionData   = newDesc("partition_data_bytes", "Estimated memory of a partition. Only the leader reports it.", "partition")
	partitionCalls  = newDesc("partition_calls_total", "Reads and writes in a partition. Only the leader reports it.", "partition")
	leaderCalls     = newDesc("leader_calls_total", "Reads and writes served by this node's leaders.")
	partitionLog    = newDesc("partition_log_bytes", "Size of a partition's log. Only the leader reports it.", "partition")
	commands        = newDesc("commands_total", "Number of commands received from Redis clients.")
	denied          = newDesc("redis_denied_total", "Number of Redis commands and logins that users' rules or passwords did not permit.")
	directReads     = newDesc("direct_reads_total", "Number of commands that a replica on this node answered without a message.")
	connections     = newDesc("connections", "Number of open Redis client connections.")
	refused         = newDesc("connections_refused_total", "Number of refused connections, of the kind redis or node.", "kind")
	dropped         = newDesc("messages_dropped_total", "Number of dropped messages to other nodes and Go clients.", "reason")
	deadLetters     = newDesc("dead_letters_total", "Number of messages addressed to an actor of this node that did not exist.")
	sentBytes       = newDesc("peer_sent_bytes_total", "Bytes of messages sent to other nodes and Go clients.")
	sentMessages    = newDesc("peer_sent_messages_total", "Number of messages sent to other nodes and Go clients.")
	socketWrites    = newDesc("peer_socket_writes_total", "Number of socket writes to other nodes and Go clients. One write can carry many messages.")
	receivedBytes   = newDesc("peer_received_bytes_total", "Bytes of messages received from other nodes and Go clients.")
	peerUp          = newDesc("peer_up", "Whether another node has responded within the election timeout.", "node")
	diskFree        = newDesc("disk_free_bytes", "Free space on the volume of the data directory.")
	diskSize        = newDesc("disk_size_bytes", "Size of the volume of the data directory.")
	expiry          = newDesc("certificate_expiry_timestamp_seconds", "Expiry time of the certificate in use, as a Unix timestamp.", "file")
	mapEpoch        = newDesc("map_epoch", "Epoch of this node's cluster map.")
	lastBackup      = newDesc("backup_last_success_timestamp_seconds", "Time of the cluster's last successful backup as a Unix timestamp, or 0.")
	lastArchive     = newDesc("archive_last_success_timestamp_seconds", "Time up to which the cluster's archive is complete as a Unix timestamp, or 0.")
	archiveGaps     = newDesc("archive_gaps", "Gaps that the cluster's archive has had.")
	archiveCover    = newDesc("archive_covered_outage_seconds", "Estimated time for which this node can keep entries for a stopped archive, or 0.")
	members         = newDesc("members", "Number of cluster members, by state: active, joining, draining, removing, down or dead.", "state")
	moves           = newDesc("moves", "Number of groups whose replicas are moving to other nodes.")
	underReplicated = newDesc("partitions_under_replicated", "Number of partitions with fewer live replicas than the configured "+
		"replication factor.")
	pushConnections = newDesc("push_connections", "Number of Redis connections of the kind subscriber, tracking or monitor.", "kind")
	pushUnsent      = newDesc("push_unsent_bytes", "Bytes of messages, invalidations and monitor lines that wait for Redis clients.")
	pushClosed      = newDesc("push_disconnects_total", "Number of Redis connections closed for being slow, or to prevent a gap in their pushes.", "reason")
	disconnects     = newDesc("redis_disconnects_total", "Number of Redis connections closed because of a limit or a dead host.", "reason")
	rounds          = newDesc("rounds_total", "Number of rounds of work across partitions that this node has committed as the coordinator.")
	roundAttempts   = newDesc("round_attempts_total", "Number of times that the coordinator has sent the steps of a round.")
	roundCalls      = newDesc("round_calls_total", "Number of calls that the coordinator has committed, or blocked and returned for a retry.", "outcome")
	roundWaiting    = newDesc("round_waiting_calls", "Number of calls that wait for a round at the coordinator.")
	mirrorPrefixes  = newDesc("mirror_prefixes", "Number of mirrored prefixes, counted once in each partition that this node leads.")
	mirrorBytes     = newDesc("mirror_bytes", "Memory that this node's leaders use to keep mirrors current.")
	mirrorLoads     = newDesc("mirror_loads_total", "Number of times that a mirror has begun to read all its keys in a partition.")
	lockWaits       = newDesc("lock_waits_total", "Number of requests that have waited for a locked key on this node.")
	lockTimeouts    = newDesc("lock_timeouts_total", "Number of requests that were returned for a retry because a key stayed locked.")
	redelivered     = newDesc("redelivered_elements_total", "Number of popped elements whose delivery was not confirmed, in the replicas on this node. They were "+
		"returned to their list, or dropped because the key had another type.", "outcome")
	lockAge        = newDesc("lock_age_seconds", "Age of the oldest lock in the partitions that this node leads.")
	failures       = newDesc("redis_errors_total", "Number of CLUSTERDOWN, LOADING, MISCONF, OOM, OVERLOADED and UNKNOWN replies.", "code")
	withheld       = newDesc("replicas_withheld", "Lost replicas that healing has no capacity for.")
	statusWarnings = newDesc("status_warnings", "Number of warnings of understudy status. Only the directory group's members report it.")
	unavailable    = newDesc("partitions_unavailable", "Number of partitions that lack a leader or a majority, or cannot commit. Only the "+
		"directory group's members report it.")
)

// Metrics returns the registry of a node.
func Metrics(s Sources) *prometheus.Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(collector{s}, s.Syncs, s.Commands.vector, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return r
}

// Describe implements prometheus.Collector.
func (c collector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range allMetrics {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (c collector) Collect(to chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	counter := func(d *prometheus.Desc, v uint64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), labels...)
	}
	s := c.Monitor.State()
	gauge(buildInfo, 1, c.Version)
	gauge(readyNow, boolValue(s.Ready()))
	counter(leaderChanges, s.LeaderChanges)
	counter(leaderCalls, s.LeaderCalls)
	counter(sessionReads, s.SessionReads.AsFollower, "follower")
	counter(sessionReads, s.SessionReads.AsLeader, "leader")
	counter(sessionReads, s.SessionReads.Redirected, "redirected")
	counter(rounds, s.Coordinator.Rounds)
	counter(roundAttempts, s.Coordinator.Attempts)
	counter(roundCalls, s.Coordinator.Calls, "committed")
	counter(roundCalls, s.Coordinator.Blocked, "blocked")
	gauge(roundWaiting, float64(s.Coordinator.Waiting))
	counter(mirrorLoads, s.MirrorLoads)
	counter(lockWaits, s.LockWaits)
	counter(lockTimeouts, s.LockTimeouts)
	counter(evictedKeys, s.Evictions)
	counter(redelivered, s.Redelivered, "returned")
	counter(redelivered, s.Undeliverable, "dropped")
	c.collectReplicas(s, gauge, counter)
	c.collectCluster(s, gauge)
	c.collectStatus(s, gauge)
	collectHealth(s, gauge)
	collectWaits(s.CommandWaits, to)
	if c.goClients != nil {
		collectGoClients(c.goClients(), to)
	}
	for _, h := range s.Hearings {
		gauge(peerUp, boolValue(!h.Silent), strconv.FormatUint(uint64(h.Node), 10))
	}
	if c.Expiry != nil {
		if end := c.Expiry(); !end.IsZero() {
			gauge(expiry, float64(end.Unix()), c.Certificate)
		}
	}
	redis, peers := c.Redis(), c.Peers()
	collectMemory(s, redis, peers, gauge)
	gauge(outOfService, boolValue(redis.OutOfService))
	counter(commands, redis.Commands)
	counter(directReads, redis.DirectReads)
	counter(denied, redis.Denied)
	for code, n := range redis.Failures.All() {
		counter(failures, n, code)
	}
	gauge(connections, float64(redis.Connections))
	gauge(pushConnections, float64(redis.Pushes.Subscribers), "subscriber")
	gauge(pushConnections, float64(redis.Pushes.Tracking), "tracking")
	gauge(pushConnections, float64(redis.Pushes.Monitors), "monitor")
	gauge(pushUnsent, float64(redis.Pushes.UnsentBytes))
	counter(pushClosed, redis.Pushes.ClosedSlow, "slow")
	counter(pushClosed, redis.Pushes.ClosedGap, "gap")
	counter(stalled, redis.ClosedStalled)
	for _, d := range redis.Disconnects {
		if d.Reason != "" { // the zero Stats name no reasons
			counter(disconnects, d.Count, d.Reason)
		}
	}
	counter(refused, redis.Rejected, "redis")
	counter(refused, peers.Refused, "node")
	counter(dropped, peers.Dropped, "queue")
	counter(dropped, peers.Unroutable, "unroutable")
	counter(dropped, peers.Unencodable, "unencodable")
	counter(sentBytes, peers.SentBytes)
	counter(sentMessages, peers.Sent)
	counter(socketWrites, peers.Writes)
	counter(receivedBytes, peers.ReceivedBytes)
	if c.DeadLetters != nil {
		counter(deadLetters, c.DeadLetters())
	}
	if capacity, free := disk.Measure(c.Directory); capacity > 0 {
		gauge(diskFree, float64(free))
		gauge(diskSize, float64(capacity))
	}
}

// collectReplicas reports the state of the node's replicas, including their faults.
func (c collector) collectReplicas(s *admin.State, gauge func(*prometheus.Desc, float64, ...string), counter func(*prometheus.Desc, uint64, ...string)) {
	states := map[string]int{"leader": 0, "follower": 0, "candidate": 0, "damaged": 0, "stopped": 0}
	leaderless, lag, locked := 0, raft.Index(0), time.Duration(0)
	var mirrors message.Mirrors
	for _, r := range s.Replicas {
		mirrors.Prefixes += r.Mirrors.Prefixes
		mirrors.Bytes += r.Mirrors.Bytes
		states[stateOf(r.Stopped != "", r.Raft)]++
		commit := max(r.Raft.Commit, r.Raft.LeaderCommit)
		lag = max(lag, commit-min(r.Raft.Delivered, commit))
		if r.Raft.Leader == raft.None && readiness.CountsOn(s.Map, wire.Partition(r.Group), s.NodeStatus) {
			leaderless++
		}
		if r.Raft.Role == raft.Leader {
			locked = max(locked, r.Locks.Age)
		}
		if r.Raft.Role == raft.Leader && len(s.Replicas) <= maxPartitions {
			partition := strconv.Itoa(wire.Partition(r.Group))
			gauge(partitionKeys, float64(r.Summary.Items), partition)
			gauge(partitionData, float64(r.Summary.MemoryBytes), partition)
			counter(partitionCalls, r.Calls, partition)
			gauge(partitionLog, float64(r.Raft.LogBytes), partition)
		}
	}
	for state, n := range states { // any order: the library sorts them
		gauge(replicas, float64(n), state)
	}
	gauge(dataBytes, float64(s.DataBytes()))
	gauge(replicaLag, float64(lag))
	gauge(mirrorPrefixes, float64(mirrors.Prefixes))
	gauge(mirrorBytes, float64(mirrors.Bytes))
	gauge(lockAge, locked.Seconds())
	for _, w := range []struct {
		code string
		is   bool
	}{
		{"damaged", s.Damaged || states["damaged"] > 0 || s.Directory.Raft.Damaged},
		{"stopped", slices.ContainsFunc(s.Replicas, hasFailed) || hasFailed(s.Directory)}, {"no_leader", leaderless > 0},
		{"disk_stuck", s.Stuck}, {"disk_unknown", s.Waiting}, {"notes_lost", s.Forgetful}, {"memory_full", s.Full},
		{"disk_low", s.Disk.State >= wire.DiskLow}, {"disk_full", s.Disk.State >= wire.DiskFull}, {"old_locks", locked >= admin.OldLockAge},
		{"data_differs", slices.ContainsFunc(s.Replicas, func(r message.Status) bool { return r.Comparison.Differs })},
		{"comparison_overdue", slices.ContainsFunc(s.Replicas, func(r message.Status) bool { return r.Comparison.Overdue })},
	} {
		gauge(warning, boolValue(w.is), w.code)
	}
}

// collectCluster reports the state of the whole cluster according to the cluster map.
func (c collector) collectCluster(s *admin.State, gauge func(*prometheus.Desc, float64, ...string)) {
	m := s.Map
	states := map[string]int{"active": 0, "joining": 0, "draining": 0, "removing": 0, "down": 0, "dead": 0}
	var down []ring.NodeID
	for _, member := range m.Members {
		switch {
		case !member.Down:
			states[member.State.String()]++
			continue
		case m.Dead(member):
			states["dead"]++
		default:
			states["down"]++
		}
		down = append(down, member.ID)
	}
	for state, n := range states { // any order: the library sorts them
		gauge(members, float64(n), state)
	}
	for _, h := range s.Hearings { // the map is not updated while the directory group has no majority
		if h.Silent {
			down = append(down, ring.NodeID(h.Node))
		}
	}
	short := 0
	for p, owners := range m.Owners[:min(m.Span(), len(m.Owners))] {
		copies := ring.Without(owners, down)
		if r, _ := s.Replica(p); r.Raft.Damaged || r.Stopped != "" {
			copies = ring.Without(copies, []ring.NodeID{ring.NodeID(s.ID)})
		}
		if len(copies) < m.Settings.Replicas {
			short++
		}
	}
	cannotBegin := func(w wire.Wait) bool {
		_, begun := m.Move(w.Partition)
		return !begun && !w.Resize
	}
	gauge(mapEpoch, float64(m.Epoch))
	gauge(partitionCount, float64(m.Partitions()))
	if m.Resizing() {
		gauge(partitionTarget, float64(m.Resize.Partitions))
	} else {
		gauge(partitionTarget, float64(m.Partitions()))
	}
	gauge(lastBackup, float64(m.LastBackup))
	gauge(lastArchive, float64(m.LastArchive))
	gauge(archiveGaps, float64(m.ArchiveGaps.Count))
	gauge(archiveCover, s.ArchiveCover.Seconds())
	gauge(moves, float64(len(m.Moves)))
	gauge(underReplicated, float64(short))
	gauge(warning, boolValue(states["down"] > 0), "node_down")
	gauge(warning, boolValue(states["dead"] > 0), "node_dead")
	gauge(warning, boolValue(short > 0), "under_replicated")
	gauge(warning, boolValue(slices.ContainsFunc(s.Waits, cannotBegin)), "move_waits")
	gauge(warning, boolValue(readiness.CountsOn(m, ring.Directory, s.NodeStatus) && s.Directory.Raft.Leader == raft.None), "directory_no_leader")
}

// hasFailed reports whether a replica has stopped permanently, and is not just loading its snapshot.
func hasFailed(s message.Status) bool { return s.Stopped != "" && s.Stopped != message.Restoring }

func stateOf(stopped bool, s raft.Status) string {
	switch {
	case stopped:
		return "stopped"
	case s.Damaged:
		return "damaged"
	case s.Role == raft.Leader:
		return "leader"
	case s.Leader != raft.None:
		return "follower"
	}
	return "candidate"
}

func boolValue(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

// A TimedStore measures the latency of Redis commands in a store. Of the calls that are submitted together, such as a
// pipeline's, it measures only the first. It ignores blocking commands.
type TimedStore struct {
	resp.Store
	vector        *prometheus.HistogramVec
	reads, writes prometheus.Observer
}

// NewTimedStore returns a store that measures the calls to inner.
func NewTimedStore(inner resp.Store) *TimedStore {
	v := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "understudy_command_duration_seconds",
		Help:    "Latency of Redis commands. Only the first command of each pipelined batch is measured.",
		Buckets: goclients.Bounds[:], // so that the quantiles of both kinds of client are comparable
	}, []string{"kind"})
	return &TimedStore{Store: inner, vector: v, reads: v.WithLabelValues("read"), writes: v.WithLabelValues("write")}
}

// Submit implements [resp.Store].
func (d *TimedStore) Submit(calls []*router.Call) {
	if len(calls) > 0 && len(calls[0].Ops) > 0 && !calls[0].Block {
		d.observe(calls[0])
	}
	d.Store.Submit(calls)
}

// observe wraps a call's Done function to record its latency. The wrapper restores the original, because the call may
// be reused.
func (d *TimedStore) observe(call *router.Call) {
	to := d.reads
	if (store.Command{Ops: call.Ops}).IsWrite() {
		to = d.writes
	}
	began, done := time.Now(), call.Done
	call.Done = func(c *router.Call) {
		to.Observe(time.Since(began).Seconds())
		c.Done = done
		done(c)
	}
}
