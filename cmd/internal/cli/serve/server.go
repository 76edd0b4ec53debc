package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"net/http"
	_ "net/http/pprof" // for Process.Profiles
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/tuning"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/server"
	"github.com/understudy-kv/understudy/kv/server/metrics"
	"github.com/understudy-kv/understudy/kv/server/setup"
)

// serve runs one node until it fails or ctx ends.
func serve(ctx context.Context, f serveFlags, out, errs io.Writer) error {
	log, err := f.log.Logger(errs)
	if err != nil {
		return cli.Usage(err)
	}
	record, err := f.recall(log)
	if err != nil {
		return err
	}
	if f.zoneFile != "" {
		zone, err := os.ReadFile(f.zoneFile)
		if err != nil {
			return cli.Usage(fmt.Errorf("--zone-file: %w", err))
		}
		f.self.Zone = cmp.Or(f.self.Zone, strings.TrimSpace(string(zone)))
	}
	c, err := f.config()
	if err != nil {
		return cli.Usage(err)
	}
	c.Logger = log
	slog.SetDefault(c.Logger) // for packages that are not given one
	c.Process = newProcess(out, f.http)
	c.MemoryBudget = f.settings.memory.limitProcess(ctx, c.Process, log, func(description string) { log.Info(description) })
	c.Process.Unnamed, c.Process.OnOpen = f.given("cluster"), record
	c.Process.RecalledSentinelLogin = !f.given("sentinel-login")
	s, err := server.Start(ctx, c)
	if err == nil {
		defer context.AfterFunc(ctx, func() { _ = s.Shutdown(context.Background()) })() // Wait returns the error
		tuning.RelaxCollectorUntil(ctx, s.Ready)
		err = s.Wait()
	}
	if f.given("retired-exit-code") && isRetired(err, f.data) {
		return &cli.ExitError{Code: int(f.retiredExit), Cause: err}
	}
	return serverExit(err, errs)
}

// isRetired reports whether a node that has failed can never run on its data directory again.
func isRetired(err error, dir string) bool {
	return errors.Is(err, server.ErrRemoved) || (err != nil && node.CheckUsable(disk.Sealed(dir), 0) != nil)
}

// config returns the configuration that the flags describe. It passes on --cluster and --partitions only if they are
// given, because their defaults apply only with --members.
func (f serveFlags) config() (server.Config, error) {
	c := server.Config{
		DataDir: f.data, Addr: f.self.Address, RedisAddr: f.self.Redis, ListenAddr: f.listen, RedisListenAddr: f.redis,
		ReplicaAddr: f.self.Replica, ReplicaListenAddr: f.replica,
		StandaloneAddr: f.self.Standalone, StandaloneListenAddr: f.standalone,
		SentinelAddr: f.self.Sentinel, SentinelListenAddr: f.sentinel,
		HTTPAddr: f.http.value(), Metrics: metrics.New, Zone: f.self.Zone, Join: f.seeds, Replace: f.self.Replaces,
		ID: f.self.ID, ReplicationFactor: f.replication, MaxMemory: f.settings.memory.limit.bytes,
		PipelineOrder: f.settings.order, ClusterMode: f.settings.clusterMode, HoldLevel: f.holdLevel,
		Security: securityOf(f.secret, f.settings, f.tls), Tuning: f.settings.tuning(),
	}
	c.Security.AllowOpenPorts = f.allowOpen
	if f.given("cluster") {
		c.ClusterName = f.cluster
	}
	if f.given("partitions") {
		c.Partitions = f.partitions
	}
	members, err := cli.ParseMembers(f.members)
	for _, m := range members {
		c.Members = append(c.Members, server.Member{ID: m.ID, Addr: m.Address, RedisAddr: m.Redis})
		err = cmp.Or(err, checkPartitions(f.partitions))
	}
	return c, cmp.Or(err, f.settings.validate(), f.http.validate())
}

// newProcess prepares this process for running nodes, and returns its hooks.
func newProcess(out io.Writer, f httpFlags) *setup.Process {
	tuning.TuneCollector()
	return &setup.Process{
		Version: cli.Version(), Out: out, DefaultHTTP: !cli.Given(f.flag), OnShrunk: tuning.ReturnMemory, OnLongJob: tuning.RelaxCollector,
		Profiles: http.DefaultServeMux,
	}
}

// serverExit chooses the exit code for an error of package server.
func serverExit(err error, errs io.Writer) error {
	switch {
	case errors.Is(err, server.ErrPanic):
		fmt.Fprintln(errs, err)
		return &cli.ExitError{Code: exitPanic}
	case errors.Is(err, server.ErrInvalidConfig):
		return cli.Usage(err)
	case errors.Is(err, context.Canceled): // a signal ended the start
		return nil
	}
	return err
}

// exitPanic is the exit code of any Go program that panics.
const exitPanic = 2

func checkPartitions(n int) error {
	if n == 0 {
		return errors.New("--partitions 0: choose 1 or more")
	}
	return nil
}

// validate checks the sizes in MiB, and rejects zero durations, which [server.Tuning] would replace with defaults.
func (s settings) validate() error {
	switch {
	case s.heartbeat == 0:
		return errors.New("--heartbeat 0s: choose 1ms or more")
	case s.compare < 0:
		return fmt.Errorf("--compare-every %v is negative", s.compare)
	case s.election == 0:
		return errors.New("--election-timeout 0s: choose at least twice the --heartbeat")
	}
	return errors.Join(
		cli.CheckMiB("snapshot-every", s.snapshots, 1),
		cli.CheckMiB("snapshot-rate", s.rate, 0),
		cli.CheckMiB("journal-generation", s.generation, 1),
	)
}

func (s settings) tuning() server.Tuning {
	t := server.Tuning{
		IdleTimeout: s.idleTimeout, MaxClients: s.maxClients,
		Heartbeat: s.heartbeat, Leases: s.leases, CompactionBytes: s.generation * cli.MiB,
		// In these flags, zero means no drift, no limit and never instead of the default.
		ClockDrift: cmp.Or(s.drift, math.SmallestNonzeroFloat64), SnapshotRate: cmp.Or(s.rate*cli.MiB, -1),
		CompareInterval: cmp.Or(s.compare, -1),
	}
	if cli.Given(s.electionFlag) {
		t.ElectionTimeout = s.election
	}
	if cli.Given(s.snapshotsFlag) {
		t.SnapshotBytes = s.snapshots * cli.MiB
	}
	return t
}

const noHTTP = "off"

// httpFlags set the address at which a node serves health checks and metrics. The zero value turns HTTP off.
type httpFlags struct {
	address string
	flag    *pflag.Flag
}

func (f *httpFlags) add(flags *pflag.FlagSet, usage string) {
	flags.StringVar(&f.address, "http", net.JoinHostPort("127.0.0.1", setup.HTTPPort), usage)
	f.flag = flags.Lookup("http")
}

func (f httpFlags) validate() error {
	if f.address == noHTTP || f.flag == nil {
		return nil
	}
	if err := setup.CheckAddress(f.address, setup.HTTPPort); err != nil {
		return fmt.Errorf("--http: %w; or %q", err, noHTTP)
	}
	return nil
}

// value returns the address, or "" for none.
func (f httpFlags) value() string {
	if f.address == noHTTP {
		return ""
	}
	return f.address
}
