package resp

import (
	"sync"

	"github.com/understudy-kv/understudy/raft/waits"
)

// A waitMeter is a [waits.Meter] that is safe for concurrent use. A command that does not wait never touches it.
type waitMeter struct {
	mu    sync.Mutex
	meter waits.Meter
}

// beginWait records that a command begins to wait. The caller must call endWait with the same reason.
func (s *Server) beginWait(r waits.Reason) {
	s.waits.mu.Lock()
	defer s.waits.mu.Unlock()
	s.waits.meter.Begin(r, s.uptime())
}

func (s *Server) endWait(r waits.Reason) {
	s.waits.mu.Lock()
	defer s.waits.mu.Unlock()
	s.waits.meter.End(r, s.uptime())
}

// Waits returns how often and how long commands have waited in the server, by reason.
func (s *Server) Waits() waits.Tallies {
	s.waits.mu.Lock()
	defer s.waits.mu.Unlock()
	return s.waits.meter.Read(s.uptime())
}
