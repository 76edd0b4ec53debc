package status

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/raft"
)

// Eviction describes the cluster's eviction policy.
type Eviction struct {
	Policy string `json:"policy"`
	// Databases and Prefixes confine eviction. Scope describes them for people.
	Databases []int    `json:"databases,omitempty"`
	Prefixes  []string `json:"prefixes,omitempty"`
	Scope     string   `json:"scope"`
}

// EvictionSetting returns the setting of the most advanced replica of partition 0, if any has answered.
func (v View) EvictionSetting() (setting eviction.Setting, known bool) {
	var newest raft.Index
	for _, m := range v.Members {
		if r, runs := v.Answers[m.ID].Replica(0); runs && r.Stopped == "" && r.Raft.Delivered >= newest {
			decoded, err := eviction.Decode([]byte(r.Summary.Eviction))
			setting, known, newest = decoded, err == nil, r.Raft.Delivered
		}
	}
	return setting, known
}

// evictionStatus returns nil unless the cluster is known to evict keys.
func (v View) evictionStatus() *Eviction {
	s, known := v.EvictionSetting()
	if !known || s.Policy == eviction.None {
		return nil
	}
	return &Eviction{Policy: s.Policy.String(), Databases: s.DatabaseList(), Prefixes: s.Prefixes, Scope: s.Scope()}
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
	mayHaveLimit := func(n Node) bool { return n.Memory.Limit > 0 || n.State == NoAnswer }
	if !slices.ContainsFunc(s.Nodes, mayHaveLimit) {
		notes = append(notes, "the eviction policy has no effect, because no node has a memory limit: restart the nodes with --max-memory auto")
	}
	return notes
}
