package resp

import "net"

// Libraries probe for a cluster, and then refuse commands with several keys or choose other key names. Cluster clients
// need the same probes to succeed, so one port cannot serve both.

// ServeStandalone is [Server.Serve] for a standalone port. It answers every probe as a single Redis server does, never
// redirects, and also answers Sentinel clients. All ports of a server share its password and its limits.
func (s *Server) ServeStandalone(l net.Listener) error { return s.serve(l, standalonePort) }

// hidesCluster reports whether the connection's probes find no cluster.
func (c *conn) hidesCluster() bool { return c.port == standalonePort || c.probedSentinel.Load() }

// mode returns what HELLO and INFO call the server.
func (c *conn) mode() string {
	switch {
	case c.hidesCluster():
		return "standalone"
	case c.port == sentinelPort:
		return "sentinel"
	}
	return "cluster"
}

// offers reports whether the connection's port knows a command of its table.
func (c *conn) offers(spec *command) bool {
	return c.port == standalonePort || c.port == sentinelPort || spec.Group != sentinelGroup
}

// checkPort returns the error if the connection's port refuses a command.
func (c *conn) checkPort(spec *command, args [][]byte) (problem string) {
	switch {
	case c.port == sentinelPort:
		return c.checkSentinelPort(spec)
	case spec.Group == "cluster" && c.hidesCluster():
		return "ERR This instance has cluster support disabled"
	case c.port == standalonePort && spec.publishes() && isEventChannel(args[1]):
		return "ERR only nodes may publish to " + string(args[1])
	}
	return ""
}
