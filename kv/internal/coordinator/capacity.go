package coordinator

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A leader refuses new data while any member of its group is full. Keys that move cannot follow that rule, because a
// full node usually holds both the partition that they leave and the partition that receives them. Leaders therefore let
// them pass, and the coordinator checks what each move adds to each node, based on the nodes' statuses.
//
// The coordinator knows no limit for a node that is down or that has never answered, so moves may take such a node above its
// memory limit.

const (
	// statusInterval is how old the statuses may get while moves add little.
	statusInterval = 250 * time.Millisecond
	// A round moves at most 1/limitPart of any node's memory limit, or 1/unusedPart of the unused memory if that is more.
	limitPart, unusedPart = 32, 8
	// A round moves at most 1/sparePart of any node's spare disk space.
	sparePart = 16
	// recordBytes is about how much memory a key takes beyond its name and value.
	recordBytes = 100
)

// capacityError is the error of a move for which a node lacks memory or disk space.
type capacityError string

func (e capacityError) Error() string { return string(e) }

// capacities holds how much memory and disk space the nodes have for a change of the partition count.
type capacities struct {
	nodes   map[ring.NodeID]*nodeCapacity // nil until the first request
	askedAt time.Duration
}

// A nodeCapacity is the last status of a node, with what moves have added since. All sizes are in bytes.
type nodeCapacity struct {
	limits     ledger.Limits // zero if the node has not answered
	used       int
	spare      int // see [wire.DiskStatus.Spare]; zero if it does not limit rounds
	sinceAsked int // what moves have added since the last request, which its answer may lack
	traffic    traffic
}

// holds reports whether moves may fill the node with so many bytes.
func (n *nodeCapacity) holds(bytes int) bool {
	return n.limits.HasMemory(ledger.Load{Weight: ledger.Weight{Memory: uint64(max(bytes, 0))}}, ledger.ForRefill)
}

// update asks the members for their status if that is due. It reports whether they have been asked before.
func (s *capacities) update(ctx actors.Context, m ring.Map) (askedBefore bool) {
	askedBefore = s.nodes != nil
	hasGrown := func(member ring.Member) bool {
		n := s.nodes[member.ID]
		return n == nil || (n.limits.Memory > 0 && n.sinceAsked > int(n.limits.Memory/limitPart))
	}
	if ctx.Now()-s.askedAt < statusInterval && !slices.ContainsFunc(m.Members, hasGrown) {
		return askedBefore
	}
	nodes := make(map[ring.NodeID]*nodeCapacity, len(m.Members))
	for _, member := range m.Members {
		n := s.nodes[member.ID]
		if n == nil || member.Failing() { // a node that is down or left behind must not block the others
			n = &nodeCapacity{}
		}
		n.sinceAsked = 0
		nodes[member.ID] = n
		if !member.LeftBehind {
			ctx.Send(actors.Ref{Node: actors.NodeID(member.ID), Name: wire.Name}, wire.StatusRequest{})
		}
	}
	s.nodes, s.askedAt = nodes, ctx.Now()
	return askedBefore
}

func (s *capacities) receive(from ring.NodeID, status wire.NodeStatus, now time.Duration) {
	n := s.nodes[from]
	if n == nil || !status.Recovered {
		return
	}
	n.traffic.note(&status, now)
	limits, present := ledger.OfNode(status)
	n.limits, n.used, n.spare = limits, int(present.Memory)+n.sinceAsked, int(status.Disk.Spare)
	if status.Disk.State >= wire.DiskExhausted { // it takes no keys at all, or its groups do without it
		n.spare = 0
	}
}

// roundBytes reduces the size of a round to what all nodes can take.
func (s *capacities) roundBytes(bytes int) int {
	for _, n := range s.nodes { // any order: the result is a minimum
		if limit := int(n.limits.Memory); limit > 0 {
			bytes = min(bytes, max(limit/limitPart, (limit-n.used)/unusedPart))
		}
	}
	return s.diskBytes(bytes)
}

// diskBytes reduces the size of a round to what all disks can take.
func (s *capacities) diskBytes(bytes int) int {
	for _, n := range s.nodes { // any order: the result is a minimum
		if n.spare > 0 {
			bytes = min(bytes, n.spare/sparePart)
		}
	}
	return max(bytes, 1)
}

// gains holds how many bytes a move adds to each node. A negative number is what the node loses.
type gains map[ring.NodeID]int

// gainsOf takes what each partition gains.
func gainsOf(m ring.Map, partitions []int) gains {
	g := gains{}
	for p, bytes := range partitions {
		for _, id := range m.Holders(p) {
			g[id] += bytes
		}
	}
	return g
}

// check returns an error if the gains would take a node too far above its memory limit.
func (s *capacities) check(m ring.Map, g gains) error {
	for _, member := range m.Members {
		n, gain := s.nodes[member.ID], g[member.ID]
		if n != nil && gain > 0 && !n.holds(n.used+gain) {
			return capacityError(fmt.Sprintf("node %d has reached its memory limit", member.ID))
		}
	}
	return nil
}

// checkCopy is [capacities.check] for a piece of a long value that the partition source holds. The argument copied is the
// length of all pieces so far.
func (s *capacities) checkCopy(m ring.Map, g gains, source, copied int) error {
	lasting := maps.Clone(g)
	for _, id := range m.Holders(source) {
		if n := s.nodes[id]; n != nil && uint64(copied) <= ledger.SecondCopy.Of(n.limits.Memory) {
			delete(lasting, id)
		}
	}
	return s.check(m, lasting)
}

// add records a move that has taken effect.
func (s *capacities) add(g gains) {
	for id, n := range s.nodes { // any order: the nodes are independent
		n.used += g[id]
		n.sinceAsked += g[id]
	}
}
