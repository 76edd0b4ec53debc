package driver

import (
	"math"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/sim/exempt"
)

// An Effect is what a fault does to the nodes of a cluster.
type Effect uint8

// The effects.
const (
	// Election means that leadership moves, while all nodes stay healthy.
	Election Effect = iota + 1
	// Down means that a node has no process.
	Down
	// CutOff means that a node certainly cannot serve, because it is paused or cannot exchange packets with any other node.
	CutOff
	// Impaired means that a node may or may not be able to serve, for example because its disk is slow.
	Impaired
	// BrokenLink means that packets between two nodes are lost or delayed, in one direction or both.
	BrokenLink
	// Unbounded means that any number of nodes may be unable to serve.
	Unbounded
)

// A Fault is a fault as it was injected.
type Fault struct {
	Period
	Effect Effect
	// Node is the [Node.Address] of the affected node. Peer is the other end of a broken link.
	Node, Peer string
	// Silent is set if the node may leave its clients without an answer, and without closing their connections.
	Silent bool
	// FlapTime, unless zero, means that the node is cut off again and again, each time for this long.
	FlapTime time.Duration
	// Unreachable is set if the node's process certainly receives nothing from clients.
	Unreachable bool
	// Paused is set if the node's process does not run.
	Paused bool
	// FullDisk is set if another program keeps the node's volume full.
	FullDisk bool
	// SlowDisk is set if all syncs of the node are slow.
	SlowDisk bool
	// Lossy is set if the links lose packets or are congested, but still work at times.
	Lossy bool
	// Distant is set if the links work, but have a long round trip and little bandwidth.
	Distant bool
	// Spare is set if every group is known to keep its majority without the node, whatever [Faults.Tolerated] is.
	Spare bool
	// Exemption, unless nil, is set if the fault was not injected like this, but stands for a reason to expect no availability.
	Exemption *exempt.Row
}

// A Quorum is a set of nodes of which some Raft group needs a majority during a period.
type Quorum struct {
	Period
	Voters []string
}

// A Handover is a change of the Sentinel master that an operator has asked for.
type Handover struct {
	Period
	Former string
	// Forced is set if the former master is replaced as if it had failed, without draining its clients.
	Forced bool
}

// Faults lists the faults that were injected into a cluster during a run.
type Faults struct {
	// Tolerated is how many nodes can fail while every Raft group keeps a majority. It applies only if Quorums is nil.
	Tolerated int
	Quorums   []Quorum
	List      []Fault
	// Handovers omits the changes that clients have ordered with SENTINEL FAILOVER.
	Handovers []Handover
	// Clocks covers the periods in which some clock was wrong.
	Clocks []ClockSample
	// Lost has the [Node.Address] of each node whose disk was wiped. Such a node must not serve again.
	Lost []string
	// TooFar has, by [Node.Address], the nodes to which a node's link stays so slow that one of the two may withdraw.
	TooFar map[string][]string
	// DiskStalls has, by [Node.Address], the times at which syncs of at least 250 ms ended. They need no injected fault.
	DiskStalls map[string][]time.Duration
}

// InjectedFaults returns [Config.Faults]. If the faults are not known, it returns one that may explain anything.
func (r *run) InjectedFaults() Faults {
	faults := Faults{List: []Fault{{Period: Period{0, Endless}, Effect: Unbounded}}}
	if r.Faults != nil && !r.Canceled() {
		r.Wait(func() { faults = r.Faults() })
	}
	return faults
}

// ServiceTime is the guarantee of availability: how soon after a fault every application is served again.
const ServiceTime = 10 * time.Second

// Endless is the end of a period that outlasts the run.
const Endless time.Duration = math.MaxInt64

// Length returns the duration of p.
func (p Period) Length() time.Duration { return p.To - p.From }

// Contains reports whether t lies in p, which excludes its end.
func (p Period) Contains(t time.Duration) bool { return p.From <= t && t < p.To }
func (p Period) overlaps(q Period) bool        { return p.From <= q.To && q.From <= p.To }

// Within returns the part of p that lies in q. Its length is negative if they do not overlap.
func (p Period) Within(q Period) Period { return Period{max(p.From, q.From), min(p.To, q.To)} }

// During returns the faults that overlap a period.
func (f Faults) During(p Period) []Fault {
	return slices.DeleteFunc(slices.Clone(f.List), func(one Fault) bool { return !one.overlaps(p) })
}

func (f Fault) hits(node string) bool { return f.Node == node || f.Peer == node }

// Of returns the faults of a node and of its links in a period.
func (f Faults) Of(node string, p Period) []Fault {
	return slices.DeleteFunc(f.During(p), func(one Fault) bool { return !one.hits(node) })
}

// LeaveHealthy reports whether a node is healthy throughout a period. One broken link is allowed, because nodes relay
// around it. They keep using a lossy link, so one of its ends must give up its clients.
func (f Faults) LeaveHealthy(node string, p Period) bool {
	own := f.Of(node, p)
	return len(own) == 0 || (len(own) == 1 && own[0].Effect == BrokenLink && !own[0].Lossy)
}

// HasStallingDisk reports whether a node's disk has stalled often enough before a given time that the cluster may mark it as
// slow. The rule is in the section "Slow disks" of docs/operate/partitions.md.
func (f Faults) HasStallingDisk(node string, at time.Duration) bool {
	const minStalls, window = 3, 2 * time.Minute
	stalls := 0
	for _, endedAt := range f.DiskStalls[node] {
		if (Period{at - window, at}).Contains(endedAt) {
			stalls++
		}
	}
	return stalls >= minStalls
}

// Beginnings counts the distinct times in a period at which faults begin.
func (f Faults) Beginnings(p Period) int {
	times := map[time.Duration]bool{}
	for _, one := range f.List {
		if p.Contains(one.From) {
			times[one.From] = true
		}
	}
	return len(times)
}

// KeepMajority reports whether a healthy majority exists throughout a period.
func (f Faults) KeepMajority(p Period) bool {
	losesMajority := func(at time.Duration) bool { return p.Contains(at) && !f.LeaveMajority(at) }
	return f.LeaveMajority(p.From) && !slices.ContainsFunc(f.changes(), losesMajority)
}

// changes returns, in order, the start of the run and the times at which a fault or a quorum begins or ends.
func (f Faults) changes() []time.Duration {
	times := []time.Duration{0}
	for _, one := range f.List {
		times = append(times, one.From, one.To)
	}
	for _, q := range f.Quorums {
		times = append(times, q.From, q.To)
	}
	slices.Sort(times)
	return slices.Compact(times)
}

// Without returns the faults except those that stand for an exemption.
func (f Faults) Without(row *exempt.Row) Faults {
	f.List = slices.DeleteFunc(slices.Clone(f.List), func(one Fault) bool { return one.Exemption == row })
	return f
}

// LeaveMajority reports whether, at a given time, every group has a majority of healthy replicas that can reach each
// other.
func (f Faults) LeaveMajority(at time.Duration) bool {
	isHarmless := func(one Fault) bool {
		spares := func(other Fault) bool { return other.Spare && other.Node == one.Node && other.Contains(at) }
		return !one.Contains(at) || one.Effect == Election || slices.ContainsFunc(f.List, spares)
	}
	return f.confined(slices.DeleteFunc(slices.Clone(f.List), isHarmless), nil, at)
}

// tolerates reports whether every group has a majority without some nodes.
func (f Faults) tolerates(failed []string, at time.Duration) bool {
	if f.Quorums == nil {
		return len(failed) <= f.Tolerated
	}
	return !slices.ContainsFunc(f.Quorums, func(q Quorum) bool {
		left := len(q.Voters)
		for _, node := range failed {
			if slices.Contains(q.Voters, node) {
				left--
			}
		}
		return q.Contains(at) && 2*left <= len(q.Voters)
	})
}

// confined reports whether every group has a majority without the failed nodes, and without further nodes that have all the faults.
func (f Faults) confined(faults []Fault, failed []string, at time.Duration) bool {
	switch {
	case !f.tolerates(failed, at):
		return false
	case len(faults) == 0:
		return true
	case faults[0].Effect == Unbounded:
		return false
	}
	for _, node := range []string{faults[0].Node, faults[0].Peer} {
		hits := func(one Fault) bool { return one.hits(node) }
		if node != "" && f.confined(slices.DeleteFunc(slices.Clone(faults), hits), append(slices.Clip(failed), node), at) {
			return true
		}
	}
	return false
}

// StablePeriods returns the periods before end in which a healthy majority exists and no fault begins. The end of a fault
// starts a new period only if it restores the majority.
func (f Faults) StablePeriods(end time.Duration) (periods []Period) {
	stable := false
	for _, at := range f.changes() {
		begins := slices.ContainsFunc(f.List, func(one Fault) bool { return one.From == at })
		if at >= end || (stable && !begins && f.LeaveMajority(at)) {
			continue
		}
		if stable {
			periods[len(periods)-1].To = at
		}
		stable = f.LeaveMajority(at)
		if stable {
			periods = append(periods, Period{at, end})
		}
	}
	return periods
}
