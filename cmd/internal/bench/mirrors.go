package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// Mirrors measures reads from a mirror, the delay of its changes, and what mirrors cost writers. Its fields are the flags of
// "bench mirrors".
type Mirrors struct {
	Options
	Loads    []string // a subset of [MirrorLoads]
	Callers  int
	Keys     int
	Rate     int // of paced writers and readers, per second
	Clients  int // with a mirror each, beside the writers
	Duration time.Duration
	Rounds   int

	// StartRival, unless nil, starts another store whose reads are compared with the mirror's.
	StartRival func(context.Context, *Rival) error
	// Cache, unless nil, is a library that answers reads from its client-side cache.
	Cache *Library

	one, many, rival *target // one and many have 1 and 16 partitions
	version          uint64  // see newVersions
}

// MirrorLoads are the tables that [Mirrors] can measure.
var MirrorLoads = []string{"reads", "memory", "own-writes", "changes", "writers"}

// A MirrorRow is one row of a table. Its latencies are the delays until Changes in the table "changes", and those of the writes in the
// table "writers". In the table "reads", its ratio is the first row's rate relative to this row's. Elsewhere, it is this row's rate
// relative to the previous row's.
type MirrorRow struct {
	Table string `json:"table"`
	Load  string `json:"load"`
	Cell
	P99Ratio float64 `json:"p99Ratio,omitempty"`
	// WritesPerSecond is the rate that a paced writer has reached.
	WritesPerSecond float64 `json:"writesPerSecond,omitempty"`
	// Allocations and ReaderCPU are per operation, for the whole process that reads.
	ReaderCPU   float64 `json:"readerCpuNanos,omitempty"`
	Allocations float64 `json:"allocations,omitempty"`
	// Age is the p99 of the mirror's age while it was read.
	Age float64 `json:"ageP99ms,omitempty"`
	// FromMemory is the share of the reads that have neither sent a request nor waited, and Sent the share that has sent one.
	FromMemory float64 `json:"fromMemory,omitempty"`
	Sent       float64 `json:"sent,omitempty"`
	// NodeCores and MirrorCores are the CPU seconds per second of all nodes, and of the process with the other clients' mirrors.
	NodeCores   float64 `json:"nodeCores,omitempty"`
	MirrorCores float64 `json:"mirrorCores,omitempty"`
}

// A mirrorTable is a set of loads that take turns.
type mirrorTable struct {
	name, columns string
	loads         []*mirrorLoad
	format        func(MirrorRow) string
}

// hotKeys is the number of keys in a load with a few hot keys.
const hotKeys = 10

func (f *Mirrors) tables() []mirrorTable {
	return slices.DeleteFunc([]mirrorTable{
		{"reads", "Read|Writes/s beside it|Reads/s|First row's rate, relative|Client's CPU, ns|Allocations|Mirror's age p99, ms", f.readLoads(),
			func(r MirrorRow) string {
				return fmt.Sprintf("%.0f|%.0f|%v|%.0f|%.2f|%s", r.WritesPerSecond, r.PerSecond, r.Ratio, r.ReaderCPU, r.Allocations, figure("%.0f", r.Age))
			}},
		{"memory", "Sessions that only read, 16 partitions|Writes/s beside them|Reads|From memory|Sent to a replica|Mirror's age p99, ms", f.memoryLoads(),
			func(r MirrorRow) string {
				return fmt.Sprintf("%.0f|%d|%.3f%%|%.3f%%|%.0f", r.WritesPerSecond, r.Operations, 100*r.FromMemory, 100*r.Sent, r.Age)
			}},
		{"own-writes", "95% reads and 5% own writes, one caller|op/s|Ratio", f.ownWriteLoads(),
			func(r MirrorRow) string { return fmt.Sprintf("%.0f|%v", r.PerSecond, r.Ratio) }},
		{"changes", "From an acknowledged write to `Changes`|Writes/s|Median, ms|p99, ms", f.changeLoads(),
			func(r MirrorRow) string { return fmt.Sprintf("%.0f|%.1f|%.1f", r.WritesPerSecond, r.P50, r.P99) }},
		{"writers", "Writers|Writes/s|Ratio|p99, ms|Ratio|Nodes' cores|Mirrors' cores", f.writerLoads(),
			func(r MirrorRow) string {
				return fmt.Sprintf("%.0f|%v|%.1f|%s|%.2f|%s", r.PerSecond, r.Ratio, r.P99, figure("%.2f", r.P99Ratio), r.NodeCores, figure("%.2f", r.MirrorCores))
			}},
	}, func(t mirrorTable) bool { return !slices.Contains(f.Loads, t.name) })
}

func (f *Mirrors) readLoads() (loads []*mirrorLoad) {
	add := func(l mirrorLoad) {
		l.callers, l.keys, l.prepare = f.Callers, f.Keys, f.prepareReads
		loads = append(loads, &l)
	}
	add(mirrorLoad{name: "Mirrored `Get`", target: f.one, batch: memoryBatch, writeRate: f.Rate})
	add(mirrorLoad{name: "Mirrored `GetString`", target: f.one, batch: memoryBatch, writeRate: f.Rate, readsStrings: true})
	add(mirrorLoad{name: "Mirrored `Get`, no writer", target: f.one, batch: memoryBatch})
	add(mirrorLoad{name: "Mirrored `Get`, callers never yield", target: f.one, batch: memoryBatch, writeRate: f.Rate, neverYields: true})
	if f.Cache != nil {
		add(mirrorLoad{name: f.Cache.Name + "'s cache", target: f.one, library: f.Cache, batch: memoryBatch, writeRate: f.Rate})
		add(mirrorLoad{name: f.Cache.Name + "'s cache, only hits", target: f.one, library: f.Cache, batch: memoryBatch})
	}
	add(mirrorLoad{name: "Linearizable `Get`", target: f.one, library: GoClient})
	if r := f.rival; r != nil {
		add(mirrorLoad{name: r.Version + ", linearizable", target: r, library: r.rival.Library})
		add(mirrorLoad{name: r.Version + ", any replica", target: r, library: r.rival.Library, anyReplica: true})
	}
	return loads
}

func (f *Mirrors) memoryLoads() (loads []*mirrorLoad) {
	for _, keys := range []int{f.Keys, hotKeys} {
		closed := mirrorLoad{target: f.many, keys: keys, writeRate: f.Rate, traced: true, prepare: f.prepareReads}
		paced := closed
		closed.name, closed.callers, closed.batch = fmt.Sprintf("%d keys, closed loop of %d callers", keys, f.Callers), f.Callers, memoryBatch
		paced.name, paced.callers, paced.readRate = fmt.Sprintf("%d keys, %d reads/s", keys, f.Rate), 1, f.Rate
		loads = append(loads, &closed, &paced)
	}
	return loads
}

func (f *Mirrors) ownWriteLoads() []*mirrorLoad {
	linearizable := mirrorLoad{name: "Linearizable", target: f.one, library: GoClient, callers: 1, keys: f.Keys, writePercent: 5, prepare: f.prepareReads}
	mirrored := linearizable
	mirrored.name, mirrored.library, mirrored.compares = "Mirrored", nil, true
	return []*mirrorLoad{&linearizable, &mirrored}
}

func (f *Mirrors) changeLoads() (loads []*mirrorLoad) {
	for _, l := range []mirrorLoad{
		{name: "1 partition", target: f.one, writeRate: f.Rate},
		{name: "1 partition, rare writes", target: f.one, writeRate: max(f.Rate/20, 1)},
		{name: "16 partitions", target: f.many, writeRate: f.Rate},
	} {
		l.keys, l.prepare = f.Keys, f.prepareChanges
		loads = append(loads, &l)
	}
	return loads
}

func (f *Mirrors) writerLoads() (loads []*mirrorLoad) {
	add := func(alone mirrorLoad, prefix, description string) {
		alone.keys, alone.prepare = f.Keys, f.prepareWriters
		beside := alone
		beside.name, beside.mirrored, beside.compares = fmt.Sprintf("%s, beside %d mirrors of %s", alone.name, f.Clients, description), prefix, true
		loads = append(loads, &alone, &beside)
	}
	add(mirrorLoad{name: "1 partition, closed loop", target: f.one, callers: f.Callers}, quietPrefix, "a quiet prefix")
	add(mirrorLoad{name: "1 partition, paced", target: f.one, writeRate: f.Rate}, busyPrefix, "their prefix")
	add(mirrorLoad{name: "16 partitions, closed loop", target: f.many, callers: f.Callers}, quietPrefix, "a quiet prefix")
	add(mirrorLoad{name: "16 partitions, paced", target: f.many, writeRate: f.Rate}, busyPrefix, "their prefix")
	return loads
}

// minPaceShare is the share of its rate that a paced writer must reach.
const minPaceShare = 0.95

// Measure runs the benchmark and prints its report to out. It fails afterwards if a paced writer has fallen behind.
func (f *Mirrors) Measure(ctx context.Context, out, progress io.Writer) error {
	ctx, cancel := context.WithCancel(ctx) // closes all connections
	defer cancel()
	b := &benchRun{duration: f.Duration, rounds: f.Rounds, busyCores: busyCores(ctx), progress: progress}
	defer b.stop()
	if err := f.startTargets(ctx, b); err != nil {
		return err
	}
	if !f.JSON {
		c := b.conditions()
		fmt.Fprintf(out, "All processes share %d cores, of which other programs used %.1f before the run.\n", c.Cores, c.BusyCores)
		fmt.Fprintf(out, "Ratios are over all rounds (lowest-highest round). Rounds: %d, with turns of %.3g s.\n", c.Rounds, c.TurnSeconds)
	}
	var behind []error
	for _, table := range f.tables() {
		rows, err := table.measure(ctx, b)
		if err != nil {
			return err
		}
		table.print(out, rows, f.JSON)
		for i, r := range rows {
			if rate := table.loads[i].writeRate; r.WritesPerSecond < minPaceShare*float64(rate) {
				behind = append(behind, fmt.Errorf("%s: the writer reached only %.0f of %d writes per second", r.Load, r.WritesPerSecond, rate))
			}
		}
	}
	return errors.Join(behind...)
}

// startTargets starts and fills the clusters.
func (f *Mirrors) startTargets(ctx context.Context, b *benchRun) (err error) {
	starter := &Throughput{Options: f.Options, StartRival: f.StartRival}
	for _, partitions := range []int{1, 16} {
		t, err := starter.startCluster(ctx, 3, partitions, true)
		if err != nil {
			return err
		}
		b.targets = append(b.targets, t)
		if err := t.inspect(ctx); err != nil {
			return err
		}
		t.watch(ctx)
		if err := fillVersioned(ctx, side{target: t, library: GoClient}, f.Keys); err != nil {
			return err
		}
	}
	f.one, f.many = b.targets[0], b.targets[1]
	if f.StartRival == nil || !slices.Contains(f.Loads, "reads") {
		return nil
	}
	if f.rival, err = starter.startRival(ctx); err != nil {
		return err
	}
	b.targets = append(b.targets, f.rival)
	return fillVersioned(ctx, side{target: f.rival, library: f.rival.rival.Library}, f.Keys)
}

func (t mirrorTable) measure(ctx context.Context, b *benchRun) (rows []MirrorRow, err error) {
	var contenders []contender
	for _, l := range t.loads {
		contenders = append(contenders, l.contender())
	}
	turns, err := b.alternate(ctx, contenders, t.name)
	if err != nil {
		return nil, err
	}
	for i, l := range t.loads {
		r := l.row(contenders[i].cell(turns[i]), sumTurns(turns[i]))
		r.Table = t.name
		if l.compares {
			r.Ratio, r.CPURatio = ratios(turns[i], turns[i-1])
			r.P99Ratio = r.P99 / rows[i-1].P99
		} else if t.name == "reads" && i > 0 {
			r.Ratio, _ = ratios(turns[0], turns[i])
		}
		rows = append(rows, r)
	}
	return rows, nil
}

// print prints the rows as JSON lines, or as a Markdown table.
func (t mirrorTable) print(out io.Writer, rows []MirrorRow, asJSON bool) {
	if !asJSON {
		fmt.Fprintf(out, "\n|%s|\n|-|%s\n", t.columns, strings.Repeat("-:|", strings.Count(t.columns, "|")))
	}
	for _, r := range rows {
		if asJSON {
			_ = json.NewEncoder(out).Encode(r)
		} else {
			fmt.Fprintf(out, "|%s|%s|\n", r.Load, t.format(r))
		}
	}
}
