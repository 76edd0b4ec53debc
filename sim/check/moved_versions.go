package check

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// A key that moves gets at least the version of the last swap in its new partition. So its version can rise without a
// write, and a transaction that has watched it can fail. That needs a swap of its database and then a move of this very
// key, and it happens once for each move.

// A layoutChange is a layout, with the time on the history's clock at which it was committed, or with its stamp.
type layoutChange struct {
	at     int64
	layout ring.Layout
}

// markKeptVersions marks the operations for which no move can have changed the key's version.
func (h *History) markKeptVersions() {
	swapped := map[uint8]int64{}      // when each database may first have been swapped
	witnesses := map[string][]*call{} // the calls that have returned the version of each cell
	for _, c := range h.calls {
		for i, op := range c.ops {
			if op.Kind == store.Swap && !c.failed {
				swapped[op.DB], swapped[op.OtherDB] = cmp.Or(swapped[op.DB], c.called), cmp.Or(swapped[op.OtherDB], c.called)
			}
			if op.DB != 0 && i < len(c.results) && c.results[i].Version != 0 && (op.Kind == store.Get || op.Kind == store.Exists) {
				name := cellName(op.DB, string(op.Key))
				witnesses[name] = append(witnesses[name], c)
			}
		}
	}
	for _, c := range h.calls {
		c.keptVersions = make([]bool, len(c.ops))
		for i, op := range c.ops {
			if op.DB == 0 {
				continue
			}
			moved := h.lastMove(op.Key, c.returned)
			seenSince := func(other *call) bool { return other.called > moved && other.returned < c.called }
			followsSwap := swapped[op.DB] != 0 && swapped[op.DB] <= moved
			c.keptVersions[i] = !followsSwap || slices.ContainsFunc(witnesses[cellName(op.DB, string(op.Key))], seenSince)
			h.Exemptions.Excuses(exempt.VersionAfterMove, !c.keptVersions[i])
		}
	}
}

// lastMove returns when a key last changed its partition before a time, or zero if it never did.
func (h *History) lastMove(key []byte, before int64) (at int64) {
	first := ring.Layout{Count: h.Partitions}
	home := first.Locate(key)
	for _, change := range h.layouts {
		if now := change.layout.Locate(key); change.at < before && now != home {
			at, home = change.at, now
		}
	}
	return at
}

// versionMayRise reports whether the key of the ith operation may have a higher version than its last write gave it.
// Clients never swap database 0. The timelines of [Sequential] do not mark kept versions, because [History] checks
// them.
func (c *call) versionMayRise(i int) bool {
	return c.keysMove && c.ops[i].DB != 0 && (c.keptVersions == nil || !c.keptVersions[i])
}

// confirmsRisenVersion reports whether the ith operation is a Require that has succeeded with a version that a move may have
// raised. [History] learns that version from the read that watched the key, but the timelines of [Sequential] hold only writes.
func (c *call) confirmsRisenVersion(i int, key cell) bool {
	op, answer := &c.ops[i], c.result(i)
	isConfirmed := op.Kind == store.Require && answer != nil && answer.Code == store.OK && answer.Version == op.Version
	hasRisen := key.present() && key.version != 0 && op.Version > key.version
	return isConfirmed && hasRisen && c.keptVersions == nil && c.versionMayRise(i)
}
