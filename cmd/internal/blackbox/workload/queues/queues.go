// Package queues is the workload for blocking queues. Producers and consumers push and pop unique elements at random
// (queues.go). Meanwhile a director takes blocked clients through a fixed sequence of steps (waiters.go). The checks
// are in check.go and lost.go. The applications workload gets its queues from jobs.go.
package queues

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/reply"
)

// queues is the state of the workload.
type queues struct {
	database int
	busy     *queueSet // the set that the producers and consumers use, or nil
	all      []*queueSet
	created  int // sets, including those that could not be prepared
	elements int
	// pushTime is about how long the director's last push took. A waiter's pop runs within that time.
	pushTime time.Duration
}

// A queueKind is the type of a key that serves as a queue.
type queueKind uint8

const (
	listQueue queueKind = iota
	sortedSetQueue
	streamQueue // read by one group, without acknowledgements
)

// A queueSet is a few queues of one kind. Sets are replaced often, so that a command with an unknown outcome can
// explain only a few lost elements.
type queueSet struct {
	queueHistory
	kind queueKind
	keys []string
	// reversed is set if elements are popped from the right of a list, or by the highest score.
	reversed bool
	// destination is the list to which elements are moved.
	destination string
}

const (
	pushesPerSet = 20
	queueGroup   = "workers"
	// maxBatch is the most elements that one command pushes or pops.
	maxBatch = 3
)

// Run runs the workload and checks its history.
func Run(w *driver.Workload) {
	q := &queues{database: driver.Pick(w.Rand, []int{0, 0, 5})}
	for _, pushShare := range []float64{0.9, 0.5, 0.1, 0.1} {
		o := q.options()
		o.ReplicaPort = w.Rand.IntN(6) == 0
		w.Spawn(o, func(c *driver.Client) {
			for c.TakePause() {
				q.operate(c, pushShare)
			}
		})
	}
	w.Spawn(q.options(), q.directWaiters)
	w.Join()
	w.Spawn(q.options(), q.checkAll)
	w.Join()
}

func (q *queues) options() driver.Options {
	if q.database == 0 {
		return driver.Options{}
	}
	return driver.Options{Setup: func() []driver.Command { return []driver.Command{driver.Read("SELECT", q.database)} }}
}

// newSet returns empty queues, or nil if it cannot create them.
func (q *queues) newSet(c *driver.Client) *queueSet {
	q.created++
	keys := c.Keys(2 + c.Rand.IntN(3))
	for i := range keys {
		keys[i] += fmt.Sprintf(".%d", q.created)
	}
	kind := driver.Pick(c.Rand, []queueKind{listQueue, listQueue, sortedSetQueue, streamQueue})
	s := &queueSet{kind: kind, keys: keys[1:], destination: keys[0], reversed: c.Rand.IntN(2) == 0}
	if kind == streamQueue {
		for _, key := range s.keys {
			if !c.Do(driver.Write("XGROUP", "CREATE", key, queueGroup, 0, "MKSTREAM")).OK() {
				return nil
			}
		}
	}
	q.all = append(q.all, s)
	return s
}

// either returns forward or reversed, according to the direction of the set.
func (s *queueSet) either(forward, reversed string) string {
	if s.reversed {
		return reversed
	}
	return forward
}

// A queueStep is a command that pushes or pops.
type queueStep struct {
	driver.Command
	pushes []*queuePush
	pop    *queuePop
}

// operate sends a few pushes and pops in some way.
func (q *queues) operate(c *driver.Client, pushShare float64) {
	if q.busy == nil || len(q.busy.pushes) >= pushesPerSet {
		s := q.newSet(c)
		if s == nil {
			return
		}
		q.busy = s
	}
	s, w := q.busy, c.DrawWay()
	steps := make([]queueStep, 1+c.Rand.IntN(driver.Pick(c.Rand, []int{1, 3})))
	for i := range steps {
		switch {
		case c.Rand.Float64() < pushShare:
			steps[i] = q.drawPush(c, s, driver.Pick(c.Rand, s.keys), 1+c.Rand.IntN(maxBatch))
		case w == driver.Scripted || c.Rand.IntN(5) == 0:
			steps[i] = s.drawPop(c, s.drawKeys(c), 1+c.Rand.IntN(maxBatch))
		default:
			timeout := driver.Pick(c.Rand, []time.Duration{1, 3, 10, 50, 300, 1500}) * time.Millisecond
			steps[i] = s.drawBlockingPop(c, s.drawKeys(c), 1+c.Rand.IntN(maxBatch), timeout)
		}
	}
	// A worker with several free slots sends copies of its pop.
	if last := steps[len(steps)-1]; last.pop != nil && last.pop.waits && c.Rand.IntN(3) == 0 {
		for range 1 + c.Rand.IntN(maxBatch) {
			steps = append(steps, queueStep{Command: last.Command, pop: new(*last.pop)})
		}
	}
	s.send(c, w, steps...)
}

// send runs steps and records them.
func (s *queueSet) send(c *driver.Client, w driver.Way, steps ...queueStep) {
	var commands []driver.Command
	for _, step := range steps {
		commands = append(commands, step.Command)
	}
	for i, r := range c.Send(w, commands...) {
		if steps[i].pop != nil && w.Atomic() {
			steps[i].pop.waits = false
		}
		s.record(c, steps[i], r, i)
	}
}

// drawKeys returns some of the queues, in any order.
func (s *queueSet) drawKeys(c *driver.Client) (keys []string) {
	for _, i := range c.Rand.Perm(len(s.keys))[:1+c.Rand.IntN(len(s.keys))] {
		keys = append(keys, s.keys[i])
	}
	return keys
}

// drawPush returns a command that pushes up to n new elements.
func (q *queues) drawPush(c *driver.Client, s *queueSet, key string, n int) queueStep {
	var words []any
	switch s.kind {
	case listQueue:
		words = []any{s.either("RPUSH", "LPUSH"), key}
	case sortedSetQueue:
		words = []any{"ZADD", key}
	case streamQueue:
		words, n = []any{"XADD", key, "*", "job"}, 1
	}
	var step queueStep
	for range n {
		q.elements++
		push := &queuePush{queueItem: queueItem{key, fmt.Sprintf("e%d", q.elements)}}
		if s.kind == sortedSetQueue {
			push.priority = c.Rand.IntN(4)<<32 + q.elements
			words = append(words, s.either("", "-")+fmt.Sprint(push.priority))
		}
		text := push.element
		if c.DrawWay() == driver.Large && c.Rand.IntN(4) == 0 && !c.Workload.AvoidsLargeValues() {
			text += strings.Repeat(" ", c.Conditions.LargeBytes)
		}
		step.pushes, words = append(step.pushes, push), append(words, text)
	}
	step.Command = driver.Write(words...)
	return step
}

// drawPop returns a command that pops up to count elements from some of the keys, and never blocks.
func (s *queueSet) drawPop(c *driver.Client, keys []string, count int) queueStep {
	pop := &queuePop{keys: keys, count: count}
	step := queueStep{pop: pop}
	switch side, choice := s.either("LEFT", "RIGHT"), c.Rand.IntN(3); {
	case s.kind == streamQueue:
		step.Command = readQueueGroup(c, keys, "COUNT", count)
	case s.kind == sortedSetQueue && choice == 0:
		step.Command, pop.keys = driver.Write(s.either("ZPOPMIN", "ZPOPMAX"), keys[0], count), keys[:1]
	case s.kind == sortedSetQueue:
		step.Command = driver.Write("ZMPOP", len(keys), keys, s.either("MIN", "MAX"), "COUNT", count)
	case choice == 0:
		step.Command, pop.keys = driver.Write(s.either("LPOP", "RPOP"), keys[0], count), keys[:1]
	case choice == 1:
		step.Command = driver.Write("LMPOP", len(keys), keys, side, "COUNT", count)
	default:
		step.Command = driver.Write("LMOVE", keys[0], s.destination, side, "LEFT")
		pop.keys, pop.count, pop.moves = keys[:1], 1, true
	}
	return step
}

// drawBlockingPop returns a blocking command that pops up to count elements. Some commands use only the first key.
func (s *queueSet) drawBlockingPop(c *driver.Client, keys []string, count int, timeout time.Duration) queueStep {
	pop := &queuePop{keys: keys, count: count, waits: true, timeout: timeout}
	var one driver.Command
	switch side, choice, seconds := s.either("LEFT", "RIGHT"), c.Rand.IntN(3), timeout.Seconds(); {
	case s.kind == streamQueue:
		one = readQueueGroup(c, keys, "COUNT", count, "BLOCK", timeout.Milliseconds())
	case s.kind == sortedSetQueue && choice == 0:
		one = driver.Write("BZMPOP", seconds, len(keys), keys, s.either("MIN", "MAX"), "COUNT", count)
	case s.kind == sortedSetQueue:
		one, pop.count = driver.Write(s.either("BZPOPMIN", "BZPOPMAX"), keys, seconds), 1
	case choice == 0:
		one = driver.Write("BLMPOP", seconds, len(keys), keys, side, "COUNT", count)
	case choice == 1:
		one, pop.count = driver.Write(s.either("BLPOP", "BRPOP"), keys, seconds), 1
	default:
		one = driver.Write("BLMOVE", keys[0], s.destination, side, "LEFT", seconds)
		if s.reversed && c.Rand.IntN(2) == 0 {
			one = driver.Write("BRPOPLPUSH", keys[0], s.destination, seconds)
		}
		pop.keys, pop.count, pop.moves = keys[:1], 1, true
	}
	return queueStep{Command: one.Blocking(max(timeout, time.Millisecond)), pop: pop}
}

func readQueueGroup(c *driver.Client, keys []string, options ...any) driver.Command {
	start := driver.Write(append([]any{"XREADGROUP", "GROUP", queueGroup, c.Name, "NOACK"}, options...)...)
	return driver.Write(start.Words, "STREAMS", keys, slices.Repeat([]string{">"}, len(keys)))
}

// record adds a step to the history. The position is that of its command among those that were sent together.
func (s *queueSet) record(c *driver.Client, step queueStep, r driver.Result, position int) {
	for i, push := range step.pushes {
		push.Timing = driver.TimingOf(r, position*maxBatch+i)
	}
	s.pushes = append(s.pushes, step.pushes...)
	pop := step.pop
	if pop == nil {
		return
	}
	pop.Timing, pop.text, pop.address = driver.TimingOf(r, position*maxBatch), step.String(), c.ConnectedTo
	pop.node, pop.inPipeline = c.NodeOf(c.ConnectedTo).Address, position > 0
	pop.readsEachKey = s.kind == streamQueue
	s.pops = append(s.pops, pop)
	if !r.OK() {
		return
	}
	pop.taken = queueItems(r.Value, pop.keys)
	isEmpty := r.Null || (r.IsAggregate() && len(r.Items) == 0 && !pop.waits)
	if len(pop.taken) == 0 && !isEmpty {
		c.Failf(driver.RepliesWellFormed, "%s returned %s", step.Command, driver.Show(r.Value))
	}
}

// queueItems finds the elements in the reply of any pop. Each belongs to the key that was named last, or to the first key.
func queueItems(v reply.Value, keys []string) (items []queueItem) {
	key := keys[0]
	for _, text := range driver.LeafTexts(v) {
		if slices.Contains(keys, text) {
			key = text
		} else if strings.HasPrefix(text, "e") {
			items = append(items, queueItem{key, strings.TrimRight(text, " ")})
		}
	}
	return items
}

// undeliveredScript returns the entries that the only group of a stream has not read.
const undeliveredScript = `return redis.call('XRANGE', KEYS[1], '(' .. redis.call('XINFO', 'GROUPS', KEYS[1])[1][8], '+')`

// checkAll reads what is left in each set, and checks its history.
func (q *queues) checkAll(c *driver.Client) {
	var refusals map[string][]driver.Period
	if c.Refusals != nil {
		c.Wait(func() { refusals = c.Refusals() })
	}
	faults, calm := c.InjectedFaults(), c.CalmPeriods()
	served := false
	for _, s := range q.all {
		served = served || slices.ContainsFunc(s.pops, func(p *queuePop) bool { return p.waits && len(p.taken) > 0 })
		if !s.readRest(c) {
			return
		}
		s.Tally, s.healedAt = c.Tally, c.HealedAt
		s.faults, s.calm, s.refusals = faults, calm, refusals
		s.keyMoves, s.waiterMoves = s.readMoves(c, c.KeyMoves), s.readMoves(c, c.WaiterMoves)
		c.Fail(s.check()...)
	}
	c.Require(served, "no blocking command received an element")
}

// readMoves returns the times that a function reports for each queue, together with those for the destination.
func (s *queueSet) readMoves(c *driver.Client, timesOf func(key string) []time.Time) map[string][]time.Duration {
	if timesOf == nil {
		return nil
	}
	moves := map[string][]time.Duration{}
	for _, key := range s.keys {
		for _, at := range slices.Concat(timesOf(key), timesOf(s.destination)) {
			moves[key] = append(moves[key], at.Sub(c.Start))
		}
	}
	return moves
}

// readRest records the final content of each queue as if it had been popped.
func (s *queueSet) readRest(c *driver.Client) bool {
	commands := []driver.Command{driver.Read("LRANGE", s.destination, 0, -1)}
	for _, key := range s.keys {
		commands = append(commands, map[queueKind]driver.Command{
			listQueue:      driver.Read("LRANGE", key, 0, -1),
			sortedSetQueue: driver.Read("ZRANGE", key, 0, -1),
			streamQueue:    driver.Read("EVAL_RO", undeliveredScript, 1, key),
		}[s.kind])
	}
	contents, ok := c.InsistAtOnce(commands...)
	if !ok {
		return false
	}
	for _, item := range queueItems(contents[0].Value, s.keys) {
		s.moved = append(s.moved, item.element)
	}
	for i, r := range contents[1:] {
		rest := &queuePop{Timing: driver.TimingOf(r, 0), text: "the final read", isFinal: true, keys: s.keys[i : i+1], count: math.MaxInt}
		rest.taken = queueItems(r.Value, rest.keys)
		if s.reversed && s.kind != streamQueue {
			slices.Reverse(rest.taken)
		}
		s.pops = append(s.pops, rest)
	}
	return true
}
