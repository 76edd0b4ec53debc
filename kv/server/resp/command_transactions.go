package resp

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A transaction holds the commands that a connection has sent since MULTI. Nothing is sent to the store before EXEC,
// which sends everything as one call. The transaction takes effect atomically or not at all.
type transaction struct {
	commands []*queuedCommand
	ops      int
	args     int
	size     int   // the size of their arguments
	bytes    int   // the memory that they take
	db       uint8 // the database of the next command
	// offeredBytes is the memory that all commands would take, including those after a failure.
	offeredBytes int
	// overBudget means that the failure is a lack of memory that waiting cannot end.
	overBudget bool
	location
	// barrier means that some command names no keys, because it applies to all keys or to the server.
	barrier bool
	// everywhere means that some command applies to all keys.
	everywhere bool
	// failure is the first error that a command was answered with. Once it is set, no command is kept and EXEC runs
	// nothing.
	failure string

	// guards are the operations of the call that precede the commands' operations.
	guards []store.Op
	// tracked are the keys of its tracked reads.
	tracked []string
	// marks are the marks of its tracked scripts.
	marks []*scriptMark
}

// A queuedCommand is a command of a transaction. A request is several times as large as a short command, so a plain data command
// keeps only its translation.
type queuedCommand struct {
	spec        *command
	args        [][]byte // to check it again at EXEC
	slow, resp3 bool
	translation store.Translation
	request     *request // nil for a plain data command
}

// newQueuedCommand takes over a request that is prepared.
func newQueuedCommand(r *request, args [][]byte) *queuedCommand {
	q := &queuedCommand{spec: r.spec, args: args, slow: r.slow, resp3: r.out.RESP3}
	if !r.spec.isPlain() || len(r.call.Ops) == 0 || r.call.Ops[0].IsScript() {
		q.request = r
		return q
	}
	q.translation = r.translation
	q.translation.Ops = slices.Clone(r.call.Ops)
	r.recycle()
	return q
}

// isPlain reports whether a command is answered by its translation alone, unless it fails early or runs as a script.
func (c *command) isPlain() bool { return c.shortRead || c.shortWrite }

func (q *queuedCommand) ops() []store.Op {
	if q.request != nil {
		return q.request.call.Ops
	}
	return q.translation.Ops
}

// encodeReply writes the reply for the results of its operations.
func (q *queuedCommand) encodeReply(w *reply.Writer, results []store.Result) {
	if q.request != nil {
		q.request.call.Results = results
		q.request.encodeReply(w)
		return
	}
	w.RESP3 = q.resp3
	q.translation.Render(w, results)
}

func (q *queuedCommand) release() {
	if q.request != nil {
		q.request.recycle()
	}
}

// queuedBytes returns the memory that the command of a request takes in a transaction, with its part of the call and its results.
func (c *conn) queuedBytes(r *request) int {
	z := &c.server.sizes
	switch {
	case c.parser.OverBudget:
		return c.parser.AnnouncedBytes()
	case r.spec != nil && r.spec.isPlain():
		return c.parser.CommandBytes + max(z.argumentBytes+z.argumentsBytes(len(r.args)), z.requestBytes)
	}
	return c.parser.CommandBytes + z.argumentsBytes(len(r.args)) + z.requestBytes
}

// A watchedKey has changed if its version has changed. Version zero stands for an absent key.
type watchedKey struct {
	db      uint8
	key     []byte
	version uint64
	since   uint64 // the stamp at which it had that version
}

// A watch holds the keys that WATCH has named since the last transaction.
type watch struct {
	keys []watchedKey
	seen map[string]bool // the same keys, qualified
	// failure is the error of a WATCH that was refused. The next transaction is not run, because it would not be
	// guarded.
	failure string
	// keptBytes is the memory that the keys take.
	keptBytes int
}

const (
	execAborted = "EXECABORT Transaction discarded because of previous errors. The first: "
	notInMulti  = "ERR Command not allowed inside a transaction"
)

// maxTransactionOps leaves a slot for the [store.Begin].
const maxTransactionOps = store.MaxLargeOps - 1

var transactionTooLarge = fmt.Sprintf("ERR the transaction exceeds a limit: %d commands or keys, %d arguments, or %d MiB",
	maxTransactionOps, MaxArguments, MaxRequestBytes>>20)

// MULTI
func multi(r *request) {
	c := r.conn
	if c.tx != nil {
		r.fail("ERR MULTI calls can not be nested")
		return
	}
	c.tx = &transaction{db: c.options.db}
	if c.watch.failure != "" {
		c.tx.abort(c.watch.failure)
	}
	c.queued.Store(0)
	r.out.OK()
}

// DISCARD
func discard(r *request) {
	if r.conn.tx == nil {
		r.fail("ERR DISCARD without MULTI")
		return
	}
	r.conn.endTransaction()
	r.out.OK()
}

// endTransaction restores the connection to its state before MULTI and WATCH.
func (c *conn) endTransaction() {
	if c.tx != nil {
		c.tx.release()
	}
	c.forgetTransaction()
}

func (c *conn) forgetTransaction() {
	c.tx = nil
	c.unwatch()
	c.queued.Store(-1)
}

// transactionBytes returns the memory that must be reserved for the transaction, if there is one, beyond the connection's own bytes.
func (c *conn) transactionBytes() int {
	if c.tx == nil {
		return 0
	}
	return max(c.tx.bytes-c.server.ownBytes(), 0)
}

// release recycles all commands.
func (t *transaction) release() {
	for _, part := range t.commands {
		part.release()
	}
	t.commands, t.tracked, t.ops, t.args, t.size, t.bytes = nil, nil, 0, 0, 0, 0
}

// abort makes EXEC reply with an error. No command of t will run.
func (t *transaction) abort(reason string) {
	if t.failure == "" {
		t.failure = reason
		t.release()
	}
}

// reject replies with an error to a command that does not run, and aborts the enclosing transaction.
func (c *conn) reject(r *request, reason string) {
	switch {
	case reason == hangUp:
	case r.spec == byName["exec"] && !c.unauthenticated:
		c.endTransaction()
		reason = execRefused(reason)
	case c.tx != nil:
		c.tx.offeredBytes += c.queuedBytes(r)
		c.tx.overBudget = c.tx.overBudget || (c.parser.OverBudget && c.tx.failure == "")
		c.tx.abort(reason)
	case r.spec == byName["watch"] && len(r.args) > 1:
		c.watch.failure = reason
	}
	r.refuse(reason)
}

// queueCommand keeps a command until EXEC. If the command cannot be queued, the whole transaction is aborted.
func (c *conn) queueCommand(r *request) {
	c.tx.offeredBytes += c.queuedBytes(r)
	if reason := c.addToTransaction(r); reason != "" {
		r.fail(reason)
		c.tx.abort(reason)
		return
	}
	c.queued.Add(1)
	r.bytes = c.server.sizes.requestBytes // the transaction holds the memory of the arguments
	r.out.Status("QUEUED")
}

// addToTransaction returns the error if a command cannot be part of the transaction.
func (c *conn) addToTransaction(r *request) (problem string) {
	t, everywhere := c.tx, r.spec.Is(barrier) && r.spec.usesStore()
	switch m := c.server.config.Store.Map(); {
	case r.spec.Is(nomulti):
		return notInMulti
	case everywhere && m.Partitions() != 1 && !router.MaySpan(m):
		return notInMulti
	case t.failure != "":
		return ""
	case r.keyed:
		if problem = c.include(&t.location, r.slot); problem != "" {
			return problem
		}
	}
	part, args := newRequest(c, r.spec, r.args), slices.Clone(r.args)
	part.db, part.isQueued = t.db, true
	t.followSelect(r)
	if !r.spec.usesStore() {
		part.args = args // it runs with EXEC
		part.foreseeLoad()
	} else if problem = part.prepare(); problem != "" {
		part.recycle()
		return problem
	}
	t.ops += max(len(part.call.Ops), 1)
	t.commands = append(t.commands, newQueuedCommand(part, args))
	t.args, t.size, t.bytes = t.args+len(r.args), t.size+c.parser.CommandBytes, t.bytes+c.queuedBytes(r)
	keepsItsPlace := r.keyed || (c.ordered && r.spec.publishes()) // the router orders it with the connection's other commands
	t.barrier, t.everywhere, t.spans = t.barrier || !keepsItsPlace, t.everywhere || everywhere, t.spans || r.spans
	switch {
	case t.ops > maxTransactionOps || t.args > MaxArguments || t.size > MaxRequestBytes:
		return transactionTooLarge
	case t.bytes > c.server.memory.Command:
		t.overBudget = true
		return "ERR " + c.server.exceedsBudget("transaction", t.bytes)
	case !c.reserveIncoming(c.transactionBytes()):
		return noMemory
	}
	return ""
}

// prepare turns a command into its operations, or returns the error. Errors that Redis finds when it runs the command
// are deferred to the reply to EXEC.
func (r *request) prepare() (problem string) {
	r.spec.run(r)
	r.args = nil
	r.pending.Store(0) // EXEC's call carries its operations
	if r.unsupported {
		return errorText(r.out.Buf)
	}
	for i := range r.call.Ops {
		if err := r.call.Ops[i].Validate(); err != nil {
			return r.explain(&router.Error{Code: router.Invalid, Err: err})
		}
	}
	return ""
}

// errorText returns the text of an encoded error.
func errorText(encoded []byte) string { return string(bytes.TrimSpace(encoded[1:])) }

// execRefused is the reply of an EXEC that has done nothing for a reason of its own.
func execRefused(reason string) string {
	return "EXECABORT Transaction discarded because of: " + strings.TrimPrefix(reason, "ERR ")
}

// EXEC
func exec(r *request) {
	c := r.conn
	t, watched := c.tx, c.watch.keys
	if t == nil {
		r.fail("ERR EXEC without MULTI")
		return
	}
	c.forgetTransaction()
	c.reauthorize(t)
	for _, w := range watched {
		if problem := c.include(&t.location, ring.Slot(w.key)); problem != "" {
			t.abort(problem)
		}
	}
	ops := t.operations(watched, c.server.config.Store.Map().Level)
	if len(ops) > store.MaxLargeOps {
		t.abort(transactionTooLarge)
	}
	if t.failure != "" {
		if t.overBudget { // only now is its whole size known
			t.failure = "ERR " + c.server.exceedsBudget("transaction", t.offeredBytes)
		}
		r.fail(execAborted + t.failure)
		return
	}
	c.trackTransaction(r, t)
	for _, part := range t.commands {
		if c.isStrict() && part.spec.publishes() {
			part.request.countOwnReceivers(part.args[1])
		}
	}
	r.tx, r.location, r.bytes = t, t.location, r.bytes+t.bytes
	if t.everywhere {
		r.call.Partition = router.Everywhere
	}
	r.slow = slices.ContainsFunc(t.commands, func(part *queuedCommand) bool { return part.slow })
	if len(ops) > 0 && !t.barrier {
		r.replyWithAll(ops, renderExec)
		r.watchFlushes()
		return
	}
	// Server commands take effect only if the data commands have.
	if len(ops) > 0 && !c.await(r, ops) {
		return
	}
	r.render = renderExec
	if r.call.Err == nil && !r.watchFailed() && store.AbortedBy(r.results()) == nil {
		r.runServerCommands()
	}
}

// operations returns the call of the transaction in a cluster of the given level: its guards, then
// the operations of its commands.
func (t *transaction) operations(watched []watchedKey, level uint64) []store.Op {
	ops := append(make([]store.Op, 0, 1+len(watched)+t.ops), store.Op{Kind: store.Begin})
	for _, w := range watched {
		ops = append(ops, store.Op{Kind: store.Require, DB: w.db, Key: w.key, Version: w.version, Since: w.since}.ForWatch())
	}
	t.guards = ops
	for _, part := range t.commands {
		ops = append(ops, part.ops()...)
	}
	if len(ops) == 1 {
		t.guards = nil
		return nil
	}
	if level < store.TypesLevel && !t.spans && !t.everywhere {
		commands := ops[len(t.guards):]
		if guards, ok := firstLevelGuards(watched, commands); ok {
			t.guards = guards
			return slices.Concat(guards, commands)
		}
	}
	if i := slices.IndexFunc(ops, func(o store.Op) bool { return len(o.Key) > 0 }); i >= 0 {
		ops[0].Key = ops[i].Key
	}
	return ops
}

// firstLevelGuards avoids [store.Begin] and [store.Require] if it can. If nothing is written, it is enough to read the
// versions. A single write to the only watched key gets a condition instead.
func firstLevelGuards(watched []watchedKey, ops []store.Op) (guards []store.Op, ok bool) {
	write := slices.IndexFunc(ops, store.Op.IsWrite)
	switch {
	case store.Command{Ops: ops}.Level() > store.FirstLevel:
		return nil, false
	case write < 0 || len(watched) == 0:
		for _, w := range watched {
			guards = append(guards, store.Op{Kind: store.Exists, Key: w.key, Version: w.version})
		}
		return guards, true
	case len(watched) > 1 || slices.ContainsFunc(ops[write+1:], store.Op.IsWrite) ||
		!bytes.Equal(ops[write].Key, watched[0].key) || ops[write].If != store.Always:
		return nil, false
	}
	ops[write].If, ops[write].Version = store.IfVersion, watched[0].version
	return nil, true
}

// runServerCommands runs the commands of a transaction that have no operations.
func (r *request) runServerCommands() {
	replyBytes := 0
	for _, queued := range r.tx.commands {
		part := queued.request
		switch {
		case queued.spec.usesStore():
		case replyBytes > store.MaxReplyBytes:
			part.fail(redis.ReplyTooLong)
		default:
			part.out.RESP3 = r.conn.options.resp3
			part.spec.run(part)
			replyBytes += len(part.out.Buf)
			r.closeAfter = r.closeAfter || part.closeAfter
		}
	}
	r.bytes += replyBytes
}

// renderExec writes the replies of all commands, or why none has taken effect.
func renderExec(w *reply.Writer, r *request) {
	switch cause := store.AbortedBy(r.results()); {
	case r.watchFailed():
		w.NullArray()
	case cause != nil && len(cause.Value) > 0:
		w.Error(execRefused(errorText(cause.Value)))
	case cause != nil:
		w.Error(execRefused(cause.ErrorText()))
	default:
		results := r.results()[len(r.tx.guards):]
		w.Array(len(r.tx.commands))
		for _, part := range r.tx.commands {
			n, begin := len(part.ops()), len(w.Buf)
			part.encodeReply(w, results[:n:n])
			r.conn.server.stats.countQueuedCall(part.spec, w.Buf[begin:])
			results = results[n:]
		}
	}
}

// watchFailed reports whether a watched key had changed before EXEC. The result of a [store.Require] that holds may lack
// its version, if the transaction writes that key.
func (r *request) watchFailed() bool {
	for i := range r.call.Ops {
		op, result := &r.call.Ops[i], &r.call.Results[i]
		guards := i < len(r.tx.guards) && result.Code != store.Aborted
		versionChanged := guards && op.Kind == store.Exists && result.Version != op.Version
		conditionFailed := (guards || op.If == store.IfVersion) && result.Code == store.Mismatch
		if versionChanged || conditionFailed {
			return true
		}
	}
	return false
}

// WATCH key [key ...]
//
// Everything sent before has been answered. The connection waits for the versions here, because later commands may
// change them. Each partition is read separately, because a version is checked together with its partition's stamp.
func watchKeys(r *request) {
	c := r.conn
	if c.tx != nil {
		r.fail("ERR WATCH inside MULTI is not allowed")
		return
	}
	keys := r.args[1:]
	if len(keys)+len(c.watch.keys) > maxTransactionOps {
		c.failWatch(r, transactionTooLarge)
		return
	}
	needed := 0
	for _, key := range keys {
		needed += watchedBytes(key)
	}
	if !c.account.keep(needed) {
		c.failWatch(r, noMemory)
		return
	}
	before := c.watch.keptBytes
	defer func() { c.account.forget(before + needed - c.watch.keptBytes) }()
	calls, ok := c.readVersions(r.db, keys)
	if !ok {
		return
	}
	for _, call := range calls {
		if call.Err != nil {
			r.call.Ops = call.Ops
			c.failWatch(r, r.explainAwaited(call.Err))
			return
		}
	}
	for _, call := range calls {
		for i, result := range call.Results {
			c.watch.add(watchedKey{r.db, call.Ops[i].Key, result.Version, call.Stamp})
		}
	}
	r.out.OK()
}

// maxVersionReads limits how often WATCH reads its keys, because every move may separate some of very many keys.
const maxVersionReads = 8

// readVersions runs the [conn.versionReads], and reports false if the connection has ended. It starts again if the keys of a
// call have moved apart. That call has one stamp for several partitions, so an earlier removal could look like a change.
func (c *conn) readVersions(db uint8, keys [][]byte) (calls []*router.Call, ok bool) {
	for range maxVersionReads {
		calls = c.versionReads(db, keys)
		if !c.awaitAll(calls) {
			return nil, false
		}
		if !slices.ContainsFunc(calls, c.hasMovedApart) {
			break
		}
	}
	return calls, true
}

// hasMovedApart reports whether a call has read keys that now lie in several partitions.
func (c *conn) hasMovedApart(call *router.Call) bool {
	if call.Err != nil || len(call.Ops) == 1 {
		return false
	}
	layout := c.server.config.Store.Map().Placement()
	first := layout.Locate(call.Ops[0].Key)
	return slices.ContainsFunc(call.Ops, func(o store.Op) bool { return layout.Locate(o.Key) != first })
}

// versionReads returns a call for each partition of some keys, which reads their versions.
func (c *conn) versionReads(db uint8, keys [][]byte) (calls []*router.Call) {
	layout, callOf := c.server.config.Store.Map().Placement(), map[int]*router.Call{}
	for _, key := range keys {
		p := layout.Locate(key)
		if callOf[p] == nil {
			callOf[p] = &router.Call{Linearizable: c.tracksReads()}
			calls = append(calls, callOf[p])
		}
		callOf[p].Ops = append(callOf[p].Ops, store.Op{Kind: store.Exists, DB: db, Key: bytes.Clone(key)}.ForWatch())
	}
	return calls
}

// failWatch refuses a WATCH, and with it the next transaction.
func (c *conn) failWatch(r *request, reason string) {
	r.fail(reason)
	c.watch.failure = reason
}

// add watches one more key. A key that is already watched keeps the version from its first WATCH.
func (w *watch) add(key watchedKey) {
	if w.seen == nil {
		w.seen = map[string]bool{}
	}
	if name := store.QualifiedKey(key.db, string(key.key)); !w.seen[name] {
		w.keys, w.seen[name] = append(w.keys, key), true
		w.keptBytes += watchedBytes(key.key)
	}
}

func watchedBytes(key []byte) int { return watchedKeyBytes + 2*len(key) }

func (c *conn) unwatch() {
	c.account.forget(c.watch.keptBytes)
	c.watch = watch{}
}

// UNWATCH
func unwatch(r *request) {
	r.conn.unwatch()
	r.out.OK()
}
