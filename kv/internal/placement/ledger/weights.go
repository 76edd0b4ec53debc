package ledger

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A Weight is the memory and disk space that replicas use, in bytes.
type Weight struct {
	Memory, Disk uint64
	Evictable    uint64 // the part of Memory that eviction can free
}

// Plus returns the sum of two weights.
func (w Weight) Plus(other Weight) Weight {
	return Weight{w.Memory + other.Memory, w.Disk + other.Disk, w.Evictable + other.Evictable}
}

// Times returns the weight multiplied by a fraction.
func (w Weight) Times(numerator, denominator uint64) Weight {
	return Weight{w.Memory * numerator / denominator, w.Disk * numerator / denominator, w.Evictable * numerator / denominator}
}

// Lasting returns the memory that eviction cannot free. A cache that evicts is full on purpose.
func (w Weight) Lasting() uint64 { return w.Memory - min(w.Memory, w.Evictable) }

func (w Weight) atLeast(other Weight) Weight {
	return Weight{max(w.Memory, other.Memory), max(w.Disk, other.Disk), max(w.Evictable, other.Evictable)}
}

// indexBytes is the part of a key's memory that snapshots do not need. It is used for nodes that do not report their
// snapshots' length.
const indexBytes = 80

// weightOf returns the weight of a replica, given the weight of all replicas of its node.
func weightOf(replica message.Summary, all Weight) Weight {
	memory, evictable := replica.MemoryBytes, replica.EvictableBytes
	if evictable == 0 && replica.Items > 0 { // an older release reports only the number of keys
		evictable = memory / replica.Items * replica.Evictable
	}
	if memory > 0 && all.Disk > 0 {
		return Weight{memory, uint64(float64(all.Disk) * float64(memory) / float64(all.Memory)), evictable}
	}
	return Weight{memory, memory - min(memory, replica.Items*indexBytes), evictable}
}

// A Replica names the replica of a partition on a node.
type Replica struct {
	Partition int
	Node      ring.NodeID
}

// replicaWeights returns the weights of the replicas that the members report.
func replicaWeights(s survey.Survey) map[Replica]Weight {
	m := s.Map
	weights := make(map[Replica]Weight, len(m.Owners)*m.Replicas)
	for _, member := range m.Members {
		if member.LeftBehind { // its replicas may hold data that was deleted long ago
			continue
		}
		status := s.Status(member.ID)
		all := Weight{Memory: status.DataBytes(), Disk: status.Disk.Data}
		for _, replica := range status.Replicas {
			weights[Replica{wire.Partition(replica.Group), member.ID}] = weightOf(replica.Summary, all)
		}
	}
	return weights
}

// partitionWeights returns the weight of the largest replica of each partition, once that replica has replayed its log.
func partitionWeights(s survey.Survey, replicas map[Replica]Weight) []Weight {
	m := s.Map
	weights := make([]Weight, len(m.Owners))
	for p := range weights {
		weights[p].Memory = memoryAfterReplay(s, p)
		for _, id := range m.Holders(p) {
			weights[p] = weights[p].atLeast(replicas[Replica{p, id}])
		}
	}
	estimateUnknown(s, weights)
	return weights
}

// estimateUnknown gives each partition without a working owner at least the average weight of the other partitions. Its damaged
// replicas look empty, but they need their capacity again as soon as another owner returns.
func estimateUnknown(s survey.Survey, weights []Weight) {
	m := s.Map
	var total Weight
	var unknown []int
	for p := range m.Span() {
		works := func(id ring.NodeID) bool {
			replica, reported := s.Status(id).Replica(p)
			return reported && !replica.Raft.Damaged && replica.Stopped == ""
		}
		if slices.ContainsFunc(m.Owners[p], works) {
			total = total.Plus(weights[p])
		} else {
			unknown = append(unknown, p)
		}
	}
	known := uint64(max(m.Span()-len(unknown), 1))
	for _, p := range unknown {
		weights[p] = weights[p].atLeast(total.Times(1, known))
	}
}

// memoryAfterReplay estimates the memory of a partition that has no leader, and returns zero for other partitions. A replica that
// has restarted applies its log only once a leader confirms it, so its data looks smaller until then.
func memoryAfterReplay(s survey.Survey, p int) (bytes uint64) {
	for _, id := range s.Map.Holders(p) {
		replica, _ := s.Status(id).Replica(p)
		log := replica.Raft
		if log.Leader != 0 {
			return 0
		}
		if log.Last > log.Delivered && log.Last >= log.First {
			unapplied := uint64(log.LogBytes) * uint64(log.Last-log.Delivered) / uint64(log.Last-log.First+1)
			bytes = max(bytes, replica.Summary.MemoryBytes+unapplied)
		}
	}
	return bytes
}

// evicts reports whether the cluster has an eviction policy, and has found keys to evict.
func evicts(s survey.Survey) bool {
	hasPolicy, hasEvicted := false, false
	for _, member := range s.Map.Members {
		for _, replica := range s.Status(member.ID).Replicas {
			hasEvicted = hasEvicted || replica.Summary.Evicted > 0
			if encoded := replica.Summary.Eviction; encoded != "" {
				setting, _ := eviction.Decode([]byte(encoded)) // an unknown setting counts as none
				hasPolicy = hasPolicy || setting.Policy != eviction.None
			}
		}
	}
	return hasPolicy && hasEvicted
}
