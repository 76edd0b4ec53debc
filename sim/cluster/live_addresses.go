package cluster

import "github.com/understudy-kv/understudy/ring"

// addRedisAddresses records where a server of a live cluster answers Redis clients. Only a scaled run lists the replica
// ports, because other programs' tests may rely on a map without replicas.
func (r *run) addRedisAddresses(m *ring.Member) {
	if r.redisAddress == nil {
		return
	}
	m.Redis, m.Standalone, m.Sentinel = r.redisAddress(m.ID), StandaloneAddress(m.ID), SentinelAddress(m.ID)
	if r.plan.Limits.Scale != 0 {
		m.Replica = ReplicaAddress(m.ID)
	}
}
