package store

import (
	"strings"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/mix"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/kv/redis"
)

// Databases is the number of databases. Each has its own keys. All but database 0 need [ApplicationLevel].
const Databases = redis.DatabaseCount

// Tables is the number of tables in a store. The tables of the databases are followed by a table for the unconfirmed elements of
// each database: see redelivery.go. Snapshots and moves of keys treat those like further databases.
const Tables = 2 * Databases

func unconfirmedTable(db uint8) uint8 { return Databases + db }
func isUnconfirmedTable(t uint8) bool { return t >= Databases }
func databaseOf(t uint8) uint8        { return t % Databases }

// SetDB directs operations to a database.
func SetDB(ops []Op, db uint8) {
	for i := range ops {
		ops[i].DB = db
	}
}

// databases are the tables of a store. Operations work on the selected table, which is database 0's table between
// commands.
type databases struct {
	records *table.Table // tables[db]
	db      uint8
	highest uint8                // no later database has a table
	tables  [Tables]*table.Table // nil until first used
	// swapped holds the stamp of each database's last Swap, which counts as a write to all its keys.
	swapped [Tables]uint64
	placing table.Range // the range that each table tracks: see move_tally.go
}

func (d *databases) emptyTable() *table.Table { return table.New(d.placing) }

// use selects a database.
func (d *databases) use(db uint8) {
	if d.tables[db] == nil {
		d.tables[db], d.highest = d.emptyTable(), max(d.highest, db)
	}
	d.db, d.records = db, d.tables[db]
}

// setTable makes t the table of a database.
func (d *databases) setTable(db uint8, t *table.Table) {
	d.tables[db], d.highest = t, max(d.highest, db)
	if db == d.db {
		d.use(db)
	}
}

// isUsed reports whether a database has any state. Replicas differ in which empty tables they have created.
func (d *databases) isUsed(db uint8) bool {
	return d.swapped[db] != 0 || d.hasRecords(db)
}

func (d *databases) hasRecords(t uint8) bool { return d.tables[t] != nil && d.tables[t].Len() > 0 }

// visibleTables returns the tables that clients see. Some may be nil.
func (d *databases) visibleTables() []*table.Table { return d.tables[:min(d.highest+1, Databases)] }

// versionOf returns the version that clients see for a record of the selected database, which is nil for an absent
// key. Two databases may hold different values with one version, so a Swap has to raise it.
func (d *databases) versionOf(r *table.Record) uint64 {
	if r == nil {
		return 0
	}
	return max(r.Version, d.swapped[d.db])
}

// digest folds the keys of all databases into h.
func (d *databases) digest(h uint64) uint64 {
	for db := range uint8(Tables) {
		if !d.isUsed(db) {
			continue
		}
		if db != 0 || d.swapped[db] != 0 {
			h = mix.Word(mix.Word(h, uint64(db)), d.swapped[db])
		}
		d.tables[db].Ascend("", func(r *table.Record) bool {
			h = digestValue(mix.Bytes(mix.Word(h+uint64(r.Expires), r.Version), []byte(r.Key)), &r.Value)
			return true
		})
	}
	return h
}

// size runs a Size. It creates no table, because INFO asks about every database.
func (k *keyspace) size(db uint8) Result {
	if k.tables[db] == nil {
		return Result{Code: OK}
	}
	k.use(db)
	k.noteDue()
	hidden, hiddenExpiring := k.countHidden()
	return Result{Code: OK, Number: int64(k.records.Len() - hidden), Expiring: int64(k.records.Expiring() - hiddenExpiring)}
}

// clear runs a Clear in constant time. A snapshot in progress continues with the old tables.
func (k *keyspace) clear(o *Op) {
	for db := range uint8(Tables) {
		if old := k.tables[db]; old != nil && (databaseOf(db) == o.DB || !o.OnlyDB) {
			k.noteRemoval(change{db: db, table: old, removed: true, flush: db == o.DB, onlyDB: o.OnlyDB})
			k.replaceTable(db, k.emptyTable())
		}
	}
	if o.OnlyDB {
		k.notifyGap(o.DB, notify.Flushed)
	} else {
		k.notifyGaps(notify.Flushed)
	}
}

// swap exchanges the selected database with another, including their unconfirmed elements.
func (k *keyspace) swap(other uint8) {
	if other == k.db {
		return
	}
	k.swapTables(k.db, other)
	if a, b := unconfirmedTable(k.db), unconfirmedTable(other); k.hasRecords(a) || k.hasRecords(b) {
		k.swapTables(a, b)
	}
	k.notifyGap(k.db, notify.Swapped)
	k.notifyGap(other, notify.Swapped)
}

func (k *keyspace) swapTables(a, b uint8) {
	defer k.use(k.db)
	k.use(a)
	first := k.records
	k.use(b)
	second := k.records
	k.swapIn(a, second)
	k.swapIn(b, first)
}

func (k *keyspace) swapIn(db uint8, t *table.Table) {
	if k.undoable {
		k.changes = append(k.changes, change{db: db, table: k.tables[db], was: table.Record{Version: k.swapped[db]}})
	}
	k.swapped[db] = k.stamp
	k.replaceTable(db, t)
}

// replaceTable changes all keys of a database at once.
func (k *keyspace) replaceTable(db uint8, t *table.Table) {
	k.mustWrite()
	k.setTable(db, t)
	k.noteChange(Flushed, "", 0)
	k.listReplacement(db)
	if k.observeAll != nil && !k.dry {
		k.observeAll()
	}
}

// restoreTable undoes a clear or one half of a swap.
func (k *keyspace) restoreTable(c *change) {
	k.setTable(c.db, c.table)
	if !c.removed {
		k.swapped[c.db] = c.was.Version
	}
}

// qualifier begins a qualified key that is not simply the key. The database's number follows as one byte.
const qualifier = "\xff\xfe\x00db\x00"

// QualifiedKey returns one string for a database and a key, by which blocked clients name the key. In database 0
// that is the key itself, as earlier releases expect, unless it could be mistaken for a key of another database.
func QualifiedKey(db uint8, key string) string {
	if db == 0 && !strings.HasPrefix(key, qualifier) {
		return key
	}
	return qualifier + string(rune(db)) + key
}

// SplitKey is the inverse of [QualifiedKey].
func SplitKey(qualified string) (db uint8, key string) {
	if rest, ok := strings.CutPrefix(qualified, qualifier); ok && rest != "" && rest[0] < Databases {
		return rest[0], rest[1:]
	}
	return 0, qualified
}

// observe reports a key of the selected database to the observer.
func (k *keyspace) observe(key string) {
	if k.observer != nil && !k.dry {
		k.observer(QualifiedKey(k.db, key))
	}
}

// ObserveAll registers f to be called whenever a database is cleared or swapped, under the rules of [Store.Observe].
func (s *Store) ObserveAll(f func()) { s.observeAll = f }

// peek returns the record at a qualified key, or nil. It changes nothing.
func (k *keyspace) peek(qualified string) *table.Record {
	db, key := SplitKey(qualified)
	if t := k.tables[db]; t != nil {
		if r := t.Get([]byte(key)); r != nil && !k.expired(r) {
			return r
		}
	}
	return nil
}

// Selected implements [redis.Databases].
func (k redisKeyspace) Selected() uint8 { return k.db }

// LookupIn implements [redis.Databases].
func (k redisKeyspace) LookupIn(db uint8, key []byte) redis.Value {
	defer k.use(k.db)
	k.use(db)
	return k.Lookup(key)
}

// CopyTo implements [redis.Databases].
func (k redisKeyspace) CopyTo(from []byte, db uint8, to []byte) {
	source := k.find(from)
	v, expires := source.Value.Clone(), source.Expires
	defer k.use(k.db)
	k.use(db)
	old := k.find(to)
	if old != nil {
		k.notify("new", to) // Redis deletes the key first
	}
	k.set(to, old, v, expires)
}

// digestValue folds v into h.
func digestValue(h uint64, v *table.Value) uint64 {
	if c := collection.Encoded(v.Collection()); c != nil {
		for name, value := range c.Elements(0) {
			h = mix.Bytes(mix.Bytes(h, []byte(name)), []byte(value))
		}
		return mix.Word(h, uint64(c.Type()))
	}
	for i := range v.ChunkCount() + 1 {
		h = mix.Bytes(h, v.Chunk(i))
	}
	return h
}
