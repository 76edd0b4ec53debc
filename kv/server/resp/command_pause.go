package resp

import (
	"math"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/raft/waits"
)

// A clientPause delays the commands of all connections of one node. It never changes.
type clientPause struct {
	until time.Time
	all   bool          // and not only writes
	ended chan struct{} // closed when it is canceled or replaced
}

// CLIENT PAUSE timeout [WRITE | ALL]
func clientPauseCommand(r *request) {
	switch milliseconds, ok := redis.ParseInt(r.args[2]); {
	case len(r.args) > 4:
		r.fail(r.subcommandSyntaxError())
	case len(r.args) == 4 && !isOneOf(r.args[3], "write", "all"):
		r.fail("ERR CLIENT PAUSE mode must be WRITE or ALL")
	case !ok || milliseconds > math.MaxInt64/int64(time.Millisecond):
		r.fail("ERR timeout is not an integer or out of range")
	case milliseconds < 0:
		r.fail("ERR timeout is negative")
	default:
		r.conn.server.pauseClients(time.Duration(milliseconds)*time.Millisecond, len(r.args) == 3 || isOneOf(r.args[3], "all"))
		r.out.OK()
	}
}

// CLIENT UNPAUSE
func clientUnpause(r *request) {
	r.conn.server.unpause()
	r.out.OK()
}

// pauseClients begins a pause. As in Redis, it never shortens or weakens a pause that is in force.
func (s *Server) pauseClients(d time.Duration, all bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := &clientPause{until: time.Now().Add(d), all: all, ended: make(chan struct{})}
	if old := s.pause.Load(); old != nil && time.Now().Before(old.until) {
		next.all = all || old.all
		if old.until.After(next.until) {
			next.until = old.until
		}
	}
	s.replacePause(next)
}

func (s *Server) unpause() { s.replacePause(nil) }

func (s *Server) replacePause(next *clientPause) {
	if old := s.pause.Swap(next); old != nil {
		close(old.ended)
	}
}

// awaitPause returns when no pause applies to a command. CLIENT UNPAUSE and the Sentinel port are never delayed.
func (c *conn) awaitPause(spec *command) {
	for p := c.server.pause.Load(); p != nil && c.isOpen(); p = c.server.pause.Load() {
		if !time.Now().Before(p.until) {
			c.server.pause.CompareAndSwap(p, nil)
			continue
		}
		if spec == nil || c.port == sentinelPort || spec.Is(noauth) || spec.Name == "client|unpause" || !(p.all || c.mayWrite(spec)) {
			return
		}
		c.submit()
		c.pauseReading()
		c.server.beginWait(waits.ClientPause)
		select {
		case <-time.After(time.Until(p.until)):
		case <-p.ended:
		case <-c.queue.abandoned:
		}
		c.server.endWait(waits.ClientPause)
		c.resumeReading()
		c.departure.wasPaused = true
	}
}

// mayWrite reports whether a command may change data if it runs now.
func (c *conn) mayWrite(spec *command) bool {
	writes := func(spec *command) bool { return spec.usesStore() && !spec.Is(redis.ReadOnly|stored) }
	if c.tx != nil {
		return spec.Name == "exec" && slices.ContainsFunc(c.tx.commands, func(part *queuedCommand) bool { return writes(part.spec) })
	}
	return writes(spec)
}
