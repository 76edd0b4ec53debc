package resp

// A replica port serves cluster clients, and also the Sentinel clients that SENTINEL REPLICAS sends there. A library that
// detects each server's kind becomes a cluster client as soon as one replica reports a cluster, and then refuses commands
// with several keys. Such a library first asks whether the server is a Sentinel. If it is a cluster client, it has already
// learned of the cluster at a Redis port.

// noteSentinelProbe makes a replica port answer as the replica of a single server, once the connection has sent SENTINEL.
// A node without a Sentinel port always reports a cluster.
func (c *conn) noteSentinelProbe(spec *command) {
	if spec == nil || spec.Group != sentinelGroup || !c.atReplicaPort() {
		return
	}
	if self, _ := c.server.config.Store.Map().Member(c.server.config.Self); self.Sentinel != "" {
		c.probedSentinel.Store(true)
	}
}

// disconnectProbingClients follows a switch, as Sentinel disconnects the clients of the replicas that it reconfigures.
// That makes a library ask for the master even if it was listening to a Sentinel on the silent host. The clients of a
// killed master ask by themselves.
func (s *Server) disconnectProbingClients() {
	for _, c := range s.findClients(func(c *conn) bool { return c.probedSentinel.Load() }) {
		c.shutdown()
	}
}
