package server

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"runtime/debug"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/ring"
)

// A Config describes one node for [Start]. The first start needs DataDir and Addr, and either Join, Members, or a
// data directory prepared by [Init]. Later starts find the node's identity, addresses and zone in DataDir. All other
// fields apply to one start, so always set Security and MaxMemory.
//
// Addresses have the form host:port. Port 0 selects a free port, except in Join and Members.
type Config struct {
	// DataDir is the directory for the node's data. It is created if necessary, and must not be shared with another
	// node.
	DataDir string

	// Addr is where other nodes and Go clients reach this node, such as "10.0.0.1:7100". The default is the
	// address of the previous start.
	Addr string
	// RedisAddr is where Redis clients reach this node. The default is the address of the previous start, or port
	// 7000 on the host of Addr. If Addr has port 0, the default is port 0 too.
	RedisAddr string
	// ListenAddr and RedisListenAddr are the addresses to bind, if they differ from Addr and RedisAddr, as they do
	// behind NAT. By default, an IP address is bound as it is, and a host name binds all interfaces.
	ListenAddr, RedisListenAddr string
	// ReplicaAddr is where Redis clients reach this node's replica port. Reads at that port are sequentially
	// consistent, and any replica answers them. The default is the address of the previous start, or no replica
	// port. The value "off" closes the port. See docs/use/replica-reads.md.
	ReplicaAddr string
	// ReplicaListenAddr is the address to bind, if it differs from ReplicaAddr.
	ReplicaListenAddr string
	// StandaloneAddr is where Redis clients reach this node's standalone port, which looks like a single Redis server.
	// The default is the address of the previous start, or no standalone port. The value "off" closes the port. See
	// docs/use/connecting.md.
	StandaloneAddr string
	// StandaloneListenAddr is the address to bind, if it differs from StandaloneAddr.
	StandaloneListenAddr string
	// SentinelAddr is where Redis clients reach this node's Sentinel port, which answers as a Redis Sentinel and sends them
	// to a standalone port. The node needs a standalone port too. The default is the address of the previous start, or no
	// Sentinel port. The value "off" closes the port. See docs/use/sentinel.md.
	SentinelAddr string
	// SentinelListenAddr is the address to bind, if it differs from SentinelAddr.
	SentinelListenAddr string
	// HTTPAddr is where the node serves its status page and the health checks /readyz, /servez and /livez. By default, it
	// serves no HTTP.
	HTTPAddr string
	// Metrics adds /metrics to HTTPAddr. For Prometheus, set it to the function New of package
	// [github.com/understudy-kv/understudy/kv/server/metrics].
	Metrics func() admin.Exporter
	// Zone names what fails together with this node, such as a rack. Replicas are spread over zones. The default is
	// the zone of the previous start.
	Zone string

	// Join lists addresses of other nodes. A node with an empty data directory joins their cluster. On later starts,
	// they help to find nodes whose addresses have changed. A host name stands for all its DNS records.
	Join []string
	// Replace is the ID of a member whose place this node takes when it joins. That member is then removed.
	Replace uint64
	// ClusterName, if set, makes the node refuse a cluster with another name. With Members, it names the new
	// cluster, and the default is "understudy".
	ClusterName string

	// Members lists the nodes that create a cluster together, instead of Init and Join. Each needs the same Members,
	// ClusterName, Partitions, ReplicationFactor and election timeout, and its own ID. Never extend the list: add
	// nodes with Join.
	Members []Member
	// ID selects this node from Members. Without Members, it makes Start refuse another node's data directory.
	ID uint64
	// Partitions is the number of partitions that Members create, 16 by default. Keep this value when
	// "understudy partitions" changes the count, because it is part of the cluster's ID.
	Partitions int
	// ReplicationFactor is the number of replicas of each partition that Members create. The default is 3, or the
	// number of members if that is lower.
	ReplicationFactor int

	// MaxMemory limits the node's keys and values, in bytes. Beyond it, writes that need more memory are refused.
	// Choose at most 40% of MemoryBudget, or half of a budget of 4 GiB or more. The default is no limit.
	MaxMemory int64
	// MemoryBudget is the memory that the whole node may use, in bytes: at least 512 MiB in production. The node sizes its
	// buffers to stay within it. It does not set the Go runtime's memory limit, which the program must do. By default, the
	// buffers suit a large machine.
	MemoryBudget int64
	// PipelineOrder says which commands of a Redis connection take effect in the order in which they were sent: all of
	// them with "connection" (the default), or only those that share a key or hash tag with "key".
	PipelineOrder string
	// ClusterMode says which connections to the Redis port and the replica port get the redirects, counts and scans of Redis
	// Cluster. With "strict", all do, so ordinary clients need the standalone port. The default, "mixed", serves both kinds
	// of clients. Give all nodes the same value.
	ClusterMode string
	// HoldLevel keeps the cluster at its feature level after an upgrade, so that all nodes can still return to the earlier
	// release. The command 'understudy upgrade --finish' raises the level.
	HoldLevel bool
	Security  Security
	Tuning    Tuning
	// Logger receives the node's log. The default is [slog.Default].
	Logger *slog.Logger

	// Process is set by the understudy binary. Other programs leave it nil.
	Process *setup.Process
}

// A Member is one of the nodes that create a cluster together. See [Config.Members].
type Member struct {
	// ID is a positive number that no other member has.
	ID uint64
	// Addr is the address for nodes and Go clients, and RedisAddr the address for Redis clients.
	Addr, RedisAddr string
}

// Security names the files that protect a node. With the zero value, anyone who reaches the node can read and change
// all data, so [Start] accepts only loopback addresses. The files are read again when they change.
type Security struct {
	// SecretFile holds the cluster's shared secret. Nodes, and Go clients without a user, must prove that they have
	// it. Redis clients send it as their password. The secret encrypts nothing.
	SecretFile string
	// SecretOptional also admits nodes and clients without the secret, while a running cluster introduces one. It implies
	// AllowOpenPorts.
	SecretOptional bool
	// SecretStrict makes it an error if the secret is missing or optional.
	SecretStrict bool
	// PasswordFile holds a separate password for Redis clients. By itself it protects only their ports.
	PasswordFile string
	// CertFile, KeyFile and CAFile are PEM files that enable mutual TLS on the ports for nodes and clients. The
	// certificate must name the host of the node's address. Without a secret, any certificate from the CA grants full access.
	CertFile, KeyFile, CAFile string
	// RedisClientCerts says whether Redis clients need a certificate: "yes" (the default), "optional" or "no".
	RedisClientCerts string
	// SentinelLogin says whether clients of the Sentinel port must log in to find the master and receive events:
	// "required" (the default) or "optional". Commands that change the cluster always need a login.
	SentinelLogin string
	// AllowOpenPorts lets the node start although other machines can use its peer port or a client port without credentials.
	// Set it only on a network that you trust with all data.
	AllowOpenPorts bool
}

// Tuning holds the settings that rarely need changing. Zero selects the default of each.
type Tuning struct {
	// ElectionTimeout is how long a leader may be silent before its partition elects another. It must be the same
	// on all nodes. The default is the cluster's timeout, or 1 s for a new cluster.
	ElectionTimeout time.Duration
	// Heartbeat is the interval between heartbeats, at most half of ElectionTimeout. The default is 100 ms.
	Heartbeat time.Duration
	// Leases lets leaders answer reads without confirming each batch with a majority. Reads are then faster, but can be stale if
	// a machine is suspended, or if clock rates differ by more than ClockDrift.
	Leases bool
	// ClockDrift is the fraction by which clock rates may differ without breaking leases. The default is 0.2.
	ClockDrift float64
	// RedisTimeout is how long the node retries a Redis client's command before it answers with an error. The
	// default is 5 s.
	RedisTimeout time.Duration
	// IdleTimeout closes a Redis connection that has been idle for this long. By default, idle connections stay open.
	IdleTimeout time.Duration
	// MaxClients limits the Redis connections. The default is 10,000. The open file limit may allow fewer.
	MaxClients int
	// SnapshotBytes is how many bytes are written to a partition between two snapshots. The default is 32 MiB, or
	// less when the logs of all partitions together are long.
	SnapshotBytes int
	// SnapshotRate limits the snapshots that are sent to other nodes, in bytes per second. The default is 64 MiB.
	// A negative rate is unlimited.
	SnapshotRate int
	// CompactionBytes is the journal growth that triggers compaction. The default is 256 MiB.
	CompactionBytes int
	// CompareInterval is the time between two comparisons of a partition's replicas. The default is a day. With a negative
	// interval, the node begins comparisons only on request.
	CompareInterval time.Duration
}

const (
	defaultName = "understudy"
	// defaultPartitions is part of the ID of clusters that Members or StartLocal create, so it can never change.
	defaultPartitions = 16
	minHeartbeat      = time.Millisecond
	mib               = 1 << 20
	// keyOrder is the value of [Config.PipelineOrder] that is not the default.
	keyOrder = "key"
	// strictCluster is the value of [Config.ClusterMode] that is not the default.
	strictCluster = "strict"
)

// A nodeConfig is a validated configuration. [nodeConfig.identify] fills in the values that were not given.
type nodeConfig struct {
	shape          setup.Shape
	tuning         Tuning // with default timeouts filled in
	electionGiven  bool   // the user has set the election timeout, which then overrides the cluster map's
	maxMemory      int64
	memoryBudget   int64
	automaticLimit bool // maxMemory is taken from memoryBudget
	keyOrder       bool
	strictCluster  bool
	holdLevel      bool
	self           ring.Member
	seeds          []string
	stored         ring.Map        // the newest map on the node's disk, or the initial map
	users          directory.Users // saved with that map
	usersDamaged   bool            // a newer map file is unreadable
	dir            string
	listen         string // the listen address for nodes and Go clients
	redis          string
	optional       [optionalPortCount]portSetting
	http           httpAddress
	metrics        func() admin.Exporter
	security       security
	log            *slog.Logger
	process        *setup.Process
	local          bool // all members of the shape run in this process
	autoGrow       bool // a cluster that this node creates grows by itself
	autoRules      bool // it also chooses prefix rules by itself
	// failed stops the node with an error.
	failed func(error)
}

func (c nodeConfig) embedded() bool { return c.process == nil }

// report prints or logs a progress message.
func (c nodeConfig) report(format string, args ...any) {
	if c.embedded() || c.process.Out == nil {
		c.log.Info(fmt.Sprintf(format, args...))
		return
	}
	fmt.Fprintf(c.process.Out, format+"\n", args...)
}

// version returns the version of this module.
func (c nodeConfig) version() string {
	if !c.embedded() {
		return c.process.Version
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range append(info.Deps, &info.Main) {
			if m.Path == "github.com/understudy-kv/understudy" {
				return m.Version
			}
		}
	}
	return "unknown"
}

// resolve validates c, and reads the files that protect the node.
func (c Config) resolve(reserved *reservedPorts) (n nodeConfig, err error) {
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Process == nil {
		if err := cmp.Or(c.checkApplicable(), c.choosePorts(reserved)); err != nil {
			return n, err
		}
	}
	n = nodeConfig{
		tuning: c.Tuning.withDefaults(), electionGiven: c.Tuning.ElectionTimeout != 0, maxMemory: c.MaxMemory,
		memoryBudget: c.MemoryBudget, keyOrder: c.PipelineOrder == keyOrder, holdLevel: c.HoldLevel,
		strictCluster: c.ClusterMode == strictCluster,
		self:          ring.Member{ID: c.ID, Replaces: c.Replace, Zone: c.Zone, Address: c.Addr, Redis: c.RedisAddr},
		seeds:         slices.Clone(c.Join), dir: c.DataDir, listen: c.ListenAddr, redis: c.RedisListenAddr,
		http: httpAddress{c.HTTPAddr, c.Process != nil && c.Process.DefaultHTTP}, metrics: c.Metrics,
		log: configFields.logger(c.Process, c.Logger), process: c.Process,
	}
	c.takeOptionalPorts(&n)
	n.shape, err = c.shape()
	checked := n.tuning
	if len(c.Members) == 0 && !n.electionGiven {
		checked.ElectionTimeout = 2 * checked.Heartbeat // the cluster's timeout is not known yet
	}
	err = cmp.Or(err, c.checkNode(), checkPipelineOrder(c.PipelineOrder), checkClusterMode(c.ClusterMode),
		checked.validate(c.MaxMemory), n.http.validate(1))
	if err = cmp.Or(err, checkMemoryBudget(c.MemoryBudget), n.http.checkUnused(n.shape.Members, 1)); err != nil {
		return n, invalid(err)
	}
	listed := n.shape.Listed(c.ID)
	n.self.Address, n.self.Redis = cmp.Or(c.Addr, listed.Address), cmp.Or(c.RedisAddr, listed.Redis)
	n.security, err = loadSecurity(c.Security, n.self.Address, n.log)
	return n, invalid(err)
}

// checkApplicable refuses options that would have no effect.
func (c Config) checkApplicable() error {
	switch {
	case len(c.Members) == 0 && (c.Partitions != 0 || c.ReplicationFactor != 0):
		return invalid(errors.New("--partitions and --replication-factor apply only with --members: otherwise, Init sets them"))
	case c.Metrics != nil && c.HTTPAddr == "":
		return invalid(errors.New("Config.Metrics applies only with --http"))
	case c.Replace != 0 && len(c.Join) == 0:
		return invalid(errors.New("--replace applies only with --join"))
	case hasPortZero(c.ListenAddr) || hasPortZero(c.RedisListenAddr):
		return invalid(errors.New("--listen and --listen-redis cannot have port 0: use it in --advertise or --advertise-redis"))
	case (hasPortZero(c.Addr) && c.ListenAddr != "") || (hasPortZero(c.RedisAddr) && c.RedisListenAddr != ""):
		return invalid(errors.New("an address with port 0 is used for listening too: remove --listen or --listen-redis, or choose a port"))
	}
	for _, p := range optionalPorts {
		if advertised, listen := p.options(&c); hasPortZero(listen) || (hasPortZero(*advertised) && listen != "") {
			return invalid(fmt.Errorf("for a free %s port, use port 0 in --%s and remove --%s", p.name, p.advertiseFlag(), p.listenFlag()))
		}
	}
	return nil
}

// choosePorts replaces port 0 with free ports.
func (c *Config) choosePorts(reserved *reservedPorts) error {
	addresses := []*string{&c.Addr, &c.RedisAddr, &c.HTTPAddr}
	advertised := map[string]string{"advertise": c.Addr, "advertise-redis": c.RedisAddr}
	for _, p := range optionalPorts {
		address, _ := p.options(c)
		addresses, advertised[p.advertiseFlag()] = append(addresses, address), *address
	}
	for flag, address := range advertised {
		if hasPortZero(address) && setup.IsUnspecified(address) {
			return invalid(fmt.Errorf("--%s %s is a wildcard address: use an address that clients can reach, such as 127.0.0.1:0", flag, address))
		}
	}
	if hasPortZero(c.Addr) && c.RedisListenAddr == "" {
		c.RedisAddr = cmp.Or(c.RedisAddr, c.Addr)
	}
	return invalid(reserved.choose(addresses...))
}

// shape returns the cluster settings in c. Without Members, no defaults apply.
func (c Config) shape() (setup.Shape, error) {
	s := setup.Shape{Name: c.ClusterName, Partitions: c.Partitions}
	if len(c.Members) == 0 {
		return s, nil
	}
	for _, m := range c.Members {
		s.Members = append(s.Members, ring.Member{ID: m.ID, Address: m.Addr, Redis: m.RedisAddr})
	}
	if err := setup.CheckMembers(s.Members); err != nil {
		return s, err
	}
	slices.SortFunc(s.Members, func(a, b ring.Member) int { return cmp.Compare(a.ID, b.ID) })
	s.Partitions, s.Replication = cmp.Or(c.Partitions, defaultPartitions), c.ReplicationFactor
	switch {
	case len(c.Join) > 0 || c.Replace != 0:
		return s, errors.New("--members creates a new cluster and cannot be used with --join or --replace: to join an existing cluster, " +
			"omit --members and --node")
	case c.ID == 0:
		return s, errors.New("--node is missing: specify this node's ID in --members")
	case s.Listed(c.ID).ID == 0:
		return s, fmt.Errorf("--node %d is not listed in --members", c.ID)
	}
	// An earlier release took an empty UNDERSTUDY_CLUSTER as the name, which is part of the cluster's ID.
	if id, err := disk.Peek(c.DataDir); err != nil || id.Cluster != s.ID() {
		s.Name = clusterName(c.ClusterName, c.Process)
	}
	return s, cmp.Or(checkPartitions(c.Partitions), setup.CheckReplication(c.ReplicationFactor, len(s.Members)))
}

// checkPartitions accepts zero, which selects the default.
func checkPartitions(n int) error {
	if n < 0 || n > ring.Slots {
		return fmt.Errorf("--partitions %d: choose 1 to %d", n, ring.Slots)
	}
	return nil
}

// checkClusterMode accepts the empty string, which selects the default.
func checkClusterMode(mode string) error {
	if mode != "" && mode != "mixed" && mode != strictCluster {
		return fmt.Errorf("--cluster-mode %q: choose mixed or strict", mode)
	}
	return nil
}

// checkPipelineOrder accepts the empty string, which selects the default.
func checkPipelineOrder(order string) error {
	if order != "" && order != "connection" && order != keyOrder {
		return fmt.Errorf("--pipeline-order %q: choose connection or key", order)
	}
	return nil
}

// clusterName returns the name of a new cluster.
func clusterName(name string, p *setup.Process) string {
	if p != nil && p.Unnamed {
		return name
	}
	return cmp.Or(name, defaultName)
}

// checkNode checks the data directory, the zone and the addresses.
func (c Config) checkNode() error {
	if c.DataDir == "" {
		return errors.New("--data-dir is missing: specify the directory for this node's data")
	}
	if len(c.Zone) > ring.MaxTextBytes || !utf8.ValidString(c.Zone) || strings.ContainsFunc(c.Zone, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return fmt.Errorf("--zone %q: use printable text of at most %d bytes", c.Zone, ring.MaxTextBytes)
	}
	return cmp.Or(
		setup.CheckAddresses("join", setup.PeerPort, c.Join...),
		checkAdvertised("advertise", setup.PeerPort, c.Addr),
		checkAdvertised("advertise-redis", setup.RedisPort, c.RedisAddr),
		checkOptional("listen", setup.PeerPort, c.ListenAddr),
		checkOptional("listen-redis", setup.RedisPort, c.RedisListenAddr),
		c.checkOptionalPorts(),
	)
}

func checkOptional(flag, port, address string) error {
	if address == "" {
		return nil
	}
	return setup.CheckAddresses(flag, port, address)
}

// checkAdvertised returns an error if others could not dial an address. An empty address is valid.
func checkAdvertised(flag, port, address string) error {
	switch err := checkOptional(flag, port, address); {
	case address == "" || err != nil:
		return err
	case len(address) > ring.MaxTextBytes:
		return fmt.Errorf("--%s: the address exceeds the limit of %d bytes", flag, ring.MaxTextBytes)
	case setup.IsUnspecified(address):
		return fmt.Errorf("--%s %s is a wildcard address: use an address that other machines can reach, such as 10.0.0.1:%s", flag, address, port)
	}
	return nil
}

// withDefaults fills in the default timeouts and clock drift.
func (t Tuning) withDefaults() Tuning {
	d := node.Default(ring.Map{}).Raft
	t.ElectionTimeout, t.Heartbeat = cmp.Or(t.ElectionTimeout, d.ElectionTimeout), cmp.Or(t.Heartbeat, d.HeartbeatInterval)
	t.ClockDrift = cmp.Or(t.ClockDrift, d.ClockDrift)
	return t
}

const maxCompareInterval = 366 * 24 * time.Hour

func (t Tuning) validate(maxMemory int64) error {
	if t.IdleTimeout < 0 {
		return fmt.Errorf("--idle-timeout %v is negative", t.IdleTimeout)
	}
	if t.MaxClients < 0 {
		return fmt.Errorf("--max-clients %d is negative", t.MaxClients)
	}
	if t.CompareInterval > 0 && (t.CompareInterval < time.Second || t.CompareInterval > maxCompareInterval) {
		return fmt.Errorf("--compare-every %v: choose a second to a year", t.CompareInterval)
	}
	if t.RedisTimeout < 0 {
		return fmt.Errorf("Tuning.RedisTimeout %v is negative", t.RedisTimeout)
	}
	return errors.Join(
		t.validateTimes(),
		checkSize("--max-memory", maxMemory),
		checkSize("--snapshot-every", int64(t.SnapshotBytes)),
		checkSize("--snapshot-rate", int64(max(t.SnapshotRate, 0))),
		checkSize("--journal-generation", int64(t.CompactionBytes)),
	)
}

// checkSize accepts zero, which selects the default. The lower limit catches sizes that were meant as MiB.
func checkSize(flag string, bytes int64) error {
	const most = min(1<<40, math.MaxInt)
	if bytes != 0 && (bytes < mib || bytes > most) {
		return fmt.Errorf("%s is %d bytes: choose 1 to %d MiB, or 0 for the default", flag, bytes, most/mib)
	}
	return nil
}

func (t Tuning) validateTimes() error {
	switch {
	case !(t.ClockDrift >= 0 && t.ClockDrift < 1):
		return fmt.Errorf("--clock-drift %v: choose a fraction that is at least 0 and less than 1, such as 0.05 for 5%%", t.ClockDrift)
	case t.Heartbeat < minHeartbeat:
		return fmt.Errorf("--heartbeat %v: choose 1ms or more", t.Heartbeat)
	case t.ElectionTimeout < 2*t.Heartbeat:
		return fmt.Errorf("--election-timeout %v: choose at least twice the --heartbeat of %v, so that one lost heartbeat does not trigger "+
			"an election", t.ElectionTimeout, t.Heartbeat)
	}
	return nil
}

// apply puts the settings into a node's configuration.
func (t Tuning) apply(c node.Config) node.Config {
	c.Raft.Leases, c.Raft.ClockDrift = t.Leases, t.ClockDrift
	c.Raft.ElectionTimeout, c.Raft.HeartbeatInterval = t.ElectionTimeout, t.Heartbeat
	if t.SnapshotBytes != 0 {
		c.SnapshotBytes, c.Raft.TrailingBytes, c.Logs = t.SnapshotBytes, t.SnapshotBytes/4, node.LogLimits{}
	}
	c.Snapshots.BytesPerSecond = max(cmp.Or(t.SnapshotRate, c.Snapshots.BytesPerSecond), 0)
	c.CompareInterval = max(cmp.Or(t.CompareInterval, c.CompareInterval), 0)
	c.GenerationBytes = cmp.Or(t.CompactionBytes, c.GenerationBytes)
	return c
}
