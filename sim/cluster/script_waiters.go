package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/network"
)

// In these scripts the first client pushes. Faults hit the second client.
var waiterScripts = []step{
	{"one push for several waiters", (*script).pushSeveral},
	{"every way to bring an element", (*script).bringElements},
	{"a push in slices", (*script).pushInSlices},
	{"a chain of moves", (*script).chainMoves},
	{"an element is taken away", (*script).takeAway},
	{"the first waiter leaves", (*script).leaveLine},
	{"waiters come together", (*script).comeTogether},
	{"waiters come one after the other", (*script).comeApart},
	{"one element for several waiters", (*script).pushOne},
	{"timeouts", (*script).timeOut},
	{"keys of two partitions", (*script).waitInTwoPartitions},
	{"idle waiters", (*script).waitIdly},
	{"a client pauses", func(s *script) { s.pauseBriefly(false) }},
	{"requests are repeated", func(s *script) { s.pauseBriefly(true) }},
	{"a client is late for its turn", (*script).comeLate},
	{"a client misses its turn", (*script).missTurn},
	{"a client falls silent", (*script).fallSilent},
	{"the leader hands over", func(s *script) { s.waitForNextLeader(false) }},
	{"the leader crashes", func(s *script) { s.waitForNextLeader(true) }},
}

const (
	// renewal is how often a client confirms to a leader that its waiters are still there.
	renewal = 200 * time.Millisecond
	// longestHold is how long a push waits for a waiter that does not answer.
	longestHold = 500 * time.Millisecond
	// longSilence is a little longer than the 3 s for which a leader keeps the waiters of a silent client.
	longSilence = 4 * time.Second
)

// checkWaiterScripts plays the scripts of blocking commands.
func (r *run) checkWaiterScripts() {
	if r.plan.Work.Blocking > 0 && r.runsScripts() {
		r.play(waiterScripts)
	}
}

// newWaiter returns a blocking command that a client is to submit. The script unblocks it in the end.
func (s *script) newWaiter(by actors.Ref, op kv.Op) *request {
	q := s.newRequest(op)
	q.Block = true
	s.cleanup = append(s.cleanup, func() { s.world.Send(by, router.Unblock{Call: &q.Call}) })
	return q
}

// wait makes the client with index by submit a blocking command, and returns when the command is parked or done.
func (s *script) wait(by int, command string) *request {
	q := s.newWaiter(s.clients[by], s.op(command))
	s.submit(s.clients[by], q)
	s.expect(s.waitFor(func() bool { return q.parked || q.done }, healLimit), check.WaitersServed, "%s was never queued as a waiter", command)
	return q
}

// push runs commands that add no more elements than there are waiters. By the time the push is answered, the waiters
// must have taken all elements.
func (s *script) push(commands ...string) {
	var ops []kv.Op
	if len(commands) > 1 {
		ops = append(ops, kv.Op{Kind: kv.Begin, Key: s.key("a")})
	}
	for _, command := range commands {
		ops = append(ops, s.op(command))
	}
	began := s.world.Now()
	s.do(ops...)
	took := s.world.Now() - began
	s.expect(!s.holds("a") && !s.holds("b"), check.PushesWait, "%v was answered before the waiters took its elements", commands)
	s.expect(took < promptly, check.PushesWait, "%v was answered only after %v, although its waiters were responsive", commands, took)
}

func (q *request) got(element string) bool {
	return q.done && len(q.Results) > 0 && bytes.Contains(q.Results[0].Value, []byte(element))
}

// expectTaker demands that the first of some waiters gets an element within a time.
func (s *script) expectTaker(element string, limit time.Duration, waiters ...*request) {
	taker := func() int { return slices.IndexFunc(waiters, func(q *request) bool { return q.got(element) }) }
	s.expect(s.waitFor(func() bool { return taker() >= 0 }, limit), check.WaitersServed, "no waiter received %s within %v", element, limit)
	s.expect(taker() == 0, check.WaitersInOrder, "%s went to waiter %d instead of the first waiter in the queue", element, taker()+1)
}

// expectInOrder demands that waiters get job-1, job-2 and so on.
func (s *script) expectInOrder(limit time.Duration, waiters ...*request) {
	for i := range waiters {
		s.expectTaker(fmt.Sprint("job-", i+1), limit, waiters[i:]...)
	}
}

func (s *script) pushSeveral() {
	waiters := []*request{s.wait(1, "BLPOP $a 0"), s.wait(0, "BLPOP $b $a 0"), s.wait(1, "BLPOP $a $b 0"), s.wait(0, "BLPOP $a 0")}
	s.push("RPUSH $a job-1 job-2 job-3 job-4")
	s.expectInOrder(promptly, waiters...)
}

func (s *script) bringElements() {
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
		s.do(s.op(c.prepare))
		waiter := s.wait(1, c.wait)
		s.push(c.bring...)
		s.expectInOrder(promptly, waiter)
	}
	s.do(kv.Op{Kind: kv.Put, Key: s.key("a"), Value: []byte("text")})
	s.expectTaker("WRONGTYPE", promptly, s.wait(1, "BLPOP $a 0"))
}

func (s *script) chainMoves() {
	last, first := s.wait(0, "BLPOP $b 0"), s.wait(1, "BLMOVE $a $b LEFT RIGHT 0")
	s.push("RPUSH $a job-1")
	s.expectInOrder(promptly, first)
	s.expectInOrder(promptly, last)
}

// takeAway pops the element for which a waiter has been woken. The waiter keeps its place.
func (s *script) takeAway() {
	first, second := s.wait(1, "BLPOP $a 0"), s.wait(0, "BLPOP $a 0")
	resume := s.pauseClient()
	push := s.newRequest(s.op("RPUSH $a job-0"))
	s.submit(s.clients[0], push)
	s.waitFor(func() bool { return s.holds("a") }, promptly)
	s.do(s.op("LPOP $a"))
	resume()
	s.await(push)
	s.sleep(promptly)
	s.expect(!first.done && !second.done, check.WaitersServed, "a waiter without a timeout returned without an element")
	s.push("RPUSH $a job-1 job-2")
	s.expectInOrder(promptly, first, second)
}

func (s *script) leaveLine() {
	first, second := s.wait(1, "BLPOP $a 0"), s.wait(0, "BLPOP $a 0")
	s.world.Send(s.clients[1], router.Unblock{Call: &first.Call})
	s.expect(s.waitFor(func() bool { return first.done }, promptly), check.WaitersTimeOut, "a waiter kept waiting after it was unblocked")
	s.push("RPUSH $a job-1")
	s.expectInOrder(promptly, second)
}

// observeWaits returns the list of times at which the leader receives requests about waiters from now on.
func (s *script) observeWaits() *[]time.Duration {
	times, over := new([]time.Duration), false
	s.cleanup = append(s.cleanup, func() { over = true })
	s.world.Observe(sim.KindsOf(sim.Received), func(e *sim.Event) {
		if q, is := e.Message.(message.Request); is && !over && q.Wait != nil && e.To == peerOf(s.leader(), s.partition) {
			*times = append(*times, e.At)
		}
	})
	return times
}

// comeTogether submits the commands of three connections in the reverse order of their numbers.
func (s *script) comeTogether() {
	const tie = 900 * time.Microsecond
	s.sleep(2 * renewal)
	arrivals := s.observeWaits()
	var waiters []*request
	for i := range 3 {
		waiters = append(waiters, s.newWaiter(s.clients[0], s.op("BLPOP $a 0")))
		waiters[i].Stream = uint64(i + 1)
	}
	s.submit(s.clients[0], waiters[2], waiters[1], waiters[0])
	s.waitFor(func() bool { return waiters[0].parked && waiters[1].parked && waiters[2].parked }, healLimit)
	if at := *arrivals; len(at) == len(waiters) && at[2]-at[0] < tie {
		s.push("RPUSH $a job-1 job-2 job-3")
		s.expectInOrder(promptly, waiters...)
	}
}

// comeApart submits the command of an older connection a little later, while the first may have no place yet.
func (s *script) comeApart() {
	first, second := s.newWaiter(s.clients[0], s.op("BLPOP $a 0")), s.newWaiter(s.clients[0], s.op("BLPOP $a 0"))
	first.Stream, second.Stream = 2, 1
	arrivals := s.observeWaits()
	s.submit(s.clients[0], first)
	s.waitFor(func() bool { return len(*arrivals) > 0 }, healLimit)
	s.sleep(s.plan.Network.Latency*10 + 2*time.Millisecond)
	s.submit(s.clients[0], second)
	s.waitFor(func() bool { return first.parked && second.parked }, healLimit)
	s.push("RPUSH $a job-1 job-2")
	s.expectInOrder(promptly, first, second)
}

// pushOne demands that an element costs one pop, however many wait for it.
func (s *script) pushOne() {
	waiters := []*request{s.wait(1, "BLPOP $a 0"), s.wait(0, "BLPOP $a 0"), s.wait(1, "BLPOP $a 0")}
	called := map[uint64]bool{}
	s.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if r, is := e.Message.(message.Response); is && r.Outcome == message.Ready {
			called[r.ID] = true
		}
	})
	s.push("RPUSH $a job-1")
	s.expectTaker("job-1", promptly, waiters...)
	s.sleep(promptly)
	s.expect(len(called) <= 1, check.WaitingIsFree, "%d waiters were woken for one element", len(called))
}

func (s *script) timeOut() {
	for _, timeout := range []time.Duration{300 * time.Millisecond, 6 * time.Second} {
		began, q := s.world.Now(), s.newWaiter(s.clients[0], s.op(fmt.Sprint("BLPOP $a ", timeout.Seconds())))
		q.Timeout = usualTimeout // which limits only the search for a leader
		s.submit(s.clients[0], q)
		s.await(q)
		late := s.world.Now() - began - timeout
		s.expect(late >= 0 && late < promptly/2, check.WaitersTimeOut, "a timeout of %v fired %v late", timeout, late)
	}
	s.do(s.op("RPUSH $a job-1"))
	s.expectPresentElement("BLPOP $a 0.001")
}

// expectPresentElement demands that a command gets the element that its list has, however short its timeout.
func (s *script) expectPresentElement(command string) {
	q := s.wait(0, command)
	s.await(q)
	s.expect(q.got("job-1"), check.WaitersTimeOut, "%s timed out although an element was available", command)
}

// waitInTwoPartitions demands that the first key with an element is popped, and that any key ends the waiting.
func (s *script) waitInTwoPartitions() {
	if s.plan.Cluster.Partitions < 2 {
		return
	}
	other := "{" + string(s.keyIn((s.partition+1)%s.plan.Cluster.Partitions)) + "}list"
	for _, keys := range [][2]string{{"$a", other}, {other, "$a"}} {
		pop := fmt.Sprintf("BLPOP %s %s 0", keys[0], keys[1])
		s.do(s.op("RPUSH " + keys[0] + " job-1"))
		s.do(s.op("RPUSH " + keys[1] + " job-2"))
		for _, element := range []string{"job-1", "job-2"} {
			q := s.wait(0, pop)
			s.await(q)
			s.expect(q.got(element), check.WaitersInOrder, "%s skipped its first non-empty key", pop)
		}
		first, second := s.wait(1, pop), s.wait(0, pop)
		s.do(s.op("RPUSH " + keys[1] + " job-1"))
		s.do(s.op("RPUSH " + keys[0] + " job-2"))
		s.expectInOrder(promptly, first, second)
	}
}

func (s *script) waitIdly() {
	waiters := []*request{s.wait(1, "BLPOP $a 0"), s.wait(1, "BLPOP $a 0"), s.wait(1, "BLPOP $b $a 0")}
	s.waitQuiet("while clients are only waiting")
	requests := s.observeWaits()
	s.sleep(idleTime)
	sent := len(*requests)
	s.expect(sent <= int(idleTime/renewal)+1, check.WaitingIsFree, "a client with three waiters sent %d requests in %v", sent, idleTime)
	s.push("RPUSH $a job-1 job-2 job-3")
	s.expectInOrder(promptly, waiters...)
}

// pauseClient stops the second client until the function that it returns is called, or the script ends.
func (s *script) pauseClient() (resume func()) {
	n := s.clients[1].Node
	s.world.Pause(n)
	resume = func() { s.world.Resume(n) }
	s.cleanup = append(s.cleanup, resume)
	return resume
}

// pauseBriefly delays the pop of the first waiter. The second one must not take the first element meanwhile. A
// client that has to go through a follower repeats its push and its pop in that time.
func (s *script) pauseBriefly(relayed bool) {
	const pause = 300 * time.Millisecond
	mend := func() {}
	if relayed && len(s.followers()) > 0 {
		mend = s.network.Add("cut-client", network.Partition{{s.clients[0].Node}, {s.leader()}})
		s.write()
	}
	first, second := s.wait(1, "BLPOP $a 0"), s.wait(0, "BLPOP $a 0")
	mend()
	s.world.After(pause, s.pauseClient())
	s.do(s.op("RPUSH $a job-1 job-2"))
	s.expect(!s.holds("a"), check.PushesWait, "a push did not wait %v for a waiter", pause)
	s.expectInOrder(promptly, first, second)
}

// comeLate delays the pop of the first waiter for longer than a push waits, but not until its client counts as dead.
func (s *script) comeLate() {
	const pause = 2 * time.Second
	first, second := s.wait(1, "BLPOP $a 0"), s.wait(0, "BLPOP $a 0")
	s.world.After(pause, s.pauseClient())
	s.do(s.op("RPUSH $a job-1 job-2"))
	s.expectInOrder(pause+promptly, first, second)
}

// missTurn lets a client miss the turn of its waiter, which is first in line again when the client is back.
func (s *script) missTurn() {
	first, second, third := s.wait(1, "BLPOP $a 0"), s.wait(0, "BLPOP $a 0"), s.wait(0, "BLPOP $a 0")
	resume, began := s.pauseClient(), s.world.Now()
	s.do(s.op("RPUSH $a job-0"))
	s.expect(s.world.Now()-began < longestHold+promptly, check.PushesWait, "a push waited %v for an unresponsive client", s.world.Now()-began)
	s.expectTaker("job-0", longSilence, second, third)
	s.resumeFirst(resume, first, third)
}

// fallSilent lets a client stop renewing. Its waiter holds up no other, and gets its place back later.
func (s *script) fallSilent() {
	first, second, third := s.wait(1, "BLPOP $a 0"), s.wait(0, "BLPOP $a 0"), s.wait(0, "BLPOP $a 0")
	resume := s.pauseClient()
	s.sleep(longSilence)
	s.push("RPUSH $a job-0")
	s.expectTaker("job-0", promptly, second, third)
	s.resumeFirst(resume, first, third)
}

func (s *script) resumeFirst(resume func(), waiters ...*request) {
	resume()
	s.sleep(5 * renewal)
	s.push("RPUSH $a job-1 job-2")
	s.expectInOrder(promptly, waiters...)
}

// waitForNextLeader makes a new waiter and a push reach a new leader, usually before the earlier waiters do.
func (s *script) waitForNextLeader(crash bool) {
	followers, to := s.followers(), actors.NodeID(0)
	if len(followers) < 2 || s.monitor.consensus.Configuration(s.group()).Joint() {
		return
	}
	if !crash {
		to = followers[0]
	}
	s.do(s.op("RPUSH $c job-1"))
	first, second := s.wait(1, "BLPOP $a 0"), s.wait(1, "BLPOP $a 0")
	s.changeLeader(to)
	third := s.wait(0, "BLPOP $a 0")
	s.do(s.op("RPUSH $a job-1 job-2 job-3"))
	s.expectPresentElement("BLPOP $c 0.001")
	s.expectInOrder(longestHold+promptly, first, second, third)
}
