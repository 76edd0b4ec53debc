// Package drains is the workload in which one script empties a queue, and needs more steps for it than a script starts with. Faults
// then meet replicas in the middle of such a script, and replays that must grant the same steps.
package drains

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// DrainsComplete requires that a script can delete a whole long queue within its step limit, and that a script which exceeds the
// limit by creating and deleting keys is undone.
const DrainsComplete = "drains-complete"

const jobs = 64

// prelude defines work, which takes about 250,000 steps and little real time. It matches a long field with a long pattern.
const prelude = `
local queue = KEYS[1]
local function work(times)
	for i = 1, times do
		redis.call('HSCAN', queue .. ':field', 0, 'MATCH', '*' .. ('x'):rep(500))
	end
end
`

// The scripts take the queue as their key, and the number of jobs as their argument. A drain uses about 142 million steps, and a
// churn would use 150 million.
const (
	fill = prelude + `
redis.call('HSET', queue .. ':field', ('f'):rep(2000), 1)
for id = redis.call('LLEN', queue) + 1, tonumber(ARGV[1]) do
	redis.call('SET', queue .. ':' .. id, ('j'):rep(2500))
	redis.call('RPUSH', queue, id)
end`
	drain = prelude + `
work(500)
for _, id in ipairs(redis.call('LRANGE', queue, 0, -1)) do
	redis.call('DEL', queue .. ':' .. id)
	work(1)
end
redis.call('DEL', queue)`
	churn = prelude + `
redis.call('DEL', queue .. ':1')
for i = 1, 600 do
	redis.call('SET', queue .. ':own', ('j'):rep(2500))
	redis.call('DEL', queue .. ':own')
	work(1)
end`
	count = prelude + `
local present = 0
for id = 1, tonumber(ARGV[1]) do
	present = present + redis.call('EXISTS', queue .. ':' .. id)
end
return {redis.call('LLEN', queue), present}`
)

// Run runs the workload and checks its replies.
func Run(w *driver.Workload) {
	const cycles = 3
	var refusals []refusal
	drained := 0
	w.Spawn(driver.Options{Steady: true}, func(c *driver.Client) {
		for cycle := 0; (cycle < cycles || drained+len(refusals) == 0) && c.Working(); cycle++ {
			queue := fmt.Sprintf("%s:{%d}", w.Name, cycle) // a command with an unknown outcome cannot disturb the next cycle
			c.SleepUnless(c.DrawPause()+w.Duration/(2*cycles), c.Stopped)
			switch r := runCycle(c, queue); {
			case r.OK():
				drained++
			case ranOutOfSteps(r):
				refusals = append(refusals, refusal{driver.Period{From: r.Began, To: r.Ended}, queue})
			}
		}
	})
	w.Join()
	for _, r := range refusals {
		if !w.Excuses(exempt.SplitQueue, wasSplit(movesOf(w, r.queue), r.Period)) {
			w.Failf(DrainsComplete, "the script that drains %s has run out of steps, although its keys were in one partition", r.queue)
		}
	}
	w.Require(drained > 0, "no queue was drained")
}

// A refusal is a drain that has run out of steps.
type refusal struct {
	driver.Period
	queue string
}

// movesOf returns, for each key of a queue, the times at which it has moved to another partition.
func movesOf(w *driver.Workload, queue string) (moves [][]time.Duration) {
	if w.KeyMoves == nil {
		return nil
	}
	keys := []string{queue, queue + ":field"}
	for id := range jobs {
		keys = append(keys, fmt.Sprint(queue, ":", id+1))
	}
	for _, key := range keys {
		var times []time.Duration
		for _, at := range w.KeyMoves(key) {
			times = append(times, at.Sub(w.Start))
		}
		moves = append(moves, times)
	}
	return moves
}

// wasSplit reports whether, at some time in a period, a move had taken only some of the keys.
func wasSplit(moves [][]time.Duration, p driver.Period) bool {
	const inaccuracy = 100 * time.Millisecond
	for _, times := range moves {
		for _, others := range moves {
			before, _ := slices.BinarySearch(times, p.From-inaccuracy)
			after, _ := slices.BinarySearch(others, p.To+inaccuracy)
			if before < after && !slices.Equal(times, others) {
				return true
			}
		}
	}
	return false
}

// ranOutOfSteps reports whether a script's steps have ended, in its own code or in one of its commands.
func ranOutOfSteps(r driver.Result) bool {
	return driver.Mentions(r.Value, "budget of steps") || driver.Mentions(r.Value, "exceeds the work limit")
}

// runCycle fills a queue, and returns the result of draining it.
func runCycle(c *driver.Client, queue string) driver.Result {
	if r := c.Do(driver.Write("EVAL", fill, 1, queue, jobs)); !r.OK() {
		return r
	}
	if c.Rand.IntN(2) == 0 {
		if r := c.Do(driver.Write("EVAL", churn, 1, queue).MayFail()); r.OK() {
			c.Failf(DrainsComplete, "a script has earned steps by deleting the keys that it had created")
		}
		checkCounts(c, driver.Refused, c.Do(driver.Read("EVAL_RO", count, 1, queue, jobs)))
	}
	command := driver.Write("EVAL", drain, 1, queue)
	r := c.Do(command.MayFail())
	if r.Outcome == driver.Rejected && !ranOutOfSteps(r) {
		c.Judge(command, r.Value)
	}
	checkCounts(c, r.Outcome, c.Do(driver.Read("EVAL_RO", count, 1, queue, jobs)))
	return r
}

// checkCounts takes the outcome of a script that should have emptied a full queue, and the reply to the count after it.
func checkCounts(c *driver.Client, outcome driver.Outcome, counts driver.Result) {
	if !counts.OK() {
		return
	}
	listed, present := driver.Number(counts.Items[0]), driver.Number(counts.Items[1])
	isEmpty, isFull := listed == 0 && present == 0, listed == jobs && present == jobs
	switch {
	case outcome == driver.Succeeded && isEmpty:
	case outcome == driver.Unknown && isEmpty:
	case outcome != driver.Succeeded && isFull:
	default:
		c.Failf(DrainsComplete, "after a script with the outcome %v, a queue of %d jobs lists %d and holds %d", outcome, jobs, listed, present)
	}
}
