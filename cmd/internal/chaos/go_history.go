package chaos

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/appends/listappend"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/backups"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/replicas/session"
	"github.com/understudy-kv/understudy/sim/check"
)

// A goHistory is what the users of a [goWorkload] have done and seen.
type goHistory struct {
	elements     int            // appends so far
	acknowledged map[string]int // the greatest length of each list that an append has returned
	users        []*session.Connection
	backups      []listappend.Transaction // each reads all lists
	final        []listappend.Transaction
	violations   []check.Violation // found before the end
}

// The users work on a few lists at a time, and move on to new lists before the reads get long.
const (
	listsAtOnce      = 4
	elementsPerLists = 200
)

// listName returns the key of a list. Pairs of lists share a partition.
func listName(i int) string { return fmt.Sprintf("%s:{%d}%d", goWorkloadName, i/2, i) }

// firstActiveList returns the number of the first list that is still in use.
func (h *goHistory) firstActiveList() int { return h.elements / elementsPerLists * listsAtOnce }

// drawOps draws the operations of one call.
func (h *goHistory) drawOps(random *rand.Rand) []listappend.Op {
	ops := make([]listappend.Op, max(random.IntN(4), 1))
	for i := range ops {
		ops[i].Key = listName(h.firstActiveList() + random.IntN(listsAtOnce))
		if random.IntN(3) == 0 {
			h.elements++
			ops[i].Append = h.elements
		}
	}
	return ops
}

// readsOfAll returns a read of every list that may exist.
func (h *goHistory) readsOfAll() (reads []listappend.Op) {
	for i := range h.firstActiveList() + listsAtOnce {
		reads = append(reads, listappend.Op{Key: listName(i)})
	}
	return reads
}

// elementsOf parses a list. A word that is not a number becomes zero, which the checks report as never appended.
func elementsOf(words []string) []int {
	elements := make([]int, len(words))
	for i, word := range words {
		elements[i], _ = strconv.Atoi(word)
	}
	return elements
}

func (h *goHistory) acknowledge(t listappend.Transaction) {
	if h.acknowledged == nil {
		h.acknowledged = map[string]int{}
	}
	for _, op := range t.Ops {
		h.acknowledged[op.Key] = max(h.acknowledged[op.Key], op.Length)
	}
}

func (h *goHistory) acknowledgedLengths() map[string]int { return maps.Clone(h.acknowledged) }

// findMissing describes a read of t that is shorter than its list was known to be, or returns "".
func findMissing(t listappend.Transaction, acknowledged map[string]int) string {
	for _, op := range t.Ops {
		if len(op.Read) < acknowledged[op.Key] {
			return fmt.Sprintf("has %q with a length of %d, but the acknowledged length was %d", op.Key, len(op.Read), acknowledged[op.Key])
		}
	}
	return ""
}

// maxGoViolations limits a report. The first violation is the most informative.
const maxGoViolations = 8

func (h *goHistory) add(violations ...check.Violation) {
	h.violations = append(h.violations, violations...)
	h.violations = h.violations[:min(len(h.violations), maxGoViolations)]
}

// check checks a complete history.
func (h *goHistory) check() blackbox.Report {
	h.add(h.checkOrders()...)
	report := blackbox.Report{Violations: h.violations}
	readsElement := func(t listappend.Transaction) bool {
		return !t.Writes() && slices.ContainsFunc(t.Ops, func(op listappend.Op) bool { return len(op.Read) > 0 })
	}
	hasRead := func(user *session.Connection) bool {
		return user.Session && slices.ContainsFunc(user.Transactions, readsElement)
	}
	if !slices.ContainsFunc(h.users, hasRead) {
		report.Vacuous = []string{goWorkloadName + ": no session read an element"}
	}
	return report
}

// checkOrders looks for the orders of docs/start/guarantees.md. The writes and the linearizable reads need an order that
// respects real time. The writes and the session reads need an order that respects each session, and a backup must fit
// into that order as one more read.
func (h *goHistory) checkOrders() []check.Violation {
	var linearizable []listappend.Transaction
	sequential := &session.History{Final: h.final}
	for _, user := range h.users {
		ordered := &session.Connection{Node: user.Node, Session: user.Session}
		for _, t := range user.Transactions {
			if t.Writes() || !user.Session {
				linearizable = append(linearizable, t)
			}
			if t.Writes() || user.Session {
				ordered.Transactions = append(ordered.Transactions, t)
			}
		}
		sequential.Connections = append(sequential.Connections, ordered)
	}
	if violations := listappend.Check(append(linearizable, h.final...)); len(violations) > 0 {
		return violations
	}
	if violations := session.Check(sequential); len(violations) > 0 {
		return violations
	}
	sequential.Connections = append(sequential.Connections, &session.Connection{Transactions: h.backups})
	violations := session.Check(sequential)
	for i := range violations {
		violations[i].Check = backups.BackupsAreCuts
	}
	return violations
}
