package cluster

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/plan"
)

// draw generates the thread's next operation.
func (t *thread) draw() *operation {
	if t.family.draw != nil && t.chance.Chance(0.9) {
		return t.drawOnFamily()
	}
	if share := t.plan.Work.Databases; share > 0 && t.chance.Chance(share) {
		return t.drawInDatabases()
	}
	if share := t.plan.Work.Extended; share > 0 && t.chance.Chance(share) {
		return t.drawExtended()
	}
	if share := t.plan.Work.Streams; share > 0 && t.chance.Chance(share) {
		return t.drawStreamed()
	}
	if w := &t.plan.Work; w.Typed() > 0 && t.chance.Chance(w.Typed()) {
		switch {
		case w.Scripts > 0 && t.chance.Chance(w.Scripts/w.Typed()):
			return t.drawScripted()
		case t.chance.Chance(w.Blocking / (w.Typed() - w.Scripts)):
			return t.drawQueued()
		case t.chance.Chance(w.Expiring / (w.Types + w.Expiring)):
			return t.drawTyped(t.keys.expiring, true)
		}
		return t.drawTyped(t.keys.typed, false)
	}
	if together := t.plan.Work.Together; together > 0 && t.chance.Chance(together) {
		return t.drawMultiKey()
	}
	key := t.chance.IntN(t.plan.Work.Keys)
	e := &operation{pool: t.keys.single, key: key, name: t.keys.single.use(key)}
	e.ops = []store.Op{t.drawOne(key, store.Op{Key: e.name})}
	e.pipelined = t.plan.Work.Typed() > 0 && t.number > 0 // like a Redis client's call, at any feature level
	return e
}

// drawOne generates an operation on a key. Every third key is a counter.
func (t *thread) drawOne(key int, op store.Op) store.Op {
	if t.chance.Chance(t.plan.Work.Reads) {
		return t.drawRead(op)
	}
	if key%3 == 2 && !t.chance.Chance(0.05) {
		return t.drawAdd(op)
	}
	return t.drawWrite(key, op)
}

// drawRead reads a range as often as a whole value. The range often extends beyond the value.
func (t *thread) drawRead(op store.Op) store.Op {
	op.Kind = []store.Kind{store.Get, store.Get, store.Range, store.Range, store.Exists, store.Length}[t.chance.IntN(6)]
	if op.Kind == store.Range {
		op.Offset, op.Until = t.position(), t.position()
	}
	return op
}

// position draws an offset near the start or the end of a value, or zero.
func (t *thread) position() int64 { return int64(t.chance.IntN(25)) - 12 }

// drawAdd adds or subtracts a small number, or occasionally a number so large that the counter nearly overflows.
func (t *thread) drawAdd(op store.Op) store.Op {
	op.Kind, op.Delta = store.Add, int64(1+t.chance.IntN(9))
	if t.chance.Chance(0.1) {
		op.Delta = math.MaxInt64 - op.Delta
	}
	if t.chance.Chance(0.5) {
		op.Delta = -op.Delta
	}
	return op
}

func (t *thread) drawWrite(key int, op store.Op) store.Op {
	op.Kind = store.Put
	op.Value = strconv.AppendInt([]byte(t.stem), int64(t.turns), 10)
	op.ReturnOld = t.chance.Chance(0.2)
	if long := t.plan.Work.Long; long > 0 && key%3 != 2 && t.longValuesAreReadable() && t.chance.Chance(long) {
		return t.overwriteFar(op)
	}
	switch t.chance.IntN(9) {
	case 0:
		op.Kind, op.Value = store.Delete, nil
	case 1:
		op.Kind, op.ReturnOld = store.Append, false
		op.Value = append(op.Value, ' ')
	case 2:
		op.If = store.IfAbsent
	case 3:
		op.If = store.IfPresent
	case 4:
		op.If, op.Expected = store.IfValue, t.seen[string(op.Key)].value
	case 5:
		op.Kind, op.Offset = store.Overwrite, int64(t.chance.IntN(24))
	}
	if key%3 == 2 {
		op = store.Op{Kind: store.Delete, Key: op.Key} // a counter holds numbers only
	}
	return op
}

// overwriteFar makes a write change the beginning of a value, or an offset so far out that the store keeps the value in
// two chunks and pads it with zeros.
func (t *thread) overwriteFar(op store.Op) store.Op {
	const piece = 64 << 10
	op.Kind, op.Offset = store.Overwrite, int64(t.chance.IntN(24)+piece*t.chance.IntN(2))
	return op
}

// drawMultiKey generates a command on keys that share a tag: several operations, or a scan.
func (t *thread) drawMultiKey() *operation {
	e := drawTag(t.keys.tagged, t.chance)
	reads := t.chance.Chance(t.plan.Work.Reads)
	if reads && t.chance.Chance(0.5) {
		e.ops = []store.Op{t.drawScan(e.name)}
		return e
	}
	for i := range 2 + t.chance.IntN(3) {
		op := store.Op{Key: t.drawTagged(e.name)}
		if reads || t.chance.Chance(0.25) {
			op = t.drawRead(op)
		} else {
			op = t.drawMultiKeyWrite(op, i)
		}
		e.ops = append(e.ops, op)
	}
	return e
}

// drawTagged draws a key that has the given hash tag.
func (t *thread) drawTagged(pack []byte) []byte {
	return append(slices.Clone(pack), byte('a'+t.chance.IntN(keysPerTag)))
}

// drawMultiKeyWrite generates the write at a given position in a command. Unlike single writes, some of these depend on
// the version that was last seen, and some add to a value that may not be a number.
func (t *thread) drawMultiKeyWrite(op store.Op, place int) store.Op {
	if t.chance.Chance(0.1) {
		return t.drawAdd(op)
	}
	op = t.drawWrite(0, op)
	if len(op.Value) > 0 {
		op.Value = append(op.Value, byte('a'+place)) // no value is written twice
	}
	if op.If == store.Always && t.chance.Chance(0.2) {
		op.If, op.Version = store.IfVersion, t.seen[string(op.Key)].version
	}
	return op
}

// drawScan generates a scan of all or some of the keys with a tag. The scan may finish in one call or need several. An
// unfinished scan continues at the key that the store returned.
func (t *thread) drawScan(pack []byte) store.Op {
	op := store.Op{Kind: store.Scan, Key: pack, End: append(slices.Clone(pack), '~'), WithValues: t.chance.Chance(0.5)}
	if rest, some := t.scans[string(op.End)]; some {
		delete(t.scans, string(op.End))
		return rest
	}
	if t.chance.Chance(0.4) {
		op.Limit = 1 + t.chance.IntN(keysPerTag)
	}
	if t.chance.Chance(0.3) {
		op.Key = t.drawTagged(pack)
	}
	switch t.chance.IntN(4) {
	case 0:
		op.Match = append([]byte("*"), byte('a'+t.chance.IntN(keysPerTag)))
	case 1:
		op.Match = append(slices.Clone(pack[:min(len(pack), store.MaxPatternBytes-1)]), '*')
	}
	return op
}

// keyPools are the keys of a run: single keys, keys that share a tag, and families.
type keyPools struct {
	single, tagged, typed, expiring, queues, streams, accounts, extended, databases keyPool

	families familyPools
}

func newKeyPools(w plan.Work) keyPools {
	// Porcupine tries all orders of the overlapping calls on a tag, so runs with more clients get more tags.
	sets := 1 + w.Clients*max(w.Ahead, 1)/8
	pools := keyPools{
		single:   newKeyPool(w.Keys),
		tagged:   newTagPool("pack", max(tags, sets/2)),
		typed:    newTagPool("typed", sets*len(repertoires)),
		expiring: newTagPool("expiring", sets*len(repertoires)),
		accounts: newTagPool("account", 3*sets),
		streams:  newTagPool("stream", 2*sets),
		queues:   newTagPool("queue", max(sets, 2)*len(queues)),

		extended:  newTagPool("extended", sets*len(extendedTemplates)),
		databases: newTagPool("databases", sets*len(databaseRepertoires)),
		families:  newFamilyPools(w),
	}
	for _, pool := range []*keyPool{
		&pools.single, &pools.tagged, &pools.typed, &pools.expiring, &pools.streams, &pools.queues, &pools.extended, &pools.databases,
	} {
		pool.lengthenNames(w.LongKeys)
	}
	return pools
}

// lengthenNames pads a share of the names at their front, so that they have a common prefix that exceeds the bounds of moves.
func (k *keyPool) lengthenNames(share float64) {
	const maxNameBytes = 64
	name, long := k.name, int(math.Ceil(share*float64(len(k.slots))))
	k.name = func(key, generation int) []byte {
		if key >= long {
			return name(key, generation)
		}
		length := []int{17 << 10, 70 << 10, 17 << 10, store.MaxKeyBytes - maxNameBytes}[(key+generation)%4]
		return append(bytes.Repeat([]byte("l"), length), name(key, generation)...)
	}
}

// A keyPool holds keys of a run, or the prefixes that several keys share. A key whose history has grown too large is
// replaced by a fresh key.
type keyPool struct {
	slots []slot
	name  func(key, generation int) []byte
}

// A slot is a position in a pool. It holds one key at a time.
type slot struct {
	generation int // how many keys this slot held before the current key
	open       int // writes with an unknown outcome
	uses       int
}

// These limits on the history of one key keep Porcupine's work linear in the length of the run.
const (
	// maxOpenWrites is how many writes without an answer one key may collect. Each may
	// take effect at any later time or never, and doubles the orders to be searched.
	maxOpenWrites = 4
	// maxUses is how many operations one key may collect. For each of them, Porcupine records which of all operations
	// it has ordered.
	maxUses = 1000
)

// newKeyPool returns a pool of keys that are each checked separately.
func newKeyPool(keys int) keyPool { return keyPool{make([]slot, keys), keyName} }

func keyName(key, generation int) []byte {
	name := strconv.AppendInt([]byte("key-"), int64(key), 10)
	if generation > 0 {
		name = strconv.AppendInt(append(name, '-'), int64(generation), 10)
	}
	return name
}

// Some keys share a hash tag, so that one command can use several of them, and a scan can cover all of them.
const (
	tags       = 2 // the minimum for a run whose clients use several keys at once
	keysPerTag = 3
)

// newTagPool returns a pool of hash tags. A key's name is its tag plus one letter.
func newTagPool(stem string, size int) keyPool {
	return keyPool{make([]slot, size), func(tag, generation int) []byte { return fmt.Appendf(nil, "{%s-%d-%d}", stem, tag, generation) }}
}

// use returns the name of a key for one more operation.
func (k keyPool) use(key int) []byte {
	s := &k.slots[key]
	if s.uses == maxUses {
		s.renew()
	}
	s.uses++
	return k.current(key)
}

// current returns a key's current name.
func (k keyPool) current(key int) []byte { return k.name(key, k.slots[key].generation) }

// lost records a write with an unknown outcome to the key with the given name. It reports whether that has replaced the key.
func (k keyPool) lost(key int, name []byte) (isReplaced bool) {
	if !bytes.Equal(name, k.current(key)) {
		return false // the key was already replaced
	}
	s := &k.slots[key]
	s.open++
	if s.open < maxOpenWrites {
		return false
	}
	s.renew()
	return true
}

func (s *slot) renew() { *s = slot{generation: s.generation + 1} }
