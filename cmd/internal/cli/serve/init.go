package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/server"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/ring"
)

// initFlags are the flags of init.
type initFlags struct {
	memberFlags
	partitions int
	settings   ring.Settings
	expect     int
	timeout    time.Duration
	tls        cli.TLSFlags
	secret     cli.SecretFlags
}

func newInit() *cobra.Command {
	var f initFlags
	cmd := &cobra.Command{
		Use:   "init --data-dir DIR",
		Short: "Create a new cluster (run once, on one machine)",
		Long: `Create a new cluster by initializing an empty data directory as node 1. Run this command
once, on one machine, either before 'understudy serve' or while serve is waiting on the
same directory. All other nodes join with 'understudy serve --join'. The command reads the
same environment variables as serve. If root runs it, the new files belong to the owner of
the data directory.

Without --partitions, the cluster starts with one partition. It grows by itself when it has
more nodes than replicas, so that every node takes a share of the data. See
'understudy partitions --help'.

With --join, init first checks that no cluster exists: --expect processes must respond at
those addresses, and all of them must be waiting for a cluster. Set --expect to the total
number of machines, because a machine that does not respond may already hold a cluster. If
two such commands run at the same time, one of them fails.`,
		Example: `  understudy init --data-dir /var/lib/understudy
  understudy init --data-dir /var/lib/understudy --join nodes.example.com:7100 --expect 3`,
		Args: cli.Exactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.validate(cmd.Flags().Changed); err != nil {
				return cli.Usage(err)
			}
			return f.run(cmd.Context(), cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	f.memberFlags.add(flags)
	flags.IntVar(&f.partitions, "partitions", 0, partitionsUsage)
	flags.IntVar(&f.settings.Replicas, "replication-factor", directory.DefaultReplicas, "number of replicas of each partition, once there "+
		"are enough nodes")
	flags.DurationVar(&f.settings.Grace, "grace", directory.DefaultGrace, "time that a node may be down before its replicas are rebuilt on "+
		"other nodes")
	flags.DurationVar(&f.settings.ElectionTimeout, "election-timeout", defaults().election, electionUsage)
	flags.IntVar(&f.expect, "expect", 0, "number of waiting serve processes that must respond at the --join addresses")
	flags.DurationVar(&f.timeout, "timeout", 30*time.Second, "maximum time to wait for those processes")
	f.tls.Add(flags, "for contacting the --join addresses")
	f.secret.Add(flags)
	return cmd
}

// validate rejects zero values, which [server.Init] would silently replace with defaults.
func (f initFlags) validate(given func(flag string) bool) error {
	switch {
	case len(f.seeds) > 0 && !given("expect"):
		return errors.New("--expect is missing: specify how many serve processes are waiting at the --join addresses, or 0 if none has " +
			"ever been started")
	case f.timeout == 0:
		return errors.New("--timeout must be greater than 0")
	case f.settings.Grace == 0:
		return fmt.Errorf("--grace 0s: choose %v or more", directory.MinGrace)
	case f.settings.ElectionTimeout == 0:
		return errors.New("--election-timeout 0s: choose at least twice the --heartbeat of the nodes")
	case given("partitions"):
		return checkPartitions(f.partitions)
	}
	return nil
}

func (f initFlags) run(ctx context.Context, out io.Writer) error {
	err := server.Init(ctx, server.InitConfig{
		DataDir: f.data, ClusterName: f.cluster, Partitions: f.partitions, ReplicationFactor: f.settings.Replicas,
		GracePeriod: f.settings.Grace, ElectionTimeout: f.settings.ElectionTimeout,
		Addr: f.self.Address, RedisAddr: f.self.Redis, Zone: f.self.Zone, Join: f.seeds, Expect: f.expect, Timeout: f.timeout,
		Security: securityOf(f.secret, settings{}, nodeTLSFlags{TLSFlags: f.tls}), Process: &setup.Process{Out: out, Unnamed: true},
	})
	if errors.Is(err, server.ErrInvalidConfig) {
		return cli.Usage(err)
	} else if err != nil {
		return err
	}
	if err := giveToOwner(f.data); err != nil {
		fmt.Fprintf(out, "warning: the new files belong to root, and not to the owner of %s: %v\n", f.data, err)
	}
	if replicas := cmp.Or(f.settings.Replicas, directory.DefaultReplicas); replicas > 1 {
		fmt.Fprintf(out, "each partition has one replica now, and up to %d as nodes join\n", replicas)
		if f.expect < replicas {
			fmt.Fprintln(out, "'understudy status --check' fails until then; to stay with fewer nodes, run 'understudy settings --replication-factor N'")
		}
	}
	if f.expect == 0 {
		fmt.Fprintf(out, "run 'understudy serve' on this directory, and 'understudy serve --join %s' on other machines\n", cmp.Or(f.self.Address, "ADDRESS"))
	}
	return nil
}

// SecurityOf returns the credentials of a client, for [server.Init].
func SecurityOf(f cli.ClientFlags) server.Security {
	return securityOf(f.Secret, settings{}, nodeTLSFlags{TLSFlags: f.TLS})
}

// giveToOwner hands the files that root has created in dir to the owner of dir. Otherwise "sudo understudy init" would
// leave a service that runs as that owner unable to read its data.
func giveToOwner(dir string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	root, err := os.OpenRoot(dir) // the owner must not be able to redirect root with a symbolic link
	if err != nil {
		return err
	}
	defer root.Close()
	info, err := root.Stat(".")
	if err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	if owner.Uid == 0 {
		return nil
	}
	return fs.WalkDir(root.FS(), ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || path == ".":
			return err
		case !disk.OfVolume(path):
			return root.Lchown(path, int(owner.Uid), int(owner.Gid))
		case entry.IsDir():
			return fs.SkipDir
		}
		return nil
	})
}
