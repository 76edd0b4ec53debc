package resp

import (
	"maps"
	"slices"

	"github.com/understudy-kv/understudy/ring"
)

// Each node appears to cluster clients as at most one replica. That is its replica port, if it has one. Otherwise it is the Redis
// port, while the node is the master of no slot. Such a node is a standby.
//
// CLUSTER SLOTS cannot name a master without slots, and redis-py forgets all addresses that the reply lacks. Without standbys, it
// would never leave the dead leader of a single partition. Reads at a standby are linearizable, as at any Redis port.

// asReplica returns the address and the ID with which a node is listed as a replica.
func asReplica(member ring.Member) (address, name string) {
	if member.Replica == "" {
		return member.Redis, nodeName(member.ID)
	}
	return member.Replica, replicaName(member.ID)
}

// A pairing has the master of each listed replica, by the ID of the replica's node.
type pairing map[ring.NodeID]ring.Member

func (masters pairing) isStandby(member ring.Member) bool {
	_, listed := masters[member.ID]
	return listed && member.Replica == ""
}

// pairReplicas chooses one master for each replica, as CLUSTER NODES requires. The masters take turns picking the replica that holds
// most of their slots, so that each gets a replica if there are enough. No master gets more replicas than WAIT can count, because
// clients wait for all that they know.
func pairReplicas(m slotMap) pairing {
	led := rangesByLeader(m)
	free := map[ring.NodeID]ring.Member{}
	for _, member := range m.Members {
		canStandBy := member.Redis != "" && !member.Down && led[member.ID] == nil
		if member.Replica != "" || canStandBy {
			free[member.ID] = member
		}
	}
	shared := sharedSlots(slotRanges(m, func(p int) []ring.NodeID { return replicasOf(m, p, free) }))
	masters := pairing{}
	for range followerCount(m.Map) {
		for i, master := range m.Members {
			held, leads := shared[master.ID]
			if !leads {
				continue
			}
			var best ring.NodeID
			for j := range m.Members { // ties go to the next node, so that three nodes form a cycle
				member, isFree := free[m.Members[(i+1+j)%len(m.Members)].ID]
				fits := isFree && (member.Replica != "" || held[member.ID] > 0)
				if fits && (best == 0 || held[member.ID] > held[best]) {
					best = member.ID
				}
			}
			if best != 0 {
				masters[best] = master
				delete(free, best)
			}
		}
	}
	return masters
}

// followerCount returns how many replicas other than the leader every partition has.
func followerCount(m ring.Map) int {
	return leastOfPartitions(m, func(p int) int { return smallestGroup(m, p) - 1 })
}

// clusterPairing is [pairReplicas] for CLUSTER NODES, in which even a replica port that no master lists must find itself.
func (c *conn) clusterPairing(m slotMap) pairing {
	masters := pairReplicas(m)
	self, _ := m.Member(c.server.config.Self)
	if master, follows := c.followedMaster(m, masters); follows && self.Replica != "" {
		masters[self.ID] = master
	}
	return masters
}

// followedMaster returns the master of the connection's port, if cluster clients see that port as a replica. A port that
// no master lists follows the master of the first slot.
func (c *conn) followedMaster(m slotMap, masters pairing) (master ring.Member, follows bool) {
	self, _ := m.Member(c.server.config.Self)
	master, listed := masters[self.ID]
	switch {
	case !c.atReplicaPort() && (c.port != redisPort || m.listsAsMaster(self, masters)):
		return master, false
	case listed || m.Partitions() == 0:
		return master, listed
	}
	return masterOf(m, 0)
}

// atStandby reports whether the connection's port is a Redis port that cluster clients see as a replica.
func (c *conn) atStandby(m slotMap) bool {
	self, _ := m.Member(c.server.config.Self)
	return c.port == redisPort && !m.listsAsMaster(self, c.server.leaders.record(m).pairing())
}

// replicaPorts returns the members whose replica ports clients should use, by ID. The map cannot mark nodes as down
// once a majority is lost, which is when these ports matter most, so nodes that this node does not hear are left out.
func (s *Server) replicaPorts(m slotMap) map[ring.NodeID]ring.Member {
	ports := map[ring.NodeID]ring.Member{}
	for _, member := range m.Members {
		if member.Replica != "" && !member.Down {
			ports[member.ID] = member
		}
	}
	for _, h := range s.config.Hearings() {
		if h.Silent {
			delete(ports, ring.NodeID(h.Node))
		}
	}
	return ports
}

// replicasOf returns those of some nodes that hold a partition as followers, in the order of their IDs. Without a
// leader, the node that stands in as master is among them, because only its replica port can answer.
func replicasOf(m slotMap, p int, nodes map[ring.NodeID]ring.Member) (ids []ring.NodeID) {
	first, _ := m.SlotsOf(p)
	leader, led := leaderOf(m, first)
	for _, id := range m.Owners[p] {
		if _, included := nodes[id]; included && !(led && id == leader.ID) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// listedRanges returns the slots with the replicas that the connection should know. In strict mode, a replica port is listed under
// only one master, because libraries assume that a scan of it covers all slots for which it is listed.
//
// A standby is listed even if this node does not hear it. This node may be the one that is cut off, and then its clients need the
// other addresses most.
func (c *conn) listedRanges(m slotMap, masters pairing) []slotRange {
	c.server.leaders.record(m)
	ports := c.server.replicaPorts(m)
	return slotRanges(m, func(p int) []ring.NodeID {
		master, _ := masterOf(m, p)
		followsOther := func(id ring.NodeID) bool { return masters[id].ID != master.ID }
		ids := replicasOf(m, p, ports)
		first, _ := m.SlotsOf(p)
		if _, led := leaderOf(m, first); led && c.isStrict() {
			ids = slices.DeleteFunc(slices.Sorted(maps.Keys(ports)), followsOther)
		}
		for _, member := range m.Members {
			if masters.isStandby(member) && !followsOther(member.ID) {
				ids = append(ids, member.ID)
			}
		}
		return ids
	})
}

// sharedSlots counts for each master how many of its slots each replica holds.
func sharedSlots(ranges []slotRange) map[ring.NodeID]map[ring.NodeID]int {
	shared := map[ring.NodeID]map[ring.NodeID]int{}
	for _, s := range ranges {
		if shared[s.master.ID] == nil {
			shared[s.master.ID] = map[ring.NodeID]int{}
		}
		for _, id := range s.replicas {
			shared[s.master.ID][id] += int(s.last-s.first) + 1
		}
	}
	return shared
}
