package bench

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// A replicatedSystem is a group of processes that hold the same data, and sync each write.
type replicatedSystem interface {
	// master waits until the system accepts writes, and returns where.
	master(ctx context.Context) (endpoint, error)
	backUp(ctx context.Context) error
	// stop ends all processes, and start runs them again with their data.
	stop()
	start(ctx context.Context) error
	remove()
}

// An endpoint is a Redis port.
type endpoint struct {
	address string
	tls     *tls.Config
}

func (e endpoint) dial(ctx context.Context) (*processes.Conn, error) {
	return processes.DialAs(ctx, e.address, e.tls, nil)
}

// longestPhase limits the wait for a system's background work.
const longestPhase = 30 * time.Minute

// await repeats a command until done accepts its reply. It ignores error replies, such as LOADING.
func (e endpoint) await(ctx context.Context, command string, done func(reply string) bool) error {
	ctx, cancel := context.WithTimeoutCause(ctx, longestPhase, fmt.Errorf("%s had not finished after %v", e.address, longestPhase))
	defer cancel()
	c, err := e.dial(ctx)
	for err == nil || errors.Is(err, processes.ErrRefused) {
		var reply string
		reply, err = c.Ask(command)
		if err == nil && done(reply) {
			return nil
		}
		sleep(ctx, sampleEvery)
	}
	return errors.Join(context.Cause(ctx), err)
}

func (e endpoint) awaitWrites(ctx context.Context) error {
	return e.await(ctx, "DEL ready", func(string) bool { return true })
}

// threeNodes is an Understudy cluster.
type threeNodes struct {
	cluster  *processes.Cluster
	tlsFlags []string
}

func (f Options) startThreeNodes(ctx context.Context) (replicatedSystem, error) {
	dir, err := tempDirIn(f.Data)
	if err != nil {
		return nil, err
	}
	f.Data = dir
	cluster, err := f.start(ctx, 3)
	cluster.RemovesData = true
	if err == nil {
		err = awaitLeaders(ctx, cluster)
	}
	if err != nil {
		cluster.Stop()
		return nil, err
	}
	return threeNodes{cluster, f.TLSFlags}, nil
}

func (n threeNodes) master(ctx context.Context) (endpoint, error) {
	c := n.cluster
	first := endpoint{c.Redis[0], c.TLS}
	for end := time.Now().Add(processes.ReplyTimeout); ctx.Err() == nil && time.Now().Before(end); sleep(ctx, sampleEvery) {
		if conn, err := first.dial(ctx); err == nil {
			conn.Close()
			break
		}
	}
	if err := first.awaitWrites(ctx); err != nil {
		return first, err
	}
	routes, err := (&target{addresses: c.Redis, tls: c.TLS, cluster: c}).leaderRoutes(ctx, 1)
	if err != nil {
		return first, err
	}
	return endpoint{routes[0].address, c.TLS}, nil
}

func (n threeNodes) backUp(ctx context.Context) error {
	return n.operate(ctx, "backup", filepath.Join(n.cluster.Data, "backup.rdb"))
}

// operate runs a subcommand against the cluster.
func (n threeNodes) operate(ctx context.Context, args ...string) error {
	args = append(args, "--addr", n.cluster.PeerAddress(0))
	_, _, err := timeProcess(exec.CommandContext(ctx, n.cluster.Program, append(args, n.tlsFlags...)...))
	return err
}

func (n threeNodes) stop() {
	for i := range n.cluster.Commands {
		n.cluster.End(i, os.Kill)
	}
}

func (n threeNodes) start(context.Context) (err error) {
	for i := range n.cluster.Commands {
		err = errors.Join(err, n.cluster.Start(i))
	}
	return err
}

func (n threeNodes) remove() { n.cluster.Stop() }

// replicatedRedis is a master, followed by its replicas. Unlike a leader, the master does not wait for them.
type replicatedRedis []*redisProcess

func startReplicatedRedis(ctx context.Context, program, parent string, replicas int) (replicatedSystem, error) {
	var all replicatedRedis
	// With Redis's default limit, a replica that falls behind a fill is disconnected.
	flags := []string{"--repl-diskless-sync-delay", "0", "--client-output-buffer-limit", "replica", "0", "0", "0"}
	for range 1 + replicas {
		r, err := newRedisProcess(ctx, program, parent, flags...)
		if err != nil {
			all.remove()
			return nil, err
		}
		all = append(all, r)
		flags = []string{"--replicaof", "127.0.0.1", strconv.Itoa(all[0].port)}
	}
	err := all.endpoint().await(ctx, "INFO replication", func(info string) bool { return strings.Count(info, "state=online") == replicas })
	if err != nil {
		all.remove()
	}
	return all, err
}

func (all replicatedRedis) endpoint() endpoint { return endpoint{address: all[0].address()} }

func (all replicatedRedis) master(ctx context.Context) (endpoint, error) {
	return all.endpoint(), all.endpoint().awaitWrites(ctx)
}

func (all replicatedRedis) backUp(ctx context.Context) error {
	c, err := all.endpoint().dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := order(c, "BGSAVE", "SCHEDULE"); err != nil {
		return err
	}
	return all.endpoint().await(ctx, "INFO persistence", func(string) bool {
		_, err := os.Stat(filepath.Join(all[0].dir, "dump.rdb"))
		return err == nil
	})
}

func (all replicatedRedis) stop() {
	for _, r := range all {
		_ = r.stop() // it reports the signal
	}
}

func (all replicatedRedis) start(ctx context.Context) (err error) {
	for _, r := range all {
		err = errors.Join(err, r.start(ctx))
	}
	return err
}

func (all replicatedRedis) remove() {
	for _, r := range all {
		r.remove()
	}
}
