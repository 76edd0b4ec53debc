package importer

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A Selection limits an import to some keys. The import neither writes nor deletes any other key of the cluster. The zero
// value selects everything.
type Selection struct {
	// Databases, unless empty, are the numbers of the selected databases.
	Databases []int
	// Patterns, unless empty, are glob-style patterns as for SCAN MATCH. A key must match one of them.
	Patterns []string
}

// Validate returns an error if the cluster cannot have a selected database.
func (s Selection) Validate() error {
	for _, db := range s.Databases {
		if db < 0 || db >= store.Databases {
			return fmt.Errorf("there is no database %d; the numbers are 0 to %d", db, store.Databases-1)
		}
	}
	return nil
}

func (s Selection) isEverything() bool { return len(s.Databases) == 0 && len(s.Patterns) == 0 }

func (s Selection) hasDatabase(db int) bool {
	return len(s.Databases) == 0 || slices.Contains(s.Databases, db)
}

func (s Selection) hasDatabaseFrom(db int) bool {
	return len(s.Databases) == 0 || slices.Max(s.Databases) >= db
}

func (s Selection) has(db int, key []byte) bool {
	if !s.hasDatabase(db) {
		return false
	}
	return len(s.Patterns) == 0 || slices.ContainsFunc(s.Patterns, func(p string) bool { return redis.Match([]byte(p), string(key)) })
}

// narrow removes the commands that concern no selected key. A command that also has other keys fails, so that its
// selected keys are copied again.
func (s Selection) narrow(units []unit) error {
	if s.isEverything() {
		return nil
	}
	for i := range units {
		var kept []command
		for _, c := range units[i].commands {
			keep, err := s.narrowCommand(&c)
			if err != nil {
				return err
			}
			if keep {
				kept = append(kept, c)
			}
		}
		units[i].commands = kept
	}
	return nil
}

func (s Selection) narrowCommand(c *command) (keep bool, err error) {
	switch {
	case c.is("flushall"):
		return true, nil
	case c.is("flushdb"):
		return s.hasDatabase(c.db), nil
	case c.is("swapdb") && len(c.args) == 3:
		a, b := database(c.args[1]), database(c.args[2])
		if a == b || (!s.hasDatabase(a) && !s.hasDatabase(b)) {
			return false, nil
		}
		if len(s.Patterns) > 0 || s.hasDatabase(a) != s.hasDatabase(b) {
			return false, fmt.Errorf("the source has swapped the databases %d and %d, which cannot be repeated for the selected keys alone", a, b)
		}
		return true, nil
	}
	all := len(c.keys)
	c.keys = slices.DeleteFunc(c.keys, func(k dbKey) bool { return !s.has(k.db, []byte(k.name)) })
	if len(c.keys) < all {
		c.ops, c.failed = nil, true
	}
	return len(c.keys) > 0, nil
}

func allDatabases() []int {
	numbers := make([]int, store.Databases)
	for db := range numbers {
		numbers[db] = db
	}
	return numbers
}

// countSelected returns the number of selected keys in the cluster.
func (im *Importer) countSelected() (keys int64, err error) {
	selection := im.options.Selection
	var sizes []store.Op
	for _, db := range allDatabases() {
		switch {
		case !selection.hasDatabase(db):
		case len(selection.Patterns) == 0:
			sizes = append(sizes, store.Op{Kind: store.Size, DB: uint8(db)})
		default:
			if err := im.eachSelected(db, func([]byte) { keys++ }); err != nil {
				return 0, err
			}
		}
	}
	if len(sizes) == 0 {
		return keys, nil
	}
	calls := im.onEachPartition(sizes...)
	if err := im.run(calls...); err != nil {
		return 0, err
	}
	for _, call := range calls {
		for _, r := range call.Results {
			keys += r.Number
		}
	}
	return keys, nil
}

// deleteSelected deletes the selected keys of some databases from the cluster. Unless slots is nil, it deletes only
// keys in those slots.
func (im *Importer) deleteSelected(slots *slotSet, databases []int) error {
	selection := im.options.Selection
	w := newWriter(im.options.Cluster, im.options.Timeout, 2*maxBatch, new(atomic.Int64))
	for _, db := range databases {
		var err error
		switch {
		case !selection.hasDatabase(db):
		case slots == nil && len(selection.Patterns) == 0:
			err = im.run(im.onEachPartition(store.Op{Kind: store.Clear, DB: uint8(db), OnlyDB: true})...)
		default:
			err = im.eachSelected(db, func(key []byte) {
				if slots == nil || slots[ring.Slot(key)] {
					keyWriter{w, uint8(db), key}.next(store.Op{Kind: store.Delete})
				}
			})
		}
		if err != nil {
			_ = w.flush() // so that no write is left in flight
			return err
		}
	}
	return w.flush()
}

// eachSelected visits the selected keys that a database of the cluster holds.
func (im *Importer) eachSelected(db int, visit func(key []byte)) error {
	for pages := im.onEachPartition(store.Op{Kind: store.Scan, DB: uint8(db)}); len(pages) > 0; {
		if err := im.run(pages...); err != nil {
			return err
		}
		var next []*router.Call
		for _, page := range pages {
			for _, key := range page.Results[0].Keys {
				if im.options.Selection.has(db, key) {
					visit(key)
				}
			}
			if from := page.Results[0].Next; from != nil {
				next = append(next, &router.Call{Ops: []store.Op{{Kind: store.Scan, DB: uint8(db), Key: from}}, Partition: page.Partition})
			}
		}
		pages = next
	}
	return nil
}
