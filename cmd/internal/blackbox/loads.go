package blackbox

import (
	"fmt"
	"strconv"

	"github.com/understudy-kv/understudy/sim/check"
)

// LoadsApplyOnce requires that each SET of a pipeline has its own outcome, and takes effect at most once and in order,
// although a node combines such commands (docs/redis.md).
const LoadsApplyOnce = "loads-apply-once"

// A loadedKey is a new key to which one pipeline has sent SET NX with the values 0, 1 and so on.
type loadedKey struct {
	name string
	sets []result
}

func runLoads(w *workload) {
	const clients = 2
	loads, checked := 0, 0
	for range clients {
		w.spawn(options{}, func(c *client) {
			for c.pause() {
				loads++
				checked += c.loadKeys(fmt.Sprint(w.name, ":", loads))
			}
		})
	}
	w.join()
	w.require(checked > 0, "no loaded key was read")
}

// loadKeys writes new keys in one pipeline, and then reads and deletes them. It returns how many it could read.
func (c *client) loadKeys(prefix string) (checked int) {
	keys := make([]loadedKey, 2+c.rand.IntN(7))
	var gets []command
	remove := write("DEL")
	for i := range keys {
		keys[i].name = fmt.Sprint(prefix, ":", i)
		gets = append(gets, read("GET", keys[i].name))
		remove.words = append(remove.words, keys[i].name)
	}
	var sets []command
	targets, counts := make([]int, 2+c.rand.IntN(15)), make([]int, len(keys))
	for i := range targets {
		k := c.rand.IntN(len(keys))
		sets = append(sets, write("SET", keys[k].name, counts[k], "NX"))
		targets[i] = k
		counts[k]++
	}
	for i, r := range c.send(pipelined, sets...) {
		key := &keys[targets[i]]
		key.sets = append(key.sets, r)
	}
	for i, r := range c.pipeline(gets...) {
		if r.ok() {
			c.fail(keys[i].check(r)...)
			checked++
		}
	}
	c.do(remove)
	return checked
}

// check compares the replies to the writes with a later read.
func (k *loadedKey) check(got result) []check.Violation {
	but := func(problem string) []check.Violation {
		return []check.Violation{violation(LoadsApplyOnce, got.ended, "%s has the value %s, but %s", k.name, show(got.Value), problem)}
	}
	explained := false
	for i, set := range k.sets {
		holds := !got.Null && string(got.Text) == strconv.Itoa(i)
		switch {
		case set.ok() && set.Null && !explained:
			return but(fmt.Sprintf("write %d found a value that no earlier write had stored", i))
		case set.ok() && !set.Null && !holds:
			return but(fmt.Sprintf("write %d was acknowledged", i))
		}
		explained = explained || (holds && set.mayHaveRun())
	}
	if !got.Null && !explained {
		return but("no write can have stored it")
	}
	return nil
}
