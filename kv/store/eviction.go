package store

import (
	"bytes"
	"encoding/binary"
	"iter"

	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/internal/data/mix"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/raft/field"
)

// A leader chooses the keys to evict by estimates that are not replicated, and logs their names and versions. Its choice
// may be outdated by the time that the entry is applied. So every replica removes a key only if it still has that version,
// is not locked, and is covered by the setting at that position of the log.
//
// The setting is replicated state. Like the setting of keyspace notifications, it changes in all partitions at once, and a
// move of keys copies it from partition 0.

// evictionState is what a store knows about eviction.
type evictionState struct {
	setting eviction.Setting
	encoded []byte // the setting; replaced, never changed

	// These fields are not replicated.
	hash     uint64         // of encoded; zero without a policy
	tracker  *table.Tracker // nil without a policy
	hasMarks bool           // a table may have marks
	evicted  uint64
}

// SetEvictionOp returns the [SetEviction] that replaces some parts of the setting.
func SetEvictionOp(s eviction.Setting, parts eviction.Parts) Op {
	return Op{Kind: SetEviction, Value: s.AppendTo(nil), Version: uint64(parts)}
}

// EvictionChange is the inverse of [SetEvictionOp].
func (o *Op) EvictionChange() (eviction.Setting, eviction.Parts, error) {
	s, err := eviction.Decode(o.Value)
	return s, eviction.Parts(o.Version), err
}

// Eviction decodes the result of a [GetEviction].
func (r *Result) Eviction() (eviction.Setting, error) { return eviction.Decode(r.Value) }

// WithEviction returns a [SetLayout] that copies an encoded setting of eviction along with [Op.WithNotifications].
func (o Op) WithEviction(encoded []byte) Op {
	o.Expected = encoded
	return o
}

// copiedEviction is the inverse of [Op.WithEviction].
func (o *Op) copiedEviction() eviction.Setting {
	s, _ := eviction.Decode(o.Expected) // an invalid setting evicts nothing
	return s
}

// ReportedEviction returns the encoded setting of eviction if this is partition 0, which reports it for the cluster.
func (s *Store) ReportedEviction() string {
	if s.place.partition != 0 {
		return ""
	}
	return string(s.eviction.encoded)
}

// EvictedKeys returns how many keys were evicted since the store was created or loaded.
func (s *Store) EvictedKeys() uint64 { return s.eviction.evicted }

// EvictableKeys returns how many keys the policy covers, as far as [Store.SurveyEvictable] has examined them.
func (s *Store) EvictableKeys() (keys int) {
	for _, t := range s.visibleTables() {
		if t != nil && s.eviction.tracker != nil {
			k, _ := t.Evictable()
			keys += k
		}
	}
	return keys
}

// EvictableBytes returns the memory of the keys that [Store.EvictableKeys] counts.
func (s *Store) EvictableBytes() (bytes int) {
	for _, t := range s.visibleTables() {
		if t != nil && s.eviction.tracker != nil {
			_, b := t.Evictable()
			bytes += b
		}
	}
	return bytes
}

// changeEviction runs a valid [SetEviction]. It cannot fail, so a dry run does nothing.
func (s *Store) changeEviction(o *Op) Result {
	if !s.dry {
		change, parts, _ := o.EvictionChange()
		s.setEviction(s.eviction.setting.With(change, parts))
	}
	return Result{Code: OK}
}

// setEviction replaces the setting. The estimates begin anew if it has changed.
func (s *Store) setEviction(setting eviction.Setting) {
	e, encoded := &s.eviction, setting.AppendTo(nil)
	if bytes.Equal(encoded, e.encoded) {
		return
	}
	e.setting, e.encoded, e.hash, e.tracker = setting, encoded, 0, nil
	s.countsUses = setting.Policy.Order() == eviction.LeastFrequentlyUsed
	if setting.Policy != eviction.None {
		e.hash, e.tracker = mix.Bytes(0, encoded)|1, table.NewTracker(setting, s.clock)
	}
}

// evictionSection returns the snapshot section with the setting, which is empty if that is zero.
func (s *Store) evictionSection() encodedSection {
	if len(s.eviction.encoded) == 0 {
		return nil
	}
	return appendSized([]byte{evictionSection}, s.eviction.encoded)
}

func (l *Loader) takeEviction(r *stateReader) {
	encoded := r.sized(eviction.MaxEncodedBytes)
	switch setting, err := eviction.Decode(encoded); {
	case !r.whole():
	case err != nil || len(encoded) == 0 || l.store.level < AvailabilityLevel || l.section == evictionSection:
		l.fail("its setting of eviction is invalid or repeated")
	default:
		l.store.setEviction(setting)
	}
}

// victimsField holds the victims in an encoded command without operations.
const victimsField = 15

// A Victim is a key that a leader has chosen to evict.
type Victim struct {
	DB      uint8
	Key     []byte
	Version uint64
}

// VictimsOf yields the victims in an encoded command. They alias its bytes.
func VictimsOf(command []byte) iter.Seq[Victim] {
	var c entry
	if c.decode(command) != nil || len(c.Ops) > 0 {
		return decodeVictims(nil)
	}
	return decodeVictims(c.victims)
}

// decodeVictims yields the victims in the field of a command. Malformed bytes end the sequence.
func decodeVictims(encoded []byte) iter.Seq[Victim] {
	return func(yield func(Victim) bool) {
		for r := (stateReader{rest: encoded}); len(r.rest) > 0; {
			v := Victim{uint8(r.uvarint(Databases - 1)), r.sized(MaxKeyBytes), r.fixed64()}
			if !r.whole() || !yield(v) {
				return
			}
		}
	}
}

// evictFor does what an entry means for eviction, after the clock has advanced.
func (s *Store) evictFor(e *entry) {
	s.eviction.tracker.Now = s.clock
	if len(e.Ops) > 0 {
		return
	}
	for v := range decodeVictims(e.victims) {
		s.steps += stepsPerOperation
		s.use(v.DB)
		r := s.records.Get(v.Key)
		if r == nil || s.versionOf(r) != v.Version || !s.mayEvict(v.DB, r) {
			continue
		}
		s.notify("evicted", v.Key)
		s.remove(r)
		s.eviction.evicted++
		s.env.Sum = mix.Word(s.env.Sum, v.Version)
	}
	s.use(0)
}

// mayEvict reports whether a record may be evicted now. An expired key is left to expiry, which announces it as such.
func (s *Store) mayEvict(db uint8, r *table.Record) bool {
	isLocked := s.locks.any() && s.locks.holds([]byte(r.Key))
	return s.eviction.setting.Covers(db, r.Key, r.Expires != 0) && !isLocked && !s.expired(r)
}

// Evictable describes the memory that eviction can free in a store.
type Evictable struct {
	// Setting identifies the setting of eviction. It is zero without a policy.
	Setting uint64
	Bytes   int
	// Incomplete says that the store has yet to examine some keys. Until then, all its memory counts as evictable.
	Incomplete bool
}

// pagesPerCall is how many pages of records [Store.SurveyEvictable] examines, which takes about a millisecond.
const pagesPerCall = 128

// SurveyEvictable returns what may be evicted. It has to be called between commands, and again while the result is
// incomplete, because it examines the existing keys in steps after the setting has changed or the store was loaded.
func (s *Store) SurveyEvictable() Evictable {
	e := &s.eviction
	if e.tracker == nil && !e.hasMarks {
		return Evictable{}
	}
	s.mustBeWhole()
	e.hasMarks = e.tracker != nil
	found, pages := Evictable{Setting: e.hash}, s.scale.Count(pagesPerCall)+1
	for db, t := range s.visibleTables() {
		if t != nil {
			pages = t.MarkPages(e.tracker, uint8(db), pages)
			_, bytes := t.Evictable()
			found.Bytes += bytes
		}
	}
	if pages == 0 {
		found.Bytes, found.Incomplete = s.MemoryBytes(), true
	}
	return found
}

// One entry evicts up to maxVictims keys, whose names take about maxVictimsBytes at most.
const (
	maxVictims      = 4096
	maxVictimsBytes = 256 << 10
)

// ChooseVictims returns an encoded command that evicts keys with about the given memory, or as many as fit into one
// entry. It returns nil if it finds none. It must directly follow a complete [Store.SurveyEvictable].
func (s *Store) ChooseVictims(bytes int) []byte {
	keys, evictable := 0, 0
	for _, t := range s.visibleTables() {
		if t != nil {
			k, b := t.Evictable()
			keys, evictable = keys+k, evictable+b
		}
	}
	if keys == 0 || s.locks.all {
		return nil
	}
	left := min(bytes/(evictable/keys)+1, s.scale.Count(maxVictims))
	var victims []byte
	for db, r := range s.eviction.tracker.Victims(s.visibleTables(), left) {
		if !s.mayEvict(db, r) {
			continue
		}
		victims = append(binary.AppendUvarint(append(victims, db), uint64(len(r.Key))), r.Key...)
		victims = appendWords(victims, max(r.Version, s.swapped[db]))
		left, bytes = left-1, bytes-r.MemoryBytes()
		if left == 0 || bytes <= 0 || len(victims) >= s.scale.Bytes(maxVictimsBytes) {
			break
		}
	}
	return field.AppendBytes(nil, victimsField, victims)
}

// TakeReads returns an encoded summary of the reads since the last call, if the policy depends on them.
func (s *Store) TakeReads() []byte {
	if s.eviction.tracker == nil {
		return nil
	}
	return s.eviction.tracker.TakeReads()
}

// AddReads counts the result of another replica's [Store.TakeReads] as uses of the keys.
func (s *Store) AddReads(encoded []byte) {
	if s.eviction.tracker != nil && !s.halfApplied {
		s.eviction.tracker.AddReads(encoded[:min(len(encoded), table.MaxReadsBytes)], s.visibleTables())
	}
}

// AddsData reports whether [Store.WithoutGrowth] would refuse an operation of an encoded command.
func (s *Store) AddsData(command []byte) bool {
	c := &s.inspected
	defer c.release()
	return c.decode(command) == nil && c.Validate() == nil && c.Grows()
}

// findFor returns the record at the key of a typed operation, or nil. As in Redis, EXISTS, TYPE and WATCH do not count as uses.
func (k *keyspace) findFor(o *Op) *table.Record {
	if !k.records.HasMarks() || o.Kind == Require || (o.Kind == Exists && o.Delta != forTouch) {
		return k.inspect(o.Key)
	}
	return k.find(o.Key)
}

// Usage implements [redis.UsageEstimator]. Marks differ between replicas, so a command of the log sees only the key's last write.
func (k redisKeyspace) Usage(key []byte, now int64) (u redis.Usage, present bool) {
	r := k.inspect(key)
	if r == nil {
		return u, false
	}
	u.IsCounted, u.IdleSeconds = k.countsUses, max(now-milliseconds(r.Version), 0)/1000
	if k.reading.active {
		idleSeconds, count := k.records.Estimate(key)
		u.IdleSeconds, u.Frequency = min(u.IdleSeconds, idleSeconds), count
	}
	return u, true
}
