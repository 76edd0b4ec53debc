package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/understudy-kv/understudy/cmd/internal/bench"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

const (
	etcdNodes     = 3
	leaderTimeout = 30 * time.Second
)

// An etcdCluster holds the client URLs of the nodes.
type etcdCluster struct {
	endpoints []string
	leader    string
	version   string
}

// startEtcd starts the nodes with etcd's default settings, under which a majority syncs each write before it is acknowledged.
func startEtcd(ctx context.Context, program string, r *bench.Rival) error {
	ports, err := processes.FreePorts(2 * etcdNodes)
	if err != nil {
		return err
	}
	var c etcdCluster
	var members []string
	for i := range etcdNodes {
		c.endpoints = append(c.endpoints, "http://"+processes.Loopback(ports[2*i]))
		members = append(members, fmt.Sprintf("node%d=http://%s", i+1, processes.Loopback(ports[2*i+1])))
	}
	for i, member := range members {
		name, peer, _ := strings.Cut(member, "=")
		cmd := exec.Command(program, "--name", name, "--data-dir", r.Processes.Dir(i), "--log-level", "fatal",
			"--listen-client-urls", c.endpoints[i], "--advertise-client-urls", c.endpoints[i],
			"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", strings.Join(members, ","))
		// A variable could turn syncs off.
		cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "ETCD_") })
		cmd.Stderr = os.Stderr
		if err := cmd.Start(); err != nil {
			return fmt.Errorf("--etcd: %w", err)
		}
		r.Processes.Commands = append(r.Processes.Commands, cmd)
	}
	if err := c.findLeader(ctx); err != nil {
		return err
	}
	r.Version, r.Library = c.version, &bench.Library{Name: "etcd", Connect: c.connect}
	r.Caveat = "etcd also keeps old revisions in a database on disk. Its replica reads are serializable, so they can go back in time."
	return nil
}

// findLeader waits until a node leads.
func (c *etcdCluster) findLeader(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, leaderTimeout, fmt.Errorf("etcd had no leader within %v", leaderTimeout))
	defer cancel()
	client, err := dialEtcd(ctx, c.endpoints)
	if err != nil {
		return err
	}
	for ; ctx.Err() == nil; cli.Sleep(ctx, 50*time.Millisecond) {
		for _, endpoint := range c.endpoints {
			if status, err := client.Status(ctx, endpoint); err == nil && status.Leader == status.Header.MemberId {
				c.leader, c.version = endpoint, status.Version
				return nil
			}
		}
	}
	return context.Cause(ctx)
}

// dialEtcd returns a client that is closed when ctx ends.
func dialEtcd(ctx context.Context, endpoints []string) (*clientv3.Client, error) {
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()})
	if err == nil {
		context.AfterFunc(ctx, func() { client.Close() })
	}
	return client, err
}

// connect uses only the leader unless replicas may answer reads. That saves etcd a hop, which Understudy's client saves too.
func (c *etcdCluster) connect(ctx context.Context, config bench.InstanceConfig) (_ []bench.Store, err error) {
	if config.Number == 0 { // the leader may have changed since the last turn
		if err := c.findLeader(ctx); err != nil {
			return nil, err
		}
	}
	var store etcdStore
	endpoints := []string{c.leader}
	if config.Sequential {
		endpoints, store.readOptions = c.endpoints, []clientv3.OpOption{clientv3.WithSerializable()}
	}
	store.client, err = dialEtcd(ctx, endpoints)
	return slices.Repeat([]bench.Store{store}, config.Callers), err
}

type etcdStore struct {
	client      *clientv3.Client
	readOptions []clientv3.OpOption
}

func (s etcdStore) Put(ctx context.Context, key string, value []byte) error {
	_, err := s.client.Put(ctx, key, string(value))
	return err
}

func (s etcdStore) Get(ctx context.Context, key string) ([]byte, error) {
	response, err := s.client.Get(ctx, key, s.readOptions...)
	if err != nil || len(response.Kvs) == 0 {
		return nil, err
	}
	return response.Kvs[0].Value, nil
}
