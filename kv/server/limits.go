package server

import (
	"fmt"
	"log/slog"
	"syscall"

	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/ring"
)

// A descriptors is the allocation of a node's file descriptors. It keeps clients from using up the descriptors that the
// node needs for its journal and its connections to other nodes.
type descriptors struct {
	limit int // the node's total
	redis int // for Redis clients
	http  int // for health checks and metrics
	peers tcp.Limits
}

const (
	maxRedisClients = 10_000 // as in Redis
	// ownDescriptors are reserved for the journal, snapshots that are being read, listeners, and a few probes.
	ownDescriptors = 80
	// linksOfPeer is the number of connections with each other node: two lanes, each dialled from both sides.
	linksOfPeer = 4
	// usualFree is how many descriptors clients get even if the node's worst-case reservation leaves fewer, up to a
	// quarter of the limit. That worst case is rare: a node without clients uses about 25.
	usualFree = 32
	// leastDescriptors is the lowest limit with which a node of a small cluster works well.
	leastDescriptors = 64
)

// shareDescriptors divides the process's open file limit evenly among its nodes, and returns the allocation for one
// node. The Go runtime has already raised the soft limit to the hard limit.
func shareDescriptors(m ring.Map, nodes int) (descriptors, error) {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return descriptors{}, fmt.Errorf("cannot read the open file limit: %w", err)
	}
	s := setup.Shape{Members: m.Members, Partitions: len(m.Owners), Replication: m.Replicas}
	return descriptorsOf(s, int(min(limit.Cur, 1<<30))/max(nodes, 1)), nil
}

// descriptorsOf allocates the limit of one node.
func descriptorsOf(s setup.Shape, limit int) descriptors {
	snapshots := min(s.Partitions*s.Replication/len(s.Members)+1, limit/8) // snapshots that are being written
	free := max(limit-ownDescriptors-linksOfPeer*len(s.Members)-snapshots, min(usualFree, limit/4))
	return descriptors{
		limit: limit,
		redis: free - free/8 - free/4,
		http:  admin.MaxConnections + min(1<<10, free/16),
		peers: tcp.Limits{
			Handshakes:  min(1<<10, max(free/16, 2)),
			Connections: min(16<<10, free/4) + linksOfPeer/2*len(s.Members),
		},
	}
}

// warn logs a warning if the limit allows fewer clients than wanted.
func (d descriptors) warn(log *slog.Logger, clients int) {
	switch {
	case d.limit < leastDescriptors:
		log.Error("the open file limit is too low for this node: raise it with 'ulimit -n'", "files", d.limit, "least", leastDescriptors)
	case d.redis < clients:
		log.Warn("the open file limit reduces the maximum number of Redis clients: raise it with 'ulimit -n' if you need more",
			"files", d.limit, "clients", d.redis, "usual", clients)
	}
}
