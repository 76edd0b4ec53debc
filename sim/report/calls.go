package report

import (
	"errors"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim"
)

// An Outcome is the result of an operation, as its client saw it. The page relies on these numbers.
type Outcome uint8

// The outcomes of operations.
const (
	Pending  Outcome = iota // there was no answer by the end of the run
	Answered                // the client got the result
	Failed                  // the operation had no effect, and never will
	Unknown                 // the operation may have taken effect, or still may
	outcomes
)

// outcomeNames are the names of the outcomes on the page.
var outcomeNames = [outcomes]string{"no answer", "answered", "failed", "outcome unknown"}

// A call is one operation of a client, from the turn in which the client's actor received it to the turn in which it
// ended.
type call struct {
	node    actors.NodeID
	track   int // the track, within its client's timeline, on which it is drawn
	key     []byte
	lastKey []byte // the last key of its first operation; for a blocking pop, it may be in another partition
	begun   time.Duration
	ended   time.Duration // when it ended or its client crashed; zero if it is still open
	asked   int           // the row in which it began
	told    int           // the row in which it ended, or none
	outcome Outcome
	said    string
	checked string // the text by which a check names the call
	results string // the results without versions, if it was answered
	text    int    // an index into calls.texts
	answer  int    // an index into calls.texts

	writes    bool
	inSession bool
	stamp     raft.Stamp // if it was answered, the stamp of its entry, or of the state that it has read

	flying *router.Call // set while the call is open; nil for the operations of an external program
}

// callDelay is the time that a call may take to reach its client's actor.
const callDelay = time.Millisecond

// calls tracks the operations of clients. The end of an operation produces no event, so the open calls are examined at
// the next event of their node. A call that has ended by then ended in the previous turn.
type calls struct {
	list  []call
	open  map[actors.NodeID][]int
	last  map[actors.NodeID]acted
	texts texts
}

// An acted records the last turn of a client.
type acted struct {
	at  time.Duration
	row int
}

func (c *calls) init() {
	c.open = map[actors.NodeID][]int{}
	c.last = map[actors.NodeID]acted{}
	c.texts.init()
	c.texts.add("")
}

// observe handles the next event of the run. The argument row is the row of the event's turn, or none if no rows are
// recorded.
func (c *calls) observe(e *sim.Event, row int) {
	if !e.Node.IsClient() {
		return
	}
	c.settle(e.Node)
	switch e.Kind {
	case sim.Received:
		c.last[e.Node] = acted{e.At, row}
		for _, one := range submitted(e.Message) {
			next := call{
				node: e.Node, begun: e.At, asked: row, said: describeCall(one), checked: (&router.Call{Ops: one.Ops}).String(),
				writes: slices.ContainsFunc(one.Ops, store.Op.IsWrite), inSession: one.Session != nil && !one.Linearizable, flying: one,
			}
			if len(one.Ops) > 0 { // a call without operations will fail
				next.key = slices.Clone(one.Ops[0].Key)
				for key := range one.Ops[0].Keys() {
					next.lastKey = slices.Clone(key)
				}
			}
			c.begin(next)
		}
	case sim.Flushed:
		c.last[e.Node] = acted{e.At, row}
	case sim.Crashed:
		c.crashed(e.Node, e.At)
	}
}

// submitted returns the calls that a message brings to the actor of a client.
func submitted(m actors.Message) []*router.Call {
	switch m := m.(type) {
	case router.Submit:
		return m.Calls
	case router.Observed:
		if m.Call != nil {
			return []*router.Call{m.Call}
		}
	case interface{ Waiting() []*router.Call }:
		return m.Waiting()
	}
	return nil
}

// begin adds a call on the first free track, and returns its number.
func (c *calls) begin(one call) int {
	open := c.open[one.node]
	for slices.ContainsFunc(open, func(i int) bool { return c.list[i].track == one.track }) {
		one.track++
	}
	one.text = c.texts.add(one.said)
	c.open[one.node] = append(open, len(c.list))
	c.list = append(c.list, one)
	return len(c.list) - 1
}

// settle records the end of the calls that a client finished in its last turn.
func (c *calls) settle(n actors.NodeID) {
	open := c.open[n]
	if len(open) == 0 {
		return
	}
	c.open[n] = slices.DeleteFunc(open, func(i int) bool {
		one := &c.list[i]
		if one.flying == nil || (one.flying.Err == nil && one.flying.Results == nil) {
			return false
		}
		c.end(one, c.last[n])
		return true
	})
}

func (c *calls) end(one *call, when acted) {
	one.ended, one.told = when.at, when.row
	var failure *router.Error
	switch err := one.flying.Err; {
	case err == nil:
		one.outcome, one.stamp = Answered, raft.Stamp(one.flying.Stamp)
		one.answer = c.texts.add(describeResults(one.flying.Results, true))
		one.results = describeResults(one.flying.Results, false)
	case errors.As(err, &failure) && failure.Code == router.Unknown:
		one.outcome, one.answer = Unknown, c.texts.add(err.Error())
	default:
		one.outcome, one.answer = Failed, c.texts.add(err.Error())
	}
	one.flying = nil
}

// find returns the index of the call with the given operation that began at about the given time, or noCall.
func (c *calls) find(op string, asked time.Duration) (found int) {
	found = noCall
	for i, one := range c.list {
		if op != "" && one.checked == op && (found == noCall || (one.begun-asked).Abs() < (c.list[found].begun-asked).Abs()) {
			found = i
		}
	}
	return found
}

// crashed ends the open calls of a client that has crashed, because no answer will come.
func (c *calls) crashed(n actors.NodeID, at time.Duration) {
	for _, i := range c.open[n] {
		c.list[i].ended = at
	}
	delete(c.open, n)
}

// finish records the end of the calls that each client finished in its last turn.
func (c *calls) finish() {
	for i := range c.list {
		c.settle(c.list[i].node)
	}
}

func describeResults(results []store.Result, versions bool) (text string) {
	for i, r := range results {
		if i > 0 {
			text += ", "
		}
		if !versions {
			r.Version = 0
		}
		text += r.String()
	}
	return text
}
