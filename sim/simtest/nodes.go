package simtest

import (
	"time"

	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/cluster"
)

// A Node has the addresses of one node's Redis port, replica port, standalone port and Sentinel port.
type Node struct{ Address, ReplicaAddress, StandaloneAddress, SentinelAddress string }

// Nodes returns the current nodes, whether or not they are running. Unlike [Cluster.Addresses], it includes nodes that
// have joined, and omits nodes that are permanently gone.
func (c *Cluster) Nodes() (nodes []Node) {
	c.driver.call(0, func() {
		for _, n := range c.live.Servers() {
			id := ring.NodeID(n)
			nodes = append(nodes, Node{cluster.RedisAddress(id), cluster.ReplicaAddress(id), cluster.StandaloneAddress(id), cluster.SentinelAddress(id)})
		}
	})
	return nodes
}

// OnLargeNodes reports whether, at some time in a period of the run, all replicas of a key's partition were on the nodes to
// which the scenario's cluster.large gives twice the memory limit.
func (c *Cluster) OnLargeNodes(key string, from, to time.Duration) (onLarge bool) {
	c.driver.call(0, func() { onLarge = c.live.OnLargeServers([]byte(key), from, to) })
	return onLarge
}

// KnowsSuccessor reports whether the node with that standalone address has a map that is newer than the epoch, and that names
// another node as the Sentinel master. The epoch is the config-epoch of a Sentinel's answer.
func (c *Cluster) KnowsSuccessor(address string, epoch uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	router, started := c.routers[address]
	if !started {
		return false
	}
	m := router.Map()
	return m.Epoch > epoch && cluster.StandaloneAddress(m.SentinelMaster) != address
}
