package check

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// The model keeps the keys of all databases side by side, as cells with different names. A domain includes its keys
// in every database.

// Databases lists the databases that the model knows. Clients may swap and flush all of them except database 0.
var Databases = []uint8{0, 1, store.Databases - 1}

// PrivateDatabases lists pairs of further databases. Only one family of keys may use each pair, so the model knows
// their sizes.
var PrivateDatabases = [][2]uint8{{2, 3}, {4, 5}, {6, 7}, {8, 9}, {10, 11}, {12, 13}}

// cellName returns the name of the cell for a key in a database. The name has the same hash tag as the key.
func cellName(db uint8, key string) string {
	if db == 0 {
		return key
	}
	return fmt.Sprintf("db%d/%s", db, key)
}

// keyOfCell returns the key that a cell's name stands for, without its database.
func keyOfCell(name string) string { return databasePrefix.ReplaceAllString(name, "") }

var databasePrefix = regexp.MustCompile(`^db\d+/`)

// cellNames returns the cells that an operation may use. Once a key is outside database 0, a swap may carry it to
// any other.
func cellNames(op *store.Op) (names []string) {
	databases := Databases[:1]
	if !slices.Contains(Databases, op.DB) {
		databases = []uint8{op.DB, op.DB ^ 1}
	} else if op.DB != 0 || (op.Kind == store.Do && string(op.Args[0]) == "MOVE") {
		databases = Databases
	}
	for _, key := range UsedKeys(*op) {
		for _, db := range databases {
			names = append(names, cellName(db, key))
		}
	}
	return names
}

// changesDatabase reports whether an operation changes all keys of a database other than 0. It then affects every
// domain in the partition of op.Key, or in all partitions if keys can move.
func changesDatabase(op *store.Op) bool {
	return (op.Kind == store.Swap || (op.Kind == store.Clear && op.OnlyDB)) && !usesAllPartitions(*op)
}

// flushesAll reports whether an operation removes the keys of every domain.
func flushesAll(op *store.Op) bool { return op.Kind == store.Clear && !op.OnlyDB }

// size counts the keys in one of the [PrivateDatabases].
func (c *call) size(s cells, db uint8) (n int64) {
	for i, name := range c.keys {
		n += number(strings.HasPrefix(name, cellName(db, "")) && s.at(i).present())
	}
	return n
}

// applyToDatabase returns the state after a swap or a flush.
func (c *call) applyToDatabase(before cells, op *store.Op) cells {
	after := before
	if flushesAll(op) {
		for i := range before {
			after = after.with(i, cell{absentAt: before[i].absentAt})
		}
		return after
	}
	for i, name := range c.keys {
		key, inside := strings.CutPrefix(name, cellName(op.DB, ""))
		switch {
		case !inside:
		case op.Kind == store.Swap:
			j := c.cellOf(cellName(op.OtherDB, key))
			after = after.with(i, before.at(j).rewritten()).with(j, before.at(i).rewritten())
		case before.at(i).present():
			after = after.with(i, cell{})
		}
	}
	return after
}

// rewritten returns c after a write that does not change its content. This also applies to an absent key.
func (c cell) rewritten() cell {
	c.version, c.absentAt = 0, 0
	return c
}

// spreadOverDomains replaces each swap and flush by a copy for every domain that it may affect. If the whole history is
// linearizable, so is each domain with its copies.
func (h *History) spreadOverDomains(history []porcupine.Operation) (spread []porcupine.Operation) {
	affected := map[string]bool{} // every domain, and whether it uses the databases that are swapped
	for _, o := range history {
		domain := domainOf(o)
		for _, op := range o.Input.(*call).ops {
			swapped := func(name string) bool { return strings.HasPrefix(name, cellName(Databases[1], "")) }
			affected[domain] = affected[domain] || slices.ContainsFunc(cellNames(&op), swapped)
		}
	}
	domains := slices.Sorted(maps.Keys(affected)) // any order: the result is sorted
	partitionOf := func(domain string) int { return ring.Partition(ring.Slot([]byte(domain)), h.Partitions) }
	for _, o := range history {
		whole := o.Input.(*call)
		all := flushesAll(&whole.ops[0])
		if !all && !changesDatabase(&whole.ops[0]) {
			spread = append(spread, o)
			continue
		}
		for _, domain := range domains {
			reached := h.KeysMove || partitionOf(domain) == partitionOf(string(whole.ops[0].Key))
			if all || (affected[domain] && reached) {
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

// swappableCells returns those of the given cells that a swap or a flush may change, sorted.
func swappableCells(among []string) (names []string) {
	for _, name := range among {
		for _, db := range Databases[1:] {
			if key, inside := strings.CutPrefix(name, cellName(db, "")); inside {
				names = append(names, cellNames(&store.Op{Kind: store.Get, DB: db, Key: []byte(key)})...)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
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
