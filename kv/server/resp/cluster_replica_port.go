package resp

import (
	"fmt"
	"net"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/ring"
)

// Cluster libraries identify a server by its address and give it one role, but a node leads some partitions and
// follows in others. So a node appears to them as two servers: its Redis port is a master, and its replica port is
// a replica with an ID of its own. Both ports answer for all keys, so a wrong choice only costs a hop.

// ServeReplica is [Server.Serve] for a replica port. Each of its connections is a session: reads are sequentially
// consistent, and any replica may answer them. Writes are forwarded to the leader, and no command is redirected,
// unless [Config.StrictCluster] is set. All ports of a server share its password and its limits.
func (s *Server) ServeReplica(l net.Listener) error { return s.serve(l, replicaPort) }

// startSession makes a new connection a session. Its reads also wait for the writes that this node has acknowledged
// to other connections, because a pool sends a write and the next read on different connections.
func (c *conn) startSession() {
	c.session = router.NewSession(router.SessionConfig{Pooled: true})
	c.replies.session = c.session
}

// observeAnnounced makes the commands that have just arrived read the writes that came before any message or
// invalidation that this node has delivered. A client often reacts to a message or invalidation on another connection.
func (c *conn) observeAnnounced() {
	if hub := c.server.config.PubSub; hub != nil {
		c.session.CatchUp(hub.Announcements())
	}
}

func (c *conn) atReplicaPort() bool { return c.session != nil }

// replicaName is the ID that a node's replica port has in Redis. It differs from [nodeName] in the first digit.
func replicaName(id ring.NodeID) string { return fmt.Sprintf("1%039x", id) }

// serverName is the ID of the port that accepted the connection.
func (c *conn) serverName() string {
	if c.atReplicaPort() {
		return replicaName(c.server.config.Self)
	}
	if c.port == sentinelPort {
		return sentinelName(c.server.config.Self)
	}
	return nodeName(c.server.config.Self)
}
