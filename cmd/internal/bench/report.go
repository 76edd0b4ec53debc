package bench

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"time"
)

// A Cell summarizes all turns of one side under one workload.
type Cell struct {
	workload
	Server  string `json:"server"`
	Routing string `json:"routing"`
	// Client and Instances are empty unless a client library has sent the load. Its Connections are concurrent callers.
	Client     string  `json:"client,omitempty"`
	Instances  string  `json:"instances,omitempty"`
	Operations int     `json:"operations"`
	PerSecond  float64 `json:"perSecond"`
	// Latencies are measured for whole pipelines. P999 is zero if there were fewer than 1,000 pipelines.
	P50  float64 `json:"p50ms"`
	P99  float64 `json:"p99ms"`
	P999 float64 `json:"p999ms,omitempty"`
	// CPU is the servers' CPU time in seconds per 100,000 operations, or zero if it is unknown.
	CPU          float64 `json:"cpuSecondsPer100k,omitempty"`
	GeneratorCPU float64 `json:"generatorCpuSecondsPer100k"`
	// Ratio and CPURatio are PerSecond and CPU relative to the baseline.
	Ratio    ratio `json:"ratio,omitzero"`
	CPURatio ratio `json:"cpuRatio,omitzero"`
	// BusiestCPU is the CPU time of the busiest process, in microseconds per operation. It limits the throughput of a
	// cluster whose nodes have their own machines.
	BusiestCPU float64 `json:"busiestCpuMicrosPerOp,omitempty"`
	// Written is the number of bytes per operation that the process with the most disk writes has written, by the kernel's
	// count. It is zero unless the benchmark has started the server on Linux.
	Written float64 `json:"writtenBytesPerOp,omitempty"`
	// BusyTurns counts the turns after which the server did not become idle.
	BusyTurns int `json:"busyTurns,omitempty"`
}

// sideName names the server, and the client if that is a library.
func (c Cell) sideName() string {
	if c.Client == "" {
		return c.Server
	}
	return fmt.Sprintf("%s, %s (%s)", c.Server, c.Client, c.Instances)
}

// A spread summarizes a figure that is measured in each round.
type spread struct {
	Median float64 `json:"median"`
	Min    float64 `json:"min"`
	Max    float64 `json:"max"`
}

func spreadOf(figures []float64) spread {
	s, n := slices.Sorted(slices.Values(figures)), len(figures)
	if n == 0 {
		return spread{}
	}
	return spread{Median: (s[(n-1)/2] + s[n/2]) / 2, Min: s[0], Max: s[n-1]}
}

// A ratio compares two sides over all rounds, and includes the spread of the per-round ratios. The median by itself
// would hide the few rounds in which a server rewrites its log.
type ratio struct {
	Overall float64 `json:"overall"`
	spread
}

func (r ratio) String() string {
	if r == (ratio{}) {
		return "-"
	}
	return fmt.Sprintf("%.2f (%.2f-%.2f)", r.Overall, r.Min, r.Max)
}

// cells summarizes the turns of each side.
func (b *benchRun) cells(w workload, turns [][]turn) (cells []Cell) {
	for i, s := range b.sides {
		c := contender{s, w}.cell(turns[i])
		if base := b.baseline(s); base != i {
			c.Ratio, c.CPURatio = ratios(turns[i], turns[base])
		}
		cells = append(cells, c)
	}
	return cells
}

// cell summarizes the turns of a contender, without ratios.
func (s contender) cell(turns []turn) Cell {
	c := Cell{workload: s.load, Server: s.Name, Routing: s.routing}
	if s.library != nil {
		c.Client, c.Instances = s.library.Name, s.instances
	}
	all := sumTurns(turns)
	for _, t := range turns {
		all.latencies = append(all.latencies, t.latencies...)
		if !t.idle {
			c.BusyTurns++
		}
	}
	slices.Sort(all.latencies)
	c.Operations, c.PerSecond = all.operations, all.perSecond()
	c.CPU, c.GeneratorCPU = all.per100k(all.cpu), all.per100k(all.generatorCPU)
	c.P50, c.P99 = quantile(all.latencies, 0.50), quantile(all.latencies, 0.99)
	if s.load.redisBenchmark != "" { // redis-benchmark reports only quantiles, so these are means over the rounds
		c.P50, c.P99 = all.p50/float64(len(turns)), all.p99/float64(len(turns))
	}
	c.BusiestCPU = all.busiestCPU / float64(all.operations) * 1e6
	c.Written = float64(all.written) / float64(all.operations)
	if len(all.latencies) >= 1000 {
		c.P999 = quantile(all.latencies, 0.999)
	}
	return c
}

// sumTurns adds up operations and times.
func sumTurns(turns []turn) (all turn) {
	for _, t := range turns {
		all.operations += t.operations
		all.took += t.took
		all.cpu += t.cpu
		all.busiestCPU += t.busiestCPU
		all.written += t.written
		all.p50 += t.p50
		all.p99 += t.p99
		all.generatorCPU += t.generatorCPU
	}
	return all
}

// baseline returns the index of the side that s is compared with. That is the most similar side of the first target or, with
// only one target, of the first client. With only one client too, it is the first side.
func (b *benchRun) baseline(s side) int {
	first := b.sides[0]
	candidates := slices.DeleteFunc(slices.Clone(b.sides), func(c side) bool {
		return c.target != first.target || (len(b.targets) == 1 && c.library != first.library)
	})
	if len(candidates) == len(b.sides) {
		return 0
	}
	for _, differs := range []func(side) bool{
		func(c side) bool { return c.library != s.library },
		func(c side) bool { return c.routing != s.routing },
		func(c side) bool { return c.instances != s.instances },
	} {
		if similar := slices.DeleteFunc(slices.Clone(candidates), differs); len(similar) > 0 {
			candidates = similar
		}
	}
	return slices.Index(b.sides, candidates[0])
}

func ratios(turns, baseline []turn) (throughput, cpu ratio) {
	var rates, costs []float64
	for round, t := range turns {
		base := baseline[round]
		rates = append(rates, t.perSecond()/base.perSecond())
		if t.cpu > 0 && base.cpu > 0 {
			costs = append(costs, t.per100k(t.cpu)/base.per100k(base.cpu))
		}
	}
	all, base := sumTurns(turns), sumTurns(baseline)
	if len(costs) == len(turns) {
		cpu = ratio{all.per100k(all.cpu) / base.per100k(base.cpu), spreadOf(costs)}
	}
	return ratio{all.perSecond() / base.perSecond(), spreadOf(rates)}, cpu
}

// quantile returns a quantile of sorted latencies, in milliseconds.
func quantile(latencies []time.Duration, q float64) float64 {
	if len(latencies) == 0 {
		return 0
	}
	return float64(latencies[int(q*float64(len(latencies)-1))]) / float64(time.Millisecond)
}

// Conditions describe the circumstances of a comparison, so that a reader can judge its fairness.
type Conditions struct {
	Servers     []facts  `json:"servers"`
	Cores       int      `json:"cores"`
	BusyCores   float64  `json:"busyCores"` // cores that other programs were using before the run
	Rounds      int      `json:"rounds"`
	TurnSeconds float64  `json:"turnSeconds"` // zero if a driver decides how long a turn takes
	Fair        []string `json:"fair"`
	Caveats     []string `json:"caveats"`
}

func (b *benchRun) conditions() Conditions {
	c := Conditions{Cores: runtime.GOMAXPROCS(0), BusyCores: b.busyCores, Rounds: b.rounds, TurnSeconds: b.duration.Seconds() / float64(b.rounds)}
	for _, t := range b.targets {
		c.Servers = append(c.Servers, t.facts)
		if t.rival != nil {
			c.Caveats = append(c.Caveats, t.rival.Caveat)
		}
	}
	c.assessFairness()
	return c
}

// assessFairness fills in Fair and Caveats.
func (c *Conditions) assessFairness() {
	caveat := func(format string, args ...any) { c.Caveats = append(c.Caveats, fmt.Sprintf(format, args...)) }
	some := func(is func(facts) bool) bool { return slices.ContainsFunc(c.Servers, is) }
	c.Fair = []string{"All servers get the same keys, random values and number of connections, in alternating turns."}
	if !some(func(s facts) bool { return s.Sync != "always" }) {
		c.Fair = append(c.Fair, "All servers sync a write before they acknowledge it.")
	}
	if !some(func(s facts) bool { return s.Processes == 0 }) {
		c.Fair = append(c.Fair, "Each server finishes its background work before the next turn. That work counts toward its CPU, not its time.")
	}
	for _, s := range c.Servers {
		switch s.Sync {
		case "always":
		case "":
			caveat("%s does not report whether it syncs a write before acknowledging it.", s.Name)
		default:
			caveat("%s acknowledges writes before they are on disk, which favors it: set appendonly yes, appendfsync always.", s.Name)
		}
		switch {
		case s.Majority:
		case s.Copies > 1:
			caveat("%s does not wait for its replicas; Understudy waits for a majority.", s.Name)
		case s.Copies == 1 && some(func(s facts) bool { return s.Majority && s.Copies != 1 }):
			caveat("%s has no replicas, so it does less work per write; --replication-factor 1 is equivalent.", s.Name)
		}
		if s.Processes == 0 {
			caveat("%s does not report its CPU time or background work, which may slow the next turn.", s.Name)
		}
		if !s.Local {
			caveat("%s is on another machine, with its own cores and disk, and is reached over the network.", s.Name)
		}
	}
	if some(func(s facts) bool { return s.Local }) {
		caveat("The load generator shares %d cores with all nodes on this machine.", c.Cores)
	}
	if c.BusyCores >= 0.25 {
		caveat("Other programs kept %.1f cores busy before the run: trust CPU more than op/s.", c.BusyCores)
	}
	caveat("Clients wait for each reply, so a pause affects fewer latency samples than it would at a fixed rate.")
}

// A benchTable prints cells as they are measured, as a table or as JSON lines.
type benchTable struct {
	out       io.Writer
	json      bool
	compares  bool
	libraries bool
	printed   [][]Cell // by workload
}

func (t *benchTable) begin(c Conditions) {
	switch {
	case t.json && t.compares:
		_ = json.NewEncoder(t.out).Encode(map[string]Conditions{"conditions": c})
	case t.compares:
		t.printConditions(c)
	case !t.json:
		printLine(t.out, 12, "mix", "connections", "op/s", "p50 ms", "p99 ms", "CPU s/100k", "p99.9 ms", "busiest µs")
	}
}

func (t *benchTable) printConditions(c Conditions) {
	for _, s := range c.Servers {
		fmt.Fprintf(t.out, "%s: %s, appendfsync %s, copies of a key: %s, partitions: %s, processes: %s\n",
			s.Name, cmp.Or(s.Version, "version unknown"), cmp.Or(s.Sync, "unknown"),
			figure("%d", s.Copies), figure("%d", s.Partitions), figure("%d", s.Processes))
	}
	fmt.Fprintf(t.out, "\nFair:\n  %s\nCaveats:\n  %s\n\n", strings.Join(c.Fair, "\n  "), strings.Join(c.Caveats, "\n  "))
	fmt.Fprintf(t.out, "Ratios are relative to %s, over all rounds (lowest-highest round). Rounds: %d", c.Servers[0].Name, c.Rounds)
	if c.TurnSeconds > 0 {
		fmt.Fprintf(t.out, ", with turns of %.3g s", c.TurnSeconds)
	}
	fmt.Fprintln(t.out, ".")
	fmt.Fprintln(t.out, "CPU is in seconds per 100,000 operations, for all of a server's processes and for the generator.")
	fmt.Fprintln(t.out, "Busiest is the CPU time of the server's busiest process, in microseconds per operation.")
	fmt.Fprintln(t.out, "Written is the number of bytes per operation that one of its processes wrote to the disk.")
	if t.libraries {
		fmt.Fprintln(t.out, "A client library has a caller for each connection. The callers share a client (one), or each have their own (many).")
		fmt.Fprintln(t.out, "Only the routing replica gives up linearizable reads. Each ratio is relative to the most similar row without a ratio.")
	}
}

// rows prints the cells of one workload.
func (t *benchTable) rows(cells []Cell) {
	t.printed = append(t.printed, cells)
	c := cells[0]
	switch {
	case t.json:
		for _, c := range cells {
			_ = json.NewEncoder(t.out).Encode(c)
		}
	case t.compares:
		t.printComparison(cells)
	default:
		printLine(t.out, 12, c.Mix, c.Connections, figure("%.0f", c.PerSecond), figure("%.2f", c.P50), figure("%.2f", c.P99),
			figure("%.1f", c.CPU), figure("%.2f", c.P999), figure("%.2f", c.BusiestCPU))
	}
}

func (t *benchTable) printComparison(cells []Cell) {
	const line = "  %-*s  %-8s %7s %17v %7s %7s %8s %8s %19v %9s %8s %8s\n"
	width := len("server")
	for _, c := range cells {
		width = max(width, len(c.sideName()))
	}
	fmt.Fprintf(t.out, "\n%v\n", cells[0].workload)
	fmt.Fprintf(t.out, line, width, "server", "routing", "op/s", "ratio", "p50 ms", "p99 ms", "p99.9 ms", "CPU", "CPU ratio", "generator", "busiest", "written")
	for _, c := range cells {
		fmt.Fprintf(t.out, line, width, c.sideName(), c.Routing, figure("%.0f", c.PerSecond), c.Ratio,
			figure("%.2f", c.P50), figure("%.2f", c.P99), figure("%.2f", c.P999),
			figure("%.2f", c.CPU), c.CPURatio, figure("%.2f", c.GeneratorCPU), figure("%.2f", c.BusiestCPU), figure("%.0f", c.Written))
	}
	for _, c := range cells {
		if c.Client == "" && c.CPU > 0 && c.GeneratorCPU > c.CPU {
			fmt.Fprintf(t.out, "  The generator used more CPU than %s (%s), and may have been the bottleneck.\n", c.sideName(), c.Routing)
		}
		if c.BusyTurns > 0 {
			fmt.Fprintf(t.out, "  %s was still busy %v after %d of its turns, and may have slowed the next.\n", c.Server, idleTimeout, c.BusyTurns)
		}
	}
}

// figure formats a number. Zero means unknown, and becomes a dash.
func figure[N int | float64](format string, n N) string {
	if n == 0 {
		return "-"
	}
	return fmt.Sprintf(format, n)
}
