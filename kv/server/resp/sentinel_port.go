package resp

import "net"

// ServeSentinel is [Server.Serve] for a Sentinel port, which sends its clients to a standalone port. All ports of a server
// share its users and its limits.
func (s *Server) ServeSentinel(l net.Listener) error { return s.serve(l, sentinelPort) }
