// Package session checks a list-append history from replica ports against the guarantees of docs/use/replica-reads.md.
//
// Sequential consistency is strict serializability without the real-time order, so package listappend checks it. This
// package adds the cases in which a read must still be fresh.
package session

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/appends/listappend"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// The checks of this package.
const (
	// Sequential requires that all writes and session reads fit into one order that respects each session.
	Sequential = "sessions-sequential"
	// NodeWrites requires that a read at a replica port sees the writes that the same node has acknowledged.
	NodeWrites = "node-writes-read"
	// AnnouncedWrites requires that after a node has delivered a message or an invalidation, reads at its replica port see the writes
	// that came before it.
	AnnouncedWrites = "announced-writes-read"
	// Recent requires that, without faults, a replica port misses no write that is older than a second.
	Recent = "replica-reads-recent"
)

// maxStaleness is ten heartbeat intervals. A replica normally lags by at most one interval.
const maxStaleness = time.Second

// A Connection lists the transactions of one connection in the order in which they were sent.
type Connection struct {
	Node   string
	Opened time.Duration
	// Session is set at a replica port. Other connections only write.
	Session      bool
	Transactions []listappend.Transaction
}

// An Announcement is a message, an invalidation or the confirmation of a subscription.
type Announcement struct {
	Node string
	// Caused is when its command was sent, and Received is when it arrived.
	Caused, Received time.Duration
	// Element, unless zero, was appended together with that command, or before it on the same connection.
	Element int
}

// A History is what the clients saw.
type History struct {
	Connections   []*Connection // in the order in which they were opened
	Announcements []Announcement
	// Final has linearizable reads of all keys, which began after all other transactions.
	Final []listappend.Transaction
	Calm  driver.Calm
	*exempt.Tally
}

// Check returns the violations in a history.
func Check(h *History) []check.Violation {
	if violations := h.checkOrder(); len(violations) > 0 {
		return violations
	}
	return h.checkFreshness()
}

func (h *History) checkOrder() []check.Violation {
	var all []listappend.Transaction
	for _, c := range h.Connections {
		for i, t := range c.Transactions {
			t.Began, t.Follows = 0, c.Session && i > 0
			all = append(all, t)
		}
	}
	violations := listappend.Check(append(all, h.Final...))
	for i := range violations {
		if violations[i].Check == listappend.NoCycles {
			violations[i].Check = Sequential
		}
	}
	return violations
}

// A write is an append that may have taken effect.
type write struct {
	listappend.Transaction
	node    string
	element int
}

func (h *History) checkFreshness() (violations []check.Violation) {
	writes := map[string][]write{}
	for _, c := range h.Connections {
		for _, t := range c.Transactions {
			for _, op := range t.Ops {
				if op.Append != 0 && t.Outcome != listappend.Aborted {
					writes[op.Key] = append(writes[op.Key], write{t, c.Node, op.Append})
				}
			}
		}
	}
	for i, running := range h.runningSince() {
		c := h.Connections[i]
		for _, t := range c.Transactions {
			for _, op := range t.Ops {
				for _, w := range writes[op.Key] {
					if op.Append != 0 || w.Began > t.Began || slices.Contains(op.Read, w.element) {
						continue
					}
					if rule, reason := h.whyVisible(w, c.Node, running, t.Began); rule != "" {
						text := fmt.Sprintf("a read at %s missed element %d, although %s\n  %v\n  %v", c.Node, w.element, reason, w.Transaction, t)
						violations = append(violations, check.Violation{Check: rule, At: t.Ended, Text: text})
					}
				}
			}
		}
	}
	return violations
}

// runningSince returns for each connection a time since which its node has not restarted. Connections that were open at
// the same moment belong to the same process.
func (h *History) runningSince() []time.Duration {
	since := make([]time.Duration, len(h.Connections))
	for i, c := range h.Connections {
		since[i] = c.Opened
		answeredLater := func(t listappend.Transaction) bool { return t.Outcome == listappend.Committed && t.Began > c.Opened }
		for j, older := range h.Connections[:i] {
			if older.Node == c.Node && slices.ContainsFunc(older.Transactions, answeredLater) {
				since[i] = min(since[i], since[j])
			}
		}
	}
	return since
}

// whyVisible returns the check that requires a read to include a write, if there is one. The read began at the time
// began, on a node that has not restarted since the time running.
func (h *History) whyVisible(w write, node string, running, began time.Duration) (rule, reason string) {
	acknowledgedBefore := func(at time.Duration) bool { return w.Outcome == listappend.Committed && w.Ended < at }
	if w.node == node && running < w.Began && acknowledgedBefore(began) {
		return NodeWrites, "that node had acknowledged it"
	}
	for _, a := range h.Announcements {
		precedesRead := a.Node == node && running < a.Caused && a.Received < began
		if precedesRead && (a.Element == w.element || acknowledgedBefore(a.Caused)) {
			return AnnouncedWrites, fmt.Sprintf("that node had announced a later command at %v", a.Received)
		}
	}
	if acknowledgedBefore(began-maxStaleness) && !h.Excuses(exempt.NearFaults, !h.Calm.Covers(began-maxStaleness, began)) {
		return Recent, fmt.Sprintf("it was acknowledged more than %v earlier, and no fault was near", maxStaleness)
	}
	return "", ""
}
