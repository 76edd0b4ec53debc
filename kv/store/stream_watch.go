package store

import (
	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
)

// In Redis, the consumers of a stream do not fail a WATCH of that stream, and event stores rely on this when they append. Their
// commands must still give the key a new version, for snapshots and for reads across partitions. So from [FidelityLevel] on,
// a stream keeps the version that it had before them, and WATCH compares that version. Any other write removes it.

// The Delta of an [Exists] or a [Require] names the Redis command that it stands for. Earlier releases ignore it.
const (
	forWatch = 1 + iota
	forTouch
)

// ForWatch returns an [Exists] or a [Require] whose version ignores changes to the consumer groups of a stream. Such a Require
// needs the version from such an Exists.
func (o Op) ForWatch() Op {
	o.Delta = forWatch
	return o
}

// versionFor returns the version of a record as an Exists or a Require sees it. The record may be nil.
func (k *keyspace) versionFor(o *Op, r *table.Record) uint64 {
	if o.Delta == forWatch {
		return k.watchedVersion(r)
	}
	return k.versionOf(r)
}

func (k *keyspace) watchedVersion(r *table.Record) uint64 {
	if r == nil || keptVersion(&r.Value) == 0 {
		return k.versionOf(r)
	}
	return max(keptVersion(&r.Value), k.swapped[k.db])
}

// keptVersion returns the [collection.Stream.WatchedVersion] of a stream, and zero for other values.
func keptVersion(v *table.Value) uint64 {
	if !v.IsStream() {
		return 0
	}
	return v.Collection().(*collection.Stream).WatchedVersion()
}

// withKeptVersion returns a value whose kept version is replaced, if it has one.
func withKeptVersion(v table.Value, version uint64) table.Value {
	if kept := keptVersion(&v); kept == 0 || kept == version {
		return v
	}
	clone := v.Collection().(*collection.Stream).Clone()
	clone.SetWatchedVersion(version)
	return table.CollectionValue(clone)
}

// leaving returns a record as it moves to another partition, which may not know when its database was swapped.
func (k *keyspace) leaving(r *table.Record) *table.Record {
	if keptVersion(&r.Value) == 0 {
		return r
	}
	moved := *r
	moved.Value = withKeptVersion(r.Value, k.watchedVersion(r))
	return &moved
}

// SetGroups is [redis.Keyspace.SetCollection] for a stream whose entries have not changed.
func (k redisKeyspace) SetGroups(key []byte, s *collection.Stream) {
	old := k.find(key)
	if k.level >= FidelityLevel {
		s.SetWatchedVersion(k.watchedVersion(old))
	}
	r := k.writable(key, old)
	k.records.Update(r, table.CollectionValue(s), r.Expires)
	k.observe(r.Key)
}
