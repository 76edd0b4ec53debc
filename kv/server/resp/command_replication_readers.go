package resp

// Two programs draw conclusions from INFO ALL that hold only for a real Redis, so each gets the replication section that it needs.

// specialReplication returns the replication section for an INFO of Nchan or the Prometheus Redis exporter.
//
// Nchan requires the roles of CLUSTER NODES in a cluster. Elsewhere it connects to every listed replica, and refuses to work if one
// answers as a master or reports a cluster, as all ports of the other nodes do.
//
// The exporter's alerts require that one of the scraped nodes counts all others as its replicas.
func (c *conn) specialReplication(sections [][]byte) (r replication, isSpecial bool) {
	switch {
	case len(sections) != 1 || !isOneOf(sections[0], "all") || c.atReplicaPort():
		return r, false
	case c.isNamed("redis_exporter"):
		return c.singleMasterReplication(c.server.sentinel.view()), true
	case !c.isNchan:
		return r, false
	case c.hidesCluster():
		return r, true
	}
	return c.clusterReplication(c.server.sentinel.view()), true
}

func (c *conn) isNamed(name string) bool {
	c.info.Lock()
	defer c.info.Unlock()
	return c.info.name == name
}

// noteScript identifies Nchan, which has no client name, by the hashes of two of its own scripts. It checks or loads them before it
// sends INFO. They are the same in its releases 1.2.6 to 1.3.9.
func (c *conn) noteScript(hash string) {
	if hash == "2fca046fa783d6cc25e493c993c407e59998e6e8" || hash == "304efcd42590f99e0016686572530defd3de1383" {
		c.isNchan = true
	}
}
