package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/ring"
)

// peerPortOffset is how far the ports for nodes are above those for Redis clients.
const peerPortOffset = 100

// devFlags say what cluster to run on this machine.
type devFlags struct {
	nodes       int
	port        int
	data        string
	partitions  int
	replication int
	http        httpFlags
	settings    settings
	tls         nodeTLSFlags
	secret      secretFlags
	log         logFlags
}

func newDev() *cobra.Command {
	var f devFlags
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a whole cluster in one process on this machine",
		Long: `Dev runs several nodes in one process on the loopback interface, each with its own
data directory. The first answers Redis clients on --port, the next on the ports
after it; nodes and Go clients use the ports 100 above. Ctrl-C ends all of them, as does
closing the terminal, unless it was started with nohup; started again on the same directory
it finds its data.

With --tls-cert, --tls-key and --tls-ca all nodes use TLS with the same certificate,
which must name 127.0.0.1.`,
		Example: `  understudy dev
  understudy dev --nodes 5 --port 8000 --data-dir five-nodes`,
		Args: exactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return asServer(cmd, func(ctx context.Context, out, errs io.Writer) error {
				if !hasTerminal() {
					defer ignoreHangup()()
					return dev(ctx, f, out, errs)
				}
				ctx, stop := untilHangup(ctx)
				defer stop()
				return dev(ctx, f, out, errs)
			})
		},
	}
	flags := cmd.Flags()
	flags.IntVar(&f.nodes, "nodes", 3, "how many nodes")
	flags.IntVar(&f.port, "port", 7000, "port of the first node for Redis clients")
	flags.StringVar(&f.data, "data-dir", "understudy-data", "directory for the data of all nodes")
	setVariables(flags, "data-dir", "UNDERSTUDY_DATA", "UNDERSTUDY_DATA_DIR")
	f.http.add(flags, `address of the first node to tell by HTTP whether it is ready, and its metrics; or "off"`)
	addShapeFlags(flags, &f.partitions, &f.replication)
	f.settings.add(flags)
	f.tls.add(flags)
	f.secret.add(flags)
	f.log.add(flags, "error") // its nodes come up one by one, and warn of each other until they have
	return cmd
}

func (f devFlags) validate() error {
	if f.nodes < 1 || f.nodes > peerPortOffset {
		return fmt.Errorf("--nodes %d: choose 1 to %d", f.nodes, peerPortOffset)
	}
	if last := f.port + peerPortOffset + f.nodes - 1; f.port < 1 || last > 65535 {
		return fmt.Errorf("--port %d: the ports %d to %d must lie in 1..65535", f.port, f.port, last)
	}
	if _, err := disk.Peek(f.data); err == nil {
		return fmt.Errorf("%s is the data directory of a node: run it with 'understudy serve', or give dev another --data-dir", f.data)
	}
	err := checkReplication(f.replication, f.nodes)
	return errors.Join(err, f.http.validate(f.nodes), f.settings.validate())
}

// shape is the cluster of valid flags.
func (f devFlags) shape() shape {
	s := shape{name: "dev", partitions: f.partitions, replication: f.replication}
	for i := range f.nodes {
		s.members = append(s.members, ring.Member{
			ID:      ring.NodeID(i + 1),
			Redis:   loopback(f.port + i),
			Address: loopback(f.port + peerPortOffset + i),
		})
	}
	return s
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

func dev(ctx context.Context, f devFlags, out, errs io.Writer) (err error) {
	if err := f.validate(); err != nil {
		return usage(err)
	}
	log, err := f.log.logger(errs)
	if err != nil {
		return usage(err)
	}
	s := f.shape()
	if err := f.http.checkDistinct(s.members, f.nodes); err != nil {
		return usage(err)
	}
	warnings := log
	if !log.Enabled(ctx, slog.LevelWarn) { // the default level of dev would hide mistakes in security settings
		warnings, _ = logFlags{level: "warn", format: f.log.format}.logger(errs)
	}
	secured, err := loadSecurity(f.secret, f.settings.password, f.tls, s.members[0].Address, warnings)
	if err != nil {
		return usage(err)
	}
	serverConfig{listen: s.members[0].Address, redis: s.members[0].Redis, security: secured, log: warnings}.warnIfOpen()
	tuneCollector(log)
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var running sync.WaitGroup
	unstopped := make([]error, f.nodes)
	defer func() {
		running.Wait()
		err = cmp.Or(err, cmp.Or(unstopped...))
	}()
	var health []string
	for _, m := range s.members {
		life, end := context.WithCancelCause(ctx)
		server, failure := startServer(ctx, serverConfig{
			shape: s, settings: f.settings, self: m, dir: nodeDir(f.data, m.ID), dev: true,
			http: f.http.of(s.members, int(m.ID)-1), security: secured, log: log.With("node", m.ID),
			failed: end,
		})
		if failure != nil {
			end(failure)
		} else if server.health != "" {
			health = append(health, server.health)
		}
		running.Go(func() {
			<-life.Done()
			if cause := context.Cause(life); errors.Is(cause, node.ErrRemoved) {
				fmt.Fprintf(out, "node %d was removed from the cluster; the others go on\n", m.ID)
			} else {
				fail(fmt.Errorf("node %d: %w", m.ID, cause))
			}
			if failure == nil {
				unstopped[m.ID-1] = server.stopInTime()
			}
		})
		if ctx.Err() != nil || failure != nil && !errors.Is(failure, node.ErrRemoved) {
			<-ctx.Done()
			return ended(ctx) // perhaps because of a node that was started before
		}
	}
	printDev(out, f, s, health)
	<-ctx.Done()
	fmt.Fprintln(out, "\nshutting down")
	return ended(ctx)
}

// ended returns why a context that is done was ended, unless the user asked for it.
func ended(ctx context.Context) error {
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
		return cause
	}
	return nil
}

func printDev(out io.Writer, f devFlags, s shape, health []string) {
	fmt.Fprintf(out, "understudy %s: %d nodes, %d partitions of %d replicas, data in %s\n\n",
		version(), f.nodes, s.partitions, s.replicas(), f.data)
	for _, m := range s.members {
		fmt.Fprintf(out, "  node %d   redis-cli -p %d   understudy get KEY --addr %s\n",
			m.ID, f.port+int(m.ID)-1, m.Address)
	}
	if len(health) > 0 {
		fmt.Fprintf(out, "\nhealth and metrics: %s\n", strings.Join(health, " "))
	}
	if s.partitions > 1 {
		fmt.Fprint(out, "\nAs in Redis Cluster, the keys of one command need a common hash tag: MSET {u}a 1 {u}b 2.\n"+
			"A cluster created with --partitions 1 has no such rule.\n")
	}
	f.tls.explain(out)
	f.secret.explain(out)
	fmt.Fprintf(out, "\nCtrl-C ends it; the same command finds the data again.\n")
}
