package ledger

import "github.com/understudy-kv/understudy/kv/wire"

// A Load is what some replicas take on one node.
type Load struct {
	Weight
	// Largest is the disk space of the largest replica. It counts twice, because a replica writes its next snapshot before it removes
	// the previous one.
	Largest uint64
	// Replicas is their number.
	Replicas int
}

// With returns the load with one more replica.
func (l Load) With(w Weight) Load { return Load{l.Plus(w), max(l.Largest, w.Disk), l.Replicas + 1} }

// Without returns the load with one replica less. Largest stays, so the result may be too high.
func (l Load) Without(w Weight) Load {
	less := func(a, b uint64) uint64 { return a - min(a, b) }
	return Load{Weight{less(l.Memory, w.Memory), less(l.Disk, w.Disk), less(l.Evictable, w.Evictable)}, l.Largest, l.Replicas - 1}
}

// DiskSpace returns the disk space that the load needs.
func (l Load) DiskSpace() uint64 { return l.Disk + l.Largest }

// Limits say how much one node can hold. All sizes are in bytes. A node that has not answered has no limits.
type Limits struct {
	// Memory is the memory limit, or zero.
	Memory uint64
	// Refill is the memory limit, or the data of a fuller node with about the same limit. Such a node shows what a burst of writes can
	// leave there.
	Refill uint64
	// Disk is the disk space for data, or zero if it is unknown. Slack is the further space that is kept for writes in flight.
	Disk, Slack uint64
	// Volume is the size of the whole volume.
	Volume    uint64
	DiskState wire.DiskState
	// Full reports that the node has reached its memory limit. An older release reports only this.
	Full bool
	// Evicts reports that the cluster frees memory by evicting keys.
	Evicts bool
}

// A Lack is the resource in which a load does not fit.
type Lack uint8

// The resources.
const (
	Nothing Lack = iota
	Memory
	DiskSpace
)

// Lack returns what the node lacks to hold a load.
func (n Limits) Lack(l Load, a Allowance) Lack {
	switch {
	case n.IsStarved(), n.HasFullDisk() && (a.Disk != Refill || n.Slack == 0):
		return DiskSpace
	case !n.HasDiskSpace(l, a.Disk):
		return DiskSpace
	case !n.HasMemory(l, a):
		return Memory
	}
	return Nothing
}

// LackFor returns what the node lacks to receive a replica beside a load, once it has evicted what it can for that replica.
func (n Limits) LackFor(l Load, w Weight, a Allowance) Lack {
	if kept := n.Memory - min(n.Memory, w.Memory); n.Evicts && n.Memory > 0 && l.Memory > kept {
		freed := min(l.Memory-kept, l.Evictable)
		l.Memory, l.Evictable = l.Memory-freed, l.Evictable-freed
	}
	return n.Lack(l.With(w), a)
}

// HasDiskSpace reports whether a load stays within a share of the disk space.
func (n Limits) HasDiskSpace(l Load, share Percent) bool {
	if share == Refill {
		return n.Disk == 0 || l.DiskSpace() <= n.Disk+n.Slack
	}
	return share.allows(l.DiskSpace(), n.Disk)
}

// HasMemory reports whether a load stays within an allowance of memory.
func (n Limits) HasMemory(l Load, a Allowance) bool {
	staysWritable := l.Lasting() < n.Memory
	switch {
	case n.Memory == 0:
		return !n.Full
	case a.Memory == Refill && Refill.allows(l.Memory, n.Refill):
		return true
	case !staysWritable || !a.Lasting.allows(l.Lasting(), n.Memory):
		return false
	case n.Evicts:
		return Evicting.allows(l.Memory, n.Memory)
	}
	return l.Memory < n.Memory && a.Memory.allows(l.Memory, n.Memory)
}

// MustEvict reports whether the node can hold a load only by evicting keys.
func (n Limits) MustEvict(l Load) bool { return n.Evicts && !Full.allows(l.Memory, n.Memory) }

// IsLarge reports whether a replica is too large to join a node's cache, unless the node evicts keys for it in advance.
func (n Limits) IsLarge(w Weight) bool {
	return n.Evicts && !(Evicting-Full).allows(w.Memory, n.Memory)
}

// NeededMemory returns the lowest memory limit with which a load stays within a share, or zero if the present limit is enough.
func (n Limits) NeededMemory(l Load, share Percent) uint64 {
	if share.allows(l.Lasting(), n.Memory) {
		return 0
	}
	return (100*l.Lasting() + uint64(share) - 1) / uint64(share)
}

// A Fill is a share of a node's capacity in thousandths. Integers make decisions identical on all processors.
type Fill int64

// Whole is the fill of a full node.
const Whole Fill = 1000

// Fill converts a threshold.
func (p Percent) Fill() Fill { return Fill(p) * Whole / 100 }

// Percent rounds a fill for people.
func (f Fill) Percent() int64 { return int64(f+5) / 10 }

func fill(bytes, limit uint64) Fill {
	if limit == 0 {
		return 0
	}
	return Fill(bytes * uint64(Whole) / limit)
}

// Fill returns how close a load takes the node to refusing writes. Memory that eviction can free does not count.
func (n Limits) Fill(l Load) Fill {
	return max(fill(l.Lasting(), n.Memory), fill(l.DiskSpace(), n.Disk))
}

// MemoryFill returns the share of the memory limit that a load takes, with the memory that eviction can free.
func (n Limits) MemoryFill(l Load) Fill {
	if n.Memory == 0 && n.Full {
		return Whole
	}
	return fill(l.Memory, n.Memory)
}

// Peak returns the highest share of any resource that a load takes.
func (n Limits) Peak(l Load) Fill { return max(n.Fill(l), n.MemoryFill(l)) }

// RefusesWrites reports whether the node's memory or disk is full.
func (n Limits) RefusesWrites() bool { return n.Full || n.HasFullDisk() }

// HasFullDisk reports whether the node's disk takes no new data.
func (n Limits) HasFullDisk() bool { return n.DiskState >= wire.DiskFull }

// IsStarved reports whether the node's replicas have no disk space for the data that they must copy.
func (n Limits) IsStarved() bool { return n.DiskState >= wire.DiskStarved }
