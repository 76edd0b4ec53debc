package blackbox

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
)

// queues is the state of the workload of blocking queues. Producers and consumers push and pop unique elements at random.
// Beside them, queues_waiters.go puts blocked clients through a script. The check is in queues_check.go.
type queues struct {
	database int
	busy     *queueSet // the set that the producers and consumers use, or nil
	all      []*queueSet
	created  int // sets, including those that could not be prepared
	elements int
	// pushTime is about how long the director's last push took. The pop of a waiter runs within that time.
	pushTime time.Duration
}

// A queueKind is the type of a key that serves as a queue.
type queueKind uint8

const (
	listQueue queueKind = iota
	sortedSetQueue
	streamQueue // read by one group, without acknowledgements
)

// A queueSet is a few queues of one kind. Sets are replaced often, so that an unknown outcome excuses little.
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

func runQueues(w *workload) {
	q := &queues{database: pick(w.rand, []int{0, 0, 5})}
	for _, pushShare := range []float64{0.9, 0.5, 0.1, 0.1} {
		o := q.options()
		o.replicaPort = w.rand.IntN(6) == 0
		w.spawn(o, func(c *client) {
			for c.pause() {
				q.operate(c, pushShare)
			}
		})
	}
	w.spawn(q.options(), q.directWaiters)
	w.join()
	w.spawn(q.options(), q.checkAll)
	w.join()
}

func (q *queues) options() options {
	if q.database == 0 {
		return options{}
	}
	return options{setup: func() []command { return []command{read("SELECT", q.database)} }}
}

// newSet returns empty queues, or nil if it cannot create them.
func (q *queues) newSet(c *client) *queueSet {
	q.created++
	keys := c.keys(2 + c.rand.IntN(3))
	for i := range keys {
		keys[i] += fmt.Sprintf(".%d", q.created)
	}
	kind := pick(c.rand, []queueKind{listQueue, listQueue, sortedSetQueue, streamQueue})
	s := &queueSet{kind: kind, keys: keys[1:], destination: keys[0], reversed: c.rand.IntN(2) == 0}
	if kind == streamQueue {
		for _, key := range s.keys {
			if !c.do(write("XGROUP", "CREATE", key, queueGroup, 0, "MKSTREAM")).ok() {
				return nil
			}
		}
	}
	q.all = append(q.all, s)
	return s
}

// either returns the word for the direction of the set.
func (s *queueSet) either(forward, reversed string) string {
	if s.reversed {
		return reversed
	}
	return forward
}

// A queueStep is a command that pushes or pops.
type queueStep struct {
	command
	pushes []*queuePush
	pop    *queuePop
}

// operate sends a few pushes and pops in some way.
func (q *queues) operate(c *client, pushShare float64) {
	if q.busy == nil || len(q.busy.pushes) >= pushesPerSet {
		s := q.newSet(c)
		if s == nil {
			return
		}
		q.busy = s
	}
	s, w := q.busy, c.drawWay()
	steps := make([]queueStep, 1+c.rand.IntN(pick(c.rand, []int{1, 3})))
	for i := range steps {
		switch {
		case c.rand.Float64() < pushShare:
			steps[i] = q.drawPush(c, s, pick(c.rand, s.keys), 1+c.rand.IntN(maxBatch))
		case w == scripted || c.rand.IntN(5) == 0:
			steps[i] = s.drawPop(c, s.drawKeys(c), 1+c.rand.IntN(maxBatch))
		default:
			timeout := pick(c.rand, []time.Duration{1, 3, 10, 50, 300, 1500}) * time.Millisecond
			steps[i] = s.drawBlockingPop(c, s.drawKeys(c), 1+c.rand.IntN(maxBatch), timeout)
		}
	}
	// A worker with several free slots sends copies of its pop.
	if last := steps[len(steps)-1]; last.pop != nil && last.pop.waits && c.rand.IntN(3) == 0 {
		for range 1 + c.rand.IntN(maxBatch) {
			steps = append(steps, queueStep{command: last.command, pop: new(*last.pop)})
		}
	}
	s.send(c, w, steps...)
}

// send runs steps and records them.
func (s *queueSet) send(c *client, w way, steps ...queueStep) {
	var commands []command
	for _, step := range steps {
		commands = append(commands, step.command)
	}
	for i, r := range c.send(w, commands...) {
		if steps[i].pop != nil && w.atomic() {
			steps[i].pop.waits = false
		}
		s.record(c, steps[i], r, i)
	}
}

// drawKeys returns some of the queues, in any order.
func (s *queueSet) drawKeys(c *client) (keys []string) {
	for _, i := range c.rand.Perm(len(s.keys))[:1+c.rand.IntN(len(s.keys))] {
		keys = append(keys, s.keys[i])
	}
	return keys
}

// drawPush returns a command that pushes up to n new elements.
func (q *queues) drawPush(c *client, s *queueSet, key string, n int) queueStep {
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
			push.priority = c.rand.IntN(4)<<32 + q.elements
			words = append(words, s.either("", "-")+fmt.Sprint(push.priority))
		}
		text := push.element
		if c.drawWay() == large && c.rand.IntN(4) == 0 {
			text += strings.Repeat(" ", c.Conditions.LargeBytes)
		}
		step.pushes, words = append(step.pushes, push), append(words, text)
	}
	step.command = write(words...)
	return step
}

// drawPop returns a command that pops up to count elements from some of the keys, and never blocks.
func (s *queueSet) drawPop(c *client, keys []string, count int) queueStep {
	pop := &queuePop{keys: keys, count: count}
	step := queueStep{pop: pop}
	switch side, choice := s.either("LEFT", "RIGHT"), c.rand.IntN(3); {
	case s.kind == streamQueue:
		step.command = readQueueGroup(c, keys, "COUNT", count)
	case s.kind == sortedSetQueue && choice == 0:
		step.command, pop.keys = write(s.either("ZPOPMIN", "ZPOPMAX"), keys[0], count), keys[:1]
	case s.kind == sortedSetQueue:
		step.command = write("ZMPOP", len(keys), keys, s.either("MIN", "MAX"), "COUNT", count)
	case choice == 0:
		step.command, pop.keys = write(s.either("LPOP", "RPOP"), keys[0], count), keys[:1]
	case choice == 1:
		step.command = write("LMPOP", len(keys), keys, side, "COUNT", count)
	default:
		step.command = write("LMOVE", keys[0], s.destination, side, "LEFT")
		pop.keys, pop.count, pop.moves = keys[:1], 1, true
	}
	return step
}

// drawBlockingPop returns a blocking command that pops up to count elements. Some commands use only the first key.
func (s *queueSet) drawBlockingPop(c *client, keys []string, count int, timeout time.Duration) queueStep {
	pop := &queuePop{keys: keys, count: count, waits: true, timeout: timeout}
	var one command
	switch side, choice, seconds := s.either("LEFT", "RIGHT"), c.rand.IntN(3), timeout.Seconds(); {
	case s.kind == streamQueue:
		one = readQueueGroup(c, keys, "COUNT", count, "BLOCK", timeout.Milliseconds())
	case s.kind == sortedSetQueue && choice == 0:
		one = write("BZMPOP", seconds, len(keys), keys, s.either("MIN", "MAX"), "COUNT", count)
	case s.kind == sortedSetQueue:
		one, pop.count = write(s.either("BZPOPMIN", "BZPOPMAX"), keys, seconds), 1
	case choice == 0:
		one = write("BLMPOP", seconds, len(keys), keys, side, "COUNT", count)
	case choice == 1:
		one, pop.count = write(s.either("BLPOP", "BRPOP"), keys, seconds), 1
	default:
		one = write("BLMOVE", keys[0], s.destination, side, "LEFT", seconds)
		if s.reversed && c.rand.IntN(2) == 0 {
			one = write("BRPOPLPUSH", keys[0], s.destination, seconds)
		}
		pop.keys, pop.count, pop.moves = keys[:1], 1, true
	}
	return queueStep{command: one.blocking(max(timeout, time.Millisecond)), pop: pop}
}

func readQueueGroup(c *client, keys []string, options ...any) command {
	start := write(append([]any{"XREADGROUP", "GROUP", queueGroup, c.name, "NOACK"}, options...)...)
	return write(start.words, "STREAMS", keys, slices.Repeat([]string{">"}, len(keys)))
}

// record adds a step to the history. The position is that of its command among those that were sent together.
func (s *queueSet) record(c *client, step queueStep, r result, position int) {
	for i, push := range step.pushes {
		push.timing = timingOf(r, position*maxBatch+i)
	}
	s.pushes = append(s.pushes, step.pushes...)
	pop := step.pop
	if pop == nil {
		return
	}
	pop.timing, pop.text, pop.address = timingOf(r, position*maxBatch), step.String(), c.connectedTo
	pop.readsEachKey = s.kind == streamQueue
	s.pops = append(s.pops, pop)
	if !r.ok() {
		return
	}
	pop.taken = queueItems(r.Value, pop.keys)
	isEmpty := r.Null || (r.IsAggregate() && len(r.Items) == 0 && !pop.waits)
	if len(pop.taken) == 0 && !isEmpty {
		c.failf(RepliesWellFormed, "%s returned %s", step.command, show(r.Value))
	}
}

// queueItems finds the elements in the reply of any pop. Each belongs to the key that was named last, or to the first key.
func queueItems(v reply.Value, keys []string) (items []queueItem) {
	key := keys[0]
	for _, text := range leafTexts(v) {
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
func (q *queues) checkAll(c *client) {
	var refusals map[string][]Period
	if c.Refusals != nil {
		c.wait(func() { refusals = c.Refusals() })
	}
	served := false
	for _, s := range q.all {
		served = served || slices.ContainsFunc(s.pops, func(p *queuePop) bool { return p.waits && len(p.taken) > 0 })
		if !s.readRest(c) {
			return
		}
		s.healedAt, s.wrongClocks, s.calm = c.healedAt, c.Conditions.WrongClocks, c.Conditions.Calm
		s.slowStart = c.Conditions.SlowStart
		s.refusals, s.waiterMoves = refusals, s.readWaiterMoves(c)
		c.fail(s.check()...)
	}
	c.require(served, "no blocking command received an element")
}

func (s *queueSet) readWaiterMoves(c *client) map[string][]time.Duration {
	if c.WaiterMoves == nil {
		return nil
	}
	moves := map[string][]time.Duration{}
	for _, key := range s.keys {
		for _, at := range slices.Concat(c.WaiterMoves(key), c.WaiterMoves(s.destination)) {
			moves[key] = append(moves[key], at.Sub(c.start))
		}
	}
	return moves
}

// readRest records the final content of each queue as if it had been popped.
func (s *queueSet) readRest(c *client) bool {
	commands := []command{read("LRANGE", s.destination, 0, -1)}
	for _, key := range s.keys {
		commands = append(commands, map[queueKind]command{
			listQueue:      read("LRANGE", key, 0, -1),
			sortedSetQueue: read("ZRANGE", key, 0, -1),
			streamQueue:    read("EVAL_RO", undeliveredScript, 1, key),
		}[s.kind])
	}
	contents, ok := c.insistAtOnce(commands...)
	if !ok {
		return false
	}
	for _, item := range queueItems(contents[0].Value, s.keys) {
		s.moved = append(s.moved, item.element)
	}
	for i, r := range contents[1:] {
		rest := &queuePop{timing: timingOf(r, 0), text: "the final read", isFinal: true, keys: s.keys[i : i+1], count: math.MaxInt}
		rest.taken = queueItems(r.Value, rest.keys)
		if s.reversed && s.kind != streamQueue {
			slices.Reverse(rest.taken)
		}
		s.pops = append(s.pops, rest)
	}
	return true
}
