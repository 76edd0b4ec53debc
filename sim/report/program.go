package report

import (
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/cluster"
)

// A program outside the simulator talks to the cluster over its own connections, which the world does not see. The code
// that simulates those connections creates events for their traffic, like the world's events for packets, and passes
// them to [Recorder.Observe]. The events use [Connection] for the two ends. [Recorder.Begin] and [Recorder.End] record
// the program's operations and their results.

const connectionName = "connection "

// Connection returns the address that stands for the end of a connection on a node.
func Connection(n actors.NodeID, number uint64) actors.Ref {
	return actors.Ref{Node: n, Name: connectionName + strconv.FormatUint(number, 10)}
}

func isConnection(r actors.Ref) bool { return strings.HasPrefix(r.Name, connectionName) }

// Begin records that a program began an operation on a node, and returns the operation's number. The diagram attaches
// the operation to the message that the node has just sent or received. The key, unless it is nil, determines the
// operation's partition.
func (r *Recorder) Begin(n actors.NodeID, at time.Duration, key []byte, text string) (operation int) {
	return r.calls.begin(call{node: n, key: key, begun: at, asked: r.newest(n, at), said: text, checked: text})
}

// End records the outcome of an operation, as the program saw it.
func (r *Recorder) End(operation int, at time.Duration, o Outcome, answer string) {
	one := &r.calls.list[operation]
	one.ended, one.told, one.outcome = at, r.newest(one.node, at), o
	one.answer, one.results = r.calls.texts.add(answer), answer
	r.calls.open[one.node] = slices.DeleteFunc(r.calls.open[one.node], func(i int) bool { return i == operation })
}

// newest returns the newest row if it belongs to the given node and time, and otherwise none.
func (r *Recorder) newest(n actors.NodeID, at time.Duration) int {
	last := len(r.rows.list) - 1
	if row := r.rows.list[last]; row.at != at || r.timelines.actors[row.actor].Node != n {
		return none
	}
	return last
}

// A relay tracks how a server serves a program. The server passes each command from a connection to a client actor, and
// replies when that actor is done. No message shows which of these steps belong together, so each step is linked to the
// newest step before it.
type relay struct {
	asked  int        // the row in which the server received a command
	client actors.Ref // the client actor to which it passed the command
	crash  int        // the row in which the server crashed, until it restarts
}

// causeOf returns the row that caused a message to be sent.
func (r *Recorder) causeOf(e *sim.Event) int {
	switch {
	case e.From == actors.Ref{}:
		at := r.relays[e.To.Node]
		r.relays[e.To.Node] = relay{asked: at.asked, client: e.To}
		return at.asked
	case isConnection(e.From):
		at := r.relays[e.From.Node]
		return max(r.mail.turn[e.From], r.mail.turn[at.client], at.crash)
	}
	return r.mail.turn[e.From]
}

// WriteTest writes the page of a run in which a test failed. The argument command is the command that repeats the run.
func WriteTest(w io.Writer, r *Recorder, report cluster.Report, test, command string) error {
	var count [outcomes]int
	for _, one := range r.calls.list {
		count[one.outcome]++
	}
	report.Answered, report.Failed, report.Unknown = count[Answered], count[Failed], count[Unknown]+count[Pending]
	report.Missing, report.Plan.Work.Clients = nil, 0 // the simulator's own clients do not run
	for _, n := range r.timelines.nodes {
		if n.IsClient() {
			report.Plan.Work.Clients++
		}
	}
	return write(w, r, report, func(h *head) {
		h.Test, h.Command, h.Verdict = test, command, "failed"
	})
}
