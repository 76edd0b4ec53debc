package hollywood

import (
	"strconv"
	"sync"

	"github.com/anthdm/hollywood/actor"

	"github.com/understudy-kv/understudy/actors"
)

// addressOf returns the address of a node in Hollywood's PIDs. The ID of a PID is the actor's name.
func addressOf(node actors.NodeID) string { return strconv.FormatUint(uint64(node), 10) }

// refOf returns the actor that a PID names, or the zero Ref for nil.
func refOf(pid *actor.PID) actors.Ref {
	if pid == nil {
		return actors.Ref{}
	}
	node, _ := strconv.ParseUint(pid.Address, 10, 64) // always valid, since addressOf produced it
	return actors.Ref{Node: actors.NodeID(node), Name: pid.ID}
}

// pids caches the PIDs of recent senders and receivers, so that sending a message does not allocate. A
// PID is only an address: whether its actor exists is up to Hollywood's registry.
type pids struct {
	mu    sync.RWMutex
	byRef map[actors.Ref]*actor.PID
}

// maxPIDs bounds the cache, since every client has a new node ID. It is twice the default limit on a
// node's connections. A full cache is emptied.
const maxPIDs = 1 << 15

func (c *pids) of(r actors.Ref) *actor.PID {
	c.mu.RLock()
	pid := c.byRef[r]
	c.mu.RUnlock()
	if pid != nil {
		return pid
	}
	pid = actor.NewPID(addressOf(r.Node), r.Name)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byRef == nil || len(c.byRef) >= maxPIDs {
		c.byRef = map[actors.Ref]*actor.PID{}
	}
	c.byRef[r] = pid
	return pid
}
