package bench

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// GrowthCosts count the work of all nodes together. Unlike CPU time, they hardly depend on the machine. A count is zero if
// the nodes' binary does not report it.
type GrowthCosts struct {
	// Messages and SocketWrites are those between nodes, and to Go clients.
	Messages     float64 `json:"messages"`
	SocketWrites float64 `json:"socketWrites"`
	Syncs        float64 `json:"syncs"`
	Allocations  float64 `json:"allocations"`
}

// plus returns c with a multiple of other added.
func (c GrowthCosts) plus(factor float64, other GrowthCosts) GrowthCosts {
	return GrowthCosts{
		Messages:     c.Messages + factor*other.Messages,
		SocketWrites: c.SocketWrites + factor*other.SocketWrites,
		Syncs:        c.Syncs + factor*other.Syncs,
		Allocations:  c.Allocations + factor*other.Allocations,
	}
}

// costs returns the counts since the nodes have started.
func (g *growthCluster) costs(ctx context.Context) (total GrowthCosts, err error) {
	for node := range g.HTTP {
		values, err := metricsOf(ctx, g.Cluster, node)
		if err != nil {
			return total, err
		}
		total = total.plus(1, GrowthCosts{
			Messages:     values["understudy_peer_sent_messages_total"],
			SocketWrites: values["understudy_peer_socket_writes_total"],
			Syncs:        values["understudy_disk_sync_duration_seconds_count"],
			Allocations:  values["go_memstats_mallocs_total"],
		})
	}
	return total, nil
}

// metricsOf returns the metrics of a node that have no labels.
func metricsOf(ctx context.Context, cluster *processes.Cluster, node int) (map[string]float64, error) {
	text, err := download(ctx, "http://"+cluster.HTTP[node]+"/metrics")
	if err != nil {
		return nil, fmt.Errorf("reading the metrics of node %d: %w", node+1, err)
	}
	values := map[string]float64{}
	for line := range strings.Lines(string(text)) {
		name, number, _ := strings.Cut(strings.TrimSpace(line), " ")
		if value, err := strconv.ParseFloat(number, 64); err == nil && !strings.Contains(name, "{") {
			values[name] = value
		}
	}
	return values, nil
}
