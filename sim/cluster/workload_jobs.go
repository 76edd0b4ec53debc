package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/scope"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// Clients push unique jobs and pop them under redelivery. They act as front ends, which confirm most pops, renew some
// of them first, and lose the rest.

const (
	jobsDB    = ballastDB + 1
	jobPrefix = "jobs-"
	jobQueues = 4
	// returnLimit is the documented time within which an unconfirmed element returns.
	returnLimit = 15 * time.Second
)

// jobHistory is what the clients know about the jobs.
type jobHistory struct {
	serial int
	pushed []string // the jobs whose pushes were acknowledged
	// delivered has the jobs for which a confirmation was sent. settled has the jobs whose confirmation was applied in time.
	delivered, settled map[string]bool
	isEnding           bool // no more receipts are renewed
}

func jobQueue(i int) string { return fmt.Sprint(jobPrefix, i%jobQueues) }

func jobOp(words ...string) store.Op {
	op := store.DoOp(bytes.Fields([]byte(strings.Join(words, " "))))
	op.DB = jobsDB
	return op
}

// startJobs turns redelivery on, and then starts the work. The setting never changes again, so moves have to copy it.
func (r *run) startJobs() {
	if r.plan.Work.Jobs == 0 {
		return
	}
	r.jobs = jobHistory{delivered: map[string]bool{}, settled: map[string]bool{}}
	setting := store.Redelivery{On: true, Scope: scope.Scope{Databases: 1 << jobsDB, Prefixes: []string{jobPrefix}}}
	isOn, retryAt := false, time.Duration(0)
	r.repeat("job", r.plan.Work.Jobs, func(chance *sim.Stream) {
		switch {
		case isOn && chance.Chance(0.5):
			r.pushJob(chance)
		case isOn:
			r.popJobs(chance)
		case r.world.Now() >= retryAt && r.allPartitionsHave(store.RedeliveryLevel):
			retryAt = r.world.Now() + time.Second
			done := func(c *router.Call) { isOn = isOn || hasSucceeded(c) }
			ops := []store.Op{store.SetRedeliveryOp(setting, scope.AllParts)}
			r.submitAnywhere(chance, &router.Call{Ops: ops, Partition: router.Everywhere, Timeout: usualTimeout, Done: done})
		}
	})
}

func hasSucceeded(c *router.Call) bool { return c.Err == nil && c.Results[0].Code == store.OK }

func (r *run) pushJob(chance *sim.Stream) {
	const longJobBytes = 3000
	h := &r.jobs
	h.serial++
	job := fmt.Sprint("#", h.serial)
	if chance.Chance(0.03) {
		job += strings.Repeat(".", longJobBytes)
	}
	done := func(c *router.Call) {
		if hasSucceeded(c) {
			h.pushed = append(h.pushed, job)
		}
	}
	push := jobOp("LPUSH", jobQueue(chance.IntN(jobQueues)), job)
	r.submitAnywhere(chance, &router.Call{Ops: []store.Op{push}, Timeout: usualTimeout, Done: done})
}

func (r *run) popJobs(chance *sim.Stream) {
	const lostShare, meanDelay = 0.25, 100 * time.Millisecond
	i, began := chance.IntN(jobQueues), r.world.Now()
	a, b := jobQueue(i), jobQueue(i+1)
	pops := []store.Op{jobOp("RPOP", a), jobOp("LPOP", a, "2"), jobOp("LMPOP 2", a, b, "RIGHT COUNT 2"), jobOp("BRPOP", a, b, "1")}
	pop := pops[chance.IntN(len(pops))]
	pop.Redeliver = true
	isLost, delay := chance.Chance(lostShare), 1+chance.Exp(meanDelay)
	done := func(c *router.Call) {
		if !hasSucceeded(c) {
			return
		}
		jobs := r.seeJobs(&c.Results[0])
		receipt, _ := c.Results[0].Receipt(&pop)
		if receipt.Count != uint64(len(jobs)) {
			r.failf(check.JobsKept, "a pop returned %d of the jobs, but its receipt is for %d\n%v", len(jobs), receipt.Count, pop)
		} else if len(jobs) > 0 {
			r.world.After(delay, func() { r.deliverJobs(chance, jobDelivery{receipt, jobs, began, isLost}) })
		}
	}
	r.submitAnywhere(chance, &router.Call{Ops: []store.Op{pop}, Block: string(pop.Args[0]) == "BRPOP", Timeout: usualTimeout, Done: done})
}

// A jobDelivery is a pop whose reply is on its way to a worker.
type jobDelivery struct {
	receipt  store.Receipt
	jobs     []string
	keptFrom time.Duration // the store has begun to wait for the confirmation no earlier than this
	isLost   bool
}

func (d jobDelivery) isInTime(now time.Duration) bool {
	return now-d.keptFrom <= store.ConfirmationTime/2
}

// deliverJobs reports the fate of a reply. The setting does not accept resets, so a reset must keep the jobs.
func (r *run) deliverJobs(chance *sim.Stream, d jobDelivery) {
	const slowShare, resetShare, mostRenewals = 0.15, 0.3, 7
	switch isRefined := r.allPartitionsHave(store.FidelityLevel); {
	case isRefined && chance.Chance(slowShare):
		r.renewJobs(chance, d, 1+chance.IntN(mostRenewals))
	case !d.isLost:
		r.confirmJobs(chance, d)
	case isRefined && chance.Chance(resetShare):
		r.submitAnywhere(chance, &router.Call{Ops: []store.Op{store.ReplyReset.Op(d.receipt)}, Timeout: usualTimeout, Done: func(*router.Call) {}})
	}
}

// renewJobs acts for a worker that reads slowly.
func (r *run) renewJobs(chance *sim.Stream, d jobDelivery, times int) {
	if times == 0 || r.jobs.isEnding {
		if !d.isLost {
			r.confirmJobs(chance, d)
		}
		return
	}
	began := r.world.Now()
	done := func(c *router.Call) {
		if hasSucceeded(c) && d.isInTime(r.world.Now()) {
			d.keptFrom = began
		}
		r.world.After(2*time.Second, func() { r.renewJobs(chance, d, times-1) })
	}
	r.submitAnywhere(chance, &router.Call{Ops: []store.Op{store.ReplyMoving.Op(d.receipt)}, Timeout: usualTimeout, Done: done})
}

func (r *run) confirmJobs(chance *sim.Stream, d jobDelivery) {
	for _, job := range d.jobs {
		r.jobs.delivered[job] = true
	}
	done := func(c *router.Call) {
		if !hasSucceeded(c) || r.excuses(exempt.LateConfirmation, !d.isInTime(r.world.Now())) {
			return
		}
		for _, job := range d.jobs {
			r.jobs.settled[job] = true
		}
	}
	r.submitAnywhere(chance, &router.Call{Ops: []store.Op{store.ConfirmPopsOp(d.receipt)}, Timeout: usualTimeout, Done: done})
}

// seeJobs returns the jobs in a reply, and checks that none of them has come back after its confirmation.
func (r *run) seeJobs(result *store.Result) (jobs []string) {
	for rest := result.Value; len(rest) > 0; {
		var v reply.Value
		v, rest, _ = reply.First(rest)
		if job := string(v.Text); strings.HasPrefix(job, "#") {
			jobs = append(jobs, job)
		}
	}
	if i := slices.IndexFunc(jobs, func(job string) bool { return r.jobs.settled[job] }); i >= 0 {
		r.failf(check.JobsNotRepeated, "job %.8s has returned to its queue, although its pop was confirmed in time", jobs[i])
	}
	return jobs
}

// awaitReturns waits until returnLimit has passed since the last pop. A pop may still run after healing, for example if it has
// waited for the working memory that an abandoned upload has claimed.
func (r *run) awaitReturns() {
	lastPop := r.world.Now()
	latest := lastPop + healLimit
	r.world.Observe(sim.KindsOf(sim.Shown), func(e *sim.Event) {
		m, is := e.Message.(Applied)
		isNew := is && e.At < latest && int(m.Entry.Index) > r.monitor.consensus.Committed(check.Group(m.Group))
		// The entry is not decoded, because it may be a piece of a step.
		if isNew && bytes.Contains(m.Entry.Data, []byte("POP")) && bytes.Contains(m.Entry.Data, []byte(jobPrefix)) {
			r.exemptions.Note(exempt.LatePop)
			lastPop = e.At
		}
	})
	for !r.over() && r.world.Now() < lastPop+returnLimit {
		r.world.RunUntil(r.over, lastPop+returnLimit-r.world.Now())
	}
}

// checkJobs requires that each job is delivered or queued. It leaves no job behind.
func (r *run) checkJobs() {
	if r.jobs.serial == 0 {
		return
	}
	r.jobs.isEnding = true
	r.awaitReturns()
	queued := map[string]bool{}
	for i := range jobQueues {
		var result store.Result
		r.eventually(healLimit, func() bool {
			result = r.ask(0, jobOp("LRANGE", jobQueue(i), "0 -1"))
			return result.Code == store.OK
		})
		for _, job := range r.seeJobs(&result) {
			if queued[job] {
				r.failf(check.JobsNotRepeated, "job %.8s is queued twice", job)
			}
			queued[job] = true
		}
	}
	for _, job := range r.jobs.pushed {
		if !queued[job] && !r.jobs.delivered[job] {
			r.failf(check.JobsKept, "job %.8s was acknowledged, but is neither delivered nor queued", job)
		}
	}
	r.insist(check.JobsKept, router.Everywhere, store.Op{Kind: store.Clear, DB: jobsDB, OnlyDB: true}, store.OK)
}
