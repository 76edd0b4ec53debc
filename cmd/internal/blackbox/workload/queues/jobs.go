package queues

import (
	"slices"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
)

// Jobs creates queues for other workloads. The zero value is ready to use.
type Jobs struct{ queues queues }

// A JobQueue is a few empty lists, sorted sets or streams, one of which will receive a single job.
type JobQueue struct {
	queues *queues
	set    *queueSet
}

// NewQueue returns a queue of a random kind, or nil if it cannot create the queue.
func (j *Jobs) NewQueue(c *driver.Client) *JobQueue {
	set := j.queues.newSet(c)
	if set == nil {
		return nil
	}
	return &JobQueue{queues: &j.queues, set: set}
}

// DrawWait returns a command that waits for the job without a timeout, and the keys on which it waits.
func (q *JobQueue) DrawWait(c *driver.Client) (wait driver.Command, keys []string) {
	step := q.set.drawBlockingPop(c, q.set.keys, 1, 0)
	return step.Command, step.pop.keys
}

// DrawPush returns a command that pushes the job to a key.
func (q *JobQueue) DrawPush(c *driver.Client, key string) driver.Command {
	return q.queues.drawPush(c, q.set, key, 1).Command
}

// HasJob reports whether the job is still in the queue. If the healed cluster does not answer, ok is false.
func (q *JobQueue) HasJob(c *driver.Client) (found, ok bool) {
	ok = q.set.readRest(c)
	return slices.ContainsFunc(q.set.pops, func(rest *queuePop) bool { return len(rest.taken) > 0 }), ok
}
