package resp

import (
	"errors"

	"github.com/understudy-kv/understudy/kv/router"
)

// Libraries ask a Sentinel or a load balancer for another node only when their connection breaks. A node that is out of
// service therefore closes its standalone connections, and closes new ones at once. It first answers the commands that
// it has read, because libraries repeat a command that got no reply. The other ports stay open, so that operators can
// get errors that name the cause, and so that session reads continue.
//
// The Sentinel port disconnects its subscribers as soon as the node is cut off, because they would miss the failover.

// serviceChanged is called by the store, and must not block.
func (s *Server) serviceChanged(next router.Service) {
	s.sentinel.judge.SetService(next)
	s.sentinel.troubled.Store(next.Troubled)
	s.noteCheck(next)
	if s.config.StrictCluster {
		s.leaders.noteUnreachable(next.Unreachable)
	}
	s.leaders.record(s.slotMap()) // otherwise a change would count from the next command
	s.mastership.wake()
	if isolated := next.CutOff || next.OutOfService; s.isolated.Swap(isolated) != isolated && isolated {
		go s.dismissSubscribers()
	}
	if s.outOfService.Swap(next.OutOfService) == next.OutOfService {
		return
	}
	if next.OutOfService {
		s.receipts.outageAt.Store(int64(s.uptime()))
	}
	go func() {
		if !next.OutOfService {
			s.config.Log.Info("this node is back in service")
			return
		}
		reason := "its process was paused"
		if next.CutOff {
			reason = "it cannot reach a majority of the replicas"
		}
		if next.Flapping {
			reason = "its links to the other nodes keep failing"
		}
		s.config.Log.Warn("this node is out of service: it disconnects standalone clients and blocked clients",
			"reason", reason, "unreachable", next.Unreachable)
		for _, c := range s.standaloneClients() {
			c.shutdown()
		}
	}()
}

func (s *Server) dismissSubscribers() {
	for _, c := range s.eventSubscribers() {
		c.shutdown()
	}
}

func (s *Server) standaloneClients() []*conn {
	return s.findClients(func(c *conn) bool { return c.port == standalonePort })
}

// HasStandaloneClients reports whether any client is connected to a standalone port.
func (s *Server) HasStandaloneClients() bool { return len(s.standaloneClients()) > 0 }

// OutOfService reports whether the server turns away standalone clients: see [router.Service].
func (s *Server) OutOfService() bool { return s.outOfService.Load() }

// submitCalls passes the calls of a connection to the store.
func (c *conn) submitCalls(calls []*router.Call) {
	epoch := c.masterEpoch()
	for _, call := range calls {
		call.NeedsService, call.MasterEpoch = c.port == standalonePort, epoch
	}
	c.server.config.Store.Submit(calls)
}

// disconnectIfOutOfService is called when a blocking command is done that has waited, or came to the standalone port. If the
// node has given it up, the connection ends, so that the client waits at another node. It gets a reply only if its pop may
// have taken an element, and never at the standalone port: workers expect a failover to close the connection, and some exit
// on an error.
func (r *request) disconnectIfOutOfService() {
	if b := r.blocked; errors.Is(b.Err, router.ErrOutOfService) {
		b.reason.Store(int32(asClosed))
		r.closeAfter = true
		r.noReply = r.noReply || errors.Is(b.Err, router.ErrUnavailable) || r.conn.port == standalonePort
	}
}
