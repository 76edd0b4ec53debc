package admin

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/directory"
)

func newResetDefaultUser() *cobra.Command {
	var f cli.ClientFlags
	cmd := &cobra.Command{
		Use:   "reset-default-user",
		Short: "Give the default Redis user all permissions again",
		Long: `Undo every ACL SETUSER on the user "default", and keep all other users. Use this command
when no Redis client can log in as an administrator. It connects to the peer port, so it
needs the cluster's secret or a certificate, if there is one.

Afterwards the default user may run every command. Its password is the node's
--password-file or secret. Without either, it needs no password.`,
		Example: `  understudy reset-default-user --addr 10.0.0.1:7100 --secret-file /etc/understudy/secret`,
		Args:    cli.Exactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.With(cmd.Context(), cmd.ErrOrStderr(), func(_ context.Context, c *client.Client) error {
				if err := resetDefaultUser(cmd.Context(), c, f.Timeout); err != nil {
					return err
				}
				_, err := fmt.Fprintln(cmd.OutOrStdout(), "the default user has been reset; all reachable nodes follow within a second")
				return err
			})
		},
	}
	f.Add(cmd.Flags())
	return cmd
}

// resetDefaultUser deletes the stored default user. It starts over if another change comes first.
func resetDefaultUser(ctx context.Context, cluster adminClient, timeout time.Duration) error {
	for end := time.Now().Add(timeout); ; {
		m, err := cluster.Admin(ctx, directory.Command{})
		if err != nil || m.UsersVersion == 0 {
			return err
		}
		change := directory.UserChange{ID: rand.Uint64(), Base: m.UsersVersion, Delete: []string{"default"}}
		_, err = cluster.Admin(ctx, directory.Command{Kind: directory.ChangeUsers, Users: change})
		if refusal, refused := errors.AsType[*directory.Refusal](err); !refused || refusal.Code == directory.Rejected || time.Now().After(end) {
			return err
		}
	}
}
