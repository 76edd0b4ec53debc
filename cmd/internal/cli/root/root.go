// Package root assembles the subcommands into the understudy program. It is separate from package main so that tests
// in other packages can run the program.
package root

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/admin"
	"github.com/understudy-kv/understudy/cmd/internal/cli/benchmark"
	"github.com/understudy-kv/understudy/cmd/internal/cli/data"
	"github.com/understudy-kv/understudy/cmd/internal/cli/kubernetes"
	"github.com/understudy-kv/understudy/cmd/internal/cli/migrate"
	"github.com/understudy-kv/understudy/cmd/internal/cli/serve"
	"github.com/understudy-kv/understudy/cmd/internal/cli/simulate"
	"github.com/understudy-kv/understudy/cmd/internal/tuning"
)

// Main runs the program with the arguments and signals of this process, and exits. It passes deployment to [New].
func Main(deployment ...*cobra.Command) {
	cli.Program = os.Args[0]
	tuneProcess(os.Args[1:])
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	code := cli.Run(ctx, New(deployment...), os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// tuneProcess prepares the process for a subcommand. The subcommands cannot do this themselves, because tests run them
// inside their own process, which must not be re-executed or lose priority.
func tuneProcess(args []string) {
	is := func(words ...string) bool { return len(args) >= len(words) && slices.Equal(args[:len(words)], words) }
	switch {
	case is("serve"), is("dev"):
		tuning.RaiseTimerSlack()
	case is("backup"), is("archive", "restore"), is("archive", "verify"):
		tuning.LowerPriority()
		tuning.TuneCollector() // it holds a partition in memory, as a node does
		tuning.LimitToContainer()
	}
}

// New returns the top-level command with the subcommands of all packages. The caller may add subcommands for
// deployment, which the help lists next to serve.
func New(deployment ...*cobra.Command) *cobra.Command {
	root := &cobra.Command{
		Use:   "understudy",
		Short: "A distributed key-value store that is tested in simulation",
		Long: `Understudy is a sharded, replicated, linearizable key-value store that speaks the Redis
protocol. This binary also contains the simulator that tests it.

Most flags can also be set through environment variables: --data-dir is
UNDERSTUDY_DATA_DIR. The command line takes precedence. An empty variable counts as unset,
except that an empty security setting is an error.

The exit code is 0 on success, 1 on failure and 2 on a usage error. Simulations have
additional exit codes; see 'understudy sim --help'.`,
		Example: `  understudy dev                              # start a local cluster
  understudy put greeting hello               # or use redis-cli -p 7000
  understudy status                           # show nodes and partitions
  understudy sim run everything --seeds 1000  # simulate failures`,
		Version: cli.Version(),
	}
	root.SetVersionTemplate(versionLine())
	root.Flags().BoolP("version", "v", false, "print the version")
	cli.NotFromEnvironment(root.Flags(), "version")
	var subcommands []*cobra.Command
	addGroup := func(title string, commands []*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title})
		for _, cmd := range commands {
			cmd.GroupID = title
		}
		subcommands = append(subcommands, commands...)
	}
	addGroup("Run a cluster:", append(append(serve.Commands(), deployment...), kubernetes.Command()))
	addGroup("Read and write keys:", data.Commands())
	addGroup("Inspect and manage a cluster:", admin.Commands())
	addGroup("Back up and import data:", migrate.Commands())
	addGroup("Test and measure:", append(simulate.Commands(), benchmark.Commands()...))
	return cli.Root(root, append(subcommands, newVersion())...)
}

func newVersion() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cli.Exactly(0),
		Run: func(cmd *cobra.Command, _ []string) {
			fmt.Fprint(cmd.OutOrStdout(), versionLine())
		},
	}
}

func versionLine() string {
	line := fmt.Sprintf("understudy %s %s %s/%s", cli.Version(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
	if commit := cli.Commit(); commit != "" {
		line += " commit " + commit
	}
	return line + "\n"
}
