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

const (
	// statusInterval is how old the statuses may get while moves add little.
	statusInterval = 250 * time.Millisecond
	// A node needs a long value twice while it moves between two of its partitions. The copy may take 1/copyPart of the limit.
	copyPart = 4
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
	limit, used int // zero if the node has no memory limit, or has not answered
	spare       int // see [wire.DiskStatus.Spare]; zero if it does not limit rounds
	sinceAsked  int // what moves have added since the last request, which its answer may lack
	traffic     traffic
}

// update asks the members for their status if that is due. It reports whether they have been asked before.
func (s *capacities) update(ctx actors.Context, m ring.Map) (askedBefore bool) {
	askedBefore = s.nodes != nil
	hasGrown := func(member ring.Member) bool {
		n := s.nodes[member.ID]
		return n == nil || (n.limit > 0 && n.sinceAsked > n.limit/limitPart)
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
	n.limit, n.used, n.spare = int(status.MaxMemory), int(status.DataBytes())+n.sinceAsked, int(status.Disk.Spare)
	if status.Disk.State >= wire.DiskExhausted { // it takes no keys at all, or its groups do without it
		n.spare = 0
	}
}

// roundBytes reduces the size of a round to what all nodes can take.
func (s *capacities) roundBytes(bytes int) int {
	for _, n := range s.nodes { // any order: the result is a minimum
		if n.limit > 0 {
			bytes = min(bytes, max(n.limit/limitPart, (n.limit-n.used)/unusedPart))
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
		if n != nil && n.limit > 0 && gain > 0 && n.used+gain > int(ledger.Refill.Of(uint64(n.limit))) {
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
		if n := s.nodes[id]; n != nil && copied <= n.limit/copyPart {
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
