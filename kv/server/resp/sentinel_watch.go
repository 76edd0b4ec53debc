package resp

import (
	"time"

	"github.com/understudy-kv/understudy/ring"
)

// leaveTime is how long the clients of a former master have to obey +switch-master.
const leaveTime = time.Second

// watchMaster publishes events, and replaces a failed master although no client asks, until the server stops.
//
// If this node has handed over the role because of an operator or its slow disk, it also disconnects its standalone
// clients, as a Sentinel does. Libraries that ignore +switch-master would otherwise stay for ever. After a failover it keeps
// them, because the fault is over, and was too short to take the node out of service.
func (s *Server) watchMaster() {
	var former ring.NodeID
	for s.sentinel.sleep(watchInterval) {
		if s.sentinel.adopt(s.config.Store.Map().Map).ID == 0 {
			continue
		}
		v := s.sentinel.view()
		s.sentinel.announceChanges(v)
		v = s.sentinel.repair(v)
		self, _ := v.Member(s.config.Self)
		if former != 0 && former != v.Master.ID {
			s.disconnectProbingClients()
		}
		if former == self.ID && v.Master.ID != self.ID {
			clients := s.standaloneClients()
			s.running.Go(func() { s.dismiss(clients, self.LeadsLast()) })
		}
		former = v.Master.ID
	}
}

// dismiss ends the connections of a former master, after their clients have had time to leave.
func (s *Server) dismiss(clients []*conn, leadsLast bool) {
	if !s.sentinel.sleep(leaveTime) || (s.troubled.Load() && !leadsLast) {
		return
	}
	for _, c := range clients {
		c.shutdown()
	}
}

// sleep reports false if the server stops first.
func (s *sentinel) sleep(d time.Duration) bool {
	select {
	case <-s.life.Done():
		return false
	case <-time.After(d):
		return true
	}
}
