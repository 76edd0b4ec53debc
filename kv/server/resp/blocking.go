package resp

import (
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/router"
)

// A connection is blocked from when it submits a command such as BLPOP until that is answered. The
// waiting itself is the store's: see [router.Call.Block].
//
//  1. The command is submitted when those before it are answered.
//  2. Meanwhile the reader receives and does not parse. So later commands wait, and a client that
//     hangs up is noticed, and unblocked before something is popped for it.
//  3. The writer answers the command and interrupts the reader, which goes on parsing.

// A blockedCall is the call of a blocking command. It is never used again, because the store may
// be told to unblock it after it is done.
type blockedCall struct {
	router.Call
	command  *command // with args, to check it again when its user changes
	args     [][]byte
	parked   atomic.Bool  // it has found nothing, and waits
	reason   atomic.Int32 // the first unblockReason
	mu       sync.Mutex   // makes one step of closing answered and interrupting the reader
	answered chan struct{}
}

// An unblockReason says what a command answers that stops waiting before its time.
type unblockReason int32

const (
	asTimeout unblockReason = iota + 1
	asError
	asClosed // nothing: the connection ends
)

// maxBlockingBytes limits one blocking command.
const maxBlockingBytes = 1 << 20

// block has the request answered when op has found something, or its time is up.
func (r *request) block(op kv.Op) {
	if _, problem := r.spec.Wait(op.Args); problem != "" {
		r.fail(problem)
		return
	}
	if op.Bytes() > maxBlockingBytes {
		r.fail(fmt.Sprintf("ERR a blocking command of %d bytes exceeds the limit of %d", op.Bytes(), maxBlockingBytes))
		return
	}
	// It must not hold memory that other connections wait for. The store limits what all waiters take.
	r.bytes = min(op.Bytes(), ownBytes)
	b, s := &blockedCall{command: r.spec, args: slices.Clone(r.args), answered: make(chan struct{})}, r.conn.server
	b.Ops, b.Block = []kv.Op{op}, true
	r.addCall(&b.Call)
	b.Parked = func() {
		b.parked.Store(true)
		s.blocked.Add(1)
	}
	b.Done = func(*router.Call) {
		if b.parked.Swap(false) {
			s.blocked.Add(-1)
		}
		r.callDone(s.uptime())
	}
	r.call.Ops, r.blocked, r.render = b.Ops, b, renderBlocked
	r.conn.blocked.Store(b)
}

// renderBlocked writes what was popped, also if the command was unblocked meanwhile, or why
// nothing was.
func renderBlocked(w *reply.Writer, r *request) {
	r.call.Results = r.blocked.Results
	switch reason := unblockReason(r.blocked.reason.Load()); {
	case r.result().Code != kv.Absent:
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

// isAnswered reports whether resume is over: no later read is interrupted by it.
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
	c.hasDeadline = true // resume sets one
	if err := c.socket.SetReadDeadline(time.Time{}); err != nil {
		return err
	}
	for !b.isAnswered() {
		if c.replies.shuttingDown.Load() || !c.isOpen() {
			return net.ErrClosed
		}
		if c.parser.unparsedBytes() < ownBytes {
			if _, err := c.read(); err != nil && !b.isAnswered() {
				return err
			}
			continue
		}
		// No more is received, so a client that is gone would stay unnoticed, and blocked for ever.
		select {
		case <-b.answered:
		case <-c.queue.abandoned:
		case <-time.After(c.server.config.WriteTimeout):
			return os.ErrDeadlineExceeded
		}
	}
	if unblockReason(b.reason.Load()) == asClosed {
		return net.ErrClosed // the next reply would be taken for that of this command
	}
	c.blocked.Store(nil)
	return nil
}

// parkedCall returns the call with which c waits for an element, or nil. Any goroutine may ask.
func (c *conn) parkedCall() *blockedCall {
	if b := c.blocked.Load(); b != nil && b.parked.Load() {
		return b
	}
	return nil
}

// unblock ends the wait of a call that was submitted. It reports false if there is none, or if it
// is unblocked already.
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
	reason := asTimeout
	switch options := r.args[3:]; {
	case len(options) > 1:
		r.fail(r.subcommandSyntaxError())
		return
	case len(options) == 0 || redis.EqualFold(options[0], "timeout"):
	case redis.EqualFold(options[0], "error"):
		reason = asError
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
	r.out.Boolean(len(found) > 0 && s.unblock(found[0].parkedCall(), reason))
}
