package router

import (
	"cmp"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
)

// A script that uses the number of a channel's subscribers needs that count in its operation: see [store.Audience]. The
// router predicts the audiences (see audiences.go), and asks a node to count them after the call has been submitted. One
// question is under way at a time, and the calls that arrive meanwhile share the next.
//
// A wrong prediction or a lost answer costs only time, because a store undoes a script that lacks a count. Such a call is
// restarted at most maxRecounts times, and then goes to the coordinator, which needs no prediction. Users may not ask for
// counts, so their calls go there as soon as a script is known to need one.

const (
	maxRecounts = 2
	// maxQuestionBytes ends a question. The call that exceeds the limit is still included.
	maxQuestionBytes = 1 << 20
)

// A countedCall is the state of a call whose scripts need counts.
type countedCall struct {
	queue  link[*Call] // its place in countState.unasked or countState.asked, while it waits for an answer
	wanted []wantedCount
	misses int // how often a store has lacked a count
}

type wantedCount struct {
	op       int // the index of the script in the call
	audience store.Audience
	at       int // the index of the audience in the question
}

// A countState is what an actor keeps to get the counts for its calls.
type countState struct {
	scripts        map[uint64]*scriptAudiences // by the hash of the script
	unasked, asked list[*Call]
	question       uint64 // the ID of the question that is under way, or zero
	size           int    // its number of audiences
	deadline       timer
}

// awaitsCounts reports whether c must not be sent yet.
func (c *Call) awaitsCounts() bool { return c.counted != nil && c.counted.queue.list != nil }

// predictCounts makes a call wait for the counts that its scripts are expected to need, or gives it to the coordinator if
// they cannot be predicted. The call has no request, and is in no partition's queue.
func (a *Actor) predictCounts(c *Call) {
	if len(a.counts.scripts) == 0 || c.awaitsCounts() {
		return
	}
	var wanted []wantedCount
	for i := range c.Ops {
		known := a.audiencesOf(&c.Ops[i])
		if known == nil {
			continue
		}
		if known.isUnpredictable() || a.config.AsUser || c.prepared != nil { // a prepared call is encoded already
			c.countInRound()
			return
		}
		for _, t := range known.templates {
			if audience, ok := t.fill(c.Ops[i].Args); ok {
				wanted = append(wanted, wantedCount{op: i, audience: audience})
			}
		}
	}
	if len(wanted) == 0 || len(wanted) > a.config.Scale.Count(maxPipelineArgs) {
		return
	}
	if c.counted == nil {
		c.counted = new(countedCall)
	}
	c.counted.wanted, c.counted.queue.value = wanted, c
	a.counts.unasked.pushBack(&c.counted.queue)
}

// whyUndone returns the reason for restarting a call whose results include [store.Elsewhere]. If a count was missing, it
// also learns the audience.
func (c *Call) whyUndone(results []store.Result) restartReason {
	for i := range results {
		if audience, missing := results[i].MissingCount(); missing {
			c.actor.learnAudience(&c.Ops[i], audience)
			return lacksCount
		}
	}
	return spansPartitions
}

// recount prepares the next request of a call that has lacked a count.
func (a *Actor) recount(c *Call) {
	a.note(markCountMissing)
	if c.counted == nil {
		c.counted = new(countedCall)
	}
	c.counted.misses++
	if c.counted.misses <= maxRecounts {
		a.predictCounts(c)
		return
	}
	c.countInRound()
}

// countInRound makes the coordinator the home of a call that is in no partition's queue.
func (c *Call) countInRound() {
	c.layout = c.actor.layout.Number
	c.moveHome(c.actor.coordinator)
}

// askForCounts sends the next question, if calls are waiting for it.
func (a *Actor) askForCounts(ctx actors.Context) {
	k := &a.counts
	if k.unasked.first == nil || k.question != 0 {
		return
	}
	node := cmp.Or(a.config.Home, k.unasked.first.value.home.leader)
	q, index, bytes := wire.CensusRequest{ID: ctx.Rand() | 1, Kind: wire.ClusterAudiences}, map[store.Audience]int{}, 0
	for k.unasked.first != nil && bytes < a.config.Scale.Bytes(maxQuestionBytes) {
		counted := k.unasked.first.value.counted
		counted.queue.remove()
		k.asked.pushBack(&counted.queue)
		for i := range counted.wanted {
			w := &counted.wanted[i]
			at, known := index[w.audience]
			if !known {
				at, bytes = len(q.Names), bytes+len(w.audience)
				index[w.audience], q.Names = at, append(q.Names, string(w.audience))
			}
			w.at = at
		}
	}
	if node == 0 { // sending the calls finds a leader
		a.endQuestion(nil)
		a.askForCounts(ctx)
		return
	}
	k.question, k.size = q.ID, len(q.Names)
	a.timers.set(&k.deadline, questionTimer{a}, a.now+a.config.Resend)
	ctx.Send(actors.Ref{Node: node, Name: pubsub.Name}, q)
}

type questionTimer struct{ actor *Actor }

func (t questionTimer) expire(actors.Context) { t.actor.endQuestion(nil) }

func (a *Actor) receiveCounts(m wire.Census) {
	if k := &a.counts; k.question != 0 && m.ID == k.question && len(m.Counts) == k.size {
		a.endQuestion(m.Counts)
	}
}

// endQuestion lets the calls of the question continue. Without an answer, they keep the counts that they have.
func (a *Actor) endQuestion(counts []uint64) {
	k := &a.counts
	k.question = 0
	k.deadline.remove()
	for k.asked.first != nil {
		c := k.asked.first.value
		c.counted.queue.remove()
		if counts != nil {
			c.attachCounts(counts)
		}
		if c.stage == awaitingCounts {
			a.release(c)
		}
	}
}

func (c *Call) attachCounts(counts []uint64) {
	c.home.pending.remove(c)
	c.clearCounts()
	for _, w := range c.counted.wanted {
		c.Ops[w.op].AddCount(w.audience, int(counts[w.at]))
	}
	c.bytes, _ = sizeOf(c.Ops)
	c.home.pending.add(c)
}

func (c *Call) clearCounts() {
	for i := range c.Ops {
		if c.Ops[i].IsScript() {
			c.Ops[i].ClearCounts()
		}
	}
}

// forgetCounts is called when a call ends. Its caller may submit it again, and the counts would then be outdated.
func (c *Call) forgetCounts() {
	if c.counted != nil {
		c.counted.queue.remove()
		c.clearCounts()
	}
}
