package campaign

import (
	"bufio"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/plan"
)

// WriteTrace runs a plan and writes one line per event, for [CompareTrace]. A line has the hash of the trace so far, in
// 16 hexadecimal digits, followed by the text of the event.
func WriteTrace(w io.Writer, stage cluster.Environment, p plan.Plan) error {
	out := bufio.NewWriter(w)
	stage.Run(p, hashedOnly(func(e *sim.Event) { fmt.Fprintf(out, "%016x %s\n", e.Hash, oneLine(e)) }))
	return out.Flush()
}

// hashedOnly returns an observer that receives only the events that the trace hash covers.
func hashedOnly(f func(*sim.Event)) func(*sim.Event) {
	return func(e *sim.Event) {
		if e.Kind != sim.Shown {
			f(e)
		}
	}
}

// oneLine formats an event as one line. The text of a panic may contain line breaks.
func oneLine(e *sim.Event) string { return strings.ReplaceAll(e.String(), "\n", " ") }

// CompareTrace runs a plan and compares its events with the trace of another run of that plan. It returns the first
// difference, or nil if the traces are equal. Both traces are streamed, so neither is held in memory.
func CompareTrace(stage cluster.Environment, p plan.Plan, other io.Reader) (*check.Violation, error) {
	c := comparison{other: bufio.NewScanner(other)}
	c.other.Buffer(nil, maxLineBytes)
	report := stage.Run(p, hashedOnly(c.event))
	if c.found == nil && c.other.Err() == nil && c.other.Scan() {
		c.seq++
		c.diverge(report.Simulated, theEnd, c.other.Text())
	}
	if err := c.other.Err(); err != nil {
		return nil, err
	}
	return c.found, nil
}

// maxLineBytes is longer than the text of any event.
const maxLineBytes = 64 << 20

// A comparison reads the trace of another run in step with the current run.
type comparison struct {
	other *bufio.Scanner
	seq   uint64 // the sequence number of the current event
	found *check.Violation
}

func (c *comparison) event(e *sim.Event) {
	if c.found != nil {
		return
	}
	c.seq = e.Seq
	if !c.other.Scan() {
		c.diverge(e.At, oneLine(e), "")
		return
	}
	hash, _, _ := strings.Cut(c.other.Text(), " ")
	if sum, err := strconv.ParseUint(hash, 16, 64); err != nil || sum != e.Hash {
		c.diverge(e.At, oneLine(e), c.other.Text())
	}
}

// diverge records the first difference, given the current run's event and the corresponding line of the other trace.
func (c *comparison) diverge(at time.Duration, ours, line string) {
	_, theirs, _ := strings.Cut(line, " ")
	if theirs == "" {
		theirs = theEnd
	}
	how := fmt.Sprintf("%s in one process and %s in another: %q and %q", kindOf(ours), kindOf(theirs), ours, theirs)
	if ours == theirs {
		how = fmt.Sprintf("%s differs between the two processes in a field that the trace does not print: %q", kindOf(ours), ours)
	}
	c.found = &check.Violation{Check: Nondeterminism, At: at, Text: fmt.Sprintf("two runs of the same plan diverge at event %d: %s", c.seq, how)}
}

// theEnd is shown in place of an event when one trace has ended before the other.
const theEnd = "the end"

// kindOf extracts the kind from the text of an event. Differences with the same cause usually have the same kinds.
func kindOf(event string) string {
	if fields := strings.Fields(event); len(fields) > 3 {
		return fields[3]
	}
	return event
}
