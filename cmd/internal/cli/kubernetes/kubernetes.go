// Package kubernetes has the subcommands that the Helm chart runs inside its pods. Each does one bounded job, and can be repeated.
package kubernetes

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/admin"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/ring"
)

// Command returns the group of subcommands.
//
// The chart also runs the images of earlier releases. It therefore passes newer flags as variables, which those images ignore.
func Command() *cobra.Command {
	return cli.Group(&cobra.Command{
		Use:   "kubernetes",
		Short: "Run a step of the Helm chart, inside a pod",
		Long:  "Run a step of the Helm chart, inside a pod. docs/operate/kubernetes.md describes the chart.",
	}, newCheck(), newPrepare(), newRoll())
}

// A release is one installation of the chart. Its StatefulSet has the same name.
type release struct {
	name    string
	api     *api
	out     io.Writer
	observe func(context.Context) (clusterState, error)
}

type clusterState struct {
	members  []ring.Member
	master   ring.NodeID
	obstacle string        // why no node may stop now, or empty
	exempt   []ring.NodeID // the nodes that may stop despite the obstacle
}

// newStep completes a subcommand whose argument is the name of a release.
func newStep(cmd *cobra.Command, client *cli.ClientFlags, run func(context.Context, release) error) *cobra.Command {
	client.Add(cmd.Flags())
	observe := func(ctx context.Context) (s clusterState, err error) {
		err = client.WithObserver(ctx, io.Discard, func(ctx context.Context, c *router.Client) error {
			v := status.Examine(ctx, c)
			s = clusterState{v.Members, v.SentinelMaster, admin.ObstacleToRestart(v), admin.RestartableDespiteStops(v)}
			return nil
		})
		return s, err
	}
	cmd.Args = cli.Exactly(1)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		api, err := connectFromPod()
		if err != nil {
			return err
		}
		return run(cmd.Context(), release{args[0], api, cmd.OutOrStdout(), observe})
	}
	return cmd
}

func (r release) logf(format string, args ...any) { fmt.Fprintf(r.out, format+"\n", args...) }

func (r release) podName(ordinal int) string { return fmt.Sprint(r.name, "-", ordinal) }

// ordinalOf returns the number of the pod that a member's address names, or -1 for a member outside the release.
func (r release) ordinalOf(m ring.Member) int {
	host, _, _ := strings.Cut(m.Address, ".")
	number, isOurs := strings.CutPrefix(host, r.name+"-")
	ordinal, err := strconv.Atoi(number)
	if !isOurs || err != nil {
		return -1
	}
	return ordinal
}
