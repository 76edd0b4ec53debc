package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/ring"
)

// readyPause is the pause before a node that is not ready is polled again.
const readyPause = 100 * time.Millisecond

func newReady() *cobra.Command {
	f := cli.ClientFlags{OnlyAddresses: true}
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "ready",
		Short: "Check whether a node is ready, or wait until it is",
		Long: `Check whether the node at --addr is ready, which means that the cluster can rely on it. A
node is ready when each of its replicas has caught up with its leader, and its links to the
other running nodes work. A replacement node must also have taken over all of its
predecessor's replicas. If you give several addresses, every node must be ready.

The exit code is 0 if the node is ready. If it is still not ready after --wait, the
command prints the reasons and exits with code 1. /readyz reports the same over HTTP,
except that it ignores faulty links, and lag that arises after the node has caught up.

A node stays ready when other nodes fail, even if the cluster loses its majority. The
command then prints a warning. Before you stop a node, use 'understudy status --check'.`,
		Example: "  understudy ready --addr 10.0.0.1:7100 --wait 10m   # after a restart",
		Args:    cli.Exactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if wait < 0 {
				return cli.Usage(fmt.Errorf("--wait %v: choose 0 or more", wait))
			}
			if err := f.Validate(); err != nil {
				return cli.Usage(err) // with no address, the loop below would report success
			}
			last, err := awaitAllReady(cmd.Context(), f, time.Now().Add(wait))
			if err != nil {
				return err
			}
			warnOfOthers(cmd.ErrOrStderr(), last)
			fmt.Fprintln(cmd.OutOrStdout(), "ready")
			return nil
		},
	}
	f.Add(cmd.Flags())
	cmd.Flags().DurationVar(&wait, "wait", time.Second, "maximum time to wait for the node to become ready")
	cli.SetDurationParser(cmd.Flags().Lookup("wait"), cli.ParseSeconds)
	return cmd
}

// awaitAllReady is [AwaitReady] for each address in f. Its error names every node that is not ready.
func awaitAllReady(ctx context.Context, f cli.ClientFlags, end time.Time) (last status.View, err error) {
	var failures []error
	for _, address := range f.Addresses {
		one := f
		one.Addresses = []string{address}
		last, err = AwaitReady(ctx, one, end)
		if len(f.Addresses) == 1 || errors.As(err, new(*cli.ExitError)) || ctx.Err() != nil {
			return last, cmp.Or(err, ctx.Err())
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", address, err))
		}
	}
	if len(failures) > 0 {
		return last, fmt.Errorf("ready nodes: %d of %d\n%w", len(f.Addresses)-len(failures), len(f.Addresses), errors.Join(failures...))
	}
	return last, nil
}

// AwaitReady waits until the node at the address in f is ready. If it is not ready by the time end, the error lists the
// reasons. The node may start or restart during the wait. AwaitReady also returns its last view of the cluster.
func AwaitReady(ctx context.Context, f cli.ClientFlags, end time.Time) (v status.View, err error) {
	for {
		err = f.WithObserver(ctx, io.Discard, func(_ context.Context, c *router.Client) error {
			v, err = pollReady(ctx, c, c.First(), end)
			return err
		})
		if exit := new(cli.ExitError); err == nil || errors.As(err, &exit) || !pollPause(ctx, end) {
			return v, err
		}
	}
}

// pollReady polls a node until it is ready, it stops answering, or the time end has passed.
func pollReady(ctx context.Context, nodes status.Nodes, id actors.NodeID, end time.Time) (v status.View, _ error) {
	r := admin.NewReadiness(nodes, id)
	for {
		_, missing, err := r.Check(ctx)
		if len(missing) == 0 {
			v = status.Examine(ctx, nodes)
			missing = v.HazardsOf(ring.NodeID(id))
		}
		if len(missing) == 0 {
			return v, ctx.Err()
		}
		reasons := fmt.Errorf("node %v is not ready: %s", id, strings.Join(missing, "; "))
		if err != nil || !pollPause(ctx, end) {
			return v, reasons
		}
	}
}

// warnOfOthers explains why no node should be stopped although the given nodes are ready.
func warnOfOthers(errs io.Writer, v status.View) {
	list := v.Hazards()
	for _, m := range v.Members {
		if n := v.Node(m); !n.Unreachable && (n.State != "up" || n.Stuck) {
			list = append(list, fmt.Sprintf("node %d is not working: run 'understudy status --check' before you stop another node", m.ID))
		}
	}
	for _, text := range list {
		fmt.Fprintf(errs, "understudy: warning: %s\n", terminal.Printable(text))
	}
}

// pollPause sleeps for readyPause, and reports whether the caller should poll again.
func pollPause(ctx context.Context, end time.Time) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(readyPause):
		return time.Now().Before(end)
	}
}
