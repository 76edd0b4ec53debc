package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/client"
)

// rollingFlags say what cluster to restart, and under what load.
type rollingFlags struct {
	nodes   int
	clients int
	pause   time.Duration
	clusterFlags
}

func newRolling() *cobra.Command {
	var f rollingFlags
	cmd := &cobra.Command{
		Use:   "rolling",
		Short: "Measure what clients notice of a rolling restart or upgrade",
		Long: `Rolling starts a cluster and, one node after the other, sends SIGTERM, starts the node
again, and waits until it is ready. Meanwhile Go clients and Redis connections write and
read without pause. It prints how many operations failed, and the longest time that one was
without an answer. The exit code is 1 if any failed.

When a node closes a Redis connection, the command is sent to the next node, as Redis
libraries do. That counts as a reconnect, and towards the time of the command.

With --from the cluster begins with another release. All nodes but the last are upgraded
and go back again; then all are upgraded.`,
		Example: `  understudy bench rolling
  understudy bench rolling --from ./understudy-old --json`,
		Args: exactly(0),
		RunE: runsMeasurement(&f),
	}
	flags := cmd.Flags()
	flags.IntVar(&f.nodes, "nodes", 3, "nodes of the cluster")
	flags.IntVar(&f.clients, "clients", 6, "how many callers of the Go client, and how many Redis connections")
	flags.DurationVar(&f.pause, "pause", 3*time.Second, "how long the load goes on before the next restart")
	flags.StringVar(&f.program, "from", "", "the program of the release to upgrade from")
	f.add(cmd)
	return cmd
}

func (f *rollingFlags) validate() error {
	switch {
	case f.nodes < 3 || f.nodes > 9:
		return fmt.Errorf("--nodes %d: choose 3 to 9", f.nodes)
	case f.clients < 1 || f.clients > 1000:
		return fmt.Errorf("--clients %d: choose 1 to 1000", f.clients)
	case f.pause <= 0:
		return errors.New("--pause must be above 0")
	}
	return nil
}

// A rollingStep restarts a node with a program, or does nothing if there is none.
type rollingStep struct {
	name    string
	node    int
	program string
}

func (f *rollingFlags) steps(own string) []rollingStep {
	steps := []rollingStep{{name: "before"}}
	roll := func(verb string, nodes int, program string) {
		for i := range nodes {
			steps = append(steps, rollingStep{fmt.Sprint(verb, " ", i+1), i, program})
		}
	}
	if f.program == "" {
		roll("restart", f.nodes, own)
	} else {
		roll("upgrade", f.nodes-1, own)
		roll("go back", f.nodes-1, f.program)
		roll("upgrade", f.nodes, own)
	}
	return append(steps, rollingStep{name: "after"})
}

// A rollingRow counts the operations that ended during one step.
type rollingRow struct {
	Step       string  `json:"step"`
	Operations int     `json:"operations"`
	Failed     int     `json:"failed"`
	Reconnects int     `json:"reconnects"`
	Longest    float64 `json:"longestMs"`
}

func (f *rollingFlags) measure(ctx context.Context, out, _ io.Writer) error {
	own, err := os.Executable()
	if err != nil {
		return err
	}
	return f.with(ctx, f.nodes, nil, func(cluster *localCluster, c *client.Client) error {
		for i := range f.nodes {
			if err := f.awaitNode(ctx, cluster, i); err != nil {
				return err
			}
		}
		load := &rollingLoad{cluster: cluster, client: c}
		stop := load.start(ctx, f.clients)
		defer stop()
		if !f.json {
			printLine(out, 12, "step", "operations", "failed", "reconnects", "longest ms")
		}
		steps := f.steps(own)
		for i, step := range steps {
			if step.program != "" {
				cluster.end(step.node, syscall.SIGTERM)
				cluster.program = step.program
				if err := cluster.start(step.node); err != nil {
					return err
				}
			}
			if err := f.awaitNode(ctx, cluster, step.node); err != nil {
				return fmt.Errorf("%s: %w", step.name, err)
			}
			if sleep(ctx, f.pause); i == len(steps)-1 {
				stop() // operations that still wait count, too
			}
			if r := load.take(step.name); f.json {
				_ = json.NewEncoder(out).Encode(r)
			} else {
				printLine(out, 12, r.Step, r.Operations, r.Failed, r.Reconnects, fmt.Sprintf("%.0f", r.Longest))
			}
		}
		return load.failure
	})
}

// awaitNode is 'understudy ready --wait' for node i.
func (f *rollingFlags) awaitNode(ctx context.Context, cluster *localCluster, i int) error {
	member, err := parseMember(cluster.members[i])
	if err != nil {
		return err
	}
	ready := clientFlags{addresses: []string{member.Address}, timeout: seedTimeout, tls: f.tls}
	return ready.awaitReady(ctx, time.Now().Add(time.Minute))
}

// rollingKeys are enough to be in all partitions.
const rollingKeys = 10_000

// A rollingLoad is clients that each wait for one operation at a time.
type rollingLoad struct {
	cluster *localCluster
	client  *client.Client

	mu      sync.Mutex
	row     rollingRow
	failure error // the first
}

// start runs so many clients of each kind. Stop lets them finish their operations.
func (l *rollingLoad) start(ctx context.Context, clients int) (stop func()) {
	working, cancel := context.WithCancel(ctx)
	var wait sync.WaitGroup
	for i := range clients {
		wait.Go(func() {
			l.repeat(working, func(key []byte, write bool) error {
				if write {
					return l.client.Put(ctx, string(key), key)
				}
				_, _, err := l.client.Get(ctx, string(key))
				return err
			})
		})
		wait.Go(func() { l.driveRedis(ctx, working, i) })
	}
	return func() {
		cancel()
		wait.Wait()
	}
}

// driveRedis is one connection, which begins at a node and tries each of them once for a command.
func (l *rollingLoad) driveRedis(ctx, working context.Context, node int) {
	var c *redisConn
	addresses := l.cluster.redis
	l.repeat(working, func(key []byte, write bool) (err error) {
		command := (&openLoop{value: key}).command(key, write)
		for last := node + len(addresses); node < last; node++ {
			if c == nil {
				if c, err = dialRedis(ctx, addresses[node%len(addresses)], l.cluster.tls); err != nil {
					continue
				}
			}
			if err = c.do(command, 1); !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, syscall.EPIPE) {
				break
			}
			c.Close()
			c = nil
			l.mu.Lock()
			l.row.Reconnects++
			l.mu.Unlock()
		}
		return err
	})
	if c != nil {
		c.Close()
	}
}

// repeat writes and reads in turn until ctx ends.
func (l *rollingLoad) repeat(ctx context.Context, do func(key []byte, write bool) error) {
	for write := true; ctx.Err() == nil; write = !write {
		began := time.Now()
		err := do(keyNumber(rand.N(rollingKeys)), write)
		l.mu.Lock()
		l.row.Operations++
		l.row.Longest = max(l.row.Longest, time.Since(began).Seconds()*1000)
		if err != nil {
			if l.row.Failed++; l.failure == nil {
				l.failure = fmt.Errorf("operations failed, the first with: %w", err)
			}
		}
		l.mu.Unlock()
	}
}

// take returns what was counted since the last call.
func (l *rollingLoad) take(step string) rollingRow {
	l.mu.Lock()
	defer l.mu.Unlock()
	row := l.row
	row.Step, l.row = step, rollingRow{}
	return row
}
