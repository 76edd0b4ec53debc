package resp

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors/socket"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/redis"
)

// With [kv.Redelivery], a popped element returns to its list unless this server confirms its receipt. This file follows a receipt
// with its reply until the client's host has acknowledged that reply. receipts.go then confirms it. Dropping a receipt is always
// safe, because the element is only delivered again.

// A delivery is the receipt for one pop, or for consecutive pops of one connection.
type delivery struct {
	kv.Receipt
	conn      *conn
	submitted time.Duration // the server's uptime when the first pop was submitted
	written   time.Duration // and when the reply was written
	end       int64         // how many bytes the connection had written then
	hasLeft   bool          // the client had closed the connection when the acknowledgement was noticed, after a disturbance
}

// deliveriesBytes estimates the memory of some deliveries.
func deliveriesBytes(list []delivery) (bytes int64) {
	const overhead = 128
	for i := range list {
		bytes += overhead + int64(len(list[i].Key))
	}
	return bytes
}

// unacknowledged holds the deliveries that a connection has written, in order.
type unacknowledged struct {
	writtenBytes atomic.Int64 // all replies, without the overhead of TLS

	mu         sync.Mutex
	deliveries []delivery
	isPolled   bool // the connection is in [receipts.polled]
}

// asksForReceipt reports whether a command gets [kv.Op.Redeliver]. Only the store knows whether the setting covers it.
func (r *request) asksForReceipt() bool {
	c := r.conn
	if !r.spec.Is(redis.ListPop) || c.tx != nil || c.options.noReplies || c.options.skipReplies > 0 {
		return false
	}
	supported := &c.server.receipts.supported
	if !supported.Load() && c.server.config.Store.Map().Level >= kv.RedeliveryLevel {
		supported.Store(true)
	}
	return supported.Load()
}

// appendDeliveries appends the receipts of a request whose reply is about to be encoded.
func (r *request) appendDeliveries(list []delivery) []delivery {
	if len(r.call.Ops) == 0 || !r.call.Ops[0].Redeliver || r.noReply || r.err() != nil {
		return list
	}
	results := r.calls[0].Results // a blocking command has one for each of its copies
	for i := range results {
		receipt, found := results[i].Receipt(&r.call.Ops[0])
		if found && (len(list) == 0 || !list[len(list)-1].Extend(receipt)) {
			list = append(list, delivery{Receipt: receipt, conn: r.conn, submitted: r.timing.submitted})
		}
	}
	return list
}

// noteWritten is called when the socket has accepted the replies of some deliveries.
func (w *replyWriter) noteWritten(list []delivery) {
	if len(list) == 0 {
		return
	}
	u, now := &w.unacknowledged, w.server.uptime()
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, d := range list {
		d.written, d.end = now, u.writtenBytes.Load()
		u.deliveries = append(u.deliveries, d)
	}
	if !u.isPolled {
		u.isPolled = true
		w.server.pollLater(w)
	}
}

// collectAcknowledged passes on the deliveries that the client's host has acknowledged, and reports whether others still wait.
func (w *replyWriter) collectAcknowledged() (waiting bool) {
	u, s := &w.unacknowledged, w.server
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.deliveries) == 0 {
		return false
	}
	// TLS and concurrent writes add only to the kernel's count, so the difference is never too high.
	written, now := u.writtenBytes.Load(), s.uptime()
	bytes, isOpen := socket.Unacknowledged(w.socket)
	hasLeft := s.isDisturbed(now, suspectTime) && socket.PeerClosed(w.socket)
	n := 0
	for ; n < len(u.deliveries) && u.deliveries[n].end <= written-bytes; n++ {
		u.deliveries[n].hasLeft = hasLeft
	}
	s.receipts.add(u.deliveries[:n])
	for n < len(u.deliveries) && (!isOpen || u.deliveries[n].isTooOld(now)) {
		n++
	}
	u.deliveries = slices.Delete(u.deliveries, 0, n)
	return len(u.deliveries) > 0
}

// poll is collectAcknowledged for the goroutine that confirms receipts. It reports whether it has to be called again.
func (w *replyWriter) poll() bool {
	w.collectAcknowledged()
	u := &w.unacknowledged
	u.mu.Lock()
	defer u.mu.Unlock()
	u.isPolled = len(u.deliveries) > 0
	if !u.isPolled {
		u.deliveries = nil
	}
	return u.isPolled
}

// awaitAcknowledgements delays the close of a connection, after which the kernel no longer reports what has arrived.
func (w *replyWriter) awaitAcknowledgements() {
	if !w.collectAcknowledged() || w.queue.broken.Load() {
		return
	}
	if half, ok := w.socket.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite() // it fails if the stream has ended already
	}
	for deadline := time.Now().Add(kv.ConfirmationTime); w.collectAcknowledged() && time.Now().Before(deadline); {
		time.Sleep(receiptInterval)
	}
}
