package cluster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/scope"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/scale"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// All clients of a partition wait while an entry is applied, so expiry, redelivery, eviction and moves must do their work in
// small entries. These limits are from docs/internals/request-path.md. Their unit is the removal of one key.
const (
	// pacedRemovals applies until a key has been expired for a minute, and hurriedRemovals afterwards.
	pacedRemovals, hurriedRemovals = 256, 4096
	removalsPerField               = 4
	maxVictims                     = 4096
)

// A backgroundWatch measures the background work of entries.
type backgroundWatch struct {
	scale scale.Percent
	most  int // the most work of any entry since a drill has reset it
}

// workCounts are the running totals of one store.
type workCounts struct {
	all     int // everything that entries have done, including their operations
	overdue int // the keys that have expired, and the unconfirmed elements whose time has run out
	evicted int
}

// checkBackgroundWork checks the entry that a store has just applied.
func (m *observedMachine) checkBackgroundWork(e raft.Entry, result []byte, first bool) {
	counter, counts := m.StateMachine.(peer.WorkCounter)
	if !counts {
		return
	}
	s, before, w := m.Summary(), m.counts, &m.monitor.background
	m.counts = workCounts{int(counter.Work()), int(s.Expired + s.Redelivered + s.Undeliverable), int(s.Evicted)}
	if !first || e.Kind != raft.Command {
		return
	}
	command, err := store.DecodeCommand(e.Data)
	if err != nil {
		return
	}
	limit := func(done, allowed int, what string) {
		if done > allowed {
			m.monitor.fail(check.BackgroundBounded, m.node, fmt.Sprintf("%v: entry %d has %d %s; the limit is %d", m.group, e.Index, done, what, allowed))
		}
	}
	evicted := m.counts.evicted - before.evicted
	work := max(m.counts.all-before.all, m.counts.overdue-before.overdue)
	w.most = max(w.most, work)
	limit(evicted, w.scale.Count(maxVictims), "evictions")
	if len(command.Ops) == 0 {
		listed := len(slices.Collect(store.VictimsOf(e.Data))) + len(slices.Collect(store.AbandonedIn(e.Data)))
		limit(work-listed, w.scale.Count(hurriedRemovals)+removalsPerField, "removals for expiry and redelivery")
	}
	for i := range command.Ops {
		if op := &command.Ops[i]; op.Kind == store.ExportRange {
			const encodingFactor = 2 // the limit counts memory, and an encoding may be a little longer
			limit(exportedBytes(op, result, i), encodingFactor*op.Limit, "bytes of keys that leave one database")
		}
	}
}

// exportedBytes returns the most bytes that the operation at a position of its command has exported from one database. The first
// key of the range may have any size, and does not count.
func exportedBytes(op *store.Op, result []byte, position int) int {
	reply, err := store.DecodeReply(result)
	if err != nil || position >= len(reply.Results) {
		return 0
	}
	bytes := make([]int, store.Tables)
	for moved := range store.MovedKeys(reply.Results[position].RangeExport().Moved) {
		if string(ring.Position(moved.Key)) != op.KeyRange().From {
			bytes[moved.DB] += len(moved.Key) + len(moved.Value)
		}
	}
	return slices.Max(bytes)
}

// backlogRemovals is the work that becomes due at once in a drill.
const backlogRemovals = manyFields * removalsPerField

// allowsBacklogs reports whether the stores pace all background work, and have capacity for a backlog.
func (d *drill) allowsBacklogs() bool {
	return !d.lacks(!d.run.allPartitionsHave(store.FidelityLevel)) && !d.run.excuses(exempt.DrillExceedsLimits, d.run.plan.Volume() > 0)
}

// meetBacklogs lets many keys or fields expire at once. Neither the first entry that meets them nor a later entry may remove them all.
func (d *drill) meetBacklogs() {
	if !d.allowsBacklogs() {
		return
	}
	for _, fill := range []func(){
		func() { d.putExpiring(backlogRemovals, promptly) },
		func() { d.putExpiringFields("a", manyFields, promptly) },
	} {
		for _, meet := range []func(){d.write, func() { d.run.ask(router.Everywhere, store.Op{Kind: store.Size}) }} {
			fill()
			d.expectPaced(func() {
				d.sleep(promptly + slowSync)
				meet()
				d.sleep(expiryLag + promptly)
			})
		}
	}
}

// returnBacklog pops many elements at once and never confirms them. They must return in several entries.
func (d *drill) returnBacklog() {
	if !d.allowsBacklogs() {
		return
	}
	set := func(setting store.Redelivery) {
		d.run.insist(check.Progress, router.Everywhere, store.SetRedeliveryOp(setting, scope.AllParts), store.OK)
	}
	set(store.Redelivery{On: true})
	defer set(store.Redelivery{})
	pop := d.op(fmt.Sprint("LPOP $a ", backlogRemovals))
	pop.Redeliver = true
	d.do(d.op("RPUSH $a" + strings.Repeat(" job", backlogRemovals)))
	d.do(pop)
	d.expectPaced(func() { d.sleep(returnLimit) })
	returned := numbers(d.do(d.op("LLEN $a"))...)
	d.require(returned == fmt.Sprint(backlogRemovals), check.JobsKept, "%s of %d jobs have returned in time", returned, backlogRemovals)
	d.do(store.Op{Kind: store.Delete, Key: d.key("a")})
}

// expectPaced checks all entries that are applied during a function, which may send only short commands.
func (d *drill) expectPaced(during func()) {
	const allowed = 2*pacedRemovals - 1 // allows for the share and the work of a short command
	w := &d.run.monitor.background
	w.most = 0
	during()
	d.require(w.most <= allowed, check.BackgroundBounded, "one entry did the work of %d removals; the limit is %d", w.most, allowed)
}
