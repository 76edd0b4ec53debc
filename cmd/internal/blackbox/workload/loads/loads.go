// Package loads is the workload for pipelines of writes or reads, which a node merges into one request. Each pipeline
// sends several SET NX to a few new keys, and a later read shows which write won.
package loads

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// LoadsApplyOnce requires that each SET of a pipeline has its own outcome, and takes effect at most once and in order,
// although a node combines such commands (docs/use/redis.md).
const LoadsApplyOnce = "loads-apply-once"

// A loadedKey is a new key to which one pipeline has sent SET NX with the values 0, 1 and so on.
type loadedKey struct {
	name string
	sets []driver.Result
}

// Run runs the workload and checks its history.
func Run(w *driver.Workload) {
	const clients = 2
	loads, checked := 0, 0
	for range clients {
		w.Spawn(driver.Options{}, func(c *driver.Client) {
			for c.TakePause() {
				loads++
				checked += loadKeys(c, fmt.Sprint(w.Name, ":", loads))
			}
		})
	}
	w.Join()
	w.Require(checked > 0, "no loaded key was read")
}

// loadKeys writes new keys in one pipeline, and then reads and deletes them. It returns how many it could read.
func loadKeys(c *driver.Client, prefix string) (checked int) {
	keys := make([]loadedKey, 2+c.Rand.IntN(7))
	var gets []driver.Command
	remove := driver.Write("DEL")
	for i := range keys {
		keys[i].name = fmt.Sprint(prefix, ":", i)
		gets = append(gets, driver.Read("GET", keys[i].name))
		remove.Words = append(remove.Words, keys[i].name)
	}
	var sets []driver.Command
	targets, counts := make([]int, 2+c.Rand.IntN(15)), make([]int, len(keys))
	for i := range targets {
		k := c.Rand.IntN(len(keys))
		sets = append(sets, driver.Write("SET", keys[k].name, counts[k], "NX"))
		targets[i] = k
		counts[k]++
	}
	for i, r := range c.Send(driver.Pipelined, sets...) {
		key := &keys[targets[i]]
		key.sets = append(key.sets, r)
	}
	longAt := len(keys)
	if long := prefix + ":long"; c.Rand.IntN(4) == 0 && storeLongValue(c, long) {
		longAt = c.Rand.IntN(len(keys))
		gets = slices.Insert(gets, longAt, driver.Read("GET", long))
		remove.Words = append(remove.Words, long)
	}
	results := c.Pipeline(append(gets, remove)...) // the deletion must not overtake a read
	for i := range keys {
		r := results[i]
		if i >= longAt {
			r = results[i+1]
		}
		if r.OK() {
			c.Fail(keys[i].check(r)...)
			checked++
		}
	}
	return checked
}

// storeLongValue stores a value whose read makes a node divide the reads that it has merged. It reports whether it has tried.
// Only with small thresholds is such a value short enough for a simulation.
func storeLongValue(c *driver.Client, key string) bool {
	const maxBytes = 40 << 10
	bytes := c.Conditions.LargeBytes
	if bytes == 0 || bytes > maxBytes || c.SavesSpace() || c.Excuses(exempt.SmallData, c.Conditions.UnreadBytes > 0) {
		return false
	}
	c.Do(driver.Write("SET", key, strings.Repeat("v", bytes)))
	return true
}

// check compares the replies to the writes with a later read.
func (k *loadedKey) check(got driver.Result) []check.Violation {
	but := func(problem string) []check.Violation {
		return []check.Violation{driver.NewViolation(LoadsApplyOnce, got.Ended,
			"%s has the value %s, but %s", k.name, driver.Show(got.Value), problem)}
	}
	explained := false
	for i, set := range k.sets {
		holds := !got.Null && string(got.Text) == strconv.Itoa(i)
		switch {
		case set.OK() && set.Null && !explained:
			return but(fmt.Sprintf("write %d found a value that no earlier write had stored", i))
		case set.OK() && !set.Null && !holds:
			return but(fmt.Sprintf("write %d was acknowledged", i))
		}
		explained = explained || (holds && set.MayHaveRun())
	}
	if !got.Null && !explained {
		return but("no write can have stored it")
	}
	return nil
}
