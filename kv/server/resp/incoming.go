package resp

import (
	"fmt"
	"time"
)

// A connection asks for memory when an argument's length is announced, and does not read the socket until it has that memory.
// Only its first request for a command or transaction waits for incomingPool. When that pool cannot give more, the connection
// waits for largeTurn and continues in commonPool. So no two connections wait for memory that the other one holds.

// incoming is what a connection holds for commands that are not in flight: the queued commands of a transaction, and the
// command that is being received.
type incoming struct {
	bytes       int
	commonBytes int // the part of bytes that is from commonPool; the connection has largeTurn unless it is zero
	keptBytes   int // for input that cannot be parsed yet: see [conn.mayReceiveMore]
	newBytes    int // received since conn.progressAt
}

const (
	// lightBytes is the most that a connection with light priority asks for.
	lightBytes = 256 << 10
	// progressBytes is how much a client must send to count as not stalled.
	progressBytes = 16 << 10
	// usualCommands is how many requests a transaction is expected to need.
	usualCommands = 8
)

// exceedsBudget returns the error for a command, a transaction or a reply that can never fit.
func (s *Server) exceedsBudget(what string) string {
	return fmt.Sprintf("the %s needs more than %d MiB of memory, which is the most that this node's budget allows for one; "+
		"split it, or raise --memory-budget on all nodes", what, s.memory.Command>>20)
}

// reserveArgument reserves memory for the next argument, or makes the parser discard the command.
func (c *conn) reserveArgument(needBytes int) {
	total := c.parser.Reserved() + needBytes
	what := "command"
	if c.tx != nil {
		total, what = total+c.transactionBytes(), "transaction"
	}
	if total > c.server.memory.Command {
		c.parser.Refuse("ERR " + c.server.exceedsBudget(what))
		return
	}
	c.parser.Reserve(c.reserveIncoming(total))
}

// reserveIncoming waits until the connection holds at least total bytes, and reports whether it does.
func (c *conn) reserveIncoming(total int) bool {
	in, a := &c.incoming, &c.account
	if total <= in.bytes {
		return true
	}
	more := int64(total - in.bytes + c.server.sizes.requestBytes) // short arguments usually follow
	usual := a.pool(incomingPool)
	isUsual := in.commonBytes == 0 && int64(total) <= usual.size/2
	switch {
	case isUsual && in.bytes > 0 && usual.try(more, -usual.size/2): // new commands would otherwise leave no room to grow
		a.record(incomingPool, more)
	case isUsual && in.bytes == 0:
		if !a.try(incomingPool, more, 0) && !c.awaitIncoming(incomingPool, more, priorityOf(more)) {
			return false
		}
	case !c.server.memory.leavesRoomFor(int64(total)):
		return false
	case in.commonBytes > 0:
		if !c.awaitIncoming(commonPool, more, urgent) {
			return false
		}
		in.commonBytes += int(more)
	default:
		c.drain() // the replies to earlier commands may need commonPool
		if !c.awaitIncoming(largeTurn, 1, priorityOf(int64(total))) {
			return false
		}
		if !c.awaitIncoming(commonPool, more, heavy) {
			a.release(largeTurn, 1)
			return false
		}
		in.commonBytes = int(more)
	}
	in.bytes += int(more)
	c.progressAt.Store(time.Now().UnixNano())
	return true
}

// reserveTransaction lets a transaction that is about to outgrow the allowance of a crowded server wait for its memory before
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

func priorityOf(bytes int64) priority {
	if bytes <= lightBytes {
		return light
	}
	return heavy
}

func (c *conn) awaitIncoming(p pool, bytes int64, class priority) bool {
	c.queue.startStuckTimer()
	defer c.queue.stopStuckTimer()
	return c.account.await(p, bytes, class)
}

// releaseIncoming releases the reserved memory that neither the command being received nor a queued transaction needs.
func (c *conn) releaseIncoming() {
	in := &c.incoming
	if in.bytes == 0 {
		return
	}
	keep := c.parser.Reserved()
	if c.tx != nil {
		keep += c.transactionBytes()
	}
	if keep > 0 {
		keep += c.server.sizes.requestBytes
	}
	excess := max(in.bytes-keep, 0)
	common := c.takeCommonBytes(excess)
	c.account.release(commonPool, int64(common))
	c.account.release(incomingPool, int64(excess-common))
	in.bytes -= excess - common
}

// takeCommonBytes removes at most limit bytes of commonPool from what is incoming. They become the caller's.
func (c *conn) takeCommonBytes(limit int) int {
	in := &c.incoming
	bytes := min(in.commonBytes, limit)
	in.bytes, in.commonBytes = in.bytes-bytes, in.commonBytes-bytes
	if bytes > 0 && in.commonBytes == 0 {
		c.account.release(largeTurn, 1)
	}
	return bytes
}

// moveLargeCommand passes the memory of a large command or transaction to its request, which then needs none of inFlightPool.
func (c *conn) moveLargeCommand(r *request) {
	if c.incoming.commonBytes > 0 && c.tx == nil && r.blocked == nil {
		r.commandBytes = c.takeCommonBytes(c.incoming.commonBytes)
		r.bytes = max(r.bytes-r.commandBytes, 0)
	}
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

// noteProgress is called for each read of the socket.
func (c *conn) noteProgress(bytes int, now time.Time) {
	if c.incoming.newBytes += bytes; c.incoming.newBytes >= progressBytes {
		c.incoming.newBytes = 0
		c.progressAt.Store(now.UnixNano())
	}
}

// reportTurns returns the turns that a command needs, or nil. The reply of such a command may be long, and exists before
// memory is reserved for it. So the command keeps its turn until then.
func (c *conn) reportTurns(spec *command) *budget {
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
