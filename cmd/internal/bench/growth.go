package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/directory"
)

// Growth measures the same loads on clusters of several sizes. Its fields are the flags of "bench growth".
type Growth struct {
	Nodes    []int
	Clients  []string
	Loads    []string
	Drivers  []string
	Duration time.Duration
	NoRules  bool
	Chart    string // the SVG file for a chart of the capacities; none if empty
	Options
}

// A GrowthRow holds the measurements of one load on one cluster.
type GrowthRow struct {
	Load       string  `json:"load"`
	Client     string  `json:"client"`
	Nodes      int     `json:"nodes"`
	Partitions int     `json:"partitions"`
	PerSecond  float64 `json:"operationsPerSecond"`
	P50        float64 `json:"p50ms"`
	P99        float64 `json:"p99ms"`
	// BusiestMicros is the CPU time of the busiest node for each operation of the whole cluster, and TotalMicros the CPU
	// time of all nodes.
	BusiestMicros float64 `json:"busiestMicroseconds"`
	TotalMicros   float64 `json:"totalMicroseconds"`
	// The ratios compare with the first cluster. Capacity is the inverse of BusiestMicros.
	RateRatio     float64 `json:"rateRatio"`
	CapacityRatio float64 `json:"capacityRatio"`
}

// A growthCase is a load with the kind of client that sends it.
type growthCase struct{ load, client, driver string }

// driverJobs is the number of jobs in a turn of a driver.
const driverJobs = 10_000

// cases lists what is measured. Drivers come last, because they empty the cluster.
func (f *Growth) cases() (all []growthCase) {
	for _, load := range f.Loads {
		for _, client := range f.Clients {
			if growthLoads[load].suits(client) {
				all = append(all, growthCase{load: load, client: client})
			}
		}
	}
	for _, driver := range f.Drivers {
		all = append(all, growthCase{filepath.Base(driver), sentinelClient, driver})
	}
	return all
}

// Measure runs the benchmark and prints its report to out.
func (f *Growth) Measure(ctx context.Context, out, progress io.Writer) error {
	cases := f.cases()
	if len(cases) == 0 {
		return fmt.Errorf("the clients %v cannot send the loads %v: see --help", f.Clients, f.Loads)
	}
	series := make([][]GrowthRow, len(cases))
	bar := terminal.NewCountBar(progress, len(cases)*len(f.Nodes), "measurements")
	for _, nodes := range f.Nodes {
		err := f.withCluster(ctx, nodes, func(g *growthCluster) error {
			for i, c := range cases {
				row, err := f.measure(ctx, g, c)
				if err != nil {
					return fmt.Errorf("%s from %s clients on %d nodes: %w", c.load, c.client, nodes, err)
				}
				series[i] = append(series[i], row)
				_ = bar.Add(1)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	_ = bar.Finish()
	for _, rows := range series {
		for i := range rows {
			rows[i].RateRatio = rows[i].PerSecond / rows[0].PerSecond
			if rows[i].BusiestMicros > 0 {
				rows[i].CapacityRatio = rows[0].BusiestMicros / rows[i].BusiestMicros
			}
		}
	}
	if err := f.show(out, slices.Concat(series...)); err != nil || f.Chart == "" {
		return err
	}
	return os.WriteFile(f.Chart, growthChart(series), 0o644)
}

// withCluster starts a filled cluster with the partition count and the rules that a cluster from init would choose.
func (f *Growth) withCluster(ctx context.Context, nodes int, do func(*growthCluster) error) (err error) {
	own := f.Options
	own.Partitions, own.standalonePorts = directory.CountFor(nodes, directory.DefaultReplicas), true
	if own.Data, err = tempDirIn(f.Data); err != nil {
		return err
	}
	defer os.RemoveAll(own.Data)
	return own.with(ctx, nodes, nil, func(cluster *processes.Cluster, c *client.Client) error {
		if !f.NoRules {
			if _, err := c.Admin(ctx, directory.Command{Kind: directory.AutomateRules, Automatic: true}); err != nil {
				return err
			}
		}
		g := &growthCluster{Cluster: cluster, client: c}
		if err := g.prepare(ctx); err != nil {
			return err
		}
		return do(g)
	})
}

func (f *Growth) measure(ctx context.Context, g *growthCluster, c growthCase) (GrowthRow, error) {
	ctx, cancel := context.WithCancel(ctx) // closes the connections
	defer cancel()
	prepare := func(d time.Duration, jobs int) (func() (turn, error), error) {
		if c.driver == "" {
			return g.prepareLoad(ctx, growthLoads[c.load], c.client, d)
		}
		w := workload{Connections: masterConnections, Keys: jobs, driver: c.driver}
		return prepareDriver(ctx, g.target(), []route{{address: g.master}}, w, d)
	}
	if usesRules := c.driver != "" || growthLoads[c.load].queues > 0; usesRules && !f.NoRules {
		err := g.settleRules(ctx, c, func() error {
			drive, err := prepare(time.Second, driverJobs/10)
			if err == nil {
				_, err = drive()
			}
			return err
		})
		if err != nil {
			return GrowthRow{}, err
		}
	}
	drive, err := prepare(f.Duration, driverJobs)
	if err != nil {
		return GrowthRow{}, err
	}
	before := g.cpuTimes()
	t, err := drive()
	if err != nil {
		return GrowthRow{}, err
	}
	slices.Sort(t.latencies)
	milliseconds := func(percent int) float64 { return t.latencies[len(t.latencies)*percent/100].Seconds() * 1000 }
	row := GrowthRow{
		Load: c.load, Client: c.client, Nodes: len(g.Commands), Partitions: g.client.Map().Partitions(),
		PerSecond: t.perSecond(), P50: milliseconds(50), P99: milliseconds(99),
	}
	for i, used := range g.cpuTimes() {
		micros := float64((used - before[i]).Microseconds()) / float64(t.operations)
		row.BusiestMicros, row.TotalMicros = max(row.BusiestMicros, micros), row.TotalMicros+micros
	}
	return row, nil
}

func (f *Growth) show(out io.Writer, rows []GrowthRow) error {
	if f.JSON {
		for _, r := range rows {
			if err := json.NewEncoder(out).Encode(r); err != nil {
				return err
			}
		}
		return nil
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "load\tclient\tnodes\top/s\tratio\tp50 ms\tp99 ms\tall µs\tbusiest µs\tcapacity\t")
	for _, r := range rows {
		fmt.Fprintf(w, "%s\t%s\t%d\t%.0f\t%.2f\t%.1f\t%.1f\t%s\t%s\t%s\t\n", r.Load, r.Client, r.Nodes, r.PerSecond, r.RateRatio, r.P50, r.P99,
			figure("%.1f", r.TotalMicros), figure("%.1f", r.BusiestMicros), figure("%.2f", r.CapacityRatio))
	}
	return w.Flush()
}
