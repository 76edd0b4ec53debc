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

// draw generates the lane's next operation.
func (l *lane) draw() *operation {
	if l.family.draw != nil && l.chance.Chance(0.9) {
		return l.drawOnFamily()
	}
	if share := l.plan.Work.Databases; share > 0 && l.chance.Chance(share) {
		return l.drawInDatabases()
	}
	if share := l.plan.Work.Extended; share > 0 && l.chance.Chance(share) {
		return l.drawExtended()
	}
	if share := l.plan.Work.Streams; share > 0 && l.chance.Chance(share) {
		return l.drawStreamed()
	}
	if w := &l.plan.Work; w.Typed() > 0 && l.chance.Chance(w.Typed()) {
		switch {
		case w.Scripts > 0 && l.chance.Chance(w.Scripts/w.Typed()):
			return l.drawScripted()
		case l.chance.Chance(w.Blocking / (w.Typed() - w.Scripts)):
			return l.drawQueued()
		case l.chance.Chance(w.Expiring / (w.Types + w.Expiring)):
			return l.drawTyped(l.keys.expiring, true)
		}
		return l.drawTyped(l.keys.typed, false)
	}
	if t := l.plan.Work.Together; t > 0 && l.chance.Chance(t) {
		return l.drawMultiKey()
	}
	key := l.chance.IntN(l.plan.Work.Keys)
	e := &operation{pool: l.keys.single, key: key, name: l.keys.single.use(key)}
	e.ops = []store.Op{l.drawOne(key, store.Op{Key: e.name})}
	e.pipelined = l.plan.Work.Typed() > 0 && l.number > 0 // like a Redis client's call, at any feature level
	return e
}

// drawOne generates an operation on a key. Every third key is a counter.
func (l *lane) drawOne(key int, op store.Op) store.Op {
	if l.chance.Chance(l.plan.Work.Reads) {
		return l.drawRead(op)
	}
	if key%3 == 2 && !l.chance.Chance(0.05) {
		return l.drawAdd(op)
	}
	return l.drawWrite(key, op)
}

// drawRead reads a range as often as a whole value. The range often extends beyond the value.
func (l *lane) drawRead(op store.Op) store.Op {
	op.Kind = []store.Kind{store.Get, store.Get, store.Range, store.Range, store.Exists, store.Length}[l.chance.IntN(6)]
	if op.Kind == store.Range {
		op.Offset, op.Until = l.position(), l.position()
	}
	return op
}

// position draws an offset near the start or the end of a value, or zero.
func (l *lane) position() int64 { return int64(l.chance.IntN(25)) - 12 }

// drawAdd adds or subtracts a small number, or occasionally a number so large that the counter nearly overflows.
func (l *lane) drawAdd(op store.Op) store.Op {
	op.Kind, op.Delta = store.Add, int64(1+l.chance.IntN(9))
	if l.chance.Chance(0.1) {
		op.Delta = math.MaxInt64 - op.Delta
	}
	if l.chance.Chance(0.5) {
		op.Delta = -op.Delta
	}
	return op
}

func (l *lane) drawWrite(key int, op store.Op) store.Op {
	op.Kind = store.Put
	op.Value = strconv.AppendInt([]byte(l.stem), int64(l.turns), 10)
	op.ReturnOld = l.chance.Chance(0.2)
	if long := l.plan.Work.Long; long > 0 && key%3 != 2 && l.longValuesAreReadable() && l.chance.Chance(long) {
		return l.overwriteFar(op)
	}
	switch l.chance.IntN(9) {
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
		op.If, op.Expected = store.IfValue, l.seen[string(op.Key)].value
	case 5:
		op.Kind, op.Offset = store.Overwrite, int64(l.chance.IntN(24))
	}
	if key%3 == 2 {
		op = store.Op{Kind: store.Delete, Key: op.Key} // a counter holds numbers only
	}
	return op
}

// overwriteFar makes a write change the beginning of a value, or an offset so far out that the store keeps the value in
// two chunks and pads it with zeros.
func (l *lane) overwriteFar(op store.Op) store.Op {
	const piece = 64 << 10
	op.Kind, op.Offset = store.Overwrite, int64(l.chance.IntN(24)+piece*l.chance.IntN(2))
	return op
}

// drawMultiKey generates a command on keys that share a tag: several operations, or a scan.
func (l *lane) drawMultiKey() *operation {
	e := drawTag(l.keys.tagged, l.chance)
	reads := l.chance.Chance(l.plan.Work.Reads)
	if reads && l.chance.Chance(0.5) {
		e.ops = []store.Op{l.drawScan(e.name)}
		return e
	}
	for i := range 2 + l.chance.IntN(3) {
		op := store.Op{Key: l.drawTagged(e.name)}
		if reads || l.chance.Chance(0.25) {
			op = l.drawRead(op)
		} else {
			op = l.drawMultiKeyWrite(op, i)
		}
		e.ops = append(e.ops, op)
	}
	return e
}

// drawTagged draws a key that has the given hash tag.
func (l *lane) drawTagged(pack []byte) []byte {
	return append(slices.Clone(pack), byte('a'+l.chance.IntN(keysPerTag)))
}

// drawMultiKeyWrite generates the write at a given position in a command. Unlike single writes, some of these depend on
// the version that was last seen, and some add to a value that may not be a number.
func (l *lane) drawMultiKeyWrite(op store.Op, place int) store.Op {
	if l.chance.Chance(0.1) {
		return l.drawAdd(op)
	}
	op = l.drawWrite(0, op)
	if len(op.Value) > 0 {
		op.Value = append(op.Value, byte('a'+place)) // no value is written twice
	}
	if op.If == store.Always && l.chance.Chance(0.2) {
		op.If, op.Version = store.IfVersion, l.seen[string(op.Key)].version
	}
	return op
}

// drawScan generates a scan of all or some of the keys with a tag. The scan may finish in one call or need several. An
// unfinished scan continues at the key that the store returned.
func (l *lane) drawScan(pack []byte) store.Op {
	op := store.Op{Kind: store.Scan, Key: pack, End: append(slices.Clone(pack), '~'), WithValues: l.chance.Chance(0.5)}
	if rest, some := l.scans[string(op.End)]; some {
		delete(l.scans, string(op.End))
		return rest
	}
	if l.chance.Chance(0.4) {
		op.Limit = 1 + l.chance.IntN(keysPerTag)
	}
	if l.chance.Chance(0.3) {
		op.Key = l.drawTagged(pack)
	}
	switch l.chance.IntN(4) {
	case 0:
		op.Match = append([]byte("*"), byte('a'+l.chance.IntN(keysPerTag)))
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

// lost records a write with an unknown outcome to the key with the given name.
func (k keyPool) lost(key int, name []byte) {
	if !bytes.Equal(name, k.current(key)) {
		return // the key was already replaced
	}
	s := &k.slots[key]
	if s.open++; s.open == maxOpenWrites {
		s.renew()
	}
}

func (s *slot) renew() { *s = slot{generation: s.generation + 1} }
