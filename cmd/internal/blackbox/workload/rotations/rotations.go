// Package rotations is the workload whose short writes have long replies. Each client rotates its own list of long elements, and
// all clients do so at the same moments. A node then has to apply heavy writes of several partitions at once, and its snapshots
// hold sessions with long replies.
package rotations

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
)

// LongRepliesExact requires that a write with a long reply runs once, and returns every byte.
const LongRepliesExact = "long-replies-exact"

const (
	clients, elements = 4, 3
	// maxElementBytes is long enough that a reply refers to the element instead of copying it, even without a scale.
	maxElementBytes = 70_000
	// A client has up to maxTurns in a run, and fewer if it would rotate more than about maxBytes.
	maxTurns, maxBytes = 40, 400_000
)

// A list is a key that only one client uses.
type list struct {
	key       string
	bytes     int // of each element
	rotations int
}

// Run runs the workload and checks its replies.
func Run(w *driver.Workload) {
	// The length exceeds the memory that a write may use without waiting for its turn, if a simulation scales that down.
	bytes := min(2*w.Conditions.LargeBytes, maxElementBytes)
	interval := max(w.Duration, time.Second) / time.Duration(min(maxBytes/bytes, maxTurns))
	lists, rotations := 0, 0
	for range clients {
		w.Spawn(driver.Options{Steady: true}, func(c *driver.Client) {
			for awaitTurn(c, interval) {
				lists++
				l := &list{key: fmt.Sprint(w.Name, ":", lists), bytes: bytes}
				for isKnown := l.create(c); isKnown && awaitTurn(c, interval); {
					isKnown = l.rotate(c)
				}
				rotations += l.rotations
				c.Do(driver.Write("DEL", l.key))
			}
		})
	}
	w.Join()
	w.Require(rotations > 0, "no list was rotated")
}

// awaitTurn waits until just after the next multiple of an interval, and reports whether the client should continue.
func awaitTurn(c *driver.Client, interval time.Duration) bool {
	const maxDelay = 100 * time.Microsecond
	c.SleepUnless(interval-c.Now()%interval+time.Duration(c.Rand.Int64N(int64(maxDelay))), c.Stopped)
	return c.Working()
}

// element returns the first element after a number of rotations.
func (l *list) element(rotations int) string {
	word := fmt.Sprint(l.key, "/", rotations%elements, " ")
	return strings.Repeat(word, l.bytes/len(word)+1)
}

func (l *list) create(c *driver.Client) bool {
	var all []string
	for i := range elements {
		all = append(all, l.element(i))
	}
	return c.Do(driver.Write("RPUSH", l.key, all)).OK()
}

// rotate moves one or two elements to the end of the list, and reports whether the order of the list is still known.
func (l *list) rotate(c *driver.Client) bool {
	way := driver.Pick(c.Rand, []driver.Way{driver.Plain, driver.Pipelined, driver.Transaction, driver.Scripted})
	moves := slices.Repeat([]driver.Command{driver.Write("LMOVE", l.key, l.key, "LEFT", "RIGHT")}, 1+c.Rand.IntN(2))
	for _, r := range c.Send(way, moves...) {
		if !l.observe(c, r) {
			return false
		}
	}
	return true
}

// observe checks the result of one move, and reports whether the order of the list is still known.
func (l *list) observe(c *driver.Client, r driver.Result) bool {
	if !r.OK() {
		return r.Outcome == driver.Refused
	}
	if want := l.element(l.rotations); string(r.Text) != want {
		c.Failf(LongRepliesExact, "rotation %d of %s returned %s instead of %s", l.rotations+1, l.key, driver.Show(r.Value), driver.Shorten(want))
		return false
	}
	l.rotations++
	return true
}
