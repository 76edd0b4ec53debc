package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// The writes of [CatchUp.Writes] come from busyConnections connections without pipelining, and overwrite steadyKeys keys.
const (
	busyConnections = 256
	busyValueBytes  = 100
)

// catchUpUnderWrites runs the catch-up while short writes go to the large partition. They begin one quiet period earlier,
// which shows their rate without the follower.
func (r *catchUpRun) catchUpUnderWrites(ctx context.Context) error {
	load := &openLoop{
		addresses: r.cluster.Redis[r.leads : r.leads+1], value: make([]byte, busyValueBytes), tls: r.cluster.TLS,
		interval: busyConnections * time.Second / time.Duration(r.Writes),
	}
	for i := range steadyKeys {
		load.keys = append(load.keys, fmt.Appendf(nil, "%sbusy:%d", bulkTag, i))
	}
	ctx, load.cancel = context.WithCancel(ctx)
	defer load.stop()
	for i := range busyConnections {
		load.wait.Go(func() { load.drive(ctx, i, true) })
	}
	began := time.Now()
	if err := r.step(ctx, "writing", r.quietly); err != nil {
		return err
	}
	if err := r.catchUp(ctx); err != nil {
		return err
	}
	r.report.WritesBefore, r.report.WritesDuring = load.rateBetween(began, r.started), load.rateBetween(r.started, time.Now())
	return nil
}

// rateBetween returns how many commands succeeded per second between begin and end.
func (s *openLoop) rateBetween(begin, end time.Time) float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	count := 0
	for _, t := range s.taken {
		if answered := t.due.Add(t.took); !t.failed && answered.After(begin) && answered.Before(end) {
			count++
		}
	}
	return float64(count) / end.Sub(begin).Seconds()
}

// receivedBytes returns how much a node has received from other nodes since it started.
func receivedBytes(ctx context.Context, cluster *processes.Cluster, node int) (int64, error) {
	values, err := metricsOf(ctx, cluster, node)
	if err != nil {
		return 0, err
	}
	bytes, reported := values["understudy_peer_received_bytes_total"]
	if !reported {
		return 0, fmt.Errorf("node %d does not report the bytes that it has received", node+1)
	}
	return int64(bytes), nil
}
