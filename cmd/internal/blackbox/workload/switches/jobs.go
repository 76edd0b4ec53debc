package switches

import "github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"

// A queue is a list of numbered jobs that all libraries share during planned work. Each job must arrive exactly once.
type queue struct {
	key    string
	serial int64
	pushed []pushedJob
	taken  map[int64]int // how often each job was received
}

type pushedJob struct {
	driver.Period
	id int64
}

func (q *queue) produce(c *connection) {
	for c.rest() {
		q.serial++
		id, began := q.serial, c.Now()
		if r, ok := c.repeat(driver.Plain, driver.Write("LPUSH", q.key, id)); ok {
			q.pushed = append(q.pushed, pushedJob{driver.Period{From: began, To: r.Ended}, id})
		}
	}
}

// consume takes jobs without a pause, so that it is usually blocked when the master changes.
func (q *queue) consume(c *connection) {
	for c.Working() {
		pop := driver.Write("BRPOP", q.key, blockTime.Seconds()).Blocking(blockTime)
		if c.Rand.IntN(4) == 0 {
			pop = driver.Write("RPOP", q.key, 1)
		}
		if r, ok := c.repeat(driver.Plain, pop); ok && len(r.Items) > 0 {
			q.taken[driver.Number(r.Items[len(r.Items)-1])]++
		}
	}
}

func (q *queue) check(c *driver.Client) {
	results, ok := c.Insist(driver.Read("LRANGE", q.key, 0, -1))
	if !ok {
		return
	}
	for _, left := range results[0].Items {
		q.taken[driver.Number(left)]++
	}
	for _, job := range q.pushed {
		if n := q.taken[job.id]; n != 1 {
			c.Failf(PlannedWorkHarmless, "job %d was pushed from %v to %v, and was received or left in the queue %d times", job.id, job.From, job.To, n)
		}
	}
}
