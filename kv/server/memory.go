package server

import (
	"fmt"

	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/kv/internal/budget"
	"github.com/understudy-kv/understudy/kv/server/setup"
)

// A note in the data directory records that the node takes its memory limit from its budget. Directories of earlier
// releases have no such note, so an upgrade does not make a node reject writes that it accepted before.
const (
	memoryNote     = "memory"
	limitName      = "limit"
	automaticValue = "auto"
)

// chooseMemoryLimit takes the memory limit from the budget if the data directory or the user asks for that, and records
// the choice. An embedded node has only the limit that it is given.
func (c *nodeConfig) chooseMemoryLimit(store *disk.Store) error {
	if c.embedded() || c.memoryBudget == 0 {
		return nil
	}
	note, damage := disk.ReadNote(c.dir, memoryNote)
	recorded := note.Values[limitName] == automaticValue
	automatic := c.process.MemoryLimit == setup.LimitFromBudget
	if c.process.MemoryLimit == setup.LimitAsBefore {
		if damage != nil {
			c.log.Warn("cannot read whether the previous start had a memory limit: assuming --max-memory auto", "error", damage)
		}
		isNew := store.Incarnation() == 1
		automatic = recorded || isNew || damage != nil
	}
	if automatic && c.maxMemory == 0 {
		c.maxMemory, c.automaticLimit = max(budget.Divide(c.memoryBudget).Data, mib), true
	}
	if automatic == recorded && damage == nil {
		return nil
	}
	values := map[string]string{}
	if automatic {
		values[limitName] = automaticValue
	}
	if err := store.WriteNote(memoryNote, values); err != nil {
		return fmt.Errorf("cannot record the memory limit: %w", err)
	}
	return nil
}

// reportMemory passes the node's budget and limit to the binary.
func (s *Server) reportMemory() {
	c, monitor := &s.config, s.monitor
	if c.embedded() || c.process.OnMemory == nil {
		return
	}
	c.process.OnMemory(setup.NodeMemory{
		Shares: budget.Divide(c.memoryBudget), Limit: c.maxMemory, Automatic: c.automaticLimit,
		DataBytes:   func() uint64 { return monitor.State().DataBytes() },
		Activity:    s.activity,
		SocketBytes: s.redis.ReceiveQueueBytes,
	})
}

func (s *Server) activity() uint64 {
	count, _ := s.redis.Totals()
	for _, r := range s.monitor.State().Replicas {
		count += uint64(r.Raft.Commit)
	}
	return count
}

// checkMemoryBudget accepts zero, which means that the budget is unknown. The lower limit catches sizes that were meant as
// MiB.
func checkMemoryBudget(bytes int64) error {
	if bytes != 0 && bytes < mib {
		return fmt.Errorf("--memory-budget is %d bytes: choose at least 1 MiB, and %d MiB or more in production", bytes, budget.MinBytes/mib)
	}
	return nil
}
