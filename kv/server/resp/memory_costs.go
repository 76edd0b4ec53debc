package resp

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/waits"
	"github.com/understudy-kv/understudy/ring"
)

// costs keeps one connection from monopolizing a leader's time or its node's memory.
//
// A command's cost is known only from its result: an LRANGE of 30 bytes may return 512 MiB. So the next commands are
// expected to cost as much as the previous commands, and each gets a weight, which is how many of [Config.MaxInFlight]
// it counts as. Expensive commands then run one at a time, and other clients' commands run between them. In case the
// estimate is wrong, the results that wait to be encoded are limited too.
//
// A pool of connections could still put seconds of work into a log, which nothing overtakes. So heavy
// writes of all connections take turns at their partition.
type costs struct {
	server *Server

	// The estimates, which the connection's writer sets and its reader uses.
	replyBytes  atomic.Int64
	steps       atomic.Int64 // the work of a slow command
	heavyWrites atomic.Int32 // how many of its next slow writes take turns

	mu          sync.Mutex
	resultBytes int
	closed      bool
}

func (t *costs) init(s *Server) {
	t.server = s
	t.steps.Store(s.sizes.stepsInFlight / firstSlowCommands)
}

// weigh returns the weight of a request: the share of what may be in flight that it is expected to take.
func (t *costs) weigh(r *request) int {
	config, z, weight := &t.server.config, &t.server.sizes, int64(1)
	if bytes := t.replyBytes.Load(); bytes >= int64(z.longResultBytes) {
		weight = max(weight, bytes*int64(config.MaxInFlight)/int64(config.MaxInFlightBytes))
	}
	if bytes := int64(r.paddingBytes()); bytes > 0 {
		weight = max(weight, bytes*int64(config.MaxInFlight)/int64(config.MaxInFlightBytes))
	}
	if r.slow {
		weight = max(weight, t.steps.Load()*int64(config.MaxInFlight)/z.stepsInFlight)
	}
	return int(weight)
}

// paddingBytes returns how many zeros a request may add to strings. They count as bytes in flight, or a short pipeline
// could exceed the memory limit by far before its leader notices.
func (r *request) paddingBytes() (n int) {
	for i := range r.call.Ops {
		if op := &r.call.Ops[i]; op.Kind == store.Overwrite {
			n += int(min(op.Offset, store.MaxPaddingBytes))
		}
	}
	return min(n, store.MaxPaddingBytes)
}

// encoded updates the estimates from a request whose reply is encoded. The expected work rises immediately, and falls
// slowly.
func (t *costs) encoded(r *request) {
	if r.resultBytes > 0 {
		t.mu.Lock()
		t.add(-r.resultBytes)
		t.mu.Unlock()
	}
	stepsInFlight := t.server.sizes.stepsInFlight
	if r.slow {
		t.steps.Store(max(min(r.steps(), stepsInFlight), t.steps.Load()*31/32, stepsInFlight/maxSlowCommands))
	}
	switch {
	case !r.isSlowWrite() || r.call.Err != nil:
	case r.steps() >= stepsInFlight:
		t.heavyWrites.Store(writesAfterHeavy)
	case t.heavyWrites.Load() > 0:
		t.heavyWrites.Add(-1)
	}
}

func (r *request) isSlowWrite() bool {
	return r.slow && r.blocked == nil && len(r.calls) == 1 && store.Command{Ops: r.call.Ops}.IsWrite()
}

var errNoTurn = errors.New("too many expensive writes are waiting for this partition")

// awaitTurn waits until the last slow write among requests has its turn, if it is expected to be heavy. The turn ends
// with its call. If no turn comes in time, the request is answered with an error instead of being submitted.
func (c *conn) awaitTurn(requests []*request) {
	s := c.server
	if c.costs.heavyWrites.Load() == 0 {
		return
	}
	for _, r := range slices.Backward(requests) {
		if !r.isSlowWrite() {
			continue
		}
		partitions := s.config.Store.Map().Partitions()
		turns := &s.heavyTurns[ring.Partition(r.slot, partitions)%heavyQueues]
		if r.spans {
			turns = &s.heavyTurns[0] // there is one coordinator, at that partition
		}
		if c.acquire(turns, 1, s.config.TurnTimeout, waits.ExpensiveCommands) {
			c.permits.hold(r, turns, 1)
		} else {
			r.calls, r.call.Err = nil, &router.Error{Code: router.Overloaded, Err: errNoTurn}
			r.pending.Store(0)
		}
		return
	}
}

// steps returns the work that a request took, or may have taken.
func (r *request) steps() (steps int64) {
	if r.call.Err != nil {
		return redis.MaxSteps
	}
	for i := range r.call.Results {
		result := &r.call.Results[i]
		if result.Code == store.TooLarge {
			return redis.MaxSteps
		}
		steps += int64(result.Steps)
	}
	return steps
}

var errUnread = errors.New("the reply was dropped because too many large replies are unread; read them sooner, or raise --memory-budget")

// limitResults replaces the results of a call by an error if they are longer than was reserved, and there is no memory for
// the rest. The store calls it, and cannot wait.
func (r *request) limitResults(call *router.Call) {
	bytes := 0
	for i := range call.Results {
		bytes += len(call.Results[i].Value)
	}
	if limit := r.conn.server.config.LongValueBytes; limit > 0 && bytes > limit && r.deferValue(call) {
		return
	}
	unexpected := bytes - call.ReplyBytes
	if unexpected <= len(call.Results)*r.conn.server.sizes.argumentBytes {
		return
	}
	write, s := store.Command{Ops: call.Ops}.IsWrite(), r.conn.server.config.Scale
	if r.conn.costs.hold(r, unexpected, !write && bytes > s.Bytes(store.MaxReplyBytes)) {
		return
	}
	if bytes > s.Bytes(store.MaxValueBytes) && r.deferValue(call) {
		return
	}
	failure := &router.Error{Code: router.Overloaded, Err: errUnread}
	if write {
		failure.Code = router.Unknown
	}
	call.Results, call.Err = nil, failure
}

// deferValue drops the value of a GET, which the writer then reads in parts in its turn. It reports false for other calls.
func (r *request) deferValue(call *router.Call) bool {
	if !r.translation.MayBeLong || call.Ops[0].Kind != store.Get || call.Series {
		return false
	}
	get := &call.Results[0]
	*get = store.Result{Code: store.OnlyRanges, Number: int64(len(get.Value)), Version: get.Version}
	return true
}

// hold takes memory for the results of r, and reports false if they exceed a limit. Even then a
// connection may hold its first results, except for very long results that can be requested again.
func (t *costs) hold(r *request, bytes int, dispensable bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	limit := t.server.config.MaxResultBytes
	tooMany := t.resultBytes > limit/2 || t.server.memory.resultBytes.Load() > int64(limit)
	if t.closed || (tooMany && (t.resultBytes > t.server.sizes.ownResultBytes || dispensable)) {
		return false
	}
	a := &r.conn.account
	if a.pool.isExhausted() && t.resultBytes+bytes > t.server.ownBytes() {
		return false
	}
	if a.overdraw(int64(bytes)) {
		r.replyMemory[final] += int64(bytes)
	}
	r.resultBytes += bytes
	t.add(bytes)
	return true
}

// close records that no more replies are encoded.
func (t *costs) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
	t.add(-t.resultBytes)
}

// add counts bytes of results. The caller holds the lock.
func (t *costs) add(bytes int) {
	t.resultBytes += bytes
	t.server.memory.resultBytes.Add(int64(bytes))
}
