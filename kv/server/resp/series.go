package resp

import (
	"bytes"
	"slices"
	"sync"

	"github.com/understudy-kv/understudy/kv"
)

// A series is the operations of consecutive SET commands that share one request and one call. It has the same effect
// as separate requests, but a bulk load then touches a fraction of the memory.
type series struct {
	ops []kv.Op

	// Scratch space for one command.
	args        [maxPeekedArgs][]byte
	translation kv.Translation
}

var seriesPool = sync.Pool{New: func() any { return new(series) }}

// takeSeries consumes the SET commands that directly follow a request, and adds them to it. The request has passed all
// checks, so this applies only where those cannot depend on the arguments.
func (c *conn) takeSeries(r *request) {
	isSet := len(r.calls) == 1 && r.spec.Name == "set" && r.batchable()
	ignoresKeys := !c.direct.logged && c.ordered && c.skipsChecks() && c.tracking.mode.Load() == nil
	if !isSet || !ignoresKeys || !c.isPlain() || r.alone {
		return
	}
	z, s := &c.server.sizes, seriesPool.Get().(*series)
	s.ops = append(s.ops, r.op[0])
	for len(s.ops) < min(z.maxBatchOps, c.server.config.MaxInFlight) && r.bytes < z.maxBatchBytes {
		args, end := c.parser.peek(s.args[:0], 0)
		if end == 0 || !bytes.Equal(args[0], r.args[0]) || !r.spec.Accepts(len(args)) || !s.add(r, args) {
			break
		}
		c.showToMonitors(r.spec, args)
		c.parser.skip(end)
		r.bytes += end
	}
	if len(s.ops) == 1 {
		s.recycle()
		return
	}
	r.series, r.call.Ops, r.call.Series = s, s.ops, true
}

// add appends the operation of a command, unless it is invalid or returns a value.
func (s *series) add(first *request, args [][]byte) bool {
	s.ops = slices.Grow(s.ops, 1)
	t := &s.translation
	t.Ops = s.ops[len(s.ops):]
	if t.Translate(&first.spec.Command, args, first.out.RESP3) != "" || !t.Ops[0].Batchable() || len(args[1]) > kv.MaxKeyBytes {
		return false
	}
	t.Ops[0].DB = first.db
	s.ops = append(s.ops, t.Ops...)
	return true
}

func (s *series) recycle() {
	clear(s.ops)
	*s = series{ops: s.ops[:0]}
	seriesPool.Put(s)
}

// commands returns how many commands a request answers.
func (r *request) commands() int {
	if r.series != nil {
		return len(r.series.ops)
	}
	return max(r.directReads, 1)
}

// encodeSeries encodes and counts the replies of a series, except for the last. The request then stands for that command.
func (w *replyWriter) encodeSeries(r *request) {
	w.server.stats.countCalls(r.spec, uint64(len(r.call.Ops)-1), r.took())
	ops, results := r.call.Ops, r.call.Results
	for i := range ops {
		r.call.Ops = ops[i:]
		if r.call.Errs != nil {
			r.call.Err = r.call.Errs[i]
		}
		if r.call.Err == nil {
			r.call.Results = results[i:]
		}
		if i < len(ops)-1 {
			w.encodeEarlierReply(r)
		}
	}
}
