package blackbox

import (
	"math"
	"slices"
	"time"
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
}

// Faults are what was done to a cluster during a run.
type Faults struct {
	// Tolerated is how many nodes can fail while every Raft group keeps a majority.
	Tolerated int
	List      []Fault
}

// endless is the end of a period that outlasts the run.
const endless time.Duration = math.MaxInt64

func (p Period) length() time.Duration         { return p.To - p.From }
func (p Period) contains(t time.Duration) bool { return p.From <= t && t < p.To }
func (p Period) overlaps(q Period) bool        { return p.From <= q.To && q.From <= p.To }

// within returns the part of p that lies in q. Its length is negative if they do not overlap.
func (p Period) within(q Period) Period { return Period{max(p.From, q.From), min(p.To, q.To)} }

// during returns the faults that overlap a period.
func (f Faults) during(p Period) []Fault {
	return slices.DeleteFunc(slices.Clone(f.List), func(one Fault) bool { return !one.overlaps(p) })
}

func (f Fault) hits(node string) bool { return f.Node == node || f.Peer == node }

// of returns the faults of a node and of its links in a period.
func (f Faults) of(node string, p Period) []Fault {
	return slices.DeleteFunc(f.during(p), func(one Fault) bool { return !one.hits(node) })
}

// spare reports whether a node is healthy throughout a period, and has at most one broken link. Nodes relay around such a link.
func (f Faults) spare(node string, p Period) bool {
	own := f.of(node, p)
	return len(own) == 0 || (len(own) == 1 && own[0].Effect == BrokenLink)
}

// beginnings counts the different times in a period at which faults begin.
func (f Faults) beginnings(p Period) int {
	times := map[time.Duration]bool{}
	for _, one := range f.List {
		if p.contains(one.From) {
			times[one.From] = true
		}
	}
	return len(times)
}

// keepMajority reports whether a healthy majority exists throughout a period.
func (f Faults) keepMajority(p Period) bool {
	losesMajority := func(one Fault) bool { return p.contains(one.From) && !f.leaveMajority(one.From) }
	return f.leaveMajority(p.From) && !slices.ContainsFunc(f.List, losesMajority)
}

// leaveMajority reports whether every group has a majority of healthy replicas that can reach each other at some time.
func (f Faults) leaveMajority(at time.Duration) bool {
	isHarmless := func(one Fault) bool { return !one.contains(at) || one.Effect == Election }
	return confined(slices.DeleteFunc(slices.Clone(f.List), isHarmless), f.Tolerated)
}

// confined reports whether there are at most n nodes without which no fault is left.
func confined(faults []Fault, n int) bool {
	if len(faults) == 0 {
		return true
	}
	if n == 0 || faults[0].Effect == Unbounded {
		return false
	}
	for _, node := range []string{faults[0].Node, faults[0].Peer} {
		hits := func(one Fault) bool { return one.hits(node) }
		if node != "" && confined(slices.DeleteFunc(slices.Clone(faults), hits), n-1) {
			return true
		}
	}
	return false
}

// stablePeriods returns the periods before end in which a healthy majority exists and no fault begins. The end of a fault
// starts a new period only if it restores the majority.
func (f Faults) stablePeriods(end time.Duration) (periods []Period) {
	changes := []time.Duration{0}
	for _, one := range f.List {
		changes = append(changes, one.From, one.To)
	}
	slices.Sort(changes)
	stable := false
	for _, at := range slices.Compact(changes) {
		begins := slices.ContainsFunc(f.List, func(one Fault) bool { return one.From == at })
		if at >= end || (stable && !begins) {
			continue
		}
		if stable {
			periods[len(periods)-1].To = at
		}
		stable = f.leaveMajority(at)
		if stable {
			periods = append(periods, Period{at, end})
		}
	}
	return periods
}
