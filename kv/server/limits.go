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

// A descriptors says how the file descriptors of a node are shared out, so that clients never
// take those with which it writes its journal and talks to the other nodes.
type descriptors struct {
	limit int // of the node, all together
	redis int // Redis clients
	http  int // clients of probes and metrics
	peers tcp.Limits
}

const (
	maxRedisClients = 10_000 // as in Redis
	// ownDescriptors are for the journal, snapshots that are read, listeners, and a few probes.
	ownDescriptors = 80
	// linksOfPeer is how many connections there are with another node: two classes, and each
	// side dials.
	linksOfPeer = 4
	// usualFree are for clients where the node may need all the rest, but hardly ever does. Of
	// less than four times as many they get a quarter: a node without clients uses about 25.
	usualFree = 32
	// leastDescriptors is with how many a node of a small cluster works well.
	leastDescriptors = 64
)

// shareDescriptors shares out what the process may open; each of so many nodes in it gets the
// same. The runtime has already raised the soft limit to the hard one.
func shareDescriptors(m ring.Map, nodes int) (descriptors, error) {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return descriptors{}, fmt.Errorf("cannot read the open file limit: %w", err)
	}
	s := setup.Shape{Members: m.Members, Partitions: len(m.Owners), Replication: m.Replicas}
	return descriptorsOf(s, int(min(limit.Cur, 1<<30))/max(nodes, 1)), nil
}

// descriptorsOf shares out so many for one node.
func descriptorsOf(s setup.Shape, limit int) descriptors {
	snapshots := min(s.Partitions*s.Replication/len(s.Members)+1, limit/8) // that are being written
	free := max(limit-ownDescriptors-linksOfPeer*len(s.Members)-snapshots, min(usualFree, limit/4))
	return descriptors{
		limit: limit,
		redis: min(maxRedisClients, free-free/8-free/4),
		http:  admin.MaxConnections + min(1<<10, free/16),
		peers: tcp.Limits{
			Handshakes:  min(1<<10, max(free/16, 2)),
			Connections: min(16<<10, free/4) + linksOfPeer/2*len(s.Members),
		},
	}
}

// warn says so if there are fewer places for clients than usual.
func (d descriptors) warn(log *slog.Logger) {
	switch {
	case d.limit < leastDescriptors:
		log.Error("the open file limit is too low for this node: raise it with 'ulimit -n'", "files", d.limit, "least", leastDescriptors)
	case d.redis < maxRedisClients:
		log.Warn("the open file limit reduces the maximum number of Redis clients: raise it with 'ulimit -n' if you need more",
			"files", d.limit, "clients", d.redis, "usual", maxRedisClients)
	}
}
