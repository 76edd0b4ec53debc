package resp

import (
	"time"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// From [store.KeyspaceLevel] on, the commands of a connection take effect in the order in which they were sent. Below that
// level, with [Config.KeyOrder], and for a client that follows MOVED, only commands that share a key or hash tag do.
// [Config.StrictCluster] keeps the order for such clients too, as a server of Redis Cluster does.

// wantsOrder reports whether the connection should keep all its commands in order.
func (c *conn) wantsOrder() bool {
	return (c.isStrict() || !c.clusterAware.Load()) && !c.server.config.KeyOrder
}

// newClusterTime is how long a node assumes that a cluster at the first feature level is new. After that, the cluster
// is probably being upgraded, and its pipelines must stay as fast as they were.
const newClusterTime = 10 * time.Second

// switchOrder is called before a data command if the connection is not ordered as it should be. The store does not order calls
// of the two kinds with each other, so the switch waits for all earlier commands. A new cluster cannot order calls yet,
// so there every command waits.
func (c *conn) switchOrder() {
	switch m := c.server.config.Store.Map(); {
	case c.ordered || m.Level >= store.KeyspaceLevel:
		c.drain()
		c.ordered = !c.ordered
	case router.MaySpan(m) && m.Partitions() > 1 && c.server.uptime() < newClusterTime:
		c.drain()
	}
}

// orderByPartition keeps all further commands of the connection in order within each partition, because a script may
// use keys that it does not declare. It waits for the earlier commands, which are ordered only by their keys.
func (c *conn) orderByPartition() {
	c.drain()
	c.partitionOrder = true
}
