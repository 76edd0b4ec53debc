package chaos

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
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
		nodes = append(nodes, blackbox.Node{
			Address: n.redis, ReplicaAddress: n.replica, StandaloneAddress: n.standalone, SentinelAddress: n.sentinel, HealthAddress: n.health,
		})
	}
	if len(nodes) > 0 {
		a.nodes.Store(&nodes)
	}
}

func (a *access) Nodes() []blackbox.Node { return *a.nodes.Load() }

func (a *access) Dial(ctx context.Context, address string) (net.Conn, error) {
	m, err := a.machineAt(address)
	if err != nil {
		return nil, err
	}
	return a.network.dial(ctx, m, address)
}

// DialDirectly is for clients with [driver.Options.Direct], whose links have no faults.
func (a *access) DialDirectly(ctx context.Context, address string) (net.Conn, error) {
	if _, err := a.machineAt(address); err != nil {
		return nil, err
	}
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// machineAt refuses addresses outside the run, wherever a redirect may point.
func (a *access) machineAt(address string) (*machine, error) {
	for _, m := range a.machines {
		if slices.Contains([]string{m.redis, m.replica, m.standalone, m.sentinel, m.health}, address) {
			return m, nil
		}
	}
	return nil, fmt.Errorf("%s is not a client address of this cluster", address)
}

// Workloads returns the names that [Config.Only] may have.
func Workloads() []string { return append(blackbox.Workloads(), goWorkloadName) }

// conditions returns what the clients may expect of the cluster.
func (c Config) conditions() driver.Conditions {
	conditions := blackbox.ConditionsOf(c.carriedOut())
	limitsFiles := func(s plan.Strike) bool { return s.Kind == plan.FailAppend || s.Kind == plan.ExhaustFiles }
	conditions.FailingFiles = slices.ContainsFunc(c.Plan.Strikes, limitsFiles)
	conditions.OldLevel = c.From != ""
	conditions.Busy = !c.Plan.Lasting.Enabled() && !slices.Equal(c.Only, []string{blackbox.ApplicationsWorkload})
	conditions.Static = false // every real cluster has a directory group
	return conditions
}

// workloads returns the workloads of the run. The Go clients and the applications join those that the seed draws, if they can.
func (c Config) workloads() []string {
	if len(c.Only) > 0 {
		return c.Only
	}
	names := blackbox.Choose(c.Plan, c.conditions(), nil)
	for _, name := range []string{goWorkloadName, blackbox.ApplicationsWorkload} {
		if more := append(slices.Clip(names), name); blackbox.CheckChoice(more, c.conditions()) == nil {
			names = more
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// startClients runs the clients in the background. They stop some time after the context faults is canceled. The
// returned function reports whether they have finished.
func (r *run) startClients(faults context.Context) (done func() bool) {
	p := r.carriedOut()
	r.result.Workloads = r.workloads()
	// The Redis clients must finish last, because the fills workload ends with FLUSHALL.
	goFinished := make(chan struct{})
	config := blackbox.Config{
		Cluster: r.access, Seed: blackbox.SeedOf(p), Workloads: r.result.Workloads, Duration: p.Duration, Healed: goFinished,
		Pause: p.Work.Pause, Bursts: blackbox.BurstsOf(p), Conditions: r.conditions(), Observe: r.result.timeline.add,
		Faults: func() driver.Faults { return r.injected }, Operator: func() *client.Client { return r.operator },
	}
	r.background.Go(func() {
		defer close(goFinished)
		if slices.Contains(config.Workloads, goWorkloadName) {
			w := &goWorkload{
				Config: r.Config, ctx: r.ctx, faults: faults, addresses: r.peerAddresses(), began: r.began,
				observe: config.Observe, logf: r.logf,
			}
			r.goReport = w.run()
		}
		<-faults.Done()
	})
	finished := false
	r.background.Go(func() {
		r.redisReport = blackbox.Run(r.ctx, config)
		r.post(func() { finished = true })
	})
	return func() bool { return finished }
}

// describeFaults returns the faults that were injected, for the checks of availability.
func (r *run) describeFaults() driver.Faults {
	p := r.carriedOut()
	p.Strikes, p.Absent = nil, nil
	p.Elastic.Start = plan.FromMembers // a real cluster has a directory group, and is complete before the faults begin
	for _, f := range withOutcome(r.faults, Injected) {
		if f.Kind == absence {
			a := f.absence
			a.From, a.To = f.From, f.Until
			p.Absent = append(p.Absent, a)
			continue
		}
		s := f.Strike
		s.At, s.For, s.Struck = f.From, f.Until-f.From, int(f.Node)
		p.Strikes = append(p.Strikes, s)
	}
	return blackbox.FaultsOf(p, r.samples, func(id int) string {
		if n := r.nodeOf(ring.NodeID(id)); n != nil {
			return n.redis
		}
		return fmt.Sprint("node ", id) // a split may name a node that has not joined
	})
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
		key := keyIn(r.operator.Map().Map, i)
		attempt, cancel := context.WithTimeout(ctx, time.Second)
		_, _ = r.operator.Do(attempt, store.Op{Kind: store.Put, Key: key, Value: value, If: store.IfPresent}) // faults make some fail
		cancel()
		sleep(ctx, ballastEvery)
	}
}

// carriedOut returns the plan without the faults and conditions that the run omits.
func (c Config) carriedOut() plan.Plan {
	p := c.Plan
	p.Clocks, p.Machines, p.Strikes = nil, nil, nil
	p.Limits = plan.Limits{Memory: wholeMiB(p.Limits.Memory) * mib, Bandwidth: p.Limits.Bandwidth}
	p.Disk = plan.Disk{}
	for _, s := range c.Plan.Strikes {
		if c.whyNot(s.Kind) == "" {
			p.Strikes = append(p.Strikes, s)
		}
	}
	return p
}
