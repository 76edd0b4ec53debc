package blackbox

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/listappend"
	"github.com/understudy-kv/understudy/sim/check"
)

// The checks of WATCH.
const (
	// WatchNeedsChange requires that EXEC returns null only if a watched key may have changed.
	WatchNeedsChange = "watch-needs-change"
	// WatchSeesChange requires that a transaction has no effect if a watched key has changed, or if its WATCH failed.
	WatchSeesChange = "watch-sees-change"
)

// watch watches and reads some keys, and then runs a transaction. If that commits, the reads are a part of it.
func (a *appends) watch(c *client, steps []appendStep) {
	var reads []appendStep
	var keys []string
	for range 1 + c.rand.IntN(3) {
		k := pick(c.rand, a.active)
		reads, keys = append(reads, readOf(k)), append(keys, k.name)
	}
	commands := append([]command{read("WATCH", keys)}, commandsOf(reads)...)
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

// spoilWatches runs transactions whose watched key has certainly changed. They include the changes that appends do not
// make, such as creating a key and deleting it again.
func spoilWatches(c *client) {
	other := c.newClient(options{})
	defer other.disconnect()
	for n := 0; c.pause(); n++ {
		spoilWatch(c, other, fmt.Sprintf("%s:watched:%d", c.workload.name, n))
	}
}

func spoilWatch(c, other *client, key string) {
	failed := func(r result) bool { return !r.ok() }
	set, remove, watch := write("SET", key, "same"), write("DEL", key), read("WATCH", key)
	// An earlier watch of the key, however it has ended, must not disturb the next one.
	prepare := pick(c.rand, [][]command{{read("PING")}, {watch, read("UNWATCH")}, {watch, read("MULTI"), read("DISCARD")}})
	changes := [][]command{{set}, {set, remove}}
	if c.rand.IntN(2) == 0 {
		prepare = append(prepare, set)
		changes = append(changes, []command{remove}, []command{remove, set}, []command{write("PEXPIRE", key, 1_000_000)})
	}
	if slices.ContainsFunc(c.pipeline(prepare...), failed) {
		c.disconnect()
		return
	}
	if c.rand.IntN(10) == 0 {
		const maxKeyBytes = 16 << 10
		watch = read("WATCH", strings.Repeat("k", maxKeyBytes+1)).mayFail()
	}
	cause := "its WATCH had failed"
	if c.exchange(watch)[0].ok() {
		change := pick(c.rand, changes)
		cause = fmt.Sprintf("%v had changed the watched key", change)
		if slices.ContainsFunc(other.send(other.drawWay(), change...), failed) {
			c.disconnect()
			return
		}
		if c.rand.IntN(3) == 0 {
			c.exchange(watch)
		}
	}
	commands := []command{write("SET", key+":guarded", "x").mayFail()}
	if c.rand.IntN(2) == 0 {
		commands = append(commands, read("CLIENT", "SETNAME", key))
	}
	c.runSpoiled(key, cause, commands...)
	other.do(remove)
}

// runSpoiled runs a transaction that must have no effect, also not on the name of the connection.
func (c *client) runSpoiled(key, cause string, commands ...command) {
	exec := c.transact(commands...)[0]
	name := c.exchange(read("CLIENT", "GETNAME"))[0]
	if exec.ok() || string(name.Text) == key {
		c.failf(WatchSeesChange, "a transaction took effect, although %s", cause)
	}
	if !exec.Null {
		c.disconnect()
	}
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
