// This program is "understudy bench" with the clients go-redis and rueidis, and three nodes of etcd. It has its own module, which
// keeps them out of the understudy binary and pins the etcd server. "make bench-etcd" and "make bench-mirrors" build and run it.
package main

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/bench"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/benchmark"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := cli.Run(ctx, newCommand(), os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

func newCommand() *cobra.Command {
	cmd, throughput := benchmark.NewThroughput(&bench.Library{Name: "go-redis", Connect: connectGoRedis})
	cmd.Use = "bench-etcd"
	cmd.Example = "  bin/bench-etcd --program bin/understudy --etcd bin/etcd --client go-redis,go"
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	addEtcd(cmd, &throughput.Options, &throughput.StartRival)

	subcommand, mirrors := benchmark.NewMirrors()
	subcommand.Example = "  bin/bench-etcd mirrors --program bin/understudy --etcd bin/etcd"
	mirrors.Cache = &bench.Library{Name: "rueidis", Connect: connectRueidis}
	addEtcd(subcommand, &mirrors.Options, &mirrors.StartRival)
	cmd.AddCommand(subcommand)
	return cmd
}

// addEtcd adds the flag --etcd, which sets startRival.
func addEtcd(cmd *cobra.Command, options *bench.Options, startRival *func(context.Context, *bench.Rival) error) {
	etcd := cmd.Flags().String("etcd", "", "etcd `binary` to start three nodes of and compare with")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		switch {
		case options.Program == "":
			return cli.Usage(errors.New("--program is missing: give the path of the understudy binary"))
		case *etcd != "" && cmd.Flags().Changed("tls-ca"):
			return cli.Usage(errors.New("--etcd does not support TLS"))
		case *etcd != "":
			*startRival = func(ctx context.Context, r *bench.Rival) error { return startEtcd(ctx, *etcd, r) }
		}
		return nil
	}
}
