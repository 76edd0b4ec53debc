package bench

import (
	"context"
	"crypto/rand"
	"path/filepath"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A queueLibrary is a placement case that compares a job queue's rate on six nodes with its rate on three nodes.
type queueLibrary struct {
	load string // the load that imitates the library if there is no driver
	jobs int    // the number of jobs in a turn of a driver
	aim  string
	// addRules is what an operator does for the library. If it is nil, the cluster finds the rules.
	addRules func(*growthCluster, context.Context) error
}

var queueLibraries = map[string]queueLibrary{
	"bullmq": {load: "queue", jobs: driverJobs, aim: "no lower"},
	"celery": {load: "celery", jobs: 1000, aim: "at least 0.5", addRules: (*growthCluster).groupCeleryQueues},
}

// PlacementCaseOf returns the placement case with whose name a driver's file name begins, or "" if there is none.
func PlacementCaseOf(driver string) string {
	for name := range queueLibraries {
		if strings.HasPrefix(filepath.Base(driver), name) {
			return name
		}
	}
	return ""
}

func (f *Growth) driverOf(name string) string {
	for _, driver := range f.Drivers {
		if PlacementCaseOf(driver) == name {
			return driver
		}
	}
	return ""
}

// measure returns a row for each binary. The clusters of all binaries take turns.
func (l queueLibrary) measure(ctx context.Context, driver string, binaries []*Growth) (rows [2][]PlacementRow, err error) {
	c, unit := growthCase{load: l.load, client: sentinelClient}, "imitated jobs/s"
	if driver != "" {
		c, unit = growthCase{client: sentinelClient, driver: driver, jobs: l.jobs}, "jobs/s"
	}
	err = withClusterPairs(ctx, binaries, nil, func(clusters []*growthCluster) error {
		for _, g := range clusters {
			if err := l.settle(ctx, g, c); err != nil {
				return err
			}
		}
		totals, err := binaries[0].takeTurns(ctx, c, clusters)
		if err != nil {
			return err
		}
		for i := range binaries {
			figures := newPlacementFigures(totals[2*i+1].perSecond(), totals[2*i].perSecond(), 0)
			rows[i] = []PlacementRow{{Measure: unit, ComparedWith: "three nodes", Aim: l.aim, PlacementFigures: figures}}
		}
		return nil
	})
	return rows, err
}

func (l queueLibrary) settle(ctx context.Context, g *growthCluster, c growthCase) error {
	if l.addRules != nil && g.client.Map().Partitions() > 1 {
		return l.addRules(g, ctx)
	}
	return g.settleRules(ctx, c)
}

// withClusterPairs appends a cluster of three nodes and a cluster of six nodes for each binary to started, and calls do.
func withClusterPairs(ctx context.Context, binaries []*Growth, started []*growthCluster, do func([]*growthCluster) error) error {
	if len(binaries) == 0 {
		return do(started)
	}
	return binaries[0].withEmptyCluster(ctx, directory.DefaultReplicas, func(small *growthCluster) error {
		return binaries[0].withEmptyCluster(ctx, placementNodes, func(large *growthCluster) error {
			return withClusterPairs(ctx, binaries[1:], append(started, small, large), do)
		})
	})
}

var celeryQueues = []string{"high", "celery", "low"}

// groupCeleryQueues keeps Celery's keys in one partition. A binary without groups only gets the rule for the
// unacknowledged jobs, because no rule can join the queues.
func (g *growthCluster) groupCeleryQueues(ctx context.Context) error {
	kind, prefixes := directory.AddRules, []string{"unacked"}
	if g.client.Map().Level >= store.FidelityLevel {
		kind, prefixes = directory.GroupRules, slices.Concat(prefixes, celeryQueues, []string{"_kombu"})
	}
	var list []ring.Rule
	for _, prefix := range prefixes {
		list = append(list, ring.Rule{Prefix: prefix})
	}
	rules, err := ring.NewRules(list...)
	if err != nil {
		return err
	}
	if _, err := g.client.Admin(ctx, directory.Command{Kind: kind, Rules: rules}); err != nil {
		return err
	}
	return g.awaitRules(ctx, prefixes)
}

// celeryJob sends the commands with which Celery adds, takes and acknowledges a job. A worker pops from four lists for
// each queue, one for each priority.
func celeryJob(c *processes.Conn) exchange {
	pop := []string{"BRPOP"}
	for _, priority := range []string{"", "\x06\x163", "\x06\x166", "\x06\x169"} {
		for _, queue := range celeryQueues {
			pop = append(pop, queue+priority)
		}
	}
	pop = append(pop, "0")
	tag, job, jobs := rand.Text(), string(randomValue(1000)), 0
	return func() error {
		jobs++
		for _, pipeline := range [][][]string{
			{{"LPUSH", celeryQueues[jobs%len(celeryQueues)], job}},
			{pop},
			{{"MULTI"}, {"ZADD", "unacked_index", "0", tag}, {"HSET", "unacked", tag, job}, {"EXEC"}},
			{{"MULTI"}, {"ZREM", "unacked_index", tag}, {"HDEL", "unacked", tag}, {"EXEC"}},
		} {
			if err := sendPipeline(c, pipeline); err != nil {
				return err
			}
		}
		return nil
	}
}
