package bench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

// A growthCluster is one of the clusters that [Growth] measures.
type growthCluster struct {
	*processes.Cluster
	client *client.Client
	master string // the standalone port to which Sentinel clients are sent
}

// prepare finds the master, waits until the leaders are in place, and turns balancing on.
func (g *growthCluster) prepare(ctx context.Context) error {
	c, err := processes.Dial(ctx, g.Standalone[0], g.TLS)
	if err != nil {
		return err
	}
	defer c.Close()
	port, err := c.Ask("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster")
	if err != nil {
		return err
	}
	g.master = net.JoinHostPort("127.0.0.1", port)
	if err := awaitLeaders(ctx, g.Cluster); err != nil {
		return err
	}
	return setBalancing(ctx, g.client, ring.BalanceOn)
}

// setBalancing does nothing if the nodes' binary has no balancer.
func setBalancing(ctx context.Context, c *client.Client, mode ring.BalanceMode) error {
	return retryUntilSettled(ctx, func() error {
		m, err := c.Admin(ctx, directory.Command{})
		if err != nil || m.Level < directory.BalanceLevel {
			return err
		}
		steps := directory.Steps{Epoch: m.Epoch, Balance: &ring.Balance{Mode: mode}}
		_, err = c.Admin(ctx, directory.Command{Kind: directory.Reconcile, Steps: steps})
		return err
	})
}

// settleLimit is how long a cluster may take to reach an expected state.
const settleLimit = 70 * time.Second

// retryUntilSettled repeats try until it succeeds, for at most settleLimit.
func retryUntilSettled(ctx context.Context, try func() error) error {
	for began := time.Now(); ctx.Err() == nil; sleep(ctx, 250*time.Millisecond) {
		err := try()
		if err == nil {
			return nil
		}
		if time.Since(began) > settleLimit {
			return fmt.Errorf("after %v: %w", settleLimit, err)
		}
	}
	return context.Cause(ctx)
}

// viewsWithLeaders returns views in which every partition has a leader.
func (g *growthCluster) viewsWithLeaders(ctx context.Context) (v views, err error) {
	w := observer{cluster: g.Cluster, client: g.client}
	err = retryUntilSettled(ctx, func() error {
		v = w.views(ctx)
		for partition := range g.client.Map().Partitions() {
			if v.leader(partition) < 0 {
				return fmt.Errorf("partition %d has no leader", partition)
			}
		}
		return nil
	})
	return v, err
}

// awaitRules waits until all the keys have rules, and have moved.
func (g *growthCluster) awaitRules(ctx context.Context, keys []string) error {
	return retryUntilSettled(ctx, func() error {
		m, err := g.client.Admin(ctx, directory.Command{})
		if err != nil {
			return err
		}
		if m.Resizing() {
			return errors.New("keys are still moving between partitions")
		}
		for _, key := range keys {
			if !hasRule(m, key) {
				return fmt.Errorf("the key %s has none of the rules %v", key, m.Layout.Rules)
			}
		}
		return nil
	})
}

func hasRule(m ring.Map, key string) bool {
	_, found := m.Layout.Rules.Match([]byte(key))
	return found
}

func (g *growthCluster) target() *target {
	return &target{addresses: g.Redis, tls: g.TLS, cluster: g.Cluster, stop: g.Stop}
}

func (g *growthCluster) cpuTimes() (times []time.Duration) {
	for i := range g.Commands {
		times = append(times, g.CPUOf(i))
	}
	return times
}

// measure runs one turn, which lasts for d or, with a driver, for some jobs. It adds the result to total.
func (g *growthCluster) measure(ctx context.Context, c growthCase, d time.Duration, jobs int, total *growthTotal) (err error) {
	ctx, cancel := context.WithCancel(ctx) // closes the connections
	defer cancel()
	var drive func() (turn, error)
	if c.driver == "" {
		drive, err = g.prepareLoad(ctx, c, d)
	} else {
		w := workload{Connections: MasterConnections, Keys: jobs, driver: c.driver}
		drive, err = prepareDriver(ctx, g.target(), []route{{address: g.master}}, w, d)
	}
	if err != nil {
		return err
	}
	costsBefore, err := g.costs(ctx)
	if err != nil {
		return err
	}
	before := g.cpuTimes()
	t, err := drive()
	if err != nil {
		return err
	}
	used := g.cpuTimes()
	for i := range used {
		used[i] -= before[i]
	}
	costs, err := g.costs(ctx)
	total.add(growthTotal{t, used, costs.plus(-1, costsBefore)})
	return err
}

// settleRules repeats a load until the cluster has found its rules and has moved the keys. The keys of a driver are
// unknown and may have nothing in common, so any new rule counts, and so does the end of the time limit.
func (g *growthCluster) settleRules(ctx context.Context, c growthCase) error {
	before := g.client.Map().Layout.Rules
	for end := time.Now().Add(settleLimit); time.Now().Before(end); {
		m, err := g.client.Admin(ctx, directory.Command{})
		if err != nil {
			return err
		}
		found := c.driver == "" || m.Layout.Rules != before
		for queue := range growthLoads[c.load].queues {
			found = found && hasRule(m, queueKeys(queue)[0])
		}
		if m.Partitions() == 1 || (found && !m.Resizing()) {
			return nil
		}
		if err := g.measure(ctx, c, time.Second, c.jobs/10, new(growthTotal)); err != nil {
			return err
		}
	}
	if c.driver != "" {
		return nil
	}
	return errors.New("the cluster has not chosen rules for the queues within " + settleLimit.String())
}
