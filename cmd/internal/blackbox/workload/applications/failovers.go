package applications

import (
	"cmp"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// FailoversObeyed requires that a successful SENTINEL FAILOVER changes the master.
const FailoversObeyed = "failovers-obeyed"

// noticeTime is how long a healthy node may take to learn of a switch, and its client to notice a closed connection.
const noticeTime = 2500 * time.Millisecond

// A failover is a [driver.Handover], or a SENTINEL FAILOVER that may have had an effect. It excuses one switch: each Sentinel may
// change its answer once, and the former master may close the standalone connections that it had as the master.
type failover struct {
	driver.Period
	sentinel string
	// former is the master before the command, or empty if that is not known.
	former string
	// ignored is set if it has succeeded, and its Sentinel has named the same master before and after.
	ignored bool
}

// orderFailovers sends SENTINEL FAILOVER now and then, until the faults end.
func (a *applications) orderFailovers(c *driver.Client) {
	const pause = 15 * time.Second
	for c.SleepAbout(pause); a.continues(c) && c.Now() < c.Duration; c.SleepAbout(pause) {
		node := driver.Pick(c.Rand, c.Nodes())
		if node.SentinelAddress == "" {
			continue
		}
		f := failover{sentinel: node.Address}
		before, _ := a.askSentinel(c, node.SentinelAddress, asking)
		if before == "" {
			continue
		}
		f.From, f.former = c.Now(), c.NodeOf(before).Address
		r := visitWithin(c, patient, node.SentinelAddress, driver.Write("SENTINEL", "FAILOVER", masterName))
		if r.IsError() && slices.Contains([]string{"NOGOODSLAVE", "ERR"}, driver.ErrorCode(r.Value)) {
			continue
		}
		after, _ := a.askSentinel(c, node.SentinelAddress, asking)
		f.To, f.ignored = c.Now(), r.OK() && before == after
		if !r.OK() && !r.IsError() { // a paused node may run the command later
			f.former = ""
		}
		a.failovers = append(a.failovers, f)
	}
}

// addHandovers adds the switches that the operator of the plan has ordered.
func (h *serviceHistory) addHandovers() {
	for _, one := range h.faults.Handovers {
		h.failovers = append(h.failovers, failover{Period: one.Period, former: one.Former})
	}
	slices.SortStableFunc(h.failovers, func(a, b failover) int { return cmp.Compare(a.From, b.From) })
}

// mayDepose reports whether the failover may have taken the role of master from a node, with an effect in a period.
func (f failover) mayDepose(node string, p driver.Period) bool {
	return (f.former == "" || f.former == node) && f.From <= p.To && p.From <= f.To+noticeTime
}

// isClosedByFailover reports whether a failover explains the end of a standalone connection to a node in a period.
func (h *serviceHistory) isClosedByFailover(node string, p driver.Period) bool {
	return slices.ContainsFunc(h.failovers, func(f failover) bool { return f.mayDepose(node, p) })
}

// slowDrainTime returns how much of a pause was spent in SENTINEL FAILOVER while some node was slow. The switch waits for the
// commands in flight, which then take seconds.
func (h *serviceHistory) slowDrainTime(pause driver.Period) (total time.Duration) {
	isSlow := func(f driver.Fault) bool { return f.Effect == driver.Impaired }
	for _, f := range h.failovers {
		if slices.ContainsFunc(h.faults.During(f.Period), isSlow) {
			total += max(f.Within(pause).Length(), 0)
		}
	}
	return total
}

// checkFailovers allows the former master to return only if another order has moved the role again.
func (h *serviceHistory) checkFailovers() (violations []check.Violation) {
	for _, f := range h.failovers {
		isUndone := slices.ContainsFunc(h.faults.Handovers, func(one driver.Handover) bool { return one.Within(f.Period).Length() >= 0 })
		if f.ignored && !h.Excuses(exempt.OrderedFailover, isUndone) {
			violations = append(violations, driver.NewViolation(FailoversObeyed, f.To,
				"%s accepted SENTINEL FAILOVER, but still names the same master", f.sentinel))
		}
	}
	return violations
}
