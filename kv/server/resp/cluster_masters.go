package resp

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A cluster client asks every master for its keys, subscribers and notifications, and combines the answers. It does so on connections
// that look like an ordinary client's, for which each node has to answer for the whole cluster. So cluster clients see only one
// master, the leader of partition 0, unless [Config.StrictCluster] rules ordinary clients out.

// A slotMap is the cluster map as cluster clients see it.
type slotMap struct {
	wire.ClusterMap
	// hasOneMaster gives all slots to the master of partition 0.
	hasOneMaster bool
}

func (s *Server) slotMap() slotMap { return s.slotMapOf(s.config.Store.Map()) }

// slotMapOf keeps a master for each partition below [store.SafetyLevel], because nodes of earlier releases would redirect clients back.
func (s *Server) slotMapOf(m wire.ClusterMap) slotMap {
	return slotMap{m, !s.config.StrictCluster && m.Level >= store.SafetyLevel}
}

// leadingPartition returns the partition whose leader is the master of the slots of partition p.
func (m slotMap) leadingPartition(p int) int {
	if m.hasOneMaster {
		return 0
	}
	return p
}

// leaderOf returns the node to which the clients of a slot are redirected.
func leaderOf(m slotMap, slot uint16) (ring.Member, bool) {
	if m.Partitions() == 0 {
		return ring.Member{}, false
	}
	p := m.leadingPartition(m.Partition(slot))
	if p >= len(m.Leaders) || m.Leaders[p] == 0 {
		return ring.Member{}, false
	}
	leader, known := m.Member(m.Leaders[p])
	return leader, known && !leader.Down
}

// masterOf returns the master of a partition's slots. Without a leader, that is the first node that holds the partition and serves Redis
// clients. If all of them are down it returns any other node, because libraries give up on a cluster in which a slot has no master.
func masterOf(m slotMap, p int) (ring.Member, bool) {
	p = m.leadingPartition(p)
	serves := func(member ring.Member) bool { return member.Redis != "" && !member.Down }
	nodes := m.Holders(p)
	if p < len(m.Leaders) && m.Leaders[p] != 0 {
		nodes = append([]ring.NodeID{m.Leaders[p]}, nodes...)
	}
	for _, id := range nodes {
		if member, known := m.Member(id); known && serves(member) {
			return member, true
		}
	}
	if i := slices.IndexFunc(m.Members, serves); i >= 0 {
		return m.Members[i], true
	}
	return ring.Member{}, false
}

// onlyMaster returns the master of all slots, if the map has [slotMap.hasOneMaster].
func (m slotMap) onlyMaster() (ring.Member, bool) {
	if !m.hasOneMaster || m.Partitions() == 0 {
		return ring.Member{}, false
	}
	return masterOf(m, 0)
}

// listsAsMaster reports whether cluster clients see the Redis port of a node as a master. Some libraries also ask the masters without
// slots, so no running node is listed next to the only master.
func (m slotMap) listsAsMaster(member ring.Member, masters pairing) bool {
	if master, isOnly := m.onlyMaster(); isOnly {
		return member.ID == master.ID || member.Down
	}
	return !masters.isStandby(member)
}

// clusterClientTime is how long after asking for the slots a client counts for [Server.HasClusterClients].
const clusterClientTime = time.Hour

// HasClusterClients reports whether a client has recently asked for the slots.
func (s *Server) HasClusterClients() bool {
	at := time.Duration(s.clusterClientAt.Load())
	return at != 0 && s.uptime()-at < clusterClientTime
}
