package coordinator

import (
	"errors"
	"fmt"

	"github.com/understudy-kv/understudy/kv/internal/data/removals"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// From [store.FidelityLevel] on, a move carries the recent removals of its range, so that a WATCH of an absent key stays valid.

// exportRemovals returns the last operation of a move's first steps. A shorter range may have just as many removals, so they
// are left behind if they could keep the change from fitting into the nodes.
func (r *round) exportRemovals(m move) store.Op {
	bytes := r.mover.capacities.diskBytes(maxMoveBytes) / r.layout.Span()
	if errors.As(r.mover.paused, new(capacityError)) {
		bytes = 0
	}
	return m.keys.Op(store.ExportRemovals, m.to.Count, bytes).WithPrefixRules(m.to.Rules)
}

// distributeRemovals returns the [store.ImportRemovals] of each partition, for a move that leads to the given layout. The exports
// are at the given index of the results.
func (r *round) distributeRemovals(m move, after ring.Layout, at int) (imports []store.Op, err error) {
	exports := make([]removals.Transfer, m.span)
	for _, s := range r.used {
		export, ok := removals.DecodeTransfer(s.results[at].Value)
		if !ok {
			return nil, fmt.Errorf("partition %d has returned malformed removals", s.partition)
		}
		exports[s.partition] = export
	}
	for _, t := range removals.Distribute(removals.Move{Before: r.layout, After: after, Reversal: m.reversal}, exports) {
		imports = append(imports, m.keys.ImportRemovalsOp(t.AppendTo(nil)))
	}
	return imports, nil
}
