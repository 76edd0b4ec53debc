package blackbox

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/sim/plan"
)

// fills is the state of the workload that fills memory or disks and frees them again, so that the other workloads meet
// OOM and MISCONF in the middle of their work. Every write creates a key of its own.
type fills struct {
	*client
	capacity int // of a node, in bytes
	tags     []string
	// list holds one small element for BLMOVE. It is not freed, because a full store could not create it again.
	list    *fillKey
	history fillHistory
}

func limitsSpace(c Conditions) bool { return c.MemoryBytes > 0 || c.VolumeBytes > 0 }

func planLimitsSpace(p plan.Plan) bool { return limitsSpace(ConditionsOf(p)) }

func runFills(w *workload) {
	f := &fills{capacity: cmp.Or(w.Conditions.MemoryBytes, w.Conditions.VolumeBytes)}
	f.history.memoryBytes = w.Conditions.MemoryBytes
	w.spawn(options{steady: true}, func(c *client) {
		f.client = c
		for f.capacity > 0 && f.working() {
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
	w.join()
	w.fail(f.history.check()...)
	w.require(slices.ContainsFunc(f.history.keys, func(k *fillKey) bool { return isFull(k.write) }), "no write met a full store")
}

// rest pauses up to n times.
func (f *fills) rest(n int) {
	for range 1 + f.rand.IntN(n) {
		f.pause()
	}
}

func (f *fills) createList() {
	if f.list == nil || !f.list.write.ok() {
		f.list = f.newKey("list", "RPUSH", 1)
		f.list.write = f.do(write("RPUSH", f.list.name, "f"))
	}
}

// fill writes in one way until the store is full. It then tries every way, and keeps the store full for a while.
func (f *fills) fill() {
	f.tags = nil
	for range 1 + f.rand.IntN(2) {
		f.tags = append(f.tags, fmt.Sprint(f.rand.IntN(100)))
	}
	if !f.writeUntilFull(f.drawForm()) {
		return
	}
	f.move()
	for _, w := range []way{plain, pipelined, transaction, scripted, large} {
		form := f.drawForm()
		form.way, form.preamble = w, ""
		if w != large || f.Conditions.LargeBytes < cheapLargeBytes {
			f.write(form)
		}
	}
	for range f.rand.IntN(8) {
		if f.pause() {
			f.move()
			f.look(pick(f.rand, f.write(f.drawForm())))
			f.look(pick(f.rand, f.history.keys))
		}
	}
}

// writeUntilFull reports whether a write was refused because the store is full.
func (f *fills) writeUntilFull(form fillForm) bool {
	refused := func(k *fillKey) bool { return isFull(k.write) }
	for written := 0; f.working(); f.sleep(f.Pause / 10) {
		keys := f.write(form)
		if slices.ContainsFunc(keys, refused) {
			return true
		}
		if keys[0].write.ok() {
			written += len(keys) * keys[0].bytes
		}
		if written > 2*f.capacity*len(f.tags) { // all nodes should know by now, or will know soon
			f.sleep(fullnessDelay)
			return slices.ContainsFunc(f.write(form), refused)
		}
	}
	return false
}

// move tries to move the element of the list to a new key with a blocking command. If that is refused, the element must
// stay.
func (f *fills) move() {
	const timeout = 10 * time.Millisecond
	source, target := f.list, f.newKey(pick(f.rand, f.tags), "RPUSH", 1)
	r := f.send(plain, write("BLMOVE", source.name, target.name, "LEFT", "LEFT", timeout.Seconds()).blocking(timeout))[0]
	if r.mayHaveRun() {
		source.visits = append(source.visits, fillVisit{command: "BLMOVE", deletes: true, result: r})
		f.list = target
	}
	if r.Null {
		r.outcome = Refused
	}
	target.write = r
}

func (f *fills) newKey(tag, kind string, bytes int) *fillKey {
	key := &fillKey{name: fmt.Sprintf("%s:{%s}%d", f.workload.name, tag, len(f.history.keys)), tag: tag, kind: kind, bytes: bytes}
	f.history.keys = append(f.history.keys, key)
	return key
}

// A fillForm is a way to write, with a command that creates a key.
type fillForm struct {
	way way
	// preamble, unless empty, begins a script that calls the commands.
	preamble string
	words    []string // KEY and VALUE stand for the arguments
}

func (f *fills) drawForm() fillForm {
	form := fillForm{way: f.drawWay(), words: strings.Fields(pick(f.rand, []string{
		"SET KEY VALUE", "SET KEY VALUE EX 1000000000", "MSET KEY VALUE", "APPEND KEY VALUE", "SETRANGE KEY 1 VALUE", "GETSET KEY VALUE",
		"RPUSH KEY VALUE", "SADD KEY VALUE", "HSET KEY field VALUE", "ZADD KEY 1 VALUE", "XADD KEY * field VALUE",
	}))}
	preambles := []string{"--", "#!lua"}
	if f.Conditions.MemoryBytes == 0 { // these scripts may exceed the memory limit, but must not exhaust a disk (docs/scripts.md)
		preambles = append(preambles, "#!lua flags=allow-oom", "redis.call('DEL', KEYS[1])")
	}
	if f.rand.IntN(3) == 0 {
		form.way, form.preamble = scripted, pick(f.rand, preambles)
	}
	return form
}

// write creates a few keys, at least one for each hash tag.
func (f *fills) write(form fillForm) (keys []*fillKey) {
	value := strings.Repeat("f", f.capacity/pick(f.rand, []int{6, 12, 24}))
	var commands []command
	var names []string
	for i := range len(f.tags) + f.rand.IntN(2) {
		key := f.newKey(f.tags[i%len(f.tags)], form.words[0], len(value))
		words := slices.Clone(form.words)
		words[1], words[slices.Index(words, "VALUE")] = key.name, value
		keys, names, commands = append(keys, key), append(names, key.name), append(commands, write(words))
	}
	var results []result
	if form.preamble == "" {
		results = f.send(form.way, commands...)
	} else {
		f.connect()
		script := form.preamble + "\nfor _, key in ipairs(KEYS) do redis.call(ARGV[1], key, unpack(ARGV, 2)) end return 1"
		r := f.eval(script, write(len(names), names, commands[0].words[0], commands[0].words[2:]))
		results = slices.Repeat([]result{r}, len(keys))
		f.countWays(scripted, commands, results)
	}
	for i, key := range keys {
		key.write = results[i]
	}
	return keys
}

// look reads whether a key exists.
func (f *fills) look(key *fillKey) {
	w := pick(f.rand, []way{plain, transaction, scripted})
	key.visits = append(key.visits, fillVisit{command: "EXISTS", result: f.send(w, read("EXISTS", key.name))[0]})
}

// free deletes a key that may exist, and tries a few times.
func (f *fills) free(key *fillKey) {
	const attempts = 3
	ways := []way{plain, transaction}
	// An exhausted disk rejects all scripts that may write. A full store also rejects a script that travels in pieces,
	// because it could need more memory (docs/operations.md).
	if f.Conditions.VolumeBytes == 0 && f.Conditions.LargeBytes > 4*len(groupScript) {
		ways = append(ways, scripted)
	}
	names := []string{"DEL", "UNLINK"}
	if pop := map[string]string{"RPUSH": "LPOP", "SADD": "SPOP", "ZADD": "ZPOPMIN", "SET": "GETDEL"}[key.kind]; pop != "" {
		names = append(names, pop)
	}
	for attempt := 0; attempt < attempts && key.write.mayHaveRun(); attempt++ {
		name := pick(f.rand, names)
		r := f.send(pick(f.rand, ways), write(name, key.name))[0]
		key.visits = append(key.visits, fillVisit{command: name, deletes: true, result: r})
		if r.ok() {
			return
		}
		f.pause()
	}
}

// readAll looks for every key in the healed cluster, because a refused write must not take effect later either.
func (f *fills) readAll() {
	for keys := range slices.Chunk(f.history.keys, 64) {
		var commands []command
		for _, key := range keys {
			commands = append(commands, read("EXISTS", key.name))
		}
		results, _ := f.insist(commands...)
		for i, r := range results {
			keys[i].visits = append(keys[i].visits, fillVisit{command: "EXISTS", result: r})
		}
	}
}

// emptyAndWrite checks that writes resume when space is freed. It deletes the data of all workloads, because that alone
// may fill a small store.
func emptyAndWrite(w *workload) {
	w.spawn(options{}, func(c *client) {
		if _, ok := c.insist(write("FLUSHALL"), write("SCRIPT", "FLUSH")); !ok {
			return
		}
		for _, key := range w.keys(8) {
			if _, ok := c.insist(write("SET", key, 1), write("DEL", key)); !ok {
				return
			}
		}
	})
	w.join()
}
