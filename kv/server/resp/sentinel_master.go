package resp

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/ring"
)

// This file gives the connections of the Sentinel master their fencing token, and ends them when the role moves on.
// docs/internals/membership.md has the protocol.

// leaveTime is how long the subscribers of a former master stay connected, so that they receive +switch-master.
const leaveTime = time.Second

// A tenure is one period in which this node is the master. Its connections end with it, because their clients may have abandoned
// commands, and because libraries that ignore +switch-master would otherwise stay for ever.
type tenure struct {
	epoch uint64 // the [ring.Map.MasterEpoch], which is zero below feature level 13
	began time.Time
	// isDrained says that the tenure ends in a planned switch, so that its clients read all their replies.
	isDrained atomic.Bool
}

// mastership is this node's own part in the choice of the master.
type mastership struct {
	changed chan struct{}
	// admitting is the tenure that new connections join, or nil. It changes under the server's lock.
	admitting atomic.Pointer[tenure]
	// switched, unless nil, is closed when the connections that arrive during a handover may start. The server's lock guards it.
	switched chan struct{}

	// mu guards the remaining fields. It is held while clients drain.
	mu        fairMutex
	current   *tenure // or nil
	reported  uint64  // see [wire.NodeStatus.MasterEpoch]
	drainedAt uint64  // the epoch of the map whose handover was last tried
}

func (m *mastership) init() { m.changed, m.mu = make(chan struct{}, 1), newFairMutex() }

// wake makes followMaster look at the map. It does not block.
func (m *mastership) wake() {
	select {
	case m.changed <- struct{}{}:
	default:
	}
}

// masterEpoch returns the fencing token of the connection's calls, or zero.
func (c *conn) masterEpoch() uint64 {
	if t := c.tenure.Load(); t != nil {
		return t.epoch
	}
	return 0
}

// followMaster keeps this node's tenure in step with the map until the server stops.
func (s *Server) followMaster() {
	for {
		s.mastership.mu.Lock()
		s.followMap(s.config.Store.Map().Map)
		s.mastership.mu.Unlock()
		select {
		case <-s.sentinel.life.Done():
			return
		case <-s.mastership.changed:
		}
	}
}

func (s *Server) followMap(m ring.Map) {
	own, master := &s.mastership, m.ActingMaster()
	if m.MasterEpoch == 0 { // below feature level 11, each node chooses for itself
		master = s.sentinel.adopt(m).ID
	}
	isMaster := master == s.config.Self
	if t := own.current; t != nil && (!isMaster || (t.epoch != 0 && t.epoch != m.MasterEpoch)) {
		s.endTenure()
	}
	if isMaster && (own.current == nil || own.current.epoch != m.MasterEpoch) {
		own.current = &tenure{epoch: m.MasterEpoch, began: time.Now()}
	}
	switch {
	case !isMaster && s.sentinel.hasConfirmed(m.MasterEpoch):
		s.reportMasterEpoch(m.MasterEpoch)
	case !isMaster || s.resigned.Load():
		s.reportMasterEpoch(0)
	case own.admitting.Load() != own.current: // the tenure is new, or a handover has failed
		s.beginAdmitting()
		own.wake()
	case m.OutgoingMaster != 0 && own.drainedAt != m.Epoch && s.config.Directory != nil:
		if left := shortestTenure - time.Since(own.current.began); left > 0 {
			time.AfterFunc(left, own.wake)
			return
		}
		own.drainedAt = m.Epoch
		s.handOver(m)
		own.wake()
	}
}

func (s *Server) reportMasterEpoch(epoch uint64) {
	if own := &s.mastership; own.reported != epoch && s.config.Router != nil {
		own.reported = epoch
		s.config.Router.ReportMasterEpoch(epoch)
	}
}

// beginAdmitting adds the standalone connections to the current tenure, and then lets Sentinels name this node. A library may use
// a connection that it has opened earlier. A connection that has a token never gets a newer one.
func (s *Server) beginAdmitting() {
	t := s.mastership.current
	t.isDrained.Store(false)
	s.mu.Lock()
	s.mastership.admitting.Store(t)
	for c := range s.conns {
		if c.hidesCluster() && c.masterEpoch() == 0 {
			c.tenure.Store(t)
		}
	}
	s.mu.Unlock()
	s.reportMasterEpoch(t.epoch)
}

// admit takes a new standalone connection. The caller holds the server's lock.
func (m *mastership) admit(c *conn) {
	if t := m.admitting.Load(); t != nil {
		c.tenure.Store(t)
	} else {
		c.switched = m.switched
	}
}

// joinTenure makes c a connection to the master, if this node admits those. It reports whether c is one.
func (c *conn) joinTenure() bool {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	c.tenure.CompareAndSwap(nil, c.server.mastership.admitting.Load())
	return c.tenure.Load() != nil
}

// stopAdmitting lets later connections work without a token, because no Sentinel has sent them. The connections in the backlog
// may have waited through a pause, so they still get the token. It returns the connections of the tenure.
func (s *Server) stopAdmitting() (writers, subscribers []*conn) {
	s.reportMasterEpoch(0)
	for _, l := range s.standaloneListeners() {
		l.acceptBacklog()
	}
	s.mu.Lock()
	s.mastership.admitting.Store(nil)
	s.mu.Unlock()
	return splitSubscribers(s.findClients(func(c *conn) bool { return c.tenure.Load() == s.mastership.current }))
}

// endTenure ends the connections of a former master. After a planned switch, only subscribers are left.
func (s *Server) endTenure() {
	writers, subscribers := s.stopAdmitting()
	s.mastership.current = nil
	life := s.sentinel.life
	s.spawn(func() { drainClients(life, writers) })
	s.spawn(func() {
		if sleep(life, leaveTime) {
			drainClients(life, subscribers)
		}
	})
}

// awaitEndOfTenure precedes the end of a fenced connection. The node may be about to receive the new map, and until then it would
// give the old token to the client's next connection too.
func (c *conn) awaitEndOfTenure() {
	s := c.server
	ctx, cancel := context.WithTimeout(s.sentinel.life, leaveTime)
	defer cancel()
	for s.mastership.admitting.Load() == c.tenure.Load() && ctx.Err() == nil {
		sleep(ctx, quietTime/2)
	}
}

// splitSubscribers separates the connections that can only listen, or that wait for +switch-master.
func splitSubscribers(clients []*conn) (writers, subscribers []*conn) {
	for _, c := range clients {
		if c.onlyListens() {
			subscribers = append(subscribers, c)
		} else {
			writers = append(writers, c)
		}
	}
	return writers, subscribers
}

func (c *conn) onlyListens() bool {
	if c.subscriptions.counts() == [3]int{} {
		return false
	}
	c.subscriptions.mu.Lock()
	_, awaitsSwitch := c.subscriptions.names[pubsub.Channel]["+switch-master"]
	c.subscriptions.mu.Unlock()
	c.info.Lock()
	defer c.info.Unlock()
	return awaitsSwitch || !c.info.resp3
}
