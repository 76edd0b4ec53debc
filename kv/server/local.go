package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// A LocalConfig describes a cluster for [StartLocal]. The zero value is a three-node cluster on free ports, with its
// data in a temporary directory.
type LocalConfig struct {
	// Nodes is the number of nodes, 3 by default.
	Nodes int
	// Partitions is the number of partitions of a new cluster, 16 by default. One partition is faster for transactions,
	// scripts and pipelines. A cluster that exists in DataDir keeps its count.
	Partitions int
	// ReplicationFactor is the number of replicas of each partition. The default is 3, or Nodes if that is lower.
	ReplicationFactor int
	// DataDir keeps the data after Shutdown. A later StartLocal or "understudy dev" opens it, given the same Nodes
	// and ReplicationFactor. The default is a temporary directory, which Shutdown removes.
	DataDir string
	// Port is the Redis port of node 1. The other nodes use the following ports. Each node's port for Go clients
	// is 100 higher, and its replica port is 300 higher unless that port is taken. By default, all ports are chosen by the system.
	Port int
	// StandalonePort is the standalone port of node 1, which must be free. The other nodes use the following ports, or
	// free ports if those are taken. By default, each standalone port is 400 above its Redis port, or a free port.
	StandalonePort int
	// Sentinel gives each node a Sentinel port, 500 above its Redis port or at a free port. See [Config.SentinelAddr].
	Sentinel bool
	// SentinelPort is the Sentinel port of node 1, which must be free. The other nodes use the following ports, or free
	// ports if those are taken. It implies Sentinel.
	SentinelPort int
	// HTTPAddr is the [Config.HTTPAddr] of node 1. The other nodes use the following ports, or free ports if the
	// port is 0.
	HTTPAddr string
	// Metrics is the [Config.Metrics] of each node.
	Metrics func() admin.Exporter

	// MemoryBudget is the memory that all nodes together may use. Each node gets an equal part as its [Config.MemoryBudget].
	MemoryBudget int64
	// MaxMemory, PipelineOrder, ClusterMode, Security and Tuning apply to each node, as in [Config].
	// A certificate must name 127.0.0.1.
	MaxMemory     int64
	PipelineOrder string
	ClusterMode   string
	Security      Security
	Tuning        Tuning
	// Logger receives the logs of all nodes. By default, they are discarded.
	Logger *slog.Logger

	// Process is set by the understudy binary. Other programs leave it nil.
	Process *setup.Process
}

// peerPortOffset is how far the ports for nodes are above the ports for Redis clients.
const peerPortOffset = 100

// A Cluster is a set of nodes that run in this process. Their IDs count from 1. Its methods are safe for concurrent
// use.
type Cluster struct {
	configs   []nodeConfig
	temporary string // the directory to remove

	life    context.Context // canceled when the cluster begins to stop; its cause is the reason
	end     context.CancelCauseFunc
	stopped chan struct{}
	err     error // set before stopped is closed

	changing sync.Mutex // held to start or stop nodes
	reserved reservedPorts
	watchers sync.WaitGroup

	mu    sync.Mutex
	nodes []*Server // the latest instance of each node; nil if it was removed before the start
}

// StartLocal runs a cluster on 127.0.0.1 until [Cluster.Shutdown], as "understudy dev" does. It returns when the
// cluster is ready for every command, which takes less than a second for a new cluster. The nodes are real: they
// use TCP, and sync each write to disk.
//
// The context limits only the start: cancelling it afterwards does not stop the cluster.
func StartLocal(ctx context.Context, config LocalConfig) (*Cluster, error) {
	c := &Cluster{stopped: make(chan struct{})}
	c.life, c.end = context.WithCancelCause(context.Background())
	err := localFields.error(config.Process, c.configure(config))
	go c.supervise()
	for id := 1; id <= len(c.configs) && err == nil; id++ {
		if err = c.StartNode(ctx, id); errors.Is(err, ErrRemoved) {
			c.nodeStopped(c.configs[id-1], err)
			err = nil
		}
	}
	if err == nil && config.Process == nil {
		err = c.Ready(ctx)
	}
	if err != nil {
		c.end(err) // keeps an earlier cause, which would explain err
		return nil, c.Wait()
	}
	return c, nil
}

func (l LocalConfig) validate() error {
	if l.Nodes < 1 || l.Nodes > peerPortOffset {
		return fmt.Errorf("--nodes %d: choose 1 to %d", l.Nodes, peerPortOffset)
	}
	if last := l.Port + peerPortOffset + l.Nodes - 1; l.Port < 0 || last > 65535 {
		return fmt.Errorf("--port %d: ports %d to %d must be between 1 and 65535", l.Port, l.Port, last)
	}
	for i, port := range l.requestedPorts() {
		if port < 0 || port > 65535 {
			return fmt.Errorf("--%s-port %d: choose a port between 1 and 65535", optionalPorts[i].key(), port)
		}
	}
	if l.Security.SentinelLogin == optionalLogin && !l.hasSentinel() {
		return errors.New("--sentinel-login optional applies only with LocalConfig.Sentinel")
	}
	if l.Process == nil && l.Metrics != nil && l.HTTPAddr == "" {
		return errors.New("LocalConfig.Metrics applies only with --http")
	}
	if _, err := disk.Peek(l.DataDir); l.DataDir != "" && err == nil {
		return fmt.Errorf("%s is the data directory of a node: run it with 'understudy serve', or choose another --data-dir", l.DataDir)
	}
	return errors.Join(checkPartitions(l.Partitions), setup.CheckReplication(l.ReplicationFactor, l.Nodes), checkPipelineOrder(l.PipelineOrder),
		checkClusterMode(l.ClusterMode), l.Tuning.withDefaults().validate(l.MaxMemory), checkMemoryBudget(l.MemoryBudget))
}

// configure chooses the addresses and directories of all nodes.
func (c *Cluster) configure(l LocalConfig) (err error) {
	l.Nodes = cmp.Or(l.Nodes, 3)
	http := httpAddress{l.HTTPAddr, l.Process != nil && l.Process.DefaultHTTP}
	freeHTTP := l.Process == nil && hasPortZero(l.HTTPAddr)
	if err = l.validate(); err == nil && !freeHTTP {
		err = http.validate(l.Nodes)
	}
	if err != nil {
		return invalid(err)
	}
	shape := setup.Shape{Name: "dev", Replication: l.ReplicationFactor}
	for i := range l.Nodes {
		m := ring.Member{ID: ring.NodeID(i + 1), Address: loopback(0), Redis: loopback(0)}
		if l.Port != 0 {
			m.Address, m.Redis = loopback(l.Port+peerPortOffset+i), loopback(l.Port+i)
		}
		if err := c.reserved.choose(&m.Address, &m.Redis); err != nil {
			return err
		}
		shape.Members = append(shape.Members, m)
	}
	var autoGrow bool
	shape.Partitions, autoGrow = l.initialPartitions(shape)
	stored, _ := l.storedPartitions(shape)
	if l.Process != nil && shape.Partitions == 1 && shape.Replicas() == l.Nodes {
		if err := preferFirstMember(shape.Members); err != nil {
			return invalid(err)
		}
	}
	if err := http.checkUnused(shape.Members, l.Nodes); err != nil {
		return invalid(err)
	}
	if err := c.chooseOptionalPorts(l, shape.Members, http); err != nil {
		return err
	}
	log := localFields.logger(l.Process, cmp.Or(l.Logger, slog.New(slog.DiscardHandler)))
	common := nodeConfig{
		tuning: l.Tuning.withDefaults(), electionGiven: l.Tuning.ElectionTimeout != 0, maxMemory: l.MaxMemory,
		memoryBudget: l.MemoryBudget / int64(l.Nodes), keyOrder: l.PipelineOrder == keyOrder, autoGrow: autoGrow,
		strictCluster: l.ClusterMode == strictCluster,
		autoRules:     l.Process != nil && stored == 0,
		listen:        shape.Members[0].Address, redis: shape.Members[0].Redis, metrics: l.Metrics, log: log, process: l.Process, local: true,
	}
	common.optional[sentinelPort].off = !l.hasSentinel() // an earlier start on the same data may have had the port
	if l.Process != nil {
		common.log = cmp.Or(l.Process.Warnings, log)
	}
	if common.security, err = loadSecurity(l.Security, common.listen, common.log); err != nil {
		return invalid(err)
	}
	common.warnIfOpen()
	if l.DataDir == "" {
		if c.temporary, err = os.MkdirTemp("", "understudy-"); err != nil {
			return err
		}
		// A unique name makes the cluster refuse the clients of an earlier cluster that had the same ports.
		l.DataDir, shape.Name = c.temporary, "local-"+rand.Text()
	}
	for i, m := range shape.Members {
		n := common
		n.shape, n.self, n.listen, n.redis, n.log = shape, m, m.Address, m.Redis, log.With("node", m.ID)
		n.dir, n.http = l.nodeDir(m.ID), http
		if !freeHTTP {
			n.http = http.of(shape.Members, i)
		} else if err := c.reserved.choose(&n.http.address); err != nil {
			return invalid(err)
		}
		c.configs, c.nodes = append(c.configs, n), append(c.nodes, nil)
	}
	return nil
}

// preferFirstMember makes the first member the preferred leader of a single partition, by giving it that leader's place
// on the ring. The default ports belong to the first member, and only a leader reports the partition's metrics.
func preferFirstMember(members []ring.Member) error {
	owners, err := ring.Place(ring.Config{Members: members, Partitions: 1, Replicas: len(members)})
	if err != nil {
		return err
	}
	first, leader := &members[0], &members[owners[0][0]-1]
	first.Token, leader.Token = uint64(leader.ID), uint64(first.ID)
	return nil
}

func (l LocalConfig) nodeDir(id ring.NodeID) string {
	return filepath.Join(l.DataDir, fmt.Sprint("node-", id))
}

// initialPartitions returns the count that is part of the cluster's ID, and whether a new cluster grows by itself.
func (l LocalConfig) initialPartitions(shape setup.Shape) (count int, autoGrow bool) {
	initial, current := l.storedPartitions(shape)
	switch {
	case initial != 0 && (l.Partitions == 0 || l.Partitions == current):
		return initial, false
	case l.Partitions == 0 && l.Process != nil:
		return directory.CountFor(l.Nodes, shape.Replicas()), true
	}
	return cmp.Or(l.Partitions, defaultPartitions), false
}

// storedPartitions returns the initial and the current partition count of the cluster in DataDir, or zeros.
func (l LocalConfig) storedPartitions(shape setup.Shape) (initial, current int) {
	if l.DataDir == "" {
		return 0, 0
	}
	var newest ring.Map
	var cluster uint64
	for _, member := range shape.Members {
		dir := l.nodeDir(member.ID)
		if id, err := disk.Peek(dir); err == nil {
			cluster = id.Cluster
		}
		if m, err := node.LoadMap(disk.Sealed(dir)); err == nil && m.Epoch > newest.Epoch {
			newest = m
		}
	}
	if newest.Epoch > 0 || cluster == 0 {
		return newest.InitialPartitions(), newest.Partitions()
	}
	// The first release stored no map, so only the cluster's ID records the count.
	for shape.Partitions = 1; shape.Partitions <= ring.Slots; shape.Partitions++ {
		if shape.ID() == cluster {
			return shape.Partitions, shape.Partitions
		}
	}
	return 0, 0
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// supervise stops all nodes and releases everything once the cluster has failed or is shut down.
func (c *Cluster) supervise() {
	defer close(c.stopped)
	<-c.life.Done()
	c.changing.Lock()
	defer c.changing.Unlock()
	for _, s := range c.running() {
		s.stop()
	}
	c.watchers.Wait()
	if c.err = context.Cause(c.life); c.err == ErrStopped {
		c.err = nil
	}
	for _, s := range c.nodes {
		if s != nil && !errors.Is(s.err, ErrRemoved) {
			c.err = cmp.Or(c.err, s.err)
		}
	}
	c.reserved.release()
	if c.temporary != "" {
		c.err = cmp.Or(c.err, os.RemoveAll(c.temporary))
	}
}

// nodeStopped stops the cluster if a node has failed.
func (c *Cluster) nodeStopped(n nodeConfig, err error) {
	if errors.Is(err, ErrRemoved) {
		n.report("node %d was removed from the cluster; the other nodes keep running", n.self.ID)
	} else if err != nil {
		c.end(fmt.Errorf("node %d: %w", n.self.ID, err))
	}
}

// running returns the nodes that have not begun to stop.
func (c *Cluster) running() []*Server {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.nodes), func(s *Server) bool { return s == nil || s.life.Err() != nil })
}

// Addrs returns the nodes' addresses for Go clients, in the order of their IDs. They never change.
func (c *Cluster) Addrs() (addresses []string) {
	for _, n := range c.configs {
		addresses = append(addresses, n.self.Address)
	}
	return addresses
}

// RedisAddrs returns the nodes' addresses for Redis clients, in the order of their IDs. They never change. Each node
// answers for all keys.
func (c *Cluster) RedisAddrs() (addresses []string) {
	for _, n := range c.configs {
		addresses = append(addresses, n.self.Redis)
	}
	return addresses
}

// ReplicaAddrs returns the addresses of the nodes' replica ports, in the order of their IDs. They never change. See
// [Config.ReplicaAddr].
func (c *Cluster) ReplicaAddrs() (addresses []string) {
	for _, n := range c.configs {
		addresses = append(addresses, n.self.Replica)
	}
	return addresses
}

// StandaloneAddrs returns the addresses of the nodes' standalone ports, in the order of their IDs. They never change. See
// [Config.StandaloneAddr].
func (c *Cluster) StandaloneAddrs() (addresses []string) {
	for _, n := range c.configs {
		addresses = append(addresses, n.self.Standalone)
	}
	return addresses
}

// SentinelAddrs returns the addresses of the nodes' Sentinel ports, in the order of their IDs. They never change. It
// returns nil without [LocalConfig.Sentinel].
func (c *Cluster) SentinelAddrs() (addresses []string) {
	for _, n := range c.configs {
		if n.self.Sentinel != "" {
			addresses = append(addresses, n.self.Sentinel)
		}
	}
	return addresses
}

// Partitions returns the partition count. During a change, it is the count before that change.
func (c *Cluster) Partitions() int { return c.newestMap().Partitions() }

// newestMap returns the newest map that any node has had.
func (c *Cluster) newestMap() (newest ring.Map) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.nodes {
		if s == nil {
			continue
		}
		for _, m := range []ring.Map{s.config.stored, s.router.Map().Map} {
			if m.Epoch > newest.Epoch {
				newest = m
			}
		}
	}
	return newest
}

// Node returns the latest instance of a node, for example to stop it gracefully with [Server.Shutdown]. It returns nil
// if the cluster has no such node.
func (c *Cluster) Node(id int) *Server {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.checkID(id) != nil {
		return nil
	}
	return c.nodes[id-1]
}

func (c *Cluster) checkID(id int) error {
	if id < 1 || id > len(c.configs) {
		return fmt.Errorf("there is no node %d: the IDs are 1 to %d", id, len(c.configs))
	}
	return nil
}

// StopNode stops a node abruptly, without a leadership transfer. To clients and other nodes this looks like a crash.
// It does nothing if the node is already stopped.
func (c *Cluster) StopNode(id int) error {
	s := c.Node(id)
	if s == nil {
		return c.checkID(id)
	}
	s.stop()
	return s.Wait()
}

// StartNode starts a stopped node again, with the same data and addresses. It does not wait until the node has
// caught up: call [Cluster.Ready] for that.
func (c *Cluster) StartNode(ctx context.Context, id int) error {
	if err := c.checkID(id); err != nil {
		return err
	}
	c.changing.Lock()
	defer c.changing.Unlock()
	if c.life.Err() != nil {
		return context.Cause(c.life)
	}
	if old := c.Node(id); old != nil {
		if old.life.Err() == nil {
			return fmt.Errorf("node %d is already running", id)
		}
		<-old.stopped
	}
	s, err := start(ctx, c.configs[id-1], localFields)
	if err != nil {
		return fmt.Errorf("node %d: %w", id, err)
	}
	c.mu.Lock()
	c.nodes[id-1] = s
	c.mu.Unlock()
	c.watchers.Go(func() { c.nodeStopped(s.config, s.Wait()) })
	return nil
}

// Ready waits until each running node is ready, and each partition has a leader that accepts every command. While
// most replicas of a partition are stopped, it waits until ctx ends.
func (c *Cluster) Ready(ctx context.Context) error {
	var problem string
	for pause := readyPause; c.life.Err() == nil; pause = min(pause+pause/8, 100*time.Millisecond) {
		newest := c.problem(ctx)
		if newest == "" {
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("the cluster is not ready: %s: %w", cmp.Or(problem, newest), context.Cause(ctx))
		}
		problem = newest
		sleep(ctx, pause)
	}
	return cmp.Or(c.Wait(), ErrStopped)
}

// problem returns one reason why the cluster is not ready, or "".
func (c *Cluster) problem(ctx context.Context) string {
	led, voters, running := map[int]bool{}, map[int]int{}, map[int]int{}
	for _, s := range c.running() {
		if state := s.monitor.State(); !state.Ready() {
			return fmt.Sprintf("node %d: %s", s.ID(), state.Problems[0])
		}
		status, err := s.status(ctx)
		if err != nil {
			return fmt.Sprintf("node %d is not responding", s.ID())
		}
		if s.router.Map().Level < store.Level && len(c.running()) == len(c.configs) {
			return "the cluster is raising its feature level"
		}
		for _, r := range status.Replicas {
			p := wire.Partition(r.Group)
			running[p]++
			if r.Raft.Role == raft.Leader && r.Summary.Level >= s.router.Map().Level {
				led[p], voters[p] = true, len(r.Raft.Configuration.Voters)
			}
		}
	}
	for p := range c.newestMap().Span() {
		if !led[p] || 2*running[p] <= voters[p] { // a leader notices only later that it has lost its majority
			return fmt.Sprintf("partition %d has no leader", p)
		}
	}
	for _, s := range c.running() { // cluster clients give up on a node that reports cluster_state:fail
		if !slices.ContainsFunc(s.router.Map().Leaders, func(id ring.NodeID) bool { return id != 0 }) {
			return fmt.Sprintf("node %d knows no leader", s.ID())
		}
	}
	return ""
}

// status asks the node for the state of its replicas. It gives up when the node stops.
func (s *Server) status(ctx context.Context) (wire.NodeStatus, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.life, cancel)()
	return s.router.Status(ctx, actors.NodeID(s.ID()))
}

// Wait blocks until the cluster has stopped and released its files and ports. It returns nil after
// [Cluster.Shutdown]. If a node fails, the whole cluster stops, so that a test cannot miss it, and Wait returns the
// failure. Stopping or removing a node is not a failure.
func (c *Cluster) Wait() error {
	<-c.stopped
	return c.err
}

// Shutdown answers the Redis commands that the nodes have received, stops all nodes, and removes the temporary
// directory. When ctx ends, it stops the nodes without waiting for those commands, which is not an error.
// Shutdown returns what [Cluster.Wait] returns, and may be called more than once.
func (c *Cluster) Shutdown(ctx context.Context) error {
	detach := context.AfterFunc(ctx, func() { c.end(ErrStopped) })
	defer detach()
	var draining sync.WaitGroup
	for _, s := range c.running() {
		draining.Go(s.drain)
	}
	draining.Wait()
	c.end(ErrStopped)
	return c.Wait()
}
