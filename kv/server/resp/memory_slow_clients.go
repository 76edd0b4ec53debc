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
// While anybody holds memory or a write is blocked, one timer samples what each connection waits for. That costs a command nothing,
// and a pause of the process counts as a single sample. Slow clients are closed only while other clients lack memory.

// fastBytes is how much a client must send or read within [Config.MemoryTimeout] to count as fast, whatever it holds.
const fastBytes = 8 << 20

// A pace measures how a client keeps up. It is safe for concurrent use.
type pace struct {
	movedBytes    atomic.Int64 // received and sent
	returnedBytes atomic.Int64 // to the pool
	waited        atomic.Int64 // for the client since the marks were set, as a time.Duration
	// lacksMemory says that, since the last sample, the connection has needed memory for which it cannot wait with a claim. Unless
	// slow clients free memory, it is closed within [Config.MemoryTimeout].
	lacksMemory atomic.Bool

	// These belong to the timer.
	movedMark, returnedMark int64
	samples                 int // see [conn.closeIfDead]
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
	running   atomic.Bool
	wanted    atomic.Bool   // watchClients was called since the last sample began
	slowBytes atomic.Int64  // what slow clients held in that sample
	grants    uint64        // see [pool.grantCount]
	servedAt  time.Duration // the server's uptime when that count last changed
}

// sampleInterval returns the period of the timer.
func (s *Server) sampleInterval() time.Duration {
	return max(s.config.MemoryTimeout/8, time.Millisecond)
}

// watchClients makes the timer take another sample. It does not block.
func (s *Server) watchClients() {
	w := &s.memory.watch
	if !w.wanted.Load() {
		w.wanted.Store(true)
	}
	if !w.running.Load() && !w.running.Swap(true) {
		time.AfterFunc(s.sampleInterval(), s.checkClients)
	}
}

// A holder is a slow connection with the lacking memory that closing it would return.
type holder struct {
	conn         *conn
	bytes        int64
	pendingBytes int64 // a part of bytes
}

func heldBy(holders []holder) (bytes int64) {
	for _, h := range holders {
		bytes += h.bytes
	}
	return bytes
}

// checkClients samples all connections, ends a shortage as far as slow clients cause it, and closes the connections of dead clients.
func (s *Server) checkClients() {
	p, w := &s.memory.pool, &s.memory.watch
	w.wanted.Store(false)
	shortage := p.shortage()
	lacksOnlyPending := shortage <= p.free()
	var slow []holder
	anyLacks, anyBlocked := false, false
	for _, c := range s.allClients() {
		held, lacks := c.samplePace(), c.account.pace.lacksMemory.Swap(false)
		isSlow, isBlocked := c.account.isSlow(), c.replies.blockedAt.Load() != 0
		if isSlow || isBlocked {
			c.closeIfDead()
		}
		isSpared := lacks && shortage == 0 // it is not closed for its own sake
		if held.sum() > 0 && isSlow && !isSpared && !c.replies.disconnected.Load() {
			slow = append(slow, holder{c, held.sum(), held[pending]})
		}
		anyLacks, anyBlocked = anyLacks || lacks, anyBlocked || isBlocked
	}
	w.slowBytes.Store(heldBy(slow))
	if shortage > 0 || anyLacks {
		if lacksOnlyPending && !anyLacks {
			slow = p.pendingHolders(slow)
		}
		s.closeSlow(slow, max(shortage, p.size/8))
		s.refuseStuckClaims()
	}
	w.running.Store(false)
	if anyBlocked || w.wanted.Load() || p.heldBytes() > 0 || p.waiters.Load() > 0 {
		s.watchClients()
	}
}

// pendingHolders reduces holders to their pending memory. If nobody waits, other clients only have shorter pipelines, and fast
// clients can cause that by themselves. The holders are then spared unless they take half of the limit.
func (p *pool) pendingHolders(holders []holder) []holder {
	for i := range holders {
		holders[i].bytes = holders[i].pendingBytes
	}
	if p.waiters.Load() == 0 && heldBy(holders) < p.pendingLimit()/2 {
		return nil
	}
	return slices.DeleteFunc(holders, func(h holder) bool { return h.bytes == 0 })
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
	total, returned := heldBy(slow), int64(0)
	var closed []holder
	for _, h := range slow {
		matters := returned < wanted && total-returned > s.memory.pool.sidePoolBytes/2
		if matters || h.conn.account.isFinisher() {
			closed, returned = append(closed, h), returned+h.bytes
		}
	}
	for _, h := range closed {
		h.conn.disconnect(memoryNeeded, "bytes", h.bytes)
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
