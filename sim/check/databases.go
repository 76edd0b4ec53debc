package check

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// The model keeps the keys of all databases side by side, as cells with different names. A domain includes its keys
// in every database.

// Databases are those that the model knows. Clients may swap and flush all but database 0.
var Databases = []uint8{0, 1, kv.Databases - 1}

// cellName names a key of a database. It has the hash tag of the key.
func cellName(db uint8, key string) string {
	if db == 0 {
		return key
	}
	return fmt.Sprintf("db%d/%s", db, key)
}

// cellNames returns the cells that an operation may use. Once a key is outside database 0, a swap may carry it to
// any other.
func cellNames(op *kv.Op) (names []string) {
	databases := Databases[:1]
	if op.DB != 0 || op.Kind == kv.Do && string(op.Args[0]) == "MOVE" {
		databases = Databases
	}
	for key := range op.Keys() {
		for _, db := range databases {
			names = append(names, cellName(db, string(key)))
		}
	}
	return names
}

// changesDatabase reports whether an operation changes all keys of a database other than 0, in every domain of its
// partition. Its Key must be any key of that partition.
func changesDatabase(op *kv.Op) bool { return op.Kind == kv.Swap || op.Kind == kv.Clear && op.OnlyDB }

// applyToDatabase returns the state after a swap or a flush.
func (c *call) applyToDatabase(before cells, op *kv.Op) cells {
	after := before
	for i, name := range c.keys {
		key, inside := strings.CutPrefix(name, cellName(op.DB, ""))
		switch {
		case !inside:
		case op.Kind == kv.Swap:
			j := c.cellOf(cellName(op.OtherDB, key))
			after = after.with(i, before.at(j).rewritten()).with(j, before.at(i).rewritten())
		case before.at(i).present():
			after = after.with(i, cell{})
		}
	}
	return after
}

// rewritten returns c after a write that leaves it as it is, even if it is absent.
func (c cell) rewritten() cell {
	c.version, c.absentAt = 0, 0
	return c
}

// spreadOverDomains replaces each swap and flush by a copy for every domain that it may affect. If the whole history
// has an order, so has each domain with its copies.
func (h *History) spreadOverDomains(history []porcupine.Operation) (spread []porcupine.Operation) {
	affected := map[string]bool{}
	for _, o := range history {
		for _, op := range o.Input.(*call).ops {
			if slices.ContainsFunc(cellNames(&op), func(name string) bool { return strings.HasPrefix(name, cellName(Databases[1], "")) }) {
				affected[domainOf(o)] = true
			}
		}
	}
	domains := slices.Sorted(maps.Keys(affected)) // any order: they are sorted
	partitionOf := func(domain string) int { return ring.Partition(ring.Slot([]byte(domain)), h.Partitions) }
	for _, o := range history {
		whole := o.Input.(*call)
		if !changesDatabase(&whole.ops[0]) {
			spread = append(spread, o)
			continue
		}
		for _, domain := range domains {
			if partitionOf(domain) == partitionOf(string(whole.ops[0].Key)) {
				part := *whole
				part.ops = slices.Clone(whole.ops)
				part.ops[0].Key = []byte(domain)
				o.Input, o.Output = &part, &part
				spread = append(spread, o)
			}
		}
	}
	return spread
}

// changeDatabase replays a swap or a flush on all keys that the partition has had.
func (t *timeline) changeDatabase(stamp raft.Stamp, op kv.Op) {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(t.keys)) { // any order: they are sorted
		for _, db := range Databases[1:] {
			if key, inside := strings.CutPrefix(name, cellName(db, "")); inside {
				names = append(names, cellNames(&kv.Op{Kind: kv.Get, DB: db, Key: []byte(key)})...)
			}
		}
	}
	slices.Sort(names)
	t.replay(stamp, answeredCall([]kv.Op{op}, []kv.Result{{Code: kv.OK}}, slices.Compact(names), span{t.clock, t.clock}))
}

// moveToDatabase models MOVE.
func (e *evaluation) moveToDatabase() words {
	target := e.call.cellOf(cellName(uint8(integer(e.args[0])), e.key))
	source := e.get(e.key)
	if !source.present() || e.state.at(target).present() {
		return decimal(0)
	}
	e.set(e.key, cell{})
	e.state = e.state.with(target, source.rewritten())
	return decimal(1)
}
