// Package removals remembers which keys a partition has removed. WATCH needs this to find out whether an absent key has
// been present since a given stamp, because its client may have read the key in the meantime.
//
// Recent removals are kept exactly, and move to other partitions with their keys. Of older removals, only upper bounds on
// the versions remain. So an answer may report a write that has not happened, but never misses a write.
package removals

import (
	"encoding/binary"
	"iter"

	"github.com/understudy-kv/understudy/kv/internal/data/mix"
	"github.com/understudy-kv/understudy/ring"
)

// Buckets is the number of buckets into which keys are hashed.
const Buckets = 1 << 12

// The limits on the recent removals of one partition, and of all partitions together. Replicas must agree on them, so
// they cannot depend on the memory budget. A [Set] takes up to a third more, so that it can forget in batches.
const (
	PartitionBytes = 768 << 10
	clusterBytes   = 6 << 20
)

// Limit returns how many bytes of recent removals each of some partitions keeps at least.
func Limit(partitions int) int { return min(PartitionBytes, clusterBytes/partitions) }

func capacity(limit int) int { return limit + limit/3 }

// A Set holds the removals of one partition. The zero value is empty.
type Set struct {
	// forgotten holds, for each bucket, the highest version among the partition's own removals that are no longer recent.
	forgotten   *[Buckets]uint64
	usedBuckets int

	// recent holds the recent removals from oldest to newest, each after a link. It has no pointers for the collector to scan.
	recent []byte
	count  int
	// newest holds, for each bucket, the offset of its newest removal in recent, or zero.
	newest *[Buckets]int32

	history history
}

// A link is the bucket of a removal (2 bytes), and the distance to the previous removal of that bucket (4 bytes). The
// chain ends with a distance that reaches the beginning of [Set.recent].
const linkBytes = 6

// bucketOf gives a name a different bucket in each database.
func bucketOf(db uint8, key []byte) int {
	return int((uint32(mix.Bytes(0, key)) + uint32(db)) % Buckets)
}

// Add records that a key was removed while it had a version. At least the newest limit bytes of removals stay exact.
func (s *Set) Add(db uint8, key []byte, version uint64, limit int) {
	db, key = shorten(db, key)
	bytes := linkBytes + headerBytes + len(key)
	if bytes > limit {
		s.RaiseBucket(bucketOf(db, key), version)
		return
	}
	if len(s.recent)+bytes > capacity(limit) {
		s.trim(limit - bytes)
	}
	if needed := len(s.recent) + bytes; needed > cap(s.recent) {
		s.recent = append(make([]byte, 0, min(2*needed, capacity(limit))), s.recent...)
	}
	s.appendLink(bucketOf(db, key))
	s.recent = appendRemoval(s.recent, db, key, version)
}

// appendLink begins the next removal.
func (s *Set) appendLink(bucket int) {
	if s.newest == nil {
		s.newest = new([Buckets]int32)
	}
	offset := int32(len(s.recent) + linkBytes)
	s.recent = binary.LittleEndian.AppendUint16(s.recent, uint16(bucket))
	s.recent = binary.LittleEndian.AppendUint32(s.recent, uint32(offset-s.newest[bucket]))
	s.newest[bucket] = offset
	s.count++
}

// all yields the recent removals from oldest to newest, with their buckets.
func (s *Set) all() iter.Seq2[int, removal] {
	return func(yield func(int, removal) bool) {
		for rest := s.recent; len(rest) > 0; {
			r := firstRemoval(rest[linkBytes:])
			if !yield(int(binary.LittleEndian.Uint16(rest)), r) {
				return
			}
			rest = rest[r.bytes():]
		}
	}
}

// trim forgets the oldest removals until at most limit bytes are left.
func (s *Set) trim(limit int) {
	dropped := 0
	for bucket, r := range s.all() {
		if len(s.recent)-dropped <= limit {
			break
		}
		s.forget(bucket, r)
		dropped += r.bytes()
		s.count--
	}
	s.recent = s.recent[:copy(s.recent, s.recent[dropped:])]
	for bucket, offset := range s.newest {
		s.newest[bucket] = max(offset-int32(dropped), 0)
	}
}

// forget raises the upper bound that covers a removal.
func (s *Set) forget(bucket int, r removal) {
	if origin, moved := r.origin(); moved {
		s.history.forgotten.raise(origin, r.version())
	} else {
		s.RaiseBucket(bucket, r.version())
	}
}

// replace makes copies of some removals the recent removals.
func (s *Set) replace(list []removal) {
	s.recent, s.count, s.newest = make([]byte, 0, totalBytes(list)), 0, nil
	for _, r := range list {
		s.appendLink(bucketOf(r.db(), r.key()))
		s.recent = append(s.recent, r...)
	}
}

// RaiseBucket records that any key of a bucket may have been removed with a version.
func (s *Set) RaiseBucket(bucket int, version uint64) {
	if s.forgotten == nil {
		s.forgotten = new([Buckets]uint64)
	}
	if s.forgotten[bucket] == 0 && version != 0 {
		s.usedBuckets++
	}
	s.forgotten[bucket] = max(s.forgotten[bucket], version)
}

// WrittenSince reports whether an absent key may have been written after a stamp, in any partition. The layout is the
// layout in force, and swapped is the stamp at which this partition last swapped the key's database.
func (s *Set) WrittenSince(db uint8, key []byte, since uint64, layout ring.Layout, swapped uint64) bool {
	hereSince, certain := s.history.follow(db, key, since, layout)
	db, key = shorten(db, key)
	bucket := bucketOf(db, key)
	mayBeForgotten := s.forgotten != nil && s.forgotten[bucket] > hereSince
	return !certain || mayBeForgotten || swapped > hereSince || s.lastVersion(bucket, db, key) > since
}

// lastVersion returns the version of a key's newest recent removal, or zero.
func (s *Set) lastVersion(bucket int, db uint8, key []byte) (version uint64) {
	if s.newest == nil {
		return 0
	}
	for offset := s.newest[bucket]; offset > 0; offset -= int32(binary.LittleEndian.Uint32(s.recent[offset-4:])) {
		if r := firstRemoval(s.recent[offset:]); r.db() == db && string(r.key()) == string(key) {
			version = max(version, r.version())
			if db&longKey == 0 { // several long keys may have one position
				break
			}
		}
	}
	return version
}
