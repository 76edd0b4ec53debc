package resp

import (
	"iter"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/actors/socket"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// With [store.Redelivery], a popped element returns to its list unless this server confirms its receipt. This file follows a receipt
// with its reply until the client's host has acknowledged that reply. receipts.go then confirms it. Dropping a receipt is always
// safe, because the element is only delivered again.

// A delivery is the receipt for one pop, or for consecutive pops of one connection.
type delivery struct {
	store.Receipt
	conn      *conn
	submitted time.Duration // the server's uptime when the first pop was submitted
	since     time.Duration // when its result arrived
	written   time.Duration // and when the reply was written
	end       int64         // how many bytes the connection had written then
	hasLeft   bool          // the client had closed the connection when the acknowledgement was noticed, after a disturbance
	evidence  store.Evidence
}

// deliveriesBytes estimates the memory of some deliveries.
func deliveriesBytes(list []delivery) (bytes int64) {
	const overhead = 320 // with the copy in [unacknowledged.unwritten]
	for i := range list {
		bytes += overhead + 2*int64(len(list[i].Key))
	}
	return bytes
}

// unacknowledged holds the deliveries of a connection.
type unacknowledged struct {
	mu         sync.Mutex
	unwritten  map[popID]delivery // their replies may wait behind other replies
	deliveries []delivery         // those that were written, in order
	isPolled   bool               // the connection is in [receipts.polled]
	hasEnded   bool

	acknowledgedBytes int64
	movedAt           time.Duration // the server's uptime when that count last rose
	lateness
}

// A popID is the first element of a receipt.
type popID struct {
	key    string
	number uint64
}

// all yields the deliveries in no particular order.
func (u *unacknowledged) all() iter.Seq[delivery] {
	return func(yield func(delivery) bool) {
		for _, d := range u.unwritten {
			if !yield(d) {
				return
			}
		}
		slices.Values(u.deliveries)(yield)
	}
}

// asksForReceipt reports whether a command gets [store.Op.Redeliver]. Only the store knows whether the setting covers it.
func (r *request) asksForReceipt() bool {
	c := r.conn
	if !r.spec.Is(redis.ListPop) || c.tx != nil || c.options.noReplies || c.options.skipReplies > 0 {
		return false
	}
	level := &c.server.receipts.level
	if level.Load() < store.FidelityLevel {
		level.Store(c.server.config.Store.Map().Level)
	}
	return level.Load() >= store.RedeliveryLevel
}

// notePopped is called by the store when a call of the request has ended, and does not block.
func (r *request) notePopped(call *router.Call) {
	if len(call.Ops) == 0 || !call.Ops[0].Redeliver || r.noReply || call.Err != nil {
		return
	}
	for i := range call.Results {
		if receipt, found := call.Results[i].Receipt(&call.Ops[0]); found {
			r.conn.replies.addUnwritten(delivery{Receipt: receipt, conn: r.conn, submitted: r.timing.submitted})
		}
	}
}

func (w *replyWriter) addUnwritten(d delivery) {
	u := &w.unacknowledged
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.hasEnded {
		return
	}
	if u.unwritten == nil {
		u.unwritten = map[popID]delivery{}
	}
	d.since = w.server.uptime()
	u.unwritten[popID{d.Key, d.First}] = d
	if !u.isPolled {
		u.isPolled = true
		w.server.pollLater(w)
	}
}

// merge is called when a receipt has been extended by a part, so that a backlog takes only the memory that it has reserved.
func (u *unacknowledged) merge(whole, part store.Receipt) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.unwritten, popID{part.Key, part.First})
	id := popID{whole.Key, whole.First}
	if d, found := u.unwritten[id]; found {
		d.Receipt = whole
		u.unwritten[id] = d
	}
}

// appendDeliveries appends the receipts of a request whose reply is about to be encoded.
func (r *request) appendDeliveries(list []delivery) []delivery {
	if len(r.call.Ops) == 0 || !r.call.Ops[0].Redeliver || r.noReply || r.err() != nil {
		return list
	}
	results := r.calls[0].Results // a blocking command has one for each of its copies
	for i := range results {
		receipt, found := results[i].Receipt(&r.call.Ops[0])
		switch {
		case !found:
		case len(list) > 0 && list[len(list)-1].Extend(receipt):
			r.conn.replies.unacknowledged.merge(list[len(list)-1].Receipt, receipt)
		default:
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
	u, now, end := &w.unacknowledged, w.server.uptime(), socket.ProgressOf(w.socket).Written
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, d := range list {
		id := popID{d.Key, d.First}
		d.since, d.written, d.end = u.unwritten[id].since, now, end
		delete(u.unwritten, id)
		u.deliveries = append(u.deliveries, d)
	}
}

// collectAcknowledged passes on the deliveries that the client's host has acknowledged. It reports whether the host may still
// acknowledge others that were written.
func (w *replyWriter) collectAcknowledged() (waiting bool) {
	u, s := &w.unacknowledged, w.server
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.isPolled {
		return false
	}
	progress, now := socket.ProgressOf(w.socket), s.uptime()
	if progress.Acknowledged > u.acknowledgedBytes {
		u.acknowledgedBytes, u.movedAt = progress.Acknowledged, now
	}
	hasLeft := s.isDisturbed(now, suspectTime) && socket.PeerClosed(w.socket)
	hasAll := progress.Acknowledged == progress.Written // some sandboxes report only the difference
	n := 0
	for ; n < len(u.deliveries) && (hasAll || u.deliveries[n].end <= progress.Acknowledged); n++ {
		u.deliveries[n].hasLeft = hasLeft
	}
	s.receipts.add(u.deliveries[:n])
	for n < len(u.deliveries) && u.deliveries[n].isTooOld(now) {
		n++
	}
	u.deliveries = slices.Delete(u.deliveries, 0, n)
	return progress.IsOpen && len(u.deliveries) > 0
}

// poll is collectAcknowledged for the goroutine that confirms receipts. It reports whether it has to be called again.
func (w *replyWriter) poll() bool {
	u := &w.unacknowledged
	if u.skipsPoll(w.server.uptime()) {
		return true
	}
	w.collectAcknowledged()
	u.mu.Lock()
	defer u.mu.Unlock()
	w.reviewLate()
	u.isPolled = len(u.deliveries)+len(u.unwritten) > 0
	if !u.isPolled {
		u.deliveries, u.unwritten = nil, nil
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
	w.awaitProgress(store.ConfirmationTime)
}

// delayCloseNotify holds back the last record of TLS. A client that closes without reading that record sends a reset instead of
// its delayed acknowledgement. A drain cannot wait, because the end of the stream has to arrive with the last reply.
func (w *replyWriter) delayCloseNotify() {
	_, isEncrypted := w.socket.(interface{ NetConn() net.Conn })
	if isEncrypted && w.drain.is(notDraining) && !w.shuttingDown.Load() && !w.queue.broken.Load() {
		w.awaitProgress(promptResetTime)
	}
}

// awaitProgress waits until all written deliveries are acknowledged, or until no byte has moved for some time.
func (w *replyWriter) awaitProgress(patience time.Duration) {
	u, began := &w.unacknowledged, w.server.uptime()
	for w.collectAcknowledged() {
		u.mu.Lock()
		idle := w.server.uptime() - max(began, u.movedAt)
		u.mu.Unlock()
		if idle >= patience {
			return
		}
		time.Sleep(receiptInterval)
	}
}
