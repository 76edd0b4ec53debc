package resp_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/simtest"
)

// Links take 0.5 ms each way, and a sync takes 1 ms.
const growingCluster = `name: growth
duration: 10m
cluster: {nodes: 3, partitions: 1, replication: 3, auto: true}
elastic: {start: members, grace: 15m, spare: 9}
workload: {clients: 1, keys: 1, pause: 1s}
network: {latency: 500us, lanes: 1}
disk: {sync: 1ms}
`

// queueJob adds a job, takes it and completes it. Like the scripts of job queues, it computes the names of its keys.
const queueJob = `local q = ARGV[1]
local id = redis.call('incr', KEYS[1])
assert(redis.call('exists', q .. id) == 0)
redis.call('hset', q .. id, 'name', 'mail')
redis.call('lpush', q .. (redis.call('hget', q .. 'meta', 'list') or 'wait'), id)
redis.call('xadd', q .. 'events', 'maxlen', '~', 100, '*', 'added', id)
assert(#redis.call('zrangebyscore', q .. 'delayed', 0, id) == 0)
local taken = redis.call('rpoplpush', q .. 'wait', q .. 'active')
assert(redis.call('hget', q .. taken, 'name') == 'mail')
assert(redis.call('lrem', q .. 'active', -1, taken) == 1)
return redis.call('del', q .. taken)`

type simulatedQueue struct {
	t      *testing.T
	db     *redis.Client
	prefix string
}

func (q simulatedQueue) job() {
	if err := q.db.Eval(q.t.Context(), queueJob, []string{q.prefix + "id"}, q.prefix).Err(); err != nil {
		q.t.Error(err)
	}
}

// trickle runs about five jobs a second.
func (q simulatedQueue) trickle(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		q.job()
	}
}

// rate returns the jobs per simulated second of 50 workers. It is a median, because the first bursts after a pause are slower.
func (q simulatedQueue) rate() float64 {
	rates := make([]float64, 7)
	for i := range rates {
		rates[i] = q.burst()
	}
	slices.Sort(rates)
	return rates[len(rates)/2]
}

func (q simulatedQueue) burst() float64 {
	const workers, jobs = 50, 8
	var running sync.WaitGroup
	began := time.Now()
	for range workers {
		running.Go(func() {
			for range jobs {
				q.job()
			}
		})
	}
	running.Wait()
	return workers * jobs / time.Since(began).Seconds()
}

func TestSimulatedQueuesStayFastWhenTheClusterGrows(t *testing.T) {
	servertest.SkipIfShort(t, "it simulates twelve nodes")
	file := filepath.Join(t.TempDir(), "growth.yaml")
	if err := os.WriteFile(file, []byte(growingCluster), 0o600); err != nil {
		t.Fatal(err)
	}
	simtest.Run(t, simtest.Config{Scenario: file, Seeds: 1}, func(t *testing.T, c *simtest.Cluster) {
		db := redis.NewClient(&redis.Options{
			Addr: c.StandaloneAddresses()[0], Dialer: c.Dial, PoolSize: 50, ReadTimeout: time.Minute,
			MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
		})
		defer db.Close()
		observer, early := c.Client(), simulatedQueue{t, db, "bull:mail:"}
		early.trickle(5 * time.Second)
		must(observer.Admin(t.Context(), directory.Command{Kind: directory.Lead, Nodes: []ring.NodeID{1}}))(t) // the baseline has no extra hop
		early.trickle(15 * time.Second)
		before := early.rate()
		for _, size := range []struct{ nodes, partitions int }{{4, 16}, {6, 16}, {12, 64}} {
			for range size.nodes - len(c.Nodes()) {
				c.Strike(plan.Strike{Kind: plan.Join, Target: plan.On(1), For: time.Second})
			}
			time.Sleep(30 * time.Second) // the first queue is idle, so its rule must date from before the growth
			late := simulatedQueue{t, db, fmt.Sprint("late", size.nodes, ":")}
			late.trickle(30 * time.Second)
			if m := must(observer.Admin(t.Context(), directory.Command{}))(t); len(m.Members) != size.nodes || m.Partitions() != size.partitions {
				t.Fatalf("the cluster has %d nodes and %d partitions, want %+v", len(m.Members), m.Partitions(), size)
			}
			if moves := c.KeyMoves(early.prefix + "id"); size.nodes == 4 && len(moves) > 1 {
				t.Errorf("the known queue was scattered and gathered again, at %v", moves)
			}
			for _, q := range []simulatedQueue{early, late} {
				ratio := q.rate() / before
				t.Logf("%d nodes: %s runs at %.2f of %.0f jobs per second", size.nodes, q.prefix, ratio, before)
				if ratio < 0.6 {
					t.Errorf("%d nodes: %s has kept less than 0.6 of its rate", size.nodes, q.prefix)
				}
			}
		}
	})
}
