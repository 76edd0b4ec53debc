package check

import (
	"fmt"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

// Counts checks an automatic partition count against the operator's commands.
type Counts struct {
	directory *Directory
	// owed is set if the operator has reduced the cluster to no more nodes than replicas, and the partition count has
	// yet to return to 1.
	owed bool
}

// NewCounts returns a Counts that reports violations in the same way as d.
func NewCounts(d *Directory) *Counts { return &Counts{directory: d} }

// MapChanged records a new map, with the previous map and the command that changed it.
func (c *Counts) MapChanged(before, after ring.Map, by directory.Command) {
	if by.Kind == directory.Reconcile && requestedCount(after) < requestedCount(before) && !c.owed {
		c.directory.violate(CountKept, 0, "epoch %d lowers the partition count from %d to %d, although no operator has removed a node or raised the replication factor",
			after.Epoch, requestedCount(before), requestedCount(after))
	}
	caused := (by.Kind == directory.Remove && remaining(after) < remaining(before)) || after.Settings.Replicas > before.Settings.Replicas || by.Automatic
	done := after.Partitions() == 1 && !after.Resizing()
	applies := after.AutoGrow && after.Level >= directory.AvailabilityLevel && remaining(after) <= after.Settings.Replicas
	c.owed = (c.owed || caused) && applies && !done
}

// Unsuited returns an error if the automatic count of a healed cluster should still change.
func (c *Counts) Unsuited() error {
	m, up, down := c.directory.Map(), 0, 0
	for _, member := range m.Members {
		switch {
		case member.State != ring.Active:
		case member.Down:
			down++
		default:
			up++
		}
	}
	tooMany := c.owed && down == 0
	tooFew := m.AutoGrow && m.Level >= directory.ResizeLevel && up > m.Settings.Replicas && m.Partitions() < 16
	if tooMany || tooFew {
		return fmt.Errorf("the automatic partition count is still %d, with a node count of %d and a replication factor of %d", m.Partitions(), up, m.Settings.Replicas)
	}
	return nil
}

func requestedCount(m ring.Map) int {
	if m.Resizing() {
		return m.Resize.Partitions
	}
	return m.Partitions()
}

// remaining returns the number of members that are neither joining nor being removed.
func remaining(m ring.Map) (nodes int) {
	for _, member := range m.Members {
		if member.State != ring.Joining && member.State != ring.Removing {
			nodes++
		}
	}
	return nodes
}
