package tcp

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// [Limits.TotalBytes] is shared by all connections. Senders keep their data in flight below it, so the transport drops
// messages for this reason only if receivers have stopped reading.

const (
	// checksPerTotal is how often the queues are measured while the total limit passes through them.
	checksPerTotal = 16
	// clientStallTime is how long a client may read nothing while the queues are over their limit.
	clientStallTime = time.Second
	// overdraftPause is how long the long frames of clients wait for others before one more may begin. A client that stalls in
	// the middle of a frame therefore only slows the others down.
	overdraftPause = 100 * time.Millisecond

	// idleBytes is the size of the buffers that a client's connection keeps while there are many connections.
	idleBytes = 2 << 10
	// clientBytes is the cost of such a connection, with its two goroutines. TLS adds a buffer for the longest record.
	clientBytes, tlsBytes = 16 << 10, 32 << 10
	// clientUnsentBytes is how much the kernel takes for a client that does not read. It would otherwise take several MiB, which
	// count against the limit of a container. The rest stays in the queues, where the total limit applies.
	clientUnsentBytes = 32 << 10
)

// memory is the state that keeps a transport within [Limits.TotalBytes].
type memory struct {
	unchecked atomic.Int64 // bytes queued since the last check
	accepted  atomic.Int64 // the number of accepted connections
	checking  sync.Mutex

	readTurn chan struct{} // holds a token while a reader waits for memory, so that readers are served in order
	readDone chan struct{} // signals that reader
	reading  atomic.Int64  // the size of the long frames that clients are sending
}

// A heldQueue is a queue that holds unwritten messages.
type heldQueue struct {
	*queue
	bytes  int
	class  class
	client *link // nil if the queue is for a server
}

// heldQueues returns the queues that hold messages, their total size, and the number of other servers.
func (t *Transport) heldQueues() (list []heldQueue, total, servers int) {
	add := func(q *queue, c class, client *link) {
		if bytes := int(q.queued.Load() - q.written.Load() - q.lost.Load()); bytes > 0 {
			list, total = append(list, heldQueue{q, bytes, c, client}), total+bytes
		}
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, p := range t.peers { // any order: the caller sorts them
		for _, l := range p.lanes[small:] {
			add(l.queue, l.class, nil)
		}
	}
	for _, l := range t.connections.links { // any order: likewise
		if l.peer.Node.IsClient() {
			add(l.queue, l.class, l)
		} else if l.queue != nil {
			add(l.queue, l.class, nil)
		}
	}
	return list, total, len(t.peers)
}

// noteQueued is called for each queued message, and enforces the total limit from time to time. The longest queues lose their
// oldest messages first. The small lane keeps enough for heartbeats, and each server keeps its part of the bulk lane.
func (t *Transport) noteQueued(bytes int) {
	m, limit := &t.memory, t.limits.TotalBytes
	if limit == 0 || m.unchecked.Add(int64(bytes)) < int64(limit/checksPerTotal) || !m.checking.TryLock() {
		return
	}
	defer m.checking.Unlock()
	m.unchecked.Store(0)
	list, total, servers := t.heldQueues()
	slices.SortFunc(list, func(a, b heldQueue) int { return cmp.Compare(b.bytes, a.bytes) })
	for _, q := range list {
		stalled := q.stalledFor(time.Now())
		switch {
		case total <= limit:
		case q.client != nil && stalled >= clientStallTime:
			t.warnings.warn("memory "+q.client.peer.Node.String(), "connection closed: the client has stopped reading, and the node has no memory for its replies",
				"peer", describe(q.client.peer), "address", q.client.conn.RemoteAddr().String())
			q.client.reset()
			total -= q.bytes
		case q.client == nil && q.class == bulk:
			total -= q.shed(total-limit, limit/max(servers, 2))
		default:
			total -= q.shed(total-limit, frameBytes)
		}
	}
}

// stalledFor returns for how long the checks have seen no progress of a queue that holds messages.
func (q *queue) stalledFor(now time.Time) time.Duration {
	if written := q.written.Load(); written != q.checkedWritten || q.checkedAt.IsZero() {
		q.checkedWritten, q.checkedAt = written, now
	}
	return now.Sub(q.checkedAt)
}

// shed drops about the given number of bytes of the oldest messages, and returns their size. It stops at the message that
// would leave less than keep.
func (q *queue) shed(bytes, keep int) (shed int) {
	q.mu.Lock()
	b, before, dropped := &q.waiting, q.waiting.bytes(), 0
	for b.count() > 1 && before-b.bytes() < bytes && len(b.buf)-b.ends[b.first] >= keep {
		dropped += q.dropOldest(b.count()-1, before)
	}
	shed = before - b.bytes()
	q.mu.Unlock()
	q.dropped(dropped)
	return shed
}

// noteConnections is called with the transport's mutex when the number of accepted connections has changed.
func (t *Transport) noteConnections() { t.memory.accepted.Store(int64(len(t.connections.links))) }

// keptBytes returns the size of the longest buffer that a connection to a node may keep between messages.
func (t *Transport) keptBytes(node actors.NodeID) int {
	limit, connections := t.limits.ClientBytes, int(t.memory.accepted.Load())
	switch {
	case limit == 0 || connections <= limit/keepBytes:
		return math.MaxInt
	case node.IsClient() && connections > limit/(4*readBytes):
		return idleBytes
	}
	return readBytes
}

// clientConnectionLimit returns the number of accepted connections at which clients are refused. The caller holds the transport's mutex.
func (t *Transport) clientConnectionLimit() int {
	ofPeers := int(classes-small) * len(t.peers)
	limit, bytes := t.limits.Connections-ofPeers, clientBytes
	if t.config.TLS != nil {
		bytes += tlsBytes
	}
	if t.limits.ClientBytes > 0 {
		limit = min(limit, t.limits.ClientBytes/bytes+ofPeers)
	}
	return limit
}

// reserveFrame waits until a client may send a frame that is longer than its read buffer, or the link has closed. It returns
// the bytes to pass to releaseFrame.
func (t *Transport) reserveFrame(l *link, frame int) int {
	m, limit := &t.memory, int64(t.limits.IncomingBytes)
	if limit == 0 || !l.peer.Node.IsClient() || frame <= min(t.keptBytes(l.peer.Node), readBytes) {
		return 0
	}
	select {
	case m.readTurn <- struct{}{}:
	case <-l.done:
		return 0
	}
	defer func() { <-m.readTurn }()
	for overdue := false; !overdue && m.reading.Load() >= limit; {
		select {
		case <-m.readDone:
		case <-time.After(overdraftPause):
			overdue = true
		}
	}
	m.reading.Add(int64(frame))
	return frame
}

func (t *Transport) releaseFrame(bytes int) {
	if bytes == 0 {
		return
	}
	t.memory.reading.Add(-int64(bytes))
	select {
	case t.memory.readDone <- struct{}{}:
	default: // a signal is already pending
	}
}
