// Package listappend checks that a history of transactions on append-only lists is strictly serializable. It uses the
// method of Elle (Kingsbury and Alvaro, VLDB 2020): every element is unique, so a read of a list reveals the order of
// all appends before it. That order yields the dependencies between transactions, which must not form a cycle.
//
// Unlike a search for a serial order, the check takes time in proportion to the size of the history.
package listappend

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/sim/check"
)

// The checks of this package.
const (
	// AppendsKept requires that no acknowledged append is lost, and that all reads of a key agree on one order.
	AppendsKept = "appends-kept"
	// AppendsOnce requires that a list holds an element at most once, and only if its append may have taken effect.
	AppendsOnce = "appends-once"
	// TransactionsAtomic requires that a transaction sees its own appends, and that others see all or none of them.
	TransactionsAtomic = "transactions-atomic"
	// NoCycles requires that the transactions fit into one serial order that respects their dependencies and real time.
	NoCycles = "no-dependency-cycles"
)

// An Outcome is what the client knows about a transaction.
type Outcome uint8

// The outcomes. A transaction with an unknown outcome may commit at any time after it began.
const (
	Committed Outcome = iota
	Aborted
	Unknown
)

// An Op appends an element to a list, or reads the list.
type Op struct {
	Key string
	// Append is the element, which is positive and unique in the history. It is zero for a read.
	Append int
	// Length is the length of the list after the append, or zero if the client did not learn it.
	Length int
	// Read is the result of a read.
	Read []int
}

// A Transaction is a group of operations that must take effect atomically. Only a committed transaction has reads.
type Transaction struct {
	Name         string // identifies the client in a violation
	Began, Ended time.Duration
	Outcome      Outcome
	Ops          []Op
	// Follows is set if the transaction was pipelined behind the previous transaction in the history, on the same
	// connection.
	Follows bool
	// ByKey is set if the connection orders only transactions that share a key.
	ByKey bool
}

// Writes reports whether t has an append.
func (t Transaction) Writes() bool {
	return slices.ContainsFunc(t.Ops, func(op Op) bool { return op.Append != 0 })
}

// String describes t in one line.
func (t Transaction) String() string {
	var ops []string
	for _, op := range t.Ops {
		if op.Append != 0 {
			ops = append(ops, fmt.Sprintf("append %d to %s", op.Append, op.Key))
		} else {
			ops = append(ops, fmt.Sprintf("read %s %v", op.Key, op.Read))
		}
	}
	outcome := [...]string{"committed", "aborted", "unknown"}[t.Outcome]
	return fmt.Sprintf("%s from %v to %v, %s: %s", t.Name, t.Began, t.Ended, outcome, strings.Join(ops, "; "))
}

// A list is what the history reveals about one key.
type list struct {
	// order is the longest read, of which every other read must be a prefix.
	order []int
	// longest is the transaction that made the longest read. latest is the last transaction that began to read the key.
	longest, latest int
	isRead          bool
}

// A place is where an element was appended, and where reads have found it.
type place struct {
	transaction int
	key         string
	position    int // from 1; zero if no read has the element
}

type checker struct {
	history    []Transaction
	keys       []string // in the order of their first use
	lists      map[string]*list
	elements   map[int]*place
	violations []check.Violation
}

// Check returns the violations in a history. It stops at the first stage that finds any, because each stage relies on
// the previous ones.
func Check(history []Transaction) []check.Violation {
	c := &checker{history: history, lists: map[string]*list{}, elements: map[int]*place{}}
	c.index()
	for _, stage := range []func(){c.checkPrefixes, c.checkElements, c.checkLosses, c.checkAtomicity, c.checkCycles} {
		stage()
		if len(c.violations) > 0 {
			break
		}
	}
	return c.violations
}

// fail reports a violation that the given transactions show.
func (c *checker) fail(rule, text string, transactions ...int) {
	v := check.Violation{Check: rule, Text: text}
	for _, t := range transactions {
		v.At = max(v.At, c.history[t].Ended)
		v.Text += "\n  " + c.history[t].String()
	}
	c.violations = append(c.violations, v)
}

// operations yields every operation with the index of its transaction.
func (c *checker) operations(yield func(int, Op) bool) {
	for t, transaction := range c.history {
		for _, op := range transaction.Ops {
			if !yield(t, op) {
				return
			}
		}
	}
}

func (c *checker) index() {
	for t, op := range c.operations {
		l := c.lists[op.Key]
		if l == nil {
			l = &list{}
			c.keys, c.lists[op.Key] = append(c.keys, op.Key), l
		}
		if op.Append != 0 {
			c.elements[op.Append] = &place{transaction: t, key: op.Key}
			continue
		}
		if !l.isRead || len(op.Read) > len(l.order) {
			l.order, l.longest = op.Read, t
		}
		if !l.isRead || c.history[t].Began > c.history[l.latest].Began {
			l.latest = t
		}
		l.isRead = true
	}
}

func (c *checker) checkPrefixes() {
	for t, op := range c.operations {
		if l := c.lists[op.Key]; !slices.Equal(op.Read, l.order[:len(op.Read)]) {
			c.fail(AppendsKept, fmt.Sprintf("two reads of %q disagree about the order of its elements", op.Key), t, l.longest)
		}
	}
}

func (c *checker) checkElements() {
	for _, key := range c.keys {
		l := c.lists[key]
		for i, element := range l.order {
			switch p := c.elements[element]; {
			case p == nil || p.key != key:
				c.fail(AppendsOnce, fmt.Sprintf("%q holds %d, which nobody appended to it", key, element), l.longest)
			case p.position != 0:
				c.fail(AppendsOnce, fmt.Sprintf("%q holds %d twice", key, element), p.transaction, l.longest)
			case c.history[p.transaction].Outcome == Aborted:
				c.fail(AppendsOnce, fmt.Sprintf("%q holds %d, although its append was reported to have no effect", key, element),
					p.transaction, l.longest)
			default:
				p.position = i + 1
			}
		}
	}
}

// checkLosses finds acknowledged appends that no read has seen, although a read began after them. It also compares the
// lengths that appends returned with the positions of their elements.
func (c *checker) checkLosses() {
	for t, op := range c.operations {
		if op.Append == 0 || c.history[t].Outcome != Committed {
			continue
		}
		l, position := c.lists[op.Key], c.elements[op.Append].position
		readLater := l.isRead && c.history[l.latest].Began > c.history[t].Ended
		switch {
		case position == 0 && readLater:
			c.fail(AppendsKept, fmt.Sprintf("the acknowledged append of %d to %q is lost", op.Append, op.Key), t, l.latest)
		case position != 0 && op.Length != 0 && op.Length != position:
			c.fail(AppendsKept, fmt.Sprintf("the append of %d to %q returned the length %d, but the element is at position %d",
				op.Append, op.Key, op.Length, position), t, l.longest)
		}
	}
}

// checkAtomicity tracks the length of each list through each transaction. No other append may come between the
// transaction's operations.
func (c *checker) checkAtomicity() {
	for t, transaction := range c.history {
		lengths := map[string]int{}
		for _, op := range transaction.Ops {
			before, after := len(op.Read), len(op.Read)
			if op.Append != 0 {
				after = c.elements[op.Append].position
				before = after - 1
			}
			if previous, known := lengths[op.Key]; known && previous != before && !c.isBeyondReads(op, previous) {
				c.fail(TransactionsAtomic, fmt.Sprintf("the operations of one transaction on %q did not run together", op.Key),
					t, c.lists[op.Key].longest)
				break
			}
			if op.Append != 0 && after == 0 {
				after = len(c.lists[op.Key].order) + 1
			}
			if op.Append == 0 && c.readsOwnFuture(t, op, lengths) {
				c.fail(TransactionsAtomic, fmt.Sprintf("a transaction read an element of %q before it appended it", op.Key), t)
				break
			}
			lengths[op.Key] = after
		}
	}
}

// isBeyondReads reports whether op appends an element that no read has seen, to a list that was already as long as its
// longest read.
func (c *checker) isBeyondReads(op Op, length int) bool {
	return op.Append != 0 && c.elements[op.Append].position == 0 && length >= len(c.lists[op.Key].order)
}

// readsOwnFuture reports whether a transaction's first operation on a key reads one of its own elements.
func (c *checker) readsOwnFuture(t int, op Op, lengths map[string]int) bool {
	_, usedBefore := lengths[op.Key]
	return !usedBefore && slices.ContainsFunc(op.Read, func(element int) bool { return c.elements[element].transaction == t })
}
