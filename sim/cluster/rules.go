package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// changeRules adds a rule for the beginning of a stored key, or removes the operator's rules that are in its way. A prefix
// may end anywhere, so it also separates keys that the workloads use together. Some rules join the group of another
// rule, and sometimes the operator forbids an automatic rule instead.
func (r *run) changeRules(s *plan.Strike, _ actors.NodeID) func() {
	keys := slices.DeleteFunc(r.storedKeys(), func(k storedKey) bool { return len(k.key) == 0 || ring.HasTag(k.key) })
	if len(keys) == 0 || r.newestMap().Level < directory.RulesLevel {
		return nil
	}
	const longest = 12
	chance := r.world.Stream("rule", s.Pick)
	key := keys[chance.IntN(len(keys))].key
	prefix := string(key[:1+chance.IntN(min(len(key), longest))])
	m := r.newestMap()
	hasGroups := directory.GroupRules.CheckLevel(m.Level) == nil
	automatic := m.Rules.Without(func(rule ring.Rule) bool { return !rule.Automatic })
	if hasGroups && automatic.Len() > 0 && chance.IntN(3) == 0 {
		r.request(directory.Command{Kind: directory.ForbidRules, Rules: automatic, Nested: chance.IntN(2) == 0})
		return func() {
			if s.Reverts {
				r.request(directory.Command{Kind: directory.AllowRules, Rules: automatic})
			}
		}
	}
	inTheWay := m.Rules.Without(func(rule ring.Rule) bool { return rule.Automatic || !rule.Overlaps(prefix) })
	if inTheWay.Len() > 0 {
		r.request(directory.Command{Kind: directory.RemoveRules, Rules: inTheWay})
		return func() {}
	}
	added, _ := ring.NewRules(ring.Rule{Prefix: prefix}) // the prefix is short, and has no tag
	c := directory.Command{Kind: directory.AddRules, Rules: added}
	partners := m.Rules.Without(func(rule ring.Rule) bool { return rule.Overlaps(prefix) || chance.IntN(2) == 0 })
	if hasGroups && partners.Len() > 0 && chance.IntN(2) == 0 {
		c.Kind = directory.GroupRules
		c.Rules, _ = ring.NewRules(append(slices.Collect(partners.All()), ring.Rule{Prefix: prefix})...)
	}
	r.request(c)
	return func() {
		if s.Reverts {
			r.request(directory.Command{Kind: directory.RemoveRules, Rules: added})
		}
	}
}

// findBrokenRule returns an error unless the stores follow the map's rules. It looks at where the keys really are. Only
// a lack of memory or disk space may keep a rule out of the layout.
func (r *run) findBrokenRule() error {
	m, layout := r.newestMap(), r.layout()
	for rule := range layout.Rules.All() {
		if _, wanted := m.Rules.Find(rule.Prefix); !wanted {
			return fmt.Errorf("the rule %q was removed, but the logs have %v", rule.Prefix, layout)
		}
	}
	for rule := range m.Rules.All() {
		if rule.Automatic && m.Forbids(rule.Prefix) {
			return fmt.Errorf("the cluster has chosen the rule %q despite the bans %+v", rule.Prefix, m.Bans)
		}
	}
	if m.Rules.Len() == 0 || layout.Count == 1 {
		return nil
	}
	keys := r.storedKeys()
	for rule := range m.Rules.All() {
		_, inForce := layout.Rules.Find(rule.Prefix)
		if !inForce && !r.rulesCertainlyFit(m, keys) { // see [exempt.RuleWaitsForRoom]
			continue
		}
		var partitions []int
		for _, k := range keys {
			if bytes.HasPrefix(k.key, []byte(rule.Prefix)) && !ring.HasTag(k.key) && !slices.Contains(partitions, k.partition) {
				partitions = append(partitions, k.partition)
			}
		}
		if !inForce || len(partitions) > 1 {
			return fmt.Errorf("the keys of the rule %q are in the partitions %v, and the logs have %v", rule.Prefix, partitions, layout)
		}
	}
	return r.findScatteredGroup(m, keys)
}

// findScatteredGroup returns an error if a group of rules has keys in two partitions, although it would fit into one.
func (r *run) findScatteredGroup(m ring.Map, keys []storedKey) error {
	if m.RuleGroups.Len() == 0 || !r.rulesCertainlyFit(m, keys) {
		return nil
	}
	seen := map[int]storedKey{} // by group
	for _, k := range keys {
		rule, isGrouped := m.RuleGroups.Match(k.key)
		if !isGrouped {
			continue
		}
		group := m.RuleGroup(rule.Prefix)
		if other, found := seen[group]; found && other.partition != k.partition {
			return fmt.Errorf("the keys %q and %q of one group of rules are in the partitions %d and %d", other.key, k.key, other.partition, k.partition)
		}
		seen[group] = k
	}
	return nil
}

// rulesCertainlyFit reports whether some partition could take the keys of all rules. That is so if each of its servers has
// memory for them, or holds every partition and so gains nothing.
func (r *run) rulesCertainlyFit(m ring.Map, keys []storedKey) bool {
	// An automatic rule may fill 75% of a server, and an operator's rule 90%. The cluster only estimates a rule's size.
	const amplePercent, estimateFactor = 75, 2
	total, ruled, replicas, held := 0, 0, loads{}, loads{}
	owners := m.Owners[:m.Partitions()]
	for p := range owners {
		total += r.partitionBytes(p)
		replicas.add(owners[p], 1)
		held.add(owners[p], r.partitionBytes(p))
	}
	for rule := range m.Rules.All() {
		for _, k := range keys {
			if bytes.HasPrefix(k.key, []byte(rule.Prefix)) {
				ruled += estimateFactor * k.bytes
			}
		}
	}
	mayOverfill := func(id ring.NodeID) bool {
		n, after := actors.NodeID(id), min(held[id]+ruled, total)
		memory := r.memoryLimit(n, r.plan.Limits.Memory)
		lacksMemory := memory > 0 && 100*after > amplePercent*memory
		// A volume also holds the logs, a reserve, and a second copy of the data while a snapshot is replaced.
		lacksSpace := r.plan.Volume() > 0 && int64(after) > r.volumeOf(n)/8
		return ruled > 0 && replicas[id] < len(owners) && (lacksMemory || lacksSpace)
	}
	return slices.ContainsFunc(owners, func(ids []ring.NodeID) bool { return !slices.ContainsFunc(ids, mayOverfill) })
}

// ruledPrefix begins the keys of the drills that fill a cluster under an automatic rule.
const ruledPrefix = "ruled:"

// awaitRule makes the cluster choose an automatic rule for all keys of the drill. The operator forbids that rule for a while.
func (f *fullCluster) awaitRule() {
	f.keepRelating()
	isChosen := func() bool {
		_, found := f.run.newestMap().Rules.Find(f.prefix)
		return found && !f.run.newestMap().Resizing()
	}
	f.require(f.run.eventually(time.Minute, isChosen), check.RulesFollowed, "transactions on %q have not led to a rule", f.prefix)
	if directory.ForbidRules.CheckLevel(f.run.newestMap().Level) != nil {
		return
	}
	prefixes, _ := ring.NewRules(ring.Rule{Prefix: f.prefix})
	send := func(kind directory.Kind) {
		isDone := false
		f.run.command(directory.Command{Kind: kind, Rules: prefixes}, func() bool { return true }, func(ring.Map, *directory.Refusal) { isDone = true })
		f.run.eventually(healLimit, func() bool { return isDone })
	}
	send(directory.ForbidRules)
	f.sleep(5 * time.Second)
	_, isBack := f.run.newestMap().Rules.Find(f.prefix)
	f.require(!isBack, check.RulesFollowed, "the forbidden rule %q has returned", f.prefix)
	send(directory.AllowRules)
	f.require(f.run.eventually(time.Minute, isChosen), check.RulesFollowed, "the rule %q has not returned after its ban", f.prefix)
}

// requireSpread checks that the rule has given way. With its keys in one partition, the new servers would relieve nobody.
func (f *fullCluster) requireSpread() {
	isSpread := func() bool {
		keys := f.run.storedKeys()
		return slices.ContainsFunc(keys, func(k storedKey) bool { return k.partition != keys[0].partition })
	}
	f.require(f.run.eventually(settleLimit, isSpread), check.RulesFollowed, "the cluster is full, but keeps all keys together under %v", f.run.layout())
}

// keepRelating sends transactions on two keys with the drill's prefix, until the drill stops. They add no data.
func (f *fullCluster) keepRelating() {
	const pause = 100 * time.Millisecond
	if f.stopped {
		return
	}
	ops := []store.Op{{Kind: store.Begin}, {Kind: store.Delete, Key: []byte(f.prefix + "active")}, {Kind: store.Delete, Key: []byte(f.prefix + "wait")}}
	f.run.world.Send(f.run.clients[0], router.Submit{Calls: []*router.Call{{Ops: ops, Timeout: refusalTimeout, Done: func(*router.Call) {
		f.run.world.After(pause, f.keepRelating)
	}}}})
}
