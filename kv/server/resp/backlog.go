package resp

import (
	"slices"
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
//  1. The connection's reader waits for room in its queue, whose timer calls handOver.
//  2. If a write is stuck, handOver starts another goroutine, which encodes replies and adds them to the backlog with
//     keep.
//  3. When the stuck write ends, its goroutine sends the backlog. Once the backlog is empty, that goroutine exits and
//     the connection is back to normal.
//
// A connection whose client keeps up with its replies does not use its backlog.
type backlog struct {
	active  atomic.Bool   // a goroutine is sending the backlog
	written atomic.Uint64 // counts the buffers, and the pieces of long ones, that were written
	space   chan struct{} // signals that a buffer was written

	mu      sync.Mutex
	buffers [][]byte
	bytes   int64 // the size of the buffers, as reserved from commonPool
	closed  bool  // nothing will be added, and the sending goroutine closes the connection
	linger  bool  // the close lets the client read the last reply
	broken  bool  // nothing more will be sent

	// overflowed reports that the connection ends in the middle of a pipeline, which the client may still be sending.
	overflowed atomic.Bool
}

// stuckTime is how long a write may take before later replies go to the backlog.
const stuckTime = 20 * time.Millisecond

// handOver starts another goroutine to encode replies if the current one is stuck in a write.
func (w *replyWriter) handOver() {
	since := w.sendingSince.Load()
	if since == 0 || time.Now().UnixNano()-since < int64(stuckTime) {
		return
	}
	if w.server.memory.pools[commonPool].free.Load() <= w.bytesToLeave() && !socket.MayHaveInput(w.socket) {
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
		b.active.Store(true)
	}
	b.mu.Unlock()
	if stuck {
		w.queue.answered(w.sending.weight, w.sending.bytes)
		w.releasePushes(w.sending.pushBytes)
		w.sending = output{}
		go w.run()
	}
}

// bytesToLeave returns how much of commonPool a backlog must leave free. A client that has sent everything can continue without
// a backlog, so it gets only memory that is plentiful.
func (w *replyWriter) bytesToLeave() int64 {
	size := w.server.memory.pools[commonPool].size
	if socket.MayHaveInput(w.socket) {
		return size / 16
	}
	return size * 3 / 4
}

// sendBacklog writes the backlog until it is empty.
func (w *replyWriter) sendBacklog() {
	for {
		buf, closes, linger := w.backlog.next()
		if closes {
			w.closeSocket(linger)
		}
		if buf == nil {
			return
		}
		ok := w.write(buf)
		w.releaseUnread(int64(cap(buf)))
		if !ok {
			w.backlog.abandon()
		}
	}
}

// next returns the next buffer to be written, or nil if the caller is done. In that case it also reports whether the
// caller must close the connection. That cannot be looked up later, when another goroutine may be sending the backlog.
func (b *backlog) next() (buf []byte, closes, linger bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.broken || len(b.buffers) == 0 {
		b.active.Store(false)
		return nil, b.broken || b.closed, b.linger && !b.broken
	}
	buf = b.buffers[0]
	b.buffers[0] = nil
	b.buffers = b.buffers[1:]
	return buf, false, false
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
	isPlain := len(out.shared) == 0
	if len(out.buf) == 0 || (isPlain && b.appendToLast(out.buf)) {
		w.release(out)
		return sent, true
	}
	if isPlain && len(out.buf) < w.server.sizes.flushBytes/2 {
		out.buf = append(make([]byte, 0, w.server.sizes.flushBytes), out.buf...) // others will be appended
	}
	var size int64
	for part := range out.parts() {
		size += int64(cap(part))
	}
	reserved := min(size, out.memory[commonPool]) // that memory moves to the backlog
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
		b.buffers = slices.AppendSeq(b.buffers, out.parts())
	}
	b.mu.Unlock()
	if !kept {
		w.countUnread(-size)
		w.account.release(commonPool, size-reserved)
		return sent, false
	}
	out.memory[commonPool] -= reserved
	w.release(out)
	return sent, true
}

// appendToLast adds bytes to the last buffer, if there is room in it.
func (b *backlog) appendToLast(bytes []byte) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.buffers) == 0 {
		return false
	}
	last := &b.buffers[len(b.buffers)-1]
	if cap(*last)-len(*last) < len(bytes) {
		return false
	}
	*last = append(*last, bytes...)
	return true
}

// reserveUnread reserves memory for unread replies, of which a part is reserved already. It waits as long as the client keeps
// reading or sends nothing more. It also reports false once the backlog has been sent.
func (w *replyWriter) reserveUnread(bytes, reserved int64) bool {
	b, c := &w.backlog, &w.server.config
	written, readAt := b.written.Load(), time.Now()
	for b.active.Load() && !w.queue.broken.Load() {
		own, all := w.countUnread(bytes)
		allowed := (own == bytes || own <= int64(c.MaxUnreadBytes)) && (all == bytes || all <= int64(c.MaxTotalUnreadBytes))
		if allowed && (bytes == reserved || w.account.try(commonPool, bytes-reserved, w.bytesToLeave())) {
			return true
		}
		w.countUnread(-bytes)
		if now := b.written.Load(); now != written || !socket.MayHaveInput(w.socket) {
			written, readAt = now, time.Now()
		} else if time.Since(readAt) >= c.MemoryTimeout {
			return false
		}
		select {
		case <-b.space:
		case <-w.queue.abandoned:
		case <-time.After(w.server.reclaimInterval() / 4):
		}
	}
	return false
}

// countUnread adds to the size of the backlog, and returns that size and the total of all backlogs.
func (w *replyWriter) countUnread(bytes int64) (own, all int64) {
	b := &w.backlog
	b.mu.Lock()
	defer b.mu.Unlock()
	b.bytes += bytes
	return b.bytes, w.server.memory.unreadBytes.Add(bytes)
}

// releaseUnread releases memory, and signals that the client is reading replies.
func (w *replyWriter) releaseUnread(bytes int64) {
	b := &w.backlog
	w.countUnread(-bytes)
	w.account.release(commonPool, bytes)
	b.written.Add(1)
	select {
	case b.space <- struct{}{}:
	default: // a signal is already pending
	}
}

// overflow ends a connection whose backlog has reached its limit, with an error after the buffered replies. The client
// reads the error only after it has written all its commands, so the remaining commands are read and discarded.
func (w *replyWriter) overflow() {
	w.server.config.Log.Warn("closing a Redis connection: the client keeps sending commands without reading the replies",
		"client", w.socket.RemoteAddr(), "bytes", w.backlog.size())
	var e reply.Writer
	e.Error("ERR closing the connection because too many replies are unread: this command and later ones may or may not have taken effect. " +
		"Read replies while sending a long pipeline, or raise --memory-budget")
	b := &w.backlog
	b.overflowed.Store(true)
	w.account.overdraw(int64(cap(e.Buf)))
	w.countUnread(int64(cap(e.Buf)))
	b.mu.Lock()
	b.buffers = append(b.buffers, e.Buf)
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
		now := time.Now()
		_ = w.socket.SetReadDeadline(now.Add(w.server.config.WriteTimeout))
		if _, err := w.socket.Read(dropped); err != nil {
			return
		}
		w.extendWriteDeadline(now)
	}
}

// extendWriteDeadline gives a client that sends commands more time to read replies.
func (w *replyWriter) extendWriteDeadline(now time.Time) {
	if !w.backlog.active.Load() {
		return
	}
	w.extendedAt.Store(now.UnixNano())
	if !w.repeatsWrites() {
		_ = w.socket.SetWriteDeadline(now.Add(w.server.config.WriteTimeout))
	}
}

// releaseBacklog drops the replies that were never written. No other goroutine uses the backlog any more.
func (w *replyWriter) releaseBacklog() {
	w.countUnread(-w.backlog.bytes)
	w.backlog.buffers = nil
}
