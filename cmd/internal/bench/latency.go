package bench

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"strconv"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/reply"
)

// Latency measures what a steady application sees during routine work. Its fields are the flags of "bench latency".
type Latency struct {
	Keys        int
	Type        string
	Rate        int           // the application's commands per second
	Pause       time.Duration // the length of the phases without other work
	RedisServer string
	Chart       string
	Compare     bool // adds a phase, which Redis and older releases lack
	Options
}

// A LatencyRow is one phase of one server.
type LatencyRow struct {
	Phase   string  `json:"phase"`
	Server  string  `json:"server"`
	Seconds float64 `json:"seconds"`
	Reads   latency `json:"reads"`
	Writes  latency `json:"writes"`

	begin, end time.Time
}

// A latencyRun takes one system through all phases.
type latencyRun struct {
	*Latency
	name     string
	system   replicatedSystem
	master   endpoint
	load     openLoop
	rows     []LatencyRow
	progress io.Writer
}

// Measure runs the benchmark and prints its report to out. The systems run one after the other, to halve the memory needed.
func (f *Latency) Measure(ctx context.Context, out, progress io.Writer) error {
	own, err := f.measureSystem(ctx, "understudy", f.startThreeNodes, progress)
	if err != nil {
		return err
	}
	runs := []*latencyRun{own}
	if f.RedisServer != "" {
		start := func(ctx context.Context) (replicatedSystem, error) {
			return startReplicatedRedis(ctx, f.RedisServer, f.Data, 2)
		}
		peer, err := f.measureSystem(ctx, "redis", start, progress)
		if err != nil {
			return err
		}
		runs = append(runs, peer)
	}
	failed := f.print(out, runs)
	if f.Chart != "" {
		if err := os.WriteFile(f.Chart, latencyChart(runs), 0o666); err != nil {
			return err
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d commands of the application failed, and the latencies omit them", failed)
	}
	return nil
}

func (f *Latency) measureSystem(
	ctx context.Context, name string, start func(context.Context) (replicatedSystem, error), progress io.Writer,
) (*latencyRun, error) {
	system, err := start(ctx)
	if err != nil {
		return nil, err
	}
	defer system.remove()
	r := &latencyRun{Latency: f, name: name, system: system, progress: progress}
	if err := r.run(ctx); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	for i := range r.rows {
		row := &r.rows[i]
		row.Reads, row.Writes = r.load.between(row.begin, row.end, false), r.load.between(row.begin, row.end, true)
	}
	return r, nil
}

func (r *latencyRun) run(ctx context.Context) error {
	if err := r.startLoad(ctx); err != nil {
		return err
	}
	defer r.load.stop()
	for _, phase := range []struct {
		name         string
		prepare, run func(context.Context) error
	}{
		{"filling", nil, r.fill},
		{"idle", nil, r.pause},
		{"scan", nil, r.scan},
		{"expiry", r.setDeadlines, r.awaitExpiry},
		{"backup", nil, r.system.backUp},
		{"compare", nil, r.compare},
		{"restart", r.stopAll, r.startAll},
		{"restarted", nil, r.pause},
	} {
		if phase.name == "compare" && !r.Compare {
			continue
		}
		fmt.Fprintf(r.progress, "%s: %s\n", r.name, phase.name)
		if phase.prepare != nil {
			if err := phase.prepare(ctx); err != nil {
				return fmt.Errorf("preparing the phase %s: %w", phase.name, err)
			}
		}
		begin := time.Now()
		if err := phase.run(ctx); err != nil {
			return fmt.Errorf("phase %s: %w", phase.name, err)
		}
		end := time.Now()
		r.rows = append(r.rows, LatencyRow{Phase: phase.name, Server: r.name, Seconds: end.Sub(begin).Seconds(), begin: begin, end: end})
	}
	return nil
}

// One in expiringShare keys expires. The application uses the other keys.
const expiringShare = 10

func (r *latencyRun) lastingKeys() int { return r.Keys - r.Keys/expiringShare }

// startLoad starts the application. It has so many connections that a command rarely waits for an earlier reply.
func (r *latencyRun) startLoad(ctx context.Context) (err error) {
	const connections = 200 // for reads, and as many for writes
	r.master, err = r.system.master(ctx)
	if err != nil {
		return err
	}
	r.load.addresses, r.load.tls = []string{r.master.address}, r.master.tls
	r.load.interval = 2 * connections * time.Second / time.Duration(r.Rate)
	r.load.command = func(write bool) []byte {
		key := scatteredKey(rand.IntN(r.lastingKeys()))
		if write {
			return dataTypes[r.Type].write(key)
		}
		return dataTypes[r.Type].read(key)
	}
	r.load.start(ctx, connections)
	return nil
}

// writeKeys sends a command for each key from a number on, as fast as possible.
func (r *latencyRun) writeKeys(ctx context.Context, from int, command func(key string) []byte) error {
	bar := terminal.NewCountBar(r.progress, r.Keys-from, "writing")
	defer bar.Finish()
	w := keyWriter{addresses: []string{r.master.address}, tls: r.master.tls, keys: r.Keys, next: from, valueBytes: 100}
	w.command = func(n int) []byte { return command(scatteredKey(n)) }
	return w.write(ctx, r.Keys-from, func(n int) { _ = bar.Add(n) })
}

func (r *latencyRun) fill(ctx context.Context) error {
	return r.writeKeys(ctx, 0, dataTypes[r.Type].create)
}

func (r *latencyRun) pause(ctx context.Context) error {
	sleep(ctx, r.Pause)
	return ctx.Err()
}

// scan looks for a pattern that one key in 4,096 matches, and whose beginning excludes no key.
func (r *latencyRun) scan(ctx context.Context) error {
	c, err := r.master.dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	for cursor := "0"; ; {
		_ = c.SetDeadline(time.Now().Add(processes.ReplyTimeout)) // after an error, the write fails too
		if _, err := c.Write(commandOf("SCAN", cursor, "MATCH", "*abc", "COUNT", "1000")); err != nil {
			return err
		}
		page, err := reply.Read(c.Replies)
		if err != nil || len(page.Items) != 2 {
			return c.Refusal(page, err)
		}
		cursor = string(page.Items[0].Text)
		if cursor == "0" {
			return nil
		}
	}
}

// setDeadlines gives the expiring keys one deadline, and waits for it. The time of the fill shows how long the commands may take.
func (r *latencyRun) setDeadlines(ctx context.Context) error {
	fill := r.rows[0]
	deadline := time.Now().Add(time.Second + 2*fill.end.Sub(fill.begin)/expiringShare)
	at := strconv.FormatInt(deadline.UnixMilli(), 10)
	err := r.writeKeys(ctx, r.lastingKeys(), func(key string) []byte { return commandOf("PEXPIREAT", key, at) })
	if late := time.Since(deadline); late > 0 {
		fmt.Fprintf(r.progress, "Warning: keys began to expire %v before the phase.\n", late.Round(time.Millisecond))
	}
	sleep(ctx, time.Until(deadline))
	return err
}

func (r *latencyRun) awaitExpiry(ctx context.Context) error {
	return r.master.await(ctx, "DBSIZE", func(reply string) bool {
		keys, err := strconv.Atoi(reply)
		return err == nil && keys <= r.lastingKeys()
	})
}

func (r *latencyRun) compare(ctx context.Context) error {
	return r.system.(threeNodes).operate(ctx, "compare")
}

func (r *latencyRun) stopAll(context.Context) error {
	r.load.stop()
	r.system.stop()
	return nil
}

func (r *latencyRun) startAll(ctx context.Context) error {
	if err := r.system.start(ctx); err != nil {
		return err
	}
	return r.startLoad(ctx)
}
