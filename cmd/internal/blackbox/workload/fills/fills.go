// Package fills is the workload that fills memory or disks and frees them again, so that the other workloads get OOM
// and MISCONF in the middle of their work. The checks of its own writes are in check.go.
package fills

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// fills is the state of the workload. Every write creates a new key.
type fills struct {
	*driver.Client
	capacity int // of a node, in bytes
	tags     []string
	// list holds one small element for BLMOVE. It is not freed, because a full store could not create it again.
	list    *fillKey
	history fillHistory
}

// Run runs the workload and checks its history.
func Run(w *driver.Workload) {
	f := &fills{capacity: cmp.Or(w.Conditions.MemoryBytes, w.Conditions.VolumeBytes)}
	f.history = fillHistory{Tally: w.Tally, memoryBytes: w.Conditions.MemoryBytes, onLargeNodes: w.OnLargeNodes}
	w.Spawn(driver.Options{Steady: true}, func(c *driver.Client) {
		f.Client = c
		for f.capacity > 0 && f.Working() {
			f.createList()
			f.rest(12)
			from := len(f.history.keys)
			f.fill()
			for _, key := range f.history.keys[from:] {
				if key != f.list {
					f.free(key)
				}
			}
		}
		f.readAll()
	})
	w.Join()
	w.Fail(f.history.check()...)
	w.Require(slices.ContainsFunc(f.history.keys, func(k *fillKey) bool { return isFull(k.write) }), "no write met a full store")
}

// rest pauses up to n times.
func (f *fills) rest(n int) {
	for range 1 + f.Rand.IntN(n) {
		f.TakePause()
	}
}

func (f *fills) createList() {
	if f.list == nil || !f.list.write.OK() {
		f.list = f.newKey("list", "RPUSH", 1)
		f.list.write = f.Do(driver.Write("RPUSH", f.list.name, "f"))
	}
}

// fill writes in one way until the store is full. It then tries every way, and keeps the store full for a while.
func (f *fills) fill() {
	f.tags = nil
	for range 1 + f.Rand.IntN(2) {
		f.tags = append(f.tags, fmt.Sprint(f.Rand.IntN(100)))
	}
	if !f.writeUntilFull(f.drawForm()) {
		return
	}
	f.move()
	for _, w := range []driver.Way{driver.Plain, driver.Pipelined, driver.Transaction, driver.Scripted, driver.Large} {
		form := f.drawForm()
		form.way, form.preamble = w, ""
		if w != driver.Large || f.Conditions.LargeBytes < driver.CheapLargeBytes {
			f.write(form)
		}
	}
	for range f.Rand.IntN(8) {
		if f.TakePause() {
			f.move()
			f.look(driver.Pick(f.Rand, f.write(f.drawForm())))
			f.look(driver.Pick(f.Rand, f.history.keys))
		}
	}
}

// writeUntilFull reports whether a write was refused because the store is full.
func (f *fills) writeUntilFull(form fillForm) bool {
	refused := func(k *fillKey) bool { return isFull(k.write) }
	for written := 0; f.Working(); f.Sleep(f.Pause / 10) {
		keys := f.write(form)
		if slices.ContainsFunc(keys, refused) {
			return true
		}
		if keys[0].write.OK() {
			written += len(keys) * keys[0].bytes
		}
		if written > 2*f.capacity*len(f.tags) { // the store must be full by now, although some nodes may not have noticed yet
			f.Sleep(fullnessDelay)
			return slices.ContainsFunc(f.write(form), refused)
		}
	}
	return false
}

// move tries to move the element of the list to a new key with a blocking command. If that is refused, the element must
// stay.
func (f *fills) move() {
	const timeout = 10 * time.Millisecond
	source, target := f.list, f.newKey(driver.Pick(f.Rand, f.tags), "RPUSH", 1)
	r := f.Send(driver.Plain, driver.Write("BLMOVE", source.name, target.name, "LEFT", "LEFT", timeout.Seconds()).Blocking(timeout))[0]
	if r.MayHaveRun() {
		source.visits = append(source.visits, fillVisit{command: "BLMOVE", deletes: true, Result: r})
		f.list = target
	}
	if r.Null {
		r.Outcome = driver.Refused
	}
	target.write = r
}

func (f *fills) newKey(tag, kind string, bytes int) *fillKey {
	key := &fillKey{name: fmt.Sprintf("%s:{%s}%d", f.Workload.Name, tag, len(f.history.keys)), tag: tag, kind: kind, bytes: bytes}
	f.history.keys = append(f.history.keys, key)
	return key
}

// A fillForm is a way to write, with a command that creates a key.
type fillForm struct {
	way driver.Way
	// preamble, unless empty, begins a script that calls the commands.
	preamble string
	words    []string // KEY and VALUE stand for the arguments
}

func (f *fills) drawForm() fillForm {
	form := fillForm{way: f.DrawWay(), words: strings.Fields(driver.Pick(f.Rand, []string{
		"SET KEY VALUE", "SET KEY VALUE EX 1000000000", "MSET KEY VALUE", "APPEND KEY VALUE", "SETRANGE KEY 1 VALUE", "GETSET KEY VALUE",
		"RPUSH KEY VALUE", "SADD KEY VALUE", "HSET KEY field VALUE", "ZADD KEY 1 VALUE", "XADD KEY * field VALUE",
	}))}
	preambles := []string{"--", "#!lua"}
	if f.Conditions.MemoryBytes == 0 { // these scripts may exceed the memory limit, but must not exhaust a disk (docs/use/scripts.md)
		preambles = append(preambles, "#!lua flags=allow-oom", "redis.call('DEL', KEYS[1])")
	}
	if f.Rand.IntN(3) == 0 {
		form.way, form.preamble = driver.Scripted, driver.Pick(f.Rand, preambles)
	}
	return form
}

// write creates a few keys, at least one for each hash tag.
func (f *fills) write(form fillForm) (keys []*fillKey) {
	value := strings.Repeat("f", f.capacity/driver.Pick(f.Rand, []int{6, 12, 24}))
	var commands []driver.Command
	var names []string
	for i := range len(f.tags) + f.Rand.IntN(2) {
		key := f.newKey(f.tags[i%len(f.tags)], form.words[0], len(value))
		words := slices.Clone(form.words)
		words[1], words[slices.Index(words, "VALUE")] = key.name, value
		keys, names, commands = append(keys, key), append(names, key.name), append(commands, driver.Write(words))
	}
	var results []driver.Result
	if form.preamble == "" {
		results = f.Send(form.way, commands...)
	} else {
		f.Connect()
		script := form.preamble + "\nfor _, key in ipairs(KEYS) do redis.call(ARGV[1], key, unpack(ARGV, 2)) end return 1"
		r := f.Eval(script, driver.Write(len(names), names, commands[0].Words[0], commands[0].Words[2:]))
		results = slices.Repeat([]driver.Result{r}, len(keys))
		f.CountWays(driver.Scripted, commands, results)
	}
	for i, key := range keys {
		key.write = results[i]
	}
	return keys
}

// look reads whether a key exists.
func (f *fills) look(key *fillKey) {
	w := driver.Pick(f.Rand, []driver.Way{driver.Plain, driver.Transaction, driver.Scripted})
	key.visits = append(key.visits, fillVisit{command: "EXISTS", Result: f.Send(w, driver.Read("EXISTS", key.name))[0]})
}

// free deletes a key that may exist, and tries a few times.
func (f *fills) free(key *fillKey) {
	const attempts = 3
	ways := []driver.Way{driver.Plain, driver.Transaction}
	// An exhausted disk rejects all scripts that may write. A full store also rejects a script that travels in pieces,
	// because it could need more memory (docs/operate/running.md).
	if !f.Excuses(exempt.PartialRefusals, f.Conditions.VolumeBytes > 0 || f.Conditions.LargeBytes <= 4*len(driver.GroupScript)) {
		ways = append(ways, driver.Scripted)
	}
	names := []string{"DEL", "UNLINK"}
	if pop := map[string]string{"RPUSH": "LPOP", "SADD": "SPOP", "ZADD": "ZPOPMIN", "SET": "GETDEL"}[key.kind]; pop != "" {
		names = append(names, pop)
	}
	for attempt := 0; attempt < attempts && key.write.MayHaveRun(); attempt++ {
		name := driver.Pick(f.Rand, names)
		r := f.Send(driver.Pick(f.Rand, ways), driver.Write(name, key.name))[0]
		key.visits = append(key.visits, fillVisit{command: name, deletes: true, Result: r})
		if r.OK() {
			return
		}
		f.TakePause()
	}
}

// readAll looks for every key in the healed cluster, because a refused write must not take effect later either.
func (f *fills) readAll() {
	for keys := range slices.Chunk(f.history.keys, 64) {
		var commands []driver.Command
		for _, key := range keys {
			commands = append(commands, driver.Read("EXISTS", key.name))
		}
		results, _ := f.Insist(commands...)
		for i, r := range results {
			keys[i].visits = append(keys[i].visits, fillVisit{command: "EXISTS", Result: r})
		}
	}
}

// EmptyAndWrite checks that writes resume when space is freed. It deletes the data of all workloads, because their data
// may fill a small store by itself. It must therefore run after they have finished.
func EmptyAndWrite(w *driver.Workload) {
	w.Spawn(driver.Options{}, func(c *driver.Client) {
		if _, ok := c.Insist(driver.Write("FLUSHALL"), driver.Write("SCRIPT", "FLUSH"), driver.Write("FUNCTION", "FLUSH")); !ok {
			return
		}
		for _, key := range w.Keys(8) {
			if _, ok := c.Insist(driver.Write("SET", key, 1), driver.Write("DEL", key)); !ok {
				return
			}
		}
	})
	w.Join()
}
