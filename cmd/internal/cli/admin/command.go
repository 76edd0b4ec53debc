package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// adminFlags are the flags of the subcommands that show or change members and settings.
type adminFlags struct {
	cli.ClientFlags
	wait   waitLimit
	waited time.Duration // the part of wait that connecting has taken
	dryRun bool
	json   bool
}

// An adminClient is the part of [client.Client] that these subcommands use.
type adminClient interface {
	admin.Nodes
	Admin(context.Context, directory.Command) (ring.Map, error)
	StatusWithSizes(context.Context, actors.NodeID, []string) (wire.NodeStatus, error)
	Submit([]*client.Call)
}

// An adminRun is one invocation of such a subcommand. Results go to out, and progress to errs.
type adminRun struct {
	adminFlags
	cluster   adminClient
	out, errs io.Writer
}

// An adminCommand describes a subcommand that shows or changes members and settings.
type adminCommand struct {
	until           string // what --wait waits for
	readOnly        bool   // it has no --dry-run
	takesNodes      bool
	takesPartitions bool                      // its arguments are a list of partitions
	parse           func(args []string) error // reads arguments that are not nodes; may be nil
	validate        func() error              // checks the subcommand's own flags; may be nil
	do              func(ctx context.Context, r adminRun, nodes []string) error
}

// command adds the shared flags, the argument check and the action to cmd.
func (v adminCommand) command(cmd *cobra.Command) *cobra.Command {
	var f adminFlags
	var nodes []string
	flags := cmd.Flags()
	f.Add(flags)
	wait := &waitFlag{waitLimit: &f.wait, flags: flags}
	flags.VarPF(wait, "wait", "", "wait until "+v.until+"; takes an optional time limit, such as 10m").NoOptDefVal = forever.String()
	flags.BoolVar(&f.json, "json", false, "print the result as JSON")
	if !v.readOnly {
		flags.BoolVar(&f.dryRun, "dry-run", false, "show what would happen without changing anything")
	}
	cmd.Args = func(cmd *cobra.Command, args []string) (err error) {
		switch nodes, err = wait.takeFrom(args, v); {
		case err != nil:
			return cli.Usage(err)
		case v.parse != nil:
			return cli.Usage(v.parse(nodes))
		case !v.takesNodes:
			return cli.Exactly(0)(cmd, nodes)
		case len(nodes) == 0:
			return cli.Usage(fmt.Errorf("%s needs at least one node ID or address; see 'understudy node list'", cli.NameOf(cmd)))
		}
		return cli.Usage(checkNodeNames(nodes))
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if v.validate != nil {
			if err := v.validate(); err != nil {
				return cli.Usage(err)
			}
		}
		return v.run(cmd.Context(), adminRun{adminFlags: f, out: cmd.OutOrStdout(), errs: cmd.ErrOrStderr()}, nodes)
	}
	return cmd
}

// run connects and runs the subcommand. With --wait, it first waits for a node that has started but not joined its
// cluster.
func (v adminCommand) run(ctx context.Context, r adminRun, nodes []string) error {
	for began, first := time.Now(), true; ; first = false {
		err := r.With(ctx, r.errs, func(_ context.Context, c *client.Client) error {
			r.cluster, r.waited = c, time.Since(began)
			return v.do(ctx, r, nodes) // --timeout is for each step
		})
		refusal, refused := errors.AsType[*tcp.Refusal](err)
		// A node that has been waiting closes its port for a moment when it joins.
		joining := (refused && refusal.Verdict == tcp.Waiting) || (!refused && !first)
		if r.cluster != nil || !joining || time.Since(began) >= time.Duration(r.wait) {
			return err
		}
		if first {
			fmt.Fprintln(r.errs, "understudy: waiting: the node is not part of a cluster yet")
		}
		cli.Sleep(ctx, observeEvery)
		if ctx.Err() != nil {
			return &cli.ExitError{Code: cli.ExitInterrupted, Cause: errors.New("interrupted; nothing was changed")}
		}
	}
}

// send sends a command to the directory group. It retries temporary refusals until --timeout has passed.
func (r adminRun) send(ctx context.Context, c directory.Command) (ring.Map, error) {
	for end := time.Now().Add(r.Timeout); ; {
		m, err := r.sendOnce(ctx, c)
		if !isTemporary(err) || !pollPause(ctx, end) {
			return m, err
		}
	}
}

func (r adminRun) sendOnce(ctx context.Context, c directory.Command) (ring.Map, error) {
	m, err := r.cluster.Admin(ctx, c)
	switch {
	case errors.Is(err, client.ErrUnknown):
		return m, fmt.Errorf("%w. The command may still take effect, and it is safe to repeat", errors.Unwrap(err))
	case errors.Is(err, client.ErrUnavailable):
		return m, fmt.Errorf("%w. Nothing was changed; see 'understudy status'", errors.Unwrap(err))
	}
	return m, err
}

func isTemporary(err error) bool {
	refusal, refused := errors.AsType[*directory.Refusal](err)
	return refused && refusal.Code == directory.TryAgain
}

// report prints a result as JSON or with print, even if the wait before it has failed. It returns that failure, unless
// printing fails.
func (r adminRun) report(ctx context.Context, failure error, result any, print func(io.Writer) error) error {
	switch {
	case failure != nil && ctx.Err() != nil: // after an interrupt, the result is incomplete
		return failure
	case r.json:
		return cmp.Or(json.NewEncoder(r.out).Encode(result), failure)
	}
	return cmp.Or(print(r.out), failure)
}
