package resp

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	nodebudget "github.com/understudy-kv/understudy/kv/internal/budget"
)

// Everything that clients make a server hold comes from the clients' share of the node's memory budget.
// docs/internals/request-path.md explains the division.
//
// A command takes its memory in the order of the pools, and no pool is held by a connection that waits for an earlier one.
// So memory always returns, unless a client stalls. Such a client is closed when others need its memory.

// A pool is a part of the share.
type pool uint8

const (
	incomingPool pool = iota // commands that are being received, and queued transactions
	inFlightPool             // commands until their replies are written, and short replies: see queue
	largeTurn                // not memory, but the right to receive a command that exceeds incomingPool
	replyPool                // long replies: see room.go
	commonPool               // large commands and replies, unread replies and pushes, and what connections keep
	pools
)

// amounts holds an amount of each pool.
type amounts [pools]int64

func (h *amounts) add(other *amounts) {
	for p, bytes := range other {
		h[p] += bytes
	}
}

// What a connection keeps, in bytes.
const (
	connectionBytes = 5 << 10  // its state and a small stack
	tlsBytes        = 32 << 10 // TLS keeps a buffer for the longest record that it has received
	blockedBytes    = 3 << 10  // a blocked command, without its arguments
	nameBytes       = 256      // the overhead of a subscription, a tracked prefix or a key of a blocked command
	watchedKeyBytes = 512      // the overhead of a watched key, with the operation that checks it
	// modestBytes is how much a connection may keep while others have taken half of what all may keep.
	modestBytes = connectionBytes + tlsBytes + 16<<10
)

// memory is the state of the share.
type memory struct {
	nodebudget.Clients
	limitNote string // for a command beyond a fixed limit, if the budget allows even less
	pools     [pools]budget
	allowance atomic.Int64 // see [Server.adaptAllowance]
	crowded   atomic.Bool  // so many connections are open that they give up their goroutines and buffers when they wait

	// These count parts of the pools that have limits of their own.
	keptBytes   atomic.Int64
	unreadBytes atomic.Int64 // the total of all backlogs
	resultBytes atomic.Int64 // the total of all throttles
	pushBytes   atomic.Int64 // the total of all push queues

	watched     [pools]atomic.Bool  // see [Server.watchClaims]
	reclaimedAt [pools]atomic.Int64 // the server's uptime
	reports     budget              // see [conn.reportTurns]
	scans       budget
}

func (m *memory) init(c *Config) {
	m.Clients = nodebudget.DivideClients(c.MemoryBudget)
	m.Replies, m.Own = c.Scale.Bytes(m.Replies), c.Scale.Bytes(m.Own)
	if m.Command < MaxBulkBytes {
		m.limitNote = fmt.Sprintf(". This node's --memory-budget allows only %d MiB for one command", m.Command>>20)
	}
	commands := int64(c.MaxTotalInFlightBytes)
	sizes := amounts{incomingPool: commands, inFlightPool: commands, largeTurn: 1, replyPool: int64(m.Replies), commonPool: int64(m.Common)}
	for p, size := range sizes {
		m.pools[p].init(size)
	}
	turns := int64(max(m.Common>>23, 2))
	m.reports.init(turns)
	m.scans.init(turns)
}

// used returns the bytes that are taken from all pools.
func (m *memory) used() (bytes int64) {
	for p := range pools {
		if p != largeTurn {
			bytes += m.pools[p].used()
		}
	}
	return bytes
}

// leavesRoomFor reports whether commonPool could give some bytes, beside what connections keep.
func (m *memory) leavesRoomFor(bytes int64) bool { return bytes <= int64(m.Common)-m.keptBytes.Load() }

// isExhausted reports whether the overdraft has reached its limit.
func (m *memory) isExhausted() bool { return m.isOverdrawn(int64(m.Common / 4)) }

// isOverdrawn reports whether replies and pushes, which cannot wait, have taken more than commonPool has.
func (m *memory) isOverdrawn(tolerance int64) bool {
	common := &m.pools[commonPool]
	return common.free.Load()+max(m.keptBytes.Load()-common.size, 0) < -tolerance
}

// adaptAllowance is called when the number of connections has changed. Without asking, a connection may use its allowance
// once for input, once for commands in flight and once for output. The caller holds the server's lock.
func (s *Server) adaptAllowance() {
	m, z := &s.memory, &s.sizes
	bytes := m.Own / (3 * max(len(s.conns), 1))
	crowded := bytes < z.ownBytes/8
	if crowded {
		bytes = z.leastOwnBytes
	}
	m.allowance.Store(int64(min(bytes, z.ownBytes)))
	m.crowded.Store(crowded)
}

// ownBytes returns the allowance of each connection.
func (s *Server) ownBytes() int { return int(s.memory.allowance.Load()) }

// An account records what one connection holds of the pools, except for the inFlightPool of its queue. It is safe for
// concurrent use.
type account struct {
	conn *conn

	mu        sync.Mutex
	held      amounts
	keptBytes atomic.Int64 // the part of commonPool that lasts longer than a command
	closed    bool
}

func (a *account) pool(p pool) *budget { return &a.conn.server.memory.pools[p] }

// record notes bytes that were taken from a pool. If the connection has ended, it returns them and reports false.
func (a *account) record(p pool, bytes int64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		a.pool(p).release(bytes)
		return false
	}
	a.held[p] += bytes
	return true
}

// try takes bytes if nobody waits for the pool and at least leave bytes remain.
func (a *account) try(p pool, bytes, leave int64) bool {
	b := a.pool(p)
	return !b.contended() && b.try(bytes, leave) && a.record(p, bytes)
}

// overdraw takes bytes of commonPool for something that already exists.
func (a *account) overdraw(bytes int64) bool {
	a.conn.server.overdraw(bytes)
	return a.record(commonPool, bytes)
}

// release returns bytes to a pool.
func (a *account) release(p pool, bytes int64) {
	if bytes == 0 {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.closed {
		a.held[p] -= bytes
		a.pool(p).release(bytes)
	}
}

// releaseAll returns a holding, and clears it.
func (a *account) releaseAll(h *amounts) {
	for p := range pools {
		a.release(p, h[p])
	}
	*h = amounts{}
}

// keep takes memory for something that may last as long as the connection, and reports whether there was room. It never
// waits, because such memory may never return.
func (a *account) keep(bytes int) bool {
	m, n := &a.conn.server.memory, int64(bytes)
	limit := int64(m.Kept)
	if a.keptBytes.Load()+n > modestBytes {
		limit /= 2
	}
	if m.keptBytes.Add(n) > limit && n > 0 {
		m.keptBytes.Add(-n)
		return false
	}
	a.keptBytes.Add(n)
	return a.overdraw(n)
}

// forget undoes keep. Only the connection's reader calls the two.
func (a *account) forget(bytes int) {
	if bytes > 0 {
		a.keptBytes.Add(-int64(bytes))
		a.conn.server.memory.keptBytes.Add(-int64(bytes))
		a.release(commonPool, int64(bytes))
	}
}

// close returns everything.
func (a *account) close() {
	a.forget(int(a.keptBytes.Load()))
	a.mu.Lock()
	defer a.mu.Unlock()
	for p := range pools {
		a.pool(p).release(a.held[p])
	}
	a.held, a.closed = amounts{}, true
}

// holds returns how much of a pool would return soon if the connection were closed, apart from what it keeps.
func (c *conn) holds(p pool) int64 {
	if p == inFlightPool {
		c.queue.mu.Lock()
		defer c.queue.mu.Unlock()
		return int64(c.queue.sharedBytes - c.queue.awaitedBytes)
	}
	c.account.mu.Lock()
	bytes := c.account.held[p]
	c.account.mu.Unlock()
	if p != commonPool {
		return bytes
	}
	c.queue.pushes.mu.Lock()
	defer c.queue.pushes.mu.Unlock()
	return bytes + int64(c.queue.pushes.unsent) - modestBytes
}

// overdraw takes bytes of commonPool whether or not they are free. It does not block.
func (s *Server) overdraw(bytes int64) {
	s.memory.pools[commonPool].overdraw(bytes)
	if s.memory.isOverdrawn(0) && s.isReclaimDue(commonPool) {
		go s.closeStalled(commonPool)
	}
}

// reclaimInterval is how long a connection waits for memory before it looks for stalled clients.
func (s *Server) reclaimInterval() time.Duration {
	return max(s.config.MemoryTimeout/2, time.Millisecond)
}

// reclaim closes stalled clients if that has not been tried just now.
func (s *Server) reclaim(p pool) {
	if s.isReclaimDue(p) {
		s.closeStalled(p)
	}
}

func (s *Server) isReclaimDue(p pool) bool {
	at := &s.memory.reclaimedAt[p]
	last, now := at.Load(), s.uptime()
	return now-time.Duration(last) >= s.reclaimInterval()/4 && at.CompareAndSwap(last, int64(now))
}

// closeStalled ends the shortage of a pool as far as stalled clients cause it. It closes those that hold the most first.
func (s *Server) closeStalled(p pool) {
	type offender struct {
		conn  *conn
		bytes int64
	}
	var offenders []offender
	since := time.Now().Add(-s.config.MemoryTimeout)
	for _, c := range s.findClients(func(c *conn) bool { return c.hasStalledSince(since) }) {
		if bytes := c.holds(p); bytes > 0 {
			offenders = append(offenders, offender{c, bytes})
		}
	}
	slices.SortStableFunc(offenders, func(a, b offender) int { return cmp.Compare(b.bytes, a.bytes) })
	shortage, closed := s.memory.pools[p].shortage(), 0
	for ; shortage > 0 && closed < len(offenders); closed++ {
		offenders[closed].conn.queue.abandon()
		go offenders[closed].conn.abort() // closing a socket with TLS can block
		shortage -= offenders[closed].bytes
	}
	if closed > 0 {
		s.stalledClients.Add(uint64(closed))
		s.config.Log.Warn("closing Redis connections whose clients have stopped reading or sending, because others need their memory",
			"connections", closed, "client", offenders[0].conn.socket.RemoteAddr())
	}
}

// hasStalledSince reports whether the server has been waiting for the client since a moment, either to read its replies or to
// send the rest of a command or transaction. A client that is sending a pipeline need not read yet.
func (c *conn) hasStalledSince(moment time.Time) bool {
	limit, receivedAt := moment.UnixNano(), c.progressAt.Load()
	if blockedAt := c.replies.blockedAt.Load(); blockedAt != 0 {
		return blockedAt <= limit && (receivedAt <= limit || !c.replies.backlog.active.Load())
	}
	return c.awaitsRest.Load() && receivedAt <= limit
}
