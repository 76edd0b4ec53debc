package kv

import (
	"encoding/binary"

	"github.com/understudy-kv/understudy/kv/internal/mix"
	"github.com/understudy-kv/understudy/kv/internal/table"
)

// removals record whether an absent key has been present since a given stamp. WATCH needs this, because its client may
// have read the key in the meantime. Keys are hashed into buckets, and each bucket holds the newest version that any of
// its keys had when it was removed. So the answer is wrong only if another key in the bucket was both written and
// removed since the stamp, and then a transaction is retried unnecessarily.
type removals struct {
	versions *[removalBuckets]uint64 // nil until the first removal
	used     int                     // buckets that hold a version
}

const removalBuckets = 1 << 12

// note records the permanent removal of a record.
func (rs *removals) note(db uint8, r *table.Record) { rs.raise(bucketOf(db, []byte(r.Key)), r.Version) }

// noteAll records the removal of a whole table at a stamp, in bounded time.
func (rs *removals) noteAll(db uint8, t *table.Table, stamp uint64) {
	if t.Len() <= removalBuckets {
		t.Ascend("", func(r *table.Record) bool {
			rs.note(db, r)
			return true
		})
		return
	}
	for bucket := range removalBuckets {
		rs.raise(bucket, stamp)
	}
}

func (rs *removals) raise(bucket int, version uint64) {
	if rs.versions == nil {
		rs.versions = new([removalBuckets]uint64)
	}
	if rs.versions[bucket] == 0 && version != 0 {
		rs.used++
	}
	rs.versions[bucket] = max(rs.versions[bucket], version)
}

// newest returns a stamp after which a key was not written and removed again.
func (rs *removals) newest(db uint8, key []byte) uint64 {
	if rs.versions == nil {
		return 0
	}
	return rs.versions[bucketOf(db, key)]
}

// bucketOf gives a name a different bucket in each database.
func bucketOf(db uint8, key []byte) int {
	return int((uint32(mix.Bytes(0, key)) + uint32(db)) % removalBuckets)
}

// appendTo writes the buckets that are in use, each preceded by its distance from the previous one, and then a zero.
func (rs *removals) appendTo(b []byte) []byte {
	for last, bucket := -1, 0; rs.versions != nil && bucket < removalBuckets; bucket++ {
		if version := rs.versions[bucket]; version != 0 {
			b = binary.LittleEndian.AppendUint64(binary.AppendUvarint(b, uint64(bucket-last)), version)
			last = bucket
		}
	}
	return append(b, 0)
}

// removals is the inverse of [removals.appendTo], for a state with the given stamp.
func (r *stateReader) removals(stamp uint64) (rs removals) {
	for bucket := -1; ; {
		distance := r.uvarint(uint64(removalBuckets - 1 - bucket))
		if distance == 0 {
			return rs
		}
		bucket += int(distance)
		version := r.fixed64()
		r.wrong = r.whole() && (version == 0 || version > stamp)
		rs.raise(bucket, version)
	}
}
