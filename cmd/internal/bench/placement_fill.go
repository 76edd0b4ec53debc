package bench

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

const (
	smallNodeBytes = 32 * mib
	// The writes add 0.5 MiB per second, which fills six small nodes in two minutes.
	fillWritesPerSecond, fillValueBytes = 32, 16 << 10
	// Logins begin earlier than those writes, so that their prefix can get a rule while it is still small.
	loginsPerSecond, loginHeadStart = 3, 30 * time.Second
	// fillCycle is the number of writes after which their distribution over the keys repeats.
	fillCycle = 20
)

// unevenBacklogs gives four queues 25, 20, 10 and 5% of the data.
var unevenBacklogs = []int{5, 4, 2, 1}

// A fillCase writes keys with one prefix until the first OOM reply.
type fillCase struct {
	backlogs   []int // how many writes of each cycle go to each queue; the other writes create strings
	largeNodes int   // the number of nodes with twice the memory limit
	logins     bool  // whether transactions use the prefix too
}

// A filled describes a cluster after its first OOM reply.
type filled struct {
	sizes []float64 // the bytes in one copy of each partition
	moves moveLog
	pace  float64
}

func measurePrefix(ctx context.Context, f *Growth) ([]PlacementRow, error) {
	run := func(f Growth, noRules bool, result *filled) func(context.Context) error {
		f.NoRules = noRules
		return func(ctx context.Context) error { return fillCase{logins: true}.run(ctx, &f, result) }
	}
	var with, without filled
	if err := runConcurrently(ctx, run(*f, false, &with), run(*f, true, &without)); err != nil {
		return nil, err
	}
	return []PlacementRow{with.storedRow("rules auto off", sumOf(without.sizes))}, nil
}

func (c fillCase) measure(ctx context.Context, f *Growth) ([]PlacementRow, error) {
	var result filled
	if err := c.run(ctx, f, &result); err != nil {
		return nil, err
	}
	best := mostStored(c.limits(), directory.DefaultReplicas)
	return []PlacementRow{result.storedRow("best placement", best), result.movedRow(c.limits())}, nil
}

func (r filled) storedRow(comparedWith string, reference float64) PlacementRow {
	return PlacementRow{
		Measure: "MiB before OOM", ComparedWith: comparedWith, Aim: "at least 0.85",
		PlacementFigures: newPlacementFigures(sumOf(r.sizes)/mib, reference/mib, r.pace),
	}
}

// movedRow counts each copy at the final size of its partition, as the reference does. The actual copies were smaller.
func (r filled) movedRow(limits []float64) PlacementRow {
	var moved float64
	for _, partition := range r.moves.copies {
		moved += r.sizes[partition]
	}
	// The last writes may have taken a node slightly beyond its limit, which the reference may then exceed too.
	allowed := slices.Clone(limits)
	for node, sizes := range r.heldIn(r.moves.last) {
		allowed[node] = max(allowed[node], sumOf(sizes))
	}
	return PlacementRow{
		Measure: "MiB moved", ComparedWith: "least needed", Aim: "at most 2",
		PlacementFigures: newPlacementFigures(moved/mib, leastMoved(r.heldIn(r.moves.first), allowed)/mib, r.pace),
	}
}

// heldIn returns the sizes of each node's replicas under the placement of m.
func (r filled) heldIn(m ring.Map) [][]float64 {
	held := make([][]float64, placementNodes)
	for partition, owners := range m.Owners {
		for _, id := range owners {
			held[id-1] = append(held[id-1], r.sizes[partition])
		}
	}
	return held
}

func (c fillCase) limits() []float64 {
	limits := slices.Repeat([]float64{smallNodeBytes}, placementNodes)
	for node := range c.largeNodes {
		limits[node] *= 2
	}
	return limits
}

func (c fillCase) run(ctx context.Context, f *Growth, result *filled) error {
	limited := *f
	limited.prepareNode = func(node int, cmd *exec.Cmd) {
		cmd.Args = append(cmd.Args, fmt.Sprintf("--max-memory=%.0fMiB", c.limits()[node]/mib))
	}
	return limited.withEmptyCluster(ctx, placementNodes, func(g *growthCluster) (err error) {
		if err := c.fill(ctx, g, result); !errors.Is(err, errFull) {
			return err
		}
		result.sizes, err = g.partitionSizes(ctx)
		return err
	})
}

// fill runs the load until it fails, normally with errFull.
func (c fillCase) fill(ctx context.Context, g *growthCluster, result *filled) error {
	first := g.client.Map().Map
	result.moves = moveLog{first: first, last: first}
	tasks := []func(context.Context) error{func(ctx context.Context) error { return result.moves.watch(ctx, g) }}
	began := time.Now()
	if c.logins {
		began = began.Add(loginHeadStart)
		tasks = append(tasks, g.sendLogins)
	}
	var writes atomic.Int64
	queues, value := c.queueCycle(first), strings.Repeat("v", fillValueBytes)
	write := func() [][]string {
		n := int(writes.Add(1))
		if n%fillCycle < len(queues) {
			return [][]string{{"RPUSH", queues[n%fillCycle], value}}
		}
		return [][]string{{"SET", fmt.Sprint("myapp:cache:", n), value}}
	}
	tasks = append(tasks, func(ctx context.Context) error {
		sleep(ctx, time.Until(began))
		return g.sendPaced(ctx, fillWritesPerSecond, write)
	})
	err := runConcurrently(ctx, tasks...)
	result.pace = float64(writes.Load()) / time.Since(began).Seconds() / fillWritesPerSecond
	return err
}

// queueCycle returns the key of each write to a queue in one cycle. Hash tags put the queues into different partitions
// of the last node, which is small, so that the case does not depend on a lucky hash.
func (c fillCase) queueCycle(m ring.Map) (keys []string) {
	partitions := m.PartitionsOf(placementNodes)
	for i, writes := range c.backlogs {
		for tag := 0; ; tag++ {
			if key := fmt.Sprintf("myapp:queue:{%d}", tag); m.Locate([]byte(key)) == partitions[i] {
				keys = append(keys, slices.Repeat([]string{key}, writes)...)
				break
			}
		}
	}
	return keys
}

func (g *growthCluster) sendLogins(ctx context.Context) error {
	var logins atomic.Int64
	return g.sendPaced(ctx, loginsPerSecond, func() [][]string {
		id := fmt.Sprint(logins.Add(1))
		return [][]string{{"MULTI"}, {"SETEX", "myapp:session:" + id, "600", "x"}, {"SADD", "myapp:user:" + id + ":sessions", id}, {"EXEC"}}
	})
}

// partitionSizes returns the memory that each partition uses at its leader.
func (g *growthCluster) partitionSizes(ctx context.Context) (sizes []float64, err error) {
	v, err := g.viewsWithLeaders(ctx)
	if err != nil {
		return nil, err
	}
	for partition := range g.client.Map().Partitions() {
		replica, _ := v[v.leader(partition)].Replica(partition)
		sizes = append(sizes, float64(replica.Summary.MemoryBytes))
	}
	return sizes, nil
}

// A moveLog records the replicas that a cluster creates, including those of unfinished and canceled moves.
type moveLog struct {
	first, last ring.Map
	copies      []int // the partition of each new replica
}

func (l *moveLog) watch(ctx context.Context, g *growthCluster) error {
	const readsPerSecond = 4
	return repeatPaced(ctx, readsPerSecond, func() error {
		m, err := g.client.Admin(ctx, directory.Command{})
		if err == nil {
			l.record(m)
		}
		return err
	})
}

func (l *moveLog) record(m ring.Map) {
	for partition := range m.Owners {
		for _, id := range m.Holders(partition) {
			if !slices.Contains(l.last.Holders(partition), id) {
				l.copies = append(l.copies, partition)
			}
		}
	}
	l.last = m
}
