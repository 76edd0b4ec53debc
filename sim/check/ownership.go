package check

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// This file has the checks of the rounds that move keys while the partition count changes. They take the layouts from
// the committed steps, and the keys from the private replicas, never from what a store has exported.

// A keyMove is the move of one range of keys.
type keyMove struct {
	keys   store.KeyRange
	layout ring.Layout // after the move
}

// moveIn returns the move that a step makes if it is committed, or zero.
func moveIn(ops []store.Op) keyMove {
	for i := range ops {
		if ops[i].Kind == store.SetLayout {
			return keyMove{ops[i].KeyRange(), ops[i].Layout()}
		}
	}
	return keyMove{}
}

// rangeLockedBy returns the range of keys that a step locks, or nil. Of several ranges, that is the last.
func rangeLockedBy(ops []store.Op) *store.KeyRange {
	for i := range slices.Backward(ops) {
		if ops[i].Kind == store.ExportRange {
			return new(ops[i].KeyRange())
		}
	}
	return nil
}

// A holding is what a partition knows about its keys.
type holding struct {
	layout      ring.Layout // the layout after the last move that it has run
	lockedRange *store.KeyRange
	lockedKeys  storedKeys // the keys of that range when it was locked
	due         storedKeys // the keys that it must hold in the range after a committed move
	swapped     [store.Databases]bool
}

type storedKeys map[location]storedKey

// A storedKey is everything that must move with a key.
type storedKey struct {
	kind     collection.Type
	parts    []storedPart
	deadline int64
	version  uint64
}

// A storedPart is an element of a collection, or a whole string.
type storedPart struct {
	name, value string
	deadline    int64
}

// Layout returns the layout of the last move that was committed, or the first layout.
func (r *Rounds) Layout() ring.Layout { return r.layout }

// keysIn returns the keys of a range that have not expired.
func (r *replay) keysIn(keys store.KeyRange) storedKeys {
	found := storedKeys{}
	for item := range r.items() {
		if keys.Holds([]byte(item.Key)) {
			found[location{item.DB, item.Key}] = storedKeyOf(item)
		}
	}
	for l, k := range found { // any order: the iterations are independent
		k.version = r.try(store.StepHeader{}, []store.Op{{Kind: store.Exists, DB: l.db, Key: []byte(l.key)}})[1].Version
		found[l] = k
	}
	return found
}

func storedKeyOf(item *store.Item) storedKey {
	k := storedKey{deadline: item.ExpiresAt}
	if item.Collection == nil {
		k.parts = []storedPart{{value: string(slices.Concat(item.Chunks...))}}
		return k
	}
	k.kind = item.Collection.Type()
	if hash, is := item.Collection.(*collection.Hash); is {
		for name, value := range hash.Elements(0) {
			k.parts = append(k.parts, storedPart{name, value, hash.Deadline([]byte(name))})
		}
		return k
	}
	for name, value := range collection.Encoded(item.Collection).Elements(0) {
		k.parts = append(k.parts, storedPart{name: name, value: value})
	}
	return k
}

// at returns the part of a key that has not expired at a wall-clock time in milliseconds. The result is zero if nothing
// is left.
func (k storedKey) at(now int64) storedKey {
	passed := func(deadline int64) bool { return deadline != 0 && deadline <= now }
	k.parts = slices.DeleteFunc(slices.Clone(k.parts), func(p storedPart) bool { return passed(p.deadline) })
	if len(k.parts) == 0 || passed(k.deadline) {
		return storedKey{}
	}
	return k
}

func (s storedKeys) sorted() []location {
	return slices.SortedFunc(maps.Keys(s), func(a, b location) int { // any order: the result is sorted
		return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.db, b.db))
	})
}

// noteSwaps records the databases whose keys may get a higher version when they arrive.
func (h *holding) noteSwaps(ops []store.Op) {
	for i := range ops {
		if op := &ops[i]; op.Kind == store.Swap && max(op.DB, op.OtherDB) < store.Databases {
			h.swapped[op.DB], h.swapped[op.OtherDB] = true, true
		}
	}
}

// foreignKey returns a key that an operation has used although a layout gives it to another partition, or nil.
func (p *participant) foreignKey(layout ring.Layout, ops []store.Op, results []store.Result) []byte {
	for i := range min(len(ops), len(results)) {
		kind := ops[i].Kind
		if results[i].Code != store.OK || kind == store.Begin || kind == store.OrderMessages || kind == store.ReserveTime {
			continue
		}
		for key := range ops[i].Keys() {
			if layout.Locate(key) != p.partition() {
				return key
			}
		}
	}
	return nil
}

// mustOwn checks that a command that has run outside a round used only keys of its partition.
func (r *Rounds) mustOwn(p *participant, e raft.Entry, ops []store.Op, results []store.Result) {
	if key := p.foreignKey(p.layout, ops, results); key != nil && r.layout.Number > 0 {
		r.violate(OneOwner, p, e, "ran a command on a key that the partition does not own\nkey %q under %v", key, p.layout)
	}
}

// judgeOwners checks the steps that a Decide commits. If they move keys, it records what each partition must then hold.
func (r *Rounds) judgeOwners(first *participant, e raft.Entry, committed []*participant) {
	var move keyMove
	for _, p := range committed {
		move = cmp.Or(move, p.pending.move)
		if key := p.pending.foreignKey; key != "" && r.layout.Number > 0 {
			r.violate(OneOwner, first, e, "commits a step of %v on a key that it does not own\nkey %q under %v", p.group, key, r.layout)
		}
	}
	if move == (keyMove{}) {
		return
	}
	if move.layout.Number != r.layout.Number+1 {
		r.violate(OneOwner, first, e, "commits a layout that does not follow the last layout\n%v after %v", move.layout, r.layout)
	}
	for i := range max(r.layout.Span(), move.layout.Span()) {
		if i >= len(r.participants) || !slices.Contains(committed, r.participants[i]) || !r.participants[i].isReadyFor(move) {
			r.violate(OneOwner, first, e, "commits a move that %v has not prepared\n%v", groupOfPartition(i), move.layout)
			return
		}
		r.participants[i].due = storedKeys{}
	}
	for _, p := range committed {
		for _, l := range p.lockedKeys.sorted() {
			if move.keys.Holds([]byte(l.key)) {
				r.participants[move.layout.Locate([]byte(l.key))].due[l] = p.lockedKeys[l]
			}
		}
	}
	r.layout = move.layout
	if r.Moved != nil {
		r.Moved(r.layout)
	}
}

// isReadyFor reports whether the pending step makes a move, and the partition has locked all of its range.
func (p *participant) isReadyFor(move keyMove) bool {
	locked := p.lockedRange
	if p.pending.move != move || locked == nil || locked.From > move.keys.From {
		return false
	}
	return locked.Until == "" || (move.keys.Until != "" && move.keys.Until <= locked.Until)
}

// judgeMove checks a partition that has just run a committed move.
func (r *Rounds) judgeMove(p *participant, e raft.Entry, move keyMove) {
	due := p.due
	p.layout, p.due, p.settled = move.layout, nil, nil
	for item := range p.items() {
		if owner := p.layout.Locate([]byte(item.Key)); owner != p.partition() {
			r.violate(OneOwner, p, e, "leaves the partition with a key of partition %d\nkey %v under %v", owner, location{item.DB, item.Key}, p.layout)
			return
		}
	}
	held, now := p.keysIn(move.keys), p.clock()
	for _, l := range held.sorted() {
		if _, expected := due[l]; !expected {
			r.violate(KeysIntact, p, e, "adds a key that no partition held before the move\nkey %v", l)
		}
	}
	for _, l := range due.sorted() {
		want, got := due[l].at(now), held[l].at(now)
		if want.parts != nil && got.parts == nil {
			r.violate(OneOwner, p, e, "leaves a key without an owner\nkey %v under %v", l, p.layout)
		} else if change := want.changeTo(got, p.swapped[l.db]); change != "" {
			r.violate(KeysIntact, p, e, "%s\nkey %v", change, l)
		}
	}
}

// changeTo describes how a move has changed a key, or returns the empty string.
func (k storedKey) changeTo(after storedKey, versionMayRise bool) string {
	switch {
	case k.kind != after.kind || !slices.Equal(k.parts, after.parts):
		return fmt.Sprintf("changes the value of a key\nfrom %.200s to %.200s", fmt.Sprint(k.parts), fmt.Sprint(after.parts))
	case k.deadline != after.deadline:
		return fmt.Sprintf("changes the deadline of a key from %d to %d", k.deadline, after.deadline)
	case after.version < k.version || (after.version > k.version && !versionMayRise):
		return fmt.Sprintf("changes the version of a key from %d to %d", k.version, after.version)
	}
	return ""
}
