package status

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/raft/message"
)

// Eviction describes the cluster's eviction policy.
type Eviction struct {
	Policy string `json:"policy"`
	// Databases and Prefixes confine eviction. Scope describes them for people.
	Databases []int    `json:"databases,omitempty"`
	Prefixes  []string `json:"prefixes,omitempty"`
	Scope     string   `json:"scope"`
	// ScopeEmpty reports that the cluster has keys, but that the policy may evict none of them.
	ScopeEmpty bool `json:"scopeEmpty,omitempty"`
}

// EvictionScope combines the reports of the partitions' leaders. The scope does not count as empty in a cluster without keys.
func (v View) EvictionScope() message.ScopeState {
	state, keys := message.ScopeEmpty, uint64(0)
	for p := range v.Span() {
		r, _ := v.Answers[v.Leader(p)].Replica(p)
		state, keys = min(state, r.Summary.Scope), keys+r.Summary.Items
	}
	if keys == 0 {
		return message.ScopeInUse
	}
	return state
}

// DescribeEmptyScope explains that a policy may evict none of the cluster's keys.
func DescribeEmptyScope(policy, scope string) string {
	if p, _ := eviction.ParsePolicy(policy); p.IsVolatile() {
		scope += ", if they have a TTL"
	}
	return fmt.Sprintf("no key is in the scope of eviction, so a full node would reject writes: %s covers %s", policy, scope)
}

// evictionStatus returns nil unless the cluster is known to evict keys.
func (v View) evictionStatus() *Eviction {
	s, known := v.EvictionSetting()
	if !known || s.Policy == eviction.None {
		return nil
	}
	return &Eviction{
		Policy: s.Policy.String(), Databases: s.DatabaseList(), Prefixes: s.Prefixes, Scope: s.Scope(),
		ScopeEmpty: v.EvictionScope() == message.ScopeEmpty,
	}
}

// evictionNotes lists what an operator may not expect of the eviction policy.
func (s Cluster) evictionNotes() (notes []string) {
	e := s.Eviction
	if e == nil {
		return nil
	}
	if len(e.Databases) == 0 && len(e.Prefixes) == 0 {
		notes = append(notes, fmt.Sprintf("the eviction policy %s has no scope, so locks can be evicted: confine it to your cache with "+
			"'understudy settings --eviction-prefix PREFIX' or '--eviction-databases N'", e.Policy))
	}
	if e.ScopeEmpty {
		notes = append(notes, DescribeEmptyScope(e.Policy, e.Scope))
	}
	mayHaveLimit := func(n Node) bool { return n.Memory.Limit > 0 || n.State == NoAnswer }
	if !slices.ContainsFunc(s.Nodes, mayHaveLimit) {
		notes = append(notes, "the eviction policy has no effect, because no node has a memory limit: restart the nodes with --max-memory auto")
	}
	return slices.Concat(notes, s.smallLimitNotes(), s.cacheLossNotes())
}

// smallLimitNotes names the nodes with the lowest memory limit, if another node could hold more. Limits within a tenth of each
// other count as equal, as budgets do.
func (s Cluster) smallLimitNotes() []string {
	var limited, others []Node
	lowest := int64(math.MaxInt64)
	for _, n := range s.Nodes {
		if n.Memory.Limit > 0 {
			lowest = min(lowest, n.Memory.Limit)
		}
	}
	for _, n := range s.Nodes {
		if n.Memory.Limit > 0 && n.Memory.Limit-lowest <= lowest/10 {
			limited = append(limited, n)
		} else if n.State != NoAnswer {
			others = append(others, n)
		}
	}
	if len(limited) == 0 || len(others) == 0 {
		return nil
	}
	setting := "--max-memory"
	if limited[0].Memory.Automatic {
		setting = "--memory-budget"
	}
	return []string{fmt.Sprintf("%s: the memory limit of %s is lower than on %s, and shrinks the cache of every replica, because all evict "+
		"the same keys: restart with a higher %s", nodeNames(limited), setup.FormatMemory(lowest), nodeNames(others), setting)}
}

// cacheLossNotes reports the nodes on which eviction has recently removed most of the cache.
func (s Cluster) cacheLossNotes() []string {
	nodes := slices.DeleteFunc(slices.Clone(s.Nodes), func(n Node) bool { return n.Memory.CacheLossAge == 0 })
	if len(nodes) == 0 {
		return nil
	}
	newest := slices.MinFunc(nodes, func(a, b Node) int { return cmp.Compare(a.Memory.CacheLossAge, b.Memory.CacheLossAge) })
	return []string{fmt.Sprintf("%s: eviction removed more than half of the cached keys %v ago: look for huge values, for growing keys "+
		"outside its scope, or for a lowered memory limit", nodeNames(nodes), Seconds(math.Ceil(float64(newest.Memory.CacheLossAge))))}
}
