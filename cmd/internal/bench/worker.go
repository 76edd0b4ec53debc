package bench

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/reply"
)

// workerMix makes each connection a worker of a job queue such as Bee-Queue. One operation is one job, which takes three
// round trips: a blocking pop, a read of the job's data, and a transaction that publishes the result.
const workerMix = "worker"

const (
	activeKey  = collectionKey + ":active"
	jobDataKey = collectionKey + ":jobs"
	jobID      = "1"
)

var (
	readJob   = commandOf("HGET", jobDataKey, jobID)
	finishJob = slices.Concat(commandOf("MULTI"), commandOf("LREM", activeKey, "1", jobID),
		commandOf("HINCRBY", jobDataKey, "done", "1"), commandOf("PUBLISH", collectionKey, jobID), commandOf("EXEC"))
)

// newWorker returns the mover that keeps a worker's queue filled.
func newWorker(w workload) *mover {
	batch := max(256, w.Pipeline)
	push := append([]string{"LPUSH", collectionKey}, slices.Repeat([]string{jobID}, batch)...)
	return &mover{
		move:   commandOf("BRPOPLPUSH", collectionKey, activeKey, "0"),
		refill: append(commandOf(push...), commandOf("HSET", jobDataKey, jobID, string(randomValue(w.ValueBytes)))...),
		batch:  batch,
	}
}

// work takes as many jobs as the pipeline has pops, and runs them one by one.
func (c *loadConn) work() error {
	if err := c.conn.Do(c.parts[0], c.Pipeline); err != nil {
		return err
	}
	for range c.Pipeline {
		if err := c.conn.Do(readJob, 1); err != nil {
			return err
		}
		if err := c.conn.Do(finishJob, 4); err != nil {
			return err
		}
		if v, err := reply.Read(c.conn.Replies); err != nil || len(v.Items) != 3 {
			return c.conn.Refusal(v, err)
		}
	}
	return nil
}
