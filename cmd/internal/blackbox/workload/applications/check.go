package applications

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// The checks of availability. The rules are in the section "Availability" of docs/start/guarantees.md.
const (
	// ApplicationsServed requires that every application is served again soon after a fault that leaves a healthy
	// majority, and then keeps being served.
	ApplicationsServed = "applications-served"
	// ConnectionsKept requires that a healthy node closes no connection because of an election, one broken link or a
	// fault of another node.
	ConnectionsKept = "connections-kept"
	// MasterKept requires that Sentinels keep naming a healthy master.
	MasterKept = "master-kept"
	// FlappingNodesLeft requires that applications neither stay on a node whose links keep failing, nor return to it.
	FlappingNodesLeft = "flapping-nodes-left"
	// StaleWaitersDropped requires that a node that cannot serve disconnects its blocked clients, and never pops for them.
	StaleWaitersDropped = "stale-waiters-dropped"
)

const (
	// serviceTime is the guarantee: how soon after a fault every application is served again.
	serviceTime = driver.ServiceTime
	// containTime is how long a full disk or a lossy link of a minority may make requests fail.
	containTime = 30 * time.Second
	// steadyPause is the longest pause of an application that keeps being served. It allows for two silent Sentinels.
	steadyPause = 4 * time.Second
	// staleTime is how long a node must have been cut off before it has certainly dropped its blocked clients.
	staleTime = 6 * time.Second
	// startTime is how long a new cluster may take until its nodes know each other and their master.
	startTime = 6 * time.Second
	// noticedCutTime is the shortest cut that heartbeats certainly notice.
	noticedCutTime = 1500 * time.Millisecond
	// parkTime is how long a node may take from reading a blocking command until it has found the queue empty.
	parkTime = 500 * time.Millisecond
)

// A serviceHistory is what the applications of a run have seen, together with the faults.
type serviceHistory struct {
	*exempt.Tally
	faults driver.Faults
	end    time.Duration
	// These fields are as in [driver.Conditions].
	timeout                                              time.Duration
	busy, throttled, static, slowAtDistance, tinyBatches bool
	// fullUntil is when the ballast was deleted, or zero.
	fullUntil time.Duration

	tracks  []*serviceTrack
	breaks  []brokenConnection
	answers []sentinelAnswer // in the order of their arrival
	waits   []idleWait

	visits    []sentinelVisit
	failovers []failover
}

// A serviceTrack is the history of one connection of an application.
type serviceTrack struct {
	name       string
	timeout    time.Duration
	began      time.Duration
	subscribes bool
	// served has the times at which a request succeeded, or a job or a message arrived.
	served   []time.Duration
	servers  []string // the node of each of those times
	failures []serviceFailure
}

// A serviceFailure is a request that has failed.
type serviceFailure struct {
	driver.Period
	text, node string
	isReply    bool   // the node has returned an error
	code       string // of that error
}

// A brokenConnection is a connection that the node closed. Here and in the following types, nodes are identified by
// their [driver.Node.Address].
type brokenConnection struct {
	who, node                string
	at                       time.Duration
	subscribes, isStandalone bool
	// idleSince, unless zero, is when a client connected that then only waited.
	idleSince time.Duration
}

// A sentinelAnswer records which master a Sentinel named.
type sentinelAnswer struct {
	driver.Period
	sentinel, master string
}

// An idleWait is a blocking command without a timeout, and the push of the only job for it.
type idleWait struct {
	node, text string
	// arrived is a time at which the node was serving and had received the command, or zero if that was never
	// confirmed.
	arrived, ended time.Duration
	push           driver.Timing
	received       bool // its reply has the job
	vanished       bool // the final read did not find the job in its queue
}

// check returns the violations. It repeats the search without each exemption among the faults, to record those that were needed.
func (h *serviceHistory) check() []check.Violation {
	violations := h.findViolations()
	var tried []*exempt.Row
	for _, f := range h.faults.List {
		if f.Exemption != nil && !slices.Contains(tried, f.Exemption) {
			tried = append(tried, f.Exemption)
			strict := *h
			strict.Tally, strict.faults = nil, h.faults.Without(f.Exemption)
			h.Excuses(f.Exemption, len(strict.findViolations()) > len(violations))
		}
	}
	return violations
}

func (h *serviceHistory) findViolations() (violations []check.Violation) {
	for _, period := range h.faults.StablePeriods(h.end) {
		for _, track := range h.tracks {
			violations = append(violations, h.checkServed(track, period)...)
		}
	}
	return slices.Concat(violations, h.checkWaits(), h.checkBreaks(), h.checkMasters(), h.checkFlapping(), h.checkVisits(), h.checkFailovers())
}

// pauses returns the periods in which a connection was not served.
func (t *serviceTrack) pauses(end time.Duration) (pauses []driver.Period) {
	last := t.began
	for _, at := range append(slices.Clip(t.served), end) {
		pauses, last = append(pauses, driver.Period{From: last, To: at}), at
	}
	return pauses
}

// checkServed returns the first violation of the guarantee for one connection in a stable period.
func (h *serviceHistory) checkServed(t *serviceTrack, stable driver.Period) []check.Violation {
	allowed, faults := serviceTime, h.faults.During(driver.Period{From: stable.From, To: stable.From})
	if slices.ContainsFunc(faults, func(f driver.Fault) bool { return f.Silent }) {
		allowed += t.timeout
	}
	due := stable.From + allowed
	for _, f := range faults {
		if f.Lossy {
			due = max(due, f.From+containTime)
		}
	}
	for _, pause := range t.pauses(h.end) {
		pause = pause.Within(stable)
		isLate := pause.To > due && pause.Length() > steadyPause
		if isLate && !h.excusesOutage(pause.To) && !h.excusesPause(t, pause, allowed) {
			return []check.Violation{driver.NewViolation(ApplicationsServed, pause.To,
				"%s was not served for %v, although a healthy majority existed and no fault had begun since %v%s",
				t.name, rounded(pause.Length()), rounded(stable.From), t.lastFailure(pause))}
		}
	}
	var handover *serviceFailure
	for _, f := range t.failures {
		switch {
		case f.From <= due || f.To >= stable.To || h.excusesOutage(f.From):
		case handover == nil && (h.Excuses(exempt.SlowMaster, h.isSlowMastersHandover(t, f)) || h.Excuses(exempt.ShortCuts, h.isLateWithdrawal(t, f))):
			handover = &f
		case handover != nil && h.Excuses(exempt.ShortCuts, h.isUnheardWithdrawal(t, *handover, f)):
		case !h.excusesFailure(t, f):
			return []check.Violation{driver.NewViolation(ApplicationsServed, f.To,
				"a request of %s failed, although a healthy majority existed and no fault had begun since %v: %s",
				t.name, rounded(stable.From), f.text)}
		}
	}
	return nil
}

// recentFaults returns the faults from which the cluster need not have recovered at a time.
func (h *serviceHistory) recentFaults(at time.Duration) []driver.Fault {
	return h.faults.During(driver.Period{From: at - serviceTime, To: at})
}

// excusesOutage reports whether no service is required at a time.
func (h *serviceHistory) excusesOutage(at time.Duration) bool {
	faults := h.recentFaults(at)
	isSlow := func(f driver.Fault) bool { return f.Effect == driver.Impaired }
	hasJustFilled := func(f driver.Fault) bool { return f.FullDisk && at <= f.From+containTime }
	return h.Excuses(exempt.FullDiskPause, slices.ContainsFunc(faults, hasJustFilled)) ||
		h.Excuses(exempt.ShortTimeout, h.timeout > 0 && slices.ContainsFunc(faults, isSlow))
}

// excusesPause takes a pause above steadyPause, and the pause that the guarantee allows after a fault.
func (h *serviceHistory) excusesPause(t *serviceTrack, pause driver.Period, allowed time.Duration) bool {
	length := pause.Length() - h.slowDrainTime(pause)
	if h.Excuses(exempt.OrderedFailover, length <= steadyPause) {
		return true
	}
	if length > allowed {
		return false
	}
	explains := func(f driver.Fault) bool { return f.Distant && length-pause.Within(f.Period).Length() <= steadyPause }
	isDueToDistance := slices.ContainsFunc(h.faults.During(pause), explains)
	return h.excusesDelay(pause.From) ||
		h.Excuses(exempt.BusyRun, h.busy) ||
		h.Excuses(exempt.ThrottledRun, h.throttled) ||
		h.Excuses(exempt.DistantTinyBatches, t.subscribes && h.tinyBatches && isDueToDistance)
}

func (h *serviceHistory) excusesFailure(t *serviceTrack, f serviceFailure) bool {
	isTimeout := f.Length() >= min(t.timeout, steadyPause) // the default timeout of a node is longer than steadyPause
	return (isTimeout && h.excusesDelay(f.From)) ||
		h.Excuses(exempt.ShortTimeout, f.isReply && h.timeout > 0 && f.Length()+h.faults.ClockGain(f.Period) >= h.timeout) ||
		h.Excuses(exempt.ThrottledRun, h.throttled && (isTimeout || f.code == "OVERLOADED")) ||
		h.Excuses(exempt.OrderedFailover, !f.isReply && h.isClosedByFailover(f.node, f.Period)) ||
		h.Excuses(exempt.BusyRun, h.busy)
}

// excusesDelay reports whether some fault delays the requests of a given time for longer than it would in production.
func (h *serviceHistory) excusesDelay(at time.Duration) bool {
	faults := h.recentFaults(at)
	isThrottled := func(f driver.Fault) bool { return f.Distant && h.slowAtDistance }
	hasSlowDisk := func(f driver.Fault) bool { return f.SlowDisk }
	return h.Excuses(exempt.ShortCuts, slices.ContainsFunc(faults, hasShortCuts)) ||
		h.Excuses(exempt.StaticSlowDisk, h.static && slices.ContainsFunc(faults, hasSlowDisk)) ||
		h.Excuses(exempt.DistantWithoutLanes, slices.ContainsFunc(faults, isThrottled))
}

// hasShortCuts reports whether a fault consists of cuts that depose no leader. They are packet loss, and the simulated network
// does not retransmit the messages of nodes.
func hasShortCuts(f driver.Fault) bool { return f.FlapTime > 0 && f.FlapTime < noticedCutTime }

// isLateWithdrawal reports whether a failure is the close of a connection by a node with short cuts, within the time that the
// guarantee allows for lossy links.
func (h *serviceHistory) isLateWithdrawal(t *serviceTrack, f serviceFailure) bool {
	mayWithdraw := func(one driver.Fault) bool { return hasShortCuts(one) && f.To <= one.From+containTime }
	return !f.isReply && f.Length() < t.timeout && slices.ContainsFunc(h.faults.Of(f.node, f.Period), mayWithdraw)
}

// isUnheardWithdrawal reports whether a node that has closed a connection to withdraw refuses the same client again, before the
// Sentinels can know of that. The node may withdraw during a cut, and can tell the other nodes only when that cut ends.
func (h *serviceHistory) isUnheardWithdrawal(t *serviceTrack, first, next serviceFailure) bool {
	const reportTime = 500 * time.Millisecond
	isUnheard := func(one driver.Fault) bool { return hasShortCuts(one) && next.To <= first.To+one.FlapTime+reportTime }
	return next.node == first.node && h.isLateWithdrawal(t, next) && slices.ContainsFunc(h.faults.Of(next.node, next.Period), isUnheard)
}

// isSlowMastersHandover reports whether a failure is the close of a connection by a slow node that has just been the master.
// The cluster needs longer than serviceTime to be sure that a disk is slow.
func (h *serviceHistory) isSlowMastersHandover(t *serviceTrack, f serviceFailure) bool {
	recent := driver.Period{From: f.To - serviceTime, To: f.To}
	isSlow := func(one driver.Fault) bool { return one.Effect == driver.Impaired && one.FlapTime == 0 }
	mayBeMarked := slices.ContainsFunc(h.faults.Of(f.node, recent), isSlow) || h.faults.HasStallingDisk(f.node, f.To)
	return !f.isReply && f.Length() < t.timeout && h.wasMaster(f.node, recent) && mayBeMarked
}

// wasMaster reports whether a Sentinel has named a node in a period.
func (h *serviceHistory) wasMaster(node string, p driver.Period) bool {
	return slices.ContainsFunc(h.answers, func(a sentinelAnswer) bool { return a.master == node && p.Contains(a.To) })
}

// lastFailure returns a clause about the last failure in a period, if there is one.
func (t *serviceTrack) lastFailure(p driver.Period) string {
	for _, f := range slices.Backward(t.failures) {
		if p.Contains(f.To) {
			return "; in the end, " + f.text
		}
	}
	return ""
}

func rounded(d time.Duration) time.Duration { return d.Round(time.Millisecond) }

// excusesBreak takes a connection that a healthy node has closed beside a healthy majority.
func (h *serviceHistory) excusesBreak(b brokenConnection, recent driver.Period) bool {
	return h.Excuses(exempt.UnformedCluster, b.at <= startTime) ||
		h.Excuses(exempt.OrderedFailover, b.isStandalone && h.isClosedByFailover(b.node, driver.Period{From: b.at, To: b.at})) ||
		h.Excuses(exempt.SlowMaster, b.isStandalone && h.faults.HasStallingDisk(b.node, b.at) && h.wasMaster(b.node, recent)) ||
		h.Excuses(exempt.TwoElections, b.subscribes && h.faults.Beginnings(recent) > 1) ||
		h.Excuses(exempt.ClosedInSilence, h.wasClosedInSilence(b))
}

// checkBreaks requires a reason for each connection that a node has closed.
func (h *serviceHistory) checkBreaks() (violations []check.Violation) {
	for _, b := range h.breaks {
		recent := driver.Period{From: b.at - serviceTime, To: b.at}
		if h.faults.LeaveHealthy(b.node, recent) && h.faults.KeepMajority(recent) && !h.excusesBreak(b, recent) {
			violations = append(violations, driver.NewViolation(ConnectionsKept, b.at,
				"%s closed the connection of %s, although that node and a majority were healthy", b.node, b.who))
		}
	}
	return violations
}

// wasClosedInSilence reports whether a node may have closed a connection while its host was silent. TCP doubles the pause between
// retransmissions, so a client that sends nothing may hear of that as long after the fault as the fault has lasted.
func (h *serviceHistory) wasClosedInSilence(b brokenConnection) bool {
	explains := func(f driver.Fault) bool { return f.Silent && b.at-f.To <= f.Length() }
	return b.idleSince > 0 && slices.ContainsFunc(h.faults.Of(b.node, driver.Period{From: b.idleSince, To: b.at}), explains)
}

// checkMasters requires a reason whenever a Sentinel changes its answer. A switch may become known some time after its
// cause, and a Sentinel that was not healthy may have named an outdated master.
func (h *serviceHistory) checkMasters() (violations []check.Violation) {
	previous := map[string]sentinelAnswer{}
	spent := map[string]int{} // for each Sentinel, the number of failovers that can excuse no further change
	for _, next := range h.answers {
		old, known := previous[next.sentinel]
		if known && next.From < old.To { // concurrent answers have no order
			continue
		}
		previous[next.sentinel] = next
		if !known || old.master == next.master {
			continue
		}
		explains := func(f failover) bool { return f.mayDepose(old.master, driver.Period{From: old.From, To: next.To}) }
		if i := slices.IndexFunc(h.failovers[spent[next.sentinel]:], explains); i >= 0 {
			h.Note(exempt.OrderedFailover)
			spent[next.sentinel] += i + 1
			continue
		}
		before, whole := driver.Period{From: old.From - serviceTime, To: old.To}, driver.Period{From: old.From - serviceTime, To: next.To}
		switch {
		case len(h.faults.Of(old.sentinel, before)) > 0 || !h.faults.LeaveHealthy(old.master, whole) || !h.faults.KeepMajority(whole):
		case h.Excuses(exempt.UnformedCluster, old.From <= startTime):
		case h.Excuses(exempt.StaticMaster, h.static && len(h.faults.Of(old.sentinel, whole)) > 0):
		case h.Excuses(exempt.SlowMaster, h.faults.HasStallingDisk(old.master, next.To)):
		default:
			violations = append(violations, driver.NewViolation(MasterKept, next.To,
				"the Sentinel %s replaced the master %s with %s, although that master and a majority were healthy",
				next.sentinel, old.master, next.master))
		}
	}
	return violations
}

// checkFlapping requires that a node serves no application once it has been flapping for serviceTime.
func (h *serviceHistory) checkFlapping() []check.Violation {
	for _, f := range h.faults.List {
		if f.FlapTime == 0 || !h.faults.KeepMajority(f.Period) {
			continue
		}
		for _, t := range h.tracks {
			for i, node := range t.servers {
				at := t.served[i]
				isLate := node == f.Node && at > f.From+serviceTime && at < f.To
				if isLate && !h.Excuses(exempt.ShortCuts, f.FlapTime < noticedCutTime) {
					return []check.Violation{driver.NewViolation(FlappingNodesLeft, at,
						"%s was using %s, whose links had been flapping for %v", t.name, node, rounded(at-f.From))}
				}
			}
		}
	}
	return nil
}

// cutOff returns the faults that kept the node of a wait from serving for at least staleTime, after the command had
// blocked. It omits faults that leave no majority elsewhere, because the node may then keep its clients.
func (h *serviceHistory) cutOff(w idleWait) []driver.Fault {
	return slices.DeleteFunc(slices.Clone(h.faults.List), func(f driver.Fault) bool {
		isLongCut := f.Effect == driver.CutOff && f.Node == w.node && f.Length() >= staleTime && h.faults.LeaveMajority(f.From)
		return !isLongCut || w.arrived == 0 || f.From < w.arrived+parkTime
	})
}

// staleAfter returns when the node of a wait was cut off, provided that this was at least staleTime before the job was
// pushed.
func (h *serviceHistory) staleAfter(w idleWait) (cutAt time.Duration, isStale bool) {
	for _, f := range h.cutOff(w) {
		if w.push.MayHaveRun() && w.push.Began >= f.From+staleTime {
			return f.From, true
		}
	}
	return 0, false
}

func (h *serviceHistory) checkWaits() (violations []check.Violation) {
	for _, w := range h.waits {
		if cutAt, isStale := h.staleAfter(w); isStale && (w.received || w.vanished) {
			violations = append(violations, driver.NewViolation(StaleWaitersDropped, w.push.Ended,
				"a job that was pushed %v after %s had been cut off was popped for its earlier waiter %s",
				rounded(w.push.Began-cutAt), w.node, w.text))
			continue
		}
		for _, f := range h.cutOff(w) {
			due := f.From + serviceTime
			notice := driver.Period{From: f.From, To: due}
			isSilent := slices.ContainsFunc(h.faults.Of(w.node, notice), func(own driver.Fault) bool { return own.Silent })
			if w.ended > due && f.To > due && !isSilent && h.faults.KeepMajority(notice) {
				violations = append(violations, driver.NewViolation(StaleWaitersDropped, due,
					"a client was still blocked %v after %s had been cut off, in %s", serviceTime, w.node, w.text))
			}
		}
	}
	return violations
}

func (h *serviceHistory) longestPauses() (longest driver.Pauses) {
	stable := h.faults.StablePeriods(h.end)
	for _, t := range h.tracks {
		pauses := t.pauses(h.end)
		if len(pauses) > 1 { // the wait for the first service includes the start of the cluster
			pauses = pauses[1:]
		}
		for _, pause := range pauses {
			longest.Longest = max(longest.Longest, pause.Length())
			pause.From = max(pause.From, h.fullUntil)
			for _, period := range stable {
				longest.WithMajority = max(longest.WithMajority, pause.Within(period).Length())
			}
		}
	}
	return longest
}
