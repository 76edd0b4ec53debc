package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/directory"
)

// Resize measures a change of the partition count under load. Its fields are the flags of "bench partitions".
type Resize struct {
	To          int
	Keys        int
	Value       int
	Connections int
	Rate        int           // commands per second of all connections together; zero means as many as possible
	Pause       time.Duration // how long the load is measured without a change
	Limit       time.Duration
	Options
}

// A ResizeRow holds the measurements of one step: a change of the count, or a pause between changes.
type ResizeRow struct {
	Step    string  `json:"step"`
	Seconds float64 `json:"seconds"`
	// KeysPerSecond and MiBPerSecond count the keys that have changed their partition, and their values.
	KeysPerSecond       float64 `json:"keysPerSecond"`
	MiBPerSecond        float64 `json:"mibPerSecond"`
	OperationsPerSecond float64 `json:"operationsPerSecond"`
	Reads               latency `json:"reads"`
	Writes              latency `json:"writes"`

	begin, end time.Time
}

// Measure fills a cluster, changes its partition count, changes it back, and prints the report to out.
func (f *Resize) Measure(ctx context.Context, out, progress io.Writer) error {
	ctx, cancel := context.WithTimeoutCause(ctx, f.Limit, fmt.Errorf("timed out after %v", f.Limit))
	defer cancel()
	return f.with(ctx, 3, nil, func(cluster *processes.Cluster, c *client.Client) error {
		bar := terminal.NewCountBar(progress, f.Keys, "keys")
		writer := keyWriter{addresses: cluster.Redis, keys: f.Keys, valueBytes: f.Value, tls: cluster.TLS}
		err := writer.write(ctx, f.Keys, func(n int) { _ = bar.Add(n) })
		_ = bar.Finish()
		if err != nil {
			return err
		}
		before, err := c.DBSize(ctx)
		if err != nil {
			return err
		}
		load := &openLoop{addresses: cluster.Redis, value: randomValue(f.Value), tls: cluster.TLS}
		if f.Rate > 0 {
			load.interval = time.Duration(f.Connections) * time.Second / time.Duration(f.Rate)
		}
		for n := range f.Keys {
			load.keys = append(load.keys, keyNumber(n))
		}
		load.start(ctx, f.Connections/2)
		rows, err := f.run(ctx, c, load.keys)
		load.stop()
		if err != nil {
			return err
		}
		if keys, err := c.DBSize(ctx); err != nil || keys != before {
			return errors.Join(err, fmt.Errorf("the cluster holds %d keys after the changes, but held %d before", keys, before))
		}
		return f.show(out, rows, load)
	})
}

// run performs the steps and returns their rows. The clients' latencies are added later, by show.
func (f *Resize) run(ctx context.Context, c *client.Client, keys [][]byte) (rows []ResizeRow, err error) {
	moved := 0
	before, after := c.Map().Placement(), c.Map().Placement()
	after.Count = f.To
	for _, key := range keys {
		if before.Locate(key) != after.Locate(key) {
			moved++
		}
	}
	stay := func(count int) {
		begin := time.Now()
		sleep(ctx, f.Pause)
		rows = append(rows, ResizeRow{Step: fmt.Sprint("at ", count), begin: begin, end: time.Now()})
	}
	stay(f.Partitions)
	for _, count := range []int{f.To, f.Partitions} {
		row := ResizeRow{Step: fmt.Sprint("to ", count), begin: time.Now()}
		if err := changeCount(ctx, c, count); err != nil {
			return nil, err
		}
		row.end = time.Now()
		row.KeysPerSecond = float64(moved) / row.end.Sub(row.begin).Seconds()
		row.MiBPerSecond = row.KeysPerSecond * float64(f.Value) / mib
		rows = append(rows, row)
		stay(count)
	}
	return rows, context.Cause(ctx)
}

// changeCount asks for a partition count, and waits until the cluster has it.
func changeCount(ctx context.Context, c *client.Client, count int) error {
	m, err := c.Admin(ctx, directory.Command{Kind: directory.Resize, Partitions: count})
	for err == nil && m.Partitions() != count {
		sleep(ctx, 100*time.Millisecond)
		m, err = c.Admin(ctx, directory.Command{})
	}
	return err
}

func (f *Resize) show(out io.Writer, rows []ResizeRow, load *openLoop) error {
	const width = 11
	if !f.JSON {
		printLine(out, width, "partitions", "seconds", "keys/s", "MiB/s", "commands/s", "GET p99 ms", "SET p99 ms", "longest ms", "failed")
	}
	failed := 0
	for _, r := range rows {
		r.Seconds = r.end.Sub(r.begin).Seconds()
		r.Reads, r.Writes = load.between(r.begin, r.end, false), load.between(r.begin, r.end, true)
		r.OperationsPerSecond = float64(r.Reads.Count+r.Writes.Count) / r.Seconds
		failed += r.Reads.Failed + r.Writes.Failed
		if f.JSON {
			_ = json.NewEncoder(out).Encode(r)
			continue
		}
		printLine(out, width, r.Step, figure("%.1f", r.Seconds), figure("%.0f", r.KeysPerSecond), figure("%.1f", r.MiBPerSecond),
			figure("%.0f", r.OperationsPerSecond), figure("%.1f", r.Reads.P99), figure("%.1f", r.Writes.P99),
			figure("%.0f", max(r.Reads.Max, r.Writes.Max)), r.Reads.Failed+r.Writes.Failed)
	}
	if failed > 0 {
		return fmt.Errorf("%d commands failed", failed)
	}
	return nil
}
