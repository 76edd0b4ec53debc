package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/archive"
)

// Archive measures what "understudy archive follow" costs, and "understudy archive restore" against a node's restart.
type Archive struct {
	Options
	Rate     int // writes per second in the steady load
	Rounds   int
	Duration time.Duration // how long each round runs without the archive, and again with it
	Writes   int           // in the shorter of the two logs that are replayed
}

// An ArchiveReport is the JSON form of the result.
type ArchiveReport struct {
	// The CPU time per write of the busiest node, in each round.
	Without []float64 `json:"microsecondsPerWrite"`
	With    []float64 `json:"microsecondsPerWriteWithArchive"`
	// The highest values in any round.
	LagSeconds  float64 `json:"lagSeconds"`
	FollowerMiB float64 `json:"followerPeakMiB"`

	Replays []ArchiveReplay `json:"replays"`
}

// An ArchiveReplay compares two ways to replay one log.
type ArchiveReplay struct {
	Writes     int     `json:"writes"`
	Restart    float64 `json:"restartSeconds"`
	Restore    float64 `json:"restoreSeconds"`
	RestoreMiB float64 `json:"restorePeakMiB"`
}

const (
	archiveKeys        = 20_000
	archiveValueBytes  = 100
	archiveConnections = 20
)

// Measure runs the benchmark and prints its report to out.
func (f *Archive) Measure(ctx context.Context, out, progress io.Writer) error {
	ctx, cancel := context.WithCancel(ctx) // closes all connections, and ends the followers
	defer cancel()
	var report ArchiveReport
	err := f.withCluster(ctx, f.Options, 3, nil, func(c *processes.Cluster, dir string) error {
		for round := range f.Rounds {
			fmt.Fprintf(progress, "round %d of %d\n", round+1, f.Rounds)
			if err := f.round(ctx, c, filepath.Join(dir, fmt.Sprint("archive-", round)), &report); err != nil {
				return err
			}
		}
		return nil
	})
	for _, writes := range []int{f.Writes, 10 * f.Writes} {
		if err == nil {
			fmt.Fprintf(progress, "replaying %d writes\n", writes)
			report.Replays = append(report.Replays, ArchiveReplay{Writes: writes})
			err = f.replay(ctx, &report.Replays[len(report.Replays)-1])
		}
	}
	if err != nil {
		return err
	}
	if f.JSON {
		return json.NewEncoder(out).Encode(report)
	}
	f.print(out, report)
	return nil
}

func (f *Archive) print(out io.Writer, r ArchiveReport) {
	var ratios []float64
	for i := range r.With {
		ratios = append(ratios, r.With[i]/r.Without[i])
	}
	slices.Sort(ratios)
	fmt.Fprintf(out, "%d SET per second on three nodes with %d partitions, in %d rounds\n", f.Rate, f.Partitions, f.Rounds)
	fmt.Fprintf(out, "  CPU per write of the busiest node  %.2f times that without an archive (%.2f-%.2f)\n",
		ratios[len(ratios)/2], ratios[0], ratios[len(ratios)-1])
	fmt.Fprintf(out, "  highest lag of the archive         %.1f s\n", r.LagSeconds)
	fmt.Fprintf(out, "  peak memory of the follower        %s MiB\n", figure("%.0f", r.FollowerMiB))
	fmt.Fprintln(out, "Replay of one partition's log")
	for _, replay := range r.Replays {
		fmt.Fprintf(out, "  %10d writes: restore %.2f s and %s MiB, node restart %.2f s, ratio %.2f\n",
			replay.Writes, replay.Restore, figure("%.0f", replay.RestoreMiB), replay.Restart, replay.Restore/replay.Restart)
	}
}

// withCluster calls do with a new cluster, and a directory that is removed afterwards.
func (f *Archive) withCluster(ctx context.Context, o Options, nodes int, serve []string, do func(*processes.Cluster, string) error) error {
	dir, err := tempDirIn(f.Data)
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	o.Data = dir
	cluster, err := o.start(ctx, nodes, serve...)
	if err != nil {
		return err
	}
	defer cluster.Stop()
	if err := awaitLeaders(ctx, cluster); err != nil {
		return err
	}
	return do(cluster, dir)
}

func (f *Archive) round(ctx context.Context, c *processes.Cluster, dir string, r *ArchiveReport) error {
	without, err := f.costOfWrites(ctx, c)
	if err != nil {
		return err
	}
	follower, err := startFollower(ctx, c, dir)
	if err != nil {
		return err
	}
	defer follower.Stop()
	sampling, stop := context.WithCancel(ctx)
	var sampler sync.WaitGroup
	sampler.Go(func() {
		const interval = 730 * time.Millisecond // unrelated to the interval of checkpoints
		for sleep(sampling, interval); sampling.Err() == nil; sleep(sampling, interval) {
			now := time.Now()
			r.LagSeconds = max(r.LagSeconds, now.Sub(archivedUntil(dir)).Seconds())
		}
	})
	with, err := f.costOfWrites(ctx, c)
	stop()
	sampler.Wait()
	r.Without, r.With = append(r.Without, without), append(r.With, with)
	r.FollowerMiB = max(r.FollowerMiB, float64(follower.ProcStatus(0, "VmHWM:"))/mib)
	return err
}

// costOfWrites runs the steady load, and returns the microseconds per write of the busiest node.
func (f *Archive) costOfWrites(ctx context.Context, c *processes.Cluster) (float64, error) {
	const pause = 5 * time.Millisecond
	pipeline := max(f.Rate*int(pause)/int(time.Second)/archiveConnections, 1)
	interval := time.Duration(pipeline*archiveConnections) * time.Second / time.Duration(f.Rate)
	var before []time.Duration
	for i := range c.Commands {
		before = append(before, c.CPUOf(i))
	}
	pipelines := max(int(f.Duration/interval), 1)
	if err := writePipelines(ctx, c, pipelines, pipeline, interval); err != nil {
		return 0, err
	}
	var busiest time.Duration
	for i := range c.Commands {
		busiest = max(busiest, c.CPUOf(i)-before[i])
	}
	if busiest == 0 {
		return 0, errors.New("this system does not report the CPU time of the nodes")
	}
	return float64(busiest.Microseconds()) / float64(pipelines*pipeline*archiveConnections), nil
}

// writePipelines sends pipelines of SET on each connection, one per interval.
func writePipelines(ctx context.Context, c *processes.Cluster, pipelines, length int, interval time.Duration) error {
	ctx, stop := context.WithCancel(ctx) // closes the connections
	defer stop()
	failures, value, began := make([]error, archiveConnections), randomValue(archiveValueBytes), time.Now()
	var clients sync.WaitGroup
	for i := range archiveConnections {
		clients.Go(func() {
			conn, err := processes.DialAs(ctx, c.Redis[i%len(c.Redis)], nil, nil)
			var commands []byte
			for n := 0; err == nil && n < pipelines; n++ {
				sleep(ctx, time.Until(began.Add(time.Duration(n)*interval+time.Duration(i)*interval/archiveConnections)))
				commands = commands[:0]
				for j := range length {
					commands = processes.AppendCommand(commands, []byte("SET"), keyNumber(((n*length+j)*archiveConnections+i)%archiveKeys), value)
				}
				err = conn.Do(commands, length)
			}
			failures[i] = err
		})
	}
	clients.Wait()
	return cmp.Or(failures...)
}

// startFollower returns the follower's process once its first base is complete.
func startFollower(ctx context.Context, c *processes.Cluster, dir string) (*processes.Cluster, error) {
	cmd := exec.CommandContext(ctx, c.Program, "archive", "follow", dir, "--addr", c.PeerAddress(0), "--log-level", "warn")
	cmd.Stderr, cmd.Env = os.Stderr, processes.WithoutCredentials(os.Environ())
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	follower := &processes.Cluster{Commands: []*exec.Cmd{cmd}}
	if err := awaitArchive(ctx, dir, began); err != nil {
		follower.Stop()
		return nil, err
	}
	return follower, nil
}

// archivedUntil returns the zero time if nothing can be restored.
func archivedUntil(dir string) time.Time {
	a, err := archive.Open(archive.Directory(dir))
	if err != nil {
		return time.Time{}
	}
	latest, err := a.Latest()
	if err != nil {
		return time.Time{}
	}
	return archive.TimeOf(latest)
}

func awaitArchive(ctx context.Context, dir string, until time.Time) error {
	const timeout = time.Minute
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("the archive has not caught up within %v", timeout))
	defer cancel()
	for ctx.Err() == nil && archivedUntil(dir).Before(until) {
		sleep(ctx, 200*time.Millisecond)
	}
	return context.Cause(ctx)
}

// replay fills a single node that takes no snapshot, so that its restart replays the same log as the restore.
func (f *Archive) replay(ctx context.Context, r *ArchiveReplay) error {
	const pipeline = 50
	options := f.Options
	options.Partitions = 1
	serve := []string{
		"--replication-factor", "1", "--snapshot-every", "100000", "--journal-generation", "100000",
		"--election-timeout", "100ms", "--heartbeat", "10ms", // the election should not count as replay
	}
	return f.withCluster(ctx, options, 1, serve, func(c *processes.Cluster, dir string) error {
		archived := filepath.Join(dir, "archive")
		follower, err := startFollower(ctx, c, archived)
		if err != nil {
			return err
		}
		defer follower.Stop()
		if err := writePipelines(ctx, c, max(r.Writes/pipeline/archiveConnections, 1), pipeline, 0); err != nil {
			return err
		}
		// Only a later write makes the archive pass this time promptly. If a checkpoint has already covered the last write,
		// the next checkpoint is ten seconds away, and an idle node takes a snapshot after two seconds.
		written := time.Now()
		if err := c.Ready(ctx); err != nil {
			return err
		}
		if err := awaitArchive(ctx, archived, written); err != nil {
			return err
		}
		follower.Stop()
		c.End(0, os.Kill)
		if snapshots, _ := filepath.Glob(filepath.Join(c.Dir(0), "files", "snapshot-1-*")); len(snapshots) > 0 {
			return snapshotError(r.Writes, time.Since(written))
		}
		restore := exec.CommandContext(ctx, c.Program, "archive", "restore", archived, filepath.Join(dir, "restored.rdb"), "--at", "latest")
		if r.Restore, r.RestoreMiB, err = timeProcess(restore); err != nil {
			return err
		}
		began := time.Now()
		if err := c.Start(0); err != nil {
			return err
		}
		err = c.Ready(ctx)
		r.Restart = time.Since(began).Seconds()
		return err
	})
}

// snapshotError explains why the node of a replay has taken a snapshot, given how long it was idle after the writes.
func snapshotError(writes int, idle time.Duration) error {
	const snapshotAfter = 2 * time.Second // of idleness: see kv/internal/space
	cause := "the log has outgrown the node's memory or disk space; lower --writes"
	if idle >= snapshotAfter {
		cause = fmt.Sprintf("the node was idle for %.1f s while the archive caught up, and the limit is %v; "+
			"run the benchmark on a less busy machine", idle.Seconds(), snapshotAfter)
	}
	return fmt.Errorf("the node has taken a snapshot, so its restart would not replay all %d writes: %s", writes, cause)
}
