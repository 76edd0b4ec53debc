package planner

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/balance"
	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/ring"
)

// ResizeShortages returns the nodes that lack the room for a change to count partitions. It assumes that keys are spread evenly. A
// node's data then grows or shrinks steadily during the change, so only its final size matters, and a full node is no obstacle
// unless its data grows. Each new partition also gets a copy of the function libraries.
func (s State) ResizeShortages(count int) (list []Shortage) {
	m, total, libraries := s.Map, s.Ledger.Total(), s.LibraryBytes()
	before, after := shares(holdersOf(m, m.Partitions()), m.Partitions()), shares(holdersOf(m, count), count)
	allowance := ledger.ForOptional
	if count > m.Partitions() {
		after = shares(s.predictGrowth(count), count)
		isFilled := func(n ring.Member) bool {
			return s.Ledger.Limits[n.ID].MemoryFill(s.Ledger.Present(n.ID)) > ledger.Optional.Fill()
		}
		if slices.ContainsFunc(m.Members, isFilled) {
			allowance = ledger.ForRequest // the change is the way to relieve that node
		}
	}
	for _, member := range m.Members {
		id, limits := member.ID, s.Ledger.Limits[member.ID]
		if after[id] == 0 || member.LeftBehind {
			continue
		}
		needed := s.Ledger.Present(id)
		needed.Memory = uint64((float64(total.Memory) + float64(libraries)*float64(count-m.Partitions())) * after[id])
		needed.Evictable = 0 // moving keys are not evicted in advance
		needed.Disk += uint64(float64(total.Disk) * diskGrowth(before[id], after[id], m.Partitions(), count))
		grows := after[id] > before[id] || (libraries > 0 && float64(needed.Memory) > float64(total.Memory)*before[id])
		var sizes string
		switch {
		case limits.HasFullDisk() && count < m.Partitions():
			sizes = fmt.Sprintf("the disk of node %d is full, and fewer partitions need more space", id)
		case limits.Memory > 0 && grows && !limits.HasMemory(needed, allowance):
			sizes = fmt.Sprintf("node %d would need %s, which is more than %d%% of its --max-memory of %s (it holds %s now)",
				id, Mebibytes(needed.Memory), allowance.Memory, Mebibytes(limits.Memory), Mebibytes(s.Ledger.Present(id).Memory))
			if libraries > 0 {
				sizes += ", including " + Mebibytes(uint64(float64(libraries)*float64(count)*after[id])) + " for function libraries"
			}
		case !limits.HasDiskSpace(needed, ledger.Full):
			sizes = s.describeShortage(id, ledger.DiskSpace, needed)
		default:
			continue
		}
		list = append(list, Shortage{Node: id, Sizes: sizes})
	}
	return list
}

// describeShortage compares a load with what a node has.
func (s State) describeShortage(id ring.NodeID, lack ledger.Lack, needed ledger.Load) string {
	limits, present := s.Ledger.Limits[id], s.Ledger.Present(id)
	if lack == ledger.DiskSpace {
		growth := needed.DiskSpace() - min(needed.DiskSpace(), present.DiskSpace())
		return fmt.Sprintf("node %d would need %s more disk space, but its volume has room for only %s", id, Mebibytes(growth), Mebibytes(s.Ledger.Room(id)))
	}
	bytes, condition := needed.Memory, ""
	if s.Ledger.Evicts && !limits.HasMemory(ledger.Load{Weight: ledger.Weight{Memory: needed.Lasting()}}, ledger.ForOptionalBesideDeath) {
		bytes, condition = needed.Lasting(), " for data that cannot be evicted"
	}
	return fmt.Sprintf("node %d would need %s%s, but its --max-memory is %s (it holds %s now)",
		id, Mebibytes(bytes), condition, Mebibytes(limits.Memory), Mebibytes(present.Memory))
}

// diskGrowth returns the share of all snapshots that a node needs beyond its present space, if its share of the keys and the
// partition count change. A partition's growth counts twice, because a new snapshot is written before the previous one is removed.
func diskGrowth(before, after float64, oldCount, newCount int) float64 {
	largestGrowth := 1/float64(newCount) - 1/float64(oldCount)
	if before == 0 {
		largestGrowth = max(largestGrowth, 0)
	}
	return max(max(after-before, 0)+largestGrowth, 0)
}

// LibraryBytes returns the memory that the function libraries take in one partition.
func (s State) LibraryBytes() (bytes uint64) {
	for _, id := range s.Map.Holders(0) {
		if !s.member(id).LeftBehind {
			replica, _ := s.Status(id).Replica(0)
			bytes = max(bytes, replica.Summary.LibraryBytes)
		}
	}
	return bytes
}

// holdersOf returns the nodes of count partitions. Existing groups stay where they are, and missing groups go to the active members
// that are up. With too few of those, the missing groups are left out, because the change waits anyway.
func holdersOf(m ring.Map, count int) (groups [][]ring.NodeID) {
	for p := range min(count, len(m.Owners)) {
		groups = append(groups, m.Holders(p))
	}
	if count > len(m.Owners) {
		added, _ := directory.NewGroups(m, count, upMembers(m))
		for _, g := range added {
			groups = append(groups, g.To)
		}
	}
	return groups
}

// shares returns the fraction of all keys that each node holds, if some groups are count partitions.
func shares(groups [][]ring.NodeID, count int) map[ring.NodeID]float64 {
	shares := map[ring.NodeID]float64{}
	for _, id := range slices.Concat(groups...) {
		shares[id]++
	}
	for id := range shares { // any order: the nodes are independent
		shares[id] /= float64(count)
	}
	return shares
}

// predictGrowth returns the owners of count partitions once the keys have been spread, and the planner's moves have come to rest. The
// goal gets its exceptions before the keys move, and does not change while they do.
func (s State) predictGrowth(count int) [][]ring.NodeID {
	holders := holdersOf(s.Map, count)
	m, goal, err := balance.Grown(s.Survey, s.Ledger, count, nil)
	if err != nil || len(holders) < count {
		return holders
	}
	copy(m.Owners[len(s.Map.Owners):], holders[min(len(s.Map.Owners), count):])
	s.Map, s.Goal, s.Ledger = m, goal, s.Ledger.Spread(count, len(m.Owners))
	rest, _ := predict(s, 0)
	return rest.Map.Owners[:count]
}

func upMembers(m ring.Map) []ring.Member {
	return slices.DeleteFunc(slices.Clone(m.Members), func(member ring.Member) bool { return member.State != ring.Active || member.Failing() })
}
