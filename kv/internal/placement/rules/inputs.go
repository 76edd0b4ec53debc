// Package rules decides which prefix rules a cluster should have, and in which partitions. The decisions are pure
// functions of the cluster map and the nodes' statuses. docs/internals/moving-keys.md explains them.
package rules

import (
	"math"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/kv/internal/placement/related"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/ring"
)

// Inputs holds what the nodes report about prefixes, and about their own capacity.
type Inputs struct {
	Map ring.Map
	// Owners is the target placement of the partitions that the cluster has, or is changing to.
	Owners [][]ring.NodeID
	// Rates has the calls of all partitions and the coordinator, and Spanning only the coordinator's calls. In both, the
	// busiest prefix comes first.
	Rates, Spanning []related.Rate
	// Sizes has the prefixes that every partition has measured.
	Sizes map[string]related.Size
	// Bytes is the memory of one copy of all keys.
	Bytes uint64
	// Partitions describes the partitions that may hold keys now.
	Partitions []Partition
	// Capacity is how much of that memory each node can hold, within its memory limit and its disk. Zero means no limit.
	Capacity map[ring.NodeID]uint64
	// Supported reports that each partition has a leader that has reached the feature level of rules.
	Supported bool
	// HashingClients lists the nodes whose data is used by Go clients that know no rules.
	HashingClients []ring.NodeID
	// LacksCapacity reports that the running change is paused for lack of memory or disk space.
	LacksCapacity bool
	// Settled means that the layout is older than the calls in Spanning. Only the controller knows that, and sets it.
	Settled bool
	// Scanned reports that a cluster client is scanning some node's keys.
	Scanned bool
	// BusyCalls is the number of calls per second from which a leader is busy. The controller sets it.
	BusyCalls uint64
}

// A Partition is what the leader of a partition has measured.
type Partition struct {
	Leader ring.NodeID
	// Calls counts all calls per minute.
	Calls uint64
	// Unruled is the memory of the keys that stay in the partition whatever happens to the rules. It is zero if that is unknown.
	Unruled uint64
	// Evictable is the memory that eviction can free.
	Evictable uint64
}

// NewInputs describes a surveyed cluster with the target placement goal.
func NewInputs(cluster survey.Survey, l ledger.Ledger, goal ring.Map) Inputs {
	m := cluster.Map
	count := m.Partitions()
	if m.Resizing() && m.Resize.Partitions <= len(m.Owners) {
		count = m.Resize.Partitions
	}
	s := Inputs{
		Map: m, Owners: goal.Owners[:count], Supported: true,
		Sizes: map[string]related.Size{}, Capacity: map[ring.NodeID]uint64{},
	}
	for _, member := range m.Members {
		status := cluster.Status(member.ID)
		if !member.LeftBehind { // like a dead node, it sets no limit
			s.Capacity[member.ID] = l.Capacity(member.ID, math.MaxUint64) // a rule can make its partition any size
		}
		s.Scanned = s.Scanned || status.Scanned
		if status.HashingClients > 0 {
			s.HashingClients = append(s.HashingClients, member.ID)
		}
	}
	var rates []related.Rate
	sums, measured := map[string]related.Size{}, map[string]int{}
	ruled := ruledPrefixes(m)
	for p := range m.Span() {
		id, leader := cluster.Leader(p)
		s.Supported = s.Supported && leader.Summary.Level >= directory.RulesLevel
		s.Bytes += leader.Summary.MemoryBytes
		report := related.DecodeReport(leader.Report)
		rates = append(rates, report.Rates...)
		s.Partitions = append(s.Partitions, Partition{
			Leader: ring.NodeID(leader.Raft.Leader), Calls: 60 * leader.CallRate,
			Unruled: bytesOutside(ruled, leader.Summary.MemoryBytes, report.Sizes), Evictable: leader.Summary.EvictableBytes,
		})
		for _, size := range report.Sizes {
			size.Add(sums[size.Prefix])
			sums[size.Prefix] = size
			measured[size.Prefix]++
			if measured[size.Prefix] == m.Span() {
				s.Sizes[size.Prefix] = size
			}
		}
		if p == 0 && id != 0 {
			coordinator := cluster.Status(id).Coordinator
			s.Spanning = related.DecodeReport(coordinator.Report).Rates
			s.LacksCapacity = m.Resizing() && coordinator.LacksRoomFor != 0 && coordinator.LacksRoomFor == m.Resize.Epoch
		}
	}
	s.Rates = sumByPrefix(append(rates, s.Spanning...))
	return s
}

// ruledPrefixes returns the prefixes of the rules that are wanted, in force or arriving, unless they lie within each other.
func ruledPrefixes(m ring.Map) (outermost []string) {
	var all []string
	for _, rules := range []ring.Rules{m.Rules, m.Layout.Rules, m.Resize.Rules} {
		for rule := range rules.All() {
			all = append(all, rule.Prefix)
		}
	}
	slices.Sort(all)
	for _, prefix := range all {
		if len(outermost) == 0 || !strings.HasPrefix(prefix, outermost[len(outermost)-1]) {
			outermost = append(outermost, prefix)
		}
	}
	return outermost
}

// bytesOutside subtracts the sizes of some prefixes from a partition's bytes. It returns zero if a size is missing.
func bytesOutside(prefixes []string, bytes uint64, sizes []related.Size) uint64 {
	for _, prefix := range prefixes {
		i := slices.IndexFunc(sizes, func(size related.Size) bool { return size.Prefix == prefix })
		if i < 0 {
			return 0
		}
		bytes -= min(bytes, sizes[i].Bytes)
	}
	return bytes
}

func sumByPrefix(rates []related.Rate) (sums []related.Rate) {
	slices.SortFunc(rates, func(a, b related.Rate) int { return strings.Compare(a.Prefix, b.Prefix) })
	for _, rate := range rates {
		if len(sums) == 0 || sums[len(sums)-1].Prefix != rate.Prefix {
			sums = append(sums, related.Rate{Prefix: rate.Prefix})
		}
		sums[len(sums)-1].Last += rate.Last
		sums[len(sums)-1].Before += rate.Before
		sums[len(sums)-1].Families |= rate.Families
	}
	related.SortRates(sums)
	return sums
}

// Calls returns the calls per minute that a rule with this prefix keeps within one partition.
func (s Inputs) Calls(prefix string) uint64 { return sumWithin(s.Rates, prefix).Last }

func sumWithin(rates []related.Rate, prefix string) (sum related.Rate) {
	for _, rate := range rates {
		if strings.HasPrefix(rate.Prefix, prefix) {
			sum.Last, sum.Before = sum.Last+rate.Last, sum.Before+rate.Before
		}
	}
	return sum
}

// HasSizes reports whether all the given rules have been measured.
func (s Inputs) HasSizes(rules ring.Rules) bool {
	for rule := range rules.All() {
		if _, measured := s.Sizes[rule.Prefix]; !measured {
			return false
		}
	}
	return true
}
