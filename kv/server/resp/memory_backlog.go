package resp

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors/socket"
	"github.com/understudy-kv/understudy/kv/reply"
)

// A backlog holds the replies that a client has not read yet.
//
// Many programs write all their commands before they read the first reply. Once both socket buffers are full, such a
// client waits for the server to read, and the server waits for the client. To break this deadlock, the server buffers
// the replies and continues to run commands:
//
//  1. The connection's reader waits for capacity in its queue, whose timer calls handOver.
//  2. If a write is stuck, handOver starts another goroutine, which encodes replies and adds them to the backlog with
//     keep.
//  3. When the stuck write ends, its goroutine sends the backlog. Once the backlog is empty, that goroutine exits and
//     the connection is back to normal.
//
// While memory is not plentiful, the backlog grows only by as many bytes as the client sends. If its replies are longer than its
// commands, the server holds the commands instead: see memory_readahead.go.
//
// A connection whose client keeps up with its replies does not use its backlog.
type backlog struct {
	active atomic.Bool   // a goroutine is sending the backlog
	full   atomic.Bool   // a reply waits for space in it
	credit atomic.Int64  // the bytes that have arrived since it became active, less the replies that it has taken for them
	space  chan struct{} // signals that there may be space

	mu      sync.Mutex
	buffers []unsent
	bytes   int64 // the final memory of the buffers, and of the input that was read ahead
	closed  bool  // nothing will be added, and the sending goroutine closes the connection
	linger  bool  // the close lets the client read the last reply
	broken  bool  // nothing more will be sent

	// overflowed reports that the connection ends in the middle of a pipeline, which the client may still be sending.
	overflowed atomic.Bool
}

// An unsent buffer of a backlog has the deliveries whose replies end in it.
type unsent struct {
	buf        []byte
	deliveries []delivery
}

func (u unsent) size() int64 { return int64(cap(u.buf)) + deliveriesBytes(u.deliveries) }

// stuckTime is how long a write may take before later replies go to the backlog.
const stuckTime = 20 * time.Millisecond

// handOver starts another goroutine to encode replies if the current one is stuck in a write.
func (w *replyWriter) handOver() {
	since := w.sendingSince.Load()
	if since == 0 || time.Now().UnixNano()-since < int64(stuckTime) {
		return
	}
	if p := w.account.pool; p.free() <= p.plentifulBytes() && !socket.MayHaveInput(w.socket) {
		return
	}
	b := &w.backlog
	b.mu.Lock() // the goroutine that is stuck looks at the backlog next
	stuck := w.sendingSince.CompareAndSwap(since, 0)
	if stuck {
		w.running.Add(1)
		if b.space == nil {
			b.space = make(chan struct{}, 1)
		}
		b.credit.Store(0)
		b.active.Store(true)
	}
	b.mu.Unlock()
	if stuck {
		w.queue.answered(w.sending.weight, w.sending.bytes)
		w.queue.pushes.encoded = nil // the stuck write still holds them: see releaseStuckPushes
		w.sending = output{}
		go w.run()
	}
}

// sendBacklog writes the backlog until it is empty.
func (w *replyWriter) sendBacklog() {
	for {
		next, closes, linger := w.backlog.next()
		if closes {
			w.closeSocket(linger)
		}
		if next.buf == nil {
			return
		}
		ok := w.write(next.buf)
		w.releaseUnread(next.size())
		if ok {
			w.noteWritten(next.deliveries)
		} else {
			w.backlog.abandon()
		}
	}
}

// next returns the next buffer to be written, or zero if the caller is done. In that case it also reports whether the
// caller must close the connection. That cannot be looked up later, when another goroutine may be sending the backlog.
func (b *backlog) next() (next unsent, closes, linger bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.broken || len(b.buffers) == 0 {
		b.active.Store(false)
		return unsent{}, b.broken || b.closed, b.linger && !b.broken
	}
	next = b.buffers[0]
	b.buffers[0] = unsent{}
	b.buffers = b.buffers[1:]
	return next, false, false
}

// size returns how much memory the backlog holds.
func (b *backlog) size() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return int(b.bytes)
}

// abandon records that nothing more will be sent.
func (b *backlog) abandon() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.broken = true
}

// close records that nothing will be added. It reports whether a goroutine is still sending the backlog, in which case
// that goroutine closes the connection.
func (b *backlog) close(linger bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.active.Load() {
		b.closed, b.linger = true, linger
	}
	return b.closed
}

// keep adds an output to the backlog, waiting for memory if necessary. It reports false if the backlog is no longer
// active, in which case the caller can send the output itself.
func (w *replyWriter) keep(out output) (result sendResult, kept bool) {
	b := &w.backlog
	isPlain := len(out.shared) == 0 && len(out.deliveries) == 0
	if len(out.buf) == 0 || (isPlain && b.appendToLast(out.buf)) {
		w.release(out)
		return sent, true
	}
	if isPlain && len(out.buf) < w.server.sizes.flushBytes/2 {
		out.buf = append(make([]byte, 0, w.server.sizes.flushBytes), out.buf...) // others will be appended
	}
	size := deliveriesBytes(out.deliveries)
	for part := range out.parts() {
		size += int64(cap(part))
	}
	reserved := min(size, out.memory[final]) // that memory moves to the backlog
	if !w.reserveUnread(size, reserved) {
		switch {
		case w.queue.broken.Load():
			return failed, true
		case !b.active.Load():
			return sent, false
		}
		w.overflow()
		return overflowed, true
	}
	b.mu.Lock()
	if kept = b.active.Load(); kept {
		for part := range out.parts() {
			b.buffers = append(b.buffers, unsent{buf: part})
		}
		b.buffers[len(b.buffers)-1].deliveries = out.deliveries
	}
	b.mu.Unlock()
	if !kept {
		w.countUnread(-size)
		w.account.release(final, size-reserved)
		return sent, false
	}
	out.memory[final] -= reserved
	w.release(out)
	return sent, true
}

// appendToLast adds bytes to the last buffer, if they fit.
func (b *backlog) appendToLast(bytes []byte) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.buffers) == 0 {
		return false
	}
	last := &b.buffers[len(b.buffers)-1]
	if cap(last.buf)-len(last.buf) < len(bytes) {
		return false
	}
	last.buf = append(last.buf, bytes...)
	return true
}

// reserveUnread reserves memory for unread replies, of which a part is reserved already. It waits as long as the client keeps
// reading, is read from, or sends nothing more. It also reports false once the backlog has been sent.
func (w *replyWriter) reserveUnread(bytes, reserved int64) bool {
	b, pace := &w.backlog, &w.account.pace
	defer b.full.Store(false)
	moved, movedAt := pace.movedBytes.Load(), time.Now()
	for b.active.Load() && !w.queue.broken.Load() {
		if w.tryUnread(bytes, reserved, false) {
			return true
		}
		if b.credit.Load() >= bytes && w.tryUnread(bytes, reserved, true) {
			b.credit.Add(-bytes)
			return true
		}
		if now := pace.movedBytes.Load(); now != moved || !socket.MayHaveInput(w.socket) {
			moved, movedAt = now, time.Now()
		} else if time.Since(movedAt) >= w.server.config.MemoryTimeout {
			return false
		}
		b.full.Store(true)
		w.queue.interruptReader()
		select {
		case <-b.space:
		case <-w.queue.abandoned:
		case <-time.After(w.server.sampleInterval()):
		}
	}
	return false
}

// tryUnread takes memory for the backlog if that stays within its limits. A part of the memory is reserved already. Unless the client
// needs the memory to finish sending, it gets only memory that is plentiful.
func (w *replyWriter) tryUnread(bytes, reserved int64, needed bool) (ok bool) {
	c, a, p := &w.server.config, w.account, w.account.pool
	own, all := w.countUnread(bytes)
	exceedsOwnLimit := own > bytes && own > int64(c.MaxUnreadBytes)
	switch {
	case exceedsOwnLimit || (all > bytes && all > int64(c.MaxTotalUnreadBytes)):
	case bytes == reserved:
		ok = true
	case !needed:
		ok = a.try(final, bytes-reserved, p.plentifulBytes())
	case p.isSmall(own): // the replies to a long transaction must fit while other clients use all memory
		ok = a.tryBeforeOthers(bytes-reserved, -p.size/10)
	default:
		ok = a.tryBeforeOthers(bytes-reserved, p.size/16)
	}
	if !ok {
		w.countUnread(-bytes)
	}
	if !ok && needed && !exceedsOwnLimit {
		a.pace.lacksMemory.Store(true)
	}
	return ok
}

// countUnread adds to the size of the backlog, and returns that size and the total of all backlogs.
func (w *replyWriter) countUnread(bytes int64) (own, all int64) {
	b := &w.backlog
	b.mu.Lock()
	defer b.mu.Unlock()
	b.bytes += bytes
	return b.bytes, w.server.memory.unreadBytes.Add(bytes)
}

// releaseUnread releases memory of the backlog.
func (w *replyWriter) releaseUnread(bytes int64) {
	w.countUnread(-bytes)
	w.account.release(final, bytes)
	w.backlog.signal()
}

// signal wakes a goroutine that waits for space in the backlog.
func (b *backlog) signal() {
	if !b.active.Load() {
		return
	}
	select {
	case b.space <- struct{}{}:
	default: // a signal is already pending
	}
}

// overflow ends a connection whose backlog has reached its limit, with an error after the buffered replies. The client
// reads the error only after it has written all its commands, so the remaining commands are read and discarded.
func (w *replyWriter) overflow() {
	w.server.noteClose(unreadReplies, w.socket, "bytes", w.backlog.size())
	var e reply.Writer
	e.Error("ERR closing the connection because too many replies are unread: this command and later ones may or may not have taken effect. " +
		"Read replies while sending a long pipeline, or raise --memory-budget")
	b := &w.backlog
	b.overflowed.Store(true)
	w.account.overdraw(int64(cap(e.Buf)))
	w.countUnread(int64(cap(e.Buf)))
	b.mu.Lock()
	b.buffers = append(b.buffers, unsent{buf: e.Buf})
	b.closed, b.linger = true, true
	active := b.active.Load()
	b.mu.Unlock()
	w.queue.abandon()
	if !active {
		w.sendBacklog()
		return
	}
	dropped := make([]byte, discardBytes)
	for {
		_ = w.socket.SetReadDeadline(time.Now().Add(w.server.config.WriteTimeout))
		if _, err := w.socket.Read(dropped); err != nil {
			w.shuttingDown.Store(true) // from now on, the client has to read
			return
		}
	}
}

// noteInput gives a client that has sent some bytes more memory for its unread replies.
func (w *replyWriter) noteInput(bytes int) {
	if w.backlog.active.Load() {
		w.backlog.credit.Add(int64(bytes))
	}
}

// releaseBacklog drops the replies that were never written. No other goroutine uses the backlog any more.
func (w *replyWriter) releaseBacklog() {
	w.countUnread(-w.backlog.bytes)
	w.backlog.buffers = nil
}
