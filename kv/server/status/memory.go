package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/budget"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/kv/wire"
)

// Memory describes the memory of a node, in bytes.
type Memory struct {
	// Budget is the memory that the whole node may use, and DataShare the part of it that may hold keys and values. Both are
	// zero for an older release, and for an embedded node that has no budget.
	Budget    int64 `json:"budgetBytes,omitempty"`
	DataShare int64 `json:"dataShareBytes,omitempty"`
	// Reduced is the memory that the system grants the process, if that is below the budget.
	Reduced int64 `json:"reducedBytes,omitempty"`
	// Limit is the memory limit for keys and values, or zero. Automatic reports that it follows the budget.
	Limit     int64 `json:"limitBytes"`
	Automatic bool  `json:"automaticLimit,omitempty"`
	// Data is the estimated size of the keys and values.
	Data int64 `json:"dataBytes"`
	// Libraries is the part of Data that holds function libraries.
	Libraries int64 `json:"libraryBytes,omitempty"`
	// CacheLossAge is how long ago eviction has removed most of the cache, if that was in the last ten minutes.
	CacheLossAge Seconds `json:"cacheLossAgeSeconds,omitempty"`
}

func newMemory(s wire.NodeStatus) Memory {
	m := Memory{Budget: int64(s.Process.MemoryBudget), Limit: int64(s.MaxMemory), Automatic: s.Process.AutomaticLimit, Data: int64(s.DataBytes())}
	m.Reduced, m.CacheLossAge = int64(s.Process.ReducedMemory), Seconds(s.CacheLossAge.Seconds())
	m.Libraries = int64(s.LibraryBytes())
	if m.Budget > 0 {
		m.DataShare = budget.Divide(m.Budget).Data
	}
	return m
}

// hasLargeLibraries reports whether function libraries take at least a tenth of the node's limit or, without one, of its share for data.
func (m Memory) hasLargeLibraries() bool {
	return m.Libraries > 0 && m.Libraries >= cmp.Or(m.Limit, m.DataShare)/10
}

// deletionAdvice returns what to delete on a node that holds too much.
func (m Memory) deletionAdvice() string {
	if !m.hasLargeLibraries() {
		return "delete keys"
	}
	advice := fmt.Sprintf("delete function libraries, which take %s", setup.FormatMemory(m.Libraries))
	if m.Libraries < m.Data {
		advice += ", delete keys"
	}
	return advice
}

// A memoryConcern is a reason why nodes may exceed their budgets.
type memoryConcern struct {
	applies func(Memory) bool
	// describe returns the note, given the worst figures of the nodes that have the concern and the same budget.
	describe func(Memory) string
}

var memoryConcerns = []memoryConcern{
	{
		func(m Memory) bool { return m.Reduced > 0 },
		func(m Memory) string {
			return fmt.Sprintf("the machine or container allows only %s, which is less than the memory budget, so the system may kill the "+
				"process: raise that limit, or restart with a lower --memory-budget", setup.FormatMemory(m.Reduced))
		},
	},
	{
		func(m Memory) bool { return m.Budget < budget.MinBytes },
		func(m Memory) string {
			return fmt.Sprintf("the memory budget of %s is below the supported %s, so heavy load can exceed it: add memory, or raise --memory-budget",
				setup.FormatMemory(m.Budget), setup.FormatMemory(budget.MinBytes))
		},
	},
	{
		func(m Memory) bool { return m.Limit == 0 },
		func(m Memory) string {
			return fmt.Sprintf("keys and values have no memory limit, so a write can crash every replica: restart with --max-memory auto, "+
				"which allows %s", setup.FormatMemory(m.DataShare))
		},
	},
	{
		// The tolerance admits a limit that was copied from a rounded figure.
		func(m Memory) bool { return !m.Automatic && m.Limit > m.DataShare+m.DataShare/100 },
		func(m Memory) string {
			return fmt.Sprintf("--max-memory %s is more than the %s that a memory budget of %s can hold: restart with --max-memory auto, "+
				"or with a budget of %s", setup.FormatMemory(m.Limit), setup.FormatMemory(m.DataShare), setup.FormatMemory(m.Budget),
				setup.FormatMemory(budget.For(m.Limit)))
		},
	},
	{
		// The data of a full node exceeds its limit a little.
		func(m Memory) bool { return m.Data > m.DataShare+m.DataShare/10 },
		func(m Memory) string {
			return fmt.Sprintf("keys and values take %s, which is more than the %s that a memory budget of %s can hold: %s, add "+
				"nodes, or restart with a budget above %s", setup.FormatMemory(m.Data), setup.FormatMemory(m.DataShare),
				setup.FormatMemory(m.Budget), m.deletionAdvice(), setup.FormatMemory(budget.For(m.Data)))
		},
	},
}

// memoryNotes lists why nodes may exceed their memory budgets. They are not warnings, because such nodes work, and a
// restart must not wait for them. Nodes without a budget are left out.
func (s Cluster) memoryNotes() (notes []string) {
	groups := groupByBudget(s.Nodes)
	for _, concern := range memoryConcerns {
		for _, group := range groups {
			nodes := slices.DeleteFunc(slices.Clone(group), func(n Node) bool { return !concern.applies(n.Memory) })
			if len(nodes) > 0 {
				notes = append(notes, nodeNames(nodes)+": "+concern.describe(worstFigures(nodes)))
			}
		}
	}
	if len(groups) > 1 {
		var parts []string
		for _, group := range groups {
			parts = append(parts, setup.FormatMemory(worstFigures(group).Budget)+" on "+nodeNames(group))
		}
		notes = append(notes, fmt.Sprintf("the memory budgets differ (%s), so a node can accept work that a smaller node cannot hold: give "+
			"all nodes the same --memory-budget", strings.Join(parts, "; ")))
	}
	return notes
}

// groupByBudget returns the nodes that have a budget, in groups with about the same budget. Machines of one type report
// slightly different sizes, so budgets within a tenth of a group's lowest count as equal.
func groupByBudget(all []Node) (groups [][]Node) {
	nodes := slices.DeleteFunc(slices.Clone(all), func(n Node) bool { return n.Memory.Budget <= 0 })
	slices.SortFunc(nodes, func(a, b Node) int { return cmp.Compare(a.Memory.Budget, b.Memory.Budget) })
	for len(nodes) > 0 {
		lowest, count := nodes[0].Memory.Budget, 1
		for count < len(nodes) && nodes[count].Memory.Budget-lowest <= lowest/10 {
			count++
		}
		groups, nodes = append(groups, nodes[:count]), nodes[count:]
	}
	return groups
}

// worstFigures returns the budget of the first node, which is the lowest of a group, with the highest limit and data size
// and the least memory that the system grants.
func worstFigures(nodes []Node) Memory {
	m := nodes[0].Memory
	for _, n := range nodes {
		m.Limit, m.Data = max(m.Limit, n.Memory.Limit), max(m.Data, n.Memory.Data)
		m.Reduced, m.Libraries = min(m.Reduced, n.Memory.Reduced), max(m.Libraries, n.Memory.Libraries)
	}
	return m
}

func nodeNames(nodes []Node) string {
	var ids []uint64
	for _, n := range nodes {
		ids = append(ids, n.ID)
	}
	slices.Sort(ids)
	return Numbered("node", ids)
}
