package check

import (
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
)

// The checks of eviction follow the setting as clients have changed it. A round that changes the setting locks all
// partitions from before its decision until after it, so one setting holds for the whole cluster at any moment. Keys that
// the linearizability model knows are never in the scope, so that model needs no rule for eviction.

// noteEvictionSetting records the changes of the setting among operations that have taken effect.
func (c *Contract) noteEvictionSetting(ops []store.Op, results []store.Result) {
	if len(ops) == 1 && len(results) == 1 && ops[0].Kind == store.SetEviction && results[0].Code == store.OK {
		change, parts, _ := ops[0].EvictionChange()
		c.eviction = c.eviction.With(change, parts)
	}
}

// Eviction returns the setting that the committed commands have left.
func (c *Contract) Eviction() eviction.Setting { return c.eviction }

// A victimState is what a store held for a victim before its entry.
type victimState struct {
	store.Victim
	expiresAt int64
	// result is the answer to a read of the key. It is zero if the key was locked.
	result store.Result
}

// BeforeEntry examines the victims of an entry that a store is the first to apply. The caller calls the result after the
// store has applied the entry.
func (c *Contract) BeforeEntry(g Group, e raft.Entry, replica Store) (applied func()) {
	victims := slices.Collect(store.VictimsOf(e.Data))
	if len(victims) == 0 {
		return func() {}
	}
	var before []victimState
	deadlines := deadlinesIn(replica)
	for _, v := range victims {
		if expiresAt, present := deadlines[cellName(v.DB, string(v.Key))]; present {
			state := victimState{Victim: v, expiresAt: expiresAt}
			if reply := (&replay{store: replica}).read(store.Op{Kind: store.Exists, DB: v.DB, Key: v.Key}); reply.Verdict == store.Applied {
				state.result = reply.Results[0]
			}
			before = append(before, state)
		}
	}
	return func() {
		after := deadlinesIn(replica)
		for _, v := range before {
			_, stays := after[cellName(v.DB, string(v.Key))]
			if hasExpired := v.expiresAt != 0 && v.expiresAt < timeOfEntry(e).Milliseconds(); !stays && !hasExpired {
				c.evicted(g, e, v)
			}
		}
	}
}

// deadlinesIn returns the deadline of each key in a store, or zero, by the name of its cell.
func deadlinesIn(replica Store) map[string]int64 {
	deadlines := map[string]int64{}
	for item := range replica.(listingStore).Items() {
		deadlines[cellName(item.DB, item.Key)] = item.ExpiresAt
	}
	return deadlines
}

// evicted checks a key that an entry has evicted.
func (c *Contract) evicted(g Group, e raft.Entry, v victimState) {
	c.evictions++
	var fault string
	switch {
	case !mayEvict(c.eviction, v):
		fault = fmt.Sprintf("the policy is %v for %s, and the key's deadline is %d", c.eviction.Policy, c.eviction.Scope(), v.expiresAt)
	case v.result.Code == 0:
		fault = "a round had locked it"
	case v.result.Version != v.Version:
		fault = fmt.Sprintf("it was written at %d, and the leader had chosen the version %d", v.result.Version, v.Version)
	}
	if fault != "" {
		c.violate(EvictionsPermitted, g, "index %d evicted %q in database %d, although %s", e.Index, v.Key, v.DB, fault)
	}
	if c.Messages != nil && v.DB == 0 {
		c.Messages.noteEviction(string(v.Key))
	}
}

// Evictions returns how many keys the committed entries have evicted.
func (c *Contract) Evictions() int { return c.evictions }

// mayEvict is the model of a policy and its scope.
func mayEvict(s eviction.Setting, v victimState) bool {
	kind, _, _ := strings.Cut(s.Policy.String(), "-")
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(string(v.Key), prefix) }
	byPolicy := kind == "allkeys" || (kind == "volatile" && v.expiresAt != 0)
	byDatabase := s.Databases == 0 || s.Databases>>v.DB&1 == 1
	return byPolicy && byDatabase && (len(s.Prefixes) == 0 || slices.ContainsFunc(s.Prefixes, hasPrefix))
}
