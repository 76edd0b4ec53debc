package resp

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/resp/internal/parser"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/field"
)

// A request is one command of a connection until its reply is written. It is answered immediately, or by one call, or
// by several calls that must all be done.
type request struct {
	// callDone runs on another processor, so the fields that it uses share a cache line.
	conn    *conn
	pending atomic.Int32 // calls that are not done
	// untilLogged counts the calls that must end before the request's flushes are logged: see command_flush_log.go.
	untilLogged atomic.Int32
	hasPermit   bool // see permits
	timing      timing

	lackingBytes atomic.Int64 // unless zero, its call waits for this much memory: see memory_replies.go
	replyMemory  amounts      // what it has reserved for its reply
	commandBytes int          // the final memory that it holds for its command
	mustDivide   atomic.Bool  // its call is a series of reads that waits for [replyWriter.divideSeries]
	resumed      bool         // the router may refer to its call even after that is done

	spec *command
	args [][]byte // the command's arguments, including its name; valid while the handler runs
	db   uint8    // the database that is selected for it
	location
	split bool // it is one call for each partition of its keys, as below [store.KeyspaceLevel]

	// out is the reply, if it is known immediately. It has the protocol version that was in effect when the command was
	// read.
	out reply.Writer
	// render writes the reply from the results of the calls.
	render      func(w *reply.Writer, r *request)
	translation store.Translation // for a data command

	bytes       int  // the size of the arguments and of out
	weight      int  // how many commands in flight it counts as
	directReads int  // the number of direct reads whose replies out holds; they have been counted
	resultBytes int  // see [costs.hold]
	slow        bool // its work grows with a collection
	unordered   bool // its connection runs nothing else at the same time
	isLast      bool // no other command waits after it
	closeAfter  bool // the connection closes after the reply
	noReply     bool // the client does not want the reply
	// unsupported means that the reply is an error which Redis would not have returned.
	unsupported bool
	tx          *transaction // for EXEC
	caller      *user        // for a script, a flush or EXEC
	isQueued    bool         // it is a command of a transaction
	hasLeft     func() bool  // the [router.Call.HasLeft] of a pop
	blocked     *blockedCall
	series      *series // or nil
	number      uint64  // see pushQueue; zero if pushes do not wait for it
	resp3After  bool    // the connection's protocol once the command has run

	call   router.Call // the only call of most commands
	op     [1]store.Op
	calls  []*router.Call // all calls
	onDone func(*router.Call)
	onLack func(bytes int)
}

// maxPooled is the longest reply buffer or list of calls that is reused, so that one long command does not hold memory
// forever.
const maxPooled = 1 << 10

var requestPool sync.Pool

// newPooledRequest returns a request whose callbacks are allocated once.
func newPooledRequest() *request {
	r := new(request)
	r.timing.args = r.timing.fewArgs[:0]
	r.onLack = r.needsMemory
	r.onDone = func(call *router.Call) {
		if r.untilLogged.Load() > 0 && r.untilLogged.Add(-1) == 0 {
			r.logFlushes()
		}
		r.limitResults(call)
		r.notePopped(call)
		r.callDone(r.conn.server.uptime())
	}
	return r
}

// newRequest returns a request without calls.
func newRequest(c *conn, spec *command, args [][]byte) *request {
	r, pooled := requestPool.Get().(*request)
	if !pooled {
		r = newPooledRequest()
	}
	r.conn, r.spec, r.args, r.db = c, spec, args, c.options.db
	r.out.RESP3, r.resp3After = c.options.resp3, c.options.resp3
	r.weight = 1
	return r
}

// recycle returns r to the pool. Its reply must be written, and all its calls must be done.
func (r *request) recycle() {
	if r.resumed {
		r.call.Results = nil
		r.conn.queue.awaited.CompareAndSwap(r, nil)
		return
	}
	buf := r.out.Buf
	if cap(buf) > maxPooled {
		buf = nil
	}
	calls := r.calls
	if cap(calls) > maxPooled {
		calls = nil
	}
	clear(calls)
	if r.tx != nil {
		r.tx.release()
	}
	if r.series != nil {
		r.series.recycle()
	}
	onDone, onLack, logged := r.onDone, r.onLack, r.timing.args
	clear(logged)
	*r = request{}
	r.out.Buf, r.calls, r.onDone, r.timing.args = buf[:0], calls[:0], onDone, logged[:0]
	r.onLack = onLack
	requestPool.Put(r)
}

// fail answers with an error.
func (r *request) fail(text string) { r.out.Error(text) }

// okUnless answers with an error if there is one.
func (r *request) okUnless(problem string) {
	if problem != "" {
		r.fail(problem)
	} else {
		r.out.OK()
	}
}

// failUnsupported answers with an error that Redis would not have returned.
func (r *request) failUnsupported(text string) {
	r.unsupported = true
	r.fail(text)
}

// replyWith answers the request with the result of one operation in its database, which runs when the pipeline is
// submitted.
func (r *request) replyWith(op store.Op, render func(*reply.Writer, *request)) {
	r.op[0] = op
	r.op[0].DB = r.db
	r.replyWithAll(r.op[:], render)
}

// replyWithAll is replyWith for operations that run together. They name their own databases.
func (r *request) replyWithAll(ops []store.Op, render func(*reply.Writer, *request)) {
	r.call.Ops, r.render = ops, render
	r.addCall(&r.call)
}

// joinResults combines the results of the calls of a split request.
func (r *request) joinResults() {
	parts := make([][]store.Result, len(r.calls))
	for i, call := range r.calls {
		parts[i] = call.Results
	}
	r.call.Results = r.translation.Join(parts)
}

// addCall adds a call, which is submitted with the pipeline.
func (r *request) addCall(call *router.Call) {
	call.Stream, call.Pipelined, call.Ordered, call.Done = r.conn.id, true, r.conn.ordered, r.onDone
	call.Session, call.ByPartition, call.Linearizable = r.conn.session, r.conn.partitionOrder, r.conn.tracksReads()
	call.HasLeft = r.hasLeft
	if r.unordered && !call.Block {
		call.Stream = 0
	}
	r.calls = append(r.calls, call)
	r.pending.Add(1)
}

// callDone counts one call as done. It is called by the store and does not block. The request may be reused for another
// command as soon as its last call is done.
func (r *request) callDone(now time.Duration) {
	c := r.conn
	r.timing.waiting.Store(int64(now - r.timing.submitted))
	if r.hasPermit {
		c.permits.release(r)
	}
	if r.pending.Add(-1) == 0 {
		c.queue.requestDone(r)
	}
}

// commands returns how many commands a request answers.
func (r *request) commands() int {
	if r.series != nil {
		return len(r.series.commands)
	}
	return max(r.directReads, 1)
}

// ready reports whether the reply can be written.
func (r *request) ready() bool { return r.pending.Load() == 0 }

// needsWriter reports whether the writer can write the reply, reserve memory for it, or divide the request.
func (r *request) needsWriter() bool {
	return r.ready() || r.lackingBytes.Load() > 0 || r.mustDivide.Load()
}

// encodeReply writes the reply of a request that is ready.
func (r *request) encodeReply(w *reply.Writer) {
	if r.render == nil {
		w.Buf = append(w.Buf, r.out.Buf...)
		return
	}
	w.RESP3 = r.out.RESP3
	if err := r.err(); err != nil {
		w.Error(r.explain(err))
		return
	}
	if r.split && r.blocked == nil {
		r.joinResults()
	}
	if r.replyMemory != (amounts{}) && w.Sharing != nil {
		w.Buf = field.GrowLong(w.Buf, r.copiedBytes(w.Sharing.MinBytes), nil)
	}
	r.render(w, r)
}

// copiedBytes returns about how much the reply adds to a buffer, if values of sharedBytes or more are not copied.
func (r *request) copiedBytes(sharedBytes int) (bytes int) {
	for i := range r.call.Results {
		if n := len(r.call.Results[i].Value); n < sharedBytes {
			bytes += n
		}
	}
	return bytes + len(r.call.Results)*parser.MaxHeaderBytes
}

// err returns the first error of the calls. A write to several partitions counts as having no effect only if it had no
// effect in any of them.
func (r *request) err() error {
	first, effect := r.call.Err, false
	for _, call := range r.calls {
		if first == nil {
			first = call.Err
		}
		effect = effect || call.Err == nil || errors.Is(call.Err, router.ErrUnknown)
	}
	if first == nil || len(r.calls) <= 1 || !effect || !r.spec.Is(redis.Write) {
		return first
	}
	return &router.Error{Code: router.Unknown, Err: fmt.Errorf("in one of its partitions: %w", errors.Unwrap(first))}
}

// results returns the results of the only call.
func (r *request) results() []store.Result { return r.call.Results }

// result returns the result of the only operation.
func (r *request) result() *store.Result { return &r.call.Results[0] }

// Error texts that clients know from Redis.
const (
	crossSlot      = "CROSSSLOT Keys in request don't hash to the same slot"
	crossPartition = crossSlot + ": give them a common hash tag, as in {user1}name, or " + level.Remedy
	stillLoading   = "LOADING Understudy is loading the dataset of this node"
	noMap          = "CLUSTERDOWN The cluster map is not known yet; nothing happened"
	noMemory       = "OVERLOADED this node has no memory left for the command; nothing happened, so it may be tried again later, " +
		"with less load or a higher --memory-budget"
)

// explain returns the error reply for a call that failed. The code in capitals says
// what a client library may do about it:
//
//   - CLUSTERDOWN makes libraries retry. It is returned only if the command had no effect and no other command waits
//     after it, because go-redis resends a whole pipeline if its first command gets this error.
//   - OVERLOADED also means that the command had no effect. No library knows it, so none retries automatically. That
//     is intended: the node has already retried until the timeout, and needs less load. TRYAGAIN would make libraries
//     resend the command immediately.
//   - UNKNOWN means that the command may have taken effect. No library retries it.
//   - ERR covers everything else.
func (r *request) explain(err error) string {
	if failure, ok := errors.AsType[*router.Error](err); ok {
		// The error describes the operations that the command became, or that shared its call. Make it name the command
		// instead.
		own := *failure
		if r.spec != nil {
			own.Op = r.spec.displayName()
		}
		if len(r.call.Ops) > 0 {
			own.Key = string(r.call.Ops[0].Key)
		}
		err = &own
	}
	text := err.Error()
	switch {
	case errors.Is(err, router.ErrDiskFull):
		return store.ErrorText(store.DiskFull)
	case errors.Is(err, router.ErrOverloaded):
		return "OVERLOADED " + text
	case errors.Is(err, router.ErrUnavailable) && r.isLast:
		return "CLUSTERDOWN " + text
	case errors.Is(err, router.ErrUnavailable), errors.Is(err, router.ErrInvalid):
		return "ERR " + text
	default:
		return "UNKNOWN " + text
	}
}

// explainAwaited is [request.explain] for a call that the reader has waited for.
func (r *request) explainAwaited(err error) string {
	r.lookForMore()
	return r.explain(err)
}

// failWithoutMap answers a command that needs the cluster map before the node has it.
func (r *request) failWithoutMap() {
	r.lookForMore()
	if r.isLast {
		r.fail(noMap)
	} else {
		r.fail("ERR The cluster map is not known yet; nothing happened, so it may be tried again")
	}
}

// lookForMore updates isLast, because a read of the socket may have ended exactly after this command. Only the reader calls it.
func (r *request) lookForMore() { r.isLast = r.isLast && !r.conn.receivesMore() }

// isBrowser reports whether a web page may have made a browser connect. The data that follows may then contain commands
// that the browser's user never meant to send.
func isBrowser(command []byte) bool {
	return redis.EqualFold(command, "post") || redis.EqualFold(command, "host:")
}

// maxShownBytes is how much of what a client sent is repeated in an error.
const maxShownBytes = 128

// truncate shortens an argument for use in an error.
func truncate(arg []byte) string { return string(arg[:min(len(arg), maxShownBytes)]) }

// writeTexts writes an array of bulk strings.
func writeTexts(w *reply.Writer, texts ...string) {
	w.Array(len(texts))
	for _, text := range texts {
		w.Text(text)
	}
}
