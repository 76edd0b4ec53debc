package resp

import "github.com/understudy-kv/understudy/raft/waits"

// A connection takes memory for a command as its bytes arrive, and does not read its socket until it has the memory for the next
// read. Once pending memory is used up, a command whose size is known takes all that it needs as final memory instead. So many
// commands can finish at once, although others have filled their part of the pool halfway.

// incoming is what a connection holds for commands that are not in flight: the queued commands of a transaction, and the
// command that is being received.
type incoming struct {
	bytes      int
	finalBytes int // the part of bytes that is final memory, for a whole command and its expected reply
	keptBytes  int // for input that cannot be parsed yet: see [conn.mayReceiveMore]
}

// usualCommands is how many requests a transaction is expected to need.
const usualCommands = 8

// reserveInput takes the memory for the next read of an unfinished command, or makes the parser discard that command.
func (c *conn) reserveInput() {
	p := c.parser
	if !p.InCommand() || p.IsRefused() {
		return
	}
	queued, own := c.transactionBytes(), c.server.ownBytes()
	whole := queued + p.AnnouncedBytes() - own
	switch needed := queued + max(p.NeededBytes()-own, 0); {
	case whole > c.server.memory.Command:
		p.OverBudget = true
	case needed <= c.incoming.bytes || c.incoming.finalBytes > 0:
		return
	case c.prefersWholeCommand(needed):
		p.NoMemory = !c.reserveWholeCommand()
	default:
		p.NoMemory = !c.reservePending(needed, whole)
	}
	if p.IsRefused() {
		p.Discard()
		c.releaseIncoming()
	}
}

// prefersWholeCommand reports whether the size of the command is known, and the needed bytes would exceed the pending limit. The
// finisher does not need to change over, and might be unable to hold both kinds of memory.
func (c *conn) prefersWholeCommand(needed int) bool {
	isKnown := c.tx == nil && c.parser.InLastArgument()
	return isKnown && int64(needed-c.incoming.bytes) > c.account.pool.pendingLeft() && !c.account.isFinisher()
}

// reserveWholeCommand exchanges the pending memory of a command for final memory, and reports whether it has.
func (c *conn) reserveWholeCommand() bool {
	c.drain()
	in := &c.incoming
	bytes := int64(c.parser.AnnouncedBytes() + c.expectedReplyBytes())
	if !c.awaitMemory(demand{use: final, bytes: bytes, whole: bytes}) {
		return false
	}
	c.account.release(pending, int64(in.bytes))
	in.bytes, in.finalBytes, c.parser.Reserved = int(bytes), int(bytes), true
	return true
}

// reserveIncoming waits until the connection holds at least total bytes, and reports whether it does.
func (c *conn) reserveIncoming(total int) bool {
	return total <= c.incoming.bytes || c.reservePending(total, total)
}

// reservePending is reserveIncoming for a command that is known to grow to whole bytes.
func (c *conn) reservePending(total, whole int) bool {
	in := &c.incoming
	total += c.slackBytes(total)
	if !c.account.try(pending, int64(total-in.bytes), 0) {
		c.drain() // the replies to earlier commands may need memory
		d := demand{use: pending, bytes: int64(total - in.bytes), whole: int64(max(total, whole))}
		if !c.awaitMemory(d) {
			return false
		}
	}
	in.bytes = total
	return true
}

// awaitMemory waits for the memory of a command. It reports false if the claim is refused, or the connection ends.
func (c *conn) awaitMemory(d demand) bool {
	ended := make(chan struct{})
	claim := c.account.claim(d, func() { close(ended) })
	if !claim.ended.Load() {
		c.pauseReading()
		defer c.resumeReading()
		c.server.beginWait(waits.CommandMemory)
		defer c.server.endWait(waits.CommandMemory)
		select {
		case <-ended:
		case <-c.queue.abandoned:
		}
	}
	return c.account.settle(claim)
}

// slackBytes returns how much a connection that needs some bytes takes beyond them, because short arguments or commands follow.
func (c *conn) slackBytes(needed int) int {
	if c.tx == nil {
		return c.server.sizes.requestBytes
	}
	return c.server.sizes.requestBytes + needed/32
}

// reserveTransaction lets a transaction that is about to outgrow the own bytes of a crowded server wait for its memory before
// the command runs. Later, it would wait with several requests and a large stack.
func (c *conn) reserveTransaction(spec *command) {
	if spec == nil || c.incoming.bytes > 0 {
		return
	}
	begins := spec.Name == "multi" && c.parser.UnparsedBytes() > 0
	grows := c.tx != nil && len(c.tx.commands) > 0 && !spec.Is(direct)
	if begins || grows {
		c.submit()
		c.reserveIncoming(usualCommands * c.server.sizes.requestBytes) // if it fails, the command asks again
	}
}

// takeSpareIncoming removes the pending memory that neither the command being received nor a queued transaction needs from what
// is incoming. It becomes the caller's.
func (c *conn) takeSpareIncoming() int {
	in := &c.incoming
	if in.bytes == 0 {
		return 0
	}
	needed := c.transactionBytes() + max(c.parser.NeededBytes()-c.server.ownBytes(), 0)
	if needed > 0 {
		needed += c.slackBytes(needed)
	}
	spare := max(in.bytes-in.finalBytes-needed, 0)
	in.bytes -= spare
	return spare
}

// releaseIncoming returns the memory that takeSpareIncoming finds, and the final memory of a command that was discarded.
func (c *conn) releaseIncoming() {
	c.account.release(pending, int64(c.takeSpareIncoming()))
	if c.parser.IsRefused() {
		c.account.release(final, int64(c.takeFinalIncoming()))
	}
}

func (c *conn) takeFinalIncoming() int {
	in := &c.incoming
	bytes := in.finalBytes
	in.bytes, in.finalBytes = in.bytes-bytes, 0
	return bytes
}

// moveWholeCommand passes the final memory of a command to its request, which then needs no pending memory.
func (c *conn) moveWholeCommand(r *request) {
	bytes := c.takeFinalIncoming()
	if r.blocked != nil { // the connection keeps its memory
		c.account.release(final, int64(bytes))
		return
	}
	if r.bytes > bytes && c.account.overdraw(int64(r.bytes-bytes)) {
		bytes = r.bytes
	}
	r.commandBytes, r.bytes, r.call.Unreserved = bytes, 0, false
}

// mayReceiveMore reports whether there is memory for more input that needs no reservation: a long inline command, or the
// commands behind a blocked one.
func (c *conn) mayReceiveMore() bool {
	in := &c.incoming
	needed := 0
	if unparsed := c.parser.UnparsedBytes(); unparsed >= c.server.ownBytes() && !c.parser.InCommand() {
		needed = unparsed + c.server.ownBytes()
	}
	if needed > in.keptBytes && !c.account.keep(needed-in.keptBytes) {
		return false
	}
	c.account.forget(in.keptBytes - needed)
	in.keptBytes = needed
	return true
}

// reportTurns returns the turns that a command needs, or nil. The reply of such a command may be long, and exists before
// memory is reserved for it. So the command keeps its turn until then.
func (c *conn) reportTurns(spec *command) *semaphore {
	if spec == nil || spec.shortRead || spec.shortWrite || c.tx != nil || c.incoming.bytes > 0 {
		return nil
	}
	switch spec.Name {
	case "keys", "scan":
		return &c.server.memory.scans
	case "command", "command|docs", "command|info", "command|list", "client|list", "slowlog|get", "acl|list", "acl|log",
		"pubsub|channels", "pubsub|shardchannels":
		return &c.server.memory.reports
	}
	return nil
}
