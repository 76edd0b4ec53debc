package appends

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/appends/listappend"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// The checks of WATCH.
const (
	// WatchNeedsChange requires that EXEC returns null only if a watched key may have changed.
	WatchNeedsChange = "watch-needs-change"
	// WatchSeesChange requires that a transaction has no effect if a watched key has changed, or if its WATCH failed.
	WatchSeesChange = "watch-sees-change"
)

// watch watches and reads some keys, and then runs a transaction. If the transaction commits, the reads are recorded as
// a part of it.
func (a *Lists) watch(c *driver.Client, steps []Step) {
	var reads []Step
	var keys []string
	for range 1 + c.Rand.IntN(3) {
		k := driver.Pick(c.Rand, a.Active)
		reads, keys = append(reads, ReadOf(k)), append(keys, k.Name)
	}
	commands := append([]driver.Command{driver.Read("WATCH", keys)}, CommandsOf(reads)...)
	before := c.Pipeline(commands...)
	values := before[1 : 1+len(reads)]
	a.RecordEach(c, "watched read", reads, values)
	if slices.ContainsFunc(before, func(r driver.Result) bool { return !r.OK() }) {
		c.Disconnect()
		return
	}
	if c.Rand.IntN(8) == 0 {
		keys, reads = nil, nil
		if !c.Exchange(driver.Read("UNWATCH"))[0].OK() {
			c.Disconnect()
		}
	}
	results := c.Transact(CommandsOf(steps)...)
	isMissing := func(r driver.Result) bool { return len(r.Text)+len(r.Items) == 0 }
	a.noteNull(keys, before[0].Began, results[0], slices.ContainsFunc(values[:len(reads)], isMissing) && !watchesExactly(c.Conditions))
	if results[0].OK() {
		for i, watched := range reads {
			unchanged := results[0]
			unchanged.Value = values[i].Value
			steps, results = slices.Insert(steps, 0, watched), slices.Insert(results, 0, unchanged)
		}
	}
	a.Record(c, "WATCH", steps, results)
}

// spoilWatches runs transactions whose watched key has certainly changed. It covers kinds of change that appends do
// not, such as creating a key and deleting it again.
func spoilWatches(c *driver.Client) {
	other := c.NewClient(driver.Options{})
	defer other.Disconnect()
	for n := 0; c.TakePause(); n++ {
		spoilWatch(c, other, fmt.Sprintf("%s:watched:%d", c.Workload.Name, n))
	}
}

func spoilWatch(c, other *driver.Client, key string) {
	failed := func(r driver.Result) bool { return !r.OK() }
	set, remove, watch := driver.Write("SET", key, "same"), driver.Write("DEL", key), driver.Read("WATCH", key)
	// An earlier watch of the key, however it has ended, must not disturb the next one.
	prepare := driver.Pick(c.Rand, [][]driver.Command{{driver.Read("PING")}, {watch, driver.Read("UNWATCH")}, {watch, driver.Read("MULTI"), driver.Read("DISCARD")}})
	changes := [][]driver.Command{{set}, {set, remove}}
	if c.Rand.IntN(2) == 0 {
		prepare = append(prepare, set)
		changes = append(changes, []driver.Command{remove}, []driver.Command{remove, set}, []driver.Command{driver.Write("PEXPIRE", key, 1_000_000)})
	}
	if slices.ContainsFunc(c.Pipeline(prepare...), failed) {
		c.Disconnect()
		return
	}
	if c.Rand.IntN(10) == 0 {
		const maxKeyBytes = 256 << 10
		watch = driver.Read("WATCH", strings.Repeat("k", maxKeyBytes+1)).MayFail()
	}
	cause := "its WATCH had failed"
	if c.Exchange(watch)[0].OK() {
		change := driver.Pick(c.Rand, changes)
		cause = fmt.Sprintf("%v had changed the watched key", change)
		if slices.ContainsFunc(other.Send(other.DrawWay(), change...), failed) {
			c.Disconnect()
			return
		}
		if c.Rand.IntN(3) == 0 {
			c.Exchange(watch)
		}
	}
	commands := []driver.Command{driver.Write("SET", key+":guarded", "x").MayFail()}
	if c.Rand.IntN(2) == 0 {
		commands = append(commands, driver.Read("CLIENT", "SETNAME", key))
	}
	runSpoiled(c, key, cause, commands...)
	other.Do(remove)
}

// runSpoiled runs a transaction that must have no effect. It must not change the name of the connection either.
func runSpoiled(c *driver.Client, key, cause string, commands ...driver.Command) {
	exec := c.Transact(commands...)[0]
	name := c.Exchange(driver.Read("CLIENT", "GETNAME"))[0]
	if exec.OK() || string(name.Text) == key {
		c.Failf(WatchSeesChange, "a transaction took effect, although %s", cause)
	}
	if !exec.Null {
		c.Disconnect()
	}
}

// A nullExec is a transaction whose EXEC returned null.
type nullExec struct {
	watched      []string
	began, ended time.Duration // from WATCH to the reply
	isInexact    bool          // a watched key was missing, and its partition may have forgotten its removals
}

// noteNull records a transaction if its EXEC returned null. The result may be that of any command in the transaction.
func (a *Lists) noteNull(watched []string, began time.Duration, r driver.Result, isInexact bool) {
	if r.Outcome == driver.Refused && r.Null {
		a.nulls = append(a.nulls, nullExec{watched, began, r.Ended, isInexact})
	}
}

// checkNullExecs requires that each null has a cause: an append to a watched key that may have taken effect meanwhile.
func checkNullExecs(nulls []nullExec, history []listappend.Transaction, tally *exempt.Tally) (violations []check.Violation) {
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
		if !slices.ContainsFunc(n.watched, mayHaveChanged) && !tally.Excuses(exempt.ForgottenRemovals, n.isInexact) {
			violations = append(violations, driver.NewViolation(WatchNeedsChange, n.ended,
				"EXEC returned null, although nothing has changed the watched keys %v since %v", n.watched, n.began))
		}
	}
	return violations
}
