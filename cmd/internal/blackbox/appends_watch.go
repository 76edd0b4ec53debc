package blackbox

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/listappend"
	"github.com/understudy-kv/understudy/sim/check"
)

// WatchNeedsChange requires that EXEC returns null only if a watched key may have changed.
const WatchNeedsChange = "watch-needs-change"

// watch watches and reads some keys, and then runs a transaction. If that commits, the reads are a part of it.
func (a *appends) watch(c *client, steps []appendStep) {
	var reads []appendStep
	var keys []string
	for range 1 + c.rand.IntN(3) {
		k := pick(c.rand, a.active)
		reads, keys = append(reads, readOf(k)), append(keys, k.name)
	}
	commands := append([]command{read("WATCH", keys)}, commandsOf(reads)...)
	if c.rand.IntN(4) == 0 { // a second WATCH of a key must not forget a change
		commands = append(commands, read("WATCH", keys[0]))
	}
	before := c.pipeline(commands...)
	values := before[1 : 1+len(reads)]
	a.recordEach(c, "watched read", reads, values)
	if slices.ContainsFunc(before, func(r result) bool { return !r.ok() }) {
		c.disconnect()
		return
	}
	if c.rand.IntN(8) == 0 {
		keys, reads = nil, nil
		if !c.exchange(read("UNWATCH"))[0].ok() {
			c.disconnect()
		}
	}
	results := c.transact(commandsOf(steps)...)
	// A watch on a missing key may fail although the key stayed missing (docs/redis.md).
	if !slices.ContainsFunc(values[:len(reads)], func(r result) bool { return len(r.Text)+len(r.Items) == 0 }) {
		a.noteNull(keys, before[0].began, results[0])
	}
	if results[0].ok() {
		for i, watched := range reads {
			unchanged := results[0]
			unchanged.Value = values[i].Value
			steps, results = slices.Insert(steps, 0, watched), slices.Insert(results, 0, unchanged)
		}
	}
	a.record(c, "WATCH", steps, results)
}

// A nullExec is a transaction whose EXEC returned null.
type nullExec struct {
	watched      []string
	began, ended time.Duration // from WATCH to the reply
}

// noteNull records a transaction if a watch has stopped it. The result belongs to any of its commands.
func (a *appends) noteNull(watched []string, began time.Duration, r result) {
	if r.outcome == Refused && r.Null {
		a.nulls = append(a.nulls, nullExec{watched, began, r.ended})
	}
}

// checkNullExecs requires that each null has a cause: an append to a watched key that may have taken effect meanwhile.
func checkNullExecs(nulls []nullExec, history []listappend.Transaction) (violations []check.Violation) {
	appendsTo := map[string][]listappend.Transaction{}
	for _, t := range history {
		for _, op := range t.Ops {
			if op.Append != 0 && t.Outcome != listappend.Aborted {
				appendsTo[op.Key] = append(appendsTo[op.Key], t)
			}
		}
	}
	for _, n := range nulls {
		overlaps := func(t listappend.Transaction) bool {
			return t.Began < n.ended && (t.Ended > n.began || t.Outcome == listappend.Unknown)
		}
		mayHaveChanged := func(key string) bool { return slices.ContainsFunc(appendsTo[key], overlaps) }
		if !slices.ContainsFunc(n.watched, mayHaveChanged) {
			violations = append(violations, violation(WatchNeedsChange, n.ended,
				"EXEC returned null, although nothing has changed the watched keys %v since %v", n.watched, n.began))
		}
	}
	return violations
}
