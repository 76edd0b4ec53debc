package store

import (
	"cmp"
	"iter"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/kv/internal/data/unconfirmed"
)

// An Item is a key with its value. It refers to the store's memory, and must not be changed.
type Item struct {
	DB  uint8
	Key string
	// ExpiresAt is the key's deadline in milliseconds of Unix time, or zero.
	ExpiresAt int64
	// Collection is nil for a string, whose bytes are the Chunks.
	Collection collection.Collection
	Chunks     [][]byte
}

// Items yields all keys that have not expired by the log's time, ordered by database and key. An item is valid until
// the next one is yielded. The store must not change meanwhile. Popped elements count as part of their lists until
// they are confirmed.
func (s *Store) Items() iter.Seq[*Item] { return s.WithUnconfirmed(s.visibleItems()) }

func (s *Store) visibleItems() iter.Seq[*Item] {
	return func(yield func(*Item) bool) {
		item, more := new(Item), true
		for db := 0; db < Databases && more; db++ {
			if s.tables[db] == nil {
				continue
			}
			s.tables[db].Ascend("", func(r *table.Record) bool {
				if s.expired(r) {
					return true
				}
				s.describe(item, uint8(db), r)
				more = yield(item)
				return more
			})
		}
	}
}

// describe overwrites an item with a record of a database.
func (s *Store) describe(item *Item, db uint8, r *table.Record) {
	*item = Item{DB: db, Key: r.Key, ExpiresAt: r.Expires, Collection: s.visibleCollection(r), Chunks: item.Chunks[:0]}
	if item.Collection == nil {
		item.Chunks = r.Value.AppendChunks(item.Chunks)
	}
}

// WithUnconfirmed yields ordered items as they would be if the store's unconfirmed elements had returned.
func (s *Store) WithUnconfirmed(items iter.Seq[*Item]) iter.Seq[*Item] {
	return func(yield func(*Item) bool) {
		rest := s.unconfirmedItems()
		for item := range items {
			for ; len(rest) > 0 && rest[0].compare(item) < 0; rest = rest[1:] {
				if !yield(rest[0].returnedTo(nil)) {
					return
				}
			}
			if len(rest) > 0 && rest[0].compare(item) == 0 {
				item, rest = rest[0].returnedTo(item), rest[1:]
			}
			if !yield(item) {
				return
			}
		}
		for _, u := range rest {
			if !yield(u.returnedTo(nil)) {
				return
			}
		}
	}
}

// An unconfirmedItem holds the unconfirmed elements of a key.
type unconfirmedItem struct {
	db     uint8
	record *table.Record
}

func (s *Store) unconfirmedItems() (items []unconfirmedItem) {
	for db := range uint8(Databases) {
		if t := s.tables[unconfirmedTable(db)]; t != nil {
			t.Ascend("", func(r *table.Record) bool {
				items = append(items, unconfirmedItem{db, r})
				return true
			})
		}
	}
	return items
}

func (u unconfirmedItem) compare(item *Item) int {
	return cmp.Or(cmp.Compare(u.db, item.DB), cmp.Compare(u.record.Key, item.Key))
}

// returnedTo returns a copy of the key's item with the elements of u. The item is nil if the key is absent.
func (u unconfirmedItem) returnedTo(item *Item) *Item {
	if item == nil {
		item = &Item{Collection: new(collection.List)}
	}
	list, isList := item.Collection.(*collection.List)
	if !isList {
		return item
	}
	list = list.Clone()
	pops := unconfirmed.Edit(u.record.Value.Collection(), nil, 0)
	pops.Return(0, pops.Len(), list)
	return &Item{DB: u.db, Key: u.record.Key, ExpiresAt: item.ExpiresAt, Collection: list}
}
