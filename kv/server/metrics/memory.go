package metrics

import (
	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/internal/budget"
	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/kv/server/resp"
	"github.com/understudy-kv/understudy/kv/server/setup"
)

var (
	maxMemory    = newDesc("max_memory_bytes", "Limit of the memory for keys and values, or zero if there is none.")
	capacity     = newDesc("memory_capacity_bytes", "Memory of the machine, or the limit of the container if that is lower.")
	memoryBudget = newDesc("memory_budget_bytes", "Memory that the whole node may use, or zero if it has no budget.")
	shareSize    = newDesc("memory_share_bytes", "Size of each share of the memory budget: data, clients, work, logs, peers, garbage or process.", "share")
	shareUse     = newDesc("memory_used_bytes", "Memory in use, by the share of the budget that it counts against. "+
		"Garbage also uses whatever the other shares leave free.", "share")
	stalled     = newDesc("connections_stalled_total", "Number of Redis connections closed because they stalled while others needed their memory.")
	evictable   = newDesc("evictable_bytes", "Estimated memory of the keys and values on this node that the eviction policy covers.")
	evictedKeys = newDesc("evicted_keys_total", "Number of keys that the replicas on this node have evicted.")
)

// collectMemory reports the node's limits, and the size and use of each share of its budget.
func collectMemory(s *admin.State, redis resp.Stats, peers tcp.Stats, gauge func(*prometheus.Desc, float64, ...string)) {
	gauge(maxMemory, float64(s.MaxMemory))
	gauge(evictable, float64(s.Memory.Evictable))
	if bytes, known := memoryCapacity(); known {
		gauge(capacity, float64(bytes))
	}
	total := int64(s.Process.MemoryBudget)
	gauge(memoryBudget, float64(total))
	shares, process := budget.Divide(total), setup.SampleProcessMemory()
	for _, share := range []struct {
		name       string
		size, used int64
	}{
		{"data", shares.Data, int64(s.DataBytes())},
		{"clients", shares.Clients, redis.MemoryBytes},
		{"work", shares.Work, s.Memory.Work},
		{"logs", shares.Logs, s.Memory.Logs},
		{"peers", shares.Peers, int64(peers.QueuedBytes)},
		{"garbage", shares.Garbage, process.Runtime - process.Needed},
		{"process", shares.Process, process.Outside},
	} {
		gauge(shareUse, float64(share.used), share.name)
		if total > 0 {
			gauge(shareSize, float64(share.size), share.name)
		}
	}
}

// memoryCapacity returns the memory of the machine, or the limit of the container if that is lower.
func memoryCapacity() (bytes uint64, known bool) {
	for _, source := range []memlimit.Provider{memlimit.FromSystem, memlimit.FromCgroup} {
		if limit, err := source(); err == nil && (!known || limit < bytes) {
			bytes, known = limit, true
		}
	}
	return bytes, known
}
