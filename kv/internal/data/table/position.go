package table

import (
	"cmp"

	"github.com/google/btree"

	"github.com/understudy-kv/understudy/kv/internal/data/compact"
	"github.com/understudy-kv/understudy/ring"
)

// Keys move between partitions in the order of their [ring.Position]. That differs from their byte order only for long keys, so
// only long keys have a second index.

// A longKey is an item of that index.
type longKey struct{ position, key string }

func (a longKey) before(b longKey) bool {
	if order := cmp.Compare(a.position, b.position); order != 0 {
		return order < 0
	}
	return a.key < b.key
}

func (r *Record) hasLongKey() bool { return len(r.Key) > ring.MaxBoundBytes }

// position returns the [ring.Position] of the record's key.
func (r *Record) position() string { return compact.StringOf(ring.Position(compact.BytesOf(r.Key))) }

func (t *Table) addLongKey(r *Record) {
	if t.longKeys == nil {
		t.longKeys = btree.NewG(degree, longKey.before)
	}
	t.longKeys.ReplaceOrInsert(longKey{r.position(), r.Key})
}

func (t *Table) removeLongKey(r *Record) { t.longKeys.Delete(longKey{r.position(), r.Key}) }

// AscendPositions is [Table.Ascend] in the order of [ring.Position].
func (t *Table) AscendPositions(from string, visit func(position string, r *Record) bool) {
	more, next := true, longKey{position: from}
	hasNext := t.longKeys != nil
	// visitLongKeys visits the remaining long keys, or those whose positions do not exceed the key of a record.
	visitLongKeys := func(through *Record) {
		if !hasNext || (through != nil && next.position > through.Key) {
			return
		}
		hasNext = false
		t.longKeys.AscendGreaterOrEqual(next, func(k longKey) bool {
			if through != nil && k.position > through.Key {
				next, hasNext = k, true
				return false
			}
			more = visit(k.position, t.Get(compact.BytesOf(k.key)))
			return more
		})
	}
	t.Ascend(from, func(r *Record) bool {
		visitLongKeys(r)
		more = more && (r.hasLongKey() || visit(r.Key, r))
		return more
	})
	if more {
		visitLongKeys(nil)
	}
}
