package metrics

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/ring"
)

// A scrape waits for the other nodes for observationWait, and for staleWait more if the previous observation is not recent.
// After that, it reports the previous observation. The sum leaves time to find a lagging replica.
const (
	observationWait = 500 * time.Millisecond
	staleWait       = 1300 * time.Millisecond
)

// collectStatus reports what the status subcommand would find. That takes a request to every node, so only the few
// members of the directory group do it. In a cluster without that group, every node does.
func (c collector) collectStatus(s *admin.State, gauge func(*prometheus.Desc, float64, ...string)) {
	if s.Map.Elastic() && !s.Map.Owns(ring.NodeID(s.ID), ring.Directory) {
		return
	}
	o := c.Monitor.RecentCluster(context.Background(), observationWait, staleWait)
	if o.At.IsZero() {
		return
	}
	partitions := o.View.GroupsWhere(func(p int) bool { return p < o.View.Span() && o.View.Unavailable(p) })
	gauge(statusWarnings, float64(len(o.Summary.Warnings)))
	gauge(unavailable, float64(len(partitions)))
	replicas := 0
	for _, w := range o.Summary.Withheld {
		replicas += len(w.Partitions)
	}
	gauge(withheld, float64(replicas))
	for _, n := range o.Summary.Nodes {
		gauge(nodeLagging, boolValue(n.Lagging), strconv.FormatUint(n.ID, 10))
	}
	change := cmp.Or(o.Summary.Resize, new(status.Resize))
	gauge(changeKeysLeft, float64(change.KeysLeft))
	gauge(changePaused, boolValue(change.Reason != ""))
}
