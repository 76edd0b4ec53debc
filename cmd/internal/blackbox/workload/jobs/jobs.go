// Package jobs is the workload that checks redelivery. Producers push unique jobs, and workers that never fail take them with
// every kind of pop. An observer keeps reading the queues, to find out for how long a job is neither queued nor received.
package jobs

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/scope"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// Name is the name of the workload.
const Name = "jobs"

const (
	producers, workers = 2, 6
	// maxBacklog is the number of unreceived jobs at which the producers pause.
	maxBacklog = 200
	blockTime  = time.Second
)

// Run runs the workload and checks its history.
func Run(w *driver.Workload) {
	if w.Operator == nil {
		w.Require(false, "no operator can turn redelivery on")
		return
	}
	if !turnOnRedelivery(w) {
		w.Failf(driver.ServiceResumes, "redelivery could not be turned on")
		return
	}
	h := &history{Tally: w.Tally, queues: w.Keys(2), jobs: map[string]*job{}}
	for range producers {
		w.Spawn(driver.Options{}, h.produce)
	}
	for range workers {
		w.Spawn(driver.Options{Steady: true, Direct: true}, h.work)
	}
	isSimulated := !w.Excuses(exempt.RealSkip, !w.Conditions.Simulated)
	if isSimulated && w.Rand.IntN(2) == 0 {
		w.Spawn(driver.Options{Steady: true}, h.leave)
	}
	if isSimulated && !w.SavesSpace() {
		w.Spawn(driver.Options{Steady: true, Direct: true}, h.readSlowly)
	}
	w.Spawn(driver.Options{Steady: true}, h.watch)
	w.Join()
	w.Spawn(driver.Options{Steady: true, Direct: true}, h.awaitReturns)
	w.Join()
	w.Fail(h.check(w.InjectedFaults(), w.Conditions)...)
	w.Require(h.received > 0, "no worker received a job")
}

func turnOnRedelivery(w *driver.Workload) bool {
	setting := store.Redelivery{On: true, Scope: scope.Scope{Prefixes: []string{w.Name + ":"}}}
	var operator *client.Client
	w.Wait(func() { operator = w.Operator() })
	return w.Eventually(func() bool {
		done := make(chan struct{})
		call := &client.Call{Ops: []store.Op{store.SetRedeliveryOp(setting, scope.AllParts)}, Partition: router.Everywhere}
		call.Done = func(*client.Call) { close(done) }
		w.Wait(func() {
			operator.Submit([]*client.Call{call})
			<-done
		})
		return call.Err == nil && call.Results[0].Code == store.OK
	})
}

func (h *history) produce(c *driver.Client) {
	const mostPerPush = 8
	for c.TakePause() {
		if len(h.pushed)-h.received >= maxBacklog {
			continue
		}
		queue := driver.Pick(c.Rand, h.queues)
		args := []any{"LPUSH", queue}
		batch := make([]*job, 1+c.Rand.IntN(mostPerPush))
		for i := range batch {
			batch[i] = &job{name: fmt.Sprint("#", len(h.jobs)), queue: queue}
			h.jobs[batch[i].name] = batch[i]
			args = append(args, batch[i].name)
		}
		if r := c.Do(driver.Write(args...)); r.OK() {
			h.pushed = append(h.pushed, batch...)
			h.noteWrite(r)
		}
	}
}

// work takes jobs at the Sentinel master or at any node. Like a library, it closes its connection after a timeout. It also closes
// it now and then right after a reply.
func (h *history) work(c *driver.Client) {
	if c.Rand.IntN(3) > 0 {
		c.Address = func() string { return findMaster(c) }
	}
	if !c.Conditions.Planned {
		c.Timeout = driver.Pick(c.Rand, []time.Duration{0, time.Second, 5 * time.Second})
	}
	for c.TakePause() {
		p := h.drawPop(c)
		pops := slices.Repeat([]driver.Command{p.command}, driver.Pick(c.Rand, []int{1, 1, 1, 3}))
		for _, r := range c.Pipeline(pops...) {
			h.notePop(p, r, c.ConnectedTo)
		}
		if c.Rand.IntN(20) == 0 {
			c.Disconnect()
		}
	}
}

// findMaster returns the address that a random Sentinel names, or nothing.
func findMaster(c *driver.Client) string {
	address := driver.Pick(c.Rand, c.Nodes()).StandaloneAddress
	visitor := c.SecondConnection(driver.Options{Steady: true, Address: func() string { return address }}, time.Second+4*c.Conditions.FarRoundTrip)
	defer visitor.Disconnect()
	master := driver.Texts(visitor.Do(driver.Read("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster").MayFail()).Value)
	if len(master) != 2 {
		return ""
	}
	return net.JoinHostPort(master[0], master[1])
}

func (h *history) drawPop(c *driver.Client) pop {
	first := c.Rand.IntN(2)
	a, b, seconds := h.queues[first], h.queues[1-first], blockTime.Seconds()
	return driver.Pick(c.Rand, []pop{
		{driver.Write("RPOP", a), []string{a}, 1},
		{driver.Write("LPOP", a, 2), []string{a}, 2},
		{driver.Write("LMPOP", 2, a, b, "RIGHT"), h.queues, 1},
		{driver.Write("BLPOP", a, seconds).Blocking(blockTime), []string{a}, 1},
		{driver.Write("BRPOP", a, b, seconds).Blocking(blockTime), h.queues, 1},
		{driver.Write("BLMPOP", seconds, 2, a, b, "RIGHT", "COUNT", 2).Blocking(blockTime), h.queues, 2},
	})
}

// leave sends a few pops, and closes each connection before the reply can arrive. Only a simulation can guarantee that order.
func (h *history) leave(c *driver.Client) {
	const times = 3
	for i := 0; i < times && c.TakePause(); i++ {
		if c.Connect() {
			p, began := h.drawPop(c), c.Now()
			c.Transmit(driver.Encode([]driver.Command{p.command}))
			c.Disconnect()
			h.unanswered = append(h.unanswered, lostPop{p, driver.Period{From: began, To: c.Now()}})
		}
	}
}

func (h *history) watch(c *driver.Client) {
	for c.Timeout = 2 * time.Second; c.Working(); c.SleepAbout(time.Second) {
		h.readQueues(c)
	}
}

// readQueues reports whether it has read all queues, and returns a job that is missing, or nil.
func (h *history) readQueues(c *driver.Client) (missing *job, ok bool) {
	pushed, read, queued := h.pushed, driver.Period{From: c.Now()}, map[*job]bool{}
	for _, queue := range h.queues {
		r := c.Do(driver.Read("LRANGE", queue, 0, -1))
		if !r.OK() {
			c.Disconnect()
			return nil, false
		}
		for _, j := range h.jobsIn(r.Value) {
			queued[j], j.queuedAt = true, read.From
		}
	}
	read.To = c.Now()
	h.noteWait(driver.Period{From: h.readAt, To: read.To})
	h.readAt = read.To
	for _, j := range pushed {
		if j.noteReading(read, queued[j]) {
			missing = j
		}
	}
	return missing, true
}

// awaitReturns waits until every job is received or queued, and until every pop that was not confirmed must have returned.
func (h *history) awaitReturns(c *driver.Client) {
	end := c.Now() + returnLimit
	var missing *job
	c.Eventually(func() bool {
		if found, ok := h.readQueues(c); ok {
			missing = found
			return missing == nil && c.Now() > end
		}
		return false
	})
	if missing != nil {
		c.Fail(missing.lost())
	}
}

func (h *history) jobsIn(v reply.Value) (jobs []*job) {
	if name := string(v.Text); strings.HasPrefix(name, "#") {
		return []*job{h.jobs[name]}
	}
	for _, item := range v.Items {
		jobs = append(jobs, h.jobsIn(item)...)
	}
	return jobs
}
