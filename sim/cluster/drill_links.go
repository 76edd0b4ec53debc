package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/network"
)

// These drills move a known amount of data over links that are slow but lose nothing. They count the bytes, the time and
// the errors.

// The documented bounds on moving data.
const (
	maxAmplification = 1.3
	maxSlowdown      = 1.5
	startupTime      = 2 * time.Second
)

const (
	// defaultTimeout is how long a router retries a call that makes no progress.
	defaultTimeout = 5 * time.Second
	// transferLimit ends a transfer that is far too slow.
	transferLimit = 2 * time.Minute
	// shortWritePause is the pause between the short writes of the second client.
	shortWritePause = 300 * time.Millisecond
)

// A transfer is the state of one of these drills.
type transfer struct {
	*drill
	chance    *sim.Stream
	perSecond int           // the bandwidth of a slow link
	latency   time.Duration // the one-way latency of a slow link
	bytes     int           // the amount of data
	values    int           // how many keys were written

	began       time.Duration
	terms       uint64                // the sum of the partitions' terms at the beginning
	received    map[actors.NodeID]int // bytes that servers have sent to each node
	requested   int                   // bytes that the first client has sent
	shortWrites []*request
	longestWait time.Duration // the longest latency of a short write
	finished    bool
}

// onSlowLinks returns a drill that draws a random slow link, and more data than the link can carry within one or two of
// a sender's timeouts.
func onSlowLinks(play func(*transfer)) func(*drill) {
	return func(d *drill) {
		if !d.needs(d.run.queues != nil && len(d.followers()) == 2 && len(d.run.servers) == 3, "network.lanes and three nodes with three replicas") {
			return
		}
		t := &transfer{drill: d, chance: d.run.plan.Seed.Stream("slow link"), received: map[actors.NodeID]int{}}
		links := []struct{ megabits, megabytes int }{{8, 9}, {8, 9}, {25, 18}, {100, 45}}
		link := links[t.chance.IntN(len(links))]
		t.perSecond, t.bytes = link.megabits*1_000_000/8, link.megabytes*1_000_000
		t.latency = []time.Duration{0, 10 * time.Millisecond, 49 * time.Millisecond}[t.chance.IntN(3)]
		play(t)
	}
}

// slowDown limits the links between the servers and the given nodes, and begins to measure.
func (t *transfer) slowDown(nodes ...actors.NodeID) {
	isSlow := func(from, to actors.NodeID) bool {
		atEnd := slices.Contains(nodes, from) || slices.Contains(nodes, to)
		return atEnd && (!from.IsClient() || slices.Contains(nodes, from)) && (!to.IsClient() || slices.Contains(nodes, to))
	}
	t.run.queues.Limit(func(from, to actors.NodeID) int {
		if isSlow(from, to) {
			return t.perSecond
		}
		return 0
	})
	t.cleanup = append(t.cleanup, func() { t.run.queues.Limit(nil) })
	for _, a := range append(t.run.clientNodes(), t.run.servers...) {
		for _, b := range t.run.servers {
			if (a.IsClient() || a < b) && isSlow(a, b) {
				t.cleanup = append(t.cleanup, t.run.network.Add(farLink, network.Slow{A: a, B: b, Wait: t.latency}))
			}
		}
	}
	t.began, t.terms = t.run.world.Now(), t.sumOfTerms()
	t.run.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if e.From == t.run.clients[0] {
			t.requested += e.Size
		} else if !e.From.Node.IsClient() {
			t.received[e.To.Node] += e.Size
		}
	})
	t.writeShort()
}

func (t *transfer) sumOfTerms() (sum uint64) {
	for p := range t.run.groups() {
		sum += uint64(t.run.monitor.consensus.NewestTerm(groupAt(p)))
	}
	return sum
}

// writeShort makes the second client write a short value, again and again.
func (t *transfer) writeShort() {
	if t.finished {
		return
	}
	q, began := t.newCall(store.Op{Kind: store.Put, Key: fmt.Append(nil, "short-", len(t.shortWrites)), Value: []byte("x")}), t.run.world.Now()
	q.Done = func(*router.Call) {
		q.done, t.longestWait = true, max(t.longestWait, t.run.world.Now()-began)
		t.run.world.After(shortWritePause, t.writeShort)
	}
	t.shortWrites = append(t.shortWrites, q)
	t.submit(t.run.clients[1], q)
}

// newCall returns a request with the default timeout.
func (t *transfer) newCall(ops ...store.Op) *request {
	q := t.newRequest(ops...)
	q.Timeout = 0
	return q
}

// pipelined distributes requests round-robin over the pipelines of the given number of Redis connections.
func pipelined(connections int, requests []*request) []*request {
	for i, q := range requests {
		q.Stream, q.Pipelined, q.Ordered = uint64(1+i%connections), true, true
	}
	return requests
}

// writes returns requests that write all the data, in values of the given size.
func (t *transfer) writes(size int) (requests []*request) {
	value := make([]byte, size)
	for t.values = 0; t.values < t.bytes/size; t.values++ {
		requests = append(requests, t.newCall(store.Op{Kind: store.Put, Key: valueKey(t.values), Value: value}))
	}
	return requests
}

func valueKey(i int) []byte { return fmt.Append(nil, "value-", i) }

func allDone(requests []*request) bool {
	for _, q := range slices.Backward(requests) {
		if !q.done {
			return false
		}
	}
	return true
}

// complete makes the first client run requests, which must all succeed.
func (t *transfer) complete(requests []*request) {
	t.submit(t.run.clients[0], requests...)
	t.run.waitFor(func() bool { return allDone(requests) }, transferLimit)
	t.requireSuccess("calls", requests)
}

func (t *transfer) requireSuccess(what string, requests []*request) {
	var failed []*request
	for _, q := range requests {
		if !q.done || q.Err != nil {
			failed = append(failed, q)
		}
	}
	if len(failed) > 0 {
		t.require(false, check.Backpressure, "%d of %d %s did not succeed over %v; the first ended with %v",
			len(failed), len(requests), what, t, failed[0].Err)
	}
}

func (t *transfer) String() string {
	return fmt.Sprintf("links of %d Mbit/s with round trips of %v", t.perSecond*8/1_000_000, 2*t.latency)
}

// awaitReplicas waits until every replica has applied what is committed now.
func (t *transfer) awaitReplicas() {
	for p := range t.run.groups() {
		committed := t.run.monitor.consensus.Committed(groupAt(p))
		for _, n := range t.run.servers {
			t.run.waitFor(func() bool { return t.run.monitor.consensus.AppliedBy(groupAt(p), check.Node(n)) >= committed }, transferLimit)
		}
	}
}

// judge ends a transfer and checks its bytes and its duration. The argument copies is how often the data had to reach
// each node, and hops is how many slow links it had to cross in sequence.
func (t *transfer) judge(copies, hops int) {
	took := t.run.world.Now() - t.began
	t.finished = true
	t.run.waitFor(func() bool { return allDone(t.shortWrites) }, transferLimit)
	most := float64(t.requested) / float64(t.bytes)
	for _, n := range append(t.run.clientNodes(), t.run.servers...) {
		most = max(most, float64(t.received[n])/float64(copies*t.bytes))
	}
	needed := time.Duration(hops*t.bytes) * time.Second / time.Duration(t.perSecond)
	t.run.world.Note(fmt.Sprintf("%v sent %.2f times the data in %v and need %v; short writes took up to %v", t, most, took, needed, t.longestWait))
	t.require(most <= maxAmplification, check.SentOnce, "%v carried %.1f times the data", t, most)
	t.require(took <= time.Duration(maxSlowdown*float64(needed))+startupTime, check.LinksUsed, "%v took %v for data that needs %v", t, took, needed)
	t.requireSuccess("short writes of another client", t.shortWrites)
	t.require(t.sumOfTerms() == t.terms, check.Backpressure, "a leader was replaced while data crossed %v", t)
}

// burst writes the data through slow links. The slow links are those of one follower, of all servers, or of all servers
// and the client. The last case also models a Redis client that is connected to a follower.
func (t *transfer) burst(requests []*request) {
	hops := 1
	switch t.chance.IntN(4) {
	case 0:
		t.slowDown(t.followers()[0])
	case 1:
		t.slowDown(append(slices.Clone(t.run.servers), t.run.clients[0].Node)...)
		hops = 2
	default:
		t.slowDown(t.run.servers...)
	}
	t.complete(requests)
	t.awaitReplicas()
	t.judge(1, hops)
}

// burstInOrder sends one pipeline.
func (t *transfer) burstInOrder() {
	t.burst(pipelined(1, t.writes([]int{10_000, 100_000}[t.chance.IntN(2)])))
}

// burstInParallel sends many pipelines at once. Short writes must not wait behind all of them.
func (t *transfer) burstInParallel() {
	t.burst(pipelined(30, t.writes([]int{20_000, 100_000}[t.chance.IntN(2)])))
	t.require(t.longestWait < defaultTimeout, check.Backpressure, "a short write waited %v behind a burst over %v", t.longestWait, t)
}

// burstOfLongValues writes one value that travels in pieces, or values that are just too short to be split.
func (t *transfer) burstOfLongValues() {
	size := 3_000_000
	if t.chance.IntN(2) == 0 {
		if t.run.settings().MemoryBudget == smallestBudget { // it refuses a command of more than 42 MiB
			const longest = 43_000_000
			t.run.excuses(exempt.DrillExceedsLimits, t.bytes > longest)
			t.bytes = min(t.bytes, longest)
		}
		size = t.bytes
	}
	t.burst(t.writes(size))
}

// catchUp restarts a follower that has missed the data. The plan's sizes decide whether it needs a snapshot.
func (t *transfer) catchUp() {
	follower := t.followers()[0]
	t.run.world.Crash(follower)
	t.run.checkProgress()
	t.complete(pipelined(1, t.writes(100_000)))
	t.sleep(time.Second)
	t.slowDown(follower)
	t.run.boot(follower)
	if t.chance.IntN(2) == 0 { // a new snapshot must not make the transfer start over
		t.sleep(time.Second)
		for p := range t.run.partitions() {
			for _, n := range t.run.servers {
				t.run.world.Send(actors.Ref{Node: n, Name: message.PeerName(wire.Group(p))}, journal.Compact{Group: wire.Group(p)})
			}
		}
	}
	t.awaitReplicas()
	t.terms = t.sumOfTerms() // the follower may lead its partitions again
	t.judge(1, 1)
}

// readSlowly reads the data through a slow link: values that need pieces, or many shorter values at once.
func (t *transfer) readSlowly() {
	size := []int{4_500_000, 300_000, 30_000}[t.chance.IntN(3)]
	t.complete(t.writes(size))
	t.awaitReplicas()
	var reads []*request
	for i := range t.values {
		reads = append(reads, t.newCall(store.Op{Kind: store.Get, Key: valueKey(i)}))
	}
	t.slowDown(t.run.clients[0].Node)
	t.complete(reads)
	t.judge(1, 1)
}

// A tally is a subscriber that counts its messages.
type tally struct {
	messages int
	lost     error
}

func (c *tally) Message(pubsub.Message) { c.messages++ }
func (c *tally) Invalidate([][]byte)    {}
func (c *tally) Lost(err error)         { c.lost = err }

// publishSlowly publishes the data to a subscriber at a follower, which receives it in the log and in the feed.
func (t *transfer) publishSlowly() {
	const size = 1_500_000
	t.partition, t.bytes = 0, t.bytes/2/size*size
	var subscriber tally
	follower, subscribed := t.followers()[0], false
	conn := t.run.newHub(follower).Open(&subscriber)
	t.cleanup = append(t.cleanup, conn.Close)
	conn.Subscribe(pubsub.Channel, []string{t.tag}, func(err error) { subscribed = err == nil })
	if !t.require(t.run.waitFor(func() bool { return subscribed }, healLimit), check.SubscribersStay, "a connection could not subscribe") {
		return
	}
	var messages []*request
	for range t.bytes / size {
		messages = append(messages, t.newCall(doOp("PUBLISH", t.tag, strings.Repeat("x", size))))
	}
	t.slowDown(follower)
	t.complete(messages)
	t.run.waitFor(func() bool { return subscriber.messages == len(messages) || subscriber.lost != nil }, transferLimit)
	t.require(subscriber.messages == len(messages), check.Backpressure, "a subscriber behind %v received %d of %d messages: %v",
		t, subscriber.messages, len(messages), subscriber.lost)
	t.awaitReplicas()
	t.judge(2, 2)
}

// stallBurst stops a burst midway, at the followers' disks or on the client's link. Its calls must then time out.
func (t *transfer) stallBurst() {
	requests := pipelined(4, t.writes(100_000))
	for i, q := range requests {
		q.Ops[0].Key = t.key(fmt.Sprint(i))
	}
	t.finished = true // this stops the short writes
	t.slowDown(t.run.servers...)
	t.submit(t.run.clients[0], requests...)
	t.sleep(time.Second)
	if t.chance.Chance(0.5) {
		for _, n := range t.followers() {
			t.cleanup = append(t.cleanup, t.run.stickDisk(nil, n))
		}
	} else {
		t.run.queues.Limit(func(from, _ actors.NodeID) int {
			if from == t.run.clients[0].Node {
				return 100
			}
			return 0
		})
	}
	const drainTime = 4 * time.Second // for the data that is on its way
	ended := t.run.waitFor(func() bool { return allDone(requests) }, drainTime+defaultTimeout)
	t.require(ended, check.StallsTimeOut, "calls are still waiting %v after their data has stopped moving", drainTime+defaultTimeout)
}
