package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
)

const (
	leaderQueues, busyQueues = 12, 3
	// Every queue gets quietCalls per second, which earns it an automatic rule. A busy queue also gets busyPipelines per
	// second, each of busyPipeline calls.
	quietCalls, busyPipelines, busyPipeline = 4, 5, 30
	busyTime                                = time.Minute
)

// errFinished ends the loads of a case that has its result.
var errFinished = errors.New("the case has finished")

// A leaderRun measures the busiest leader after some queues have become busy.
type leaderRun struct {
	*growthCluster
	calls   [leaderQueues]atomic.Int64
	figures PlacementFigures
}

func measureLeaders(ctx context.Context, f *Growth) ([]PlacementRow, error) {
	var r leaderRun
	err := f.withEmptyCluster(ctx, placementNodes, func(g *growthCluster) error {
		r.growthCluster = g
		tasks := []func(context.Context) error{r.addBusyLoad}
		for queue := range leaderQueues {
			tasks = append(tasks, r.load(queue, 1, quietCalls))
		}
		return runConcurrently(ctx, tasks...)
	})
	if !errors.Is(err, errFinished) {
		return nil, err
	}
	return []PlacementRow{{Measure: "busiest leader's calls/s", ComparedWith: "best placement", Aim: "at most 1.25", PlacementFigures: r.figures}}, nil
}

// load returns a task that rotates a job through two lists of a queue.
func (r *leaderRun) load(queue, perSecond, pipeline int) func(context.Context) error {
	const script = `redis.call('LPUSH', KEYS[1], 'job') redis.call('RPOPLPUSH', KEYS[1], KEYS[2]) return redis.call('RPOP', KEYS[2])`
	call := []string{"EVAL", script, "2", leaderQueueKey(queue, "waiting"), leaderQueueKey(queue, "active")}
	return func(ctx context.Context) error {
		return r.sendPaced(ctx, perSecond, func() [][]string {
			r.calls[queue].Add(int64(pipeline))
			return slices.Repeat([][]string{call}, pipeline)
		})
	}
}

func leaderQueueKey(queue int, list string) string {
	return fmt.Sprintf("myapp:queue%d:%s", queue, list)
}

// addBusyLoad waits until all queues have rules, and then loads the queues that share their leaders the most.
func (r *leaderRun) addBusyLoad(ctx context.Context) error {
	var keys []string
	for queue := range leaderQueues {
		keys = append(keys, leaderQueueKey(queue, "waiting"))
	}
	if err := r.awaitRules(ctx, keys); err != nil {
		return err
	}
	led, err := r.queuesByLeader(ctx)
	if err != nil {
		return err
	}
	slices.SortStableFunc(led, func(a, b []int) int { return cmp.Compare(len(b), len(a)) })
	tasks := []func(context.Context) error{r.count}
	for _, queue := range slices.Concat(led...)[:busyQueues] {
		tasks = append(tasks, r.load(queue, busyPipelines, busyPipeline))
	}
	return runConcurrently(ctx, tasks...)
}

// count measures each queue's rate at the clients for busyTime, and attributes it to the queue's leader at the end.
func (r *leaderRun) count(ctx context.Context) error {
	for queue := range r.calls {
		r.calls[queue].Store(0)
	}
	sleep(ctx, busyTime)
	var rates []float64
	for queue := range r.calls {
		rates = append(rates, float64(r.calls[queue].Load())/busyTime.Seconds())
	}
	led, err := r.queuesByLeader(ctx)
	if err != nil {
		return err
	}
	byNode := make([]float64, placementNodes)
	for node, queues := range led {
		for _, queue := range queues {
			byNode[node] += rates[queue]
		}
	}
	pace := sumOf(rates) / (leaderQueues*quietCalls + busyQueues*busyPipelines*busyPipeline)
	r.figures = newPlacementFigures(slices.Max(byNode), leastBusiest(rates, placementNodes), pace)
	return errFinished
}

// queuesByLeader returns the queues that each node leads.
func (r *leaderRun) queuesByLeader(ctx context.Context) ([][]int, error) {
	m, mapErr := r.client.Admin(ctx, directory.Command{})
	v, viewsErr := r.viewsWithLeaders(ctx)
	if err := cmp.Or(mapErr, viewsErr); err != nil {
		return nil, err
	}
	led := make([][]int, placementNodes)
	for queue := range leaderQueues {
		key := leaderQueueKey(queue, "waiting")
		if !hasRule(m, key) {
			return nil, fmt.Errorf("the key %s has lost its rule", key)
		}
		node := v.leader(m.Locate([]byte(key)))
		led[node] = append(led[node], queue)
	}
	return led, nil
}
