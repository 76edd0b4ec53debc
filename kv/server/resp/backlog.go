package resp

import (
	"sync"
	"sync/atomic"
	"time"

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
	bytes   int64 // the size of the buffers, as reserved from server.unreadReplies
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
		ok := w.write(buf, time.Now())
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
	if len(out.buf) == 0 || b.appendToLast(out.buf) {
		w.release(out)
		w.encoder.Buf = out.buf[:0]
		return sent, true
	}
	if len(out.buf) < w.server.sizes.flushBytes/2 {
		out.buf = append(make([]byte, 0, w.server.sizes.flushBytes), out.buf...) // others will be appended
	}
	size := int64(cap(out.buf))
	if !w.reserveUnread(size) {
		if w.queue.broken.Load() {
			return failed, true
		}
		w.overflow()
		return overflowed, true
	}
	b.mu.Lock()
	if kept = b.active.Load(); kept {
		b.buffers = append(b.buffers, out.buf)
	}
	b.mu.Unlock()
	if !kept {
		w.releaseUnread(size)
		return sent, false
	}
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

// reserveUnread reserves memory for unread replies. It waits as long as the client keeps reading, and reports false if
// the client reads nothing.
func (w *replyWriter) reserveUnread(bytes int64) bool {
	b, c := &w.backlog, &w.server.config
	bytes = min(bytes, int64(c.MaxTotalUnreadBytes)) // more would never be granted
	for {
		written := b.written.Load()
		b.mu.Lock()
		allowed := b.bytes == 0 || b.bytes+bytes <= int64(c.MaxUnreadBytes)
		if allowed {
			b.bytes += bytes
		}
		b.mu.Unlock()
		if allowed {
			if w.server.unreadReplies.acquire(w.queue.abandoned, bytes, c.MemoryTimeout) {
				return true
			}
			b.mu.Lock()
			b.bytes -= bytes
			b.mu.Unlock()
		} else {
			select {
			case <-b.space:
				continue // the signal may be older than this wait, so it does not end the client's time to read
			case <-w.queue.abandoned:
			case <-time.After(c.MemoryTimeout):
			}
		}
		if w.queue.broken.Load() || (b.written.Load() == written && b.active.Load()) {
			return false
		}
	}
}

// releaseUnread releases memory, and signals that the client is reading replies.
func (w *replyWriter) releaseUnread(bytes int64) {
	b := &w.backlog
	bytes = min(bytes, int64(w.server.config.MaxTotalUnreadBytes))
	b.mu.Lock()
	b.bytes -= bytes
	b.mu.Unlock()
	w.server.unreadReplies.release(bytes)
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
		"client", w.socket.RemoteAddr(), "bytes", w.backlog.bytes)
	var e reply.Writer
	e.Error("ERR closing the connection because too many replies are unread: this command and later ones may or may not have taken effect. " +
		"Read replies while sending a long pipeline")
	b := &w.backlog
	b.overflowed.Store(true)
	w.server.unreadReplies.release(-int64(cap(e.Buf))) // this may exceed the budget by a few bytes
	b.mu.Lock()
	b.buffers = append(b.buffers, e.Buf)
	b.bytes += int64(cap(e.Buf))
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
	if w.backlog.active.Load() {
		_ = w.socket.SetWriteDeadline(now.Add(w.server.config.WriteTimeout))
	}
}

// releaseBacklog releases the memory of replies that were never written. No other goroutine uses the backlog any more.
func (w *replyWriter) releaseBacklog() {
	w.server.unreadReplies.release(w.backlog.bytes)
	w.backlog.bytes, w.backlog.buffers = 0, nil
}
