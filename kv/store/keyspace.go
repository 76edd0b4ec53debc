package store

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/removals"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/kv/internal/scripting/functions"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/raft/scale"
)

// A keyspace is the table as operations see it. It hides what has expired, assigns versions, keeps old content for a
// snapshot, and can undo changes.
type keyspace struct {
	databases
	stamp      uint64          // the stamp of the last command applied
	clock      int64           // the time of the log, in milliseconds of Unix time: see expiry.go
	snapshot   *recordSnapshot // the snapshot in progress, or nil
	removals   removals.Set    // from TypesLevel on
	history    keyHistory
	level      uint64
	place      placement
	scale      scale.Percent
	events     eventLog
	locks      locks
	countsUses bool // the eviction policy is LFU
	eviction   evictionState
	redelivery redeliveryState
	flushes    flushLog
	libraries  functions.Set
	mirrors    mirrorState

	observer   func(key string)
	observeAll func()

	// The state of the current command.
	pacer
	reading    reading
	writer     uint64 // of the running operation
	observed   observation
	valueBytes int  // the longest value that it may return
	padding    int  // bytes of zeros that it may still write
	dry        bool // all its changes will be undone, so they are not observed
	bulk       bool // the current command has at least bulkOps operations
	undoable   bool // changes are recorded for undo
	changes    []change
	edits      collection.Undo         // the undo log of the collections in changes
	patches    []table.Patch           // the undo log of the strings in changes
	trimmed    map[table.Identity]bool // the collections that expiry has changed in its entry before it ran

	formerLibraries []functions.Set // the undo log of libraries
}

// A change is an undo record.
type change struct {
	was     table.Record // the previous record; its version is zero if the key was absent
	table   *table.Table // the previous table, if the database was cleared or swapped; was.version then holds the previous swap
	db      uint8
	removed bool
	flush   bool // this is the one change that stands for a Clear in the flushLog
	onlyDB  bool
	writer  uint64 // see [Op.Writer]
}

// find returns the record of a key, or nil. A command of the log removes one that has expired.
func (k *keyspace) find(key []byte) *table.Record {
	if k.records.HasMarks() {
		return k.unlessExpired(k.records.Use(key, k.reading.active))
	}
	return k.inspect(key)
}

// inspect is find, but does not count as a use of the key.
func (k *keyspace) inspect(key []byte) *table.Record { return k.unlessExpired(k.records.Get(key)) }

func (k *keyspace) unlessExpired(r *table.Record) *table.Record {
	k.protectFromEdits(r)
	if r != nil && !k.expired(r) {
		k.observed.stamp = max(k.observed.stamp, k.versionOf(r))
		if !r.Value.IsShort() {
			k.meetFields(r)
		}
		return r
	}
	k.observeAbsent(r)
	if r != nil && !k.reading.active {
		if k.level < FidelityLevel { // these levels remember it even if the write of the key is undone
			k.rememberRemoval(k.db, r)
		}
		k.removeExpired(r)
	}
	return nil
}

// protectFromEdits keeps commands from changing the collection of r in place, if a snapshot may not have written all of it yet.
// r may be nil.
func (k *keyspace) protectFromEdits(r *table.Record) {
	if k.snapshot != nil && r != nil && r.Version <= k.snapshot.stamp {
		r.Value.FreezeCollection()
	}
}

// prefetch loads what the first of some operations will read into the CPU's cache.
func (k *keyspace) prefetch(ops []Op) {
	hashes := make([]uint32, 0, table.PrefetchKeys)
	for i := range ops[:min(len(ops), table.PrefetchKeys)] {
		if key := ops[i].Key; len(key) > 0 {
			hashes = append(hashes, table.Hash(key))
		}
	}
	k.records.Prefetch(hashes, ops[0].Kind == Get || ops[0].Kind == Do)
}

// bulkOps is the number of operations from which a command counts as part of a bulk load.
const bulkOps = 96

// insert returns an empty record for a key that is absent.
func (k *keyspace) insert(key []byte) *table.Record {
	if k.bulk {
		return k.records.InsertInBulk(key)
	}
	return k.records.Insert(key)
}

// writable returns the record that the current command may change. That is old, after its content has been saved for
// the snapshot and for undo as needed, or a new record if old is nil.
func (k *keyspace) writable(key []byte, old *table.Record) *table.Record {
	k.mustWrite()
	if old == nil {
		old = k.insert(key)
		k.notifyCreated(key)
	} else {
		k.records.Preserve(old)
	}
	if k.undoable {
		k.changes = field.Push(k.changes, change{was: *old, db: k.db, writer: k.writer}, k.pacer)
	}
	k.noteChange(KeyChanged, old.Key, k.writer)
	k.listChange(k.db, old)
	old.Version = k.stamp
	return old
}

// mustWrite panics during a read. Only one replica runs a read, so it must not change the state.
func (k *keyspace) mustWrite() {
	if k.reading.active {
		panic("kv: a read changes a key")
	}
}

// set sets a key's value and expiry. old is the key's record, or nil.
func (k *keyspace) set(key []byte, old *table.Record, v table.Value, expires int64) {
	r := k.writable(key, old)
	wasStream := r.Value.IsStream()
	if v.IsStream() {
		v = withKeptVersion(v, 0)
	}
	k.records.Update(r, v, expires)
	if v.IsCollection() || wasStream {
		k.observe(r.Key)
	}
}

// leastPatchedBytes is the length from which a string is changed in place. No result depends on it.
const leastPatchedBytes = 2000

// overwrite writes b at an offset of a string, and returns the string's new length. It reports false if the string
// would be longer than limit, or needs more padding than the command has left.
func (k *keyspace) overwrite(key []byte, old *table.Record, offset int64, b []byte, limit int) (size int, ok bool) {
	before := old.Size()
	padding := max(offset-int64(before), 0)
	size = max(before, int(offset)+len(b))
	if padding > int64(k.padding) || size > limit {
		return 0, false
	}
	k.padding -= int(padding)
	r := k.writable(key, old)
	if patch, inPlace := k.records.Patch(r, int(offset), b, k.undoable); inPlace {
		if k.undoable {
			k.patches = field.Push(k.patches, patch, k.pacer)
		}
		return size, true
	}
	if k.undoable {
		r.Value.Detach(int(offset))
	}
	k.records.Overwrite(r, int(offset), b)
	if len(b) > 0 && int(offset) < before && before >= k.edits.Scale.Count(leastPatchedBytes) {
		r.Value.KeepPrivate(int(offset))
	}
	return size, true
}

func (k *keyspace) remove(r *table.Record) {
	k.mustWrite()
	k.observe(r.Key)
	k.noteRemoval(change{was: *r, db: k.db, removed: true, writer: k.writer})
	k.noteChange(KeyChanged, r.Key, k.writer)
	k.listChange(k.db, r)
	k.records.Delete([]byte(r.Key))
}

// noteRemoval keeps a removal for undo while that is possible, and then for WATCH.
func (k *keyspace) noteRemoval(c change) {
	k.history.removedAt = k.stamp
	switch {
	case k.undoable:
		k.changes = field.Push(k.changes, c, k.pacer)
	case isUnconfirmedTable(c.db):
	case c.table != nil:
		k.rememberFlush(c.db, c.table)
		if c.flush {
			k.flushes.add(k.stamp, c.db, c.onlyDB)
		}
	case k.level >= TypesLevel:
		k.rememberRemoval(c.db, &c.was)
	}
}

// A savepoint is a state that undo can return to. The zero value is the state at the last commit.
type savepoint struct{ changes, edits, patches, messages, libraries int }

func (k *keyspace) savepoint() savepoint {
	return savepoint{len(k.changes), k.edits.Mark(), len(k.patches), k.events.uncommitted(), len(k.formerLibraries)}
}

// undo reverts all changes since a savepoint.
func (k *keyspace) undo(to savepoint) {
	defer k.use(k.db)
	k.edits.Rollback(to.edits)
	for _, patch := range slices.Backward(k.patches[to.patches:]) {
		patch.Undo()
	}
	k.patches = slices.Delete(k.patches, to.patches, len(k.patches))
	k.events.undo(to.messages)
	k.undoLibraries(to.libraries)
	for _, c := range slices.Backward(k.changes[to.changes:]) {
		k.pace(stepsPerOperation)
		k.use(c.db)
		key := []byte(c.was.Key)
		switch {
		case c.table != nil:
			k.restoreTable(&c)
		case c.was.Version == 0:
			k.records.Delete(key)
		default:
			r := k.records.Get(key)
			if r == nil {
				r, c.was = k.records.Insert(key), c.was.Frozen() // a snapshot may still read the deleted record
			}
			r.Version = c.was.Version
			k.records.Update(r, c.was.Value, c.was.Expires)
		}
	}
	k.changes = slices.Delete(k.changes, to.changes, len(k.changes))
}

// forgetIntermediate drops the changes from index n on that only restore an earlier value written by the same entry. It
// is for a transaction that is the whole entry, which is only ever undone to its beginning. Otherwise a long
// transaction would keep every version of its collections.
func (k *keyspace) forgetIntermediate(n int) {
	kept := slices.DeleteFunc(k.changes[n:], func(c change) bool {
		return !c.removed && c.table == nil && c.was.Version == k.stamp && !k.trimmed[c.was.Value.Identity()]
	})
	k.changes = k.changes[:n+len(kept)]
}

// noteTrimmed exempts the value of a record that expiry has just changed from forgetIntermediate. r may be nil.
func (k *keyspace) noteTrimmed(r *table.Record) {
	if r == nil {
		return
	}
	if k.trimmed == nil {
		k.trimmed = map[table.Identity]bool{}
	}
	k.trimmed[r.Value.Identity()] = true
}

// commit makes the changes of the current command final.
func (k *keyspace) commit() {
	k.undoable, k.trimmed, k.writer, k.formerLibraries = false, nil, 0, nil
	k.use(0)
	k.edits.Commit()
	if len(k.patches) > 0 {
		k.patches = recycle(k.patches, keptOps)[:0]
	}
	k.events.commit(k.stamp, k.level)
	for _, c := range k.changes {
		k.pace(1)
		k.noteChanged(&c)
		if c.removed {
			k.noteRemoval(c)
		}
	}
	k.changes = recycle(k.changes, keptOps)[:0]
}

// Observe registers f to be called whenever a collection is stored at a key, a stream is replaced, or a key is removed, even
// if that is undone later. It gets the [QualifiedKey], is called in the middle of a command, and must not use the
// store.
func (s *Store) Observe(f func(key string)) { s.observer = f }

// Peek reports whether a [QualifiedKey] is present, and returns its collection: nil for a string.
func (s *Store) Peek(key []byte) (c collection.Collection, present bool) {
	if r := s.peek(string(key)); r != nil {
		return r.Value.Collection(), true
	}
	return nil, false
}

// Available is [redis.Available] for the key of [Store.Peek].
func (s *Store) Available(key []byte, condition string, limit int) int {
	c, _ := s.Peek(key)
	return redis.Available(c, condition, limit)
}

// A redisKeyspace implements [redis.Keyspace].
type redisKeyspace struct{ *keyspace }

func (k redisKeyspace) Lookup(key []byte) redis.Value { return k.valueOf(k.find(key)) }

// Inspect is Lookup, but does not count as a use of the key.
func (k redisKeyspace) Inspect(key []byte) redis.Value { return k.valueOf(k.inspect(key)) }

func (k redisKeyspace) valueOf(r *table.Record) redis.Value {
	if r == nil {
		return redis.Value{}
	}
	return redis.Value{
		Present: true, Collection: k.visibleCollection(r), Length: r.Value.Len(),
		ExpiresAt: r.Expires, MemoryBytes: r.MemoryBytes(),
	}
}

func (k redisKeyspace) Bytes(key []byte, from, to int) []byte {
	if from == to {
		return []byte{}
	}
	return k.inspect(key).Value.View(from, to, k.copied)
}

func (k redisKeyspace) SetString(key, b []byte) {
	old := k.find(key)
	k.set(key, old, table.NewValue(b, k.copied), old.Expiry())
}

func (k redisKeyspace) SetChunks(key []byte, chunks [][]byte) {
	old := k.find(key)
	k.set(key, old, table.ChunksValue(chunks), old.Expiry())
}

// FinalVersion returns zero except in a read, because one entry can give several values the same version. Fields that expire
// also change a value without a new version.
func (k redisKeyspace) FinalVersion(key []byte) uint64 {
	r := k.records.Get(key)
	if !k.reading.active || k.dry || k.hidesFields(r) {
		return 0
	}
	return k.versionOf(r)
}

func (k redisKeyspace) SetCollection(key []byte, c collection.Collection) {
	if c.Len() == 0 {
		k.Delete(key)
		return
	}
	old := k.find(key)
	k.set(key, old, table.CollectionValue(c), old.Expiry())
}

func (k redisKeyspace) Overwrite(key []byte, offset int, b []byte) bool {
	_, ok := k.overwrite(key, k.find(key), int64(offset), b, MaxLongBytes)
	return ok
}

func (k redisKeyspace) SetExpiry(key []byte, at int64) {
	r := k.find(key)
	k.set(key, r, r.Value, at)
}

func (k redisKeyspace) Copy(from, to []byte) { k.CopyTo(from, k.db, to) }

func (k redisKeyspace) Delete(key []byte) {
	if r := k.find(key); r != nil {
		k.remove(r)
		k.events.replacing = true
	}
}
