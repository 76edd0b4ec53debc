package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/network"
	"github.com/understudy-kv/understudy/sim/plan"
)

// While servers are absent, the healthy core must serve every client. The check follows each thread of the workload, and
// adds callers that use every partition and feature all the time (see workload_callers.go). Each of them has a [wait].

const (
	// serviceLimit is the guarantee: how soon after a fault each client is served again.
	serviceLimit = 10 * time.Second
	// steadyPause is the longest pause that is allowed after serviceLimit, in addition to some round trips. It is
	// shorter than most elections, so the faulty servers must not keep causing elections.
	steadyPause = 900 * time.Millisecond
	// steadyRoundTrips allows for a call across partitions that waits for another, and for a few slow syncs.
	steadyRoundTrips = 60
	// steadyTime is how long the absences after healing outlast serviceLimit.
	steadyTime = 5 * time.Second
	// noticedCutTime is the election timeout. Shorter cuts depose no leader, and only lose packets.
	noticedCutTime = time.Second
	// servicePoll is how often the check looks for waits that are overdue.
	servicePoll = 100 * time.Millisecond
)

// availability is the state of the check.
type availability struct {
	now        func() time.Duration
	exemptions *exempt.Tally
	waits      []*wait
	// started counts the waits, including those that have been removed.
	started int
	// period is nil unless the guarantee applies.
	period *servicePeriod
	pauses Pauses
	stops  []func() // functions that end the blocking calls, subscriptions and link cuts of the period
	// calls counts the unfinished calls of callers, which may outlast their period.
	calls int
}

// A servicePeriod is a time in which absences are the only faults.
type servicePeriod struct {
	from time.Duration
	// steady is the longest pause after serviceLimit. It exceeds usual if the exemption slow makes calls slow.
	steady, usual time.Duration
	slow          *exempt.Row
	// checkedAfter is how long after from the pauses are checked.
	checkedAfter time.Duration
	// belowLevel is set if a new cluster has not reached its feature level yet, which needs all its members. Its
	// workload then has commands that the cluster does not offer, so only the callers are checked.
	belowLevel bool
}

// Pauses are the longest times for which a client waited without being served.
type Pauses struct {
	// Longest is the longest pause under any faults, even without a majority.
	Longest time.Duration
	// WithMajority is the longest pause while lasting faults left a healthy majority, or zero if the run had no such
	// faults.
	WithMajority time.Duration
}

// String describes the pauses for a summary.
func (p Pauses) String() string {
	text := p.Longest.Round(time.Millisecond).String()
	if p.WithMajority > 0 {
		text += fmt.Sprintf(" (%v with a healthy majority)", p.WithMajority.Round(time.Millisecond))
	}
	return text
}

// A wait measures for how long one caller has not been served.
type wait struct {
	*availability
	name     string
	ofThread bool
	waiting  bool
	since    time.Duration // when it began to wait, or was last served
	// earlier is how long it has waited for calls that failed since it was last served.
	earlier time.Duration
	// writer is the router of the write for which a caller waits. It is zero for a read, and for a thread.
	writer actors.Ref
}

func (a *availability) newWait(format string, args ...any) *wait {
	w := &wait{availability: a, name: fmt.Sprintf(format, args...)}
	a.waits = append(a.waits, w)
	a.started++
	return w
}

// guaranteed reports whether the caller is waiting, and the guarantee applies to it.
func (w *wait) guaranteed() bool {
	return w.waiting && w.period != nil && !w.exemptions.Excuses(exempt.NewCluster, w.ofThread && w.period.belowLevel)
}

// begin starts the wait, unless it has started.
func (w *wait) begin() {
	if !w.waiting {
		w.waiting, w.since = true, w.now()
	}
}

// measure records the pause so far, and returns it.
func (w *wait) measure() time.Duration {
	pause := w.earlier
	if w.waiting {
		pause += w.now() - w.since
	}
	w.pauses.Longest = max(w.pauses.Longest, pause)
	if w.guaranteed() {
		w.pauses.WithMajority = max(w.pauses.WithMajority, min(pause, w.now()-w.period.from))
		w.countExemption()
	}
	return pause
}

// countExemption counts the reason for which the current wait may be longer than usual.
func (w *wait) countExemption() {
	switch age := w.now() - w.period.from; {
	case w.now()-w.since <= w.period.usual || age < serviceLimit:
	case age < w.period.checkedAfter:
		w.exemptions.Note(exempt.PoorLinks)
	case w.period.slow != nil:
		w.exemptions.Note(w.period.slow)
	}
}

// suspend stops the wait although the caller was not served. The pause continues with the next call.
func (w *wait) suspend() { w.earlier, w.waiting = w.measure(), false }

// served ends the wait and the pause.
func (w *wait) served() {
	w.measure()
	w.earlier, w.waiting = 0, false
}

// watchService begins the period in which the guarantee applies.
func (r *run) watchService() {
	if len(r.absent) == 0 || len(r.threads) == 0 { // the program that uses a live cluster checks its own clients
		return
	}
	if r.monitor.healed {
		r.endStalls()
	}
	period := &servicePeriod{
		from: r.world.Now(), steady: r.steadyLimit(), usual: r.usualPause(), slow: r.slowCalls(), checkedAfter: serviceLimit,
		belowLevel: r.elastic() && !r.allPartitionsHave(store.Level),
	}
	r.service.period = period
	r.confineClients()
	r.startCallers()
	var poll func()
	poll = func() {
		if r.service.period == period && !r.reportOverdue() {
			r.world.After(servicePoll, poll)
		}
	}
	isPoor := func(a plan.Absence) bool { return a.Kind == plan.Lossy || a.Kind == plan.Congested }
	if slices.ContainsFunc(r.currentAbsences(), isPoor) { // nodes need time to measure such links
		period.checkedAfter = containLimit
	}
	r.world.After(period.checkedAfter, poll)
}

// endStalls ends the late packets if they keep cutting the links.
func (r *run) endStalls() {
	if r.excuses(exempt.StallingLinks, r.linksStall()) {
		r.endOutliers()
	}
}

// linksStall reports whether a late packet holds up all later packets for an election timeout, on average. That keeps
// cutting every link, so there is no healthy majority.
func (r *run) linksStall() bool {
	n := r.plan.Network
	return n.Tail > 0 && n.Lanes > 0 && tailLatencies*n.Latency >= noticedCutTime
}

// confineClients lets a third of the clients reach only the core, which is all that the guarantee asks of them. Their
// calls must be relayed if a leader stays outside the core.
func (r *run) confineClients() {
	core := r.core()
	outside := slices.DeleteFunc(slices.Clone(r.servers), func(n actors.NodeID) bool { return slices.Contains(core, n) })
	for _, c := range r.clientNodes() {
		if r.world.Stream("confined", uint64(c)).Chance(1.0 / 3) {
			r.service.stops = append(r.service.stops, r.network.Add("confined client", network.Partition{{c}, outside}))
		}
	}
}

// endService ends the period in which the guarantee applies.
func (r *run) endService() {
	for _, w := range r.service.waits {
		w.measure()
	}
	r.service.period = nil
	r.service.waits = slices.DeleteFunc(r.service.waits, func(w *wait) bool { return !w.ofThread }) // the callers stop
	for _, stop := range r.service.stops {
		stop()
	}
	r.service.stops = nil
}

// steadyLimit returns the longest pause of a client that keeps being served.
func (r *run) steadyLimit() time.Duration {
	if r.slowCalls() != nil {
		return serviceLimit
	}
	return r.usualPause()
}

func (r *run) usualPause() time.Duration {
	return min(steadyPause+steadyRoundTrips*r.roundTrip(), serviceLimit)
}

// slowCalls returns the reason for which calls may be slow without an outage, or nil.
func (r *run) slowCalls() *exempt.Row {
	p := &r.plan
	slowKinds := []plan.AbsenceKind{plan.Distant, plan.Congested, plan.SlowSyncs, plan.CrawlingDisk, plan.FailingDisk}
	isSlow := func(a plan.Absence) bool { return slices.Contains(slowKinds, a.Kind) }
	isLossy := func(a plan.Absence) bool {
		return a.Kind == plan.Lossy || (a.Kind == plan.Flapping && a.Cut < noticedCutTime)
	}
	losesPackets := (!r.monitor.healed && p.Network.Loss > 0) || slices.ContainsFunc(r.currentAbsences(), isLossy)
	switch {
	case losesPackets || p.Network.Tail > 0:
		return exempt.LatePackets
	case len(p.Machines) > 0 || slices.ContainsFunc(r.currentAbsences(), isSlow):
		return exempt.SlowLeader
	case p.Volume() > 0:
		return exempt.SmallVolumes
	}
	return nil
}

// isThrottled reports whether the plan makes servers start, copy or apply data more slowly than in production, or makes
// them refuse work. A replica that lags may then need a long time to become healthy.
func (r *run) isThrottled() bool {
	l := r.plan.Limits
	harmless := plan.Limits{Snapshot: l.Snapshot, Trailing: l.Trailing, Generation: l.Generation, Segment: l.Segment, Run: l.Run}
	return l != harmless || r.plan.Volume() > 0 || r.plan.Disk.Open > 0
}

// reportOverdue reports a violation if a caller has waited for too long, and returns whether one has.
func (r *run) reportOverdue() bool {
	period, now := r.service.period, r.world.Now()
	for _, w := range r.service.waits {
		switch {
		case !w.guaranteed() || now-w.since <= period.steady, r.excuses(exempt.SaturatedLeader, r.monitor.overload.isOvertaken(w.writer)):
			continue
		case w.since < period.from+serviceLimit-period.steady:
			r.failService("a client was not served within %v of a lasting fault\n%s has waited since %v", serviceLimit, w.name, w.since)
		default:
			r.failService("a client was not served for %v, long after a lasting fault began\n%s has waited since %v", period.steady, w.name, w.since)
		}
		return true
	}
	return false
}

// failService reports a violation of the guarantee, with the absences.
func (r *run) failService(format string, args ...any) {
	var faults []string
	for _, a := range r.currentAbsences() {
		faults = append(faults, fmt.Sprintf("node %d is %s since %v", a.Node, a.How(), a.From))
	}
	r.failf(check.Availability, "%s; %s", fmt.Sprintf(format, args...), strings.Join(faults, ", "))
}

// checkServiceWithoutAbsent checks progress and the guarantee while servers stay away after healing. In a throttled
// plan, the core counts as healthy only once its replicas have caught up far enough to accept a write.
func (r *run) checkServiceWithoutAbsent() {
	if len(r.absent) == 0 {
		return
	}
	r.checkProgress()
	if r.excuses(exempt.ThrottledCatchUp, r.isThrottled()) {
		r.watchService()
	}
	r.world.RunUntil(r.over, max(r.service.period.from+serviceLimit+steadyTime-r.world.Now(), 0))
	r.endService()
}

func (a *availability) newThreadWait(client actors.Ref, thread int) *wait {
	w := a.newWait("client %d, in thread %d of the workload,", clientOf(client.Node), thread)
	w.ofThread = true
	return w
}

// updateWait starts a thread's wait if it has operations in flight, unless one of them is a blocking command.
func (t *thread) updateWait() {
	if t.idle() || slices.ContainsFunc(t.running, func(e *operation) bool { return e.blocks }) {
		t.wait.suspend()
	} else {
		t.wait.begin()
	}
}

// noteOutcome records whether an operation that has ended was served. A failure ends the wait too, so it must not
// happen once service is steady.
func (t *thread) noteOutcome(e *operation, c *router.Call) {
	period := t.wait.period
	switch {
	case e.blocks || e.cancelled:
	case c.Err == nil || failedWith(c, router.Invalid) || wasDenied(c) || t.mayEndWithDeniedWrite(e):
		t.wait.served()
	case !t.wait.guaranteed() || t.wait.since <= period.from+serviceLimit:
	case t.wait.exemptions.Excuses(exempt.SlowLeader, period.usual == serviceLimit):
	case period.slow != nil:
		t.wait.exemptions.Note(period.slow)
	default:
		t.fail(check.Availability, fmt.Sprintf("a call of client %d failed long after a lasting fault began\nrequest: %v", t.clientNumber(), c))
	}
	t.updateWait()
}
