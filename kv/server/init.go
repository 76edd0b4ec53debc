package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/ring"
)

// An InitConfig describes a new cluster for [Init]. Only DataDir is required.
type InitConfig struct {
	// DataDir is the data directory of the first node. It must be empty or absent.
	DataDir string
	// ClusterName is the cluster's name, "understudy" by default.
	ClusterName string
	// Partitions is the number of partitions, which "understudy partitions" can change later. By default, the cluster
	// has one partition until it has more nodes than replicas. It then grows by itself to 16 partitions, or to 64 with
	// more than eight nodes. If Expect is that high, the cluster starts with that count.
	Partitions int
	// ReplicationFactor is the number of replicas of each partition once the cluster has that many nodes. The
	// default is 3.
	ReplicationFactor int
	// GracePeriod is how long a node may be down before its replicas are rebuilt on other nodes. The default is 15
	// minutes.
	GracePeriod time.Duration
	// ElectionTimeout is the cluster's [Tuning.ElectionTimeout], 1 s by default.
	ElectionTimeout time.Duration
	// Addr, RedisAddr and Zone become the first node's defaults for the [Config] fields with these names.
	Addr, RedisAddr, Zone string

	// Join and Expect guard against creating a second cluster. Init fails if a node of a cluster answers at an
	// address in Join, or unless Expect nodes at these addresses are waiting in [Start] for a cluster to join.
	Join   []string
	Expect int
	// Timeout is how long Init waits for the expected nodes, 30 s by default.
	Timeout time.Duration
	// Security holds the secret and the certificate with which Init connects to the addresses in Join.
	Security Security

	// Process is set by the understudy binary. Other programs leave it nil.
	Process *setup.Process
}

// Init creates a cluster, and prepares a data directory for its node 1. It starts nothing: call [Start] with the same
// directory. If the directory already belongs to a node, the error matches [io/fs.ErrExist].
//
// Call Init once in the life of a cluster, never as part of each start. Otherwise a node that has lost its disk
// creates a second, empty cluster.
func Init(ctx context.Context, c InitConfig) error { return initFields.error(c.Process, c.create(ctx)) }

func (c InitConfig) validate() error {
	switch {
	case c.Expect < 0:
		return fmt.Errorf("--expect %d: choose 0 or more", c.Expect)
	case c.Expect > 0 && len(c.Join) == 0:
		return errors.New("--join is missing: --expect needs the addresses of the waiting processes")
	case c.Timeout < 0:
		return errors.New("--timeout must be greater than 0")
	case c.ReplicationFactor < 0:
		return fmt.Errorf("--replication-factor %d: choose 1 or more", c.ReplicationFactor)
	case c.GracePeriod != 0 && c.GracePeriod < directory.MinGrace:
		return fmt.Errorf("--grace %v: choose %v or more", c.GracePeriod, directory.MinGrace)
	case c.ElectionTimeout != 0 && c.ElectionTimeout < 2*minHeartbeat:
		return fmt.Errorf("--election-timeout %v: choose at least twice the --heartbeat of the nodes", c.ElectionTimeout)
	case c.Process == nil && len(c.Join) == 0 && (c.Timeout != 0 || c.Security != Security{}):
		return errors.New("--timeout and InitConfig.Security apply only with --join: to protect a node, set Config.Security")
	}
	first := Config{DataDir: c.DataDir, Zone: c.Zone, Join: c.Join, Addr: c.Addr, RedisAddr: c.RedisAddr}
	return cmp.Or(checkPartitions(c.Partitions), first.checkNode())
}

func (c InitConfig) create(ctx context.Context) error {
	if err := c.validate(); err != nil {
		return invalid(err)
	}
	c.Timeout = cmp.Or(c.Timeout, 30*time.Second)
	self := ring.Member{ID: 1, Address: c.Addr, Redis: c.RedisAddr, Zone: c.Zone}
	count := cmp.Or(c.Partitions, directory.CountFor(c.Expect, cmp.Or(c.ReplicationFactor, directory.DefaultReplicas)))
	m, err := directory.FirstMap(max(rand.Uint64(), 1), clusterName(c.ClusterName, c.Process), []ring.Member{self},
		count, ring.Settings{
			Replicas: c.ReplicationFactor, Grace: c.GracePeriod,
			ElectionTimeout: Tuning{ElectionTimeout: c.ElectionTimeout}.withDefaults().ElectionTimeout,
		})
	m.AutoGrow, m.AutoRules = c.Partitions == 0, true
	secured, unusable := loadSecurity(c.Security, "", slog.New(slog.DiscardHandler))
	if err := cmp.Or(err, unusable); err != nil {
		return invalid(err)
	}
	if id, err := disk.Peek(c.DataDir); err == nil {
		return &describedError{fmt.Sprintf("data directory %s already belongs to node %d of a cluster, so init is not needed. Start the "+
			"node with 'understudy serve'", c.DataDir, id.Node), []error{fs.ErrExist}}
	}
	err = disk.Create(disk.OS{}, c.DataDir, func(files *disk.Files) (disk.Identity, error) {
		if err := c.reserveSeeds(ctx, secured.peers, m.Cluster); err != nil {
			return disk.Identity{}, fmt.Errorf("no cluster was created: %w", err)
		}
		return disk.Identity{Cluster: m.Cluster, Node: 1}, node.SaveMap(files, m)
	})
	if err == nil && c.Process != nil {
		fmt.Fprintf(c.Process.Out, "created cluster %q (%016x) with %s; %s is node 1\n", m.Name, m.Cluster, directory.CountName(count), c.DataDir)
	}
	return err
}

// reserveSeeds reserves all waiting processes for the new cluster. Every init reserves them in the same order, so that
// one of two concurrent inits gets all of them.
func (c InitConfig) reserveSeeds(ctx context.Context, secured tcp.Credentials, cluster uint64) error {
	waiting, err := c.awaitSeeds(ctx, secured)
	if err != nil {
		return err
	}
	for _, process := range slices.Sorted(maps.Keys(waiting)) {
		if err := secured.Reserve(ctx, waiting[process], cluster); errors.Is(err, tcp.ErrReserved) {
			return fmt.Errorf("another init started first: %w. If that init failed, try again in %v", err, tcp.ReservationTime)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// awaitSeeds returns the waiting processes once there are as many as expected.
func (c InitConfig) awaitSeeds(ctx context.Context, secured tcp.Credentials) (map[uint32]string, error) {
	for end := time.Now().Add(c.Timeout); ; sleep(ctx, seedPause) {
		found := probeSeeds(ctx, c.Join, secured)
		refusing := slices.IndexFunc(found.failed, func(a tcp.Answer) bool { return errors.As(a.Err, new(*tcp.Refusal)) })
		switch {
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case len(found.nodes) > 0:
			return nil, fmt.Errorf("a cluster already exists, and its node %v is running at %s. Join it with 'understudy serve' instead",
				found.nodes[0].Node, found.nodes[0].Address)
		case refusing >= 0:
			return nil, found.failed[refusing].Err
		case len(found.waiting) >= c.Expect:
			return found.waiting, nil
		case time.Now().After(end):
			return nil, fmt.Errorf("only %d of the %d expected processes responded, and a missing one may already hold a cluster. Start "+
				"'understudy serve' on all machines (%v)", len(found.waiting), c.Expect, found)
		}
	}
}
