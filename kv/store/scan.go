package store

import (
	"math"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/data/mix"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/raft/scale"
)

// A read that finds few matches visits as many keys as it may return, as in Redis, but at least leastScanVisits. Other
// commands wait meanwhile.
const leastScanVisits = 1024

// scan runs a Scan.
func (s *Store) scan(o *Op) Result {
	if s.locks.hidesExpired() {
		return s.scanRecords(o, &s.keyspace, s.ascendUnhidden)
	}
	return s.scanRecords(o, &s.keyspace, s.records.Ascend)
}

// scanRecords runs a Scan on the records that ascend visits, using keys to decide which have expired. A pattern that
// begins with literal bytes looks only at the keys that begin with them.
func (s *Store) scanRecords(o *Op, keys *keyspace, ascend func(from string, visit func(*table.Record) bool)) Result {
	w := scanner{
		op:     o,
		keys:   keys,
		scale:  s.scale,
		prefix: redis.MatchPrefix(o.Match),
		limit:  s.scale.Count(MaxScanKeys),
		result: Result{Code: OK},
	}
	if s.level < TypesLevel && !s.reading.active {
		o.Type = "" // as in replicas of releases that do not know the field
	}
	if o.Limit > 0 {
		w.limit = min(w.limit, o.Limit)
	}
	w.visitsLeft = math.MaxInt
	// In the log, the end of a page is a replicated result, which a trial has to predict.
	if isTrial := keys != &s.keyspace; s.reading.active && !isTrial {
		w.visitsLeft = max(w.limit, s.scale.Count(leastScanVisits))
	}
	from, hasCursor := string(o.Key), s.reading.active && o.Cursor != 0
	if hasCursor {
		located := s.resolveCursor(s.scans, o.Cursor)
		from = max(from, located)
		if located != "" && s.level >= LayoutLevel {
			w.result.Value = []byte(located)
		}
	}
	remembers, extraKeys := s.reading.active || s.dry, 0
	if remembers {
		w.progress, extraKeys = s.beginPage(s.scans, from, hasCursor && !o.onlyLocates())
	}
	ascend(max(from, w.prefix), w.visit)
	if remembers && w.result.Next != nil {
		s.endPage(s.scans, string(w.result.Next), w.progress)
	}
	if hasCursor {
		w.result.SetExtraKeys(extraKeys)
	}
	return w.result
}

// ExtraKeys returns how many more keys the caller of a [Scan] with a Cursor should read at once, before it spends time on the
// keys that it has. Otherwise its scan may never end.
func (r *Result) ExtraKeys() int { return int(min(r.Expiring, maxExtraKeys)) }

// SetExtraKeys sets what [Result.ExtraKeys] returns.
func (r *Result) SetExtraKeys(keys int) { r.Expiring = int64(keys) }

// randomKey runs a RandomKey. The chosen key depends on the table's memory layout.
func (s *Store) randomKey() Result {
	const tries = 100
	for i := uint64(0); i < tries && s.records.Len() > 0; i++ {
		if r := s.records.Pick(mix.Word(s.env.Random, i)); !s.expired(r) {
			return Result{Code: OK, Value: []byte(r.Key), Number: int64(s.records.Len())}
		}
	}
	return Result{Code: Absent}
}

// A scanner is the state of a running Scan.
type scanner struct {
	scale  scale.Percent
	op     *Op
	keys   *keyspace
	prefix string
	limit  int
	work   int
	bytes  int
	result Result

	passed     string // the last key that the page covers
	progress   scanProgress
	visitsLeft int
}

// visit looks at the next key and reports whether to continue.
func (w *scanner) visit(r *table.Record) bool {
	key := r.Key
	if !strings.HasPrefix(key, w.prefix) || (len(w.op.End) > 0 && key >= string(w.op.End)) {
		return false
	}
	if w.isFull() {
		w.endBefore(key)
		return false
	}
	more := w.examine(r)
	w.passed = key
	return more
}

// endBefore ends the page before a key. Clients of earlier releases cannot continue at a long key, so it is replaced by its
// shortest prefix above the page. A scan with a limit keeps the key, because the cursor of SCAN must name a present key.
func (w *scanner) endBefore(key string) {
	if len(key) > shortKeyBytes && w.op.Limit == 0 {
		shared := 0
		for shared < len(w.passed) && key[shared] == w.passed[shared] {
			shared++
		}
		key = key[:shared+1]
	}
	w.result.Next = []byte(key)
}

// examine adds a record to the page if it matches, and reports whether to continue.
func (w *scanner) examine(r *table.Record) bool {
	key := r.Key
	w.progress.pass(r)
	w.visitsLeft--
	const perKey = 64 // about what a visit costs before the first byte is compared
	w.work += perKey + len(key)*(1+len(w.op.Match))
	if len(w.op.Match) > 0 && !redis.Match(w.op.Match, key) {
		return true
	}
	if w.keys.expired(r) || (w.op.Type != "" && w.op.Type != TypeName(r.Value.Type())) {
		return true
	}
	if w.op.WithValues && r.Value.Len() > MaxValueBytes {
		return w.takeLong(r)
	}
	w.take(r)
	return true
}

// isFull reports whether the scan must stop before the next key.
func (w *scanner) isFull() bool {
	return len(w.result.Keys) == w.limit || w.work >= w.scale.Bytes(MaxScanWork) || w.bytes >= w.scale.Bytes(MaxScanBytes) ||
		w.visitsLeft == 0 || w.result.Code == OnlyRanges
}

// takeLong handles a key whose value is too long to return. It leaves the key to the next Scan, or returns only the key
// if it is the first. It reports whether to continue.
func (w *scanner) takeLong(r *table.Record) bool {
	if len(w.result.Keys) > 0 {
		w.endBefore(r.Key)
		return false
	}
	w.result = Result{Code: OnlyRanges, Keys: [][]byte{[]byte(r.Key)}, Number: int64(r.Value.Len())}
	return true
}

func (w *scanner) take(r *table.Record) {
	w.result.Keys = append(w.result.Keys, []byte(r.Key))
	w.bytes += len(r.Key)
	if w.op.WithValues {
		w.result.Values = append(w.result.Values, r.Value.Bytes())
		w.bytes += r.Value.Len()
	}
}
