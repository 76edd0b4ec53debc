package resp

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/server/resp/internal/parser"
)

// A push is output that answers no command. Its bytes may be shared with the pushes of other connections, and never
// change.
type push struct {
	kind    pushKind
	encoded []byte
	message pubsub.Message
	keys    [][]byte       // nil stands for all keys
	after   uint64         // the number of the last request whose reply comes first
	payload *sharedPayload // nil unless the message is long
}

// A sharedPayload counts the pushes that refer to one long message, whose memory is then taken only once.
type sharedPayload struct {
	first  *byte
	bytes  int
	pushes atomic.Int32
}

// sharePayload returns the same value for all subscribers of a long message, to whom the hub delivers it in a row. It returns
// nil for a short message.
func (s *Server) sharePayload(message []byte) *sharedPayload {
	if len(message) < pushOverhead {
		return nil
	}
	p := s.lastPayload.Load()
	if p == nil || p.first != &message[0] || p.bytes != len(message) {
		p = &sharedPayload{first: &message[0], bytes: len(message)}
		s.lastPayload.Store(p)
	}
	return p
}

// chargePush takes the memory of a push, or returns it if count is -1.
func (s *Server) chargePush(size int, payload *sharedPayload, count int32) {
	if payload != nil {
		size -= payload.bytes
		if n := payload.pushes.Add(count); n == max(count, 0) { // this is the first push or the last
			size += payload.bytes
		}
		if payload.pushes.Load() == 0 {
			s.lastPayload.CompareAndSwap(payload, nil)
		}
	}
	s.memory.pool.pushBytes.Add(int64(size) * int64(count))
	if count > 0 {
		s.watchClients()
	} else {
		s.memory.pool.reconsider()
	}
}

// A pushCharge is what chargePush needs to return the memory of a push.
type pushCharge struct {
	size    int
	payload *sharedPayload
}

type pushKind uint8

const (
	monitorPush      pushKind = iota // encoded
	subscribedPush                   // encoded confirmations, after which the connection has subscriptions
	unsubscribedPush                 // encoded confirmations, after which it has none
	messagePush
	invalidationPush
	brokenRedirectPush // encoded, for RESP3 only
)

// The limits of a pushQueue.
const (
	// maxPushBytes is how much may wait for one client. A longer push is accepted if nothing else waits.
	maxPushBytes = 32 << 20
	// ownPushBytes is how much may wait for one client while all of them together exceed [Config.MaxTotalUnreadBytes].
	// The client has [Config.MemoryTimeout] to catch up.
	ownPushBytes = 1 << 20
	// pushOverhead is the memory overhead of a push.
	pushOverhead = 144
)

func (p *push) size() int {
	size := pushOverhead + len(p.encoded) + len(p.message.Pattern) + len(p.message.Channel) + len(p.message.Payload)
	for _, key := range p.keys {
		size += parser.SliceBytes + len(key)
	}
	return size
}

// beginPush writes the header and the first element of a push that has the given number of further elements.
func beginPush(w *reply.Writer, name string, more int) {
	if w.RESP3 {
		w.Header('>', int64(1+more))
	} else {
		w.Array(1 + more)
	}
	w.Text(name)
}

// A pushQueue holds the pushes of one connection until its writer sends them. Adding a push never waits for the client.
//
// The reader numbers its requests, and a push is sent after the replies to all requests that had a number when it was
// added. A tracked read gets its number before its keys are registered, so an invalidation cannot overtake the value
// that it invalidates. A blocking command gets no number, so pushes overtake it unless its pop is running.
type pushQueue struct {
	numbered atomic.Uint64 // the number of the newest request
	first    atomic.Uint64 // one more than the field after of the oldest push, or zero if none waits
	held     atomic.Bool   // the pushes wait for the pop of a blocking command, which may have caused them

	// These fields belong to the goroutine that encodes.
	answered   uint64       // the number of the last request whose reply is encoded
	resp3      bool         // the protocol of that reply
	subscribed bool         // the last confirmation that is encoded left a subscription
	encoded    []pushCharge // the pushes that are being written

	mu       sync.Mutex
	waiting  []push
	next     int       // in waiting, the first push that is not encoded
	unsent   int       // size of the pushes that wait or are being written
	kept     int       // size of the pushes that may still be in the backlog
	strained time.Time // when it began to exceed ownPushBytes, or zero
	closed   bool      // further pushes are dropped
}

// numberRequest makes all later pushes wait for the reply to r.
func (q *pushQueue) numberRequest(r *request) {
	if r.number == 0 {
		r.number = q.numbered.Add(1)
	}
}

// orderPushes is called when a command has run or was queued or refused, before its calls are submitted.
func (c *conn) orderPushes(r *request) {
	r.resp3After = c.options.resp3
	if r.blocked == nil {
		c.queue.pushes.numberRequest(r)
	}
	if r.tx != nil || (len(r.calls) > 0 && !r.spec.Is(redis.ReadOnly)) {
		c.lastWrite = r.spec
	}
	if mode := c.tracking.mode.Load(); mode != nil && r.spec != nil {
		c.trackCommand(r, mode)
	}
}

// checkMode returns the error if a subscriber or a monitor may not send a command.
func (c *conn) checkMode(spec *command) string {
	switch {
	case c.inSubscriberMode() && !slices.Contains(subscriberCommands, spec.Name):
		return "ERR Can't execute '" + spec.Name +
			"': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
	case c.monitoring.Load() && spec.usesStore():
		return "ERR Replica can't interact with the keyspace"
	}
	return ""
}

// resetPushes ends all subscriptions, tracking and monitoring. No push follows the next reply.
func (c *conn) resetPushes() {
	c.stopMonitoring()
	c.stopTracking()
	c.unsubscribeSilently()
}

// endPushes is called when no more commands are read. The pushes that wait are still sent.
func (c *conn) endPushes() {
	c.queue.pushes.close()
	c.stopMonitoring()
	if c.hub != nil {
		c.hub.Close()
	}
	c.setTrackingMode(nil)
	c.setSubscribed(false)
}

// push sends p to the client, or closes the connection if the client is too far behind. It reports whether p was
// accepted. Any goroutine may call it.
func (c *conn) push(p push) bool {
	q, s, size := &c.queue.pushes, c.server, p.size()
	q.mu.Lock()
	if q.closed || (p.kind == monitorPush && !c.monitoring.Load()) { // it may have sent RESET just now
		q.mu.Unlock()
		return false
	}
	if c.isTooFarBehind(size) {
		behind := q.unsent + q.kept
		q.closed = true
		q.mu.Unlock()
		c.disconnect(unreadMessages, "bytes", behind)
		return false
	}
	p.after = q.numbered.Load()
	q.waiting, q.unsent = append(q.waiting, p), q.unsent+size
	s.chargePush(size, p.payload, 1)
	oldest := len(q.waiting)-q.next == 1
	if oldest {
		q.first.Store(p.after + 1)
	}
	q.mu.Unlock()
	if oldest {
		c.queue.wakeWriter()
	}
	return true
}

// isTooFarBehind reports whether a push of the given size would exceed a limit. The caller holds the queue's lock.
func (c *conn) isTooFarBehind(size int) bool {
	q, s := &c.queue.pushes, c.server
	if q.kept > 0 {
		q.kept = min(q.kept, c.replies.backlog.size())
	}
	behind := q.unsent + q.kept
	switch {
	case behind > 0 && behind+size > maxPushBytes:
		return true
	case s.memory.pool.free() < 0 && c.isToBlameForOverdraft(behind):
		return true
	case behind <= s.config.Scale.Bytes(ownPushBytes) || s.memory.pool.pushBytes.Load() <= int64(s.config.MaxTotalUnreadBytes):
		q.strained = time.Time{}
		return false
	case q.strained.IsZero():
		q.strained = time.Now()
	}
	if !c.account.isSlow() {
		c.account.pace.lacksMemory.Store(true)
	}
	return time.Since(q.strained) > s.config.MemoryTimeout
}

// isToBlameForOverdraft reports whether a client that is behind by some bytes has to go, because pushes cannot wait for memory.
// Slow clients go first, and then other clients that do not read. Those that merely have much to read go only if that does not help.
func (c *conn) isToBlameForOverdraft(behind int) bool {
	s := c.server
	if behind <= s.ownBytes() || s.memory.pool.pushBytes.Load() < s.memory.pool.size/10 {
		return false
	}
	slowClientsSuffice := !c.account.isSlow() && s.memory.watch.slowBytes.Load() >= -s.memory.pool.free()
	return (c.replies.isBlockedFor(stuckTime) && !slowClientsSuffice) || s.memory.pool.isExhausted()
}

// unsentBytes returns the size of the pushes that wait or are being written.
func (q *pushQueue) unsentBytes() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.unsent
}

// close drops all further pushes, and reports whether they were accepted until now.
func (q *pushQueue) close() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	wasOpen := !q.closed
	q.closed = true
	return wasOpen
}

// due reports whether a push must be encoded before the next reply.
func (q *pushQueue) due() bool {
	first := q.first.Load()
	return first != 0 && first-1 <= q.answered && !q.held.Load()
}

// encodeDue writes the oldest push, which is due, and returns its size. An empty queue keeps at most keptBytes.
func (q *pushQueue) encodeDue(w *reply.Writer, keptBytes int) int {
	q.mu.Lock()
	p := q.waiting[q.next]
	q.encoded = append(q.encoded, pushCharge{p.size(), p.payload})
	if q.next++; 2*q.next >= len(q.waiting) {
		rest := copy(q.waiting, q.waiting[q.next:])
		clear(q.waiting[rest:])
		q.waiting, q.next = q.waiting[:rest], 0
		if rest == 0 && cap(q.waiting)*pushOverhead > keptBytes {
			q.waiting = nil
		}
	}
	if len(q.waiting) == 0 {
		q.first.Store(0)
	} else {
		q.first.Store(q.waiting[q.next].after + 1)
	}
	q.mu.Unlock()
	w.RESP3 = q.resp3
	switch p.kind {
	case messagePush:
		encodeMessage(w, &p.message)
	case invalidationPush:
		if q.resp3 || q.subscribed { // other clients would mistake it for a reply
			encodeInvalidation(w, p.keys)
		}
	case subscribedPush, unsubscribedPush:
		q.subscribed = p.kind == subscribedPush
		fallthrough
	default:
		if q.resp3 || p.kind != brokenRedirectPush {
			w.Raw(p.encoded)
		}
	}
	return p.size()
}

// releasePushes is called for pushes that were written or moved to the backlog, where they still count as unsent.
func (w *replyWriter) releasePushes(size int) {
	if size == 0 {
		return
	}
	q := &w.queue.pushes
	q.mu.Lock()
	defer q.mu.Unlock()
	q.unsent -= size
	w.account.pace.returnedBytes.Add(int64(size))
	if w.backlog.active.Load() {
		q.kept += size
	}
	q.releaseEncoded(w.server)
}

// releaseStuckPushes is called when a write has ended during which another goroutine has begun to encode.
func (w *replyWriter) releaseStuckPushes(size int, charges []pushCharge) {
	q := &w.queue.pushes
	q.mu.Lock()
	defer q.mu.Unlock()
	q.unsent -= size
	w.account.pace.returnedBytes.Add(int64(size))
	for _, p := range charges {
		w.server.chargePush(p.size, p.payload, -1)
	}
}

// releaseEncoded returns the memory of the pushes that were encoded. The caller holds the lock.
func (q *pushQueue) releaseEncoded(s *Server) {
	for _, p := range q.encoded {
		s.chargePush(p.size, p.payload, -1)
	}
	clear(q.encoded)
	q.encoded = q.encoded[:0]
	if s.memory.crowded.Load() {
		q.encoded = nil
	}
}

// discardPushes is called when the connection's writer has ended.
func (c *conn) discardPushes() {
	q := &c.queue.pushes
	q.mu.Lock()
	defer q.mu.Unlock()
	q.releaseEncoded(c.server)
	for _, p := range q.waiting[q.next:] {
		c.server.chargePush(p.size(), p.payload, -1)
	}
	q.waiting, q.next, q.unsent, q.closed = nil, 0, 0, true
}

// PushStats describes the connections that receive pushes.
type PushStats struct {
	Subscribers, Tracking, Monitors int    // connections now
	UnsentBytes                     int    // the memory of all waiting pushes
	ClosedSlow                      uint64 // connections that were closed because they did not read their pushes
	ClosedGap                       uint64 // connections that were closed because the node may have missed a message
}

func (s *Server) pushStats() PushStats {
	return PushStats{
		Subscribers: int(s.subscribers.Load()), Tracking: int(s.trackers.Load()), Monitors: len(s.monitors.all()),
		UnsentBytes: int(s.memory.pool.pushBytes.Load()), ClosedSlow: s.closes[unreadMessages].Load(), ClosedGap: s.lostClients.Load(),
	}
}
