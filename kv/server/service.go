package server

import "github.com/understudy-kv/understudy/kv/router"

// watchService is [router.Client.TrackService]. When the node goes out of service, it also discards the messages that
// wait for unreachable nodes. They may hold pops, which would take elements for clients that have left.
func (s *Server) watchService(changed func(router.Service)) {
	wasOut := false
	s.router.TrackService(func(service router.Service) {
		if service.OutOfService && !wasOut {
			for _, id := range service.Unreachable {
				s.transport.Discard(id)
			}
		}
		wasOut = service.OutOfService
		changed(service)
	})
}
