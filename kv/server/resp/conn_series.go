package resp

import (
	"slices"
	"sync"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A series is consecutive short writes, or consecutive short reads, of a pipeline that share one request and one call. The
// first command takes the normal route, and the others are added to its request. They get the same replies as separate
// requests, and the router may still put separate requests into one batch. But a series costs a fraction of their memory
// and time.
type series struct {
	commands []seriesCommand
	ops      []store.Op // one for each command
	reads    bool
	// replyBytes is the memory that each read has for its reply.
	replyBytes int

	// These are from the cluster map.
	level  uint64
	layout ring.Layout

	request    *request
	onDivision func() // calls needsDivision, and is allocated once
}

// A seriesCommand is what the reply to one command of a series needs.
type seriesCommand struct {
	spec        *command
	translation store.Translation
}

var seriesPool sync.Pool

// newSeries returns a series without commands.
func newSeries() *series {
	s, pooled := seriesPool.Get().(*series)
	if !pooled {
		s = new(series)
		s.onDivision = s.needsDivision
	}
	return s
}

// isShortWrite reports whether a command of the table is worth trying in a series. [series.accepts] decides.
func isShortWrite(c *redis.Command) bool {
	hasOneKey := c.Keys.First == 1 && c.Keys.Last == 1 && !c.Publishes()
	return c.Is(redis.Write) && (c.Is(redis.Typed) || (c.Is(redis.Short) && hasOneKey))
}

// extendSeries adds a short write or read to the last request of the pipeline, and reports whether it has.
func (c *conn) extendSeries(cmd admitted) bool {
	r := c.openSeries(cmd.spec)
	if r == nil {
		return false
	}
	s, z := r.series, &c.server.sizes
	bytes := c.parser.CommandBytes + z.argumentsBytes(len(cmd.args))
	if s.reads { // it may yet need a request of its own
		bytes += z.requestBytes + s.replyBytes
	}
	withinLimits := len(s.ops) < z.maxSeriesOps && r.bytes+bytes <= z.maxSeriesBytes
	if !withinLimits || c.runsAlone(cmd.spec, cmd.args) || !c.sharesDestination(r, cmd) || !s.add(r, cmd) {
		return false
	}
	c.showToMonitors(cmd.spec, cmd.args)
	c.noteCommand(cmd.spec)
	r.call.Ops, r.call.Series = s.ops, true
	r.call.ReplyBytes += s.replyBytes
	r.isLast = c.parser.UnparsedBytes() == 0
	c.pipeline.grow(r, bytes)
	return true
}

// openSeries returns the last request of the pipeline if the next command may join it. That request then has a series.
func (c *conn) openSeries(next *command) *request {
	requests := c.pipeline.requests
	// Tracking and an exhaustive slow log record each command, and the reply to a direct read would have to come first.
	if len(requests) == 0 || c.tracking.mode.Load() != nil || c.direct.logged || c.direct.count > 0 {
		return nil
	}
	r := requests[len(requests)-1]
	if !c.mayShareSeries(r.spec, next) {
		return nil
	}
	if r.series != nil {
		return r
	}
	if r.call.Unreserved { // its reply is expected to be long
		return nil
	}
	if len(r.calls) != 1 || r.split || r.unordered || r.noReply {
		return nil
	}
	m := c.server.config.Store.Map()
	s := newSeries()
	s.level, s.layout, s.reads = m.Level, m.Placement(), next.shortRead
	if s.reads {
		s.replyBytes = r.call.ReplyBytes
	}
	if !s.accepts(r.call.Ops) {
		s.recycle()
		return nil
	}
	s.commands, s.ops = append(s.commands, seriesCommand{r.spec, r.translation}), append(s.ops, r.call.Ops...)
	r.series, s.request, r.call.NeedsDivision = s, r, s.onDivision
	return r
}

// mayShareSeries reports whether two commands are both short writes, or both reads of one key. Cluster clients and sessions
// usually read directly, so their reads form no series. Nor do reads behind a write, because only single reads can share its
// round trip.
func (c *conn) mayShareSeries(first, next *command) bool {
	switch {
	case first == nil:
		return false
	case next.shortWrite:
		return first.shortWrite
	case !c.ordered || c.session != nil || c.isStrict() || c.direct.pendingWrite:
		return false
	}
	readsOneKey := func(spec *command) bool { return spec.shortRead && spec.Keys.First == 1 && spec.Keys.Last == 1 }
	return readsOneKey(first) && readsOneKey(next)
}

// sharesDestination reports whether a command may go where the series of a request goes. The router keeps the order of an
// ordered connection across partitions. For other connections, a series stays within one partition, or within one slot
// while the number of partitions is unknown.
func (c *conn) sharesDestination(r *request, cmd admitted) bool {
	if c.ordered {
		return true
	}
	layout := &r.series.layout
	if !layout.IsHashed() && layout.Locate(cmd.args[1]) != layout.Locate(r.series.ops[0].Key) {
		return false
	}
	slot, partitions := ring.Slot(cmd.args[1]), layout.Count
	samePartition := partitions > 0 && ring.Partition(slot, partitions) == ring.Partition(r.slot, partitions)
	return (slot == r.slot || samePartition) && c.redirect(slot, cmd.spec) == ""
}

// add translates a command and appends it, if the series accepts it.
func (s *series) add(first *request, cmd admitted) bool {
	s.ops = slices.Grow(s.ops, 1)
	s.commands = append(s.commands, seriesCommand{spec: cmd.spec})
	t := &s.commands[len(s.commands)-1].translation
	t.Ops = s.ops[len(s.ops):]
	problem := t.Translate(&cmd.spec.Command, cmd.args, first.out.RESP3)
	store.SetDB(t.Ops, first.db)
	if problem != "" || !s.accepts(t.Ops) {
		s.commands = s.commands[:len(s.commands)-1]
		return false
	}
	s.ops = s.ops[:len(s.ops)+1] // the operation is in place
	return true
}

// accepts reports whether a command is one operation that the router accepts in a series. Its feature level must not be too high,
// because the other commands would wait with it.
func (s *series) accepts(ops []store.Op) bool {
	isPremature := s.level < store.Level && store.Command{Ops: ops}.Level() > max(s.level, store.FirstLevel)
	switch {
	case len(ops) != 1 || isPremature:
		return false
	case s.reads:
		return router.SuitsReadSeries(&ops[0])
	}
	return router.SuitsSeries(&ops[0])
}

func (s *series) recycle() {
	clear(s.commands)
	clear(s.ops)
	*s = series{commands: s.commands[:0], ops: s.ops[:0], onDivision: s.onDivision}
	seriesPool.Put(s)
}

// encodeSeries encodes and counts the replies of a series, except for the last. The request then stands for that command.
func (w *replyWriter) encodeSeries(r *request) {
	s, results := r.series, r.call.Results
	endsPipeline := r.isLast
	uncounted := uint64(0) // earlier replies to the command r.spec
	if earlier := len(results) - 1; s.reads && earlier > 0 {
		hits := countHits(results[:earlier])
		w.server.countLookups(hits, earlier-hits)
	}
	for i := range s.commands {
		cmd := &s.commands[i]
		endsSeries := i == len(s.commands)-1
		if endsSeries || cmd.spec != r.spec {
			w.server.stats.countCalls(r.spec, uncounted, r.took())
			uncounted = 0
		}
		r.spec, r.translation = cmd.spec, cmd.translation
		r.call.Ops = s.ops[i : i+1]
		r.isLast = endsSeries && endsPipeline
		if r.call.Errs != nil {
			r.call.Err = r.call.Errs[i]
		}
		if r.call.Err == nil {
			r.call.Results = results[i : i+1]
		}
		if !endsSeries {
			w.encodeEarlierReply(r)
			uncounted++
		}
	}
}

// needsDivision implements [router.Call.NeedsDivision].
func (s *series) needsDivision() {
	r := s.request
	r.conn.permits.suspend()
	r.mustDivide.Store(true)
	r.askWriter()
}

// divideSeries gives each read of a series a request of its own, because the router could not answer them together. The series
// is the first unanswered request. It keeps the memory of all its commands, and stands for the last one from now on.
func (w *replyWriter) divideSeries(r *request) {
	s, last := r.series, len(r.series.commands)-1
	requests, calls := make([]*request, last), make([]*router.Call, last)
	for i, cmd := range s.commands[:last] {
		single := newPooledRequest()
		single.conn, single.spec, single.db, single.keyed = r.conn, cmd.spec, r.db, true
		single.out.RESP3, single.resp3After = r.out.RESP3, r.out.RESP3
		single.translation, single.render = cmd.translation, renderData
		single.timing.submitted, single.timing.argCount = r.timing.submitted, r.timing.argCount
		single.call = router.Call{Ops: s.ops[i : i+1], Done: single.onDone, NeedsRoom: single.onLack}
		single.calls = append(single.calls, &single.call)
		single.pending.Store(1)
		requests[i], calls[i] = single, &single.call
	}
	r.spec, r.translation = s.commands[last].spec, s.commands[last].translation
	r.series, r.resumed = nil, true // the calls still refer to the operations of the series
	w.taken = slices.Insert(w.taken, w.next, requests...)
	r.conn.permits.resume()
	w.server.config.divide(&r.call, calls)
}
