package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/ring"
)

// initPartitions is the default number of partitions of a cluster that init founds. More cost CPU for each
// write, with fewer a node that joins moves more than its share: docs/benchmarks.md has both.
const initPartitions = 64

// initFlags say what cluster to found.
type initFlags struct {
	memberFlags
	partitions int
	settings   ring.Settings
	expect     int
	timeout    time.Duration
	tls        tlsFlags
	secret     secretFlags
}

func newInit() *cobra.Command {
	var f initFlags
	cmd := &cobra.Command{
		Use:   "init --data-dir DIR",
		Short: "Found a new cluster, once, on one machine",
		Long: `Init makes an empty data directory that of node 1 of a new cluster. Run it once, on one
machine, before 'understudy serve' or while that waits on the same directory. All other
nodes join. It reads the same environment variables as serve.

With --join it makes sure that there is no cluster yet: --expect processes must answer at
these addresses, and all must be waiting. Of two such inits at the same time one is
refused. Expect all machines: one that does not answer may hold the data of a cluster.`,
		Example: `  understudy init --data-dir /var/lib/understudy
  understudy init --data-dir /var/lib/understudy --join nodes.example.com:7100 --expect 3`,
		Args: exactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.validate(cmd.Flags().Changed("expect")); err != nil {
				return usage(err)
			}
			return f.found(cmd.Context(), cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	f.memberFlags.add(flags)
	flags.IntVar(&f.partitions, "partitions", initPartitions, partitionsUsage)
	flags.IntVar(&f.settings.Replicas, "replication-factor", directory.DefaultReplicas, "how many nodes hold each partition, once there are as many")
	flags.DurationVar(&f.settings.Grace, "grace", directory.DefaultGrace, "how long a node may be down before its replicas are made anew on others")
	flags.DurationVar(&f.settings.ElectionTimeout, "election-timeout", defaults().election, electionUsage)
	flags.IntVar(&f.expect, "expect", 0, "how many waiting serve processes must answer at the addresses of --join")
	flags.DurationVar(&f.timeout, "timeout", 30*time.Second, "how long to wait for these processes")
	f.tls.add(flags, "to ask them")
	f.secret.add(flags)
	return cmd
}

func (f initFlags) validate(expects bool) error {
	switch {
	case len(f.seeds) > 0 && !expects:
		return errors.New("--expect is missing: say how many serve processes wait at the addresses of --join, " +
			"or 0 if none was ever started")
	case f.expect < 0:
		return fmt.Errorf("--expect %d: choose 0 or more", f.expect)
	case f.expect > 0 && len(f.seeds) == 0:
		return errors.New("--join is missing: say where the processes of --expect are")
	case f.timeout <= 0:
		return errors.New("--timeout must be above 0")
	case f.settings.Replicas < 0:
		return fmt.Errorf("--replication-factor %d: choose 1 or more", f.settings.Replicas)
	case f.settings.Grace < directory.MinGrace:
		return fmt.Errorf("--grace %v: choose %v or more", f.settings.Grace, directory.MinGrace)
	case f.settings.ElectionTimeout < 2*minHeartbeat:
		return fmt.Errorf("--election-timeout %v: choose at least twice the --heartbeat of the nodes", f.settings.ElectionTimeout)
	}
	return f.memberFlags.validate()
}

func (f initFlags) found(ctx context.Context, out io.Writer) error {
	f.self.ID = 1
	m, err := directory.FirstMap(max(rand.Uint64(), 1), f.cluster, []ring.Member{f.self}, f.partitions, f.settings)
	secured, unusable := clientCredentials(f.secret, f.tls, nil)
	if err := cmp.Or(err, unusable); err != nil {
		return usage(err)
	}
	if id, err := disk.Peek(f.data); err == nil {
		return fmt.Errorf("data directory %s belongs to node %d of a cluster already: a cluster is founded once. "+
			"Run the node with 'understudy serve'", f.data, id.Node)
	}
	err = disk.Create(disk.OS{}, f.data, func(files *disk.Files) (disk.Identity, error) {
		if err := f.reserveSeeds(ctx, secured, m.Cluster); err != nil {
			return disk.Identity{}, fmt.Errorf("no cluster was founded: %w", err)
		}
		return disk.Identity{Cluster: m.Cluster, Node: 1}, node.SaveMap(files, m)
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "founded the cluster %q (%016x) with %d partitions; %s is node 1\n", m.Name, m.Cluster, m.Partitions(), f.data)
	if m.Settings.Replicas > 1 {
		fmt.Fprintf(out, "each partition has one replica, and gets up to %d as nodes join\n", m.Settings.Replicas)
	}
	if f.expect == 0 {
		fmt.Fprintf(out, "run 'understudy serve' on this directory, and 'understudy serve --join %s' on other machines\n", cmp.Or(f.self.Address, "ADDRESS"))
	}
	return nil
}

// reserveSeeds reserves all waiting processes for the new cluster. Each init takes them in the same
// order, so that one of two rivals gets all, and not each a part.
func (f initFlags) reserveSeeds(ctx context.Context, secured tcp.Credentials, cluster uint64) error {
	waiting, err := f.awaitSeeds(ctx, secured)
	if err != nil {
		return err
	}
	for _, process := range slices.Sorted(maps.Keys(waiting)) {
		if err := secured.Reserve(ctx, waiting[process], cluster); errors.Is(err, tcp.ErrReserved) {
			return fmt.Errorf("another init came first: %w. Only if that one has failed, try again in %v", err, tcp.ReservationTime)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// awaitSeeds returns the waiting processes once there are as many as expected.
func (f initFlags) awaitSeeds(ctx context.Context, secured tcp.Credentials) (map[uint32]string, error) {
	for end := time.Now().Add(f.timeout); ; sleep(ctx, seedPause) {
		found := probeSeeds(ctx, f.seeds, secured)
		refusing := slices.IndexFunc(found.failed, func(a tcp.Answer) bool { return errors.As(a.Err, new(*tcp.Refusal)) })
		switch {
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case len(found.nodes) > 0:
			return nil, fmt.Errorf("there is one already, whose node %v answers at %s. 'understudy serve --join' joins it",
				found.nodes[0].Node, found.nodes[0].Address)
		case refusing >= 0:
			return nil, found.failed[refusing].Err
		case len(found.waiting) >= f.expect:
			return found.waiting, nil
		case time.Now().After(end):
			return nil, fmt.Errorf("only %d of the %d expected processes answer, and another one may hold a cluster. "+
				"Start 'understudy serve' on all machines (%v)", len(found.waiting), f.expect, found)
		}
	}
}
