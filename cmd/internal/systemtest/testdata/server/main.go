// Server is the understudy binary without the simulator and the benchmarks, so that it builds faster with a planted bug.
package main

import (
	"context"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/admin"
	"github.com/understudy-kv/understudy/cmd/internal/cli/migrate"
	"github.com/understudy-kv/understudy/cmd/internal/cli/serve"
)

func main() {
	ctx, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	root := cli.Root(&cobra.Command{Use: "understudy"}, slices.Concat(serve.Commands(), admin.Commands(), migrate.Commands())...)
	os.Exit(cli.Run(ctx, root, os.Args[1:], os.Stdout, os.Stderr))
}
