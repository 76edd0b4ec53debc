package resp

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors/socket"
)

// A client is slow once the server has waited for it for [Config.MemoryTimeout], and in that time its connection has neither moved
// fastBytes nor returned as much memory as it still holds. Time in which the connection waits for the node or for the cluster
// does not count.
//
// While anybody holds memory, one timer samples what each connection waits for. That costs a command nothing, and a pause of the
// process counts as a single sample. Slow clients are closed only while the pool is short of memory.

// fastBytes is how much a client must send or read within [Config.MemoryTimeout] to count as fast, whatever it holds.
const fastBytes = 8 << 20

// A pace measures how a client keeps up. It is safe for concurrent use.
type pace struct {
	movedBytes    atomic.Int64 // received and sent
	returnedBytes atomic.Int64 // to the pool
	waited        atomic.Int64 // for the client since the marks were set, as a time.Duration

	// These belong to the timer.
	movedMark, returnedMark int64
	closed                  bool
}

// noteReturn is called when the connection has returned some bytes, and still holds others.
func (p *pace) noteReturn(bytes, held int64) {
	p.returnedBytes.Add(bytes)
	if held == 0 {
		p.waited.Store(0)
	}
}

// handicap returns how much later than its beginning a command ranks in the line for memory. So a fast client need not wait
// until many doubtful clients have proven to be slow.
func (p *pace) handicap() time.Duration { return 16 * time.Duration(p.waited.Load()) }

// isSlow reports whether the connection's client is slow.
func (a *account) isSlow() bool {
	return time.Duration(a.pace.waited.Load()) > a.server.config.MemoryTimeout
}

// A memoryWatch is the state of the timer.
type memoryWatch struct {
	running  atomic.Bool
	grants   uint64        // see [pool.grantCount]
	servedAt time.Duration // the server's uptime when that count last changed
}

// sampleInterval returns the period of the timer.
func (s *Server) sampleInterval() time.Duration {
	return max(s.config.MemoryTimeout/8, time.Millisecond)
}

// watchMemory starts the timer unless it is running. It does not block.
func (s *Server) watchMemory() {
	if running := &s.memory.watch.running; !running.Load() && !running.Swap(true) {
		time.AfterFunc(s.sampleInterval(), s.checkMemory)
	}
}

// A holder is a connection with the lacking memory that closing it would return.
type holder struct {
	conn  *conn
	bytes int64
}

// checkMemory samples all connections, and ends a shortage as far as slow clients cause it.
func (s *Server) checkMemory() {
	p := &s.memory.pool
	shortage := p.shortage()
	lacksOnlyPending := shortage <= p.free()
	var slow []holder
	for _, c := range s.allClients() {
		held := c.samplePace()
		if lacksOnlyPending {
			held[final] = 0
		}
		if held.sum() > 0 && c.account.isSlow() && !c.account.pace.closed {
			slow = append(slow, holder{c, held.sum()})
		}
	}
	if shortage > 0 {
		s.closeSlow(slow, max(shortage, p.size/8))
		s.refuseStuckClaims()
	}
	s.memory.watch.running.Store(false)
	if p.heldBytes() > 0 || p.waiters.Load() > 0 {
		s.watchMemory()
	}
}

// samplePace updates the connection's pace, and returns the memory that it holds, including its pushes.
func (c *conn) samplePace() amounts {
	p, held := &c.account.pace, c.account.holds()
	held[final] += int64(c.queue.pushes.unsentBytes())
	moved, returned := p.movedBytes.Load(), p.returnedBytes.Load()
	switch {
	case returned-p.returnedMark >= held.sum() || moved-p.movedMark >= int64(c.server.sizes.fastBytes):
		p.movedMark, p.returnedMark = moved, returned
		p.waited.Store(0)
	case c.waitsForClient():
		p.waited.Add(int64(c.server.sampleInterval()))
	}
	return held
}

// waitsForClient reports whether only the client can make the connection's memory return now.
func (c *conn) waitsForClient() bool {
	if c.replies.backlog.overflowed.Load() {
		return true // it lingers until the client has read the error
	}
	if c.replies.blockedAt.Load() != 0 {
		b := &c.replies.backlog
		takesPipeline := b.active.Load() && !b.full.Load() && !c.account.isWaiting() && socket.MayHaveInput(c.socket)
		return !takesPipeline // a client need not read while it sends
	}
	if c.parkedCall() != nil {
		return true // the memory holds the commands behind it
	}
	return c.awaitsRest.Load() && c.queue.empty() && !socket.HasInput(c.socket)
}

// closeSlow closes the slow clients that hold the most, until they have returned some bytes. It spares the last of them if they
// hold too little to keep anybody waiting.
func (s *Server) closeSlow(slow []holder, wanted int64) {
	slices.SortFunc(slow, func(a, b holder) int { return cmp.Or(cmp.Compare(b.bytes, a.bytes), cmp.Compare(a.conn.id, b.conn.id)) })
	var total, returned int64
	for _, h := range slow {
		total += h.bytes
	}
	var closed []*conn
	for _, h := range slow {
		matters := returned < wanted && total-returned > s.memory.pool.laneBytes/2
		if matters || h.conn.account.isFinisher() {
			closed, returned = append(closed, h.conn), returned+h.bytes
		}
	}
	if len(closed) == 0 {
		return
	}
	s.stalledClients.Add(uint64(len(closed)))
	s.config.Log.Warn("closing Redis connections whose clients read or send too slowly, because others need their memory",
		"connections", len(closed), "bytes", returned, "client", closed[0].socket.RemoteAddr())
	for _, c := range closed {
		c.account.pace.closed = true
		socket.DiscardOnClose(c.socket)
		c.queue.abandon()
		go c.abort() // closing a socket with TLS can block
	}
}

// refuseStuckClaims refuses the claims during which the pool has served nobody for [Config.WriteTimeout]. That happens if the
// cluster does not answer, or if several large commands each need a large reply.
func (s *Server) refuseStuckClaims() {
	p, w, now := &s.memory.pool, &s.memory.watch, s.uptime()
	if grants := p.grantCount(); grants != w.grants {
		w.grants, w.servedAt = grants, now
	}
	var before time.Duration
	if limit := now - max(s.config.WriteTimeout, 2*s.config.MemoryTimeout); w.servedAt <= limit {
		before = limit
	}
	p.refuse(before)
}
