package resp

import (
	"context"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/socket"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/ring"
)

// Some libraries close their busy connections when they hear of a switch, and repeat the commands. A planned switch is therefore
// announced only after the master has drained its clients. Sentinels delay their answers meanwhile.

const (
	// arrivalTime is how long a client may need to connect after a Sentinel has named this node.
	arrivalTime = 30 * time.Millisecond
	// readTime is how long clients have to read their last replies before the switch.
	readTime = 100 * time.Millisecond
	// announceTime is how long after the switch a library may still be unaware of it.
	announceTime = 3 * watchInterval
	// shortestTenure is how long a master serves before it hands over. The clients that have waited for it can then find it and
	// finish their commands, instead of waiting through two switches.
	shortestTenure = 2 * announceTime
	// stepTimeout limits each question to other nodes during a handover.
	stepTimeout = time.Second
)

// handOver carries out the handover in a map. If that fails, followMap admits clients again.
func (s *Server) handOver(m ring.Map) {
	life := s.sentinel.life
	serves := s.canTakeOver(life, m.SentinelMaster)
	if serves {
		s.holdSentinels(life)
		release := s.holdArrivals()
		defer release()
		writers, _ := s.stopAdmitting()
		drainBeforeSwitch(life, writers)
	} else {
		s.config.Log.Warn("the handover of the Sentinel master is canceled, because the successor does not serve", "to", m.SentinelMaster)
	}
	ctx, cancel := context.WithTimeout(life, 2*stepTimeout)
	defer cancel()
	if _, err := s.config.Directory.Admin(ctx, directory.EndHandover(m, serves)); err != nil {
		s.config.Log.Warn("the directory group has not confirmed the end of the handover, so this node remains the Sentinel master", "error", err)
	}
}

// canTakeOver reports whether a node serves and is not stopping.
func (s *Server) canTakeOver(ctx context.Context, id ring.NodeID) bool {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	status, err := s.config.Directory.Status(ctx, actors.NodeID(id))
	return err == nil && survey.Available(status)
}

// holdSentinels begins a planned switch. It keeps the Sentinels from naming this node, and waits for the clients that they have
// already sent.
func (s *Server) holdSentinels(ctx context.Context) {
	s.mastership.current.isDrained.Store(true)
	s.reportMasterEpoch(0)
	sleep(ctx, arrivalTime)
}

// holdArrivals makes new connections without a token wait until announceTime after release is called. A library that remembers the
// master's address returns at once when it is drained, and closes that connection when it hears of the switch.
func (s *Server) holdArrivals() (release func()) {
	switched := make(chan struct{})
	s.mu.Lock()
	s.mastership.switched = switched
	s.mu.Unlock()
	return func() { time.AfterFunc(announceTime, func() { close(switched) }) }
}

// awaitSwitch delays a connection that has arrived during a handover. It reports false if the client has left meanwhile.
func (c *conn) awaitSwitch() bool {
	if c.switched == nil {
		return true
	}
	select {
	case <-c.switched: // the handover was over before
		return true
	default:
	}
	select {
	case <-c.switched:
		return !socket.PeerClosed(c.socket)
	case <-c.queue.abandoned:
		return false
	}
}

// drainBeforeSwitch returns when a library or a load balancer can close the connections without losing a reply.
func drainBeforeSwitch(ctx context.Context, clients []*conn) {
	if len(clients) > 0 {
		drainClients(ctx, clients)
		sleep(ctx, readTime)
	}
}

// Resign closes the standalone port for good, and drains its clients. If this node is the Sentinel master, it then names a
// successor, and Resign reports true. The other ports keep serving, so that clients can still ask for the new master.
func (s *Server) Resign(ctx context.Context) (wasMaster bool) {
	s.mastership.mu.Lock()
	defer s.mastership.mu.Unlock()
	if s.resigned.Swap(true) {
		return false
	}
	s.unpause()
	s.followMap(s.config.Store.Map().Map)
	var successor ring.Member
	if s.mastership.current != nil {
		successor = s.sentinel.chooseSuccessor(ctx)
		s.holdSentinels(ctx)
	}
	for _, l := range s.standaloneListeners() {
		l.acceptBacklog()
		_ = l.Close()
	}
	writers, _ := splitSubscribers(s.findClients((*conn).hidesCluster))
	drainBeforeSwitch(ctx, writers)
	if successor.ID == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	_, err := s.sentinel.switchTo(ctx, s.config.Store.Map().Map, s.config.Self, successor.ID)
	return err == nil
}
