package store

import (
	"maps"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/data/removals"
	"github.com/understudy-kv/understudy/kv/redis/draw"
	"github.com/understudy-kv/understudy/ring"
)

// beginRound returns the header of a new round's first attempt. It reports false during a round, and below a feature level.
func (r *modelRun) beginRound(level uint64) (h StepHeader, ok bool) {
	if r.isInRound || r.level < level {
		return h, false
	}
	r.isInRound = true
	r.round++
	skew := draw.OneOf[int64](r.Generator, 0, 0, -20, 20)
	return StepHeader{ID: stepID(r.round, 1), Time: milliseconds(r.wallClock()) + skew, Seed: r.Uint64()}, true
}

func stepCommand(h StepHeader, ops ...Op) Command {
	return Command{Ops: append([]Op{h.Op(Step)}, ops...), Large: true}
}

// release ends the round in a partition. The committed step may be zero.
func (r *modelRun) release(g *modelGroup, committed StepID) {
	r.sendTo(g, stepCommand(StepHeader{ID: stepID(r.round+1, 0), Committed: committed}), false)
	r.isInRound = false
}

// runRound runs a round in one partition, while other commands meet its locks.
func (r *modelRun) runRound() {
	h, ok := r.beginRound(KeyspaceLevel)
	if !ok {
		return
	}
	g := r.home()
	var exported []byte
	for range 1 + r.IntN(2) {
		h.ID.Attempt++
		ops := r.ops(1 + r.IntN(6))
		r.ask(g, append([]Op{h.TryOp(0)}, ops...)...)
		if exported != nil {
			ops = append(ops, importOp(r.db(), r.key(), exported))
		}
		ops = slices.DeleteFunc(append(ops, Op{Kind: Export, Key: r.key()}), func(o Op) bool {
			return slices.ContainsFunc(slices.Collect(o.Keys()), func(key []byte) bool { return !g.reference.Owns(key) })
		})
		if r.OneIn(3) {
			order := MessageOrder{Round: h.ID}
			ops = append(ops, draw.OneOf(r.Generator, Op{Kind: Size}, Op{Kind: Scan}, ReserveTimeOp(1000*h.Time), order.Op(nil)))
		}
		for i, result := range r.sendTo(g, stepCommand(h, ops...), r.OneIn(4)).Results {
			if r.sent[len(r.sent)-1].Ops[i].Kind == Export {
				exported = result.Value
			}
		}
		r.interleave(3)
	}
	if r.OneIn(4) {
		r.decide(slices.Index(r.groups[:], g), h.ID)
	}
	r.release(g, draw.OneOf(r.Generator, h.ID, h.ID, StepID{}))
	if r.OneIn(8) {
		r.sendTo(g, stepCommand(h, r.ops(1)...), false) // it comes too late
	}
}

func (r *modelRun) decide(partition int, step StepID) {
	run := func(o Op) *Result {
		return &r.sendTo(r.groups[0], Command{Ops: []Op{o}, Large: true}, false).Results[0]
	}
	caller := r.newSession()
	caller.Serial = 1
	answer := Answer{Session: caller, Reply: Reply{Verdict: Applied, Results: []Result{{Code: OK, Value: []byte(r.member())}}}.AppendTo(nil)}
	d := Decision{Epoch: run(OpenEpochOp(r.round)).Epoch(), Steps: []CommittedStep{{partition, step}}, Answers: []Answer{answer}}
	if first, second := run(d.Op()), run(d.Op()); first.Code != OK || second.Code != Aborted {
		r.fail("two decisions with the same call are %v and %v", first, second)
	}
}

// moveKeys moves the next range of a change from one partition to two, or back. Its keys must arrive as they were.
func (r *modelRun) moveKeys() {
	h, ok := r.beginRound(LayoutLevel)
	if !ok {
		return
	}
	keys, count := KeyRange{From: r.layout.Until}, 3-r.layout.Count
	exports, transfers := r.exportKeys(h, &keys, count)
	want := r.dataIn(keys)
	next := ring.Layout{Number: r.layout.Number + 1, Count: count}
	if keys.Until != "" {
		next.Count, next.Next, next.Until = r.layout.Count, count, keys.Until
	}
	if transfers != nil {
		transfers = removals.Distribute(removals.Move{Before: r.layout, After: next}, transfers)
	}
	r.interleave(3)

	h.ID.Attempt++
	for i, g := range r.groups {
		var arriving []byte
		for m := range MovedKeys(exports[1-i].Moved) {
			if keys.Holds(m.Key) {
				arriving = m.AppendTo(arriving)
				r.stageIfLong(m, r.groups[1-i], g)
			}
		}
		first := exports[0]
		setLayout := keys.SetLayoutOp(next).WithNotifications(first.Notifications).WithEviction(first.Eviction).WithRedelivery(first.Redelivery)
		ops := []Op{ImportKeysOp(arriving), setLayout}
		if transfers != nil {
			ops = append(ops, keys.ImportRemovalsOp(transfers[i].AppendTo(nil)))
		}
		r.sendTo(g, stepCommand(h, ops...), false)
	}
	r.interleave(2)

	var committed StepID
	if !r.OneIn(6) {
		committed, r.layout = h.ID, next
	}
	for _, g := range r.groups {
		r.release(g, committed)
	}
	if changed := changedKeys(r.dataIn(keys), want); len(changed) > 0 {
		r.fail("a move has changed %v", changed)
	}
	settings := func(s *Store) []byte {
		return slices.Concat(s.notificationSection(), s.evictionSection(), s.redeliverySection())
	}
	if r.layout == next && !slices.Equal(settings(r.groups[0].reference), settings(r.groups[1].reference)) {
		r.fail("a move has not copied the settings")
	}
	if r.layout.Changing() && !r.OneIn(4) {
		r.moveKeys()
	}
}

// exportKeys runs the first attempt of a move, and shortens the range to what both partitions have exported.
func (r *modelRun) exportKeys(h StepHeader, keys *KeyRange, count int) (exports []RangeExport, transfers []removals.Transfer) {
	const bytes = 1 << 20
	whole := *keys
	for _, g := range r.groups {
		r.ask(g, whole.MeasureOp(count, bytes, 0))
		results := r.sendTo(g, stepCommand(h, whole.Op(ExportRange, count, bytes), whole.Op(ExportRemovals, count, bytes)), false).Results
		export := results[1].RangeExport()
		exports = append(exports, export)
		if export.Next != nil && keys.Holds(export.Next) {
			keys.Until = string(export.Next)
		}
		if r.level >= FidelityLevel {
			transfer, _ := removals.DecodeTransfer(results[2].Value)
			transfers = append(transfers, transfer)
		}
	}
	return exports, transfers
}

// stageIfLong copies a value in pieces if its export lacks it.
func (r *modelRun) stageIfLong(m MovedKey, from, to *modelGroup) {
	if len(m.Value) > 0 {
		return
	}
	bytes := from.reference.tables[m.DB].Get(m.Key).MemoryBytes() / 2
	for position, more := int64(0), true; more; more = position != 0 {
		export := ExportPieceOp(m.DB, m.Key, position, bytes)
		piece := r.ask(from, export)
		r.sendTo(to, Command{Ops: []Op{KeepPieceOp(&export, &piece, r.layout.Number)}, Large: true}, false)
		position = piece.ValuePiece().Next
	}
}

// dataIn returns the records of a range in both partitions, and checks that each is where the layout places it.
func (r *modelRun) dataIn(keys KeyRange) modelData {
	data := modelData{}
	for partition, g := range r.groups {
		for _, key := range changedKeys(g.data, nil) {
			if r.layout.Locate([]byte(key.key)) != partition {
				r.fail("partition %d holds the foreign key %v", partition, key)
			}
		}
		maps.Copy(data, g.data)
	}
	maps.DeleteFunc(data, func(key tableKey, _ recordSummary) bool { return !keys.Holds([]byte(key.key)) })
	return data
}
