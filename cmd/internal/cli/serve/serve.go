// Package serve implements the subcommands that create and run nodes: dev, init and serve. They turn flags into the
// configuration of package server.
package serve

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

// Commands returns the subcommands of this package.
func Commands() []*cobra.Command {
	return []*cobra.Command{newDev(), newInit(), newServe()}
}

// serveFlags are the flags of serve.
type serveFlags struct {
	memberFlags
	members     []string
	zoneFile    string
	listen      string
	redis       string
	replica     string
	standalone  string
	sentinel    string
	partitions  int
	replication int
	http        httpFlags
	settings    settings
	tls         nodeTLSFlags
	secret      cli.SecretFlags
	log         cli.LogFlags
	retiredExit uint8
	holdLevel   bool
	allowOpen   bool
	given       func(flag string) bool
}

func newServe() *cobra.Command {
	var f serveFlags
	cmd := &cobra.Command{
		Use:   "serve --data-dir DIR [--join ADDRESSES --advertise ADDRESS]",
		Short: "Run one node of a cluster",
		Long: `Run one node of a cluster. A node with an empty data directory joins the cluster at --join.
If no cluster exists yet, it waits until you run 'understudy init' on one machine.

A node that listens beyond loopback needs --secret-file, certificates or --allow-open-ports.

The node remembers its advertised addresses, its zone, its memory limit, and the paths of
its secret, password and TLS files. SIGINT or SIGTERM shuts it down gracefully.
docs/reference/configuration.md has the details.`,
		Example: `  # Join a cluster, with a port that looks like a single Redis server:
  understudy serve --data-dir data --join 10.0.0.1:7100 --secret-file secret \
    --advertise 10.0.0.2:7100 --advertise-standalone 10.0.0.2:6379

  # Start that node again, now also as a Sentinel:
  understudy serve --data-dir data --advertise-sentinel 10.0.0.2:26379`,
		Args: cli.Exactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return asServer(cmd, func(ctx context.Context, out, errs io.Writer) error {
				defer ignoreHangup()() // from a closed terminal, or from log rotation
				return serve(ctx, f, out, errs)
			})
		},
	}
	f.add(cmd.Flags())
	cli.GroupFlags(cmd, serveGroups)
	return cmd
}

var serveGroups = []cli.FlagGroup{
	{Title: "The node and its cluster", Names: "data-dir advertise join cluster zone zone-file replace"},
	{Title: "Ports for clients",
		Names: "advertise-standalone advertise-sentinel advertise-redis advertise-replica cluster-mode http max-clients idle-timeout"},
	{Title: "Listen addresses (default: as advertised; all interfaces for a host name)",
		Names: "listen listen-standalone listen-sentinel listen-redis listen-replica"},
	{Title: "Memory", Names: "memory-budget max-memory"},
	{Title: "Security",
		Names: "secret-file secret-strict secret-optional password-file sentinel-login tls-cert tls-key tls-ca tls-auth-clients allow-open-ports"},
	{Title: "Creating a cluster without init", Names: "members node partitions replication-factor"},
	{Title: "Tuning", Names: "election-timeout heartbeat leases clock-drift pipeline-order snapshot-every snapshot-rate journal-generation compare-every"},
	{Title: "Logs, upgrades and service managers", Names: "log-level log-format hold-level retired-exit-code"},
}

func (f *serveFlags) add(flags *pflag.FlagSet) {
	f.given = flags.Changed
	f.memberFlags.add(flags)
	flags.StringVar(&f.zoneFile, "zone-file", "", "file from which to read the zone, if --zone is not set")
	flags.Uint64Var(&f.self.Replaces, "replace", 0, "ID of the member that this node replaces when it joins; that member is removed")
	flags.Uint64Var(&f.self.ID, "node", 0, "ID of this node in --members")
	flags.Var(cli.List(&f.members), "members", "comma-separated initial members of a new cluster, each ID=ADDRESS/REDIS")
	flags.StringVar(&f.listen, "listen", "", "listen address for nodes and Go clients")
	flags.StringVar(&f.redis, "listen-redis", "", "listen address for Redis clients")
	flags.StringVar(&f.self.Replica, "advertise-replica", "", `host:port at which Redis clients read from any replica, or "off" `+
		"(default: the previous value, or off)")
	flags.StringVar(&f.replica, "listen-replica", "", "listen address for replica reads")
	flags.StringVar(&f.self.Standalone, "advertise-standalone", "", `host:port for clients that expect a single Redis server, or "off" `+
		"(default: the previous value, or off)")
	flags.StringVar(&f.standalone, "listen-standalone", "", "listen address of the standalone port")
	flags.StringVar(&f.self.Sentinel, "advertise-sentinel", "", `host:port for Sentinel clients, usually with port 26379, or "off" `+
		"(default: the previous value, or off)")
	flags.StringVar(&f.sentinel, "listen-sentinel", "", "listen address of the Sentinel port")
	f.http.add(flags, `listen address for the status page, health checks and metrics, or "off"`)
	flags.IntVar(&f.partitions, "partitions", cli.MembersPartitions, "number of partitions that --members creates; keep this value when "+
		"'understudy partitions' changes the count")
	addReplicationFlag(flags, &f.replication)
	f.settings.add(flags)
	f.tls.add(flags)
	f.secret.Add(flags)
	flags.BoolVar(&f.allowOpen, "allow-open-ports", false, "start even if other machines can read and change all data without "+
		"credentials; remembered until the node is protected")
	f.log.Add(flags, "info")
	flags.BoolVar(&f.holdLevel, "hold-level", false, "keep the cluster's feature level until 'understudy upgrade --finish', so that "+
		"all nodes can still be downgraded")
	flags.Uint8Var(&f.retiredExit, "retired-exit-code", cli.ExitFailure, "exit code of a node that was removed or whose data is an outdated "+
		"copy, so that a service manager can stop restarting it")
}

// memberFlags are the flags that init and serve share, so that both can run with the same environment.
type memberFlags struct {
	data    string
	cluster string
	seeds   []string
	self    ring.Member
}

func (f *memberFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.data, "data-dir", "", "directory that holds this node's data")
	flags.StringVar(&f.cluster, "cluster", "understudy", "cluster name; if set, the node joins only a cluster with this name")
	flags.Var(cli.List(&f.seeds), "join", "comma-separated host:port addresses of other nodes; a host name expands to all its DNS records")
	flags.StringVar(&f.self.Address, "advertise", "", "host:port at which nodes and Go clients reach this node (default: the previous value)")
	flags.StringVar(&f.self.Redis, "advertise-redis", "", "host:port at which Redis clients reach this node (default: the previous value, "+
		"or port 7000 on the advertised host)")
	flags.StringVar(&f.self.Zone, "zone", "", "failure domain of this node, such as a rack; replicas are spread across zones (default: the "+
		"previous value)")
}

// partitionsUsage describes --partitions of init and dev.
const partitionsUsage = "number of partitions in a new cluster (default: 1, and more once there are more nodes than replicas)"

// addReplicationFlag adds the flag that dev and serve have in common.
func addReplicationFlag(flags *pflag.FlagSet, replication *int) {
	flags.IntVar(replication, "replication-factor", 0,
		fmt.Sprintf("number of replicas of each partition in a new cluster (default %d, or the number of nodes if that is smaller)", directory.DefaultReplicas))
}
