package router

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/store"
)

// A keyspaceRead is a scan or a random key of all partitions. It asks each partition of one layout and combines the
// results, without locks. It starts again if a partition has another layout.
type keyspaceRead struct {
	fanOut
	op        store.Op // what each partition is asked for
	locating  bool     // the partitions are first asked for the key of the scan's cursor
	extraKeys int      // see [store.Result.ExtraKeys]
}

// readsKeyspace reports whether c needs a keyspaceRead.
func (c *Call) readsKeyspace() bool {
	return c.Partition == Everywhere && (c.Ops[0].Kind == store.Scan || c.Ops[0].Kind == store.RandomKey)
}

// readKeyspace begins the read.
func (a *Actor) readKeyspace(c *Call) {
	k := &keyspaceRead{op: c.Ops[0], locating: c.Ops[0].Cursor != 0}
	k.fanOut = fanOut{call: c, owner: k}
	k.start()
	for _, p := range a.partitions[:a.layout.Span()] {
		part := &readPart{to: p}
		part.Partition, part.Assumes, part.Done = p.number, a.layout.Number+1, k.partDone
		part.inherit(c, asKeyspacePart)
		k.parts = append(k.parts, part)
	}
	if k.locating {
		locate := store.LocateCursorOp(k.op.DB, k.op.Cursor)
		locate.Value = k.op.Value // see [store.Op.As]
		k.askAll(locate)
	} else {
		k.askAll(k.op)
	}
}

// askAll runs an operation in all partitions.
func (k *keyspaceRead) askAll(op store.Op) {
	if op.Kind == store.Scan && op.Limit > 0 {
		op.Limit = op.Limit/len(k.parts) + 1
	}
	for _, part := range k.parts {
		part.Ops = []store.Op{op}
	}
	k.send()
}

func (k *keyspaceRead) partsDone() {
	results := make([]store.Result, len(k.parts))
	for i, part := range k.parts {
		results[i] = part.Results[0]
	}
	switch {
	case slices.ContainsFunc(results, func(r store.Result) bool { return r.Code == store.Elsewhere }):
		k.restart(misplaced)
	case k.locating:
		k.locating = false
		k.extraKeys = store.MergedExtraKeys(results)
		if located := store.LocatedKey(results); located != nil { // otherwise the cursor shows the partitions that the scan starts again
			k.op.Key, k.op.Cursor = []byte(max(string(k.op.Key), string(located))), 0
		}
		k.askAll(k.op)
	default:
		k.combine(results)
	}
}

// combine ends the read with the results of all partitions.
func (k *keyspaceRead) combine(results []store.Result) {
	c := k.call
	c.fanOut, c.Stamp = nil, k.oldestStamp()
	if k.op.Kind == store.Scan {
		c.Results = []store.Result{store.MergeScans(results)}
		c.Results[0].SetExtraKeys(max(k.extraKeys, store.MergedExtraKeys(results)))
	} else {
		c.Results = []store.Result{pickKey(results, uint64(c.actor.now))}
	}
	c.actor.finish(c, nil)
}

// pickKey returns one of the partitions' random keys, with a probability equal to that partition's share of all keys.
func pickKey(offers []store.Result, seed uint64) store.Result {
	picked := store.Result{Code: store.Absent}
	for _, offer := range offers {
		if offer.Code != store.OK {
			continue
		}
		picked.Number += offer.Number
		seed = (seed + hash(offer.Value)) * 0x9e3779b97f4a7c15
		if int64(seed>>16)%picked.Number < offer.Number {
			picked.Code, picked.Value = store.OK, offer.Value
		}
	}
	return picked
}
