package bench

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/cmd/internal/terminal"
)

// A routing selects the node to which a client sends a command.
const (
	AnyNode     = "any"
	LeaderKnown = "leader"
	Follower    = "follower"
	ReplicaPort = "replica" // the replica port of any node
)

// A benchRun measures its sides in turns. A machine's speed drifts, so only turns of the same round are compared, and
// every other round runs in reverse order.
type benchRun struct {
	targets   []*target
	sides     []side
	duration  time.Duration // the total of a side's turns for one workload
	rounds    int
	busyCores float64
	progress  io.Writer
}

// A side is a target together with the clients that drive it.
type side struct {
	*target
	routing   string
	library   *Library // nil for the Redis protocol
	instances string   // of the library's client
}

// add adds a target, which the run will stop. It adds a side for each routing that makes a difference for this target.
func (b *benchRun) add(ctx context.Context, t *target, routings []string) error {
	b.targets = append(b.targets, t)
	if err := t.inspect(ctx); err != nil {
		return fmt.Errorf("%s: %w", t.Name, err)
	}
	b.addRoutings(t, routings)
	return nil
}

func (b *benchRun) addRoutings(t *target, routings []string) {
	before := len(b.sides)
	switch {
	case !t.sharded:
		routings = []string{AnyNode}
	case !t.forwards:
		routings = []string{LeaderKnown}
	}
	for _, r := range routings {
		lacksIt := (r == ReplicaPort && len(t.replicas) == 0) || (r == Follower && len(t.addresses) == 1)
		if !lacksIt {
			b.sides = append(b.sides, side{target: t, routing: r})
		}
	}
	if len(b.sides) == before {
		b.sides = append(b.sides, side{target: t, routing: AnyNode})
	}
}

// sidesFor returns a copy of the run without the sides that are redundant for a workload. Replica reads make no difference
// to a workload without reads, and one caller cannot have many instances.
func (b benchRun) sidesFor(w workload) *benchRun {
	reads, _ := ReadShare(w.Mix)
	all := b.sides
	b.sides = slices.DeleteFunc(slices.Clone(all), func(s side) bool {
		has := func(routing, instances string) bool {
			return slices.Contains(all, side{s.target, routing, s.library, instances})
		}
		sameWrites := reads == 0 && s.routing == ReplicaPort && (has(AnyNode, s.instances) || has(LeaderKnown, s.instances))
		sameCaller := w.Connections == 1 && s.instances == ManyInstances && has(s.routing, OneInstance)
		return sameWrites || sameCaller
	})
	return &b
}

func (b *benchRun) stop() {
	for _, t := range b.targets {
		if t.stop != nil {
			t.stop()
		}
	}
}

func (b *benchRun) run(ctx context.Context, workloads []workload, table *benchTable) error {
	for _, t := range b.targets {
		if t.stop == nil {
			fmt.Fprintf(b.progress, "Overwriting key:0 to key:%d at %s. These keys are not deleted afterwards.\n", workloads[0].Keys-1, t.Name)
		}
		if t.rival == nil && (t.stop != nil || table.compares) { // without a comparison, connect only to the nodes in --addr
			t.watch(ctx)
		}
	}
	table.begin(b.conditions())
	if err := b.addIdleKeys(ctx, workloads[0].IdleKeys); err != nil {
		return err
	}
	filled := 0 // the size of the values in the servers
	for i, w := range workloads {
		if w.Mix == FillMix || w.redisBenchmark != "" || w.driver != "" {
			filled = 0
		} else if w.ValueBytes != filled && w.temporaryKeys() == nil && w.Mix != scriptMix && w.Mix != functionMix {
			if err := b.fill(ctx, w); err != nil {
				return err
			}
			filled = w.ValueBytes
		}
		load := b.sidesFor(w)
		var contenders []contender
		for _, s := range load.sides {
			contenders = append(contenders, contender{s, w})
		}
		turns, err := b.alternate(ctx, contenders, fmt.Sprintf("load %d of %d", i+1, len(workloads)))
		if err != nil {
			return err
		}
		table.rows(load.cells(w, turns))
	}
	return nil
}

func (b *benchRun) fill(ctx context.Context, w workload) error {
	bar := terminal.NewCountBar(b.progress, len(b.targets)*w.Keys, "filling")
	defer bar.Finish()
	for _, t := range b.targets {
		err := t.fill(ctx, w, func(n int) { _ = bar.Add(n) })
		if err == nil {
			_, _, err = t.awaitIdle(ctx, idleTimeout)
		}
		if err != nil {
			return fmt.Errorf("filling %s: %w", t.Name, err)
		}
	}
	return nil
}

// A contender is a side with the workload that it runs in its turns.
type contender struct {
	side
	load workload
}

// alternate runs all rounds, and returns the turns by contender and round.
func (b *benchRun) alternate(ctx context.Context, contenders []contender, name string) ([][]turn, error) {
	bar := terminal.NewStepBar(b.progress, b.rounds*len(contenders), name)
	defer bar.Finish()
	turns := make([][]turn, len(contenders))
	for round := range b.rounds {
		order := slices.All(contenders)
		if round%2 == 1 {
			order = slices.Backward(contenders)
		}
		for i, s := range order {
			t, err := s.turn(ctx, s.load, b.duration/time.Duration(b.rounds))
			if err != nil {
				return nil, fmt.Errorf("%s (%v): %w", s.Name, s.load, err)
			}
			turns[i] = append(turns[i], t)
			_ = bar.Add(1)
		}
	}
	return turns, nil
}

// A turn holds the measurements of one side for one round, during which the other sides were idle.
type turn struct {
	operations   int
	took         time.Duration
	latencies    []time.Duration
	p50, p99     float64 // in milliseconds, if redis-benchmark has measured the latencies
	cpu          float64 // the target's CPU seconds, including the background work after the turn
	busiestCPU   float64 // the CPU seconds of its busiest process
	written      int64   // the most bytes that one of its processes has written to the disk
	generatorCPU float64
	idle         bool // whether the background work ended before the next turn
}

func (t turn) perSecond() float64 { return float64(t.operations) / t.took.Seconds() }

func (t turn) per100k(seconds float64) float64 { return seconds / float64(t.operations) * 100_000 }

// warmUp is the unmeasured time before a turn, in which the buffers of new connections grow and quiesced partitions
// wake up.
const warmUp = 30 * time.Millisecond

// turn drives the side for d, and waits until it is idle again.
func (s side) turn(ctx context.Context, w workload, d time.Duration) (t turn, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	drive, err := s.prepare(ctx, w, d)
	if err != nil {
		return t, err
	}
	before, _, err := s.activity()
	if err != nil {
		return t, err
	}
	used, written, own := s.used, s.written(), ownCPU()
	if t, err = drive(); err != nil {
		return t, err
	}
	t.generatorCPU = ownCPU() - own
	after, idle, err := s.awaitIdle(ctx, idleTimeout)
	t.cpu, t.idle = after-before, idle
	for i := range used {
		t.busiestCPU = max(t.busiestCPU, s.used[i]-used[i])
	}
	for i, total := range s.written() {
		t.written = max(t.written, total-written[i])
	}
	if err == nil && w.Mix == FillMix {
		err = s.flush(ctx)
	}
	if keys := w.temporaryKeys(); err == nil && len(keys) > 0 {
		if err = s.delete(ctx, keys); err == nil {
			_, _, err = s.awaitIdle(ctx, idleTimeout)
		}
	}
	return t, err
}

// prepare connects the side's clients until ctx ends, and returns the function that runs a turn of about d.
func (s side) prepare(ctx context.Context, w workload, d time.Duration) (func() (turn, error), error) {
	if w.prepare != nil {
		return w.prepare(ctx, d)
	}
	if s.library != nil {
		return s.prepareLibrary(ctx, w, d)
	}
	routes, err := s.routes(ctx, w)
	switch {
	case err != nil:
		return nil, err
	case w.redisBenchmark != "":
		return prepareRedisBenchmark(ctx, s.target, routes, w, d)
	case w.driver != "":
		return prepareDriver(ctx, s.target, routes, w, d)
	}
	return prepareGenerator(ctx, s.target, routes, w, d)
}

// routes returns a route for each connection. With the routing LeaderKnown, a connection uses only keys that its node
// leads, as in redis-benchmark --cluster, and each node gets connections in proportion to its keys.
func (s side) routes(ctx context.Context, w workload) (routes []route, err error) {
	if s.routing == Follower {
		routes, err = side{target: s.target, routing: LeaderKnown}.routes(ctx, w)
		for i := range routes {
			routes[i].address = s.follower(routes[i].address)
		}
		return routes, err
	}
	addresses := s.addresses
	if s.routing == ReplicaPort {
		addresses = s.replicas
	} else if s.routing == LeaderKnown && w.writesCollection() {
		leaders, err := s.leaderRoutes(ctx, 1)
		if err != nil {
			return nil, err
		}
		addresses = []string{leaders[0].address}
	}
	if s.routing != LeaderKnown || w.writesCollection() {
		for i := range w.Connections {
			routes = append(routes, route{address: addresses[i%len(addresses)]})
		}
		return routes, nil
	}
	leaders, err := s.leaderRoutes(ctx, w.Keys)
	keys := 0
	for _, r := range leaders {
		keys += len(r.keys)
		for len(routes) < (keys*w.Connections+w.Keys/2)/w.Keys {
			routes = append(routes, r)
		}
	}
	return routes, err
}

// busyCores returns how many of the machine's cores are in use, or zero on a system without /proc.
func busyCores(ctx context.Context) float64 {
	used := func() time.Duration {
		var user, nice, system time.Duration
		stat, _ := os.ReadFile("/proc/stat")
		_, _ = fmt.Sscanf(string(stat), "cpu %d %d %d", &user, &nice, &system)
		return (user + nice + system) * processes.ProcTick
	}
	before, began := used(), time.Now()
	sleep(ctx, 20*processes.ProcTick)
	return float64(used()-before) / float64(time.Since(began))
}

// ownCPU returns the CPU seconds that this process and its exited children have used.
func ownCPU() (seconds float64) {
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
		var used syscall.Rusage
		_ = syscall.Getrusage(who, &used) // the times stay zero after an error
		seconds += time.Duration(used.Utime.Nano() + used.Stime.Nano()).Seconds()
	}
	return seconds
}
