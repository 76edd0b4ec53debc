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

// settleRules repeats a load until the cluster has found its rules and has moved the keys. The keys of a driver are
// unknown and may have nothing in common, so any new rule counts, and so does the end of the time limit.
func (g *growthCluster) settleRules(ctx context.Context, c growthCase, load func() error) error {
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
		if err := load(); err != nil {
			return err
		}
	}
	if c.driver != "" {
		return nil
	}
	return errors.New("the cluster has not chosen rules for the queues within " + limit.String())
}
