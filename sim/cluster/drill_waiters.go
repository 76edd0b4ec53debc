package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/network"
)

// In these drills the first client pushes. Faults hit the second client.
var waiterDrills = []step{
	{"one push for several waiters", (*drill).pushSeveral},
	{"every way to bring an element", (*drill).bringElements},
	{"a push in slices", (*drill).pushInSlices},
	{"a chain of moves", (*drill).chainMoves},
	{"an element is taken away", (*drill).takeAway},
	{"the first waiter leaves", (*drill).leaveLine},
	{"waiters come together", (*drill).comeTogether},
	{"waiters come one after the other", (*drill).comeApart},
	{"one element for several waiters", (*drill).pushOne},
	{"timeouts", (*drill).timeOut},
	{"keys of two partitions", (*drill).waitInTwoPartitions},
	{"idle waiters", (*drill).waitIdly},
	{"a client pauses", func(d *drill) { d.pauseBriefly(false) }},
	{"requests are repeated", func(d *drill) { d.pauseBriefly(true) }},
	{"a client is late for its turn", (*drill).comeLate},
	{"a client misses its turn", (*drill).missTurn},
	{"a client falls silent", (*drill).fallSilent},
	{"the leader hands over", func(d *drill) { d.waitForNextLeader(false) }},
	{"the leader crashes", func(d *drill) { d.waitForNextLeader(true) }},
}

const (
	// renewal is how often a client confirms to a leader that its waiters are still there.
	renewal = 200 * time.Millisecond
	// longestHold is how long a push waits for a waiter that does not answer.
	longestHold = 500 * time.Millisecond
	// longSilence is a little longer than the 3 s for which a leader keeps the waiters of a silent client.
	longSilence = 4 * time.Second
)

// checkWaiterDrills runs the drills for blocking commands.
func (r *run) checkWaiterDrills() {
	if r.plan.Work.Blocking > 0 && r.runsDrills() {
		r.play(waiterDrills)
	}
}

// newWaiter returns a blocking command that a client is to submit. The drill unblocks the command when it ends.
func (d *drill) newWaiter(by actors.Ref, op store.Op) *request {
	q := d.newRequest(op)
	q.Block = true
	d.cleanup = append(d.cleanup, func() { d.run.world.Send(by, router.Unblock{Call: &q.Call}) })
	return q
}

// wait submits a blocking command through the client whose index is by, and returns when the command is parked or done.
func (d *drill) wait(by int, command string) *request {
	q := d.newWaiter(d.run.clients[by], d.op(command))
	d.submit(d.run.clients[by], q)
	d.require(d.run.waitFor(func() bool { return q.parked || q.done }, healLimit), check.WaitersServed,
		"%s was never queued as a waiter", command)
	return q
}

// push runs commands that add no more elements than there are waiters. By the time the push is answered, the waiters
// must have taken all elements.
func (d *drill) push(commands ...string) {
	var ops []store.Op
	if len(commands) > 1 {
		ops = append(ops, store.Op{Kind: store.Begin, Key: d.key("a")})
	}
	for _, command := range commands {
		ops = append(ops, d.op(command))
	}
	began := d.run.world.Now()
	d.do(ops...)
	took := d.run.world.Now() - began
	d.require(!d.holds("a") && !d.holds("b"), check.PushesWait, "%v was answered before the waiters took its elements", commands)
	d.require(took < promptly, check.PushesWait, "%v was answered only after %v, although its waiters were responsive", commands, took)
}

func (q *request) got(element string) bool {
	return q.done && len(q.Results) > 0 && bytes.Contains(q.Results[0].Value, []byte(element))
}

// expectTaker checks that the first of some waiters gets an element within the limit.
func (d *drill) expectTaker(element string, limit time.Duration, waiters ...*request) {
	taker := func() int { return slices.IndexFunc(waiters, func(q *request) bool { return q.got(element) }) }
	d.expectWithin(limit, func() bool { return taker() >= 0 }, check.WaitersServed, "no waiter received "+element)
	d.require(taker() == 0, check.WaitersInOrder, "%s went to waiter %d instead of the first waiter in the queue", element, taker()+1)
}

// expectInOrder checks that waiters get job-1, job-2 and so on.
func (d *drill) expectInOrder(limit time.Duration, waiters ...*request) {
	for i := range waiters {
		d.expectTaker(fmt.Sprint("job-", i+1), limit, waiters[i:]...)
	}
}

func (d *drill) pushSeveral() {
	waiters := []*request{d.wait(1, "BLPOP $a 0"), d.wait(0, "BLPOP $b $a 0"), d.wait(1, "BLPOP $a $b 0"), d.wait(0, "BLPOP $a 0")}
	d.push("RPUSH $a job-1 job-2 job-3 job-4")
	d.expectInOrder(promptly, waiters...)
}

func (d *drill) bringElements() {
	for _, c := range []struct {
		prepare, wait string
		bring         []string
	}{
		{"RPUSH $c job-1", "BLPOP $a 0", []string{"RENAME $c $a"}},
		{"RPUSH $d job-1", "BRPOP $a 0", []string{"COPY $d $a"}},
		{"RPUSH $e job-1", "BLMPOP 0 2 $a $b LEFT", []string{"LMOVE $e $b LEFT LEFT"}},
		{"RPUSH $f job-1", "BLPOP $b 0", []string{"SORT $f ALPHA STORE $b"}},
		{"ZADD $g 1 job-1", "BZPOPMAX $a 0", []string{"ZUNIONSTORE $a 1 $g"}},
		{"ZADD $h 1 job-1", "BZMPOP 0 1 $a MIN", []string{"RPUSH $h x", "ZADD $a 1 job-1", "RPUSH $i x"}},
	} {
		d.do(d.op(c.prepare))
		waiter := d.wait(1, c.wait)
		d.push(c.bring...)
		d.expectInOrder(promptly, waiter)
	}
	d.do(store.Op{Kind: store.Put, Key: d.key("a"), Value: []byte("text")})
	d.expectTaker("WRONGTYPE", promptly, d.wait(1, "BLPOP $a 0"))
}

func (d *drill) chainMoves() {
	last, first := d.wait(0, "BLPOP $b 0"), d.wait(1, "BLMOVE $a $b LEFT RIGHT 0")
	d.push("RPUSH $a job-1")
	d.expectInOrder(promptly, first)
	d.expectInOrder(promptly, last)
}

// takeAway pops the element for which a waiter has been woken. The waiter keeps its place.
func (d *drill) takeAway() {
	first, second := d.wait(1, "BLPOP $a 0"), d.wait(0, "BLPOP $a 0")
	resume := d.pauseClient()
	push := d.newRequest(d.op("RPUSH $a job-0"))
	d.submit(d.run.clients[0], push)
	d.run.waitFor(func() bool { return d.holds("a") }, promptly)
	d.do(d.op("LPOP $a"))
	resume()
	d.await(push)
	d.sleep(promptly)
	d.require(!first.done && !second.done, check.WaitersServed, "a waiter without a timeout returned without an element")
	d.push("RPUSH $a job-1 job-2")
	d.expectInOrder(promptly, first, second)
}

func (d *drill) leaveLine() {
	first, second := d.wait(1, "BLPOP $a 0"), d.wait(0, "BLPOP $a 0")
	d.run.world.Send(d.run.clients[1], router.Unblock{Call: &first.Call})
	d.require(d.run.waitFor(func() bool { return first.done }, promptly), check.WaitersTimeOut,
		"a waiter kept waiting after it was unblocked")
	d.push("RPUSH $a job-1")
	d.expectInOrder(promptly, second)
}

// observeWaits returns the list of times at which the leader receives requests about waiters from now on.
func (d *drill) observeWaits() *[]time.Duration {
	times, over := new([]time.Duration), false
	d.cleanup = append(d.cleanup, func() { over = true })
	d.run.world.Observe(sim.KindsOf(sim.Received), func(e *sim.Event) {
		if q, is := e.Message.(message.Request); is && !over && q.Wait != nil && e.To == peerOf(d.leader(), d.partition) {
			*times = append(*times, e.At)
		}
	})
	return times
}

// comeTogether submits the commands of three connections at once, in the reverse order of the connections' numbers.
func (d *drill) comeTogether() {
	const tie = 900 * time.Microsecond
	d.sleep(2 * renewal)
	arrivals := d.observeWaits()
	var waiters []*request
	for i := range 3 {
		waiters = append(waiters, d.newWaiter(d.run.clients[0], d.op("BLPOP $a 0")))
		waiters[i].Stream = uint64(i + 1)
	}
	d.submit(d.run.clients[0], waiters[2], waiters[1], waiters[0])
	d.run.waitFor(func() bool { return waiters[0].parked && waiters[1].parked && waiters[2].parked }, healLimit)
	if at := *arrivals; !d.lacks(len(at) != len(waiters) || at[2]-at[0] >= tie) {
		d.push("RPUSH $a job-1 job-2 job-3")
		d.expectInOrder(promptly, waiters...)
	}
}

// comeApart submits the command of an older connection slightly later, while the first command may not be queued yet.
func (d *drill) comeApart() {
	first, second := d.newWaiter(d.run.clients[0], d.op("BLPOP $a 0")), d.newWaiter(d.run.clients[0], d.op("BLPOP $a 0"))
	first.Stream, second.Stream = 2, 1
	arrivals := d.observeWaits()
	d.submit(d.run.clients[0], first)
	d.run.waitFor(func() bool { return len(*arrivals) > 0 }, healLimit)
	d.sleep(d.run.plan.Network.Latency*10 + 2*time.Millisecond)
	d.submit(d.run.clients[0], second)
	d.run.waitFor(func() bool { return first.parked && second.parked }, healLimit)
	d.push("RPUSH $a job-1 job-2")
	d.expectInOrder(promptly, first, second)
}

// pushOne checks that a pushed element causes only one pop, however many clients wait for it.
func (d *drill) pushOne() {
	waiters := []*request{d.wait(1, "BLPOP $a 0"), d.wait(0, "BLPOP $a 0"), d.wait(1, "BLPOP $a 0")}
	called := map[uint64]bool{}
	d.run.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if r, is := e.Message.(message.Response); is && r.Outcome == message.Ready {
			called[r.ID] = true
		}
	})
	d.push("RPUSH $a job-1")
	d.expectTaker("job-1", promptly, waiters...)
	d.sleep(promptly)
	d.require(len(called) <= 1, check.WaitingIsFree, "%d waiters were woken for one element", len(called))
}

func (d *drill) timeOut() {
	for _, timeout := range []time.Duration{300 * time.Millisecond, 6 * time.Second} {
		began, q := d.run.world.Now(), d.newWaiter(d.run.clients[0], d.op(fmt.Sprint("BLPOP $a ", timeout.Seconds())))
		q.Timeout = usualTimeout // this timeout limits only the search for a leader
		d.submit(d.run.clients[0], q)
		d.await(q)
		late := d.run.world.Now() - began - timeout
		d.require(late >= 0 && late < promptly/2, check.WaitersTimeOut, "a timeout of %v fired %v late", timeout, late)
	}
	d.do(d.op("RPUSH $a job-1"))
	d.expectPresentElement("BLPOP $a 0.001")
}

// expectPresentElement checks that a command gets the element that its list has, however short its timeout.
func (d *drill) expectPresentElement(command string) {
	q := d.wait(0, command)
	d.await(q)
	d.require(q.got("job-1"), check.WaitersTimeOut, "%s timed out although an element was available", command)
}

// waitInTwoPartitions checks that the first key with an element is popped, and that a push to any key ends the wait.
func (d *drill) waitInTwoPartitions() {
	if d.lacks(d.run.partitions() < 2) {
		return
	}
	other := "{" + string(d.run.keyIn((d.partition+1)%d.run.partitions())) + "}list"
	for _, keys := range [][2]string{{"$a", other}, {other, "$a"}} {
		pop := fmt.Sprintf("BLPOP %s %s 0", keys[0], keys[1])
		d.do(d.op("RPUSH " + keys[0] + " job-1"))
		d.do(d.op("RPUSH " + keys[1] + " job-2"))
		for _, element := range []string{"job-1", "job-2"} {
			q := d.wait(0, pop)
			d.await(q)
			d.require(q.got(element), check.WaitersInOrder, "%s skipped its first non-empty key", pop)
		}
		first, second := d.wait(1, pop), d.wait(0, pop)
		d.do(d.op("RPUSH " + keys[1] + " job-1"))
		d.do(d.op("RPUSH " + keys[0] + " job-2"))
		d.expectInOrder(promptly, first, second)
	}
}

func (d *drill) waitIdly() {
	waiters := []*request{d.wait(1, "BLPOP $a 0"), d.wait(1, "BLPOP $a 0"), d.wait(1, "BLPOP $b $a 0")}
	d.run.waitQuiet("while clients are only waiting")
	requests := d.observeWaits()
	d.sleep(idleTime)
	sent := len(*requests)
	d.require(sent <= int(idleTime/renewal)+1, check.WaitingIsFree, "a client with three waiters sent %d requests in %v", sent, idleTime)
	d.push("RPUSH $a job-1 job-2 job-3")
	d.expectInOrder(promptly, waiters...)
}

// pauseClient stops the second client until the function that it returns is called, or the drill ends.
func (d *drill) pauseClient() (resume func()) {
	n := d.run.clients[1].Node
	d.run.world.Pause(n)
	resume = func() { d.run.world.Resume(n) }
	d.cleanup = append(d.cleanup, resume)
	return resume
}

// pauseBriefly delays the pop of the first waiter. The second waiter must not take the first element meanwhile. A
// client that has to go through a follower repeats its push and its pop in that time.
func (d *drill) pauseBriefly(relayed bool) {
	const pause = 300 * time.Millisecond
	mend := func() {}
	if relayed && len(d.followers()) > 0 {
		mend = d.run.network.Add("cut-client", network.Partition{{d.run.clients[0].Node}, {d.leader()}})
		d.write()
	}
	first, second := d.wait(1, "BLPOP $a 0"), d.wait(0, "BLPOP $a 0")
	mend()
	d.run.world.After(pause, d.pauseClient())
	d.do(d.op("RPUSH $a job-1 job-2"))
	d.require(!d.holds("a"), check.PushesWait, "a push did not wait %v for a waiter", pause)
	d.expectInOrder(promptly, first, second)
}

// comeLate delays the pop of the first waiter for longer than a push waits, but not until its client counts as dead.
func (d *drill) comeLate() {
	const pause = 2 * time.Second
	first, second := d.wait(1, "BLPOP $a 0"), d.wait(0, "BLPOP $a 0")
	d.run.world.After(pause, d.pauseClient())
	d.do(d.op("RPUSH $a job-1 job-2"))
	d.expectInOrder(pause+promptly, first, second)
}

// missTurn lets a client miss the turn of its waiter, which is first in line again when the client is back.
func (d *drill) missTurn() {
	first, second, third := d.wait(1, "BLPOP $a 0"), d.wait(0, "BLPOP $a 0"), d.wait(0, "BLPOP $a 0")
	resume, began := d.pauseClient(), d.run.world.Now()
	d.do(d.op("RPUSH $a job-0"))
	d.require(d.run.world.Now()-began < longestHold+promptly, check.PushesWait,
		"a push waited %v for an unresponsive client", d.run.world.Now()-began)
	d.expectTaker("job-0", longSilence, second, third)
	d.resumeFirst(resume, first, third)
}

// fallSilent makes a client stop renewing its waiter. That waiter must not block other waiters, and gets its place back
// later.
func (d *drill) fallSilent() {
	first, second, third := d.wait(1, "BLPOP $a 0"), d.wait(0, "BLPOP $a 0"), d.wait(0, "BLPOP $a 0")
	resume := d.pauseClient()
	d.sleep(longSilence)
	d.push("RPUSH $a job-0")
	d.expectTaker("job-0", promptly, second, third)
	d.resumeFirst(resume, first, third)
}

func (d *drill) resumeFirst(resume func(), waiters ...*request) {
	resume()
	d.sleep(5 * renewal)
	d.push("RPUSH $a job-1 job-2")
	d.expectInOrder(promptly, waiters...)
}

// waitForNextLeader makes a new waiter and a push reach a new leader, usually before the earlier waiters do.
func (d *drill) waitForNextLeader(crash bool) {
	followers, to := d.followers(), actors.NodeID(0)
	if d.lacks(len(followers) < 2 || d.run.monitor.consensus.Configuration(d.group()).Joint()) {
		return
	}
	if !crash {
		to = followers[0]
	}
	d.do(d.op("RPUSH $c job-1"))
	first, second := d.wait(1, "BLPOP $a 0"), d.wait(1, "BLPOP $a 0")
	d.changeLeader(to)
	third := d.wait(0, "BLPOP $a 0")
	d.do(d.op("RPUSH $a job-1 job-2 job-3"))
	d.expectPresentElement("BLPOP $c 0.001")
	d.expectInOrder(longestHold+promptly, first, second, third)
}
