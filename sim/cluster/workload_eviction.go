package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// A cache fills the memory beside the other workloads, while an operator keeps changing the setting of eviction. Its scope
// may include the keys that connections cache and watch, but never the keys of the threads.

const (
	// The cache has two databases and two prefixes, so that a scope may cover only a part of it.
	firstEvictedDB = counterDB + 1
	evictedPrefix  = "evicted-"
	// valuesPerLimit is how many of its values fill a node.
	valuesPerLimit = 50
	// evictedNames is the number of names under each prefix.
	evictedNames = 30
	// settingLife is the mean time between two changes of the setting.
	settingLife = time.Second
)

var evictedPrefixes = []string{evictedPrefix + "a", evictedPrefix + "b", cachedPrefix, check.WatchedPrefix}

func (r *run) startEviction() {
	if r.plan.Work.Evicting == 0 {
		return
	}
	r.repeat("evicted key", r.plan.Work.Evicting, r.useEvictedKeys)
	chance := r.world.Stream("eviction setting")
	until := r.plan.Duration
	if chance.Chance(0.4) { // a later change would repair a setting that a move has failed to copy
		until /= 4
	}
	var change func()
	change = func() {
		if r.world.Now() < until {
			r.changeEviction(chance)
			r.world.After(1+chance.Exp(settingLife), change)
		}
	}
	change()
}

// changeEviction draws a policy and a scope. Every change has prefixes, which keep the threads' keys out of the scope.
func (r *run) changeEviction(chance *sim.Stream) {
	s := eviction.Setting{Policy: eviction.Policy(chance.IntN(int(eviction.AllKeysLRM) + 1))}
	for _, prefix := range evictedPrefixes {
		if chance.Chance(0.75) {
			s.Prefixes = append(s.Prefixes, prefix)
		}
	}
	if s.Prefixes == nil {
		s.Prefixes = []string{evictedPrefix}
	}
	if chance.Chance(0.3) {
		s.Databases = ^uint16(1 << (firstEvictedDB + chance.IntN(2)))
	}
	parts := eviction.AllParts
	if chance.Chance(0.2) {
		parts = eviction.PrefixesPart
	}
	r.submitAnywhere(chance, &router.Call{
		Ops: []store.Op{store.SetEvictionOp(s, parts)}, Partition: router.Everywhere, Timeout: usualTimeout, Done: func(*router.Call) {},
	})
}

// useEvictedKeys reads a key, or writes keys with a single command, in a script, or in a transaction that may span partitions.
func (r *run) useEvictedKeys(chance *sim.Stream) {
	db := uint8(firstEvictedDB + chance.IntN(2))
	write := func() store.Op {
		key := fmt.Append(nil, evictedPrefixes[chance.IntN(2)], chance.IntN(evictedNames))
		op := store.Op{Kind: store.Put, Key: key, Value: make([]byte, r.plan.Limits.Memory/valuesPerLimit)}
		if chance.Chance(0.7) {
			op.Kind, op.TTL = store.PutExpiring, chance.Between(time.Second, time.Minute).Milliseconds()
		}
		return op
	}
	first := write()
	ops := []store.Op{first}
	switch chance.IntN(8) {
	case 0:
		ops = []store.Op{{Kind: store.Begin, Key: first.Key}, first, write()}
	case 1:
		ops[0] = publishScript.Op([][]byte{first.Key, []byte("SET"), first.Key, first.Value}, 1, false)
	case 2:
		ops[0] = doOp("PERSIST", string(first.Key))
	case 3, 4:
		ops[0] = store.Op{Kind: store.Get, Key: first.Key}
	}
	store.SetDB(ops, db)
	r.submitAnywhere(chance, &router.Call{Ops: ops, Timeout: usualTimeout, Done: func(*router.Call) {}})
}

// checkEviction writes several times the memory limit to a healed cluster, in bursts that reach the limit. No write may be
// refused, whether or not its key is in the scope. It starts with the data that the faults have left, unless the keys outside
// the scope fill the memory. It leaves the cluster empty and without a policy.
func (r *run) checkEviction() {
	if r.plan.Work.Evicting == 0 {
		return
	}
	r.checkEvictionSettings()
	everywhere := func(op store.Op) { r.insist(check.EvictionMakesRoom, router.Everywhere, op, store.OK) }
	defer everywhere(store.Op{Kind: store.Clear})
	defer everywhere(store.SetEvictionOp(eviction.Setting{}, eviction.AllParts))
	limit := r.plan.Limits.Memory
	if limit == 0 || r.excuses(exempt.TwoLimits, r.plan.Volume() > 0) {
		return
	}
	r.checkWritesUnderLastSetting()
	setting := eviction.Setting{Policy: eviction.AllKeysLRU, Prefixes: []string{evictedPrefix}}
	if r.excuses(exempt.UnevictableData, !r.leavesMemoryFree(setting)) {
		everywhere(store.Op{Kind: store.Clear})
	}
	everywhere(store.SetEvictionOp(setting, eviction.AllParts))
	r.world.RunUntil(r.over, time.Second) // the nodes may still count as full
	halfLimit := func(name ...any) *router.Call {
		key := fmt.Append([]byte(evictedPrefix), name...)
		return &router.Call{Ops: []store.Op{{Kind: store.Overwrite, Key: key, Offset: int64(limit / 2), Value: []byte("x")}}}
	}
	r.expectWrites(halfLimit("tracked"))
	c := r.connect(r.servers[0])
	defer c.close()
	c.cache = &cache{}
	cached := c.read(store.Op{Kind: store.Get, Key: []byte(evictedPrefix + "tracked")}, func(call *router.Call) {
		r.world.Send(r.clients[0], router.Submit{Calls: []*router.Call{call}})
	})
	r.excuses(exempt.FailedPreparation, !r.waitFor(func() bool { return cached.replied }, usualTimeout))

	r.checkWritesThatNeverFit()

	const bursts, writesPerBurst = 8, 4
	repeatedPushes := 0
	for burst := range bursts {
		var calls []*router.Call
		for i := range writesPerBurst {
			calls = append(calls, halfLimit(burst, "-", i))
		}
		r.expectWrites(calls...)
		key := []byte("queue")
		repeatedPushes += r.expectWrites(&router.Call{Ops: []store.Op{publishScript.Op([][]byte{key, []byte("RPUSH"), key, []byte("job")}, 1, false)}})
	}
	jobs := r.ask(0, doOp("LLEN", "queue"))
	if extra := int(receivers(jobs)) - bursts; !r.over() && (extra < 0 || extra > repeatedPushes) {
		r.failf(check.EvictionMakesRoom, "a queue outside the scope has %q of its %d jobs", jobs.Value, bursts)
	}
	isCoherent := func() bool {
		exists := r.peek(r.locate(cached.read.Key), store.Op{Kind: store.Exists, Key: cached.read.Key}) // its value may be too long for a peek
		return c.ended || !cached.replied || cached.value == nil || exists.Number == 1 || !slices.Contains(c.cache.entries, cached)
	}
	if !r.eventually(healLimit, isCoherent) {
		r.failf(check.CachesCoherent, "%s still caches a key %v after it was evicted", c.name, healLimit)
	}
	r.checkEvictionInEveryDatabase()
}

// checkEvictionInEveryDatabase writes more than the memory limit to each database in turn, under a random policy. All keys are
// in one partition, so a database whose keys are never chosen fills the servers of that partition. With a policy that prefers old
// keys, each database must also give up its keys to the later databases.
func (r *run) checkEvictionInEveryDatabase() {
	const writes, writesPerLimit, oldAge = 8, 6, 10 * time.Second
	chance := r.world.Stream("eviction in every database")
	setting := eviction.Setting{Policy: eviction.Policy(1 + chance.IntN(int(eviction.AllKeysLRM))), Prefixes: []string{evictedPrefix}}
	r.insist(check.EvictionMakesRoom, router.Everywhere, store.Op{Kind: store.Clear}, store.OK)
	r.insist(check.EvictionMakesRoom, router.Everywhere, store.SetEvictionOp(setting, eviction.AllParts), store.OK)
	r.world.RunUntil(r.over, time.Second) // the nodes may still count as full
	value := make([]byte, r.plan.Limits.Memory/writesPerLimit)
	began := r.world.Now()
	first, stride := chance.IntN(store.Databases), 1+2*chance.IntN(store.Databases/2)
	for turn := range store.Databases {
		db := uint8((first + turn*stride) % store.Databases)
		for i := range writes {
			key := fmt.Append(nil, evictedPrefix, "{all}", i)
			r.expectWrites(&router.Call{Ops: []store.Op{{Kind: store.PutExpiring, DB: db, Key: key, Value: value, TTL: time.Hour.Milliseconds()}}})
		}
		if turn == 0 {
			r.world.RunUntil(r.over, oldAge)
		}
	}
	prefersOldKeys := setting.Policy == eviction.AllKeysLRU || setting.Policy == eviction.VolatileLRU
	isOld := func(k storedKey) bool { return int(k.db) == first && bytes.HasPrefix(k.key, []byte(evictedPrefix)) }
	keepsOldKeys := prefersOldKeys && !r.over() && slices.ContainsFunc(r.storedKeys(), isOld)
	if keepsOldKeys && !r.excuses(exempt.LiftedMemoryLimit, r.memory.lifted) && !r.excuses(exempt.UnequalClocks, !r.clocksWithin(oldAge/2, began)) {
		r.failf(check.EvictionMakesRoom, "under %v, database %d has kept old keys while all other databases overfilled the memory", setting.Policy, first)
	}
}

// checkWritesThatNeverFit writes more than the memory limit at once, in several ways. Each write must be refused, and must leave
// the keys as they are.
func (r *run) checkWritesThatNeverFit() {
	if r.excuses(exempt.LiftedMemoryLimit, r.memory.lifted) {
		return
	}
	r.world.RunUntil(r.over, time.Second) // earlier writes may still cause evictions
	limit, key, other := r.plan.Limits.Memory, []byte(evictedPrefix+"{huge}a"), []byte(evictedPrefix+"{huge}b")
	padded := func(key []byte, bytes int) store.Op {
		return store.Op{Kind: store.Overwrite, Key: key, Offset: int64(bytes), Value: []byte("x")}
	}
	put := func(key []byte, bytes int) store.Op {
		return store.Op{Kind: store.Put, Key: key, Value: make([]byte, bytes)}
	}
	elsewhere := put(r.keyIn(r.partitions()-1), 1)
	for _, ops := range [][]store.Op{
		{put(key, 2*limit)},
		{padded(key, 2*limit)},
		{doOp("RPUSH", string(key), string(make([]byte, 2*limit)))},
		{publishScript.Op([][]byte{key, []byte("SET"), key, make([]byte, 2*limit)}, 1, false)},
		{{Kind: store.Begin, Key: key}, padded(key, limit*3/4), padded(other, limit*3/4)},
		{elsewhere, put(key, limit*3/4), put(other, limit*3/4)},
		{{Kind: store.Begin, Key: key}, elsewhere, padded(key, 2*limit)},
	} {
		r.expectNeverFits(ops)
	}
}

// expectNeverFits checks that a write is refused and evicts nothing. Keys that move can take their new partition above its
// quota, so the write is repeated if keys were evicted while the layout changed.
func (r *run) expectNeverFits(ops []store.Op) {
	evicted, layout, call := r.monitor.contract.Evictions(), r.layout(), &router.Call{Ops: ops}
	results := r.call(call)
	if r.over() || r.excuses(exempt.FailedPreparation, len(results) == 0) {
		return
	}
	r.world.RunUntil(r.over, 200*time.Millisecond)
	evicted = r.monitor.contract.Evictions() - evicted
	switch isRefused := outcomeOf(results) == store.OutOfMemory; {
	case isRefused && evicted == 0:
	case isRefused && r.excuses(exempt.EvictionAfterMove, r.layout().Number != layout.Number):
		r.world.RunUntil(r.over, time.Second)
		r.expectNeverFits(ops)
	default:
		r.failf(check.MemoryLimited, "a write above the memory limit returned %v and evicted %d of the keys\nrequest: %v", outcomeOf(results), evicted, call)
	}
}

// checkWritesUnderLastSetting writes twice the memory limit into the scope that the workload has left. A new setting would make
// the stores count their evictable keys again, and so repair the counts that a fault has made wrong.
func (r *run) checkWritesUnderLastSetting() {
	const writes = 16
	setting := r.monitor.contract.Eviction()
	if setting.Policy == eviction.None || r.excuses(exempt.UnevictableData, !r.leavesMemoryFree(setting)) {
		return
	}
	db := uint8(firstEvictedDB)
	if !setting.CoversDatabase(db) {
		db++
	}
	r.world.RunUntil(r.over, time.Second) // the nodes may still count as full
	for i := range writes {
		key, value := fmt.Append(nil, setting.Prefixes[0], "-late-", i), make([]byte, 2*r.plan.Limits.Memory/writes)
		r.expectWrites(&router.Call{Ops: []store.Op{{Kind: store.PutExpiring, DB: db, Key: key, Value: value, TTL: time.Hour.Milliseconds()}}})
	}
}

// leavesMemoryFree reports whether the data that a setting cannot evict certainly leaves a fifth of the memory limit free.
func (r *run) leavesMemoryFree(s eviction.Setting) bool {
	fixed := 0
	for p := range r.partitions() {
		fixed += r.partitionBytes(p)
	}
	for _, k := range r.storedKeys() {
		if s.Covers(k.db, string(k.key), k.hasTTL) {
			fixed -= k.bytes - recordBytes
		}
	}
	return fixed < r.plan.Limits.Memory*4/5
}

// checkEvictionSettings checks that every partition has the setting that clients have last committed.
func (r *run) checkEvictionSettings() {
	for p := range r.partitions() {
		var got, want eviction.Setting
		agrees := func() bool {
			result := r.ask(p, store.Op{Kind: store.GetEviction})
			got, _ = result.Eviction()
			want = r.monitor.contract.Eviction()
			return result.Code == store.OK && reflect.DeepEqual(got, want)
		}
		if !r.eventually(healLimit, agrees) {
			r.failf(check.EvictionsPermitted, "%v has the policy %v for %s instead of %v for %s", groupAt(p), got.Policy, got.Scope(), want.Policy, want.Scope())
		}
	}
}

// expectWrites submits writes together, and checks that all succeed. A plan can make the sessions' TTL shorter than the time
// for which a write may wait for eviction. A write that outlasts its session has an unknown outcome, so it is repeated once.
func (r *run) expectWrites(calls ...*router.Call) (repeats int) {
	unanswered, began := len(calls), r.world.Now()
	for i, c := range calls {
		c.Timeout, c.Done = healLimit, func(*router.Call) {
			if !errors.Is(c.Err, router.ErrUnknown) || r.world.Now()-began <= sessionTTL(r.plan) {
				unanswered--
				return
			}
			r.exemptions.Note(exempt.OutlastedSession)
			repeats++
			calls[i] = &router.Call{Ops: c.Ops, Timeout: healLimit, Done: func(*router.Call) { unanswered-- }}
			r.world.Send(r.clients[0], router.Submit{Calls: calls[i : i+1]})
		}
	}
	r.world.Send(r.clients[0], router.Submit{Calls: slices.Clone(calls)})
	r.waitFor(func() bool { return unanswered == 0 }, healLimit)
	for _, c := range calls {
		if !r.over() && (len(c.Results) == 0 || outcomeOf(c.Results) != store.OK) {
			r.failf(check.EvictionMakesRoom, "a write failed although keys could be evicted: %v, %v\nrequest: %v", c.Results, c.Err, c)
		}
	}
	return repeats
}
