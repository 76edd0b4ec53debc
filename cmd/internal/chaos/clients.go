package chaos

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/sim/plan"
)

// An access is the cluster as its clients see it. It implements [blackbox.Cluster].
type access struct {
	network  *network
	machines []*machine
	nodes    atomic.Pointer[[]blackbox.Node]
}

func (a *access) update(members []*node) {
	var nodes []blackbox.Node
	for _, n := range members {
		nodes = append(nodes, blackbox.Node{Address: n.redis, ReplicaAddress: n.replica})
	}
	if len(nodes) > 0 {
		a.nodes.Store(&nodes)
	}
}

func (a *access) Nodes() []blackbox.Node { return *a.nodes.Load() }

// Dial refuses addresses outside the run, wherever a redirect may point.
func (a *access) Dial(ctx context.Context, address string) (net.Conn, error) {
	for _, m := range a.machines {
		if address == m.redis || address == m.replica {
			return a.network.dial(ctx, m, address)
		}
	}
	return nil, fmt.Errorf("%s is not a Redis address of this cluster", address)
}

// startClients runs the clients in the background. The returned function reports whether they have finished.
func (r *run) startClients(healed <-chan struct{}) (done func() bool) {
	p := r.carriedOut()
	conditions := blackbox.ConditionsOf(p)
	conditions.OldLevel = r.From != ""
	conditions.Static = false // every real cluster has a directory group
	r.result.Workloads = r.Only
	if len(r.Only) == 0 {
		r.result.Workloads = blackbox.Choose(r.Plan, conditions)
	}
	config := blackbox.Config{
		Cluster: r.access, Seed: blackbox.SeedOf(p), Workloads: r.result.Workloads, Duration: p.Duration, Healed: healed,
		Pause: p.Work.Pause, Bursts: blackbox.BurstsOf(p), Conditions: conditions, Observe: r.result.timeline.add,
	}
	finished := false
	r.background.Go(func() {
		report := blackbox.Run(r.ctx, config)
		r.clients = &report // read only after all goroutines have ended
		r.post(func() { finished = true })
	})
	return func() bool { return finished }
}

// Real nodes take a snapshot or compact their journal after 1 MiB at the earliest, which is more than the clients write
// in a short run. If a plan lowers these limits, the run therefore adds writes that grow the logs but change no data.
const (
	ballastBytes = 48 << 10
	ballastEvery = 50 * time.Millisecond
)

func (r *run) needsBallast() bool {
	l := r.Plan.Limits
	return (l.Snapshot > 0 || l.Generation > 0) && l.Bandwidth == 0
}

// writeBallast writes to the partitions in turn until the faults end.
func (r *run) writeBallast() {
	ctx, value := r.network.impaired, make([]byte, ballastBytes)
	for i := 0; ctx.Err() == nil; i++ {
		key := keyIn(r.operator.Map().Map, i%r.Plan.Cluster.Partitions)
		attempt, cancel := context.WithTimeout(ctx, time.Second)
		_, _ = r.operator.Do(attempt, kv.Op{Kind: kv.Put, Key: key, Value: value, If: kv.IfPresent}) // faults make some fail
		cancel()
		sleep(ctx, ballastEvery)
	}
}

// carriedOut returns the plan without the faults and conditions that the run omits.
func (c Config) carriedOut() plan.Plan {
	p := c.Plan
	p.Clocks, p.Machines, p.Strikes = nil, nil, nil
	p.Limits = plan.Limits{Memory: wholeMiB(p.Limits.Memory) * mib}
	for _, s := range c.Plan.Strikes {
		if c.whyNot(s.Kind) == "" {
			p.Strikes = append(p.Strikes, s)
		}
	}
	return p
}
