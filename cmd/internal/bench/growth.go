package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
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
	Rounds   int
	NoRules  bool
	Chart    string // the SVG file for a chart of the capacities; none if empty
	// Connections is the number of connections of Sentinel clients, and Pipeline the depth of the pipelined loads.
	Connections, Pipeline int
	// Placement lists the [PlacementCases] to run in place of the loads.
	Placement []string
	// AgainstProgram, unless empty, is another binary that runs the same loads or cases. It is the baseline of the ratios.
	AgainstProgram string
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
	// The ratios compare with the adjacent turns of the baseline: the first size, or the other binary at the same size.
	// Capacity is the inverse of BusiestMicros.
	RateRatio     float64 `json:"rateRatio"`
	CapacityRatio float64 `json:"capacityRatio"`
	TotalCPURatio float64 `json:"totalCpuRatio"`
	// OtherProgram marks the rows of [Growth.AgainstProgram].
	OtherProgram bool        `json:"otherProgram,omitempty"`
	PerOperation GrowthCosts `json:"perOperation"`
}

// A growthCase is a load with the kind of client that sends it.
type growthCase struct {
	load, client, driver string
	jobs                 int // in a turn of the driver
	connections, depth   int // zero selects the defaults
}

// driverJobs is the usual number of jobs in a turn of a driver.
const driverJobs = 10_000

// cases lists what is measured. Drivers come last, because they empty the cluster.
func (f *Growth) cases() (all []growthCase) {
	for _, load := range f.Loads {
		for _, client := range f.Clients {
			if growthLoads[load].accepts(client) {
				all = append(all, growthCase{load: load, client: client, connections: f.Connections, depth: f.Pipeline})
			}
		}
	}
	for _, driver := range f.Drivers {
		all = append(all, growthCase{load: filepath.Base(driver), client: sentinelClient, driver: driver, jobs: driverJobs})
	}
	return all
}

// Measure runs the benchmark and prints its report to out.
func (f *Growth) Measure(ctx context.Context, out, progress io.Writer) error {
	if len(f.Placement) > 0 {
		return f.measurePlacement(ctx, out, progress)
	}
	cases := f.cases()
	if len(cases) == 0 {
		return fmt.Errorf("the clients %v cannot send the loads %v: see --help", f.Clients, f.Loads)
	}
	if f.AgainstProgram != "" {
		return f.comparePrograms(ctx, cases, out, progress)
	}
	series, baselines := make([][]GrowthRow, len(cases)), make([]growthTotal, len(cases))
	bar := terminal.NewCountBar(progress, len(cases)*len(f.Nodes[1:]), "comparisons")
	for _, nodes := range f.Nodes[1:] {
		compareAll := func(first, grown *growthCluster) error {
			for i, c := range cases {
				totals, err := f.alternate(ctx, c, first, grown)
				if err != nil {
					return fmt.Errorf("%s from %s clients on %d and %d nodes: %w", c.load, c.client, f.Nodes[0], nodes, err)
				}
				slices.Sort(totals[0].cpu) // each of the first clusters may have another leader
				baselines[i].add(totals[0])
				series[i] = append(series[i], totals[1].row(c, nodes, totals[0]))
				_ = bar.Add(1)
			}
			return nil
		}
		err := f.withCluster(ctx, f.Nodes[0], func(first *growthCluster) error {
			return f.withCluster(ctx, nodes, func(grown *growthCluster) error { return compareAll(first, grown) })
		})
		if err != nil {
			return err
		}
	}
	_ = bar.Finish()
	for i, total := range baselines {
		series[i] = slices.Insert(series[i], 0, total.row(cases[i], f.Nodes[0], total))
	}
	if err := f.show(out, slices.Concat(series...)); err != nil || f.Chart == "" {
		return err
	}
	return os.WriteFile(f.Chart, growthChart(series), 0o644)
}

// comparePrograms lets both binaries take turns at each size.
func (f *Growth) comparePrograms(ctx context.Context, cases []growthCase, out, progress io.Writer) error {
	other := *f
	other.Program = f.AgainstProgram
	series := make([][]GrowthRow, len(cases))
	bar := terminal.NewCountBar(progress, len(cases)*len(f.Nodes), "comparisons")
	for _, nodes := range f.Nodes {
		compareAll := func(baseline, own *growthCluster) error {
			for i, c := range cases {
				totals, err := f.alternate(ctx, c, baseline, own)
				if err != nil {
					return fmt.Errorf("%s from %s clients on %d nodes: %w", c.load, c.client, nodes, err)
				}
				against := totals[0].row(c, nodes, totals[0])
				against.OtherProgram = true
				series[i] = append(series[i], against, totals[1].row(c, nodes, totals[0]))
				_ = bar.Add(1)
			}
			return nil
		}
		err := other.withCluster(ctx, nodes, func(baseline *growthCluster) error {
			return f.withCluster(ctx, nodes, func(own *growthCluster) error { return compareAll(baseline, own) })
		})
		if err != nil {
			return err
		}
	}
	_ = bar.Finish()
	return f.show(out, slices.Concat(series...))
}

// withCluster starts a cluster, and writes the keys of the loads.
func (f *Growth) withCluster(ctx context.Context, nodes int, do func(*growthCluster) error) error {
	return f.withEmptyCluster(ctx, nodes, func(g *growthCluster) error {
		writer := keyWriter{addresses: g.Redis, keys: growthKeys, valueBytes: growthValueBytes, tls: g.TLS}
		if err := writer.write(ctx, growthKeys, func(int) {}); err != nil {
			return err
		}
		return do(g)
	})
}

// startingCluster lets one cluster start at a time, because dozens of starting nodes can stall the disk.
var startingCluster sync.Mutex

// withEmptyCluster starts a cluster with the partition count, the rules and the balancing of a cluster from init.
func (f *Growth) withEmptyCluster(ctx context.Context, nodes int, do func(*growthCluster) error) (err error) {
	startingCluster.Lock()
	started := sync.OnceFunc(startingCluster.Unlock)
	defer started()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	own := f.Options
	own.Partitions, own.standalonePorts, own.httpPorts = partitionsFor(nodes), true, true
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
		started()
		return do(g)
	})
}

func partitionsFor(nodes int) int { return directory.CountFor(nodes, directory.DefaultReplicas) }

// alternate lets the clusters find their rules, and then measures them.
func (f *Growth) alternate(ctx context.Context, c growthCase, clusters ...*growthCluster) ([]growthTotal, error) {
	if usesRules := c.driver != "" || growthLoads[c.load].queues > 0; usesRules && !f.NoRules {
		for _, g := range clusters {
			if err := g.settleRules(ctx, c); err != nil {
				return nil, err
			}
		}
	}
	return f.takeTurns(ctx, c, clusters)
}

// takeTurns measures clusters in turns, because the speed of a machine changes from minute to minute.
func (f *Growth) takeTurns(ctx context.Context, c growthCase, clusters []*growthCluster) ([]growthTotal, error) {
	totals := make([]growthTotal, len(clusters))
	for range f.Rounds {
		for i, g := range clusters {
			if err := g.measure(ctx, c, f.Duration, c.jobs, &totals[i]); err != nil {
				return nil, err
			}
		}
	}
	return totals, nil
}

// A growthTotal is the sum of some turns.
type growthTotal struct {
	turn
	cpu   []time.Duration // by node
	costs GrowthCosts
}

func (t *growthTotal) add(other growthTotal) {
	t.took += other.took
	t.operations += other.operations
	t.latencies = append(t.latencies, other.latencies...)
	t.costs = t.costs.plus(1, other.costs)
	if t.cpu == nil {
		t.cpu = make([]time.Duration, len(other.cpu))
	}
	for i, used := range other.cpu {
		t.cpu[i] += used
	}
}

func (t growthTotal) microsPerOperation(d time.Duration) float64 {
	return float64(d.Microseconds()) / float64(t.operations)
}

func (t growthTotal) totalMicros() (micros float64) {
	for _, used := range t.cpu {
		micros += t.microsPerOperation(used)
	}
	return micros
}

func (t growthTotal) row(c growthCase, nodes int, baseline growthTotal) GrowthRow {
	slices.Sort(t.latencies)
	milliseconds := func(percent int) float64 { return t.latencies[len(t.latencies)*percent/100].Seconds() * 1000 }
	row := GrowthRow{
		Load: c.load, Client: c.client, Nodes: nodes, Partitions: partitionsFor(nodes),
		PerSecond: t.perSecond(), RateRatio: t.perSecond() / baseline.perSecond(), P50: milliseconds(50), P99: milliseconds(99),
		BusiestMicros: t.microsPerOperation(slices.Max(t.cpu)), TotalMicros: t.totalMicros(),
		PerOperation: GrowthCosts{}.plus(1/float64(t.operations), t.costs),
	}
	if baseline.totalMicros() > 0 {
		row.TotalCPURatio = row.TotalMicros / baseline.totalMicros()
	}
	if row.BusiestMicros > 0 {
		row.CapacityRatio = baseline.microsPerOperation(slices.Max(baseline.cpu)) / row.BusiestMicros
	}
	return row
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
	fmt.Fprintln(w, "load\tclient\tnodes\top/s\tratio\tp50 ms\tp99 ms\tall µs\tratio\tbusiest µs\tcapacity\tmessages\twrites\tsyncs\tallocs\t")
	for _, r := range rows {
		nodes, c := fmt.Sprint(r.Nodes), r.PerOperation
		if r.OtherProgram {
			nodes = "other " + nodes
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%.0f\t%.2f\t%.1f\t%.1f\t", r.Load, r.Client, nodes, r.PerSecond, r.RateRatio, r.P50, r.P99)
		fmt.Fprintf(w, "%s\t%s\t", figure("%.1f", r.TotalMicros), figure("%.2f", r.TotalCPURatio))
		fmt.Fprintf(w, "%s\t%s\t", figure("%.1f", r.BusiestMicros), figure("%.2f", r.CapacityRatio))
		fmt.Fprintf(w, "%s\t%s\t", figure("%.2f", c.Messages), figure("%.2f", c.SocketWrites))
		fmt.Fprintf(w, "%s\t%s\t\n", figure("%.3f", c.Syncs), figure("%.1f", c.Allocations))
	}
	return w.Flush()
}
