package resp

import (
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors/socket"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// A connection is blocked from when it submits a command such as BLPOP until that command is answered. The store does
// the waiting: see [router.Call.Block].
//
//  1. The command is submitted once all earlier commands are answered.
//  2. Meanwhile the reader receives bytes but does not parse them. So later commands wait, and a client that
//     disconnects is noticed and unblocked before an element is popped for it.
//  3. The writer answers the command and interrupts the reader, which resumes parsing.

// A blockedCall is the call of a blocking command. It is never reused, because the store may be asked to unblock it
// after it is done.
type blockedCall struct {
	router.Call
	command  *command // with args, to check it again when its user changes
	args     [][]byte
	parked   atomic.Bool  // it has found nothing, and waits
	followed atomic.Bool  // more of its pipeline has arrived while it waits
	reason   atomic.Int32 // the first unblockReason that was set
	mu       sync.Mutex   // makes closing answered and interrupting the reader one atomic step
	answered chan struct{}

	repeatBytes int // the length of each copy that Repeats counts
	keptBytes   int
	inPipeline  bool // it follows other commands of a pipeline
}

// An unblockReason determines the reply of a command that is unblocked before its timeout.
type unblockReason int32

const (
	asTimeout unblockReason = iota + 1
	asError
	asClosed // no reply: the connection ends
)

// maxBlockingBytes limits one blocking command.
const maxBlockingBytes = 1 << 20

// block answers the request once op has found something, or its timeout has expired.
func (r *request) block(op store.Op) {
	if _, problem := r.spec.Wait(op.Args); problem != "" {
		r.fail(problem)
		return
	}
	if bytes := op.Bytes() - len(op.Key); bytes > maxBlockingBytes { // the first key is also an argument
		r.fail(fmt.Sprintf("ERR a blocking command of %d bytes exceeds the limit of %d", bytes, maxBlockingBytes))
		return
	}
	// A blocked command must not hold memory that other connections wait for.
	keptBytes := blockedBytes + 2*op.Bytes() + max(len(op.Args)-3, 0)*nameBytes
	if !r.conn.account.keep(keptBytes) {
		r.fail(noMemory)
		return
	}
	r.bytes = 0
	b, s := &blockedCall{command: r.spec, args: slices.Clone(r.args), answered: make(chan struct{})}, r.conn.server
	b.Ops, b.Block, b.keptBytes = []store.Op{op}, true, keptBytes
	b.inPipeline = r.conn.inPipeline
	r.conn.offerRepeats(b)
	r.addCall(&b.Call)
	b.Parked = func() {
		b.parked.Store(true)
		s.blocked.Add(1)
	}
	if c := r.conn; c.tracking.mode.Load() != nil {
		b.Popping = func(popping bool) {
			c.queue.pushes.held.Store(popping)
			c.queue.wakeWriter()
		}
	}
	b.Done = func(*router.Call) {
		waited := b.parked.Swap(false)
		if waited {
			s.blocked.Add(-1)
		}
		if waited || r.conn.port == standalonePort {
			r.disconnectIfOutOfService()
		}
		r.chargeBlocked()
		r.notePopped(&b.Call)
		r.callDone(s.uptime())
	}
	r.call.Ops, r.blocked, r.render = b.Ops, b, renderBlocked
	r.conn.blocked.Store(b)
}

// chargeBlocked takes memory for the results of a blocking command. Those of a pop are never dropped, because an element would be
// lost. But one entry of a stream may wake any number of readers.
func (r *request) chargeBlocked() {
	b, s, bytes := r.blocked, r.conn.server, 0
	for i := range b.Results {
		bytes += len(b.Results[i].Value)
	}
	switch {
	case bytes <= s.ownBytes():
	case s.memory.pool.isExhausted() && !b.command.Is(redis.Write):
		b.Results, b.Err = nil, &router.Error{Code: router.Overloaded, Err: errUnread}
	case r.conn.account.overdraw(int64(bytes)):
		r.replyMemory[final] += int64(bytes)
	}
}

// renderBlocked writes the popped element, even if the command was unblocked in the meantime, or the reason why nothing
// was popped.
func renderBlocked(w *reply.Writer, r *request) {
	r.call.Results = r.blocked.Results[:1]
	switch reason := unblockReason(r.blocked.reason.Load()); {
	case r.result().Code != store.Absent:
		renderData(w, r)
	case reason == asError:
		w.Error("UNBLOCKED client unblocked via CLIENT UNBLOCK")
	case reason != asClosed:
		w.NullArray()
	}
}

// resume is called by the writer when the command is answered. It ends the reader's wait for
// the socket.
func (b *blockedCall) resume(socket net.Conn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	interruptRead(socket)
	close(b.answered)
}

// isAnswered reports whether resume has finished, so that it cannot interrupt a later read.
func (b *blockedCall) isAnswered() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	select {
	case <-b.answered:
		return true
	default:
		return false
	}
}

// receiveBlocked receives until the blocking command is answered. A blocked client is not idle.
func (c *conn) receiveBlocked(b *blockedCall) error {
	c.hasDeadline = true // resume sets a deadline
	if err := c.socket.SetReadDeadline(time.Time{}); err != nil {
		return err
	}
	for receivedAt := time.Now(); !b.isAnswered(); {
		b.followed.Store(c.parser.UnparsedBytes() > 0)
		if c.replies.shuttingDown.Load() || !c.isOpen() {
			return net.ErrClosed
		}
		var n int
		var err error
		switch {
		case c.parser.UnparsedBytes() < ownBytes && c.mayReceiveMore():
			n, err = c.read()
		case c.growUnparsed(c.replies.trySpareUnread):
			n, err = c.receiveUnparsed()
		default:
			err = c.awaitAnswerUnread(b, receivedAt)
		}
		if n > 0 {
			receivedAt = time.Now()
		}
		if c.wasInterruptedByDrain(err) {
			err = c.socket.SetReadDeadline(time.Time{})
		}
		if err != nil && !b.isAnswered() {
			return err
		}
	}
	if unblockReason(b.reason.Load()) == asClosed {
		return net.ErrClosed // the client would mistake the next reply for this command's reply
	}
	c.account.forget(b.keptBytes)
	c.skipRepeats(b)
	c.blocked.Store(nil)
	return nil
}

// awaitAnswerUnread waits briefly for the answer to a blocking command, while there is no memory for more input. The end of the
// stream may be stuck behind unread input, so nothing shows whether such a client has left. It is closed before long, because it
// would otherwise stay blocked forever, and take an element.
func (c *conn) awaitAnswerUnread(b *blockedCall, receivedAt time.Time) error {
	s := c.server
	if socket.PeerClosed(c.socket) {
		return net.ErrClosed
	}
	if unread := time.Since(receivedAt); unread > s.config.WriteTimeout && socket.MayHaveInput(c.socket) {
		c.disconnect(blockedInput)
		return net.ErrClosed
	}
	select {
	case <-b.answered:
	case <-c.queue.abandoned:
	case <-time.After(s.sampleInterval()):
	}
	return nil
}

// parkedCall returns the call with which c waits for an element, or nil. Any goroutine may call it.
func (c *conn) parkedCall() *blockedCall {
	if b := c.blocked.Load(); b != nil && b.parked.Load() {
		return b
	}
	return nil
}

// unblock ends the wait of a call that was submitted. It reports false if b is nil or is already unblocked.
func (s *Server) unblock(b *blockedCall, reason unblockReason) bool {
	if b == nil || !b.reason.CompareAndSwap(0, int32(reason)) {
		return false
	}
	s.config.Store.Unblock(&b.Call)
	return true
}

// CLIENT UNBLOCK id [TIMEOUT|ERROR]
func clientUnblock(r *request) {
	id, isNumber := redis.ParseInt(r.args[2])
	reason, verb := asTimeout, unblockAsTimeout
	switch options := r.args[3:]; {
	case len(options) > 1:
		r.fail(r.subcommandSyntaxError())
		return
	case len(options) == 0 || redis.EqualFold(options[0], "timeout"):
	case redis.EqualFold(options[0], "error"):
		reason, verb = asError, unblockAsError
	default:
		r.fail("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
		return
	}
	if !isNumber {
		r.fail(redis.NotAnInteger)
		return
	}
	s := r.conn.server
	found := s.findClients(func(c *conn) bool { return c.id == uint64(id) })
	if len(found) == 0 {
		r.out.Boolean(r.conn.applyAtOtherNode(verb, id))
		return
	}
	r.out.Boolean(s.unblock(found[0].parkedCall(), reason))
}
