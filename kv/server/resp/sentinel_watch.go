package resp

import (
	"time"

	"github.com/understudy-kv/understudy/ring"
)

// watchMaster publishes events, and replaces a failed master although no client asks, until the server stops.
func (s *Server) watchMaster() {
	var former ring.NodeID
	for life := s.sentinel.life; sleep(life, watchInterval); {
		if s.sentinel.adopt(s.config.Store.Map().Map).ID == 0 {
			continue
		}
		v := s.sentinel.view()
		s.sentinel.announceChanges(v)
		v = s.sentinel.repair(v, time.Second) // long enough for a relay, or a distant directory group
		isNamed := s.sentinel.hasConfirmed(v.MasterEpoch) || s.sentinel.confirmEpoch(life, v)
		if isNamed && former != v.Master.ID {
			s.mastership.wake()
			if former != 0 {
				s.disconnectProbingClients()
			}
			former = v.Master.ID
		}
	}
}
