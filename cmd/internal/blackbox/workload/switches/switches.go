// Package switches is the workload that checks changes of the Sentinel master. Unlike the clients of other workloads, its
// clients act as libraries do: they abandon a command, close the connection, and repeat the command at the master that
// a Sentinel names then.
//
// library.go has the ways to find and leave a master. The clients in writers.go change keys that nobody else uses, the
// clients in jobs.go share a queue, and the clients in balanced.go use every node, as through a load balancer.
package switches

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	redelivered "github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/jobs"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// Name is the name of the workload.
const Name = "switches"

// The checks.
const (
	// FormerMastersFenced requires that a command which a client abandoned at a former master does not change a key after the new
	// master has answered for that key.
	FormerMastersFenced = "former-masters-fenced"
	// ClosedClientsIgnored requires that a node starts no command of a client that closed its connection while the node
	// was paused or unreachable.
	ClosedClientsIgnored = "closed-clients-ignored"
	// PlannedWorkHarmless requires that planned work, such as a graceful restart, applies no write twice and loses no job.
	PlannedWorkHarmless = "planned-work-harmless"
	// PlannedPausesShort requires that planned work causes no error reply, and delays no command by more than a second.
	PlannedPausesShort = "planned-pauses-short"
)

const (
	maxPause = time.Second
	// formationTime is how long a new cluster may take until all its nodes serve.
	formationTime = 3 * time.Second
	// lateTime is how long a healed cluster gets to run abandoned commands. It exceeds a node's timeout for a command.
	lateTime = 6 * time.Second
)

// An expectation is the value that a key must have at the end of the run.
type expectation struct {
	key   key
	value int64
	// rule is the check that requires the value, and reason says why.
	rule, reason string
	// isLate says that a write was abandoned on a late connection: see [connection].
	isLate bool
}

// history is what the clients have seen.
type history struct {
	answered     int
	expectations []expectation
	unanswered   []unansweredWrite

	// readsFirst is set if a new master gets only reads at first. Any write would fence its whole partition, and so hide a read
	// that was answered too early.
	readsFirst  bool
	newest      master
	newestSince time.Duration
}

func (h *history) expect(e expectation) { h.expectations = append(h.expectations, e) }

// Run runs the workload and checks its history.
func Run(w *driver.Workload) {
	const writersPerLibrary = 3
	if w.Excuses(exempt.LateStart, w.Conditions.Planned) {
		w.Sleep(formationTime)
	}
	h, jobs := &history{}, &queue{key: w.Name + ":jobs", taken: map[int64]int{}}
	h.readsFirst = !w.Conditions.Planned && w.Rand.IntN(3) == 0
	for _, s := range styles {
		l := newLibrary(w, s)
		for range writersPerLibrary {
			l.spawn(w, h.write)
		}
		if w.Conditions.Planned {
			l.spawn(w, jobs.produce)
			l.spawn(w, jobs.consume)
		}
	}
	if !w.Conditions.Planned && !h.readsFirst {
		h.startBalancedClients(w)
	}
	expectsNoSwitch := func(workload string) bool { return workload != Name && workload != redelivered.Name }
	if w.Conditions.Planned && !slices.ContainsFunc(w.Workloads, expectsNoSwitch) {
		w.Spawn(driver.Options{Steady: true}, orderFailovers)
	}
	w.Join()

	h.expectUnreadWritesIgnored(w)
	if len(h.expectations) > 0 {
		w.Sleep(lateTime)
	}
	w.Spawn(driver.Options{Steady: true}, h.check)
	w.Spawn(driver.Options{Steady: true}, jobs.check)
	w.Join()
	w.Require(h.answered > 0, "no master answered a write")
}

// check compares the healed cluster with the expectations.
func (h *history) check(c *driver.Client) {
	for _, e := range h.expectations {
		results, ok := c.Insist(e.key.read())
		if !ok {
			return
		}
		if got := numberIn(results[0]); got != e.value && !c.Excuses(exempt.LateConnection, e.isLate) {
			c.Failf(e.rule, "%s returned %d at the end instead of %d: %s", e.key.read(), got, e.value, e.reason)
		}
	}
}

// orderFailovers sends SENTINEL FAILOVER to random nodes. They may refuse it, for example during a restart.
func orderFailovers(c *driver.Client) {
	const interval = 7 * time.Second
	c.Address = func() string { return sentinelOf(driver.Pick(c.Rand, c.Nodes())) }
	for c.SleepAbout(interval); c.Working(); c.SleepAbout(interval) {
		c.Do(driver.Write("SENTINEL", "FAILOVER", masterName).MayFail())
		c.Disconnect()
	}
}
