package resp

import "github.com/understudy-kv/understudy/raft/waits"

// This file chooses the route of each command. docs/internals/request-path.md follows the routes to the store and back.

// runBatch parses and submits the commands that have been received. Replies are written in the order in which commands are
// submitted.
//
// Commands that arrive together are submitted together, which makes pipelines fast. A pipeline is submitted before its
// end only if the connection has to wait.
func (c *conn) runBatch(receiveErr error) {
	if c.behindBarrier && c.parser.UnparsedBytes() > 0 {
		c.behindBarrier = false
		c.drain()
	}
	c.beginBatch()
	if c.atReplicaPort() {
		c.observeAnnounced()
	}
	for c.isOpen() && c.blocked.Load() == nil {
		args := c.nextCommand()
		if args == nil {
			break
		}
		c.dispatch(c.lookup(args), args)
		c.inPipeline = c.parser.UnparsedBytes() > 0
		if !c.drainsLater {
			continue
		}
		if receiveErr == nil && c.isOpen() && c.server.memory.crowded.Load() {
			return // receive waits in a new goroutine, and then the rest is a new batch
		}
		c.finishDrain()
	}
	if receiveErr != nil {
		c.receiveError(receiveErr)
	}
	c.submit()
}

// nextCommand returns the arguments of the next command, or nil if it has not arrived in full or the connection ends.
func (c *conn) nextCommand() [][]byte {
	args, err := c.parser.Next()
	if err != nil {
		c.protocolError(err)
	}
	return args
}

// dispatch runs one command on a fast path, or else on the normal route. The spec is nil if the command is unknown.
func (c *conn) dispatch(spec *command, args [][]byte) {
	c.awaitPause(spec)
	if c.ordered != c.wantsOrder() && spec != nil && (spec.usesStore() || c.tx != nil) {
		c.switchOrder()
		if !c.isOpen() {
			return
		}
	}
	if c.tryFastPath(spec, args) {
		c.waitIfFull()
		return
	}
	if !c.ordered && !c.partitionOrder && spec != nil && spec.Is(script) {
		c.orderByPartition()
	}
	if c.server.memory.crowded.Load() {
		c.reserveTransaction(spec)
	}
	alone := c.isBarrier(spec, args) || c.runsAlone(spec, args)
	if alone || c.publishesBehindWrite(spec) {
		c.drain()
		if !c.isOpen() {
			return
		}
	}
	if turns := c.reportTurns(spec); turns != nil {
		c.executeInTurn(turns, spec, args)
	} else {
		c.execute(spec, args)
	}
	isPendingBarrier := alone && spec != nil && spec.Is(barrier) && c.pipeline.callCount > 0
	switch {
	case c.blocked.Load() != nil: // receive waits for it
	case isPendingBarrier && c.parser.UnparsedBytes() == 0:
		c.behindBarrier = true // the reader keeps receiving, so the writer can tell whether more commands follow
	case alone:
		c.drain()
	default:
		c.waitIfFull()
	}
}

// executeInTurn executes and submits a command that needs one of [conn.reportTurns].
func (c *conn) executeInTurn(turns *semaphore, spec *command, args [][]byte) {
	c.drain()
	if c.acquire(turns, 1, forever, waits.ExpensiveCommands) {
		c.execute(spec, args)
		c.submit()
		turns.release(1)
	}
}

// tryFastPath answers a short read directly, or adds a short command to a series. It reports false, and has changed
// nothing that the client can see, if the command has to take the normal route.
func (c *conn) tryFastPath(spec *command, args [][]byte) bool {
	if spec == nil || !(spec.shortRead || spec.shortWrite || spec.keyspaceRead != nil) {
		return false
	}
	cmd, ok := c.admit(spec, args)
	switch {
	case !ok:
		return false
	case spec.shortWrite:
		return c.extendSeries(cmd)
	case spec.keyspaceRead != nil:
		return c.readKeyspaceDirectly(cmd)
	default:
		return c.readDirectly(cmd) || c.extendSeries(cmd)
	}
}

// isBarrier reports whether a command must wait until all earlier commands are answered, and must finish before later
// commands run.
func (c *conn) isBarrier(spec *command, args [][]byte) bool {
	switch {
	case spec == nil:
		return false
	case c.tx != nil:
		return c.tx.barrier && spec.Name == "exec"
	}
	return spec.Is(barrier) || spec.Blocks(args)
}

// runsAlone reports whether a command submits more than manyArguments.
func (c *conn) runsAlone(spec *command, args [][]byte) bool {
	if c.tx != nil {
		return c.tx.args+len(c.watch.keys) > c.server.sizes.manyArguments && spec != nil && spec.Name == "exec"
	}
	return len(args) > c.server.sizes.manyArguments
}

// execute is the normal route. It turns a command into a request, which holds either its reply or calls for submit to send.
func (c *conn) execute(spec *command, args [][]byte) {
	c.queueDirectReplies()
	if c.port == sentinelPort {
		c.server.sentinelCounters.commands.Add(1)
	}
	r := newRequest(c, spec, args)
	r.bytes = c.parser.CommandBytes + c.server.sizes.argumentsBytes(len(args)) + c.server.sizes.requestBytes
	r.unordered = c.runsAlone(spec, args)
	r.isLast = c.parser.UnparsedBytes() == 0
	if problem := c.validate(r); problem != "" {
		c.reject(r, problem)
	} else if c.tx != nil && !spec.Is(direct) {
		c.showToMonitors(spec, args)
		c.queueCommand(r)
	} else {
		c.showToMonitors(spec, args)
		c.noteCommand(spec)
		r.runTimed()
		c.refreshUser() // closes the connection if the command has begun to wait under rules that were just revoked
	}
	c.orderPushes(r)
	r.args = nil
	r.bytes += len(r.out.Buf)
	r.weight = c.costs.weigh(r)
	o := &c.options
	r.noReply = o.noReplies || o.skipReplies > 0
	o.skipReplies = max(0, o.skipReplies-1)
	o.asking = o.asking && spec != nil && spec.Name == "asking"
	c.closing = c.closing || r.closeAfter
	c.expectReply(r)
	c.pipeline.windowBytes += c.windowBytes(r)
	if c.incoming.finalBytes > 0 {
		c.moveWholeCommand(r)
	}
	c.direct.notePending(r)
	c.pipeline.add(r)
}

// noteCommand records the connection's latest command for CLIENT LIST. An atomic store costs more than a load.
func (c *conn) noteCommand(spec *command) {
	if c.lastCommand.Load() != spec {
		c.lastCommand.Store(spec)
	}
}
