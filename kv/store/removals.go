package store

import (
	"encoding/binary"

	"github.com/understudy-kv/understudy/kv/internal/data/removals"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/ring"
)

// This file connects a store to its [removals.Set], with which WATCH notices a key that was created and removed again.
//
// A removal counts as its key's length plus 19 bytes, or as 157 bytes for a key above 16 KiB. A WATCH of a missing key may fail
// needlessly once the partition has exceeded [removals.Limit] since the WATCH, or has flushed more than [removals.Buckets] keys.

// removalLimit returns how many bytes of removals the store remembers exactly.
func (k *keyspace) removalLimit() int {
	if k.level < FidelityLevel {
		return 0
	}
	return k.scale.Bytes(removals.Limit(k.place.span()))
}

// rememberRemoval records the permanent removal of a record.
func (k *keyspace) rememberRemoval(db uint8, r *table.Record) {
	key := []byte(r.Key)
	version := k.removals.PresentAt(key, r.Version, k.expired(r), &k.place.layout)
	k.removals.Add(db, key, version, k.removalLimit())
}

// rememberFlush records the removal of a whole table, in bounded time.
func (k *keyspace) rememberFlush(db uint8, t *table.Table) {
	if t.Len() <= removals.Buckets {
		t.Ascend("", func(r *table.Record) bool {
			k.rememberRemoval(db, r)
			return true
		})
		return
	}
	for bucket := range removals.Buckets {
		k.removals.RaiseBucket(bucket, k.stamp)
	}
}

// findWatched is [keyspace.find], but leaves an expired record in place. Otherwise each guard of a long transaction would
// have to search the uncommitted removals of the guards before it.
func (k *keyspace) findWatched(key []byte) *table.Record {
	if r := k.records.Get(key); r != nil && k.expired(r) {
		return nil
	}
	return k.inspect(key)
}

// cameAndWent reports whether a key that is absent may have been written after a stamp.
func (k *keyspace) cameAndWent(key []byte, since uint64) bool {
	if expired := k.records.Get(key); expired.LastWrite() > since || k.place.knownSince > since {
		return true
	}
	if k.removals.WrittenSince(k.db, key, since, k.place.layout, k.swapped[k.db]) {
		return true
	}
	return (k.dry || k.level >= FidelityLevel) && k.hasUncommittedRemoval(key, since)
}

// hasUncommittedRemoval is cameAndWent for the earlier operations of a command, such as the earlier calls of a round.
func (k *keyspace) hasUncommittedRemoval(key []byte, since uint64) bool {
	for i := range k.changes {
		k.pace(1)
		switch c := &k.changes[i]; {
		case !c.removed || c.db != k.db:
		case c.table != nil && c.table.Get(key).LastWrite() > since, c.was.Key == string(key) && c.was.Version > since:
			return true
		}
	}
	return false
}

// exportRemovals runs an [ExportRemovals].
func (s *Store) exportRemovals(o *Op) Result {
	leaves := s.leavesUnder(o.destination(), o.KeyRange())
	t := s.removals.Export(s.place.partition, leaves, s.swapped[:Databases], o.byteLimit())
	t.Stamp, t.KnownSince = s.stamp, s.place.knownSince
	encoded := t.AppendTo(nil)
	if len(encoded) > s.env.ReplyBytes {
		return Result{Code: TooLarge}
	}
	return Result{Code: OK, Value: encoded}
}

// importRemovals runs an [ImportRemovals]. A dry run only checks the encoding.
func (s *Store) importRemovals(o *Op) Result {
	t, ok := removals.DecodeTransfer(o.Value)
	if !ok {
		return Result{Code: Internal}
	}
	if !s.dry {
		s.removals.Import(t, s.leavesUnder(s.place.layout, o.KeyRange()), s.removalLimit())
		s.place.knownSince = min(t.KnownSince, s.stamp)
	}
	return Result{Code: OK}
}

// leavesUnder returns a test for the keys of a range that a layout gives to other partitions.
func (s *Store) leavesUnder(l ring.Layout, keys KeyRange) func(removals.Key) bool {
	return func(key removals.Key) bool {
		s.pace(1)
		return keys.Holds(key.Position()) && key.Locate(&l) != s.place.partition
	}
}

// removalParts returns the item of the snapshot section for recent removals, or nil.
func (s *Store) removalParts() [][]byte {
	encoded := s.removals.EncodeRecent()
	if len(encoded) == 0 {
		return nil
	}
	return [][]byte{binary.AppendUvarint([]byte{removalSection}, uint64(len(encoded))), encoded}
}

func (l *Loader) takeRemovals(r *stateReader) {
	encoded := r.sized(removals.MaxEncodedBytes)
	switch s := l.store; {
	case !r.whole():
	case s.level < FidelityLevel || l.section == removalSection || !s.removals.LoadRecent(encoded):
		l.fail("its recent removals are invalid or repeated")
	}
}

// removalBuckets is the inverse of [removals.Set.AppendBuckets], for a state with the given stamp.
func (r *stateReader) removalBuckets(stamp uint64) (set removals.Set) {
	for bucket := -1; ; {
		distance := r.uvarint(uint64(removals.Buckets - 1 - bucket))
		if distance == 0 {
			return set
		}
		bucket += int(distance)
		version := r.fixed64()
		r.wrong = r.whole() && (version == 0 || version > stamp)
		set.RaiseBucket(bucket, version)
	}
}
