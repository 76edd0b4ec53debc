package resp

import (
	"errors"
	"iter"
	"net"
	"os"
	"runtime"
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

// A replyWriter writes the replies of a connection, in the order of the commands. One goroutine encodes and sends them
// as long as the client keeps reading. If the client stops reading, another goroutine continues encoding, and the first
// sends the buffered replies: see backlog.
type replyWriter struct {
	server       *Server
	socket       net.Conn
	account      *account
	queue        *queue
	costs        *costs
	session      *router.Session // the connection's session, or nil
	shuttingDown atomic.Bool     // the connection ends after the commands received so far
	disconnected atomic.Bool     // see [conn.disconnect]
	drain        drainState
	running      sync.WaitGroup

	// These fields belong to the goroutine that encodes.
	taken          []*request // from the queue
	next           int        // the index in taken of the first unanswered request
	claim          *claim     // for that request's reply, or nil: see provideMemory
	claimWaits     bool       // the claim was not served at once
	streamedBytes  int64      // how much of that reply was sent already: see encodeLongValue
	encoder        reply.Writer
	sharing        reply.Sharing // of encoder
	parks          bool          // there is nothing to do, and the goroutine ends
	closeAfter     bool          // the connection ends after the encoded replies, which the client must be able to read
	loggedPipeline time.Duration // when the last short command in the slow log was submitted

	// sending is what is being written, and sendingSince when that began, in nanoseconds of Unix time, or zero. The
	// goroutine that sets sendingSince to zero continues encoding.
	sending        output
	sendingSince   atomic.Int64
	backlog        backlog
	unacknowledged unacknowledged

	unsentLimit, uncheckedBytes atomic.Int64 // see conn_sockets.go

	// blockedAt is when the socket last accepted a part of the current write, in nanoseconds of Unix time, or zero between writes.
	blockedAt atomic.Int64
}

// An output is a batch of replies that are written together.
type output struct {
	buf        []byte
	shared     []reply.SharedString // long strings that belong into buf
	commands   int                  // the number of commands that it answers
	weight     int                  // their weight
	bytes      int                  // the size of their arguments
	memory     amounts              // of long replies and large commands
	pushBytes  int                  // size of its pushes
	deliveries []delivery
}

// parts returns the bytes of o in their order. No part has spare capacity, unless it is the only one.
func (o *output) parts() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		if len(o.shared) == 0 {
			yield(o.buf)
			return
		}
		from := 0
		for _, s := range o.shared {
			if !yield(slices.Clip(o.buf[from:s.Offset])) || !yield(slices.Clip(s.Bytes)) {
				return
			}
			from = s.Offset
		}
		if from < len(o.buf) {
			yield(slices.Clip(o.buf[from:]))
		}
	}
}

// A sendResult is the outcome of sending an output.
type sendResult int

const (
	sent       sendResult = iota // sent, or kept in the backlog
	handedOver                   // sent, but another goroutine encodes now: the caller sends the backlog
	failed                       // the connection is closed
	overflowed                   // not sent: the connection ends without the caller
)

// run is a goroutine of the writer. If it parks, the next one takes its place in running.
func (w *replyWriter) run() {
	if parks := w.answer(); parks {
		w.queue.park()
	} else {
		w.running.Done()
	}
}

// answer answers commands until the last one, until another goroutine encodes, or until the writer parks.
func (w *replyWriter) answer() (parks bool) {
	for more := true; more; {
		var out output
		out, more = w.encodeReplies()
		if w.parks {
			w.parks, w.encoder.Buf = false, nil
			return true
		}
		switch w.send(out) {
		case handedOver:
			w.sendBacklog()
			return false
		case failed:
			w.queue.abandon()
			w.closeSocket(false)
			return false
		case overflowed:
			return false
		}
	}
	if !w.backlog.close(w.closeAfter) {
		w.closeSocket(w.closeAfter)
	}
	return false
}

// encodeReplies answers commands until there is enough to send, or until it would have to wait for the next result. It
// reports false after the last reply of the connection.
func (w *replyWriter) encodeReplies() (out output, more bool) {
	if w.parks = w.claim != nil && !w.provideMemory(w.taken[w.next]); w.parks {
		return output{}, false
	}
	hits, misses, pushes := 0, 0, &w.queue.pushes
	w.encoder.Sharing = &w.sharing
	flushBytes := min(w.server.sizes.flushBytes, w.server.ownBytes())
	for more = true; more && len(w.encoder.Buf) < flushBytes && len(w.sharing.Strings) == 0; {
		if w.streamedBytes == 0 && pushes.due() {
			w.sharing.MinBytes = flushBytes // thousands of subscribers may get the same message
			out.pushBytes += pushes.encodeDue(&w.encoder, flushBytes/4)
			continue
		}
		if w.next == len(w.taken) {
			if out.commands > 0 || out.pushBytes > 0 {
				break
			}
			if len(w.taken) > 0 && w.shuttingDown.Load() {
				w.closeAfter = true
			}
			clear(w.taken)
			taken, awake := w.queue.take(w.taken[:0])
			w.taken, w.next, w.parks = taken, 0, !awake
			if len(w.taken) == 0 && (w.parks || !pushes.due() || w.queue.broken.Load()) {
				return output{}, false
			}
			continue
		}
		r := w.taken[w.next]
		if !r.ready() {
			runtime.Gosched() // the goroutine that finished the previous requests is probably finishing this one too
		}
		if !r.ready() {
			if out.commands > 0 || out.pushBytes > 0 {
				break
			}
			if w.parks = !w.queue.waitFor(r); w.parks || w.queue.broken.Load() {
				return output{}, false
			}
			if !r.ready() && r.mustDivide.Swap(false) { // see abandonWait
				w.divideSeries(r)
				continue
			}
			if w.parks = r.lackingBytes.Load() > 0 && !r.ready() && !w.provideMemory(r); w.parks {
				return output{}, false
			}
			continue
		}
		if slices.ContainsFunc(r.calls, (*router.Call).WasFenced) { // libraries look for the new master only if the connection ends
			r.conn.awaitEndOfTenure()
			w.closeAfter, more = true, false
			break
		}
		long := !r.noReply && r.isLong()
		if long && len(w.encoder.Buf) > 0 {
			break // it is sent by itself
		}
		w.sharing.MinBytes = w.server.sizes.sharedBytes
		r.isLast = r.isLast && w.next+1 == len(w.taken) && !w.mayBeFollowed(r)
		out.deliveries = r.appendDeliveries(out.deliveries)
		if r.series != nil {
			w.encodeSeries(r)
		} else if r.blocked != nil {
			w.encodeRepeats(r)
		}
		begin := len(w.encoder.Buf)
		if long {
			if !w.encodeLongValue(r) {
				out.memory.add(&r.replyMemory)
				r.replyMemory, more = amounts{}, !w.queue.broken.Load()
				break
			}
			if w.streamedBytes > 0 {
				begin, w.streamedBytes = len(w.encoder.Buf), 0 // the last part is no error, however it begins
			}
		} else if !r.noReply {
			r.encodeReply(&w.encoder)
		}
		w.next++
		w.server.failures.count(w.encoder.Buf[begin:])
		r.countCall(w.encoder.Buf[begin:])
		if r.keyed && r.spec.Is(redis.ReadOnly) {
			found := countHits(r.call.Results)
			hits, misses = hits+found, misses+len(r.call.Results)-found
		}
		w.costs.encoded(r)
		w.logIfSlow(r)
		pushes.answered, pushes.resp3 = max(pushes.answered, r.number), r.resp3After
		if r.blocked != nil {
			pushes.held.Store(false)
		}
		out.commands += r.commands()
		out.weight += r.weight
		out.bytes += r.bytes
		out.memory.add(&r.replyMemory)
		out.memory[final] += int64(r.commandBytes)
		if r.closeAfter {
			w.closeAfter, more = true, false
		}
		if r.blocked != nil {
			r.blocked.resume(w.socket)
		}
		r.recycle()
	}
	w.server.countLookups(hits, misses)
	out.buf, w.encoder.Buf = w.encoder.Buf, nil
	out.shared, w.sharing.Strings = w.sharing.Strings, nil
	if out.commands > 0 {
		bytes := -out.pushBytes
		for part := range out.parts() {
			bytes += len(part)
		}
		w.costs.replyBytes.Store(int64(max(bytes, 0) / out.commands))
	}
	return out, more
}

// encodeEarlierReply encodes a reply other than the last of a request that stands for several commands.
func (w *replyWriter) encodeEarlierReply(r *request) {
	begin := len(w.encoder.Buf)
	r.encodeReply(&w.encoder)
	w.server.failures.count(w.encoder.Buf[begin:])
	w.server.stats.countError(r.spec, true, w.encoder.Buf[begin:])
}

// countHits returns how many results of a read have found their key.
func countHits(results []store.Result) (hits int) {
	for i := range results {
		if results[i].Version > 0 { // the version of an absent key is zero
			hits++
		}
	}
	return hits
}

func (s *Server) countLookups(hits, misses int) {
	if hits > 0 {
		s.hits.Add(uint64(hits))
	}
	if misses > 0 {
		s.misses.Add(uint64(misses))
	}
}

// send writes an output, which lets the connection read more commands.
func (w *replyWriter) send(out output) sendResult {
	if w.backlog.active.Load() {
		if result, kept := w.keep(out); kept {
			return result
		}
	}
	now := time.Now()
	w.sending = out
	pushes := w.queue.pushes.encoded
	w.sendingSince.Store(now.UnixNano())
	ok := true
	for part := range out.parts() {
		ok = ok && w.write(part)
	}
	if ok {
		w.noteWritten(out.deliveries)
	}
	if !w.sendingSince.CompareAndSwap(now.UnixNano(), 0) { // see handOver
		w.account.releaseAll(&out.memory)
		w.releaseStuckPushes(out.pushBytes, pushes)
		if !ok {
			w.backlog.abandon()
		}
		return handedOver
	}
	w.sending = output{}
	w.release(out)
	if cap(out.buf) <= 2*w.server.ownBytes() {
		w.encoder.Buf = out.buf[:0]
	}
	if !ok {
		return failed
	}
	return sent
}

// release releases the resources that an output's commands held while they were in flight.
func (w *replyWriter) release(out output) {
	if out.commands > 0 {
		w.queue.answered(out.weight, out.bytes)
	}
	w.releasePushes(out.pushBytes)
	w.account.releaseAll(&out.memory)
}

// write waits for the client as long as necessary. It reports false if the connection is closed.
func (w *replyWriter) write(b []byte) bool {
	w.server.sent.Add(uint64(len(b)))
	rest := socket.TryWrite(w.socket, b)
	w.account.pace.movedBytes.Add(int64(len(b) - len(rest)))
	written := len(rest) == 0 || w.writeRest(rest)
	if written && (!w.isCongested(len(b)) || w.awaitUncongested()) {
		return true
	}
	socket.DiscardOnClose(w.socket)
	return false
}

// writeRest waits until the socket has accepted b, or the connection is closed.
func (w *replyWriter) writeRest(b []byte) bool {
	const piece = 256 << 10 // with TLS, only the end of a write shows progress
	defer w.blockedAt.Store(0)
	for part := range slices.Chunk(b, piece) {
		if !w.writePiece(part) {
			return false
		}
	}
	return true
}

// writePiece waits until the socket has accepted b. The kernel wakes a writer only when much of its buffer is free. So the
// write is repeated now and then, where that is possible, to notice a client that reads slowly. The repeats become rarer during a
// pause, because thousands of clients may have paused.
func (w *replyWriter) writePiece(b []byte) bool {
	const mostPatience = 5 * time.Second
	for movedAt := w.noteBlocked(); ; {
		if w.repeatsWrites() {
			patience := max(2*w.server.sampleInterval(), min(time.Since(movedAt)/4, mostPatience))
			_ = w.socket.SetWriteDeadline(time.Now().Add(patience)) // if it fails, so does the write
		}
		n, err := w.socket.Write(b)
		b = b[n:]
		if n > 0 {
			movedAt = time.Now()
			w.blockedAt.Store(movedAt.UnixNano())
			w.account.pace.movedBytes.Add(int64(n))
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) || !w.repeatsWrites() {
			return err == nil
		}
	}
}

// noteBlocked records that a write begins to wait for the client, and returns the time.
func (w *replyWriter) noteBlocked() time.Time {
	now := time.Now()
	w.blockedAt.Store(now.UnixNano())
	w.server.watchClients()
	return now
}

// isBlockedFor reports whether the socket has accepted nothing of the current write for some time.
func (w *replyWriter) isBlockedFor(d time.Duration) bool {
	blockedAt := w.blockedAt.Load()
	return blockedAt != 0 && time.Now().UnixNano()-blockedAt >= int64(d)
}

// repeatsWrites reports whether a write may continue after its deadline, which TLS does not allow.
func (w *replyWriter) repeatsWrites() bool {
	_, plain := w.socket.(*socket.Conn)
	return plain
}

// How long, and for how many reads, a connection lingers at its end.
const (
	lingerTime  = time.Second
	lingerReads = 64
)

// closeSocket ends the connection. With linger, the client can read the last reply. Closing immediately with unread
// input would make the kernel discard that reply.
func (w *replyWriter) closeSocket(linger bool) {
	w.delayCloseNotify()
	half, ok := w.socket.(interface{ CloseWrite() error })
	linger = (linger || w.drain.busy.Load()) && ok && half.CloseWrite() == nil
	if drainStage(w.drain.stage.Swap(int32(doneReplying))) != notDraining {
		socket.Cork(w.socket, false) // with TLS, CloseWrite only writes a record
	}
	if linger {
		w.discardInput()
	}
	w.awaitAcknowledgements()
	w.queue.abandon()
	_ = w.socket.Close()
}

// discardInput reads what the client still sends to a connection that is ending. After an overflow that is the rest
// of a long pipeline, and the client reads no reply before it has sent all of it.
func (w *replyWriter) discardInput() {
	began := time.Now()
	dropped := make([]byte, 1<<10)
	overflowed := w.backlog.overflowed.Load()
	if overflowed {
		dropped = make([]byte, discardBytes)
	}
	_ = w.socket.SetReadDeadline(began.Add(lingerTime))
	for reads := 0; reads < lingerReads || (overflowed && time.Since(began) < w.server.config.WriteTimeout); reads++ {
		if _, err := w.socket.Read(dropped); err != nil {
			w.noteReadError(err)
			return
		}
		if overflowed {
			_ = w.socket.SetReadDeadline(time.Now().Add(lingerTime))
		}
	}
}

// mayBeFollowed reports whether the client may have sent more after the last request that the writer has taken. A reader
// that waits cannot see such commands, or has yet to queue them. It always waits behind a barrier that it has run
// itself, so that says nothing: see [request.lookForMore].
func (w *replyWriter) mayBeFollowed(r *request) bool {
	if r.blocked != nil && r.blocked.followed.Load() {
		return true
	}
	ranInReader := r.spec != nil && r.spec.Is(barrier) && len(r.calls) == 0
	return !w.queue.noneWaiting() || (w.queue.readerWaits.Load() && !ranInReader)
}
