package kv

import (
	"iter"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/table"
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
// the next one is yielded. The store must not change meanwhile.
func (s *Store) Items() iter.Seq[*Item] {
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
