package switches

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// An unansweredWrite is an increment of a new key. Its client closed the connection at the end of the period.
type unansweredWrite struct {
	driver.Period
	key  key
	node string
}

// startBalancedClients gives each node a client with a short timeout, which a load balancer keeps sending there.
func (h *history) startBalancedClients(w *driver.Workload) {
	const timeout = 400 * time.Millisecond
	for _, node := range w.Nodes() {
		o := driver.Options{Steady: true, Protocol: 2, DialTimeout: timeout, Address: func() string { return node.StandaloneAddress }}
		w.Spawn(o, func(c *driver.Client) {
			c.Timeout = timeout
			for i := 0; c.TakePause(); i++ {
				k := key{fmt.Sprint(c.Name, ":", i), counter}
				if r := c.Do(driver.Write("INCR", k.name)); r.Outcome == driver.Unknown && !r.IsError() {
					h.unanswered = append(h.unanswered, unansweredWrite{driver.Period{From: r.Began, To: r.Ended}, k, node.Address})
				}
			}
		})
	}
}

// expectUnreadWritesIgnored requires that a write has not run if its node could read it only after the client had left.
func (h *history) expectUnreadWritesIgnored(w *driver.Workload) {
	faults := w.InjectedFaults()
	for _, u := range h.unanswered {
		if !u.wasUnread(faults) || w.Excuses(exempt.CutOfOnlyVoter, u.isCutOfOnlyVoter(faults)) {
			continue
		}
		// A lost packet can delay the end of a connection for any time.
		if !w.Excuses(exempt.BusyRun, w.Conditions.Busy) {
			reason := fmt.Sprintf("its client sent INCR at %v and left at %v, while %s was paused or unreachable", u.From, u.To, u.node)
			h.expect(expectation{key: u.key, rule: ClosedClientsIgnored, reason: reason})
		}
	}
}

// wasUnread reports whether the node received nothing from before the write until after its client had left. A second
// fault of the node may have ended the first, for example with a restart.
func (u unansweredWrite) wasUnread(faults driver.Faults) bool {
	const injectionTime, travelTime = 10 * time.Millisecond, 200 * time.Millisecond
	const minLength = time.Second // see docs/start/guarantees.md
	own := faults.Of(u.node, u.Period)
	if len(own) != 1 || len(faults.Of(u.node, own[0].Period)) != 1 {
		return false
	}
	f := own[0]
	return f.Unreachable && f.Length() >= minLength && f.Contains(u.From-injectionTime) && f.Contains(u.To+travelTime)
}

// isCutOfOnlyVoter reports whether the network fault of an unread write hit the only voter of some group, while no group had a
// majority without that node.
func (u unansweredWrite) isCutOfOnlyVoter(faults driver.Faults) bool {
	if faults.Of(u.node, u.Period)[0].Paused {
		return false
	}
	isOnlyVoter := false
	for _, q := range faults.Quorums {
		if !q.Contains(u.To) {
			continue
		}
		if len(q.Voters) > 2 || !slices.Contains(q.Voters, u.node) {
			return false
		}
		isOnlyVoter = isOnlyVoter || len(q.Voters) == 1
	}
	return isOnlyVoter
}
