package store

import "github.com/understudy-kv/understudy/kv/internal/data/table"

// Stream makes the loader pass each key to yield instead of storing it, so that it needs memory only for the largest
// value. It must be called before the first piece. The items are as from [Store.Items], but they lack the unconfirmed
// elements, and come before the snapshot's checksum is verified. The loaded store has no keys. It is good only for its settings,
// [Store.Libraries], [Store.HasPendingStep] and [Store.WithUnconfirmed].
func (l *Loader) Stream(yield func(*Item)) { l.stream = &itemStream{yield: yield} }

// An itemStream is the state of [Loader.Stream].
type itemStream struct {
	yield  func(*Item)
	record table.Record // that is being read; it is in no index
	open   bool         // the record has not been yielded
	item   Item
}

// addRecord returns an empty record for the next key.
func (l *Loader) addRecord(key []byte) *table.Record {
	if s := l.stream; s != nil && l.section <= databaseSection && !isUnconfirmedTable(l.store.db) {
		s.record, s.open = table.Record{Key: string(key)}, true
		return &s.record
	}
	return l.fill.Add(key)
}

// yieldRecord passes the current record to the stream once its value is complete.
func (l *Loader) yieldRecord() {
	s := l.stream
	if !s.open || l.step == loadValue || l.step == loadElement {
		return
	}
	s.open = false
	if !l.store.expired(&s.record) {
		l.store.describe(&s.item, l.store.db, &s.record)
		s.yield(&s.item)
	}
	l.store.records.Update(&s.record, table.Value{}, 0) // removes its deadline from the index
}

// HasPendingStep reports whether the store holds a step of a round that [Store.Settle] might run.
func (s *Store) HasPendingStep() bool { return s.participant.pending != nil }
