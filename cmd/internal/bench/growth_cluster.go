package bench

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/directory"
)

// A growthCluster is one of the clusters that [Growth] measures.
type growthCluster struct {
	*processes.Cluster
	client *client.Client
	master string // the standalone port to which Sentinel clients are sent
}

// prepare finds the master, waits until the leaders are in place, and writes the keys.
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
	writer := keyWriter{addresses: g.Redis, keys: growthKeys, valueBytes: growthValueBytes, tls: g.TLS}
	return writer.write(ctx, growthKeys, func(int) {})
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
		drive, err = g.prepareLoad(ctx, growthLoads[c.load], c.client, d)
	} else {
		w := workload{Connections: masterConnections, Keys: jobs, driver: c.driver}
		drive, err = prepareDriver(ctx, g.target(), []route{{address: g.master}}, w, d)
	}
	if err != nil {
		return err
	}
	before := g.cpuTimes()
	t, err := drive()
	used := g.cpuTimes()
	for i := range used {
		used[i] -= before[i]
	}
	total.add(growthTotal{t, used})
	return err
}

// settleRules repeats a load until the cluster has found its rules and has moved the keys. The keys of a driver are
// unknown and may have nothing in common, so any new rule counts, and so does the end of the time limit.
func (g *growthCluster) settleRules(ctx context.Context, c growthCase) error {
	const limit = 70 * time.Second
	before := g.client.Map().Layout.Rules
	for end := time.Now().Add(limit); time.Now().Before(end); {
		m, err := g.client.Admin(ctx, directory.Command{})
		if err != nil {
			return err
		}
		found := c.driver == "" || m.Layout.Rules != before
		for queue := range growthLoads[c.load].queues {
			_, isRuled := m.Layout.Rules.Match([]byte(queueKeys(queue)[0]))
			found = found && isRuled
		}
		if m.Partitions() == 1 || (found && !m.Resizing()) {
			return nil
		}
		if err := g.measure(ctx, c, time.Second, driverJobs/10, new(growthTotal)); err != nil {
			return err
		}
	}
	if c.driver != "" {
		return nil
	}
	return errors.New("the cluster has not chosen rules for the queues within " + limit.String())
}
