package frontend

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"hash/fnv"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/scale"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/simtest"
)

var (
	workloadsFlag = flag.String("workloads", "", "comma-separated `names` of the workloads; by default each seed draws some")
	fileFlag      = flag.String("file", "", "`path` of a scenario or plan file, which runs as the subtest 'file'")
	callsFlag     = flag.Bool("calls", false, "print every command of the clients")
)

// operationsPerClient is how many operations a client begins outside the bursts of a run, on average.
const operationsPerClient = 40

// useHugePages is replaced on systems that have them.
var useHugePages = func() {}

// TestClients has one subtest for each scenario, which in turn has one for each seed.
func TestClients(t *testing.T) {
	if !simtest.Strict {
		t.Skip("needs the strict build of simtest; run 'make frontend'")
	}
	t.Setenv("SIMTEST_EXACT", "1")
	useHugePages()
	if *fileFlag != "" {
		t.Run("file", func(t *testing.T) { runScenario(t, *fileFlag) })
		return
	}
	for _, name := range builtInScenarios() {
		t.Run(name, func(t *testing.T) { runScenario(t, name) })
	}
}

func runScenario(t *testing.T, scenario string) {
	// The parser must not run inside a run. Its type assertions are cached at random before the runtime is seeded, and each
	// uncached assertion draws a random number.
	var parsed plan.Scenario
	p, drawn, err := library.Load(scenario, 0, func(s *plan.Scenario) { parsed = *s })
	if err != nil {
		t.Fatal(err)
	}
	// With more than one seed, simtest does not fail a single run in which no fault found a target.
	var nodes tuner
	config := simtest.Config{Scenario: scenario, Seeds: 2, Scaled: true, Tuner: &nodes}
	simtest.Run(t, config, func(t *testing.T, c *simtest.Cluster) {
		_, digits, _ := strings.Cut(t.Name(), "/seed=")
		seed, err := strconv.ParseUint(digits, 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		// The clients follow the original plan, so they stay the same while simtest shrinks its faults.
		if drawn {
			p = plan.Draw(parsed, sim.Seed(seed))
		}
		runClients(t, c, p, nodes.settings, nodes.scale)
	})
}

func runClients(t *testing.T, c *simtest.Cluster, p plan.Plan, settings simtest.Settings, reduction scale.Percent) {
	healed := make(chan struct{})
	go func() {
		c.Faultless()
		close(healed)
	}()
	trace := fnv.New64a()
	var calls []driver.Call // printed after the run, because formatting them earlier would change it
	config := blackbox.Config{
		Cluster: simulated{c}, GoClient: c.Client, Operator: c.Client, Seed: blackbox.SeedOf(p), Duration: p.Duration, Healed: healed,
		Pause: max(p.Duration, time.Second) / operationsPerClient, Bursts: blackbox.BurstsOf(p), Conditions: blackbox.ConditionsOf(p),
		WaiterMoves: c.WaiterMoves, KeyMoves: c.KeyMoves, Faults: func() driver.Faults { return faultsOf(c, p) },
		Refusals: func() map[string][]driver.Period { return refusalsOf(c) }, Tally: new(exempt.Tally),
		KnowsSuccessor: c.KnowsSuccessor, OnLargeNodes: c.OnLargeNodes,
		Observe: func(call driver.Call) {
			fmt.Fprintln(trace, call.Client, call.Command, int64(call.Began), int64(call.Ended), uint8(call.Outcome))
			if *callsFlag {
				calls = append(calls, call)
			}
		},
	}
	config.Conditions.Simulated, config.Conditions.Calm = true, isCalm(p)
	config.Conditions.CalmBetweenFaults, config.Conditions.Throttled = isCalmBetweenFaults(p), c.UnreadBytes() > 0 || isThrottled(p.Limits)
	// Unlike TCP, the simulated network does not retransmit a lost message, and the sender may wait a second before it
	// retries. Pipelines, and replies that wait for a feed, can add up several such waits.
	config.Conditions.Busy = p.Network.Loss > 0
	// With the smallest thresholds, the load during planned work fills the log memory, and writes then wait for a second.
	if p.Planned && c.LargeBytes() < 8<<10 {
		config.Conditions.Busy = true
	}
	// Without lanes, the simulated network reorders messages, so a leader sends long entries several times.
	config.Conditions.SlowAtDistance = p.Network.Lanes == 0
	config.Conditions.TinyBatches = reduction.Count(wire.MaxBatchEvents) <= 8
	config.Conditions.KeyOrder, config.Conditions.PartBytes = settings.KeyOrder, settings.LongValueBytes
	config.Conditions.LargeBytes, config.Conditions.ShortTimeout = c.LargeBytes(), settings.Timeout
	config.Conditions.UnreadBytes, config.Conditions.SnapshotPieceBytes = c.UnreadBytes(), p.Limits.Piece
	config.Conditions.SnapshotRate, config.Conditions.StrictCluster = p.Limits.Pace, settings.StrictCluster
	config.Workloads = blackbox.Choose(p, config.Conditions, config.Tally)
	if *workloadsFlag != "" {
		config.Workloads = strings.Split(*workloadsFlag, ",")
	}
	fmt.Fprintln(t.Output(), "workloads:", strings.Join(config.Workloads, ", "))
	report := blackbox.Run(t.Context(), config)
	for _, call := range calls {
		fmt.Fprintf(t.Output(), "%9.3fs  %s %s since %v: %v %s\n",
			call.Ended.Seconds(), call.Client, call.Command, call.Began, call.Outcome, call.Error)
	}
	for _, v := range report.Violations {
		t.Error(v)
	}
	if *summaryFlag {
		s := summarize(config, report, trace.Sum64())
		s.Marks, s.Exemptions = c.Marks(), append(c.Exemptions(), config.Names()...)
		line, err := json.Marshal(s)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Printf("%s%s\n", summaryLabel, line)
	}
}

// faultsOf returns what has been done to a cluster.
func faultsOf(c *simtest.Cluster, p plan.Plan) driver.Faults {
	p.Strikes, p.Absent = c.Injected()
	faults := blackbox.FaultsOf(p, c.Samples(), addressOf)
	faults.DiskStalls = map[string][]time.Duration{}
	for node := 1; node <= p.Servers(); node++ {
		faults.DiskStalls[addressOf(node)] = c.DiskStalls(node)
	}
	return faults
}

func addressOf(node int) string { return cluster.RedisAddress(ring.NodeID(node)) }

// refusalsOf returns the first moments of each network fault. During them, the simulator may report that the fault's
// target refuses connections.
func refusalsOf(c *simtest.Cluster) map[string][]driver.Period {
	const maxHintDelay = 200 * time.Millisecond // as in package cluster
	refusals := map[string][]driver.Period{}
	strikes, _ := c.Injected()
	for _, s := range strikes {
		if family := s.Kind.Family(); family == plan.Cuts || family == plan.Clogs {
			node := addressOf(s.Struck)
			refusals[node] = append(refusals[node], driver.Period{From: s.At, To: s.At + maxHintDelay})
		}
	}
	return refusals
}

// A tuner remembers the settings and the scale of the current run. The clients cannot draw them again, because simtest removes
// some faults from the plan that it passes to the tuner, and replaces its scale.
type tuner struct {
	settings simtest.Settings
	scale    scale.Percent
}

func (t *tuner) Settings(p plan.Plan) simtest.Settings {
	t.settings = drawSettings(p)
	t.settings.Samples = true
	t.scale = scale.Percent(p.Limits.Scale)
	return t.settings
}

// drawSettings gives some runs the weaker pipeline order or the strict cluster mode. In half of the runs on a fast network, commands
// time out before a failover ends, so that the clients see every kind of error.
func drawSettings(p plan.Plan) (s simtest.Settings) {
	r := p.Seed.Stream("settings of " + p.Scenario)
	s.KeyOrder = r.IntN(12) == 0 && *workloadsFlag == ""
	isFast := len(p.SlowLinks)+len(p.Machines)+p.Limits.Bandwidth == 0 && p.Network.Latency+p.Disk.Sync < 10*time.Millisecond
	if r.IntN(2) == 0 && isFast && !p.Lasting.Enabled() && !p.Planned { // a distant node needs the default timeout
		s.Timeout = r.Between(300*time.Millisecond, time.Second)
	}
	// Only plans without faults guarantee that all nodes have heard of a command before its reply.
	s.NearClients = r.IntN(4) == 0 || (isCalm(p) && r.IntN(2) == 0)
	// Each part takes a round trip, so tiny parts on a slow link need the short values that come with this setting.
	hasTinyParts := p.Limits.Scale+p.Limits.Load > 0
	if r.IntN(3) == 0 || (hasTinyParts && len(p.SlowLinks) > 0) {
		s.LongValueBytes = 300
	}
	if r.IntN(2) == 0 {
		s.Preemption = 50 * time.Millisecond
	}
	if c := blackbox.ConditionsOf(p); !c.LimitsSpace() && !p.Lasting.Enabled() && !p.Planned {
		s.StrictCluster = (*workloadsFlag == "" && r.IntN(16) == 0) || (*workloadsFlag == "slots" && p.Seed%2 == 0)
	}
	return s
}

// isCalm reports whether nothing in a plan can delay a message for long.
func isCalm(p plan.Plan) bool {
	return len(p.Strikes) == 0 && !p.Lasting.Enabled() && p.Disk.Open == 0 && isCalmBetweenFaults(p)
}

func isCalmBetweenFaults(p plan.Plan) bool {
	n := p.Network
	return len(p.SlowLinks)+len(p.Machines) == 0 && n.Loss+n.Reorder+n.Tail == 0 && n.Late == 0 && p.Limits.Bandwidth == 0
}

// isThrottled reports whether limits make nodes send, commit or apply data far more slowly than in production.
func isThrottled(l plan.Limits) bool {
	return l.Batch+l.Inflight+l.Flight+l.Uncommitted+l.Bandwidth+l.Mailbox+l.Apply+l.Slice > 0
}

// simulated is a simulated cluster as the clients see it.
type simulated struct{ cluster *simtest.Cluster }

func (s simulated) Nodes() (nodes []blackbox.Node) {
	for _, n := range s.cluster.Nodes() {
		nodes = append(nodes, blackbox.Node{
			Address: n.Address, ReplicaAddress: n.ReplicaAddress, StandaloneAddress: n.StandaloneAddress, SentinelAddress: n.SentinelAddress,
		})
	}
	return nodes
}

func (s simulated) Dial(ctx context.Context, address string) (net.Conn, error) {
	return s.cluster.Dial(ctx, "tcp", address)
}
