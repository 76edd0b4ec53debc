// Package evictions is the workload that turns eviction on and overfills the memory. Its policies evict only keys with a
// TTL, so its other keys must stay. The checks follow docs/use/eviction.md.
package evictions

import (
	"fmt"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
)

// The names of the checks.
const (
	// OnlyCacheIsEvicted requires that a volatile eviction policy evicts no key without a TTL, and that an evicted key never returns.
	OnlyCacheIsEvicted = "only-the-cache-is-evicted"
	// CacheMakesRoom requires that a healed cluster refuses no write while it can evict keys.
	CacheMakesRoom = "the-cache-makes-room"
)

// MinMemoryBytes is the lowest memory limit of which the keys without a TTL take only a small part.
const MinMemoryBytes = 20_000

const (
	writers, databases = 3, 16
	// maxKeptKeys is how many keys without a TTL each writer creates.
	maxKeptKeys = 8
	// valuesPerLimit is how many values of the cache fill a node.
	valuesPerLimit = 16
	// ttlSeconds outlasts every run, even with wrong clocks.
	ttlSeconds = "100000000000"
)

var (
	policies = []string{"volatile-lru", "volatile-lfu", "volatile-lrm", "volatile-random", "volatile-ttl"}
	ways     = []driver.Way{driver.Plain, driver.Pipelined, driver.Transaction, driver.Scripted}
)

// A writer creates keys, each with a single write, and reads them.
type writer struct {
	*driver.Client
	number   int
	names    int    // how many it has used
	keptKeys int    // how many keys without a TTL it has tried to create
	keys     []*key // whose writes have succeeded
}

type key struct {
	name            string
	hasTTL, evicted bool
}

// Run runs the workload and checks its replies.
func Run(w *driver.Workload) {
	for number := range writers {
		db := w.Rand.IntN(databases)
		setup := func() []driver.Command { return []driver.Command{driver.Read("SELECT", db)} }
		w.Spawn(driver.Options{Steady: true, Setup: setup}, func(c *driver.Client) {
			writer := &writer{Client: c, number: number}
			writer.work()
			writer.finish()
		})
	}
	w.Join()
}

// work writes and reads while the faults last, and sometimes changes the policy.
func (w *writer) work() {
	for hasPolicy := false; w.TakePause(); {
		if !hasPolicy || w.Rand.IntN(40) == 0 {
			hasPolicy = w.Do(w.drawPolicy()).OK()
		}
		w.write()
		if len(w.keys) > 0 {
			k := driver.Pick(w.Rand, w.keys)
			w.observe(k, w.Send(driver.Pick(w.Rand, ways), driver.Read("EXISTS", k.name))[0])
		}
	}
}

func (w *writer) drawPolicy() driver.Command {
	return driver.Write("CONFIG", "SET", "maxmemory-policy", driver.Pick(w.Rand, policies))
}

// finish writes twice the memory limit to the healed cluster, and then reads every key.
func (w *writer) finish() {
	if _, ok := w.Insist(w.drawPolicy(), driver.Write("SET", w.newKey(false).name, 1)); !ok {
		return
	}
	for range valuesPerLimit {
		w.expectWrites(w.write())
	}
	var reads []driver.Command
	for _, k := range w.keys {
		reads = append(reads, driver.Read("EXISTS", k.name))
	}
	results, _ := w.Insist(reads...)
	sawEviction := false
	for i, r := range results {
		w.observe(w.keys[i], r)
		sawEviction = sawEviction || w.keys[i].evicted
	}
	w.Require(sawEviction, "no key was evicted")
}

func (w *writer) newKey(hasTTL bool) *key {
	w.names++
	return &key{name: fmt.Sprintf("%s:%d:%d", w.Workload.Name, w.number, w.names), hasTTL: hasTTL}
}

// write creates two keys of the cache, which may be in different partitions, and sometimes a key that has to stay.
func (w *writer) write() []driver.Result {
	keys, value := []*key{w.newKey(true), w.newKey(true)}, strings.Repeat("e", w.Conditions.MemoryBytes/valuesPerLimit)
	var commands []driver.Command
	for _, k := range keys {
		commands = append(commands, driver.Write("SET", k.name, value, "EX", ttlSeconds))
	}
	if w.keptKeys < maxKeptKeys && w.Rand.IntN(4) == 0 {
		w.keptKeys++
		kept := w.newKey(false)
		keys, commands = append(keys, kept), append(commands, driver.Write(driver.Pick(w.Rand, []string{"SET", "RPUSH"}), kept.name, 1))
	}
	results := w.Send(driver.Pick(w.Rand, ways), commands...)
	for i, r := range results {
		if r.OK() {
			w.keys = append(w.keys, keys[i])
		}
	}
	return results
}

// observe checks the reply to EXISTS.
func (w *writer) observe(k *key, r driver.Result) {
	switch exists := string(r.Text) == "1"; {
	case !r.OK():
	case !exists && !k.hasTTL:
		w.Failf(OnlyCacheIsEvicted, "the key %s is missing, although it has no TTL and the policy is volatile", k.name)
	case exists && k.evicted:
		w.Failf(OnlyCacheIsEvicted, "the key %s has returned after its eviction", k.name)
	default:
		k.evicted = !exists
	}
}

// expectWrites checks the results of writes to the healed cluster.
func (w *writer) expectWrites(results []driver.Result) {
	for _, r := range results {
		if !r.OK() && strings.Contains(string(r.Text), "OOM") {
			w.Failf(CacheMakesRoom, "a write was refused although keys could be evicted: %s", r.Text)
			return
		}
	}
}
