package cluster

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// A way is a write method: one kind of command with which a client can add data. The drills for full disks and full
// memory use all of them. Whether a command is uploaded in pieces depends on the plan's message size.
type way struct {
	name string
	// ops returns the operations that store about w.bytes at w.key.
	ops func(w writeTarget) []store.Op
	// passesMemoryLimit means that the write runs although memory is full, as it does in Redis.
	passesMemoryLimit bool
	// refusedWhenFull means that a full disk refuses the write, however little it adds.
	refusedWhenFull bool
}

// A writeTarget holds the arguments of a write.
type writeTarget struct {
	key   string
	bytes int
	// near is an absent key in the partition of key, and far is one in another partition if there is any.
	near, far string
}

func (w writeTarget) value() string { return strings.Repeat("v", w.bytes) }

func (w writeTarget) put() store.Op {
	return store.Op{Kind: store.Put, Key: []byte(w.key), Value: []byte(w.value())}
}

func (w writeTarget) transaction(first string) []store.Op {
	return []store.Op{{Kind: store.Begin, Key: []byte(first)}, {Kind: store.Delete, Key: []byte(first)}, w.put()}
}

// script returns a script that deletes a key and then adds data, as a rate limiter does. Its arguments are short.
func (w writeTarget) script(firstLine, deleted string) []store.Op {
	text := firstLine + "\nredis.call('del', KEYS[1]) return redis.call('set', KEYS[2], string.rep('v', ARGV[1]))"
	return []store.Op{store.NewScript([]byte(text)).Op(doOp(deleted, w.key, strconv.Itoa(w.bytes)).Args, 2, false)}
}

var ways = []way{
	{name: "a plain write", refusedWhenFull: true, ops: func(w writeTarget) []store.Op { return []store.Op{w.put()} }},
	{name: "a short command that writes much", refusedWhenFull: true, ops: func(w writeTarget) []store.Op {
		return []store.Op{doOp("SETBIT", w.key, strconv.Itoa(8*w.bytes), "1")}
	}},
	{name: "a restore", refusedWhenFull: true, ops: func(w writeTarget) []store.Op {
		return []store.Op{doOp("RESTORE", w.key, "0", check.Payload("string", []string{w.value()}), "REPLACE")}
	}},
	{name: "a transaction", refusedWhenFull: true, ops: func(w writeTarget) []store.Op { return w.transaction(w.near) }},
	{name: "a transaction across partitions", refusedWhenFull: true, ops: func(w writeTarget) []store.Op { return w.transaction(w.far) }},
	{name: "a script that deletes first", passesMemoryLimit: true, ops: func(w writeTarget) []store.Op { return w.script("", w.near) }},
	{name: "a script across partitions that deletes first", passesMemoryLimit: true, ops: func(w writeTarget) []store.Op {
		return w.script("", w.far)
	}},
	{name: "a script with a new text", passesMemoryLimit: true, ops: func(w writeTarget) []store.Op {
		return w.script("-- "+w.key+w.value()[:w.bytes/4], w.near)
	}},
	{name: "a script with flags", refusedWhenFull: true, ops: func(w writeTarget) []store.Op { return w.script("#!lua", w.near) }},
	{name: "a script with flags across partitions", refusedWhenFull: true, ops: func(w writeTarget) []store.Op { return w.script("#!lua", w.far) }},
	{name: "a script with allow-oom", passesMemoryLimit: true, refusedWhenFull: true, ops: func(w writeTarget) []store.Op {
		return w.script("#!lua flags=allow-oom", w.near)
	}},
	{name: "a script with allow-oom across partitions", passesMemoryLimit: true, refusedWhenFull: true, ops: func(w writeTarget) []store.Op {
		return w.script("#!lua flags=allow-oom", w.far)
	}},
}

// usableWays returns the write methods that the cluster's feature level both supports and subjects to its limits.
func (r *run) usableWays() []way {
	if r.excuses(exempt.BelowFeatureLevel, !r.allPartitionsHave(store.CorrectionLevel)) {
		return ways[:1]
	}
	return ways
}

// write returns a call that stores about the given number of bytes at a key.
func (r *run) write(w way, key []byte, bytes int) *router.Call {
	home, partitions := r.locate(key), r.partitions()
	target := writeTarget{key: string(key), bytes: bytes, near: r.absentKeyIn(home), far: r.absentKeyIn((home + 1) % partitions)}
	return &router.Call{Ops: w.ops(target)}
}

// absentKeyIn returns a key of a partition that is never written.
func (r *run) absentKeyIn(partition int) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint("absent-", i); r.locate([]byte(key)) == partition {
			return key
		}
	}
}

// outcomeOf summarizes the results of a write: [store.OK], the code of the refusal, or another code if it has failed.
func outcomeOf(results []store.Result) store.Code {
	cause := slices.IndexFunc(results, func(r store.Result) bool { return r.Code != store.OK && r.Code != store.Aborted })
	switch {
	case cause < 0:
		return results[0].Code
	case strings.HasPrefix(string(results[cause].Value), "-MISCONF"):
		return store.DiskFull
	case strings.HasPrefix(string(results[cause].Value), "-OOM"):
		return store.OutOfMemory
	}
	return results[cause].Code
}
