package migrate

import (
	"context"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
)

// countEvictions returns how many keys a cluster has evicted since an earlier view. Eviction trails the writes, so it
// waits briefly until the number stops rising.
func countEvictions(ctx context.Context, nodes status.Nodes, before status.View) int64 {
	const pause, mostPauses = 300 * time.Millisecond, 10
	var evicted int64
	for range mostPauses {
		cli.Sleep(ctx, pause)
		now := evictedBetween(before, status.Observe(ctx, nodes))
		if now <= evicted {
			break
		}
		evicted = now
	}
	return evicted
}

// evictedBetween takes the highest count among each partition's replicas, because a replica counts from zero when it restarts.
func evictedBetween(before, after status.View) (sum int64) {
	most := map[raft.GroupID]int64{}
	for id, answer := range after.Answers {
		earlier, answered := before.Answers[id]
		if !answered {
			continue
		}
		for _, r := range answer.Replicas {
			count := r.Summary.Evicted
			if old, _ := earlier.Replica(wire.Partition(r.Group)); old.Summary.Evicted <= count {
				count -= old.Summary.Evicted
			}
			most[r.Group] = max(most[r.Group], int64(count))
		}
	}
	for _, count := range most {
		sum += count
	}
	return sum
}
