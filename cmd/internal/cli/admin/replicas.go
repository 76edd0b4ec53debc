package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A replicaRun is one invocation of a subcommand that sends requests to single replicas, and reads the outcome from their
// status. It needs no directory group.
type replicaRun struct {
	nodes    status.Nodes
	send     func(node ring.NodeID, partition int, request actors.Message)
	timeout  time.Duration // for a step that shows no progress
	out      io.Writer
	progress *waitProgress
	json     bool
}

type replicaFlags struct {
	cli.ClientFlags
	json bool
}

func (f *replicaFlags) add(cmd *cobra.Command) {
	f.Add(cmd.Flags())
	cmd.Flags().Lookup("timeout").Usage = "time limit for connecting, and for a replica that does not respond"
	cmd.Flags().BoolVar(&f.json, "json", false, "print the result as JSON")
}

// run connects, and calls do with a first view of the cluster.
func (f *replicaFlags) run(cmd *cobra.Command, do func(replicaRun, status.View) error) error {
	return f.WithObserver(cmd.Context(), cmd.ErrOrStderr(), func(_ context.Context, c *router.Client) error {
		v := status.Observe(cmd.Context(), c)
		if v.Level < store.FidelityLevel {
			return fmt.Errorf("%s needs feature level %d, but the cluster has level %d: see 'understudy upgrade'",
				cli.NameOf(cmd), store.FidelityLevel, v.Level)
		}
		forward := c.Spawn("operator", func(actors.Ref) actors.Actor { return forwarder{} })
		r := replicaRun{nodes: c, timeout: f.Timeout, out: cmd.OutOrStdout(), json: f.json}
		r.progress = &waitProgress{line: cli.NewStatusLine(cmd.ErrOrStderr()), shownAt: time.Now()}
		r.send = func(node ring.NodeID, partition int, request actors.Message) {
			forward(forwarded{actors.Ref{Node: actors.NodeID(node), Name: message.PeerName(wire.Group(partition))}, request})
		}
		defer r.progress.line.Clear()
		return do(r, v)
	})
}

// A forwarder is the actor that sends the requests of a replicaRun.
type forwarder struct{}

type forwarded struct {
	to      actors.Ref
	request actors.Message
}

func (forwarder) Receive(ctx actors.Context, _ actors.Ref, m actors.Message) {
	if f, is := m.(forwarded); is {
		ctx.Send(f.to, f.request)
	}
}

// poll observes the cluster until step returns no activity. The first pauses are short, because most partitions are small.
func (r replicaRun) poll(ctx context.Context, step func(status.View) (activity string)) error {
	for pause := observeEvery / 16; ; pause = min(2*pause, observeEvery) {
		v := status.Observe(ctx, r.nodes)
		if ctx.Err() != nil {
			return &cli.ExitError{Code: cli.ExitInterrupted, Cause: errors.New("interrupted. Work that has begun continues in the background")}
		}
		activity := step(v)
		if activity == "" {
			return nil
		}
		r.progress.show(backlog{activity: activity}, nil)
		cli.Sleep(ctx, pause)
	}
}

// parsePartitions accepts numbers and the ranges that status prints, such as 0-3,5. The result is sorted.
func parsePartitions(args []string) (partitions []int, _ error) {
	for _, part := range strings.Fields(strings.ReplaceAll(strings.Join(args, " "), ",", " ")) {
		from, to, isRange := strings.Cut(part, "-")
		if !isRange {
			to = from
		}
		first, firstErr := strconv.Atoi(from)
		last, lastErr := strconv.Atoi(to)
		if firstErr != nil || lastErr != nil || first > last || last >= ring.Directory {
			return nil, fmt.Errorf("%q is neither a partition number nor a range such as 0-3", part)
		}
		for p := first; p <= last; p++ {
			partitions = append(partitions, p)
		}
	}
	if len(args) > 0 && len(partitions) == 0 {
		return nil, errors.New("the list of partitions is empty")
	}
	slices.Sort(partitions)
	return slices.Compact(partitions), nil
}
