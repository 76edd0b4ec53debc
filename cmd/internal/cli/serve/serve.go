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
	given       func(flag string) bool
}

func newServe() *cobra.Command {
	var f serveFlags
	cmd := &cobra.Command{
		Use:   "serve --data-dir DIR [--join ADDRESSES --advertise ADDRESS]",
		Short: "Run one node of a cluster",
		Long: `Run one node of a cluster.

A node with an empty data directory joins the cluster at --join and receives its share of
the data. If no cluster exists yet, the node waits until you run 'understudy init' on one
machine.

The node remembers its advertised addresses, its zone, its memory limit, and the paths of
its secret, password and TLS files. It refuses to start if such a file is missing. To drop
a file or the limit, set its flag to "off". All other flags apply to one start, and --join
helps the node find members whose addresses have changed.

The node stays within its memory budget. A new data directory limits its keys and values
to about half of the budget, and follows the budget at later starts. See --memory-budget
and --max-memory.

A new node that advertises the address of a member that is down replaces that member. To
replace a member from a different address, use --replace.

You can also create a cluster without init. Give every node the same --cluster, --members,
--partitions, --replication-factor and --election-timeout, and its own --node. Each member
is written as ID=ADDRESS/REDIS: its ID, the host:port for nodes and Go clients, and the
host:port for Redis clients.

With --advertise-standalone, the node opens a port that looks like a single Redis server.
Use it for applications that do not expect a cluster. The secret, the password, the users
and TLS protect it as they do the Redis port.

With --advertise-sentinel, the node opens a port that answers as a Redis Sentinel, usually
26379. It serves no data, and sends clients to a standalone port, so the node needs one
too. If your applications have no password for their Sentinels, add --sentinel-login
optional. A start without any of the Sentinel flags keeps the address and that option.

With --advertise-replica, the node opens another port for Redis clients. Reads at that
port are answered by any replica, even without a leader. A connection reads its own writes
and never goes back in time, but may miss recent writes of others. The port is protected
like the Redis port.

With --secret-file, nodes, Go clients and subcommands must prove that they know the shared
secret, and Redis clients use it as their password. Create a secret with
'openssl rand -hex 32'. Changes to the file take effect without a restart. The secret does
not encrypt traffic.

With --tls-cert, --tls-key and --tls-ca, all connections use TLS. A node's certificate
must cover its advertised host and any name used for it in --join. Nodes and Go clients
always present certificates. Redis clients do too, unless you change --tls-auth-clients.

SIGINT or SIGTERM shuts the node down gracefully: it gives load balancers notice, transfers
leadership, answers waiting clients and exits within a few seconds. A second signal exits
immediately. No data is lost either way, but failover is slower. The node ignores SIGHUP and a
closed standard output.`,
		Example: `  understudy serve --data-dir data --advertise 10.0.0.2:7100 --join 10.0.0.1:7100
  understudy serve --data-dir data --advertise 10.0.0.9:7100 --join 10.0.0.1:7100 --replace 2

  M=1=10.0.0.1:7100/10.0.0.1:7000,2=10.0.0.2:7100/10.0.0.2:7000,3=10.0.0.3:7100/10.0.0.3:7000
  understudy serve --node 1 --members $M --data-dir data`,
		Args: cli.Exactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return asServer(cmd, func(ctx context.Context, out, errs io.Writer) error {
				defer ignoreHangup()() // from a closed terminal, or from log rotation
				return serve(ctx, f, out, errs)
			})
		},
	}
	f.add(cmd.Flags())
	return cmd
}

func (f *serveFlags) add(flags *pflag.FlagSet) {
	f.given = flags.Changed
	f.memberFlags.add(flags)
	flags.Uint64Var(&f.self.Replaces, "replace", 0, "ID of the member that this node replaces when it joins; that member is removed")
	flags.Uint64Var(&f.self.ID, "node", 0, "ID of this node in --members")
	flags.Var(cli.List(&f.members), "members", "comma-separated initial members of a new cluster, each ID=ADDRESS/REDIS")
	flags.StringVar(&f.listen, "listen", "", "listen address for nodes and Go clients (default: the advertised address, or all interfaces "+
		"if it is a host name)")
	flags.StringVar(&f.redis, "listen-redis", "", "listen address for Redis clients (default: the advertised Redis address, or all "+
		"interfaces if it is a host name)")
	flags.StringVar(&f.self.Replica, "advertise-replica", "", `host:port at which Redis clients read from any replica, or "off" `+
		"(default: the previous value, or off)")
	flags.StringVar(&f.replica, "listen-replica", "", "listen address for replica reads (default: the advertised replica address, or "+
		"all interfaces if it is a host name)")
	flags.StringVar(&f.self.Standalone, "advertise-standalone", "", `host:port for clients that expect a single Redis server, or "off" `+
		"(default: the previous value, or off)")
	flags.StringVar(&f.standalone, "listen-standalone", "", "listen address of the standalone port (default: its advertised address, or "+
		"all interfaces if that is a host name)")
	flags.StringVar(&f.self.Sentinel, "advertise-sentinel", "", `host:port for Sentinel clients, usually with port 26379, or "off" `+
		"(default: the previous value, or off)")
	flags.StringVar(&f.sentinel, "listen-sentinel", "", "listen address of the Sentinel port (default: its advertised address, or "+
		"all interfaces if that is a host name)")
	f.http.add(flags, `listen address for the status page, health checks and metrics, or "off"`)
	flags.IntVar(&f.partitions, "partitions", cli.MembersPartitions, "number of partitions that --members creates; keep this value when "+
		"'understudy partitions' changes the count")
	addReplicationFlag(flags, &f.replication)
	f.settings.add(flags)
	f.tls.add(flags)
	f.secret.Add(flags)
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
