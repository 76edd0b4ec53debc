// Package librarymemory finds out how much memory the function libraries may take. Every partition holds all libraries, so one load
// grows a node once for each of its replicas, and no single leader can tell whether it fits.
package librarymemory

import (
	"context"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// statusTimeout is how long a load waits for one node.
const statusTimeout = 500 * time.Millisecond

// Nodes answer with their status.
type Nodes interface {
	Status(context.Context, actors.NodeID) (wire.NodeStatus, error)
}

// Limit returns the memory that the libraries may take in each partition, for the MemoryLimit of a change. It returns zero if nothing
// limits them. A node that is failing or does not answer sets no limit.
func Limit(ctx context.Context, m ring.Map, nodes Nodes) (limit int64) {
	if m.Level < store.LimitsLevel {
		return 0
	}
	for _, member := range m.Members {
		replicas := countReplicas(m, member.ID)
		if member.Failing() || replicas == 0 {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, statusTimeout)
		status, err := nodes.Status(asking, actors.NodeID(member.ID))
		cancel()
		room, isLimited := ledger.LibraryRoom(status)
		if err != nil || !isLimited {
			continue
		}
		share := max(int64(room)/replicas, 1)
		if limit == 0 || share < limit {
			limit = share
		}
	}
	return limit
}

// countReplicas counts the partitions that a node holds or is receiving, including those of a pending change of the partition count.
func countReplicas(m ring.Map, id ring.NodeID) (replicas int64) {
	for p := range min(max(m.Span(), m.Resize.Partitions), len(m.Owners)) {
		if slices.Contains(m.Holders(p), id) {
			replicas++
		}
	}
	return replicas
}
